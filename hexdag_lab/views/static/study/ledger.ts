// What a board knows of its study, kept up to date from the server's messages.

import type { BoardMessage, ExperimentData, ExperimentRow, StudyHead } from "../messages.d.ts";

export type Outcome = "best" | "kept" | "dropped" | "aside" | "discarded" | "stopped" | "failed" | "running";
/** `change` is the score minus that of the parent. */
export type Entry = ExperimentRow & { outcome: Outcome; change: number | null };
/** `rows` is indexed by the number of an experiment, and starts with the baseline. */
export type Ledger = {
  seq: number;
  error: string;
  rows: ExperimentRow[];
  head?: StudyHead;
  isOrphaned?: boolean;
  selected?: ExperimentData;
  /** The control's error and output, if the sandbox changes the code. */
  control?: ExperimentData;
};

export const EMPTY: Ledger = { seq: -1, error: "", rows: [] };

/** Returns the ledger after a message; undefined if a message before it is missing. */
export function received(ledger: Ledger, message: BoardMessage): Ledger | undefined {
  if (message.seq !== 0 && message.seq !== ledger.seq + 1) return undefined;
  const base = message.seq === 0 ? EMPTY : ledger;
  const rows = message.rows.length ? [...base.rows] : base.rows;
  for (const row of message.rows) rows[row.number] = row;
  const { seq, error, head = base.head, selected = base.selected, control = base.control } = message;
  return { seq, error, rows, head, selected, control, isOrphaned: message.is_orphaned ?? base.isOrphaned };
}

/** The ledger of a study that no process works on. */
export function interrupted(ledger: Ledger): Ledger {
  const { head } = ledger;
  if (head?.status !== "open" && head?.status !== "proposing") return ledger;
  const rows = ledger.rows.map((row) => (row.state === "running" ? { ...row, state: "stopped" as const } : row));
  return { ...ledger, rows, head: { ...head, status: "interrupted", waits_for: "" } };
}

/** The experiments with their outcomes. Those on the way to the best one are "kept". */
export function entriesOf(rows: ExperimentRow[], best: string): Entry[] {
  const byId = new Map(rows.map((row) => [row.id, row]));
  const kept = new Set<string>();
  for (let row = byId.get(best); row; row = byId.get(row.parent)) kept.add(row.id);
  return rows.map((row) => {
    const before = byId.get(row.parent)?.score ?? null;
    const excluded = row.is_set_aside ? "aside" : "discarded";
    const scored = row.discarded ? excluded : row.id === best ? "best" : kept.has(row.id) ? "kept" : "dropped";
    const change = before === null || row.score === null ? null : row.score - before;
    return {
      ...row,
      outcome: row.state === "succeeded" ? scored : row.state,
      change,
    };
  });
}
