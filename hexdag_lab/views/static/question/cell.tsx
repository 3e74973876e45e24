// A question's cell: the agent's latest try while it works, what it waits for, and then its answer.

import { useEffect, useState } from "preact/hooks";
import { Step } from "../conversation/step.tsx";
import { Earlier, Finding, Notes, Reviews, StateSign } from "../finding/finding.tsx";
import { NoteField, useDraft } from "../finding/note_field.tsx";
import { Toggle } from "../finding/toggle.tsx";
import type { CardData, QuestionCellData, ShownParts, ShownStep } from "../messages.d.ts";
import { NoteRisks } from "../node/notes.tsx";
import { Card } from "../review/card.tsx";
import { Said } from "../review/controls.tsx";
import { DecidingButton } from "../review/deciding_button.tsx";
import { useAction } from "../review/hooks.ts";
import { Questions } from "../review/question.tsx";
import { keyOf } from "../review/tool_calls.tsx";
import { keepPicture } from "../study/find_notebook.ts";
import type { QuestionBench } from "./bench.d.ts";
import { Taken, useTaking } from "./take_code.tsx";

type Parts = Pick<ShownParts, "question_cell"> & {
  decisions?: CardData[];
  questions?: Parameters<typeof Questions>[0]["all"];
};
type Props = { bench: QuestionBench; parts: Parts };
type CellProps = { bench: QuestionBench; cell: QuestionCellData };

export function QuestionCell(props: Props) {
  const cell = props.parts.question_cell;
  return cell ? <Question {...props} cell={cell} /> : <Requests {...props} />;
}

/** All that the question waits for from people. */
function Requests({ bench, parts }: Props) {
  const acts = bench.acts.bind(bench);
  if (bench.gone) return null;
  return (
    <>
      <Questions all={parts.questions ?? []} acts={acts} />
      {parts.decisions?.map((card) => (
        <Card key={keyOf(card)} card={card} acts={acts} />
      ))}
    </>
  );
}

function Question({ bench, parts, cell }: Props & CellProps) {
  const { finding } = cell;
  const acts = bench.acts.bind(bench);
  const isLive = !bench.gone;
  const cards = isLive ? (parts.decisions ?? []) : [];
  const action = useAction(acts);
  const draft = useDraft();
  const taking = useTaking(bench);
  useEffect(() => cell.picture && keepPicture(cell.picture), [cell.picture?.html]);

  const { node, state } = finding;
  const sendNote = (text: string) => acts({ act: "send_note", node, text });
  const spend = () => bench.acts({ t: "question", ask: "spend" }).then(action.say);
  const field = isLive && finding.takes_notes && <NoteField of={finding} draft={draft} action={action} />;
  const hasEnded = state === "done" || state === "failed" || state === "skipped";
  const hasOwnCard = cards.some((card) => card.id === finding.proposal);
  const showsFinding = hasEnded || (state === "proposed" && !hasOwnCard);
  const button = (label: string, press: () => unknown) =>
    isLive && (
      <button type="button" onClick={() => void press()}>
        {label}
      </button>
    );
  return (
    <section class={isLive ? "question-cell" : "question-cell is-gone"} aria-label={`Question ${node}`}>
      {!hasEnded && (
        <div class="finding-row question-head">
          {isLive ? <Progress cell={cell} /> : "The kernel has stopped. Run this cell again to go on."}
          {cell.obstacle === "spending" && isLive && (
            <DecidingButton about={node} onClick={spend}>
              Go on
            </DecidingButton>
          )}
          {cell.obstacle === "pause" && button("Resume", () => action.send({ act: "steer", verb: "resume" }))}
          <span class="finding-end">{field}</span>
        </div>
      )}
      {!showsFinding && <Notes of={finding} acts={isLive ? acts : undefined} />}
      {cell.objections.length > 0 && <Reviews all={cell.objections} />}
      {showsFinding && (
        <Finding
          of={finding}
          sendNote={isLive ? sendNote : undefined}
          acts={isLive ? acts : undefined}
          tries={isLive && <Tries bench={bench} cell={cell} />}
        >
          {hasEnded && field}
          {state === "failed" &&
            !finding.repair &&
            finding.takes_notes &&
            button("Ask again", () => action.send({ act: "retry", node }))}
          {state === "done" && finding.code && !taking.isInCell && button("Take the code", taking.take)}
        </Finding>
      )}
      {draft.text && <NoteRisks risks={cell.note_risks} />}
      <Said text={action.said} failed={action.failed} />
      <Taken taking={taking} />
      <Requests bench={bench} parts={parts} />
      {cell.step && (cell.step.number > 0 || cards.length === 0) && (
        <LatestStep bench={bench} cell={cell} step={cell.step} />
      )}
      {!showsFinding && <Earlier of={finding} />}
    </section>
  );
}

function Progress({ cell: { finding, doing, waits } }: Pick<CellProps, "cell">) {
  const seconds = useSecondsSince(doing ? finding.began : null);
  const facts = [seconds, finding.cost && `${finding.cost} so far`].filter(Boolean);
  return (
    <span class="question-progress">
      <StateSign state={doing ? "working" : finding.state} />
      <span role="status" class={doing ? "is-working" : ""}>
        {doing ? [<b>{finding.agent}</b>, ` ${doing}`] : waits || finding.text}
      </span>
      <small class="dim">{facts.map((fact) => ` · ${fact}`)}</small>
    </span>
  );
}

function useSecondsSince(began: number | null): string {
  const [now, setNow] = useState(Date.now());
  useEffect(() => {
    if (began === null) return undefined;
    const timer = setInterval(() => setNow(Date.now()), 1000);
    return () => clearInterval(timer);
  }, [began]);
  if (began === null) return "";
  const seconds = Math.max(0, Math.round(now / 1000 - began));
  return seconds < 120 ? `${seconds} s` : `${Math.floor(seconds / 60)} min`;
}

function LatestStep({ bench, cell, step }: CellProps & { step: ShownStep }) {
  const [isOpen, setOpen] = useState(false);
  const earlier = step.number ? step.number - 1 : cell.finding.tries;
  const label = earlier === 1 ? "1 earlier try" : `${earlier} earlier tries`;
  return (
    <>
      <Step of={step} remark={step.number ? "not an answer yet" : ""}>
        {earlier > 0 && !bench.gone && <Toggle label={label} isOpen={isOpen} set={setOpen} />}
      </Step>
      {isOpen && <Tries bench={bench} cell={cell} count={earlier} />}
    </>
  );
}

/** They may have many plots, so they are sent only once somebody looks. */
function Tries({ bench, cell, count }: CellProps & { count?: number }) {
  useEffect(() => void bench.acts({ t: "question", ask: "tries" }), []);
  if (!cell.tries) return <p class="dim">Loading …</p>;
  return (
    <div class="question-tries">
      {cell.tries.slice(0, count).map((step) => (
        <Step key={step.number} of={step} />
      ))}
    </div>
  );
}
