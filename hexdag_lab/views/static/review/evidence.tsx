// What a study has measured, and what its opening allows.

import { Check, CircleHelp, Equal, X } from "lucide-preact";
import type { EvidenceData, ScoreChange, TermsData } from "../messages.d.ts";
import { Badge, Doubts } from "./controls.tsx";
import { percent, score, signed, toneOf } from "./numbers.ts";

const VERDICTS = {
  better: { Icon: Check, word: "Better", tone: "ok" },
  worse: { Icon: X, word: "Worse", tone: "bad" },
  unclear: { Icon: Equal, word: "Unclear", tone: "warn" },
  unchecked: { Icon: CircleHelp, word: "Unchecked", tone: "warn" },
};

export function Evidence({ of }: { of: EvidenceData }) {
  const { Icon, word, tone } = VERDICTS[of.verdict];
  const times = of.holdout_uses === 1 ? "once" : `${of.holdout_uses} times`;
  const chosen = `${of.is_best ? "Best" : "One"} of ${of.tried.toLocaleString("en")}`;
  return (
    <div class="evidence" role="group" aria-label="Evidence">
      <div class="measures">
        <div>
          <p>
            <b>Holdout</b> {of.holdout && <code>{of.holdout.name}</code>}{" "}
            <Badge tone={tone}>
              <Icon size={13} aria-hidden="true" />
              {word}
            </Badge>
          </p>
          {of.holdout ? <Change of={of.holdout} tone={of.interval ? tone : "dim"} /> : <p class="change dim">none</p>}
          {of.holdout && <p class="dim">Computed {times} so far, by the run and its studies</p>}
        </div>
        {of.interval && <Interval interval={of.interval} of={of.holdout?.after ?? 0} tone={tone} />}
        <div>
          <p>
            <b>Objective</b> <code>{of.objective.name}</code>
          </p>
          <Change of={of.objective} tone={toneOf(of.objective.after - of.objective.before, of.best)} />
          <p class="dim">
            {chosen}
            {of.tried > 1 && ", so probably too optimistic"}
          </p>
        </div>
      </div>
      <Doubts texts={[...of.doubts, ...(of.why ? [`No verdict: ${of.why}`] : [])]} />
      {of.isolated && (
        <p class="dim isolated">
          Isolated: the objective got only plain data from changed code. Check the diff for leaks.
        </p>
      )}
    </div>
  );
}

const Change = ({ of: { before, after }, tone }: { of: ScoreChange; tone: string }) => (
  <p class="change">
    <span class="dim">{score(before)} →</span> <strong>{score(after)}</strong>{" "}
    <span class={`share ${tone}`}>{percent(before, after)}</span>
  </p>
);

/** The interval on an axis that has zero, so that one sees whether it includes "no change". */
function Interval({ interval: [low, high], of, tone }: { interval: [number, number]; of: number; tone: string }) {
  const from = Math.min(low, 0);
  const length = Math.max(high, 0) - from;
  const at = (value: number) => (length ? 14 + (72 * (value - from)) / length : 50);
  return (
    <div>
      <p>
        <b>Change on the holdout</b>
      </p>
      <svg class="interval" aria-hidden="true">
        <line class="axis" x1="0" x2="100%" y1="13" y2="13" />
        <line class="zero" x1={`${at(0)}%`} x2={`${at(0)}%`} y1="2" y2="24" />
        <line class={`range ${tone}`} x1={`${at(low)}%`} x2={`${at(high)}%`} y1="13" y2="13" />
        <text x={`${at(0)}%`} y="37">
          no change
        </text>
      </svg>
      <p class="dim">
        95 % interval: {signed(low, of)} to {signed(high, of)}
      </p>
    </div>
  );
}

export const Terms = ({ of, title }: { of: TermsData; title?: string }) => (
  <div class="terms" role="group" aria-label="Terms of the study">
    {title && <b>{title}</b>}
    <ul class="allows">
      {of.allows.map((line) => (
        <li key={line}>{line}</li>
      ))}
    </ul>
    <Doubts texts={of.doubts} />
  </div>
);
