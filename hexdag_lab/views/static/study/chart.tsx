// The best score so far, and below it the lineage. Each outcome is one path, however many experiments there are.

import { useMemo, useRef } from "preact/hooks";
import type { StudyHead } from "../messages.d.ts";
import { useSize } from "../review/hooks.ts";
import { score } from "../review/numbers.ts";
import type { Entry, Outcome } from "./ledger.ts";

type Props = {
  head: StudyHead;
  entries: Entry[];
  selected: string;
  select: (id: string) => void;
};
type Point = { entry: Entry; x: number; y: number | null; lane: number };

const LEFT = 62; // pixels, like the others
const RIGHT = 14;
const TOP = 14;
const BOTTOM = 150;
const TRUNK = 180;
const BRANCH = 210;
const HEIGHT = 226;
const LABELLED = 21; // between two experiments, from which the lineage has their numbers
const DRAWN: Outcome[] = ["dropped", "aside", "discarded", "stopped", "failed", "running", "kept", "best"];

export function Chart({ head, entries, selected, select }: Props) {
  const box = useRef<HTMLDivElement>(null);
  const width = useSize(box)?.width ?? 0;
  const spread = head.control?.spread ?? 0;
  const { points, picture, step } = useMemo(
    () => drawn(entries, head.direction, spread, width),
    [entries, head.direction, spread, width],
  );
  const pick = (event: MouseEvent & { currentTarget: Element }) => {
    const { left, top } = event.currentTarget.getBoundingClientRect();
    const [x, y] = [event.clientX - left, event.clientY - top];
    const distance = (one: Point) => Math.hypot(one.x - x, (y > BOTTOM + 12 ? one.lane : (one.y ?? Infinity)) - y);
    select(points.reduce((near, one) => (distance(one) < distance(near) ? one : near)).entry.id);
  };
  const chosen = points.find(({ entry }) => entry.id === selected);
  const band = Math.max(4, Math.min(step, 24));
  const label = `${head.objective} went from ${head.figures?.before} to ${head.figures?.after}. The table has all experiments.`;
  return (
    <div ref={box}>
      <svg class="progress-chart" height={HEIGHT} role="img" aria-label={label} onClick={pick}>
        {chosen && <rect class="band" x={chosen.x - band / 2} width={band} height={HEIGHT} rx="4" />}
        {width > 0 && picture}
      </svg>
    </div>
  );
}

/** `spread` is that of random code. It is drawn as a band around the baseline's score. */
function drawn(entries: Entry[], direction: "min" | "max", spread: number, width: number) {
  const baseline = entries[0]?.score ?? 0;
  const [lowest, highest] = domainOf(entries, direction);
  const [low, high] = [Math.min(lowest, baseline - 1.2 * spread), Math.max(highest, baseline + 1.2 * spread)];
  const step = (width - LEFT - RIGHT - 12) / Math.max(entries.length - 1, 6);
  const y = (value: number) => BOTTOM - ((BOTTOM - TOP) * (Math.min(high, Math.max(low, value)) - low)) / (high - low);
  const onTrunk = ({ outcome }: Entry) => outcome === "kept" || outcome === "best";
  const points = entries.map((entry): Point => {
    const x = Math.round(10 * (LEFT + 12 + step * entry.number)) / 10;
    return {
      entry,
      x,
      y: entry.score === null ? null : y(entry.score),
      lane: onTrunk(entry) ? TRUNK : BRANCH,
    };
  });
  const isOff = ({ entry }: Point) => entry.score !== null && (entry.score < low || entry.score > high);
  const radius = step >= 8 ? 4 : 2;
  const layers = (mark: (point: Point) => string, kind: string) =>
    DRAWN.map((outcome) => {
      const shapes = points.filter(({ entry }) => entry.outcome === outcome).map(mark);
      return <path class={`${kind} is-${outcome}`} d={shapes.join("")} />;
    });
  const scored = (one: Point) => (one.y === null ? "" : (isOff(one) ? arrow : circle)(one.x, one.y, radius));
  const picture = (
    <g>
      {spread > 0 && (
        <path class="spread" d={`M${LEFT} ${y(baseline - spread)}H${width - RIGHT}V${y(baseline + spread)}H${LEFT}z`} />
      )}
      {ticksOf(low, high).map((value) => [
        <line class="grid-line" x1={LEFT} x2={width - RIGHT} y1={y(value)} y2={y(value)} />,
        <text class="tick-label" x={LEFT - 6} y={y(value) + 4}>
          {score(value)}
        </text>,
      ])}
      <path class="record" d={`${recordOf(points, direction)}H${width - RIGHT}`} />
      {layers(scored, "dot")}
      <text class="tick-label" x={LEFT - 6} y={TRUNK + 4}>
        Built on
      </text>
      <path class="branches" d={edgesOf(points, BRANCH)} />
      <path class="record" d={edgesOf(points, TRUNK)} />
      {layers((one) => circle(one.x, one.lane, step >= LABELLED ? 10 : radius), "dot")}
      {step >= LABELLED &&
        points.map(({ entry, x, lane }) => (
          <text class={`dot-label is-${entry.outcome}`} x={x} y={lane + 3.5}>
            {entry.number}
          </text>
        ))}
    </g>
  );
  return { points, picture, step };
}

