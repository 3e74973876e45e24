// Keeps the end of a conversation in sight while it grows, unless the reader has scrolled away from it.

import type { RefObject } from "preact";
import { useLayoutEffect } from "preact/hooks";
import { scrollerOf } from "../review/buttons_in_sight.ts";

const NEAR = 24; // pixels from the end, within which a reader still follows
const STICKY_BUTTONS = 64; // pixels at the bottom of a panel, which its own buttons may cover

/** Only the nearest box that scrolls is moved. `scrollIntoView` would also move the notebook around it. */
export function useLatestInSight(talk: RefObject<HTMLElement | null>, isWanted = false) {
  useLayoutEffect(() => {
    const element = talk.current;
    const turns = element?.querySelector(":scope > .turns");
    if (!isWanted || !element || !turns) return undefined;
    const box = getComputedStyle(element).overflowY === "visible" ? scrollerOf(element) : element;
    if (!box) return undefined;
    const below = () => {
      const end = turns.getBoundingClientRect().bottom - box.getBoundingClientRect().top + STICKY_BUTTONS;
      return Math.min(end, box.scrollHeight - box.scrollTop) - box.clientHeight;
    };
    let isFollowing = true;
    let top = box.scrollTop;
    // A scroll event comes a frame late, so the position is also looked at before each move.
    const noteScroll = () => {
      if (box.scrollTop !== top) isFollowing = below() <= NEAR;
      top = box.scrollTop;
    };
    const follow = () => {
      noteScroll();
      if (isFollowing) box.scrollTop += Math.max(0, below());
      top = box.scrollTop;
    };
    // Who opens a fold or types an answer wants to stay there.
    const stay = () => (isFollowing = false);
    const growth = new ResizeObserver(follow);
    const listening = new AbortController();
    box.addEventListener("scroll", noteScroll, { signal: listening.signal });
    box.addEventListener("click", stay, { signal: listening.signal });
    growth.observe(turns);
    growth.observe(box);
    follow();
    return () => {
      growth.disconnect();
      listening.abort();
    };
  }, [isWanted]);
}
