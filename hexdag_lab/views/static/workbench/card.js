// The card of a proposal: what would be done, why, what it costs and loses, and the buttons that decide. The dashboard, a
// notebook's cell and JupyterLab's side bar use the same one.

import { html } from "htm/preact";
import { useState } from "preact/hooks";
import { ago, countdown, duration, now } from "./format.js";
import { useClock } from "./parts.js";
import { Source } from "./source.js";

const OUTCOMES = { APPLIED: "✓ Applied", REJECTED: "✕ Rejected", EXPIRED: "✕ Refused: no decision in time", WITHDRAWN: "– Withdrawn", CONFLICTED: "✕ In conflict with another change", APPROVED: "✓ Approved" };
const LATER = ["REJECTED", "EXPIRED", "WITHDRAWN"]; // these can be proposed again

// `acts(message)` sends an action and returns a promise of what is to be said about it. The answer stays with the card
// when somebody else's decision changes its form.
export function Card({ card, acts, compact = false, folded = false, open }) {
  useClock(card.live && (card.deadline !== null || (card.lost?.since.length ?? 0) > 0));
  const deciding = useDeciding(card, acts);
  const Form = ["REJECTED", "EXPIRED", "WITHDRAWN", "CONFLICTED", "APPLIED"].includes(card.state) && (folded || !card.renewable) ? Decided : compact ? Compact : Whole;
  return html`<${Form} card=${card} deciding=${deciding} open=${open} />`;
}

const named = (card) => ({ class: `card ${card.risk}${card.routine ? " routine" : ""}`, "data-proposal": card.id, tabIndex: -1, "aria-label": `Proposal ${card.id}: ${card.heading}` });

function useDeciding(card, acts) {
  const [said, say] = useState(""), [busy, setBusy] = useState(false), [reason, setReason] = useState(""), [limit, setLimit] = useState("");
  const send = async (message) => {
    setBusy(true);
    try { say(await acts(message)); } finally { setBusy(false); }
  };
  const decide = (choice) => {
    if (choice === "request_changes" && !reason.trim()) return say("Say in the text field what should change.");
    return send({ act: "vote", proposal: card.id, choice, reason, seen: card.seen, renew: card.renewable, ...(choice === "approve" && limit !== "" ? { most_lost: limit } : {}) });
  };
  return { said, say, busy, reason, setReason, limit, setLimit, send, decide };
}

// The work that an approval throws away. That of running nodes grows.
export function Lost({ card }) {
  if (!card.lost) return html`<span>none</span>`;
  const seconds = card.lost.seconds + card.lost.since.reduce((sum, at) => sum + Math.max(0, now() - at), 0);
  const grows = card.live && card.lost.since.length ? ", growing" : "";
  return html`<b class="bad">${duration(seconds)}${grows}</b> <span class="dim">${card.lost.nodes.join(", ")}</span>`;
}

const About = ({ card }) => html`<p class="dim about">${card.by} · ${ago(card.at)}${countdown(card) && html` · <b class="warn">${countdown(card)}</b>`}${card.renewable && " · expired"}</p>`;

const Objective = ({ card }) => card.objective && html`<p class=${card.objective.warns ? "bad objective" : "dim"}>${card.objective.text}</p>`;

// Earlier revisions with the requests for changes, and what has changed since the last one.
const Thread = ({ card }) => html`${card.thread?.map((text) => html`<p class="dim">${text}</p>`)}
  ${card.since?.length > 0 && html`<details><summary>Changes since the last revision</summary><${Changes} lines=${card.since} /></details>`}`;

// A button that says yes needs the diff.
const Approve = ({ card, deciding, primary = true }) => html`<button type="button" class=${primary ? "primary" : ""} data-act="approve" disabled=${deciding.busy || !card.source}
  onClick=${() => deciding.decide("approve")}>${card.renewable ? "Renew and approve" : "Approve"}</button>`;

