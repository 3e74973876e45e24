// The picture of a team's work: a lane for each agent. views/model/lanes.py lays it out.

import { useState } from "preact/hooks";
import type { LaneLink, LaneMark, LanesData } from "../messages.d.ts";
import { Fold } from "./turn.tsx";

const LEGEND: [LaneMark["kind"], string][] = [
  ["model", "model"],
  ["tool", "tool"],
  ["call", "asks an agent"],
  ["handoff", "hands over"],
  ["action", "action"],
  ["people", "waits for people"],
  ["message", "waits for a message"],
];
const MIN_PAUSE_WIDTH = 0.06; // of a pause whose length is written out

const percent = (share: number) => `${(share * 100).toFixed(2)}%`;

/** Returns the mark to which a key leads: along the conversation, or to the nearest one of the next lane. */
function markAfter(key: string, marks: LaneMark[], at: number): number | undefined {
  const from = marks[at];
  const step = { ArrowUp: -1, ArrowDown: 1 }[key];
  if (!from || !step) return { ArrowLeft: at - 1, ArrowRight: at + 1, Home: 0, End: marks.length - 1 }[key];
  const distance = (mark: LaneMark) => Math.abs(mark.lane - from.lane) + Math.abs(mark.left - from.left);
  const beyond = marks.filter((mark) => (mark.lane - from.lane) * step > 0);
  return marks.indexOf(beyond.toSorted((a, b) => distance(a) - distance(b))[0] ?? from);
}

export function Lanes({ of, goTo }: { of: LanesData; goTo: (mark: LaneMark) => void }) {
  const [current, setCurrent] = useState(0); // the picture is one stop of the Tab key
  const [pointed, setPointed] = useState<number>();
  const caption = of.marks[pointed ?? -1]?.label;
  const onKeyDown = (event: KeyboardEvent & { currentTarget: HTMLElement }) => {
    const next = markAfter(event.key, of.marks, current);
    if (next === undefined) return;
    event.preventDefault();
    event.stopPropagation(); // the table around it would go to another case
    event.currentTarget.querySelectorAll("button")[next]?.focus();
  };
  const draw = (mark: LaneMark, k: number) => (
    <button
      type="button"
      key={k}
      class="lane-mark"
      data-kind={mark.kind}
      data-state={mark.state}
      style={{ "--lane": mark.lane, left: percent(mark.left), width: percent(mark.width) }}
      aria-label={mark.label}
      title={mark.label}
      tabIndex={k === Math.min(current, of.marks.length - 1) ? 0 : -1}
      onClick={() => goTo(mark)}
      onFocus={() => {
        setCurrent(k);
        setPointed(k);
      }}
      onBlur={() => setPointed(undefined)}
      onPointerEnter={() => setPointed(k)}
      onPointerLeave={() => setPointed(undefined)}
    >
      <i />
      {mark.name && <bdi style={{ "--room": mark.room }}>{mark.name}</bdi>}
    </button>
  );
  return (
    <figure class="hx-part lanes" aria-label="Who worked when">
      <div class="lanes-scroller">
        <div class="lanes-grid" style={{ "--lanes": of.lanes.length }}>
          {of.lanes.map(({ name, cost, text }, k) => (
            <div key={k} class="lane" style={{ gridRow: k + 1 }} title={`${name}: ${text}`}>
              <bdi>{name}</bdi>
              <span class="dim">{cost}</span>
            </div>
          ))}
          <div class="lanes-plot" role="toolbar" aria-label="Steps; Enter goes to one" onKeyDown={onKeyDown}>
            {of.pauses.map(({ left, width, label }) => (
              <div key={left} class="lanes-pause" style={{ left: percent(left), width: percent(width) }}>
                {width >= MIN_PAUSE_WIDTH && <span>{label}</span>}
              </div>
            ))}
            {of.links.map((link, k) => (
              <Arrow key={k} {...link} />
            ))}
            {of.marks.map(draw)}
          </div>
        </div>
      </div>
      <div class="lanes-legend dim" aria-hidden="true">
        {LEGEND.filter(([kind]) => of.marks.some((mark) => mark.kind === kind)).map(([kind, words]) => (
          <span key={kind} data-kind={kind}>
            <i /> {words}
          </span>
        ))}
        {caption && <p>{caption}</p>}
      </div>
      <Fold label={of.summary}>
        <ul>
          {of.lanes.map(({ name, text }, k) => (
            <li key={k}>
              <b>
                <bdi>{name}</bdi>
              </b>{" "}
              {text}
            </li>
          ))}
        </ul>
      </Fold>
    </figure>
  );
}

const Arrow = ({ source, target, left, right, is_handoff }: LaneLink) => (
  <div
    class={`lanes-link ${target > source ? "down" : "up"} ${is_handoff ? "handoff" : ""}`}
    style={{
      "--lane": Math.min(source, target),
      "--span": Math.abs(target - source),
      left: percent(left),
      width: percent(right - left),
    }}
  />
);
