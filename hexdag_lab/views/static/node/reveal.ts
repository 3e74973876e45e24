import { useEffect, useRef } from "preact/hooks";

/** Returns the ref of a row that moves to the top of the panel beside the graph when it opens. */
export function useRevealed(isOpened: boolean) {
  const row = useRef<HTMLLIElement>(null);
  useEffect(() => {
    const panel = isOpened && row.current?.closest(".side");
    // A call in an item comes with that item.
    if (!panel || !row.current || row.current.parentElement?.closest("li")) return;
    const [inner, outer] = [row.current.getBoundingClientRect(), panel.getBoundingClientRect()];
    // Not `scrollIntoView`, which would move the user's notebook too.
    if (inner.bottom > outer.bottom) panel.scrollBy({ top: inner.top - outer.top });
  }, [isOpened]);
  return row;
}
