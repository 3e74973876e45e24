// The one card of an edit, a proposal and two versions of a graph: the answer, the scores, the intervals, the changed lines.
// The data is views/model/verdict_card.py, and views/render/verdict_card.py draws it for a saved notebook.

import { Check, CircleHelp, Equal, X } from "lucide-preact";
import type { ComponentChildren } from "preact";
import type { ChangedLine, ChangedLines, IntervalPicture, IntervalRow } from "../messages.d.ts";
import type { ShownScores, VerdictCardData } from "../messages.d.ts";
import { ChangedRows } from "./changed_rows.tsx";
import { Badge, Figure, Prose } from "./controls.tsx";

const VERDICTS = {
  better: { Icon: Check, word: "Better", tone: "ok" },
  worse: { Icon: X, word: "Worse", tone: "bad" },
  unclear: { Icon: Equal, word: "Unclear", tone: "dim" },
  unchecked: { Icon: CircleHelp, word: "Unchecked", tone: "warn" },
};

export function Verdict({ of, prefix = "" }: { of: keyof typeof VERDICTS; prefix?: string }) {
  const { Icon, word, tone } = VERDICTS[of];
  return (
    <Badge tone={tone}>
      <Icon size={13} aria-hidden="true" />
      {prefix}
      {word}
    </Badge>
  );
}

/** `children` are its findings and its folds. */
export function VerdictCard({ of, children }: { of: VerdictCardData; children?: ComponentChildren }) {
  const { passes } = of;
  return (
    <div class="evidence" role="group" aria-label="Evidence">
      {of.answer && (
        <header class="answer">
          <b class={`headline ${of.tone}`}>
            <Prose text={of.answer} />
          </b>
          <span class="dim">{of.against}</span>
        </header>
      )}
      <div class="measures">
        <div>
          <p>
            {of.verdict && <Verdict of={of.verdict} />} <b>{of.title}</b>
          </p>
          {of.scores && <ScoreChange of={of.scores} />}
          {of.caption && (
            <p class="dim">
              <Prose text={of.caption} />
            </p>
          )}
          {passes?.cost && (
            <p>
              <Prose text={passes.cost} />
            </p>
          )}
        </div>
        {of.picture && <Intervals of={of.picture} />}
      </div>
      {passes?.lead && (
        <p class="note">
          <Prose text={passes.lead} />
        </p>
      )}
      {passes?.rows && <ChangedRows of={passes.rows} />}
      {of.notes.map((text) => (
        <p key={text} class="note">
          <Prose text={text} />
        </p>
      ))}
      {of.changes && <FirstChanges of={of.changes} />}
      {passes?.price_advice && <p class="note dim">{passes.price_advice}</p>}
      {children}
    </div>
  );
}

export const ScoreChange = ({ of }: { of: ShownScores }) => (
  <p class="change">
    {of.before_text && (
      <span class="dim">
        <Figure text={of.before_text} /> →{" "}
      </span>
    )}
    <strong>
      <Figure text={of.after_text} />
    </strong>{" "}
    <Figure text={of.share} tone={`share ${of.tone}`} />
  </p>
);

const percent = (place: number) => `${2 + 96 * place}%`;

function Intervals({ of: { zero, left, right, rows } }: { of: IntervalPicture }) {
  return (
    <div class="intervals">
      {rows.map((row) => (
        <Interval key={row.label} of={row} zero={zero} />
      ))}
      <svg class="interval sides" aria-hidden="true">
        <text class="left" x={percent(zero)} dx="-10" y="11">
          ← {left}
        </text>
        <text class="middle" x={percent(zero)} y="11">
          0
        </text>
        <text x={percent(zero)} dx="10" y="11">
          {right} →
        </text>
      </svg>
    </div>
  );
}

const Interval = ({ of, zero }: { of: IntervalRow; zero: number }) => (
  <>
    <span>{of.label}</span>
    <svg class="interval" role="img" aria-label={`${of.level} interval of the change`}>
      <title>{`${of.level} interval of the change`}</title>
      <line class="axis" x1="0" x2="100%" y1="11" y2="11" />
      <line class="zero" x1={percent(zero)} x2={percent(zero)} y1="0" y2="22" />
      <line class={`range ${of.tone}`} x1={percent(of.start)} x2={percent(of.end)} y1="11" y2="11" />
      <circle class={of.tone} cx={percent(of.point)} cy="11" r="5.5" />
    </svg>
    <span class="dim">
      <Prose text={of.text} />
    </span>
  </>
);

const withMark = ({ text, is_changed: isChanged }: ChangedLine["words"][number]) =>
  isChanged && text ? <mark>{text}</mark> : text;

function FirstChanges({ of: { lines, more } }: { of: ChangedLines }) {
  return (
    <ul class="first-changes" aria-label="Changed lines">
      {lines.map(({ is_added: isAdded, words, place }, index) => (
        <li key={index} class={isAdded ? "is-added" : "is-removed"}>
          <code>
            {isAdded ? "+" : "−"} {words.map(withMark)}
          </code>
          <span class="dim">{place}</span>
        </li>
      ))}
      {more > 0 && <li class="dim">and {more} more</li>}
    </ul>
  );
}
