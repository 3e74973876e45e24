// The notes that people have sent a node, each with where it was read, and the box for another.

import { useEffect, useRef, useState } from "preact/hooks";
import { RemoveNote } from "../finding/remove_note.tsx";
import type { Acts } from "../pages/actions.d.ts";
import { Said } from "../review/controls.tsx";
import { useAction } from "../review/hooks.ts";
import type { NodeData } from "./data.d.ts";

export function Notes({ node, acts }: { node: NodeData; acts?: Acts | undefined }) {
  const mayTell = acts && node.takes_notes;
  if (!mayTell && node.notes.length === 0) return null;
  return (
    <div class="node-notes">
      {node.notes.length > 0 && (
        <ul aria-label={`Notes for ${node.node}`}>
          {node.notes.map(({ key, by, text, status, tone }) => (
            <li key={key}>
              <b>{by}</b> <q>{text}</q> <span class={tone}>{status}</span>
              {acts && node.removable_notes.includes(key) && <RemoveNote node={node.node} text={text} acts={acts} />}
            </li>
          ))}
        </ul>
      )}
      {mayTell && <NoteBox node={node} acts={acts} />}
    </div>
  );
}

/** The effects that a note may repeat, and the actions that it may leave out. */
export function NoteRisks({ risks }: { risks: string[] }) {
  return (
    <>
      {risks.map((risk) => (
        <p key={risk} class="warn">
          {risk}
        </p>
      ))}
    </>
  );
}

function whatFollows({ node, state, map }: NodeData): string {
  if (map) return `all items of ${node} run again.`;
  if (state === "SUCCEEDED" || state === "FAILED") return `${node} starts again, and the nodes below it follow.`;
  if (state === "SUSPENDED") return `if ${node} waits for a person, it withdraws that request and starts again.`;
  return `${node} gets it the next time that it looks at its notes.`;
}

function NoteBox({ node, acts }: { node: NodeData; acts: Acts }) {
  const { said, busy, send } = useAction(acts);
  const [isOpen, setOpen] = useState(false);
  const [text, setText] = useState("");
  const field = useRef<HTMLInputElement>(null);
  useEffect(() => field.current?.focus({ preventScroll: true }), [isOpen]);
  if (!isOpen) {
    return (
      <button type="button" onClick={() => setOpen(true)}>
        Tell it…
      </button>
    );
  }
  async function submit(event: Event) {
    event.preventDefault();
    const refusal = await send({ act: "send_note", node: node.node, text });
    if (!refusal) setText("");
  }
  return (
    <form onSubmit={(event) => void submit(event)}>
      <input
        ref={field}
        aria-label={`Note for ${node.node}`}
        placeholder="A note, such as: Give all prices in euros"
        value={text}
        readOnly={busy}
        onInput={(event) => setText(event.currentTarget.value)}
      />
      <button class="primary" disabled={busy || !text.trim()}>
        Send
      </button>
      <p class="dim">Like any change, a note may need a vote first. Once it has passed, {whatFollows(node)}</p>
      <NoteRisks risks={node.note_risks} />
      <Said text={said} />
    </form>
  );
}
