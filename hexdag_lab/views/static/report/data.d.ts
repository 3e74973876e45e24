// What views/render/report.py puts into a report.

import type { DeltaMessage, GraphMessage, HealthPage, LabelsMessage, ListedRun, TableData } from "../messages";
import type { ItemPage, SavedCasePage } from "../node/data.d.ts";
import type { VersionPair } from "../pages/versions.js";

/** A diff or a card whose lines are in `sources`, at this index. */
export interface Shared {
  source: number;
}

/** One position of the slider. `cards` and `results` are there only if they have changed. */
export interface Frame {
  seq: number;
  at: number;
  graph: (GraphMessage | DeltaMessage)[];
  head: Pick<ListedRun, "status" | "word" | "version" | "nodes"> & {
    done: number;
    running: number;
    cases?: string;
    spent?: string;
    dry_run?: string;
  };
  /** Indices into `History.cards`. */
  cards?: number[];
  /** For each node, an index into `previews`, or null if it has lost its result. */
  results?: Record<string, number | null>;
}

export interface History {
  frames: Frame[];
  cards: (Shared & { id: string })[];
}

export interface ReportData {
  run: string;
  /** The nodes whose latest results stand at the beginning of the report. */
  read_above: string[];
  /** A `History` as gzipped JSON in base64. */
  history: string;
  sources: string[][];
  previews: { kind: string; text: string; metrics: object }[];
  svg: string;
  labels: LabelsMessage;
  events: [seq: number, text: string, node: string | null][];
  lines: [at: number, node: string, text: string, stream: string, omitted: number][];
  spans: [node: string, worker: string, attempt: number, began: number, ended: number | null, how: string][];
  failures: { node: string; error: string; trace: string }[];
  items: ItemPage[];
  cases: SavedCasePage | null;
  health: HealthPage | null;
  versions: TableData;
  steps: { number: number; pair: VersionPair | null; diff: Shared }[];
  code: string;
  agents: TableData;
  work: TableData;
}
