// Takes the reader from a mark of the lanes to its turn.

import type { RefObject } from "preact";
import { useEffect, useRef } from "preact/hooks";
import type { ThreadData } from "../messages.d.ts";

/** The position of a turn in its conversation. Each click makes a new object. */
export type WantedTurn = { turn: number };

const positionOf = (id = "") => parseInt(id.replace("run", ""), 10);

/** Focuses the turn once it is drawn. In a long conversation, it first calls `loadMore` until that turn is there. */
export function useGoToTurn(
  talk: RefObject<HTMLElement | null>,
  wanted: WantedTurn | undefined,
  thread: ThreadData | undefined,
  loadMore: () => void,
) {
  const reached = useRef<WantedTurn>(undefined);
  useEffect(() => {
    if (!wanted || !thread || reached.current === wanted) return;
    const isHidden = wanted.turn >= positionOf(thread.first.at(-1)) && wanted.turn < positionOf(thread.last[0]);
    if (isHidden && thread.hidden) return loadMore();
    reached.current = wanted;
    // An answer that only asks for a tool has no row, so that of the tool stands for it.
    const rows = [...(talk.current?.querySelectorAll<HTMLElement>("[data-turn]") ?? [])];
    const row = rows.find((each) => positionOf(each.dataset["turn"]) >= wanted.turn) ?? rows.at(-1);
    row?.focus({ preventScroll: true });
    row?.scrollIntoView({ block: "center" });
  }, [wanted, thread]);
}
