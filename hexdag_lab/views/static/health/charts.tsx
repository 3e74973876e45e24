// Four bar charts by day, with the versions marked. Pointing at a day in one shows it in all.

import { useRef, useState } from "preact/hooks";
import type { HealthDay } from "../messages.d.ts";
import { useSize } from "../review/hooks.ts";
import { dayName, type Measure, MEASURES, type Open } from "./figures.ts";

const TOP = 30; // pixels, like the others
const BOTTOM = 112;
const HEIGHT = 130;
const LETTER = 7;
const MAX_BAR = 22;

type Props = { days: HealthDay[]; open: Open | undefined };
type ChartProps = Props & { of: Measure; pointed: number | undefined; point: (day: number | undefined) => void };

export function DayCharts(props: Props) {
  const [pointed, point] = useState<number>();
  return (
    <div class="day-charts">
      {MEASURES.map((measure) => (
        <DayChart key={measure.title} of={measure} pointed={pointed} point={point} {...props} />
      ))}
    </div>
  );
}

function DayChart({ of: { title, figure, value, spell, none }, days, open, pointed, point }: ChartProps) {
  const box = useRef<HTMLElement>(null);
  const width = useSize(box)?.width ?? 240;
  const step = width / days.length;
  const bar = Math.min(MAX_BAR, step * 0.78);
  const highest = Math.max(...days.map(value));
  const heightOf = (day: HealthDay) => value(day) && Math.max(1.5, ((BOTTOM - TOP) * value(day)) / highest);
  const latest = days.findLast((day) => day.counts.cases);
  const shown = pointed === undefined ? latest : days[pointed];
  const reading = shown?.counts.cases ? spell(value(shown)) : "–";
  const summary = highest ? `at most ${spell(highest)}, and lately ${spell(latest ? value(latest) : 0)}` : none;
  return (
    <figure ref={box}>
      <figcaption>
        <span class="dim">{title}</span>
        <b>{reading}</b> <small class="dim">{shown && dayName(shown)}</small>
      </figcaption>
      <svg height={HEIGHT} role="img" aria-label={`${title}: ${summary}`} onPointerLeave={() => point(undefined)}>
        {days.map((day, k) => (
          <g
            key={day.period}
            data-day={day.period}
            class={`${k === pointed ? "is-pointed" : ""} ${open && day.counts[figure] ? "opens" : ""}`}
            onPointerEnter={() => point(k)}
            onClick={() => day.counts[figure] && open?.(`${figure}:${day.period}`)}
          >
            <rect class="lane" x={k * step} y={TOP} width={step} height={BOTTOM - TOP} />
            <rect
              class={figure === "wrong" && day.is_worse ? "bar is-worse" : "bar"}
              x={(k + 0.5) * step - bar / 2}
              y={BOTTOM - heightOf(day)}
              width={bar}
              height={heightOf(day)}
              rx={Math.min(2, bar / 4)}
            />
          </g>
        ))}
        <line class="axis" x2={width} y1={BOTTOM + 0.5} y2={BOTTOM + 0.5} />
        {highest > 0 && <line class="axis is-top" x2={width} y1={TOP - 0.5} y2={TOP - 0.5} />}
        <VersionMarks days={days} step={step} />
        {highest > 0 ? (
          <text class="scale-top" y={TOP - 4}>
            {spell(highest)}
          </text>
        ) : (
          <text x={width / 2} y={(TOP + BOTTOM) / 2} text-anchor="middle">
            {none}
          </text>
        )}
        <text y={HEIGHT - 3}>{days[0] && dayName(days[0])}</text>
        <text x={width} y={HEIGHT - 3} text-anchor="end">
          {days.slice(-1).map(dayName)}
        </text>
      </svg>
    </figure>
  );
}

/** A day with new versions has a line and their names, the newest first. Where room is short, it has only a tick. */
function VersionMarks({ days, step }: { days: HealthDay[]; step: number }) {
  let free = Infinity;
  const marks = [...days.entries()].reverse().map(([k, { versions }]) => {
    if (!versions.length) return null;
    const x = Math.round(k * step) + 0.5;
    const name = versions.length > 1 ? `v${versions[0]}–${versions.at(-1)}` : `v${versions[0]}`;
    const left = Math.max(0, Math.min(x - (name.length * LETTER) / 2, days.length * step - name.length * LETTER));
    if (left + (name.length + 2) * LETTER > free) return <line x1={x} x2={x} y1={BOTTOM} y2={BOTTOM + 4} />;
    free = left;
    return [
      <line class="is-named" x1={x} x2={x} y1={14} y2={BOTTOM + 4} />,
      <text x={left} y={11}>
        {name}
      </text>,
    ];
  });
  return <g class="version-marks">{marks}</g>;
}
