// The best validation score over time, with a dot for each experiment.

import { useRef } from "preact/hooks";
import type { StudyHead } from "../messages.d.ts";
import { useSize } from "../review/hooks.ts";
import { score, whichIsBetter } from "../review/numbers.ts";
import { duration } from "../workbench/format.js";
import { domainOf, ticksOf } from "./chart.tsx";
import type { Entry } from "./ledger.ts";

type Props = { entries: Entry[]; head: StudyHead; elapsed: number };
type Scored = Entry & { score: number };

const LEFT = 50; // pixels, like the others
const RIGHT = 10;
const TOP = 10;
const BOTTOM = 140;
const HEIGHT = 162;
const TIME_STEP = 60; // seconds by which the axis grows

export function BestOverTime({ entries, head, elapsed }: Props) {
  const box = useRef<HTMLElement>(null);
  const right = (useSize(box)?.width ?? 300) - RIGHT;
  const scored = entries.filter((entry): entry is Scored => entry.score !== null && !entry.discarded);
  scored.sort((a, b) => a.ended_after - b.ended_after);
  const span = TIME_STEP * Math.max(1, Math.ceil(elapsed / TIME_STEP));
  const [low, high] = domainOf(entries, head.direction);
  const x = (seconds: number) => LEFT + (right - LEFT) * Math.min(1, seconds / span);
  const y = (value: number) => BOTTOM - ((BOTTOM - TOP) * (value - low)) / (high - low);
  const records = recordsOf(scored, head.direction);
  const stairs = records.map((one, index) => `${index ? `H${x(one.ended_after)}V` : `M${LEFT} `}${y(one.score)}`);
  const label = `The best validation score went from ${head.figures?.before} to ${head.figures?.after}.`;
  return (
    <figure ref={box}>
      <figcaption class="dim">Best so far, {whichIsBetter(head.direction)}</figcaption>
      <svg class="progress-chart" height={HEIGHT} role="img" aria-label={label}>
        {ticksOf(low, high).map((value) => [
          <line class="grid-line" x1={LEFT} x2={right} y1={y(value)} y2={y(value)} />,
          <text class="tick-label" x={LEFT - 6} y={y(value) + 4}>
            {score(value)}
          </text>,
        ])}
        {stairs.length > 0 && <path class="record" d={`${stairs.join("")}H${x(elapsed)}`} />}
        {scored
          .filter((one) => low <= one.score && one.score <= high)
          .map((one) => (
            <circle
              class={records.includes(one) ? "dot is-kept" : "dot is-dropped"}
              cx={x(one.ended_after)}
              cy={y(one.score)}
              r="3.5"
            >
              <title>{one.reason}</title>
            </circle>
          ))}
        <text class="tick-label" x={LEFT + 4} y={HEIGHT - 4}>
          0
        </text>
        <text class="tick-label" x={right} y={HEIGHT - 4}>
          {duration(span)}
        </text>
      </svg>
    </figure>
  );
}

/** The experiments that were the best when they ended. */
function recordsOf(scored: Scored[], direction: "min" | "max"): Scored[] {
  const records: Scored[] = [];
  for (const entry of scored) {
    const best = records.at(-1)?.score;
    if (best === undefined || (direction === "min" ? entry.score < best : entry.score > best)) records.push(entry);
  }
  return records;
}