/** The range of scores that is drawn. The worst quarter may lie outside, so that an outlier flattens nothing. */
export function domainOf(entries: Entry[], direction: "min" | "max"): [number, number] {
  const sign = direction === "min" ? 1 : -1;
  const losses = entries.flatMap((entry) => (entry.score === null ? [] : [sign * entry.score])).sort((a, b) => a - b);
  const best = losses[0] ?? 0;
  const usual = Math.max(sign * (entries[0]?.score ?? 0), losses[Math.floor(0.75 * (losses.length - 1))] ?? 0);
  const worst = losses.findLast((loss) => usual === best || loss <= usual + (usual - best)) ?? usual;
  const margin = 0.05 * (worst - best || Math.abs(best) || 1);
  return sign > 0 ? [best - margin, worst + margin] : [-worst - margin, margin - best];
}

export function ticksOf(low: number, high: number): number[] {
  const rough = (high - low) / 5;
  const unit = 10 ** Math.floor(Math.log10(rough));
  const step = unit * ([1, 2, 5].find((factor) => factor * unit >= rough) ?? 10);
  const first = Math.ceil(low / step);
  return [0, 1, 2, 3, 4, 5].map((k) => (first + k) * step).filter((value) => value <= high);
}

/** The stairs of the best score so far. */
function recordOf(points: Point[], direction: "min" | "max"): string {
  let path = "";
  let record: number | undefined;
  for (const { entry, x, y } of points) {
    if (entry.discarded) continue;
    if (y === null || (record !== undefined && (direction === "min" ? y <= record : y >= record))) continue;
    path += path ? `H${x}V${y}` : `M${x} ${y}`;
    record = y;
  }
  return path;
}

/** The lines to the experiments of one lane from their parents. */
function edgesOf(points: Point[], lane: number): string {
  const byId = new Map(points.map((point) => [point.entry.id, point]));
  const edge = ({ entry, x }: Point) => {
    const from = byId.get(entry.parent);
    if (!from) return "";
    if (lane === TRUNK) return `M${from.x} ${from.lane}L${x} ${lane}`;
    const turn = from.lane === TRUNK ? TRUNK + 15 : BRANCH + 14;
    return `M${from.x} ${from.lane}V${turn}H${x}V${lane}`;
  };
  return points
    .filter((point) => point.lane === lane)
    .map(edge)
    .join("");
}

const circle = (x: number, y: number, r: number) =>
  `M${x - r} ${y}a${r} ${r} 0 1 0 ${2 * r} 0a${r} ${r} 0 1 0 ${-2 * r} 0`;

/** Points out of the chart, to a score beyond its edge. */
const arrow = (x: number, y: number, r: number) => `M${x - r} ${y}h${2 * r}l${-r} ${y === TOP ? -2 * r : 2 * r}z`;
