// Nobody should approve what they cannot see, but the buttons of a card stick to the edge of the screen.

import type { RefObject } from "preact";
import { useEffect, useLayoutEffect, useState } from "preact/hooks";
import { useSize } from "./hooks.ts";

const FIRST_CALL = "[data-call] > tr";
const WHOLE = 0.98; // of a row; rounding may cut off a part of a pixel

/** Keeps a card's buttons below the arguments of its first call. Returns whether those are wholly in sight. */
export function useCallInSight(card: RefObject<HTMLElement | null>, id: string | undefined): boolean {
  const [isInSight, setInSight] = useState(true);
  const [isCovered, setCovered] = useState(false);
  const size = useSize(card);
  useLayoutEffect(() => {
    const frame = card.current;
    const call = id && frame?.querySelector(FIRST_CALL);
    const end = frame && call ? call.getBoundingClientRect().bottom - frame.getBoundingClientRect().top : 0;
    frame?.style.setProperty("--first-call", `${Math.ceil(end)}px`);
    // In the dock, the buttons lie over the end of a long call.
    const room = frame?.closest(".slot")?.clientHeight ?? Infinity;
    setCovered(end + (frame?.querySelector(":scope > footer")?.clientHeight ?? 0) > room);
  }, [size, id]);
  useEffect(() => {
    const call = id && card.current?.querySelector(FIRST_CALL);
    if (!call) return undefined;
    const note = (entries: IntersectionObserverEntry[]) =>
      entries.forEach((entry) => setInSight(entry.intersectionRatio >= WHOLE));
    const sight = new IntersectionObserver(note, { threshold: WHOLE });
    sight.observe(call);
    return () => sight.disconnect();
  }, [id]);
  return isInSight && !isCovered;
}
