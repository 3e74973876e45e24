// The edge between the graph and the dock. Dragging it, or the arrow keys, set the height of what is above it.

import { useEffect, useRef, useState } from "preact/hooks";

const MIN_HEIGHT = 110; // pixels
const MAX_HEIGHT = 2000;
const KEY_STEPS: Record<string, number> = { ArrowUp: -40, ArrowDown: 40 };

/** `resize(0)` leaves the height to the page again. */
export function Grip({ resize }: { resize: (height: number) => void }) {
  const grip = useRef<HTMLDivElement>(null);
  const offset = useRef(0);
  const [height, setHeight] = useState(MIN_HEIGHT);
  const measure = () => {
    const dock = grip.current?.parentElement;
    return Math.round((dock?.parentElement?.clientHeight ?? 0) - (dock?.offsetHeight ?? 0));
  };
  useEffect(() => setHeight(measure()));
  const resizeTo = (wanted: number) => resize(Math.min(MAX_HEIGHT, Math.max(MIN_HEIGHT, wanted)));
  const onPointerDown = (event: PointerEvent) => {
    event.preventDefault(); // or the drag would select text
    offset.current = measure() - event.clientY;
    grip.current?.setPointerCapture(event.pointerId);
  };
  const onPointerMove = ({ pointerId, clientY }: PointerEvent) => {
    if (grip.current?.hasPointerCapture(pointerId)) resizeTo(offset.current + clientY);
  };
  const onKeyDown = (event: KeyboardEvent) => {
    const step = KEY_STEPS[event.key];
    if (step) resizeTo(measure() + step);
    else if (event.key === "Enter") resize(0);
    else return;
    event.preventDefault();
    event.stopPropagation(); // or a notebook would go to another cell
  };
  return (
    <div
      ref={grip}
      class="grip"
      role="separator"
      tabIndex={0}
      title="Drag to resize. Double-click to reset."
      aria-label="Height above the decisions"
      aria-valuemin={0}
      aria-valuemax={MAX_HEIGHT}
      aria-valuenow={height}
      onDblClick={() => resize(0)}
      {...{ onPointerDown, onPointerMove, onKeyDown }}
    />
  );
}
