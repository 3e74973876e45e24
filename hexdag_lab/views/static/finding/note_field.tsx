// The field for a note below an answer, with the box that also writes the note into the team's rules.

import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { NodeFinding } from "../messages.d.ts";
import type { useAction } from "../review/hooks.ts";

/** The field moves when the answer arrives, and must not lose what somebody is typing. */
export function useDraft() {
  const [text, setText] = useState("");
  const [remember, setRemember] = useState(false);
  const hadFocus = useRef(false);
  return { text, setText, remember, setRemember, hadFocus };
}

type Props = { of: NodeFinding; draft: ReturnType<typeof useDraft>; action: ReturnType<typeof useAction> };

export function NoteField({ of: { node, agent, rules_file }, draft, action }: Props) {
  const input = useRef<HTMLInputElement>(null);
  useLayoutEffect(() => {
    const element = input.current;
    if (draft.hadFocus.current) element?.focus({ preventScroll: true });
    return () => {
      draft.hadFocus.current = Boolean(element?.matches(":focus"));
    };
  }, []);
  const submit = async () => {
    if (await action.send({ act: "send_note", node, text: draft.text, remember: draft.remember })) return;
    draft.setText("");
    draft.setRemember(false); // the next note must not become a rule unasked
  };
  const onSubmit = (event: Event) => {
    event.preventDefault();
    if (draft.text.trim() && !action.busy) void submit();
  };
  return (
    <form class="question-note" onSubmit={onSubmit}>
      <input
        ref={input}
        type="text"
        dir="auto"
        aria-label={`Note for ${agent}`}
        placeholder={`Send ${agent} a note…`}
        value={draft.text}
        readOnly={action.busy}
        onInput={(event) => draft.setText(event.currentTarget.value)}
      />
      {rules_file && (
        <label title={`Also add the note to ${rules_file}, for all later questions`}>
          <input
            type="checkbox"
            checked={draft.remember}
            onChange={(event) => draft.setRemember(event.currentTarget.checked)}
          />
          Remember
        </label>
      )}
      {draft.text.trim() && <button disabled={action.busy}>Send</button>}
    </form>
  );
}
