// The pages of the whole lab.

import { html } from "htm/preact";
import { useState } from "preact/hooks";
import { Card, Changes, Question } from "./card.js";
import { Preview } from "./charts.js";
import { ago, short } from "./format.js";
import { Empty, Markup, NoRuns, Twice } from "./parts.js";
import { Source } from "./source.js";

const WORDS = { RUNNING: "▶ Running", PAUSED: "‖ Paused", SUCCEEDED: "✓ Done", FAILED: "✕ Failed", CANCELLED: "– Cancelled" };

export function Decide({ data, acts, go }) {
  const [said, say] = useState("");
  const alike = data.cards.filter((card) => data.alike.includes(card.id));
  const all = async () => say(await acts({ act: "vote_all", proposals: alike.map((card) => [card.id, card.seen]) }));
  const runs = new Set(data.cards.map((card) => card.run)), count = data.cards.length + data.questions.length;
  return html`<main class="page"><header><h2>${count ? `${count} ${count === 1 ? "decision waits" : "decisions wait"}` : "Nothing waits for a decision"}</h2>
      ${data.cards.length > 0 && html`<span class="dim">in ${[...runs].join(", ")} · oldest ${ago(Math.min(...data.cards.map((card) => card.at)))}</span>`}
      ${alike.length > 1 && html`<button type="button" onClick=${all}>Approve all ${alike.length} that only add nodes from the catalog</button>`}</header>
    ${said && html`<p role="status" class="bad">${said}</p>`}
    ${data.questions.map((asked) => html`<${Question} key=${asked.id + asked.seen} asked=${asked} acts=${acts} />`)}
    ${count === 0 && html`<${Empty}>When somebody proposes a change that needs a vote, it stands here.<//>`}
    ${[ // one list, so that a card which is decided keeps what it says
    ...data.cards.map((card) => html`<${Card} key=${card.id} card=${card} acts=${acts} compact open=${() => go({ page: "Run", run: card.run })} />`),
    data.expired.length > 0 && html`<h3 key="expired">Expired, and still possible</h3>`,
    ...data.expired.map((card) => html`<${Card} key=${card.id} card=${card} acts=${acts} compact folded=${!card.may_vote} open=${() => go({ page: "Run", run: card.run })} />`),
    data.decided.length > 0 && html`<h3 key="decided">Decided today</h3>`,
    ...data.decided.map((card) => html`<${Card} key=${card.id} card=${card} acts=${acts} />`)]}</main>`;
}

export const Runs = ({ data, go }) => html`<main class="page"><h2>Runs</h2>${data.rows.length === 0 ? html`<${NoRuns} />` : html`
  <div class="wide" tabIndex="0"><table class="plain rows"><thead><tr>${["run", "state", "version", "nodes", "open", "by", "started"].map((head) => html`<th scope="col">${head}</th>`)}</tr></thead>
  <tbody>${data.rows.map((row) => html`<tr key=${row.id}><th scope="row"><button type="button" class="link" onClick=${() => go({ page: "Run", run: row.id })}>${row.id}</button></th>
    <td data-head="state">${WORDS[row.status] ?? row.status}${!row.led && ["RUNNING", "PAUSED"].includes(row.status) ? " (orphaned)" : ""}</td><td data-head="version">v${row.version}</td>
    <td data-head="nodes">${row.done}/${row.nodes}</td><td data-head="open">${row.open || ""}</td><td data-head="by">${row.by}</td><td data-head="started">${ago(row.started)}</td></tr>`)}</tbody></table></div>`}</main>`;

export function Compare({ data, run, nav, go }) {
  const sides = [data.one, data.two], versions = run ? run.versions.map((version) => `v${version.number}`) : [];
  const pick = (k) => (event) => go({ sides: sides.map((side, n) => (n === k ? event.target.value : side)) });
  const choose = (k) => html`<label class="dim">${k ? "with " : ""}<select aria-label=${k ? "with" : "Compare"} value=${sides[k]} onChange=${pick(k)}>
    <optgroup label="Versions">${versions.map((name) => html`<option key=${name} value=${name}>${name}</option>`)}</optgroup>
    <optgroup label="Runs">${nav.runs.map((name) => html`<option key=${name} value=${`run:${name}`}>${name}</option>`)}</optgroup>
    ${![...versions, ...nav.runs.map((name) => `run:${name}`)].includes(sides[k]) && html`<option value=${sides[k]}>${sides[k].replace(/^(run|node):/, "")}</option>`}</select></label>`;
  const previews = (data.previews ?? []).filter((each) => each.shown.some(seen));
  const same = !data.error && !data.metrics.length && !data.params.length && !data.graph.length && !data.previews.length && !data.diff?.source?.length;
  return html`<main class="page"><header><h2>Compare</h2>${choose(0)} ${choose(1)}</header>
    ${data.error && html`<p class="bad">${data.error}</p>`}${same && html`<${Empty}>${data.one === data.two ? "Choose two versions or runs." : "They do not differ."}<//>`}
    ${!data.error && html`<${Values} title="Metrics" names=${data.names} rows=${data.metrics} /><${Values} title="Parameters" names=${data.names} rows=${data.params} />
      ${(data.diff?.source?.length > 0 || data.diff?.unseen.length > 0) && html`<h3>Diff</h3><${Source} of=${data.diff} />`}
      ${previews.length > 0 && html`<h3>Results</h3>${previews.map((each) => html`<section key=${each.node} class="sides"><h4>${each.node}</h4>${each.shown.map((shown, k) => html`<div><p class="dim">${data.names[k]}</p>
        ${seen(shown) ? html`<${Preview} shown=${{ ...shown, metrics: {} }} />` : html`<p class="dim">no result</p>`}</div>`)}</section>`)}`}
      ${data.graph.length > 0 && html`<h3>Graph</h3>${data.picture ? html`<${Markup} text=${data.picture} />` : html`<${Changes} lines=${data.graph} />`}`}`}</main>`;
}

// Whether there is more to see of a result than its metrics, which have a table of their own.
const seen = ({ kind, metrics, curves }) => ["table", "image", "chart"].includes(kind) || Object.keys(curves).length > 0 || (kind === "text" && Object.keys(metrics).length === 0);

function Values({ title, names, rows }) {
  if (!rows.length) return null;
  const differs = (row) => (typeof row.before === "number" && typeof row.after === "number" ? `${row.after > row.before ? "+" : ""}${short(row.after - row.before)}` : "");
  return html`<h3>${title}</h3><div class="wide" tabIndex="0"><table class="plain"><thead><tr>${["node", title.toLowerCase().slice(0, -1), ...names, rows.some(differs) ? "difference" : ""].map((head, k) => html`<th scope="col" class=${k > 1 ? "number" : ""}>${head}</th>`)}</tr></thead>
    <tbody>${rows.map((row) => html`<tr key=${row.node + row.name}><th scope="row">${row.node}</th><td>${row.name}</td><td class="number">${short(row.before ?? "–")}</td><td class="number">${short(row.after ?? "–")}</td><td class="number">${differs(row)}</td></tr>`)}</tbody></table></div>`;
}

export const Agents = ({ data }) => html`<main class="page"><h2>Agents</h2><${Markup} text=${data.html} /></main>`;

export function Workers({ data, acts }) {
  const [said, say] = useState("");
  return html`<main class="page"><h2>Workers</h2><${Markup} text=${data.html} />
    <p class="acts">${data.drain.map((name) => html`<${Twice} key=${name} label=${`Drain ${name}`} again=${`Let ${name} finish and stop?`} act=${async () => say(await acts({ act: "drain", worker: name }))} />`)}</p>
    ${said && html`<p role="status">${said}</p>`}</main>`;
}

export function Drafts({ data, acts }) {
  const [said, say] = useState("");
  return html`<main class="page"><h2>Drafts</h2>${data.drafts.length === 0 && html`<${Empty}>${data.none}<//>`}${said && html`<p role="status" class="bad">${said}</p>`}
    ${data.drafts.map((draft) => html`<section key=${draft.name} class="draft"><${Markup} text=${draft.head} />
      ${draft.conflicts.map((each) => html`<article key=${each.id} class="card middle"><${Markup} text=${each.html} /><p class="acts">${each.choices.map((choice, k) => html`
        <button type="button" onClick=${async () => say(await acts({ act: "choose", draft: draft.name, conflict: each.id, choice: k }))}>${choice}</button>`)}</p></article>`)}
      <${Markup} text=${draft.body} /></section>`)}</main>`;
}
