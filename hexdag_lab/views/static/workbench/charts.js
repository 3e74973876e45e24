// What a node returned, as its worker has pictured it: numbers, tables, pictures, charts and texts.

import { html } from "htm/preact";
import { useEffect, useRef } from "preact/hooks";
import { short } from "./format.js";
import { Empty } from "./parts.js";

const WIDE = 320, HIGH = 110;

// A curve of [step, value] pairs with its range.
export function Curve({ name, points }) {
  const last = points.at(-1)?.[1];
  points = points.filter(([, y]) => typeof y === "number"); // NaN and infinities come as text
  if (points.length < 2) return null;
  const xs = points.map(([x]) => x), ys = points.map(([, y]) => y);
  const [x0, x1, y0, y1] = [Math.min(...xs), Math.max(...xs), Math.min(...ys), Math.max(...ys)];
  const at = ([x, y]) => `${((x - x0) / (x1 - x0 || 1) * (WIDE - 8) + 4).toFixed(1)},${((y1 - y) / (y1 - y0 || 1) * (HIGH - 12) + 6).toFixed(1)}`;
  const words = `${name}: ${short(ys[0])} to ${short(last)} in ${points.length} points`;
  return html`<figure class="curve"><figcaption><b>${name}</b> ${short(last)} <span class="dim">from ${short(y0)} to ${short(y1)}</span></figcaption>
    <svg viewBox=${`0 0 ${WIDE} ${HIGH}`} role="img" aria-label=${words}><polyline points=${points.map(at).join(" ")} /></svg></figure>`;
}

// The same metric of all nodes with one function, to see how this one does.
export function Bars({ peers, chosen, pick }) {
  const most = Math.max(...peers.values.map(([, value]) => Math.abs(value) || 0)) || 1;
  return html`<div class="bars" role="group" aria-label=${`${peers.metric} of ${peers.of} nodes`}>${peers.values.map(([name, value]) => html`
    <button type="button" key=${name} class=${name === chosen ? "on" : ""} title=${`${name}: ${short(value)}`} aria-label=${`${name}: ${short(value)}`}
      onClick=${() => pick(name)}><i style=${`height:${Math.max(3, (Math.abs(value) || 0) / most * 100)}%`} /></button>`)}</div>`;
}

export function Preview({ shown, peers, children }) {
  const curves = Object.entries(shown.curves ?? {});
  const numbers = Object.entries(shown.metrics ?? {}).filter(([name]) => !(shown.kind === "number" && name === "value"));
  const first = numbers.find(([name]) => name === peers?.metric) ?? (shown.kind === "number" ? null : numbers[0]);
  return html`<div class="preview">
    ${shown.kind === "number" && html`<p class="figure">${short(shown.data)}</p>`}
    ${first && html`<p class="figure">${short(first[1])} <small>${first[0]}${peers && ` · ${ordinal(peers.rank)} of ${peers.of}`}</small></p>`}
    ${children}
    ${curves.map(([name, points]) => html`<${Curve} key=${name} name=${name} points=${points} />`)}
    ${numbers.length > 1 && html`<table class="plain"><tbody>${numbers.map(([name, value]) => html`<tr key=${name}><th scope="row">${name}</th><td class="number">${short(value)}</td></tr>`)}</tbody></table>`}
    <${Picture} shown=${shown} />
  </div>`;
}

const ordinal = (n) => `${n}${{ 1: "st", 2: "nd", 3: "rd" }[n % 100 > 10 && n % 100 < 14 ? 0 : n % 10] ?? "th"}`;

function Picture({ shown }) {
  const { kind, text, data } = shown;
  if (kind === "table") return html`<${Frame} text=${text} data=${data} />`;
  if (kind === "parts") return html`<${Parts} data=${data} />`;
  if (kind === "image") return html`<img alt=${text} src=${`data:${data.type};base64,${data.base64}`} />`;
  if (kind === "chart") return html`<${Chart} text=${text} chart=${data} />`;
  if (kind === "text") return html`<pre class="value" tabIndex="0">${text}</pre>`;
  if (kind === "number" && text === short(data)) return null; // the figure above says it all
  return text ? html`<${Empty}>${text}<//>` : null;
}

// Integers are shown in full, since they may be years or ids; other numbers with six decimals, as in pandas.
function cellText(cell) {
  if (typeof cell === "number") return String(Number(Math.abs(cell) >= 0.1 ? cell.toFixed(6) : cell.toPrecision(6)));
  return { null: "None", true: "True", false: "False" }[typeof cell === "string" ? "" : cell] ?? cell;
}

const aligned = (column) => (/^(u?int|float|double|decimal)(?!erval)/i.test(column.type) ? "number" : "");

const Frame = ({ text, data }) => html`<div class="wide" tabIndex="0"><table class="frame"><caption>${text}</caption>
  <thead><tr>${data.index?.names.map((name) => (name ? html`<th scope="col">${name}</th>` : html`<td />`))}
    ${data.columns.map((column) => html`<th scope="col" colSpan=${data.columns.length === 1 ? data.rows[0]?.length : 1} class=${aligned(column)} title=${column.min === undefined ? "" : `${column.min} to ${column.max}`}>${column.name}<small>${column.type}</small>
      ${column.missing && html`<small>${short(column.missing)} missing</small>`}</th>`)}</tr></thead>
  <tbody>${data.rows.map((row, k) => html`<tr>${data.index?.rows[k].map((label) => html`<th scope="row">${cellText(label)}</th>`)}
    ${row.map((cell, place) => html`<td class=${aligned(data.columns[place] ?? data.columns[0])}>${cellText(cell)}</td>`)}</tr>`)}</tbody></table></div>`;

const Parts = ({ data: { parts: shown, more } }) => html`${shown.map((part) => html`<div class="part"><b>${part.name}</b>
  <${Picture} shown=${part.kind === "number" ? { ...part, kind: "text" } : part} /></div>`)}
  ${more > 0 && html`<p class="dim">and ${short(more)} more</p>`}`;

// Charts are drawn by the libraries that Panel's server has; where there are none, the text says what to do.
const SCRIPTS = { "vega-lite": ["vegaplot/vega@6.1.2", "vegaplot/vega-lite@6.3.0", "vegaplot/vega-embed@7.0.2"], plotly: ["plotlyplot/plotly-3.1.0.min.js"] };
const loaded = new Map();

function script(path) {
  if (!loaded.has(path)) {
    loaded.set(path, new Promise((done, failed) => {
      const src = new URL(`static/extensions/panel/bundled/${path}`, document.baseURI).href;
      document.head.append(Object.assign(document.createElement("script"), { src, onload: done, onerror: () => failed(new Error(path)) }));
    }));
  }
  return loaded.get(path);
}

function Chart({ text, chart }) {
  const at = useRef();
  useEffect(() => {
    const draw = async () => {
      for (const path of SCRIPTS[chart.type]) await script(path);
      if (chart.type === "plotly") await window.Plotly.newPlot(at.current, chart.specification.data, { ...chart.specification.layout, autosize: true });
      else await window.vegaEmbed(at.current, chart.specification, { actions: false, ast: true, loader: { load: () => Promise.reject(new Error("charts load no data from elsewhere")) } });
    };
    draw().catch(() => { if (at.current) at.current.textContent = `${text}. To see it in a cell: run.result_preview(node)`; });
  }, [JSON.stringify(chart)]);
  return html`<div class="chart" role="img" aria-label=${text} ref=${at} />`;
}