function Whole({ card, deciding }) {
  const { said, busy, reason, setReason, limit, setLimit, send, decide } = deciding;
  const [edits, edit] = useState({ left: [], values: {} });
  const edited = edits.left.length > 0 || Object.keys(edits.values).length > 0;
  const propose = () => send({
    act: "edit", proposal: card.id, reason, kept: card.added.rows.map((row) => row.node).filter((name) => !edits.left.includes(name)),
    values: Object.entries(edits.values).map(([key, text]) => [...JSON.parse(key), text]),
  });
  const broken = card.checks.filter((check) => !check.ok), passed = card.checks.filter((check) => check.ok);
  return html`<article ...${named(card)}>
    <h3>${card.heading}</h3><div class="under"><${About} card=${card} /><${Thread} card=${card} />
    ${card.reason && html`<blockquote>${card.reason}</blockquote>`}<${Objective} card=${card} />
    ${card.standing.map((text) => html`<p class="warn" key=${text}>${text}</p>`)}
    <dl class="facts">
      ${card.facts.map((fact) => html`<div key=${fact.label}><dt>${fact.label}</dt><dd class=${fact.tone}>${fact.text}</dd></div>`)}
      <div><dt>Work thrown away</dt><dd><${Lost} card=${card} /></dd></div>
    </dl>
    ${card.added && card.added.rows.length > 0 ? html`<${Parameters} card=${card} edits=${edits} edit=${edit} />`
      : card.changes.length > 0 && html`<${Changes} lines=${card.changes} />`}
    <${Source} of=${card} />
    <div class="after"><${Votes} card=${card} />
    ${broken.map((check) => html`<p class="bad" key=${check.text}>✕ ${check.text}</p>`)}
    ${passed.length > 0 && html`<details><summary>✓ ${passed.length} checks passed</summary>${passed.map((check) => html`<p key=${check.text}>✓ ${check.text}</p>`)}</details>`}
    ${card.whole && html`<details><summary>Show full text (${card.whole.length.toLocaleString("en")} characters)</summary><pre tabIndex="0">${card.whole}</pre></details>`}
    ${card.live && html`<footer>
      <input class="reason" placeholder=${`reason (goes to ${card.by})`} aria-label="Reason" value=${reason} onInput=${(event) => setReason(event.target.value)} />
      ${edited ? html`<button type="button" class="primary" data-act="approve" disabled=${busy || !card.source} onClick=${propose}>Propose this edit</button>`
        : html`<${Approve} card=${card} deciding=${deciding} />`}
      <button type="button" data-act="reject" disabled=${busy} onClick=${() => decide("reject")}>Reject</button>
      <button type="button" data-act="request_changes" disabled=${busy} onClick=${() => decide("request_changes")}>Ask for changes</button>
      ${card.needs_you && card.runs.length > 0 && !card.tried && html`<button type="button" disabled=${busy || !card.source} title="Run the proposed nodes once before you decide; the results are used if it is approved"
        onClick=${() => send({ act: "try", proposal: card.id, seen: card.seen })}>Try it</button>`}
      ${card.lost && html`<label>Approve only if at most <input type="number" min="0" value=${limit} onInput=${(event) => setLimit(event.target.value)} /> s of work are thrown away</label>`}
      ${said && html`<p role="status" class="bad">${said}</p>`}
    </footer>`}</div></div>
  </article>`; // the buttons stay in sight from the end of the diff on, or on a routine card from below the title
}

