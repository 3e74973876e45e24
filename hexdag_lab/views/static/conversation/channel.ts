// How a conversation gets its data from views/session/conversations.py, in whichever host it stands.

import { createContext } from "preact";
import { useContext, useEffect, useState } from "preact/hooks";
import type {
  ConversationAsked,
  ConversationMessage,
  ConversationRequest,
  DecidedCallsData,
  DecidedCallsRequest,
  PreviewRequest,
  ReadingsRequest,
  ShownDecision,
  ShownParts,
  TableFile,
  TableFileRequest,
} from "../messages.d.ts";
import type { Acts, CardActs } from "../pages/actions.d.ts";

export type ConversationBench = {
  parts: ShownParts;
  say(request: ConversationRequest): void;
  /** Called without a message when the server is back, and must be asked again. */
  conversations: Set<(message?: ConversationMessage) => void>;
  acts: Acts &
    CardActs &
    ((request: Omit<DecidedCallsRequest, "n">) => Promise<DecidedCallsData | string>) &
    ((request: Omit<TableFileRequest, "n">) => Promise<TableFile | string>) &
    ((request: Omit<ReadingsRequest, "n">) => Promise<string>) &
    ((request: Omit<PreviewRequest, "n">) => Promise<ShownDecision | string>);
};

/** A saved report has none. */
export const Channel = createContext<ConversationBench | null>(null);

/** Returns the latest message, with the turns of all. For another node or item, draw another component. */
export function useConversation(asked: ConversationAsked): ConversationMessage | undefined {
  const bench = useContext(Channel);
  const [key] = useState(() => Math.random().toString(36).slice(2)); // several pages may share a server's side
  const [latest, setLatest] = useState<ConversationMessage>();
  useEffect(() => {
    const ask = () => bench?.say({ t: "conversation", key, asked });
    const hear = (message?: ConversationMessage) => {
      if (!message) ask();
      else if (message.key === key) setLatest((old) => ({ ...message, turns: { ...old?.turns, ...message.turns } }));
    };
    bench?.conversations.add(hear);
    ask();
    return () => bench?.conversations.delete(hear);
  }, [JSON.stringify(asked)]);
  useEffect(() => () => bench?.say({ t: "conversation", key, asked: null }), []);
  return latest;
}
