// Calls of language models, one page at a time. An opened call shows its prompt and its answer, as plain text.

import { useEffect, useRef } from "preact/hooks";
import type { CallPage, CallRow, CallsUnderWay, CallTextData, MessageData, ShownParts } from "../messages";
import type { Go } from "../pages/actions.d.ts";
import { duration } from "../workbench/format.js";
import { Empty, Failure } from "../workbench/parts.js";
import { count, Pager } from "./pager.tsx";
import { useRevealed } from "./reveal.ts";

export type CallParts = Pick<ShownParts, "calls" | "call_texts" | "calls_under_way">;
type Props = { page: CallPage; label: string; parts: CallParts; go: Go; hasVersions?: boolean };

export function Calls({ page, label, parts, go, hasVersions = true }: Props) {
  const { name, first, opened, failed, only_failed: onlyFailed } = page;
  return (
    <section class="calls">
      <p class="summary">
        <b>{page.summary}</b>
        {failed > 0 && (
          <button
            type="button"
            class="chip failed"
            aria-pressed={onlyFailed}
            onClick={() => go({ calls: [name, 0, "", !onlyFailed] })}
          >
            {count(failed)} failed{onlyFailed && " · show all"}
          </button>
        )}
      </p>
      {page.advice && <p class="warn">{page.advice}</p>}
      <Pager page={page} of="calls" turn={(to) => go({ calls: [name, to, "", onlyFailed] })} />
      <ol class="items" aria-label={label}>
        {page.rows.map((row) => (
          <Call
            key={row.id}
            row={row}
            hasVersion={hasVersions}
            text={row.id === opened ? parts.call_texts?.[row.id] : undefined}
            toggle={() => go({ calls: [name, first, row.id === opened ? "" : row.id, onlyFailed] })}
          />
        ))}
      </ol>
    </section>
  );
}

/** The calls of all nodes and agents. The server sends them once they are asked for. */
export function RunCalls({ parts, go }: { parts: CallParts; go: Go }) {
  const page = parts.calls?.run;
  useEffect(() => {
    if (!page) go({ calls: ["run", 0, "", false] });
  }, [!page]);
  if (!page) return <Empty>Loading …</Empty>;
  if (page.total === 0) return <Empty>No call of a model has ended yet.</Empty>;
  return <Calls page={page} label="Calls of the run" parts={parts} go={go} />;
}

type CallProps = { row: CallRow; hasVersion: boolean; text: CallTextData | undefined; toggle: () => void };

function Call({ row, hasVersion, text, toggle }: CallProps) {
  const figures = [row.tokens, row.seconds >= 0.05 && duration(row.seconds), hasVersion && `v${row.version}`];
  const revealed = useRevealed(Boolean(text));
  return (
    <li class={row.fault ? "failed" : ""} ref={revealed}>
      <button type="button" aria-expanded={Boolean(text)} onClick={toggle}>
        <b>{row.caller}</b>
        <span class="dim">{[row.model, ...figures].filter(Boolean).join(" · ")}</span>
        <span>{row.money}</span>
        {row.is_cut && <span class="outcome warn">Cut off at its token limit</span>}
        {row.fault && !text && <span class="outcome bad">✕ {row.fault}</span>}
        {row.excerpt && !text && <span class="outcome">{row.excerpt}</span>}
      </button>
      {text && <Conversation text={text} />}
    </li>
  );
}

function Conversation({ text }: { text: CallTextData }) {
  return (
    <div class="conversation">
      {text.why_none && <p class="dim">Its text is not shown: {text.why_none}.</p>}
      {text.messages.map((message, k) => (
        <Message key={k} {...message} />
      ))}
      {text.answer && <Message role="answer" text={text.answer} isAnswer />}
      {text.tools.map((tool, k) => (
        <Message key={k} role={`calls the tool ${tool.role}`} text={tool.text} isAnswer />
      ))}
      {text.more_tools > 0 && <p class="dim">and {count(text.more_tools)} more calls of tools</p>}
      {text.error && <Failure error={text.error} trace="" />}
    </div>
  );
}

const Message = ({ role, text, isAnswer = false }: MessageData & { isAnswer?: boolean }) => (
  <div class={isAnswer ? "message reply" : "message"}>
    <small class="dim">{role}</small>
    <pre tabIndex={0}>{text}</pre>
  </div>
);

export function UnderWay({ of }: { of: CallsUnderWay | undefined }) {
  if (!of?.count) return null;
  return (
    <div class="conversation" role="group" aria-label="Calls under way">
      <p class="dim">{of.count === 1 ? "1 call is" : `${count(of.count)} calls are`} under way.</p>
      {of.answers.map(({ id, caller, text }) => (
        <Streamed key={id} caller={caller} text={text} />
      ))}
    </div>
  );
}

function Streamed({ caller, text }: { caller: string; text: string }) {
  const box = useRef<HTMLPreElement>(null);
  useEffect(() => box.current?.scrollTo({ top: box.current.scrollHeight }), [text]);
  return (
    <div class="message reply streamed">
      <small class="dim">answer to {caller}, so far</small>
      <pre ref={box} tabIndex={0}>
        {text}
      </pre>
    </div>
  );
}
