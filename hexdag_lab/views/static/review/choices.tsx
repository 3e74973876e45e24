// What the user decides besides the vote: whether a column is known when predicting, and which parts to take.

import { useState } from "preact/hooks";
import type { ChoicesData, ColumnQuestionData } from "../messages.d.ts";
import type { Acts } from "../pages/actions.d.ts";
import { Prose, Said } from "./controls.tsx";
import { DecidingButton } from "./deciding_button.tsx";

type Props = { of: ChoicesData; proposal: string; acts: Acts };
type Send = (action: Parameters<Acts>[0], isMeasured: boolean) => Promise<boolean>;
type InnerProps = { proposal: string; isLocked: boolean; send: Send };

export function Choices({ of, proposal, acts }: Props) {
  const [state, setState] = useState<"idle" | "saving" | "measuring">("idle");
  const [error, setError] = useState("");
  const send: Send = async (action, isMeasured) => {
    setError("");
    setState(isMeasured ? "measuring" : "saving");
    const refusal = await acts(action);
    setError(refusal);
    setState("idle");
    return !refusal;
  };
  const inner = { proposal, send, isLocked: state !== "idle" || !of.may_choose };
  const ask = (question: ColumnQuestionData) => <Question key={question.column} of={question} {...inner} />;
  const asked = of.questions.filter((question) => !question.is_hidden);
  return (
    <section class="panel choices" aria-label="Questions and parts">
      {asked.map(ask)}
      {asked.length > 0 && (
        <p class="dim">An approval means yes. No takes the column's parts out. Both are remembered for this file.</p>
      )}
      {of.parts.length > 1 && <Parts of={of.parts} {...inner} />}
      {/* They come last, because an approval does not answer them. */}
      {of.questions.filter((question) => question.is_hidden).map(ask)}
      {state === "measuring" && <p role="status">Measuring the smaller change …</p>}
      <Said text={error} />
    </section>
  );
}

function Question({ of, proposal, isLocked, send }: InnerProps & { of: ColumnQuestionData }) {
  const [given, setGiven] = useState<boolean | null>(null);
  const answer = given ?? of.answer;
  const allow = answer ? "Allowed" : "Allow it";
  const button = (label: string, isKnown: boolean) => {
    const onClick = async () => {
      const action = { act: "answer_column", proposal, column: of.column, is_known: isKnown } as const;
      if (await send(action, !isKnown && !of.is_hidden)) setGiven(isKnown);
    };
    return (
      <DecidingButton
        about={`${proposal} ${of.column}`}
        disabled={isLocked}
        aria-pressed={answer === isKnown}
        onClick={onClick}
      >
        {label}
      </DecidingButton>
    );
  };
  return (
    <div class="column-question" role="group" aria-label={`Column ${of.column}`}>
      <span>
        <Prose text={of.text} />
      </span>
      {button(of.is_hidden ? allow : "Yes", true)}
      {button("No", false)}
    </div>
  );
}

function Parts({ of, proposal, isLocked, send }: InnerProps & { of: ChoicesData["parts"] }) {
  const [without, setWithout] = useState<number[]>([]);
  const toggle = (number: number) =>
    setWithout(without.includes(number) ? without.filter((other) => other !== number) : [...without, number]);
  const isEmpty = without.length === of.length;
  return (
    <div class="parts" role="group" aria-label="Parts">
      {of.map(({ title, columns, gain }, index) => (
        <label>
          <input
            type="checkbox"
            checked={!without.includes(index + 1)}
            disabled={isLocked}
            onChange={() => toggle(index + 1)}
          />
          <span>
            {title}
            <span class="dim">
              {columns.length > 0 && title !== `Add ${columns.join()}` && ` · from ${columns.join(", ")}`}
              {" · "}
              <Prose text={gain} />
            </span>
          </span>
        </label>
      ))}
      {without.length > 0 && (
        <div class="column-question">
          <DecidingButton
            about={proposal}
            disabled={isLocked || isEmpty}
            onClick={() => send({ act: "leave_out", proposal, parts: without }, true)}
          >
            Propose only the ticked parts
          </DecidingButton>
          <span class="warn">
            {isEmpty
              ? "Tick at least one part, or reject the proposal."
              : "This uses the test rows again. Until then, an approval takes all parts."}
          </span>
        </div>
      )}
    </div>
  );
}
