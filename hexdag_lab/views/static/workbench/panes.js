// The panes below the graph: log, results and history.

import { html } from "htm/preact";
import { useState } from "preact/hooks";
import { SideBySide } from "../pages/versions.js";
import { clock, short } from "./format.js";
import { Empty, Failure, Lines, STATE_SIGNS, STATE_WORDS, Twice } from "./parts.js";
import { Diff } from "../review/diff.tsx";
import { Timeline } from "./timeline.js";

export function Pane({ pane, run, node, go, acts, may }) {
  if (pane.name === "Log") return html`<${AllLines} lines=${pane.lines} failures=${run.failures} />`;
  if (pane.name === "Results") return html`<${Results} pane=${pane} chosen=${node} go=${go} />`;
  if (pane.name === "History") return html`<${History} pane=${pane} run=${run} go=${go} acts=${acts} may=${may} />`;
  return html`<${Timeline} pane=${pane} chosen=${node} pick=${(name) => go({ node: name })} />`;
}

const AllLines = ({ lines, failures }) => html`${failures.map((each) => html`<${Failure} key=${each.node} error=${`✕ ${each.node}: ${each.error}`} trace=${each.trace} />`)}
  ${lines.length ? html`<${Lines} lines=${lines} />` : html`<${Empty}>No node has printed anything${failures.length ? " else" : ""}.<//>`}`;

// A table that sorts by a click on a head.
function Results({ pane, chosen, go }) {
  const [by, sort] = useState({ column: -1, down: false });
  const rows = by.column < 0 ? pane.rows : [...pane.rows].sort((a, b) => {
    const [x, y] = [a[by.column], b[by.column]], both = typeof x === "number" && typeof y === "number";
    return (by.down ? -1 : 1) * (both ? x - y : String(x ?? "").localeCompare(String(y ?? ""), "en", { numeric: true }));
  });
  const numeric = pane.heads.map((_, k) => k > 1 && pane.rows.every((row) => typeof row[k] !== "string" || /^$|^nan$|^-?inf$|^-?[\d.,]+(e[-+]?\d+)?$/.test(row[k])));
  const press = (column) => sort({ column, down: by.column === column && !by.down });
  return html`<div class="wide" tabIndex="0"><table class="results"><thead><tr>${pane.heads.map((head, k) => html`<th scope="col" key=${head} class=${numeric[k] ? "number" : ""}
      aria-sort=${by.column === k ? (by.down ? "descending" : "ascending") : "none"}><button type="button" onClick=${() => press(k)}>${head}</button></th>`)}</tr></thead>
    <tbody>${rows.map((row) => html`<tr key=${row[0]} class=${row[0] === chosen ? "on" : ""}><th scope="row"><button type="button" class="link" onClick=${() => go({ node: row[0] })}>${row[0]}</button></th>
      <td class=${row[1].toLowerCase()}>${STATE_SIGNS[row[1]]} ${STATE_WORDS[row[1]]}${pane.stale.includes(row[0]) && html` <span class="chip stale">stale</span>`}</td>${row.slice(2).map((cell, k) => html`<td class=${numeric[k + 2] ? "number" : ""}>${k === 0 && !cell ? "" : short(cell)}</td>`)}</tr>`)}</tbody></table>
    ${pane.more > 0 && html`<p class="dim">and ${pane.more.toLocaleString("en")} more; the search finds them</p>`}</div>`;
}

function History({ pane, run, go, acts, may }) {
  const [said, say] = useState(""), [all, setAll] = useState(false), [old, young] = pane.compared;
  const compare = (number) => go({ compared: number === young ? [0, 0] : [Math.max(1, number - 1), number] });
  return html`<div class="history"><div class="wide" tabIndex="0"><table class="plain rows"><thead><tr>${["version", "time", "by", "change", "reason", "votes", ...(pane.objective ? [pane.objective] : []), ""].map((head) => html`<th scope="col">${head}</th>`)}</tr></thead><tbody>
    ${pane.versions.map((v) => html`<tr key=${v.number} class=${v.number === young ? "on" : ""}><th scope="row">v${v.number}</th><td data-head="time">${clock(v.at)}</td><td data-head="by">${v.by}</td><td data-head="change">${v.change}</td><td data-head="reason">${v.reason}</td><td data-head="votes">${v.votes}</td>${pane.objective && html`<td data-head=${pane.objective}>${v.score}</td>`}
      <td><div class="acts">${v.number > 1 && html`<button type="button" aria-expanded=${String(v.number === young)} onClick=${() => compare(v.number)}>Changes</button>`}
      ${may && v.number < run.version && html`<${Twice} label="Go back to it" again=${`Propose to go back to v${v.number}?`} act=${async () => say(await acts({ act: "revert", to: v.number }) || `Proposed: back to v${v.number}`)} />`}</div></td></tr>`)}
    ${pane.refused.map((p) => html`<tr key=${p.id} class="dim"><th scope="row">–</th><td data-head="time">${clock(p.at)}</td><td data-head="by">${p.by}</td><td data-head="change">${p.change}</td><td data-head="reason">${p.reason}</td><td data-head="outcome" colspan=${pane.objective ? 3 : 2}>${p.state}${p.why && `: ${p.why}`}</td></tr>`)}</tbody></table></div>
    ${said && html`<p role="status">${said}</p>`}
    ${pane.diff && html`<h4>v${old} → v${young}</h4><${SideBySide} pair=${pane.diff} /><${Diff} of=${pane.code} />`}
    <h4>Events ${pane.events.length > 12 && html`<button type="button" class="link" onClick=${() => setAll(!all)}>${all ? "show fewer" : "show all"}</button>`}</h4>
    <ol class="events">${(all ? pane.events : pane.events.slice(0, 12)).map((event) => html`<li key=${event.seq}><button type="button" class="link" title="Look at this moment" onClick=${() => go({ past: event.at })}>${clock(event.at)}</button> ${event.text}</li>`)}</ol></div>`;
}
