// What a study has measured, and what its opening allows.

import type { EvidenceData, FixData, TermsData, VerdictCardData } from "../messages.d.ts";
import { Figure, Prose } from "./controls.tsx";
import { Findings } from "./findings.tsx";
import { counted } from "./numbers.ts";
import { ScoreChange, VerdictCard } from "./verdict_card.tsx";

/** Two versions of a graph are compared without a study, so they have no validation score. */
const hasSearch = (of: EvidenceData) => of.study !== "";

/** An earlier release has saved only the figures in a notebook. */
function cardOf(evidence: Omit<EvidenceData, "card"> & { card?: VerdictCardData }): VerdictCardData {
  if (evidence.card) return evidence.card;
  const scores = evidence.holdout ?? evidence.objective;
  return {
    answer: "",
    tone: "",
    against: "",
    verdict: evidence.verdict,
    title: evidence.holdout ? "Test score" : "Validation score",
    scores,
    caption: scores.name,
    picture: null,
    notes: [],
    changes: null,
  };
}

export function Evidence({ of }: { of: EvidenceData }) {
  const card = cardOf(of);
  return (
    <VerdictCard of={card}>
      <Findings of={of.findings} isBrief />
      {card.scores && <Method of={of} />}
    </VerdictCard>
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
          <ScoreChange of={{ before_text: of.before, after_text: of.after, share: "", tone: "" }} />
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

const READ_THE_DIFF = "No check sees labels that are pasted into the code, so read the diff.";

const chosen = ({ tried, is_best: isBest }: EvidenceData) =>
  tried > 1 ? `, ${isBest ? "the best" : "one"} of ${counted(tried, "experiment")}, so probably too optimistic` : "";

const Method = ({ of }: { of: EvidenceData }) => (
  <details class="method">
    <summary class="dim">How it was measured</summary>
    {of.interval_text && (
      <p>
        The <Figure text={of.confidence} /> interval of the change is <Figure text={of.interval_text[0]} /> to{" "}
        <Figure text={of.interval_text[1]} />.
      </p>
    )}
    {of.holdout && hasSearch(of) && (
      <p>
        Validation score ({of.objective.name}): <Figure text={of.objective.before_text} /> →{" "}
        <Figure text={of.objective.after_text} />
        {chosen(of)}.
      </p>
    )}
    <p>
      <Prose text={of.basis.join(" ")} /> {!cardOf(of).passes && READ_THE_DIFF}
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
