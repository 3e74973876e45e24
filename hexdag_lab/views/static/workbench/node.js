// The panel of a selected node, its result first; and that of a group of nodes with one function.

import { html } from "htm/preact";
import { useState } from "preact/hooks";
import { Bars, Preview } from "./charts.js";
import { duration, now, short } from "./format.js";
import { Empty, Failure, Lines, STATE_SIGNS, STATE_WORDS, StateChip, Tabs, Twice, useClock } from "./parts.js";

export function NodePanel({ node, more, tab, go, acts, may }) {
  useClock(node.began !== null);
  const names = [["Result"], ["Log", `Log ${node.log.length || ""}`], ["Code"], ["Inputs"], ["Story"]];
  const took = node.began === null ? (node.seconds ? duration(node.seconds) : "") : `for ${duration(now() - node.began)}`;
  const about = [took && took + (node.worker ? ` on ${node.worker}` : ""), node.attempt > 1 && `attempt ${node.attempt}`, `code of v${node.version}`];
  return html`<section class="node" aria-label=${`Node ${node.node}`}>
    <header><h3>${node.node}</h3> <${StateChip} state=${node.state} /> <span class="dim">${about.filter(Boolean).join(" · ")}</span></header>
    ${node.why && node.state !== "FAILED" && html`<p class="dim">${node.why}</p>`}
    ${node.stale && html`<p class="warn">Stale: ${node.stale}</p>`}
    ${node.set_by && html`<p class="warn">Set by ${node.set_by}, not by the function</p>`}
    <${Tabs} names=${names} open=${tab} pick=${(name) => go({ tab: name })} label="Node" />
    <div class="body">${tab === "Log" ? html`<${Log} node=${node} />` : tab === "Code" ? html`<${Code} node=${node} more=${more} />`
      : tab === "Inputs" ? html`<${Inputs} node=${node} go=${go} />` : tab === "Story" ? html`<pre class="value" tabIndex="0">${(more.story ?? []).join("\n")}</pre>`
      : html`<${Result} node=${node} go=${go} />`}</div>
    ${may && html`<${Mend} key=${node.node} node=${node} acts=${acts} />`}
  </section>`;
}

function Result({ node, go }) {
  const { result, peers, failure } = node;
  const empty = result.kind === "none" && !result.text && !failure && Object.keys(result.metrics).length === 0;
  return html`${failure && html`<${Failure} ...${failure} />`}
    <${Preview} shown=${result} peers=${peers}>${peers && html`<${Bars} peers=${peers} chosen=${node.node} pick=${(name) => go({ node: name })} />`}<//>
    ${empty && html`<${Empty}>${node.state === "SUCCEEDED" ? "Nothing of this result is shown." : "There is no result yet."}<//>`}`;
}

const Log = ({ node }) => (node.log.length ? html`<${Lines} lines=${node.log} names=${false} />` : html`<${Empty}>The node has printed nothing.<//>`);

const Code = ({ node, more }) => html`<p class="dim">${node.function} ${node.digest}${node.ran && `; its last attempt ran older code, ${node.ran}`}</p>
  ${more.code ? html`<pre class="value" tabIndex="0">${more.code}</pre>` : html`<${Empty}>${more.error ?? "The text of this function is not known."}<//>`}`;

const Inputs = ({ node, go }) => html`
  ${Object.keys(node.params).length > 0 && html`<table class="plain"><caption>Parameters</caption><tbody>${Object.entries(node.params).map(([key, text]) => html`<tr key=${key}><th scope="row">${key}</th><td>${text}</td></tr>`)}</tbody></table>`}
  ${node.inputs.length > 0 && html`<table class="plain"><caption>Results that it gets</caption><tbody>${node.inputs.map((up) => html`<tr key=${up.node}>
    <th scope="row"><button type="button" class="link" onClick=${() => go({ node: up.node, tab: "Result" })}>${up.node}</button></th><td>${up.text || STATE_WORDS[up.state]}</td></tr>`)}</tbody></table>`}
  ${node.below.length > 0 && html`<p class="dim">Goes to ${node.below.map((name, k) => html`${k > 0 && ", "}<button type="button" class="link" onClick=${() => go({ node: name })}>${name}</button>`)}</p>`}`;

