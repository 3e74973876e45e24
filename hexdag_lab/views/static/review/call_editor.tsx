// The form in which an approver corrects the arguments of one call, and approves it.

import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import type { ArgumentData, ToolCallRow } from "../messages.d.ts";
import type { Acts } from "../pages/actions.d.ts";
import { WordDiff } from "../text/word_diff.tsx";
import { nameOf } from "./call_rows.tsx";
import { Barred, Said } from "./controls.tsx";
import { DecidingButton } from "./deciding_button.tsx";
import { useSize } from "./hooks.ts";
import { useDecision } from "./notices.tsx";

export function CallEditor({ row, acts, close }: { row: ToolCallRow; acts: Acts; close: () => void }) {
  const [typed, setTyped] = useState(new Map<string, string>());
  const [reason, setReason] = useState("");
  const all = row.arguments ?? [];
  const changes = [...typed].filter(([name, text]) => !all.some((one) => one.name === name && one.draft === text));
  const unsent = [`Your edit of ${nameOf(row)} was not applied:`, ...changes.map((change) => change.join(": "))];
  const { said, failed, busy, send, settle } = useDecision(acts, changes.length ? unsent.join("\n") : "");
  const form = useRef<HTMLDivElement>(null);
  useEffect(() => {
    form.current?.focus({ preventScroll: true });
    form.current?.scrollIntoView({ block: "nearest" });
  }, []);
  const mayApprove = !busy && changes.length > 0;
  const approve = async () => {
    const edits = Object.fromEntries(changes);
    const error = await send({ act: "vote_all", proposals: [[row.id, ""]], choice: "approve", reason, edits });
    if (!error) close();
  };
  const cancel = () => {
    settle();
    close();
  };
  const onKeyDown = (event: KeyboardEvent) => {
    if (event.key === "Escape" && !changes.length) cancel();
    if (event.key === "Enter" && (event.ctrlKey || event.metaKey) && mayApprove) void approve();
  };
  return (
    <div
      ref={form}
      class="call-editor"
      role="form"
      aria-label={`Edit ${nameOf(row)}`}
      tabIndex={-1}
      onKeyDown={onKeyDown}
    >
      {all.map((one) => (
        <div key={one.name} class="edited-argument">
          <span class="dim">{one.name}</span>
          <Field
            of={one}
            typed={typed.get(one.name)}
            type={(text) => setTyped((old) => new Map(old).set(one.name, text))}
          />
        </div>
      ))}
      {row.tells_model && <p class="dim">The result of the tool tells the model what you have changed.</p>}
      <footer>
        {row.why_no_edit ? <Barred why={row.why_no_edit} /> : <Said text={said} failed={failed} />}
        <input
          placeholder="why you changed it (optional)"
          aria-label="Why you changed it"
          value={reason}
          onInput={(event) => setReason(event.currentTarget.value)}
        />
        <DecidingButton about={row.id} class="primary" disabled={!mayApprove} onClick={() => void approve()}>
          Approve with changes
        </DecidingButton>
        <button type="button" onClick={cancel}>
          Cancel
        </button>
      </footer>
    </div>
  );
}

type FieldProps = { of: ArgumentData; typed: string | undefined; type: (text: string) => void };

function Field({ of: { name, text, draft }, typed, type }: FieldProps) {
  const box = useRef<HTMLTextAreaElement>(null);
  const width = useSize(box)?.width;
  // It only grows, because a field that shrinks for a moment makes the page jump.
  useLayoutEffect(() => {
    const field = box.current;
    if (field) field.style.height = `${field.scrollHeight + field.offsetHeight - field.clientHeight}px`;
  }, [typed, width]);
  if (draft === undefined) {
    return (
      <div>
        <bdi dir="ltr">{text}</bdi> <span class="dim">(cannot be edited)</span>
      </div>
    );
  }
  const value = typed ?? draft;
  return (
    <div>
      <textarea
        ref={box}
        rows={1}
        aria-label={name}
        value={value}
        onInput={(event) => type(event.currentTarget.value)}
      />
      {/* A field does not show invisible characters. */}
      {draft && text !== draft && (
        <p class="dim">
          As proposed: <bdi dir="ltr">{text}</bdi>
        </p>
      )}
      {value !== draft && <WordDiff before={draft} after={value} />}
    </div>
  );
}
