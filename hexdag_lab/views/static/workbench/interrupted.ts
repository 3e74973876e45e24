// What a screen shows once nothing works on its subject any more: its last state, without the claim that it runs.

import type { CardData, CellWavesData, ShownParts } from "../messages.d.ts";
import type { ResultsData } from "../run/results.tsx";

export const INTERRUPTED = "Interrupted";
const WAS_INTERRUPTED = "was interrupted";
const NO_KERNEL = "You cannot decide here, because the kernel of this cell has stopped.";
const SAVED = "Your vote is saved";

/** `isGone`: the kernel behind this screen has stopped, so all that it has sent is of the past. */
export function asItStands(parts: ShownParts, isGone: boolean): ShownParts {
  const shown = withSavedVotes(parts);
  const { run, node, study_cell: cell, file_waves: file } = shown;
  if (run?.["status"] === "RUNNING" && !run["resting"] && (isGone || parts.is_orphaned)) {
    const word = run["word"] === "Running" ? INTERRUPTED : run["word"];
    shown.run = { ...run, word, status: "PAUSED", running: 0, left: null, starting: false };
  }
  if ((isGone || parts.is_orphaned) && !run?.["past"]) Object.assign(shown, withoutWork(parts));
  if (node?.["state"] === "RUNNING" && (isGone || parts.is_orphaned))
    shown.node = { ...shown.node, state: "INTERRUPTED" };
  if (!isGone) return shown;
  Object.assign(shown, withoutButtons(shown));
  if (cell?.step) shown.study_cell = { ...cell, step: "", ...(cell.waves && { waves: halted(cell.waves) }) };
  if (file?.is_running) shown.file_waves = { ...file, state: INTERRUPTED, cells: halted(file.cells) };
  return shown;
}

/** Nothing hears a click any more, so the screen is that of somebody who may only look. */
function withoutButtons({ me, decisions, questions, decide, review }: ShownParts): ShownParts {
  const barred = <T extends object>(card: T): T => ({ ...card, barred: NO_KERNEL });
  const changed: ShownParts = {};
  if (me) changed.me = { ...me, name: "" };
  if (decisions) changed.decisions = decisions.map(barred);
  if (questions) changed.questions = questions.map(barred);
  if (review?.card) changed.review = { ...review, card: barred(review.card), may_request_review: false };
  if (decide) {
    const lists = ["cards", "questions", "expired"].map((key) => [key, (decide[key] as object[]).map(barred)] as const);
    changed.decide = { ...decide, ...Object.fromEntries(lists), alike: [] };
  }
  return changed;
}

/** The parts that name a member or a task at work. */
function withoutWork({ members, findings_rows: rows, open_findings: open, pane, node }: ShownParts): ShownParts {
  const changed: ShownParts = {};
  if (members) changed.members = members.map(stopped);
  if (rows) changed.findings_rows = eachStopped(rows);
  if (open) changed.open_findings = eachStopped(open);
  if (node?.["finding"]) changed.node = { ...node, finding: stopped(node["finding"] as Work) };
  if (pane?.["name"] === "Results") {
    const results = (pane as ResultsData).rows.map((row) => (row[1] === "RUNNING" ? row.with(1, "INTERRUPTED") : row));
    changed.pane = { ...pane, rows: results };
  }
  return changed;
}

type Work = { state: string; text: string };

function stopped<T extends Work>(work: T): T {
  return work.state === "working" ? { ...work, state: "waiting", text: WAS_INTERRUPTED } : work;
}

function eachStopped<T extends Work>(works: Record<string, T | null>): Record<string, T | null> {
  return Object.fromEntries(Object.entries(works).map(([key, work]) => [key, work && stopped(work)]));
}

/** A vote that waits for a leader is not in the journal yet, so the cards do not have it. */
function withSavedVotes(parts: ShownParts): ShownParts {
  const { saved_votes: saved = [], run, questions = [], decide, review } = parts;
  const shown = { ...parts };
  if (!saved.length) return shown;
  const marked = (card: CardData): CardData => {
    const rows = card.calls?.rows.map((row) => (saved.includes(row.id) ? { ...row, status: SAVED } : row));
    const calls = card.calls && rows && { calls: { ...card.calls, rows } };
    const isSaved = (rows ?? [card]).every(({ id }) => saved.includes(id));
    return { ...card, ...calls, ...(isSaved && { waits: SAVED, needs_you: false, is_due: false, has_voted: true }) };
  };
  const decisions = (parts.decisions as CardData[] | undefined)?.map(marked);
  if (decisions) shown.decisions = decisions.map((card) => ({ ...card }));
  if (decide) shown.decide = { ...decide, cards: (decide["cards"] as CardData[]).map(marked) };
  if (review?.card) shown.review = { ...review, card: marked(review.card) };
  const isDue = questions.length > 0 || decisions?.some((card) => card.needs_you && card.is_due);
  if (String(run?.["word"]).endsWith(" for you") && !isDue) shown.run = { ...run, word: SAVED };
  return shown;
}

function halted(waves: CellWavesData): CellWavesData {
  const nodes = waves.nodes.map((node) =>
    node.progress === "running" ? { ...node, progress: "waiting" as const } : node,
  );
  return { ...waves, nodes };
}
