// What one node has found: its words and its result first, then who made and checked it, with the rest in folds.

import { Clock, TriangleAlert } from "lucide-preact";
import type { ComponentChildren } from "preact";
import { useMemo, useState } from "preact/hooks";
import { Step } from "../conversation/step.tsx";
import { Sign } from "../graph/states.tsx";
import type { AnswerRevision, FindingReview, NodeFinding } from "../messages.d.ts";
import type { Acts } from "../pages/actions.d.ts";
import { Said } from "../review/controls.tsx";
import { Lines } from "../review/diff.tsx";
import { counted } from "../review/numbers.ts";
import { sectionsOf } from "../review/patch.ts";
import { PythonCode } from "../text/code.tsx";
import { Markdown } from "../text/markdown.tsx";
import { Assumptions } from "./assumptions.tsx";
import { RemoveNote } from "./remove_note.tsx";
import { Result } from "./result.tsx";
import { Toggle } from "./toggle.tsx";

/** Sends a note to the finding's node. It answers with the refusal, or with an empty text. */
export type SendNote = (text: string) => Promise<string>;

/** `tries` is the content of that fold, and `children` stand at the end of the line of provenance. */
type Props = {
  of: NodeFinding;
  sendNote?: SendNote | undefined;
  /** With it, each note has a button that removes it, and assumptions can be decided. */
  acts?: Acts | undefined;
  tries?: ComponentChildren;
  children?: ComponentChildren;
};
type Fold = [label: string, content: ComponentChildren];

const SHAPES = {
  waiting: "waiting",
  working: "running",
  proposed: "suspended",
  done: "succeeded",
  failed: "failed",
  skipped: "skipped",
} as const;

export function Finding(props: Props) {
  const { of, sendNote } = props;
  return (
    <div class="hx-finding">
      <Notes of={of} acts={props.acts} />
      <Status of={of} sendNote={sendNote} />
      {!of.stale_words && <Words text={of.words} unsupported={of.unsupported} />}
      <Result parts={of.result} name={of.node} unsupported={of.words ? [] : of.unsupported} />
      <OldWords of={of} sendNote={sendNote} />
      <Assumptions key={`${of.run} ${of.node}`} of={of} acts={props.acts} />
      <Remarks all={[...of.remarks, ...of.cautions]} />
      <Provenance {...props} />
      <Earlier of={of} />
    </div>
  );
}

/** The answer from before a note. It stays in sight until there is a new one. */
export function Earlier({ of: { earlier } }: Props) {
  if (!earlier) return null;
  return (
    <section class="finding-earlier" aria-label="Earlier answer">
      <span class="warn">
        <Clock size={14} aria-hidden="true" /> <b>{earlier.headline}</b>
      </span>
      <Finding of={earlier.finding} />
    </section>
  );
}

/** They are a part of the question, so the answer cannot be read without them. */
export const Notes = ({ of, acts }: Props) => (
  <>
    {of.notes.map(({ by, text, is_older }) => (
      <p class="finding-note">
        <span class="dim">
          Note from {by}
          {is_older && ", before the question was rewritten"}:
        </span>{" "}
        <bdi>{text}</bdi>
        {acts && of.takes_notes && <RemoveNote node={of.node} text={text} acts={acts} />}
      </p>
    ))}
  </>
);

export const Remarks = ({ all }: { all: string[] }) => (
  <>
    {all.map((remark) => (
      <p key={remark} class="finding-remark warn">
        <TriangleAlert size={14} aria-hidden="true" /> {remark}
      </p>
    ))}
  </>
);

export const StateSign = ({ state }: Pick<NodeFinding, "state">) => (
  <span class={`finding-sign is-${state}`} role="img" aria-label={state}>
    <Sign shape={SHAPES[state]} />
  </span>
);

/** Why there is no result: what it waits for, its latest step, or its error. */
export function Status({ of, sendNote }: Props) {
  if (of.state === "done" || of.state === "proposed") return null;
  return (
    <div class={`finding-status is-${of.state}`}>
      <StateSign state={of.state} />
      <span>{of.error || of.text}</span>
      <NoteButton label="Ask for a repair" note={of.repair} sendNote={sendNote} />
    </div>
  );
}

function Words({ text, unsupported }: { text: string; unsupported?: string[] }) {
  if (!text) return null;
  return (
    <div class="finding-words">
      <Markdown text={text} unsupported={unsupported} />
    </div>
  );
}

