// What views/model/node_panel.py sends. NaN, infinities and very large integers come as text.

import type { NodeFinding } from "../messages.d.ts";
import type { STATE_WORDS } from "../workbench/parts.js";

export type NodeState = keyof typeof STATE_WORDS;
export type Metric = number | string;
export type Value = Metric | boolean | null;
export type LogLine = [node: string, text: string, stream: string, leftOut: number];

export interface FrameData {
  columns: { name: string; type: string; missing?: number; min?: Value; max?: Value }[];
  rows: Value[][];
  index?: { names: (string | null)[]; rows: Value[][] };
}

export interface ChartData {
  type: "vega-lite" | "plotly";
  specification: { data?: unknown; layout?: object };
}

export type Pictured = { text: string } & (
  | { kind: "table"; data: FrameData }
  | { kind: "parts"; data: { parts: (Pictured & { name: string })[]; more: number } }
  | { kind: "image"; data: { type: string; base64: string } }
  | { kind: "chart"; data: ChartData }
  | { kind: "number"; data: Metric }
  | { kind: "text" | "markdown" | "none" }
);

export type Shown = Pictured & { metrics?: Record<string, Metric>; curves?: Record<string, [number, Metric][]> };

export interface Peers {
  metric: string;
  rank: number;
  of: number;
  values: [node: string, value: Metric][];
}

export interface NodeData {
  node: string;
  state: NodeState;
  why: string;
  stale: string;
  set_by: string;
  seconds: number;
  began: number | null;
  worker: string;
  attempt: number;
  version: number;
  function: string;
  digest: string;
  ran: string;
  result: Shown;
  peers: Peers | null;
  failure: { error: string; trace: string } | null;
  log: LogLine[];
  params: Record<string, string>;
  inputs: { node: string; state: NodeState; text: string }[];
  below: string[];
  /** The nodes that could not run without it. */
  needed_by: string[];
  task: { agent: string; title: string; text: string } | null;
  /** Of a task. A panel that an earlier release has saved has none. */
  finding?: NodeFinding | null;
  map: MapProgress | null;
  notes: { key: string; by: string; text: string; status: string; tone: "ok" | "warn" | "dim" }[];
  /** The keys of the notes that have passed their vote. */
  removable_notes: string[];
  takes_notes: boolean;
  /** Whether running its cell gives the run its new code. */
  follows_cell: boolean;
  note_risks: string[];
}

/** A node with `each=`. `total` is null until it has started. */
export interface MapProgress {
  each: string;
  summary: string;
  total: number | null;
  done: number;
  failed: number;
}

/** What views/model/items.py puts into a report. */
export interface ItemData {
  key: string;
  state: string;
  item: string;
  result: string;
  failure: { error: string; trace: string } | null;
}

export interface ItemPage {
  node: string;
  total: number;
  rows: ItemData[];
  unreadable: string;
}

export interface SavedCasePage {
  total: number;
  rows: (ItemData & { stage: string; review: string[] })[];
}

/** The parts of a node that are sent when their tab is open. */
export interface NodeDetails {
  code?: string;
  error?: string;
  story?: string[];
  has_steps?: boolean;
}

export type GroupCell = [node: string, state: NodeState, metric: Metric | null, down: string, across: string];

export interface GroupData {
  axes: string[];
  cells: GroupCell[];
  failed: { node: string; error: string }[];
  count: number;
  metric: string;
}