// What can be done with a node: each is a proposal, which the run's policy decides.
function Mend({ node, acts }) {
  const [open, setOpen] = useState(""), [said, say] = useState(""), [reason, setReason] = useState(""), [value, setValue] = useState(""), [params, setParams] = useState({});
  const send = async (message) => { const text = await acts(message); say(text); if (!text) setOpen(""); };
  const stopped = node.state === "FAILED" || node.state === "CANCELLED", done = node.state === "SUCCEEDED";
  if (!stopped && !done && Object.keys(node.params).length === 0) return null;
  const turn = (name) => () => { say(""); setOpen(open === name ? "" : name); };
  return html`<footer>
    ${open === "params" && html`<form onSubmit=${(event) => { event.preventDefault(); send({ act: "change", node: node.node, params: { ...node.params, ...params }, reason }); }}>
      ${Object.entries(node.params).map(([key, text]) => html`<label key=${key}>${key} <input aria-label=${key} value=${params[key] ?? text} onInput=${(event) => setParams({ ...params, [key]: event.target.value })} /></label>`)}
      <button class="primary">Run with these</button></form>`}
    ${open === "value" && html`<form onSubmit=${(event) => { event.preventDefault(); send({ act: "set", node: node.node, value, reason }); }}>
      <label>Result, as a Python literal <input value=${value} placeholder="0.5" onInput=${(event) => setValue(event.target.value)} /></label>
      <button class="primary">Set it</button></form>`}
    ${open && html`<input class="reason" placeholder="reason" aria-label="Reason" value=${reason} onInput=${(event) => setReason(event.target.value)} />`}
    ${stopped && html`<button type="button" class="primary" onClick=${() => send({ act: "retry", node: node.node })}>Run again</button>`}
    ${done && html`<${Twice} label="Run again" again=${`Run ${duration(node.seconds)} of work again?`} act=${() => send({ act: "rerun", node: node.node })} />`}
    ${Object.keys(node.params).length > 0 && html`<button type="button" aria-expanded=${String(open === "params")} onClick=${turn("params")}>Change parameters…</button>`}
    ${(done || stopped) && html`<button type="button" aria-expanded=${String(open === "value")} onClick=${turn("value")}>Set result…</button>`}
    ${stopped && html`<p class="dim">To change its code, change the function ${node.function} in the notebook and call reload(${node.function}) on this run.</p>`}
    ${said && html`<p role="status" class="bad">${said}</p>`}</footer>`;
}

// Nodes of one function as a grid over the parameters that differ most.
export function GroupPanel({ group, name, go }) {
  const [down, across] = group.axes, at = new Map(group.cells.map((cell) => [`${cell[3]} ${cell[4]}`, cell]));
  const values = (k) => [...new Set(group.cells.map((cell) => cell[k]))].sort(new Intl.Collator("en", { numeric: true }).compare);
  const one = (cell) => cell && html`<button type="button" class=${`cell ${cell[1].toLowerCase()}`} title=${`${cell[0]}: ${STATE_WORDS[cell[1]]}`}
    aria-label=${`${cell[0]}: ${STATE_WORDS[cell[1]]}`} onClick=${() => go({ node: cell[0], group: [] })}>${cell[2] === null || cell[2] === undefined ? STATE_SIGNS[cell[1]] : short(cell[2])}</button>`;
  const grid = across && values(3).length * values(4).length <= group.cells.length * 2;
  return html`<section class="node" aria-label=${`Group ${name}`}><header><h3>${name} × ${group.count}</h3>${group.metric && html`<span class="dim">${group.metric}</span>`}</header>
    <div class="body">${group.failed.map((each) => html`<p key=${each.node}><button type="button" class="link bad" onClick=${() => go({ node: each.node, group: [] })}>✕ ${each.node}</button> ${each.error}</p>`)}
    ${grid ? html`<div class="wide" tabIndex="0"><table class="grid"><caption>${down} by ${across}</caption><thead><tr><th />${values(4).map((value) => html`<th scope="col">${value}</th>`)}</tr></thead>
      <tbody>${values(3).map((row) => html`<tr key=${row}><th scope="row">${row}</th>${values(4).map((column) => html`<td>${one(at.get(`${row} ${column}`))}</td>`)}</tr>`)}</tbody></table></div>`
    : html`<div class="cells">${group.cells.map(one)}</div>`}</div></section>`;
}
