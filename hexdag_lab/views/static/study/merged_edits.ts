// The approved edits as they apply to the open cells. Python merges them with what was typed, saved or not.

import { useEffect, useRef, useState } from "preact/hooks";
import type { CellEdit, StudyCellData } from "../messages.d.ts";
import type { CellBench } from "./cell_bench.d.ts";
import type { EditState, OpenNotebook } from "./notebook.d.ts";

const TYPING_PAUSE = 400; // milliseconds

/** `cells` has the texts for which Python has answered. */
type Answer = { proposal: string; cells: string; edits: readonly CellEdit[] };

export function useMergedEdits(bench: CellBench, data: StudyCellData, notebook: () => OpenNotebook | undefined) {
  const [answer, setAnswer] = useState<Answer>();
  const known = answer?.proposal === data.proposal ? answer : undefined;
  const edits = known?.edits ?? data.edits;
  const statesNow = () => edits.map((edit) => notebook()?.stateOf(edit));

  /** Returns the edits for the cells as they are now. */
  const refresh = async (): Promise<readonly CellEdit[]> => {
    if (!statesNow().includes("edited")) return edits;
    const cells = notebook()?.texts() ?? [];
    const reply = await bench.acts({ t: "cell", ask: "merge", cells, proposal: data.proposal });
    const merged = typeof reply === "string" ? data.edits : reply;
    setAnswer({ proposal: data.proposal, cells: JSON.stringify(cells), edits: merged });
    return merged;
  };

  const now = statesNow();
  const cells = now.includes("edited") ? JSON.stringify(notebook()?.texts()) : "";
  const isWaiting = cells !== "" && cells !== known?.cells;
  useEffect(() => {
    if (!isWaiting) return undefined;
    const timer = setTimeout(() => void refresh(), TYPING_PAUSE);
    return () => clearTimeout(timer);
  }, [isWaiting, cells]);

  // Until Python has answered, an edited cell is not called a conflict.
  const shown = useRef<(EditState | undefined)[]>([]);
  shown.current = now.map((state, index) =>
    isWaiting && state === "edited" ? (shown.current[index] ?? "before") : state,
  );
  const isMerged = edits.some((edit, index) => edit.new.trimEnd() !== data.edits[index]?.new.trimEnd());
  return { edits, states: shown.current, isMerged, refresh };
}