// A question of a node: a button for each option, a field for each part of a form, or a text.
export function Question({ asked, acts }) {
  useClock(asked.deadline !== null);
  const fields = asked.example ? JSON.parse(asked.example) : null, form = fields !== null && typeof fields === "object" && !Array.isArray(fields);
  const [said, say] = useState(""), [busy, setBusy] = useState(false), [text, type] = useState(asked.example && !form ? asked.example : ""), [values, fill] = useState(fields ?? {});
  const answer = async (value) => {
    setBusy(true);
    try { say(await acts({ act: "answer", question: asked.id, value, seen: asked.seen })); } finally { setBusy(false); }
  };
  const left = asked.deadline !== null && `“${asked.default}” counts in ${duration(Math.max(0, asked.deadline - now()))}`;
  const field = (name) => (typeof values[name] === "boolean"
    ? html`<input type="checkbox" checked=${values[name]} onChange=${(event) => fill({ ...values, [name]: event.target.checked })} />`
    : html`<input value=${typeof values[name] === "string" ? values[name] : JSON.stringify(values[name])} onInput=${(event) => fill({ ...values, [name]: typed(event.target.value, fields[name]) })} />`);
  return html`<article class="card question" data-question=${asked.id} tabIndex="-1" aria-label=${`Question of ${asked.node}`}>
    <h3>${asked.text}</h3><p class="dim">${asked.node} in ${asked.run} asks ${asked.to.join(", ") || "nobody in this run"}${left && html` · <b class="warn">${left}</b>`}</p>
    ${asked.notes.map((note) => html`<p class="warn" key=${note}>${note}</p>`)}
    <footer>${asked.options.length > 0 ? asked.options.map((option) => html`<button type="button" key=${option} disabled=${busy} onClick=${() => answer(option)}>${option}</button>`)
      : html`<form class="fields" onSubmit=${(event) => { event.preventDefault(); answer(form ? JSON.stringify(values) : text); }}>
        ${form ? Object.keys(fields).map((name) => html`<label key=${name}><span>${name}</span> ${field(name)}</label>`)
          : html`<input class="reason" placeholder="answer" aria-label="Answer" value=${text} onInput=${(event) => type(event.target.value)} />`}
        <button class="primary" disabled=${busy}>Answer</button></form>`}
      ${said && html`<p role="status" class="bad">${said}</p>`}</footer></article>`;
}

// What somebody typed into a field: text stays text, and anything else is read as JSON where it is some.
function typed(text, example) {
  if (typeof example === "string") return text;
  try { return JSON.parse(text); } catch { return text; }
}

// In the list of all that waits: the same facts beside each other, the diff, and a way to the rest.
function Compact({ card, deciding, open }) {
  const { said, busy, decide } = deciding;
  return html`<article ...${named(card)}><div class="compact">
    <div class="what"><h3>${card.heading}</h3>
      <p class="dim">${card.by}${card.reason && html`: “${card.reason}”`} · ${card.run}</p><${Objective} card=${card} /></div>
    <dl class="facts beside"><div><dt>Work thrown away</dt><dd><${Lost} card=${card} /></dd></div>
      ${card.facts.map((fact) => html`<div key=${fact.label}><dt>${fact.label}</dt><dd class=${fact.tone}>${fact.text}</dd></div>`)}
      ${card.needs.length > 0 && html`<div><dt>Waits for</dt><dd>${card.needs.join(" or ")}</dd></div>`}</dl>
    <div class="change"><${Thread} card=${card} />${card.standing.map((text) => html`<p class="warn" key=${text}>${text}</p>`)}<${Source} of=${card} /></div>
    <div class="deciding"><div class="acts">
        <${Approve} card=${card} deciding=${deciding} primary=${card.risk === "low"} />
        <button type="button" data-act="reject" disabled=${busy} onClick=${() => decide("reject")}>Reject</button>
        <button type="button" data-act="open" onClick=${open}>Details</button></div>
      <p class="dim">${card.renewable ? `expired, proposed ${ago(card.at)}` : countdown(card)}</p></div></div>
    ${said && html`<p role="status" class="bad">${said}</p>`}
  </article>`;
}

