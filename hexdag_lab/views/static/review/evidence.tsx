// What a study has measured, and what its opening allows.

import { Check, CircleHelp, Equal, X } from "lucide-preact";
import type { EvidenceData, FixData, ScoreChange, TermsData } from "../messages.d.ts";
import { Badge, Figure, Prose } from "./controls.tsx";
import { Findings } from "./findings.tsx";
import { counted, whichIsBetter } from "./numbers.ts";

const VERDICTS = {
  better: { Icon: Check, word: "Better", tone: "ok" },
  worse: { Icon: X, word: "Worse", tone: "bad" },
  unclear: { Icon: Equal, word: "Unclear", tone: "warn" },
  unchecked: { Icon: CircleHelp, word: "Unchecked", tone: "warn" },
};

export function Verdict({ of, prefix = "" }: { of: EvidenceData["verdict"]; prefix?: string }) {
  const { Icon, word, tone } = VERDICTS[of];
  return (
    <Badge tone={tone}>
      <Icon size={13} aria-hidden="true" />
      {prefix}
      {word}
    </Badge>
  );
}

/** Two versions of a graph are compared without a study, so they have no validation score. */
const hasSearch = (of: EvidenceData) => of.study !== "";

/** The test score is the headline. The search's own score takes its place only if there is none. */
export function Evidence({ of }: { of: EvidenceData }) {
  const { holdout, objective } = of;
  if (!holdout && !hasSearch(of)) {
    return (
      <div class="evidence" role="group" aria-label="Evidence">
        <p>
          <Verdict of={of.verdict} />
        </p>
        <Findings of={of.findings} />
      </div>
    );
  }
  return (
    <div class="evidence" role="group" aria-label="Evidence">
      {of.condition && (
        <p class="condition">
          <b>
            <Prose text={`Better, ${of.condition}`} />
          </b>
        </p>
      )}
      <div class="measures">
        <div>
          <p>
            <Verdict of={of.verdict} /> <b>{holdout ? "Test score" : "Validation score"}</b>
          </p>
          <Change of={holdout ?? objective} />
          <p class="dim">
            <Prose text={holdout ? of.score : `${objective.name}; ${whichIsBetter(objective.best)}${chosen(of)}`} />
          </p>
        </div>
        <Interval of={of} />
      </div>
      <Findings of={of.findings} />
      <Method of={of} />
    </div>
  );
}

/** A fix may change the split or the metric, so neither score is called the better one. */
export const FixScores = ({ of }: { of: FixData }) => (
  <div class="evidence" role="group" aria-label="Scores">
    <div class="measures">
      {of.before && (
        <div>
          <p>
            <b>{of.metric}</b> now, and with the fix
          </p>
          <p class="change">
            <span class="dim">
              <Figure text={of.before} /> →
            </span>{" "}
            <strong>
              <Figure text={of.after} />
            </strong>
          </p>
        </div>
      )}
      <div>
        {of.findings.map(({ text, place }) => (
          <p key={text + place}>
            <span>
              <b>Fixes:</b> <Prose text={text} />
            </span>
          </p>
        ))}
        {of.remaining.map(({ text, place }) => (
          <p key={text + place}>
            <span>
              <b class="bad">Does not fix:</b> <Prose text={text} />
            </span>
          </p>
        ))}
        <p class="dim">A fix has no verdict. It removes mistakes, and may worsen the score.</p>
      </div>
    </div>
  </div>
);

const chosen = ({ tried, is_best: isBest }: EvidenceData) =>
  tried > 1 ? `, ${isBest ? "the best" : "one"} of ${counted(tried, "experiment")}, so probably too optimistic` : "";

const Method = ({ of }: { of: EvidenceData }) => (
  <details class="method">
    <summary class="dim">How it was measured</summary>
    {of.holdout && hasSearch(of) && (
      <p>
        Validation score ({of.objective.name}): <Figure text={of.objective.before_text} /> →{" "}
        <Figure text={of.objective.after_text} />
        {chosen(of)}.
      </p>
    )}
    <p>
      <Prose text={of.basis.join(" ")} /> No check sees labels that are pasted into the code, so read the diff.
    </p>
    <p class="side-effects">
      {of.side_effects.length > 0 && "In validation: "}
      {of.side_effects.map(({ name, before, after }) => (
        <span key={name}>
          <span class="dim">{name}</span> <Figure text={before} /> → <Figure text={after} />
        </span>
      ))}
    </p>
  </details>
);

const Change = ({ of }: { of: ScoreChange }) => (
  <p class="change">
    <span class="dim">
      <Figure text={of.before_text} /> →
    </span>{" "}
    <strong>
      <Figure text={of.after_text} />
    </strong>{" "}
    <Figure text={of.share} tone={`share ${of.tone}`} />
  </p>
);

/** The interval on an axis that has zero, so that one sees whether it includes "no change", and on which side it is. */
function Interval({ of: { interval, interval_text: texts, holdout, confidence, verdict } }: { of: EvidenceData }) {
  if (!interval || !texts || !holdout) return null;
  const [low, high] = interval;
  const room = 0.45 * (Math.max(high, 0) - Math.min(low, 0)) || 1; // on each side of zero, for its label
  const from = Math.min(low, -room);
  const at = (value: number) => `${2 + (96 * (value - from)) / (Math.max(high, room) - from)}%`;
  const [left, right] = holdout.best === "min" ? ["better", "worse"] : ["worse", "better"];
  return (
    <div>
      <p>
        <b>Change of the test score</b>
      </p>
      <svg class="interval" aria-hidden="true">
        <line class="axis" x1="0" x2="100%" y1="11" y2="11" />
        <line class="zero" x1={at(0)} x2={at(0)} y1="1" y2="21" />
        <line class={`range ${VERDICTS[verdict].tone}`} x1={at(low)} x2={at(high)} y1="11" y2="11" />
        <text class="left" x={at(0)} dx="-10" y="33">
          ← {left}
        </text>
        <text class="middle" x={at(0)} y="33">
          0
        </text>
        <text x={at(0)} dx="10" y="33">
          {right} →
        </text>
      </svg>
      <p class="dim">
        <Figure text={confidence} /> interval: <Figure text={texts[0]} /> to <Figure text={texts[1]} />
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
    <Findings of={of.findings} />
  </div>
);
