// The script of a report: it draws the data that views/render/report.py has recorded with the dashboard's components.

import { html, render as paint } from "htm/preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import { GraphView } from "../graph/graph.tsx";
import { Scene } from "../graph/scene.ts";
import { download } from "../workbench/download.ts";
import { Health } from "../health/health.tsx";
import { Status } from "../pages/runs.js";
import { Sheet } from "../table/sheet.tsx";
import { VersionGraph } from "../pages/versions.js";
import { STYLES } from "../styles.js";
import { Card } from "../review/card.tsx";
import { SavedCases, SavedItems } from "../node/items.tsx";
import { Preview } from "../node/preview.tsx";
import { Empty, Failure, Lines } from "../workbench/parts.js";
import { Diff } from "../review/diff.tsx";
import { Timeline } from "../workbench/timeline.js";
import { graphAfter, resultsAfter, timelineAt } from "./moment.js";
import FRAME from "./report.css";

/** @import { Frame, History, ReportData, Shared } from "./data" */
/** @typedef {(node: string | null) => void} Select */

const MOST = 300; // entries of a list
const FRAME_LASTS = 120; // milliseconds, while it plays

/** @type {ReportData} */
const data = JSON.parse(document.getElementById("data")?.textContent ?? "");

/** @param {Shared} shared */
const withSource = (shared) => ({ ...shared, source: data.sources[shared.source] });

/**
 * A part of the history. Below the findings of tasks it is folded, because it would dwarf them.
 * @param {{ title: string, children: import("preact").ComponentChildren }} props
 */
const Part = ({ title, children }) =>
  data.read_above.length > 0
    ? html`<details>
        <summary><h2>${title}</h2></summary>
        ${children}
      </details>`
    : html`<h2>${title}</h2>
        ${children}`;

/** @param {{ frames: Frame[], isLast: boolean, node: string | null, select: Select }} props */
function Graph({ frames, isLast, node, select }) {
  const [query, setQuery] = useState(/** @type {string | undefined} */ (undefined));
  const scene = useMemo(() => {
    const made = new Scene(graphAfter(frames));
    if (isLast) made.takeLabels(data.labels);
    return made;
  }, [frames.length]);
  const onNode = (/** @type {string} */ name) => select(name || null);
  const save = () => download(new Blob([data.svg], { type: "image/svg+xml" }), `${data.run}.svg`);
  return html`<div id="graph">
    <${GraphView} scene=${scene} node=${node ?? ""} onNode=${onNode} query=${query} onQuery=${setQuery} fits />
    ${isLast && html`<button type="button" class="link" onClick=${save}>Save as SVG</button>`}
  </div>`;
}

/** @param {{ frame: Frame, number: number, last: number, show: (number: number) => void }} props */
function Slider({ frame, number, last, show }) {
  const [playing, setPlaying] = useState(false);
  useEffect(() => {
    if (number === last) setPlaying(false);
    const timer = playing && number < last ? setTimeout(() => show(number + 1), FRAME_LASTS) : undefined;
    return () => clearTimeout(timer);
  }, [playing, number]);
  const toggle = () => {
    if (number === last) show(0);
    setPlaying(!playing);
  };
  /** @param {Event & { currentTarget: HTMLInputElement }} event */
  const slide = (event) => show(event.currentTarget.valueAsNumber);
  return html`<div id="time" role="group" aria-label="Time">
    <button type="button" onClick=${toggle}>${playing ? "Stop" : "Play"}</button>
    <input type="range" id="slider" min="0" max=${last} value=${number} aria-label="as of event" onInput=${slide} />
    <span id="when" class="dim" role="status">event ${frame.seq}, ${new Date(frame.at * 1000).toLocaleString()}</span>
  </div>`;
}

