// One turn of a conversation. Messages are Markdown; the arguments and results of tools stand as they are.

import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import type { ConversationData, TurnData } from "../messages.d.ts";
import type { CardActs } from "../pages/actions.d.ts";
import { Fields } from "../review/call_rows.tsx";
import { Link, Said } from "../review/controls.tsx";
import { useAction } from "../review/hooks.ts";
import { type Asked, Question } from "../review/question.tsx";
import { WaitingCall } from "../review/tool_calls.tsx";
import { Markdown } from "../text/markdown.tsx";
import { WordDiff } from "../text/word_diff.tsx";
import type { ConversationBench } from "./channel.ts";
import { Step } from "./step.tsx";

export type TurnHost = {
  shown: ConversationData;
  acts: ConversationBench["acts"];
  decidedAbove: string;
  shownAbove: string[]; // a prompt that repeats one of these texts is folded, so that its answer is in sight
  whole: string[];
  showWhole: (id: string) => void;
  showRewind: (id: string) => void;
};
type Props = { id: string; turn: TurnData; host: TurnHost };
type RewindKind = NonNullable<TurnData["rewind"]> | "asker";

const MAX_UNFOLDED = { message: 1500, repeated: 80, result: 240, text: 400, argument: 120, system: 70 }; // characters
const CHARACTERS_A_LINE = 40; // a text of many short lines is long too
const MAX_INDENT = 3;
const AFTER_REPLAY: Record<RewindKind, string> = {
  edit: "goes on with this result",
  afresh: "takes this one afresh",
  asker: "asks the model again what to do here",
};

type RowProps = { label: string; id?: string; depth?: number; children: ComponentChildren };

/** A row with an `id` can be reached from the lanes. */
export function Row({ label, id, depth = 0, children }: RowProps) {
  return (
    <li
      data-role={label}
      data-turn={id}
      tabIndex={id ? -1 : undefined}
      class={depth ? "inner" : ""}
      style={{ "--depth": Math.min(depth, MAX_INDENT) }}
    >
      <span class="dim">{label}</span>
      <div>{children}</div>
    </li>
  );
}

/** Its content is drawn when it is opened. */
export function Fold({ label, children }: { label: string; children: ComponentChildren }) {
  const [isOpen, setOpen] = useState(false);
  return (
    <details onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary class="dim">{label}</summary>
      {isOpen && children}
    </details>
  );
}

const isEmpty = (turn: TurnData) =>
  !(turn.text.trim() || turn.thinking || turn.error || turn.warning || turn.notes.length || turn.images.length);

/** Such an answer of a model needs no row, because the tool's row says it all. */
export const onlyAsksFor = (turn: TurnData | undefined, next: TurnData | undefined) =>
  turn?.role === "model" && isEmpty(turn) && (next?.role === "tool" || next?.role === "action");

/** `asker` is the model's turn that has no row of its own. */
export function Turn({ id, turn, host, asker }: Props & { asker: TurnData | undefined }) {
  const [rewind, setRewind] = useState<RewindKind>();
  const opener = useRef<HTMLElement>(undefined);
  if (turn.role === "speaker" || turn.role === "system") return <Speaker id={id} turn={turn} host={host} />;
  if (turn.passes_on) return <LabPrompt id={id} turn={turn} host={host} />;
  const isMessage = turn.role === "user" || turn.role === "model";
  const isSilent = isMessage && isEmpty(turn);
  if (isSilent && !turn.rewind) return null;
  const button = (kind: RewindKind, label: string) => (
    <button
      type="button"
      class="link"
      aria-expanded={rewind === kind}
      onClick={(event) => {
        opener.current = event.currentTarget;
        if (kind === "edit" && turn.omitted) host.showWhole(id);
        setRewind(kind);
      }}
    >
      {label}
    </button>
  );
  const close = () => {
    setRewind(undefined);
    opener.current?.focus();
  };
  const waits = turn.vote ?? turn.question;
  return (
    <Row label={turn.tried?.number ? "try" : turn.role} id={id} depth={turn.depth}>
      <div class={isMessage || (turn.tried && !waits) ? "" : `step ${waits ? "waits" : ""}`} tabIndex={waits && -1}>
        {(turn.rewind ?? asker?.rewind) && (
          <span class="rewinding">
            {turn.rewind === "edit" && button("edit", "Edit")}
            {turn.rewind && button("afresh", "Rewind to here")}
            {asker?.rewind && button("asker", "Ask again")}
          </span>
        )}
        {turn.warning && <p class="warn">{turn.warning}</p>}
        {isSilent && <span class="dim">no text</span>}
        {waits ? <Waiting turn={turn} host={host} /> : <Content id={id} turn={turn} host={host} />}
        {rewind && (
          <RewindForm
            key={rewind}
            kind={rewind}
            turn={(rewind === "asker" && asker) || turn}
            host={host}
            close={close}
          />
        )}
      </div>
    </Row>
  );
}

