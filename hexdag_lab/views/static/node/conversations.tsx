// Lets the cards inside it show the calls of models that have led to the call of a tool.

import type { ComponentChildren } from "preact";
import type { ShownParts } from "../messages";
import type { Go } from "../pages/actions.d.ts";
import { Conversations } from "../review/tool_calls.tsx";
import { Calls } from "./calls.tsx";

export function WithConversations({ parts, go, children }: { parts: ShownParts; go: Go; children: ComponentChildren }) {
  const shown = parts.conversation;
  const open = (id: string) => go({ conversation: [id, null] });
  const turn: Go = ({ calls }) => {
    if (!calls) return;
    const [id, ...asked] = calls;
    go({ conversation: [id, asked] });
  };
  const content = shown?.page.total ? (
    <Calls page={shown.page} label="Conversation" parts={{ call_texts: shown.texts }} go={turn} hasVersions={false} />
  ) : (
    <p class="dim">No call of a model is recorded for it.</p>
  );
  const value = parts.me?.name ? { opened: shown?.page.name ?? "", open, content } : null;
  return <Conversations.Provider value={value}>{children}</Conversations.Provider>;
}
