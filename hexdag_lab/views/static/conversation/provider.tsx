// Cards get their conversations from their host, so that a host without any need not load them.

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { CaseViewer } from "../review/case_test.tsx";
import { Conversations } from "../review/tool_calls.tsx";
import { Channel, type ConversationBench } from "./channel.ts";
import { ComparedCases } from "./compared_cases.tsx";
import { Conversation } from "./conversation.tsx";

type ProviderProps = { bench: ConversationBench; viewer: string | undefined; children: ComponentChildren };

/** Connects the conversations inside it, and lets cards open one. */
export function WithConversations({ bench, viewer, children }: ProviderProps) {
  const [opened, open] = useState("");
  const draw = (decidedAbove: string) => <Conversation call={decidedAbove || opened} decidedAbove={decidedAbove} />;
  return (
    <Channel.Provider value={bench}>
      <Conversations.Provider value={viewer ? { opened, open, draw } : null}>
        <CaseViewer.Provider value={viewer ? ComparedCases : null}>{children}</CaseViewer.Provider>
      </Conversations.Provider>
    </Channel.Provider>
  );
}
