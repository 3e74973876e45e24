// The test score over the versions of a file. A line joins only scores that can be compared.

import { useRef, useState } from "preact/hooks";
import type { FileVersionRow, PlottedScore } from "../messages.d.ts";
import { Choice } from "../review/controls.tsx";
import { useSize } from "../review/hooks.ts";
import { score, whichIsBetter } from "../review/numbers.ts";
import { ticksOf } from "../study/chart.tsx";

type Props = { versions: FileVersionRow[]; selected: number; select: (number: number) => void };
type Point = { version: FileVersionRow; score: PlottedScore; x: number; y: number };

const LEFT = 54; // pixels, like the others
const RIGHT = 16;
const TOP = 10;
const BOTTOM = 130;
const HEIGHT = 152;
const LABEL_WIDTH = 44; // between two numbers of versions on the axis

export function ScoreChart({ versions, selected, select }: Props) {
  const [chosen, choose] = useState("");
  const scores = versions.flatMap((version) => version.score ?? []);
  const metrics = [...new Set(scores.map(({ metric }) => metric))];
  // Two metrics have no common axis.
  const shown = scores.findLast(({ metric }) => metric === chosen) ?? scores.at(-1);
  if (!shown || scores.length < 2) return null;
  const options = metrics.map((metric): [string, string] => [metric, metric]);
  return (
    <figure class="score-chart">
      <figcaption class="dim">
        {metrics.length > 1 ? (
          <Choice label="Metric" options={options} value={shown.metric} pick={choose} />
        ) : (
          shown.metric
        )}{" "}
        on the test rows{shown.best && `, ${whichIsBetter(shown.best)}`}
      </figcaption>
      <Plot {...{ versions, selected, select }} metric={shown.metric} />
    </figure>
  );
}

function Plot({ versions, metric, selected, select }: Props & { metric: string }) {
  const box = useRef<HTMLDivElement>(null);
  const right = (useSize(box)?.width ?? 300) - RIGHT;
  const scored = versions.flatMap((version) =>
    version.score?.metric === metric ? [{ version, score: version.score }] : [],
  );
  const [low, high] = domainOf(scored.map((one) => one.score.value));
  const step = (right - LEFT - 12) / Math.max(versions.length - 1, 1);
  const x = (number: number) => LEFT + 12 + step * (number - 1);
  const y = (value: number) => BOTTOM - ((BOTTOM - TOP) * (value - low)) / (high - low);
  const points = scored.map((one): Point => ({ ...one, x: x(one.version.number), y: y(one.score.value) }));
  const breaks = points.slice(1).flatMap((one, k) => (hasOtherRows(points[k], one) ? [one.x - step / 2] : []));
  const every = Math.ceil(LABEL_WIDTH / step);
  const pick = (event: MouseEvent & { currentTarget: Element }) => {
    const at = event.clientX - event.currentTarget.getBoundingClientRect().left;
    select(points.reduce((near, one) => (Math.abs(one.x - at) < Math.abs(near.x - at) ? one : near)).version.number);
  };
  const label = `${metric} went from ${points[0]?.score.text} to ${points.at(-1)?.score.text}. The list has all versions.`;
  return (
    <div ref={box}>
      <svg class="progress-chart" height={HEIGHT} role="img" aria-label={label} onClick={pick}>
        {selected > 0 && <rect class="band" x={x(selected) - 8} width="16" height={BOTTOM + 4} rx="4" />}
        {ticksOf(low, high).map((value) => [
          <line class="grid-line" x1={LEFT} x2={right} y1={y(value)} y2={y(value)} />,
          <text class="tick-label" x={LEFT - 6} y={y(value) + 4}>
            {score(value)}
          </text>,
        ])}
        <path class="other-rows" d={breaks.map((at) => `M${at} ${TOP}V${BOTTOM}`).join("")} />
        <path class="comparable" d={lineOf(points)} />
        {points.map((point) => (
          <Mark key={point.version.number} of={point} radius={step >= 10 ? 4 : 2} />
        ))}
        {versions
          .filter(({ number }) => (versions.length - number) % every === 0)
          .map(({ number }) => (
            <text class="version-label" x={x(number)} y={HEIGHT - 4}>
              v{number}
            </text>
          ))}
      </svg>
      <p class="dim legend">
        {points.some((one) => one.score.is_untrue) && (
          <span>
            <b class="bad">✕</b> not true
          </span>
        )}
        {points.some((one) => one.version.is_rejected) && <span>○ not kept</span>}
        {breaks.length > 0 && <span>┆ the test rows change</span>}
      </p>
    </div>
  );
}

function Mark({ of: { version, score: own, x, y }, radius }: { of: Point; radius: number }) {
  const title = <title>{`v${version.number}: ${own.text}. ${version.title}`}</title>;
  if (own.is_untrue) {
    return (
      <path class="untrue" d={`M${x - 4} ${y - 4}l8 8m0 -8l-8 8`}>
        {title}
      </path>
    );
  }
  const kinds = [
    `dot is-${version.verdict || "unjudged"}`,
    version.is_rejected && "is-rejected",
    own.is_of_other_rows && "is-of-other-rows",
  ];
  return (
    <circle class={kinds.filter(Boolean).join(" ")} cx={x} cy={y} r={radius}>
      {title}
    </circle>
  );
}

function domainOf(values: number[]): [number, number] {
  const [low, high] = [Math.min(...values), Math.max(...values)];
  const margin = 0.08 * (high - low || Math.abs(high) || 1);
  return [low - margin, high + margin];
}

const hasOtherRows = (before: Point | undefined, after: Point) =>
  Boolean(before?.score.test_rows && after.score.test_rows && before.score.test_rows !== after.score.test_rows);

function lineOf(points: Point[]): string {
  const placed = new Map(points.map((point) => [point.version.number, point]));
  const segment = ({ score: own, x, y }: Point) => {
    const from = own.follows === null ? undefined : placed.get(own.follows);
    return from ? `M${from.x} ${from.y}L${x} ${y}` : "";
  };
  return points.map(segment).join("");
}
