// The workbench: six pages in one frame, or one run in a notebook's cell. The server's side is views/session/workbench.py, and
// views/model/messages.py has the messages. Everything stands in a shadow root, so that no style of the page around it gets in.

import { html, render as paint } from "htm/preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { CompareFile } from "../file/compare.tsx";
import { FilePage } from "../file/page.tsx";
import { withChanges } from "../findings/keyed_parts.ts";
import { Graph } from "../graph/live_graph.tsx";
import { LiveHealth } from "../health/health.tsx";
import { WithConversations } from "../conversation/provider.tsx";
import { Compare } from "../pages/compare.js";
import { Decide } from "../pages/decide.js";
import { Drafts } from "../pages/drafts.js";
import { Icon } from "../pages/icons.js";
import { Agents, Workers } from "../pages/members.js";
import { Runs } from "../pages/runs.js";
import { keepFocus } from "../review/focus.ts";
import { NoticeBar, WithNotices } from "../review/notices.tsx";
import { Reasons } from "../review/reasons.ts";
import { Review } from "../review/review.tsx";
import { restoreSources } from "../review/sources.ts";
import { followTheme } from "../review/theme.ts";
import { Keys } from "../run/keys.tsx";
import { RunPage } from "../run/page.tsx";
import { QueuePage } from "../run/queue_page.tsx";
import { Studies } from "../study/studies.tsx";
import { STYLES } from "../styles.js";
import { LOST } from "./connection.ts";
import { asItStands } from "./interrupted.ts";
import { suppressShortcuts } from "../review/shortcuts.ts";
import { Empty, NoRuns } from "./parts.js";

const PAGES = ["Decide", "Run", "Studies", "Runs", "Compare", "Agents", "Workers", "Drafts"]; // each has an icon in pages/icons.js
const OPTIONAL = ["Studies", "Drafts"]; // listed only if the lab has one
const WITHOUT_RUN = { Compare: "This file has only one version. Each check of changed code makes another.", Agents: "No agent has worked on this file. To let them: hx.improve()" };

const sent = { model: null, count: 0, latest: [] };

// anywidget models can send messages. Panel's adapter only syncs properties, so there a property carries them. Of several
// values within 50 ms the server sees only the last one, so it has the latest messages, with their numbers.
export function say(model, ...messages) {
  if (model.send) return messages.forEach((message) => model.send(message));
  if (sent.model !== model) Object.assign(sent, { model, latest: [] });
  sent.latest = [...sent.latest, ...messages.map((message) => ({ ...message, number: ++sent.count }))].slice(-20);
  model.set("said", { latest: sent.latest });
  return model.save_changes();
}

// What the server has sent, and what it is told.
class Bench {
  constructor(model, box) {
    Object.assign(this, { model, box, parts: {}, changed: () => {}, graph: [], told: new Map(), count: 0, groupName: "", keys: true, sources: new Map(), boards: new Set(), conversations: new Set() });
  }

  say(message) { if (!this.gone) say(this.model, message); }

  go(change) { this.say({ t: "go", ...change }); }

  listen(hear) { this.boards.add(hear); return () => this.boards.delete(hear); }

  acts(message) {
    if (this.gone || this.lost) return Promise.resolve(this.gone || LOST);
    const n = ++this.count;
    this.say({ t: "do", n, ...message });
    return new Promise((done) => this.told.set(n, done));
  }

  // An action that was on its way gets no answer any more.
  connected(isConnected) {
    this.lost = isConnected ? "" : LOST;
    for (const done of this.told.values()) done(LOST);
    this.told.clear();
    if (isConnected) this.greet();
    this.changed();
  }

  greet() {
    say(this.model, { t: "hello" }, { t: "graph" });
    for (const hear of this.conversations) hear();
  }

  receive(message) {
    message = message.t ? message : message.data; // Panel wraps it
    if (message.t === "show") {
      restoreSources(this.sources, message.parts);
      this.parts = withChanges(this.parts, message.parts);
      this.changed();
    } else if (message.t === "there") {
      this.greet();
    } else if (message.t === "conversation") {
      for (const hear of this.conversations) hear(message);
    } else if (message.t === "ledger") {
      for (const hear of this.boards) hear(message);
    } else if (message.t === "done") {
      this.told.get(message.n)?.(message.edits ?? message.answer ?? (message.ok ? { remark: message.text } : message.text));
      this.told.delete(message.n);
    } else for (const hear of this.graph) hear(message);
  }
}

// The run of a file is ours, so it stands behind a fold of that file's page.
function RunOrFile({ bench, parts }) {
  const { file_page: page, place, me } = parts, file = me.cell ? page?.file : place.file;
  if (!file) return html`<${Run} bench=${bench} parts=${parts} />`;
  if (page?.file !== file) return html`<main class="page"><${Empty}>Loading …<//></main>`;
  const ours = { ...parts, nav: me.cell ? undefined : { runs: page.runs, files: [] } };
  return html`<${FilePage} key=${file} bench=${bench} parts=${parts} page=${page} ours=${html`<${Run} bench=${bench} parts=${ours} Frame="section" />`} />`;
}