/** @param {{ frames: Frame[], node: string | null, isLast: boolean }} props */
function Results({ frames, node, isLast }) {
  const above = new Set(isLast && node === null ? data.read_above : []);
  const found = resultsAfter(frames).filter(([name, index]) => {
    const preview = data.previews[index];
    if (above.has(name)) return false;
    return (node === null || name === node) && preview && (preview.text || Object.keys(preview.metrics).length > 0);
  });
  if (above.size > 0 && found.length === 0) return null;
  /** @param {[string, number]} result */
  const drawn = ([name, index]) =>
    html`<section key=${name}>
      <h3>${name}</h3>
      <${Preview} shown=${data.previews[index]} />
    </section>`;
  return html`<h2>${node === null ? "Results" : `Result of ${node}`}</h2>
    <div id="results">
      ${found.length === 0 && html`<${Empty}>No results yet.<//>`} ${found.slice(0, MOST).map(drawn)}
      ${found.length > MOST && html`<p>and ${found.length - MOST} more: select a node to see its result</p>`}
    </div>`;
}

/** @param {{ history: History }} props */
function Run({ history }) {
  const last = history.frames.length - 1;
  const [number, show] = useState(last);
  const [node, select] = useState(/** @type {string | null} */ (null));
  const allCards = useMemo(() => history.cards.map((card) => ({ ...card, ...withSource(card) })), []);
  const frames = history.frames.slice(0, number + 1);
  const frame = frames.at(-1);
  if (!frame) return html`<${Empty}>This run has not started.<//>`;
  const { head, seq, at } = frame;
  const cards = frames.findLast((each) => each.cards)?.cards?.flatMap((index) => allCards[index] ?? []) ?? [];
  const events = data.events.filter((event) => event[0] <= seq && (node === null || event[2] === node));
  const told = events.slice(-MOST).map(([n, text]) => `${String(n).padStart(5)} ${text}`);
  const lines = data.lines.filter((line) => line[0] <= at && (node === null || line[1] === node));
  const printed = lines.slice(-MOST).map((line) => line.slice(1));
  const failures = number === last ? data.failures : [];
  const maps = number === last ? data.items.filter((page) => node === null || page.node === node) : [];
  const progress = [`${head.done} of ${head.nodes} done`, head.running > 0 && ` · ${head.running} running`];
  const timeline = html`<h2>Timeline</h2>
    <${Timeline} pane=${timelineAt(data.spans, at)} chosen=${node} pick=${select} />`;
  return html`<header id="head">
      <h2>How it ran</h2>
      <span class="dim">v${head.version}</span>
      <${Status} ...${head} />
      <span>${head.cases ?? progress}</span>
      ${head.spent && html`<span>${head.spent}</span>`} ${head.dry_run && html`<p class="dry-run">${head.dry_run}</p>`}
    </header>
    <${Slider} frame=${frame} number=${number} last=${last} show=${show} />
    ${data.health && number === last && [html`<h2>Health</h2>`, html`<${Health} of=${data.health} />`]}
    <${Graph} frames=${frames} isLast=${number === last} node=${node} select=${select} />
    <div class="columns">
      <section>
        ${data.cases ? number === last && html`<${SavedCases} ...${data.cases} />` : timeline}
        <${Results} frames=${frames} node=${node} isLast=${number === last} />
        ${maps.map((page) => html`<${SavedItems} key=${page.node} page=${page} />`)}
        <h2>Output</h2>
        ${failures.map((each) => html`<${Failure} error=${`${each.node}: ${each.error}`} trace=${each.trace} />`)}
        <div id="lines">
          ${printed.length > 0 ? html`<${Lines} lines=${printed} />` : html`<${Empty}>Nothing printed.<//>`}
        </div>
      </section>
      <section>
        <${Part} title="Proposals">
          <div id="cards">
            ${cards.length === 0 && html`<${Empty}>No proposals yet.<//>`}
            ${cards.map((card) => html`<${Card} key=${card.id} card=${card} />`)}
          </div>
        <//>
        <${Part} title=${node === null ? "Events" : `Events of ${node}`}>
          <pre id="events" class="value" tabindex="0">${told.reverse().join("\n")}</pre>
        <//>
      </section>
    </div>`;
}

/**
 * The step to a version. It is drawn when it is opened, because a run may have hundreds.
 * @param {{ step: ReportData["steps"][number] }} props
 */
function Step({ step: { number, pair, diff } }) {
  const [opened, setOpened] = useState(false);
  return html`<details onToggle=${() => setOpened(true)}>
    <summary>v${number - 1} → v${number}</summary>
    ${opened && [pair && html`<${VersionGraph} pair=${pair} />`, html`<${Diff} of=${withSource(diff)} />`]}
  </details>`;
}

/** @param {{ history: History }} props */
function Report({ history }) {
  const code = html`<details>
    <summary>v${data.steps.length + 1} as a module</summary>
    <pre class="value" tabindex="0">${data.code}</pre>
  </details>`;
  return html`<${Run} history=${history} />
    <${Part} title="Versions">
      <${Sheet} label="Versions" ...${data.versions} />
      ${data.steps.map((step) => html`<${Step} step=${step} />`)} ${data.code && code}
    <//>
    <${Part} title="Agents">
      <${Sheet} label="Agents" ...${data.agents} />
      ${data.work.rows.length > 0 && html`<h2>Workers</h2>`}
      <${Sheet} label="Workers" ...${data.work} />
    <//>`;
}

async function main() {
  const styles = `:where(#machinery) { ${STYLES} ${FRAME} }`; // they must not reach the text above
  document.head.append(Object.assign(document.createElement("style"), { textContent: styles }));
  const box = Object.assign(document.createElement("div"), { className: "wb report" });
  document.getElementById("machinery")?.append(box);
  const packed = new Blob([Uint8Array.from(atob(data.history), (letter) => letter.charCodeAt(0))]);
  const history = await new Response(packed.stream().pipeThrough(new DecompressionStream("gzip"))).json();
  const dark = matchMedia("(prefers-color-scheme: dark)");
  const draw = () => {
    box.classList.toggle("dark", dark.matches);
    paint(html`<${Report} history=${history} />`, box); // the timeline reads its colours when it is drawn
  };
  dark.addEventListener("change", draw);
  draw();
}

void main();
