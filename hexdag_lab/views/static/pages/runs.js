// The page Runs: each run with its objective, its duration, and what waits.

import { html } from "htm/preact";
import { ago, duration } from "../workbench/format.js";
import { NoRuns } from "../workbench/parts.js";
import { Icon } from "./icons.js";
import { Sheet } from "../table/sheet.tsx";

/** @import { ListedRun, RunsPage, RunWaits } from "../messages" */
/** @import { Go } from "./actions" */

const HEADS = ["run", "state", "objective", "waiting", "version", "nodes done", "duration", "by", "started"];
const PAGE_OF = { proposal: "Decide", question: "Decide", study: "Studies", outdated: "Run" };

/** @param {{ status: ListedRun["status"], word: string, orphaned?: boolean }} props */
export function Status({ status, word, orphaned = false }) {
  return html`<span class=${`chip ${orphaned ? "paused" : status.toLowerCase()}`}>
    <${Icon} name=${orphaned ? "orphaned" : status} size=${12} /> ${word}${orphaned && " (its program has ended)"}
  </span>`;
}

/**
 * @param {ListedRun} run
 * @param {Go} go
 */
function cellsOf(run, go) {
  const { objective, seconds, waits = [] } = run.facts ?? {};
  /** @param {RunWaits} each */
  const link = ({ kind, text, tone }) =>
    html`<button type="button" class=${`link waits ${tone}`} onClick=${() => go({ page: PAGE_OF[kind], run: run.id })}>
      <${Icon} name=${kind === "study" ? "Studies" : kind} /> ${text}
    </button>`;
  return [
    html`<button type="button" class="link" onClick=${() => go({ page: "Run", run: run.id })}>${run.id}</button>`,
    html`<${Status} ...${run} />`,
    objective ? html`<span><b>${objective.value || "–"}</b> <span class="dim">${objective.name}</span></span>` : "",
    waits.length > 0 ? html`<div>${waits.map(link)}</div>` : "",
    `v${run.version}`,
    `${run.done.toLocaleString("en")} of ${run.nodes.toLocaleString("en")}`,
    seconds === undefined ? "" : seconds < 0.05 ? "< 0.1 s" : duration(seconds),
    run.by,
    ago(run.started),
  ];
}

/** @param {{ data: RunsPage, go: Go }} props */
export function Runs({ data, go }) {
  const rows = data.rows.map((run) => cellsOf(run, go));
  return html`<main class="page">
    <h2>Runs</h2>
    ${rows.length === 0 && html`<${NoRuns} />`}
    <${Sheet} label="Runs" heads=${HEADS} rows=${rows} numbers=${["nodes done", "duration"]} />
  </main>`;
}
