// All calls of a run that were put to the vote, one page at a time. Lists of cards have only the latest few.

import { useContext, useEffect, useState } from "preact/hooks";
import type { DecidedCallsData, ToolCallsData } from "../messages.d.ts";
import { Pager } from "../node/pager.tsx";
import { DecidedCall } from "../review/tool_calls.tsx";
import { Channel } from "./channel.ts";
import { Fold } from "./turn.tsx";

/** `cards` are the decided ones above it. */
export function AllDecidedCalls({ cards }: { cards: { id: string; run: string; calls?: ToolCallsData }[] }) {
  const calls = cards.filter((card) => card.calls);
  const latest = new Map(calls.toReversed().map((card) => [card.run, card.id]));
  if (!useContext(Channel)) return null;
  return (
    <>
      {[...latest].map(([run, id]) => (
        <Fold key={run} label={`All decided calls of ${run}`}>
          <Listed run={run} latest={id} />
        </Fold>
      ))}
    </>
  );
}

function Listed({ run, latest }: { run: string; latest: string }) {
  const bench = useContext(Channel);
  const [first, turn] = useState(0);
  const [page, setPage] = useState<DecidedCallsData | string>("Loading …");
  useEffect(() => void bench?.acts({ t: "decided_calls", run, first }).then(setPage), [first, latest]);
  if (typeof page === "string") return <p class="dim">{page}</p>;
  return (
    <>
      <Pager page={{ ...page, rows: page.calls }} of="calls" turn={turn} />
      {page.calls.map(([state, calls]) => (
        <DecidedCall key={calls.key} card={{ id: calls.key, state }} calls={calls} />
      ))}
    </>
  );
}