// A decided proposal takes one line in its place.
function Decided({ card, deciding }) {
  const { said, busy, send } = deciding, [opened, setOpened] = useState(false);
  const by = card.decided_by && card.decided_by !== "checks" && card.state !== "EXPIRED" ? ` by ${card.decided_by}` : "";
  return html`<details class="decided" data-proposal=${card.id} onToggle=${(event) => setOpened(event.target.open)}><summary><b class=${card.state === "APPLIED" ? "ok" : "dim"}>${OUTCOMES[card.state]}${by}</b>
      <span> ${card.heading}</span>${card.receipt && html`<small class="dim"> ${card.receipt}</small>`}
      ${said && html`<p role="status" class="bad">${said}</p>`}</summary>
    <p class="dim">${card.by} · ${ago(card.at)}${card.why && ` · ${card.why}`}</p><${Thread} card=${card} />
    ${card.reason && html`<blockquote>${card.reason}</blockquote>`}<${Objective} card=${card} /><${Changes} lines=${card.changes} />
    ${opened && html`<${Source} of=${card} />`}<${Votes} card=${card} />
    ${opened && card.live && card.renewable && card.may_vote ? html`<p>Work thrown away: <${Lost} card=${card} /></p><${Approve} card=${card} deciding=${deciding} />`
      : opened && card.live && LATER.includes(card.state) && html`<button type="button" disabled=${busy || !card.source} onClick=${() => send({ act: "again", proposal: card.id })}>Propose again</button>`}</details>`;
}

const TONES = { "+": "ok", "-": "bad", "~": "warn" };
export const Changes = ({ lines }) => (lines.length === 0 ? null
  : html`<pre class="changes" tabIndex="0">${lines.map((line) => html`<div class=${TONES[line[0]] ?? ""}>${line}</div>`)}</pre>`);

function Votes({ card }) {
  return html`<div class="votes">${card.votes.map((vote) => html`<p key=${vote}>${vote}</p>`)}
    <p class=${card.needs_you ? "warn" : "dim"}>${card.needs_you && html`<b>Your vote is needed</b> · `}${card.tally}</p>
    ${card.share && !card.decided_at && html`<div class="tally" role="img" aria-label=${`${card.share.yes.toFixed(2)} for, ${card.share.no.toFixed(2)} against, ${card.share.needed.toFixed(2)} needed`}>
      <i class="yes" style=${`width:${card.share.yes * 100}%`} /><i class="no" style=${`width:${card.share.no * 100}%`} /><i class="tick" style=${`left:${card.share.needed * 100}%`} /></div>`}</div>`;
}

// The changed nodes with their parameters, to be edited before a vote.
function Parameters({ card, edits, edit }) {
  const { columns, rows, more } = card.added, mayEdit = card.live && card.editable;
  const keep = (node, on) => edit({ ...edits, left: on ? edits.left.filter((name) => name !== node) : [...edits.left, node] });
  const change = (node, key, text, was) => {
    const { [JSON.stringify([node, key])]: _, ...values } = edits.values;
    edit({ ...edits, values: text === was ? values : { ...values, [JSON.stringify([node, key])]: text } });
  };
  return html`<div class="wide" tabIndex="0"><table class="parameters"><caption>What it changes${mayEdit && html` <small class="dim">untick or edit before you approve</small>`}</caption>
    <thead><tr><th scope="col">node</th>${columns.map((name) => html`<th scope="col">${name}</th>`)}</tr></thead><tbody>
    ${rows.map((row) => html`<tr key=${row.node}><th scope="row"><label>${mayEdit && html`<input type="checkbox" checked=${!edits.left.includes(row.node)}
        onChange=${(event) => keep(row.node, event.target.checked)} />`} ${row.sign} ${row.node}</label></th>
      ${columns.map((key) => html`<td>${row.params[key] === undefined ? "" : mayEdit
        ? html`<input aria-label=${`${row.node}: ${key}`} value=${edits.values[JSON.stringify([row.node, key])] ?? row.params[key]} size="6"
            onInput=${(event) => change(row.node, key, event.target.value, row.params[key])} />` : row.params[key]}</td>`)}</tr>`)}
    </tbody></table>${more > 0 && html`<p class="dim">and ${more} more</p>`}</div>`;
}
