// Keeps the row that somebody reads in its place, while rows above it come, go and grow.

import { useLayoutEffect, useRef } from "preact/hooks";

/** Returns the ref for the scrolling box, whose only child has the rows. A browser's own anchoring needs room to scroll. */
export function useSteadyRows() {
  const ref = useRef<HTMLDivElement>(null);
  const box = ref.current;
  const row = box && rowBeingRead(box);
  const [top, height] = [row?.getBoundingClientRect().top ?? 0, box?.offsetHeight ?? 0];
  useLayoutEffect(() => {
    if (!box || !(box.firstElementChild instanceof HTMLElement)) return;
    const rows = box.firstElementChild;
    const release = () => void (box.style.maxHeight = rows.style.minHeight = "");
    box.onscroll = () => box.scrollTop === 0 && release(); // at the top, the box can grow without moving a row
    if (!row?.isConnected) return release();
    const shift = row.getBoundingClientRect().top - top;
    if (Math.abs(shift) < 1) return;
    const wanted = box.scrollTop + shift;
    if (wanted > box.scrollHeight - box.clientHeight + 1) {
      box.style.maxHeight = `${height}px`;
      rows.style.minHeight = `${wanted + height}px`;
    }
    box.scrollTop = wanted;
  });
  return ref;
}

/** The row in sight that has the focus, or else is open or pointed at, or else the first, once the reader has scrolled. */
function rowBeingRead(box: HTMLElement): Element | undefined {
  const { top, bottom } = box.getBoundingClientRect();
  const rows = [...box.querySelectorAll("[data-row]")].filter((row) => {
    const rectangle = row.getBoundingClientRect();
    return rectangle.bottom > top && rectangle.top < bottom;
  });
  const chosen =
    rows.find((row) => row.matches(":focus-within")) ?? rows.find((row) => row.matches(".is-open, .is-answer:hover"));
  return chosen ?? (box.scrollTop > 0 ? rows[0] : undefined);
}