const beginningOf = (text: string) =>
  text.length > MAX_UNFOLDED.system ? `${text.slice(0, MAX_UNFOLDED.system)}…` : text;

/** The lab's own words are folded. What people and voters have said in it has rows of its own. */
function LabPrompt({ id, turn, host }: Props) {
  return (
    <>
      <Row label="lab" id={id}>
        <Fold label={`prompt: ${beginningOf(turn.text)}`}>
          <div class="verbatim">{turn.text}</div>
          <Rest id={id} turn={turn} host={host} />
        </Fold>
      </Row>
      {turn.passes_on?.map(([kind, by, verb, text], k) => (
        <Row key={k} label={kind}>
          <b>{by}</b> <span class={kind === "note" ? "warn" : "bad"}>{verb}</span>
          <Markdown text={text} />
        </Row>
      ))}
    </>
  );
}

function Speaker({ id, turn, host }: Props) {
  return (
    <li data-role={turn.role} class={turn.depth ? "inner" : ""} style={{ "--depth": Math.min(turn.depth, MAX_INDENT) }}>
      {turn.name && (
        <span>
          <b>{turn.name}</b> <span class="dim">{turn.notes.join(" · ")}</span>
        </span>
      )}
      {turn.text && (
        <Fold label={turn.passes_on ? "system prompt" : `system prompt: ${beginningOf(turn.text)}`}>
          <Markdown text={turn.text} />
          <Rest id={id} turn={turn} host={host} />
        </Fold>
      )}
    </li>
  );
}

function Waiting({ turn, host }: Omit<Props, "id">) {
  const { vote, question } = turn;
  if (vote && vote.id !== host.decidedAbove) {
    return <WaitingCall key={vote.id} tool={turn.name} row={vote} acts={host.acts} />;
  }
  return (
    <>
      {turn.role !== "question" && !(question as Asked | undefined)?.calls.length && <Signature turn={turn} />}
      {question ? <Question asked={question as Asked} acts={host.acts} /> : <p class="warn">This is the call.</p>}
    </>
  );
}

function Content({ id, turn, host }: Props) {
  if (turn.tried) {
    return (
      <>
        <Step of={turn.tried} />
        <Rest id={id} turn={turn} host={host} />
      </>
    );
  }
  const isWhole = host.whole.includes(id);
  const isRepeated = turn.role === "user" && host.shownAbove.some((text) => turn.text.includes(text));
  const most = isRepeated ? MAX_UNFOLDED.repeated : MAX_UNFOLDED.message;
  const doneAt = turn.done_at && new Date(turn.done_at * 1000);
  return (
    <>
      {turn.thinking && (
        <Fold label="thinking">
          <Markdown text={turn.thinking} />
        </Fold>
      )}
      {(turn.role === "tool" || turn.role === "action") && <Signature turn={turn} isWhole={isWhole} />}
      {turn.hands_to && (
        <p class="hands-over">
          → hands over to{" "}
          <b>
            <bdi>{turn.hands_to}</bdi>
          </b>
        </p>
      )}
      {turn.changes?.map(([name, proposed, ran]) => (
        <p key={name}>
          <span class="dim">{name}, as proposed and as it ran:</span> <WordDiff before={proposed} after={ran} />
        </p>
      ))}
      <Fields label="The tool also gets" fields={turn.injected ?? []} />
      {turn.text && <Long text={turn.text} most={most} isWhole={isWhole} draw={asMessage} />}
      {turn.images.map((image, k) => (
        <img key={k} src={image} alt="Sent to the model" />
      ))}
      {turn.result !== null && (
        <div class="verbatim returned">
          <Long text={turn.readable ?? (turn.result || '""')} most={MAX_UNFOLDED.result} isWhole={isWhole} />
        </div>
      )}
      {turn.error && <div class="verbatim bad">✕ {turn.error}</div>}
      {turn.told && (
        <Fold label="what the model was told">
          <div class="verbatim">{turn.told}</div>
        </Fold>
      )}
      <Rest id={id} turn={turn} host={host} />
      <div class="dim turn-notes">
        {doneAt instanceof Date && (
          <span class="ok" title={doneAt.toLocaleString()}>
            ✓ done at {doneAt.toLocaleTimeString([], { timeStyle: "short" })}{" "}
          </span>
        )}
        {turn.notes.join(" · ")}
      </div>
    </>
  );
}