function Run(props) {
  const { run, nav } = props.parts;
  if (run) return html`<${LoadedRun} ...${props} />`;
  return html`<main class="page">${nav?.runs.length ? html`<${Empty}>Loading …<//>` : html`<h2>Run</h2><${NoRuns} />`}</main>`;
}

function LoadedRun(props) {
  const { bench, parts } = props;
  const graph = (more) => html`<${Graph} bench=${bench} node=${parts.node?.node ?? ""} ...${more} />`;
  return html`<${parts.run.queue ? QueuePage : RunPage} key=${parts.run.run} ...${props} graph=${graph} />`;
}

const PATIENCE = 3000; // milliseconds

// A saved page cannot tell that it has no Python behind it: its hello just gets no answer.
function Unanswered({ isRun, isEmbedded }) {
  const [late, setLate] = useState(false);
  useEffect(() => {
    const timer = setTimeout(() => setLate(true), PATIENCE);
    return () => clearTimeout(timer);
  }, []);
  const why = "Still loading. In a notebook, a cell that runs may hold this up. This view needs a running server or kernel, so it stays empty in a saved page; use run.report(path) for that.";
  return html`<p class="empty">${!late ? "Loading …" : !isEmbedded ? "Still loading: the server has not answered yet …" : isRun ? why : "Still loading …"}</p>`;
}

function App({ bench, View }) {
  const [, again] = useState(0);
  const [reasons] = useState(() => new Map());
  useEffect(() => {
    let due = 0;
    bench.changed = () => { due ||= requestAnimationFrame(() => { due = 0; again((n) => n + 1); }); };
    bench.say({ t: "hello" });
    return () => { cancelAnimationFrame(due); bench.changed = () => {}; };
  }, []);
  return html`<${WithConversations} bench=${bench} viewer=${bench.parts.me?.name}><${WithNotices}><${Reasons.Provider} value=${reasons}><${Pages} bench=${bench} View=${View} /><//><//><//>`;
}

function Pages({ bench, View }) {
  const parts = asItStands(bench.parts, Boolean(bench.gone)), { me, place, nav, notice } = parts;
  if (parts.is_signed_out) return html`<p class="empty" role="status">You have signed out. <a href="">Sign in again</a></p>`;
  bench.isInterrupted = Boolean(bench.gone || parts.is_orphaned) && !parts.run?.past;
  const signOut = parts.sign_out && html` <a class="sign-out" href=${parts.sign_out}>Sign out</a>`;
  if (!me || (!me.cell && !place)) return html`<${Unanswered} isRun=${!View} isEmbedded=${bench.box.classList.contains("embedded")} />`;
  bench.box.classList.add(me.cell ? "single" : "pages");
  const acts = (message) => bench.acts(message), go = (change) => bench.go(change), told = bench.gone || bench.lost || notice || me.warning;
  const note = html`${told && html`<p class="notice" role="alert">${told}</p>`}<${NoticeBar} />`;
  if (me.cell) return html`${note}<${View ?? RunOrFile} bench=${bench} parts=${parts} />${signOut && me.name && html`<p class="dim signed-in">Signed in as ${me.name} ·${signOut}</p>`}`;
  const pages = PAGES.filter((page) => !OPTIONAL.includes(page) || nav?.[page.toLowerCase()] || place.page === page);
  const data = parts[place.page.toLowerCase()], loading = html`<main class="page"><${Empty}>Loading …<//></main>`;
  const history = parts.file_history, hasVersions = history?.file === place.file && history?.versions.length > 1;
  const compareOurs = () => html`<${Compare} data=${{ ...data, is_of_file: false }} run=${parts.run} nav=${{ runs: nav.runs_of_file }} go=${go} Frame="section" />`;
  const shown = {
    Review: () => (data.card && data.card.id !== place.proposal ? loading : html`<${Review} data=${data} acts=${acts} go=${go} pages=${me.pages} />`),
    Studies: () => html`<${Studies} data=${data} channel=${bench} go=${go} />`,
    Decide: () => html`<${Decide} data=${data} acts=${acts} go=${go} hasKeys=${bench.keys} />${data.cards.length > 0 && me.keys && html`<${Keys} bench=${bench} />`}`, Runs: () => html`<${Runs} data=${data} go=${go} />`,
    Compare: () => data.is_queue ? html`<main class="page"><h2>Health of ${place.run}</h2><${LiveHealth} key=${place.run} parts=${parts} go=${go} acts=${me.name ? acts : undefined} /></main>` : html`<${Compare} data=${data} run=${parts.run} nav=${place.file ? { runs: nav.runs_of_file } : nav} go=${go} />`, Agents: () => html`<${Agents} data=${data} />`,
    Workers: () => html`<${Workers} data=${data} acts=${acts} />`, Drafts: () => html`<${Drafts} data=${data} acts=${me.name ? acts : undefined} />`,
  };
  return html`<nav aria-label="Pages" hidden=${Boolean(me.pages)}>${pages.map((page) => html`<button type="button" key=${page} aria-current=${(place.page === "Review" ? "Decide" : place.page) === page ? "page" : undefined}
      aria-label=${page === "Decide" && nav?.waiting > 0 ? `${page}, ${nav.waiting} waiting` : page} onClick=${() => go({ page })}>
      <${Icon} name=${page} size=${20} />${page}${page === "Decide" && nav?.waiting > 0 && html`<b class="badge">${nav.waiting}</b>`}</button>`)}
      <small class="dim" title=${`Saved data survives ${me.survives}.`}><span>${me.who}</span>${signOut}</small></nav>
    <div class="shown">${note}${me.pages && html`<p class="dim signed-in">${me.who}${signOut && " ·"}${signOut}</p>`}${place.page === "Run" ? html`<${RunOrFile} bench=${bench} parts=${parts} />` : place.page === "Compare" && hasVersions ? html`<${CompareFile} key=${place.file} of=${history} bench=${bench} ours=${place.run && data?.one && compareOurs()} />` : data?.none === true ? html`<main class="page"><h2>${place.page}</h2>${place.file ? html`<${Empty}>${WITHOUT_RUN[place.page]}<//>` : html`<${NoRuns} />`}</main>` : data ? shown[place.page]() : loading}</div>`;
}

