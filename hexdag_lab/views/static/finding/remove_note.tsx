// The button beside a note that proposes to take it back.

import { Trash } from "lucide-preact";
import type { Acts } from "../pages/actions.d.ts";
import { useAction } from "../review/hooks.ts";

export function RemoveNote({ node, text, acts }: { node: string; text: string; acts: Acts }) {
  const { said, busy, send } = useAction(acts);
  return (
    <span class="remove-note">
      <button
        type="button"
        class="link"
        aria-label={`Remove the note “${text}”`}
        title="Remove this note"
        disabled={busy}
        onClick={() => void send({ act: "remove_note", node, text })}
      >
        <Trash size={14} aria-hidden="true" />
      </button>
      {said && (
        <span role="status" class="bad">
          {` ${said}`}
        </span>
      )}
    </span>
  );
}