/** Markdown would swallow the backslashes and the indentation of an answer in JSON. */
const asMessage = (text: string) =>
  /^\s*(\{|\[\s*[{"])/.test(text) ? <div class="verbatim">{text}</div> : <Markdown text={text} />;

function Signature({ turn, isWhole = false }: { turn: TurnData; isWhole?: boolean }) {
  const listed = turn.arguments?.map(([name, text], k) => [
    `${k ? ", " : ""}${name}=`,
    text.includes("\n") ? (
      <span class="text-argument">
        <Long text={text} most={MAX_UNFOLDED.text} isWhole={isWhole} />
      </span>
    ) : (
      <Long text={text} most={MAX_UNFOLDED.argument} isWhole={isWhole} />
    ),
  ]);
  return (
    <code>
      <b>{turn.name}</b>(<wbr />
      {listed ?? "…"})
    </code>
  );
}

type LongProps = { text: string; most: number; isWhole: boolean; draw?: (text: string) => ComponentChildren };

function Long({ text, most, isWhole, draw = (shown) => <bdi dir="ltr">{shown}</bdi> }: LongProps) {
  const [chosen, setChosen] = useState<boolean>();
  const isOpen = chosen ?? isWhole;
  const lines = text.slice(0, most).split("\n", most / CHARACTERS_A_LINE);
  const beginning = lines.join("\n");
  if (beginning === text) return <>{draw(text)}</>;
  return (
    <>
      {draw(isOpen ? text : `${beginning}…`)}{" "}
      <button type="button" class="link unfold" aria-expanded={isOpen} onClick={() => setChosen(!isOpen)}>
        {isOpen ? "less" : "more"}
      </button>
    </>
  );
}

/** What the server has not sent. */
function Rest({ id, turn, host }: Props) {
  if (!turn.omitted) return null;
  const count = `${turn.omitted.toLocaleString("en")} more characters`;
  if (host.whole.includes(id)) return <p class="dim">run.conversation() has {count}.</p>;
  return (
    <p>
      <Link act={() => host.showWhole(id)}>Load {count}</Link>
    </p>
  );
}

function RewindForm({ kind, turn, host, close }: Omit<Props, "id"> & { kind: RewindKind; close: () => void }) {
  const [typed, setTyped] = useState<string>();
  const form = useRef<HTMLDivElement>(null);
  useEffect(() => form.current?.querySelector<HTMLElement>("textarea, button")?.focus(), []);
  const acts: CardActs = host.acts;
  const { said, busy, send } = useAction(async (action) => {
    const answer = await acts(action);
    if (typeof answer === "string") return answer;
    close();
    host.showRewind(answer.remark);
    return "";
  });
  const { run, node, item, unmarked } = host.shown;
  const result = typed ?? turn.result ?? "";
  const isCut = kind === "edit" && turn.omitted > 0;
  const start = () => send({ act: "rewind", run, node, item, step: turn.step_id, ...(kind === "edit" && { result }) });
  return (
    <div ref={form} class="rewind-form" onKeyDown={(event) => event.key === "Escape" && close()}>
      {kind === "edit" && (
        <textarea
          aria-label="Another result"
          rows={4}
          value={result}
          readOnly={isCut}
          onInput={(event) => setTyped(event.currentTarget.value)}
        />
      )}
      <p class="dim">
        A trial replays the steps above, and {AFTER_REPLAY[kind]}. It pays for new calls of models, and changes no
        result of the run. Actions do not run, but the node's other code does.
      </p>
      {unmarked && <p class="warn">{unmarked}.</p>}
      <button type="button" class="leading" disabled={busy || isCut} onClick={() => void start()}>
        Start the trial
      </button>{" "}
      <button type="button" onClick={close}>
        Close
      </button>
      <Said text={said} />
    </div>
  );
}