// -- keys: they open a search and move between cards. None decides, because any letter may be part of a sentence.

const STEPS = { j: 1, n: 1, k: -1, p: -1 };

// The graph hears "/" only while it has the focus.
function openSearch(event, scope) {
  const search = [...scope.querySelectorAll("button.box-search, .box-search input, .findings-field input")].find((one) => one.checkVisibility());
  if (!search) return;
  event.preventDefault();
  search.focus();
  search.click();
}

function pressed(event, root, bench) {
  const at = root.activeElement;
  if (!bench.keys || event.ctrlKey || event.metaKey || event.altKey || event.defaultPrevented) return;
  if (at?.matches("input:not([type=checkbox]), select, textarea, canvas, .talk *, .cases *, .item-table:has(.case-stages) *, .call-editor, .call-editor *")) return;
  if (event.key === "/") return void openSearch(event, at?.closest(".card:has(.box-search)") ?? root);
  if (!bench.parts.me?.keys && !at?.closest(".decision-list .card")) return;
  const cards = [...root.querySelectorAll(".card[data-proposal], .review[data-proposal]")].filter((one) => one.checkVisibility());
  const step = STEPS[event.key], place = cards.indexOf(at?.closest(".card"));
  if (!step || !cards.length) return;
  event.preventDefault();
  const next = place < 0 ? cards[0] : cards.at((place + step) % cards.length);
  next.focus();
  next.scrollIntoView({ block: "nearest" });
}

// `View` replaces the run of a cell, see widgets/views.js.
export function render({ model, el, View = /** @type {unknown} */ (undefined) }) {
  const root = el.shadowRoot ?? el.attachShadow({ mode: "open" });
  suppressShortcuts(el);
  keepFocus(root);
  const box = Object.assign(document.createElement("div"), { className: "wb" }), bench = new Bench(model, box);
  // VS Code puts a white background below all widgets, whatever its theme. This style is outside of the shadow root.
  el.classList.add("hexdag-workbench");
  el.append(Object.assign(document.createElement("style"), { textContent: ".cell-output-ipywidget-background:has(.hexdag-workbench) { background: transparent !important }" }));
  root.replaceChildren(Object.assign(document.createElement("style"), { textContent: STYLES }), box);
  const receive = (message) => bench.receive(message);
  const stopFollowing = followTheme(el, box, () => bench.changed()); // the timeline reads its colours when it is drawn
  const keys = (event) => pressed(event, root, bench);
  const keyboard = model.get("cell") ? el : document; // keys that are typed elsewhere on a user's page are not ours
  keyboard.addEventListener("keydown", keys);
  // ipywidgets tells a view that its connection to the kernel has changed; it has one when it is drawn.
  const disconnected = () => {
    const run = bench.parts.run?.run;
    const attach = run ? ` To continue the run, call lab.attach(${JSON.stringify(run)}) in a new cell.` : "";
    bench.gone = bench.parts.study_cell ? "The kernel of this cell has stopped. Nothing is lost: run the cell again to go on."
      : `The kernel of this cell has stopped, so the graph is no longer updated.${attach}`;
    bench.changed();
  };
  if (model.send) model.on("comm_live_update", disconnected);
  model.on("connection", (isConnected) => bench.connected(isConnected));
  model.on("msg:custom", receive);
  box.classList.toggle("embedded", Boolean(model.get("cell")));
  paint(html`<${App} bench=${bench} View=${View} />`, box);
  return () => {
    paint(null, box);
    bench.say({ t: "bye" });
    stopFollowing();
    keyboard.removeEventListener("keydown", keys);
    model.off("msg:custom", receive);
  };
}
