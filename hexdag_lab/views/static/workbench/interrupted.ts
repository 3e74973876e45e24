// What a screen shows once nothing works on its subject any more: its last state, without the claim that it runs.

import type { CellWavesData, ShownParts } from "../messages.d.ts";

export const INTERRUPTED = "Interrupted";

/** `isGone`: the kernel behind this screen has stopped, so all that it has sent is of the past. */
export function asItStands(parts: ShownParts, isGone: boolean): ShownParts {
  const shown = { ...parts };
  const { run, study_cell: cell, file_waves: file } = parts;
  if (run?.["status"] === "RUNNING" && !run["resting"] && (isGone || parts.is_orphaned)) {
    const word = run["word"] === "Running" ? INTERRUPTED : run["word"];
    shown.run = { ...run, word, status: "PAUSED", running: 0, left: null, starting: false };
  }
  if (!isGone) return shown;
  if (cell?.step) shown.study_cell = { ...cell, step: "", ...(cell.waves && { waves: halted(cell.waves) }) };
  if (file?.is_running) shown.file_waves = { ...file, state: INTERRUPTED, cells: halted(file.cells) };
  return shown;
}

function halted(waves: CellWavesData): CellWavesData {
  const nodes = waves.nodes.map((node) =>
    node.progress === "running" ? { ...node, progress: "waiting" as const } : node,
  );
  return { ...waves, nodes };
}
