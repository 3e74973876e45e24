// The charts of a node's result: its curves, its metric among its peers, and a chart that it has returned.

import { useEffect, useRef } from "preact/hooks";
import { short } from "../workbench/format.js";
import type { ChartData, Metric, Peers } from "./data.d.ts";

declare const Plotly: { newPlot(el: Element, data: unknown, layout: object): Promise<unknown> };
declare const vegaEmbed: (el: Element, specification: object, options: object) => Promise<unknown>;

const WIDTH = 320;
const HEIGHT = 110;
const SCRIPTS = {
  "vega-lite": ["vegaplot/vega@6.1.2", "vegaplot/vega-lite@6.3.0", "vegaplot/vega-embed@7.0.2"],
  plotly: ["plotlyplot/plotly-3.1.0.min.js"],
};

/** Returns a function that says where a value lies between the smallest and the largest, from 0 to 1. */
function scale(values: number[]) {
  const [low, high] = [Math.min(...values), Math.max(...values)];
  return (value: number) => (value - low) / (high - low || 1);
}

export function Curve({ name, points }: { name: string; points: [number, Metric][] }) {
  const last = short(points.at(-1)?.[1]);
  const finite = points.filter((point): point is [number, number] => typeof point[1] === "number");
  if (finite.length < 2) return null;
  const values = finite.map(([, value]) => value);
  const [across, up] = [scale(finite.map(([step]) => step)), scale(values)];
  const line = finite.map(([step, value]) =>
    [4 + across(step) * (WIDTH - 8), HEIGHT - 6 - up(value) * (HEIGHT - 12)].map((pixels) => pixels.toFixed(1)),
  );
  const label = `${name}: ${short(values[0])} to ${last} in ${finite.length} points`;
  return (
    <figure class="curve">
      <figcaption>
        <b>{name}</b> {last}{" "}
        <span class="dim">
          from {short(Math.min(...values))} to {short(Math.max(...values))}
        </span>
      </figcaption>
      <svg viewBox={`0 0 ${WIDTH} ${HEIGHT}`} role="img" aria-label={label}>
        <polyline points={line.join(" ")} />
      </svg>
    </figure>
  );
}

/** The same metric of all nodes with one function. */
export function Bars({ peers, chosen, pick }: { peers: Peers; chosen: string; pick: (node: string) => void }) {
  const size = (value: Metric) => Math.abs(Number(value)) || 0;
  const most = Math.max(...peers.values.map(([, value]) => size(value))) || 1;
  return (
    <div class="bars" role="group" aria-label={`${peers.metric} of ${peers.of} nodes`}>
      {peers.values.map(([name, value]) => (
        <button
          type="button"
          key={name}
          class={name === chosen ? "on" : ""}
          title={`${name}: ${short(value)}`}
          aria-label={`${name}: ${short(value)}`}
          onClick={() => pick(name)}
        >
          <i style={{ height: `${Math.max(3, (100 * size(value)) / most)}%` }} />
        </button>
      ))}
    </div>
  );
}

const loaded = new Map<string, Promise<unknown>>();

/** Loads a library that Panel's server has, once. */
function load(path: string) {
  if (!loaded.has(path)) {
    const src = new URL(`static/extensions/panel/bundled/${path}`, document.baseURI).href;
    const loading = new Promise((onload, onerror) => {
      document.head.append(Object.assign(document.createElement("script"), { src, onload, onerror }));
    });
    loaded.set(path, loading);
  }
  return loaded.get(path);
}

async function draw(el: Element, { type, specification }: ChartData) {
  for (const path of SCRIPTS[type]) await load(path);
  if (type === "plotly") return Plotly.newPlot(el, specification.data, { ...specification.layout, autosize: true });
  const loader = { load: () => Promise.reject(new Error("charts load no data from elsewhere")) };
  return vegaEmbed(el, specification, { actions: false, ast: true, loader });
}

/** Without Panel's server, a text says how to see the chart. */
export function Chart({ text, chart }: { text: string; chart: ChartData }) {
  const box = useRef<HTMLDivElement>(null);
  useEffect(() => {
    const el = box.current;
    if (el) draw(el, chart).catch(() => (el.textContent = `${text}. To see it in a cell: run.result_preview(node)`));
  }, [JSON.stringify(chart)]);
  return <div class="chart" role="img" aria-label={text} ref={box} />;
}
