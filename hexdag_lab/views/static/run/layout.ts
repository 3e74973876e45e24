// How a run's page shares its room between the graph, the result and the selected node.

import { useEffect, useRef, useState } from "preact/hooks";
import { NO_OUTLINE } from "../graph/outline.ts";
import { useSize } from "../review/hooks.ts";

const PHONE = 600; // pixels
const MIN_ZOOM = 0.85; // at which the second line of a node can be read

type Parts = {
  questions?: { calls: unknown[] }[];
  pane?: { name: string; lines?: unknown[] };
  run: { failures: unknown[] };
};

/** A table of calls does. Other cards stay beside the graph, unless an empty log would fill the page. */
export function needsWholeWidth({ questions = [], pane, run }: Parts, open: { calls?: unknown }[], fitsBelow: boolean) {
  if (questions.some(({ calls }) => calls.length) || open.some((card) => card.calls)) return true;
  const hasEmptyLog = pane?.name === "Log" && !pane.lines?.length && !run.failures.length;
  return open.length + questions.length > 0 && hasEmptyLog && fitsBelow;
}

export function useRunLayout(selected: string, isMap: boolean) {
  const frame = useRef<HTMLElement>(null);
  const width = useSize(frame)?.width || Infinity;
  const [outline, setOutline] = useState(NO_OUTLINE);
  const [wantsGraph, setWantsGraph] = useState(false);
  const [wasMap, setWasMap] = useState(false);
  // The strip stays while one steps from a map to other nodes, so that no button moves under the pointer.
  const keepsStrip = Boolean(selected) && outline.isSmall && !wantsGraph;
  const isWide = isMap || (wasMap && keepsStrip);
  useEffect(() => setWasMap(isWide), [isWide]);
  const isIllegible = width < PHONE && width < outline.width * MIN_ZOOM;
  const offersStrip = (isWide || isIllegible) && outline.waves.length > 0;
  return { frame, outline, setOutline, isWide, offersStrip, hasStrip: offersStrip && !wantsGraph, setWantsGraph };
}