/** Words that were written for another result. They may contradict this one, so they are folded below it. */
function OldWords({ of, sendNote }: Props) {
  const [showsWords, setShowsWords] = useState(false);
  const [showsResult, setShowsResult] = useState(false);
  const stale = of.stale_words;
  if (!stale) return null;
  return (
    <div class="finding-stale">
      <div class="finding-row">
        {of.words && <Toggle label="Old words" isOpen={showsWords} set={setShowsWords} />}
        <span class="warn">
          <Clock size={14} aria-hidden="true" /> <b>{stale.headline}</b> {stale.change}
        </span>
        <span class="finding-end">
          {stale.earlier.length > 0 && <Toggle label="Earlier result" isOpen={showsResult} set={setShowsResult} />}
          <NoteButton label="Ask for new words" note={stale.note} sendNote={sendNote} />
        </span>
      </div>
      {showsWords && <Words text={of.words} />}
      {showsResult && <Result parts={stale.earlier} name={`${of.node}-earlier`} />}
    </div>
  );
}

function NoteButton({ label, note, sendNote }: { label: string; note: string; sendNote: SendNote | undefined }) {
  const [refusal, setRefusal] = useState<string>();
  const [isBusy, setBusy] = useState(false);
  if (!note || !sendNote) return null;
  const send = async () => {
    setBusy(true);
    setRefusal(await sendNote(note).finally(() => setBusy(false)));
  };
  return (
    <>
      <button type="button" title={`Sends the note “${note}”`} disabled={isBusy} onClick={() => void send()}>
        {label}
      </button>
      {refusal !== undefined && <Said text={refusal || "The note is sent."} failed={Boolean(refusal)} />}
    </>
  );
}

function reviewsLabel({ sent_back, reviews }: NodeFinding): string {
  if (!sent_back) return counted(reviews.length, "review");
  return `Sent back ${["once", "twice"][sent_back - 1] ?? `${sent_back} times`}`;
}

/** Who made and checked it, and the folds for its code, its tries, its reviews and their checks. */
export function Provenance({ of, tries, children }: Props) {
  const [open, setOpen] = useState<string>();
  const folds = new Map<string, Fold>();
  const lines = of.code.trimEnd().split("\n").length;
  if (of.code) folds.set("code", [`Code, ${counted(lines, "line")}`, <PythonCode code={of.code} />]);
  if (tries && of.tries) folds.set("tries", [of.tries === 1 ? "1 try" : `${of.tries} tries`, tries]);
  else if (tries && of.steps) folds.set("tries", [counted(of.steps, "step"), tries]);
  const reviews = [<Reviews all={of.reviews} />, of.revision && <Revision of={of.revision} name={of.node} />];
  if (of.reviews.length) folds.set("reviews", [reviewsLabel(of), reviews]);
  const checks = checksOf(of.reviews);
  if (checks) folds.set("checks", checks);
  if (!of.byline.length && !folds.size && !children) return null;
  const content = open && folds.get(open)?.[1];
  return (
    <>
      <div class="finding-row finding-by">
        {of.byline.length > 0 && (
          <span>
            {of.is_checked && <StateSign state="done" />}
            {of.byline.map((piece, place) => (place % 2 ? <b>{piece}</b> : piece))}
            {of.cost && ` · ${of.cost}`}
          </span>
        )}
        {[...folds].map(([key, [label]]) => (
          <Toggle key={key} label={label} isOpen={key === open} set={(isOpen) => setOpen(isOpen ? key : undefined)} />
        ))}
        {children && <span class="finding-end">{children}</span>}
      </div>
      {content && <div class="finding-folded">{content}</div>}
    </>
  );
}

/** The code that voters have run on the data. */
export function checksOf(reviews: FindingReview[]): Fold | undefined {
  const checks = reviews.flatMap((review) => review.checks);
  if (!checks.length) return undefined;
  const steps = checks.map((check) => <Step of={check} />);
  return [counted(checks.length, "check"), <div class="finding-checks">{steps}</div>];
}

function Revision({ of: { since, summary, result, code }, name }: { of: AnswerRevision; name: string }) {
  const hunk = useMemo(() => sectionsOf(code)[0]?.hunks[0], [code.join("\n")]);
  return (
    <section class="finding-revision" aria-label={`Changes since ${since}`}>
      <p>
        <b>Changes since {since}:</b> {!result.length && summary} {!hunk && "The code is the same."}
      </p>
      <Result parts={result} name={name} sides={["approved", since]} />
      {hunk && <Lines of={hunk} />}
    </section>
  );
}

export const Reviews = ({ all }: { all: FindingReview[] }) => (
  <ul class="finding-reviews" aria-label="Reviews">
    {all.map(({ voter, verdict, basis, reason, is_yes }) => (
      <li class={is_yes ? "is-yes" : "is-no"}>
        <StateSign state={is_yes ? "done" : "failed"} />
        <b>{voter}</b> <span class={is_yes ? "ok" : "bad"}>{verdict}</span>
        {basis && <span class="dim"> · {basis}</span>}
        {reason && <Markdown text={reason} />}
      </li>
    ))}
  </ul>
);
