import type { ComponentChildren, ComponentProps } from "preact";
import type { Graph } from "../graph/live_graph.tsx";
import type { CardData, ReportRequest, ShownParts } from "../messages.d.ts";
import type { NodeData } from "../node/data.d.ts";
import type { GroupPanel } from "../node/group.tsx";
import type { Acts, Go } from "../pages/actions.d.ts";
import type { Moments } from "../pages/moments.js";
import type { Asked } from "../review/question.tsx";
import type { Nav } from "../workbench/subject.tsx";
import type { FinalResults } from "./final_results.tsx";
import type { Pane } from "./pane.tsx";

/** As views/model/queue_panel.py makes it. */
type QueueHead = {
  counts: string;
  today: string;
  day_ends_at: number;
  polled_at: number | null;
  worse: string;
  warnings: string[];
};

/** As `header` in views/model/run_panel.py makes it. */
export type RunHead = ComponentProps<typeof Moments>["run"] & {
  run: string;
  status: string;
  word: string;
  goal: string;
  goal_check: { text: string; tone: string } | null;
  dry_run: string;
  queue: QueueHead | null;
  nodes: number;
  done: number;
  running: number;
  failed: number;
  stale: number;
  calls: number;
  chips: { text: string; search: string; tone: string }[];
  best: { metric: string; text: string } | null;
  spent: string;
  lost: string;
  left: number | null;
  thinking: string[];
  troubles: string[];
  failures: { node: string; error: string; trace: string }[];
  failed_answers: { node: string; text: string }[];
  starting: boolean;
  has_tasks: boolean;
  has_rested: boolean;
  finished: boolean;
  paused: boolean;
  is_observer: boolean;
  may_steer: boolean;
};

export type Viewer = { name: string; cell: boolean; keys: boolean; panes: string[] };

/** The part of workbench.js's `Bench` that a run's page uses. */
export type RunBench = {
  box: HTMLElement;
  acts: Acts & ((request: Omit<ReportRequest, "n">) => Promise<string | { remark: string }>);
  go: Go;
  find(text: string): void;
  svg?(): void;
  groupName: string;
  keys: boolean;
  tab?: string;
};

type Typed = {
  run: RunHead;
  me: Viewer;
  nav?: Nav;
  decisions?: CardData[];
  questions?: Asked[];
  node?: NodeData | null;
  group?: ComponentProps<typeof GroupPanel>["group"] | null;
  pane?: ComponentProps<typeof Pane>["pane"];
  final_results?: ComponentProps<typeof FinalResults>["all"];
};
export type RunParts = Omit<ShownParts, "decisions" | "questions"> & Typed;

export type GraphOptions = Omit<ComponentProps<typeof Graph>, "bench" | "node">;
export type PageProps = {
  bench: RunBench;
  parts: RunParts;
  graph: (options: GraphOptions) => ComponentChildren;
  Frame?: "main" | "section";
};
