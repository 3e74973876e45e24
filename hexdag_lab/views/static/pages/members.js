// The pages Agents and Workers.

import { html } from "htm/preact";
import { useState } from "preact/hooks";
import { Empty, Twice } from "../workbench/parts.js";
import { Sheet } from "../table/sheet.tsx";

/** @import { AgentsPage, WorkersPage } from "../messages" */
/** @import { Acts } from "./actions" */

/** @param {{ data: AgentsPage }} props */
export function Agents({ data }) {
  return html`<main class="page">
    <header>
      <h2>Agents</h2>
      <span class="dim">in ${data.run}</span>
    </header>
    <${Sheet} label="Agents" ...${data.agents} />
    ${data.tools.rows.length > 0 && html`<h3>Trust for tools, over all runs</h3>`}
    <${Sheet} label="Trust for tools" ...${data.tools} />
  </main>`;
}

/** @param {{ data: WorkersPage, acts: Acts }} props */
export function Workers({ data: { workers, run, work, regions, drain }, acts }) {
  const [said, say] = useState("");
  /** @param {string} worker */
  const button = (worker) =>
    html`<${Twice}
      key=${worker}
      label=${`Drain ${worker}`}
      again=${`Let ${worker} finish and stop?`}
      act=${async () => say(await acts({ act: "drain", worker }))}
    />`;
  return html`<main class="page">
    <h2>Workers</h2>
    ${workers.rows.length + work.rows.length === 0 && html`<${Empty}>No worker has run a node yet.<//>`}
    <${Sheet} label="Workers" ...${workers} />
    <p class="acts">${drain.map(button)}</p>
    ${said && html`<p role="status">${said}</p>`} ${work.rows.length > 0 && html`<h3>Nodes of ${run}</h3>`}
    <${Sheet} label=${`Nodes of ${run}`} ...${work} />
    ${regions.rows.length > 0 && html`<h3>Regions</h3>`}
    <${Sheet} label="Regions" ...${regions} />
  </main>`;
}
