// The page Runs: each file with its score and verdict, and each other run with its goal, its duration, and what waits.

import { html } from "htm/preact";
import { Score, VerdictBadge } from "../file/history.tsx";
import { ago, duration } from "../workbench/format.js";
import { NoRuns } from "../workbench/parts.js";
import { shortPath } from "../workbench/subject.tsx";
import { Icon } from "./icons.js";
import { Sheet } from "../table/sheet.tsx";

/** @import { ListedFile, ListedRun, RunsPage, RunWaits } from "../messages" */
/** @import { Go } from "./actions" */

const HEADS = [
  "run",
  "goal",
  "state",
  "inputs",
  "objective",
  "waiting",
  "version",
  "nodes done",
  "cost",
  "duration",
  "by",
  "started",
];
const OPTIONAL_HEADS = ["goal", "objective"]; // shown only if a run has one
const FILE_HEADS = ["file", "test score", "verdict", "waiting", "version", "by", "changed"];
const PAGE_OF = { proposal: "Decide", question: "Decide", study: "Studies", outdated: "Run" };

/** @param {{ status: ListedRun["status"], word: string, orphaned?: boolean, is_goal_unmet?: boolean }} props */
export function Status({ status, word, orphaned = false, is_goal_unmet: isGoalUnmet = false }) {
  const outcome = isGoalUnmet ? "unmet" : status;
  return html`<span class=${`chip ${orphaned || isGoalUnmet ? "paused" : status.toLowerCase()}`}>
    <${Icon} name=${orphaned ? "orphaned" : outcome} size=${12} /> ${word}${orphaned && " (its program has ended)"}
  </span>`;
}

/** @param {{ of: RunWaits[], open: (page: string) => void }} props */
function Waiting({ of, open }) {
  /** @param {RunWaits} each */
  const link = ({ kind, text, tone }) =>
    html`<button type="button" class=${`link waits ${tone}`} onClick=${() => open(PAGE_OF[kind])}>
      <${Icon} name=${kind === "study" ? "Studies" : kind} /> ${text}
    </button>`;
  return html`<div>${of.map(link)}</div>`;
}

/**
 * @param {ListedFile} listed
 * @param {Go} go
 */
function cellsOfFile({ file, latest, scored, waits }, go) {
  const open = (/** @type {string} */ page) => go({ page, file });
  const about = [scored?.score?.metric, scored?.number !== latest.number && `v${scored?.number}`].filter(Boolean);
  return [
    html`<button type="button" class="link" onClick=${() => open("Run")}>${shortPath(file)}</button>`,
    scored ? html`<span><${Score} of=${scored.score} /> <span class="dim">${about.join(" of ")}</span></span>` : "",
    scored?.verdict ? html`<span class="hx-part"><${VerdictBadge} verdict=${scored.verdict} /></span>` : "",
    waits.length > 0 ? html`<${Waiting} of=${waits} open=${open} />` : "",
    `v${latest.number}`,
    latest.by,
    ago(latest.at),
  ];
}

/**
 * @param {ListedRun} run
 * @param {Go} go
 */
function cellsOf(run, go) {
  const { goal = "", objective, seconds, done, cases = "", cost = "", inputs = "", waits = [] } = run.facts ?? {};
  const open = (/** @type {string} */ page) => go({ page, run: run.id });
  return [
    html`<button type="button" class="link" onClick=${() => open("Run")}>${run.id}</button>`,
    goal && html`<span dir="auto">${goal}</span>`,
    html`<${Status} ...${run} />`,
    inputs,
    objective ? html`<span><b>${objective.value || "–"}</b> <span class="dim">${objective.name}</span></span>` : "",
    waits.length > 0 ? html`<${Waiting} of=${waits} open=${open} />` : "",
    `v${run.version}`,
    cases || done === undefined ? cases : `${done.toLocaleString("en")} of ${run.nodes.toLocaleString("en")}`,
    cost,
    seconds === undefined ? "" : seconds < 0.05 ? "< 0.1 s" : duration(seconds),
    run.by,
    ago(run.started),
  ];
}

/** @param {{ data: RunsPage, go: Go }} props */
export function Runs({ data, go }) {
  const wholeRows = data.rows.map((run) => cellsOf(run, go));
  const isShown = HEADS.map((head, column) => !OPTIONAL_HEADS.includes(head) || wholeRows.some((row) => row[column]));
  const heads = HEADS.filter((_, column) => isShown[column]);
  const rows = wholeRows.map((row) => row.filter((_, column) => isShown[column]));
  const files = data.files.map((file) => cellsOfFile(file, go));
  return html`<main class="page">
    ${files.length > 0 && html`<h2>Files</h2>`}
    <${Sheet} label="Files" heads=${FILE_HEADS} rows=${files} />
    ${(rows.length > 0 || files.length === 0) && html`<h2>Runs</h2>`}
    ${rows.length + files.length === 0 && html`<${NoRuns} />`}
    <${Sheet} label="Runs" heads=${heads} rows=${rows} numbers=${["nodes done", "cost", "duration"]} />
  </main>`;
}
