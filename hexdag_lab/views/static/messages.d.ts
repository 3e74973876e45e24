// Generated from views/model/messages.py by `make bundles`. Do not edit.

export type Message = ToServer | ToPage;
export type ToServer =
  | HelloMessage
  | GraphRequest
  | GoMessage
  | ByeMessage
  | DoVote
  | DoVoteAll
  | DoTry
  | DoAnswer
  | DoEdit
  | DoAgain
  | DoSteer
  | DoRetry
  | DoRerun
  | DoStale
  | DoRevert
  | DoSet
  | DoChange
  | DoDrain
  | DoChoose;
export type ToPage = GraphMessage | DeltaMessage | LabelsMessage | ShowMessage | DoneMessage | ThereMessage;

/**
 * A screen is new, and needs everything. `known` is the key of the first messages, if its page had them.
 */
export interface HelloMessage {
  t: "hello";
  known?: string;
}
/**
 * The screen's graph is new or has missed a message, and needs the whole graph.
 */
export interface GraphRequest {
  t: "graph";
}
/**
 * Show something else. `past` is a moment in Unix seconds, or null for the present.
 */
export interface GoMessage {
  t: "go";
  page?: string;
  run?: string;
  node?: string;
  group?: string[];
  tab?: string;
  pane?: string;
  search?: string;
  past?: number | null;
  /**
   * @minItems 2
   * @maxItems 2
   */
  compared?: [number, number];
  /**
   * @minItems 2
   * @maxItems 2
   */
  sides?: [string, string];
}
/**
 * A screen is gone, for example because its cell ran again.
 */
export interface ByeMessage {
  t: "bye";
}
/**
 * Vote on a proposal in the state `seen`. `most_lost` limits the seconds of work that an approval may discard.
 *
 * With `renew`, the proposal has expired, and the ballot is cast on its renewal.
 */
export interface DoVote {
  t: "do";
  n: number;
  act: "vote";
  proposal: string;
  choice: "approve" | "reject" | "request_changes" | "abstain";
  reason?: string;
  seen?: string;
  most_lost?: string | number;
  renew?: boolean;
}
/**
 * Approve several additions from the catalog, each given as its id and the state that was seen.
 */
export interface DoVoteAll {
  t: "do";
  n: number;
  act: "vote_all";
  proposals: [string, string][];
}
/**
 * Run the proposed nodes once before the vote.
 */
export interface DoTry {
  t: "do";
  n: number;
  act: "try";
  proposal: string;
  seen?: string;
}
/**
 * Answer the question of a node.
 */
export interface DoAnswer {
  t: "do";
  n: number;
  act: "answer";
  question: string;
  value: string;
  seen: number;
}
/**
 * Replace a proposal by one with only the nodes `kept`, and with `values` as node, parameter and text.
 */
export interface DoEdit {
  t: "do";
  n: number;
  act: "edit";
  proposal: string;
  kept: string[];
  values: [string, string, string][];
  reason?: string;
}
/**
 * Propose a rejected, expired or withdrawn proposal again.
 */
export interface DoAgain {
  t: "do";
  n: number;
  act: "again";
  proposal: string;
}
/**
 * Pause, resume, cancel or finish the run.
 */
export interface DoSteer {
  t: "do";
  n: number;
  act: "steer";
  verb: "pause" | "resume" | "cancel" | "finish";
}
/**
 * Retry a failed node, or all of them.
 */
export interface DoRetry {
  t: "do";
  n: number;
  act: "retry";
  node?: string;
}
/**
 * Rerun a finished node.
 */
export interface DoRerun {
  t: "do";
  n: number;
  act: "rerun";
  node: string;
}
/**
 * Rerun the stale nodes.
 */
export interface DoStale {
  t: "do";
  n: number;
  act: "stale";
}
/**
 * Go back to a version.
 */
export interface DoRevert {
  t: "do";
  n: number;
  act: "revert";
  to: number;
}
/**
 * Set the result of a node to a Python literal.
 */
export interface DoSet {
  t: "do";
  n: number;
  act: "set";
  node: string;
  value: string;
  reason?: string;
}
/**
 * Set the parameters of a node to Python literals.
 */
export interface DoChange {
  t: "do";
  n: number;
  act: "change";
  node: string;
  params: {
    [k: string]: string;
  };
  reason?: string;
}
/**
 * Let a worker finish its nodes and stop.
 */
export interface DoDrain {
  t: "do";
  n: number;
  act: "drain";
  worker: string;
}
/**
 * Settle a conflict of a draft with the choice of this index.
 */
export interface DoChoose {
  t: "do";
  n: number;
  act: "choose";
  draft: string;
  conflict: string;
  choice: number;
}
/**
 * The whole graph, as flat arrays with one entry for each node; `edges` has two node numbers for each edge.
 */
export interface GraphMessage {
  t: "graph";
  seq: number;
  head: GraphHead;
  names: string[];
  codes: number[];
  marks: number[];
  notes: string[];
  began: number[];
  seconds: number[];
  columns: number[];
  rows: number[];
  groups: string[];
  member: number[];
  edges: number[];
  dashed: number;
}
/**
 * The run that a graph shows. `open` counts its open proposals.
 */
export interface GraphHead {
  run: string;
  status: string;
  version: number;
  open: number;
}
/**
 * The nodes that have changed since the message before `seq`, each as number, code, began and seconds.
 */
export interface DeltaMessage {
  t: "delta";
  seq: number;
  head: GraphHead;
  nodes: [number, number, number, number][];
}
/**
 * The labels of nodes that have changed, and all stale nodes.
 */
export interface LabelsMessage {
  t: "labels";
  labels: {
    [k: string]: string;
  };
  stale: string[];
}
/**
 * The parts of the screen that have changed.
 */
export interface ShowMessage {
  t: "show";
  parts: ShownParts;
}
/**
 * The parts of a screen. The modules of views/model make their content.
 */
export interface ShownParts {
  me?: {
    [k: string]: unknown;
  };
  place?: {
    [k: string]: string;
  };
  nav?: {
    [k: string]: unknown;
  };
  notice?: string;
  run?: {
    [k: string]: unknown;
  };
  questions?: {
    [k: string]: unknown;
  }[];
  decisions?: {
    [k: string]: unknown;
  }[];
  node?: {
    [k: string]: unknown;
  } | null;
  more?: {
    [k: string]: unknown;
  };
  group?: {
    [k: string]: unknown;
  } | null;
  pane?: {
    [k: string]: unknown;
  };
  waves?: {
    [k: string]: unknown;
  };
  decide?: {
    [k: string]: unknown;
  };
  runs?: RunsPage;
  compare?: {
    [k: string]: unknown;
  };
  agents?: AgentsPage | NoRunYet;
  workers?: WorkersPage;
  drafts?: DraftsPage;
}
/**
 * All runs, the latest first.
 */
export interface RunsPage {
  rows: ListedRun[];
}
/**
 * A run on the page Runs. `facts` is null until its journal has been read.
 */
export interface ListedRun {
  id: string;
  status: "RUNNING" | "PAUSED" | "SUCCEEDED" | "FAILED" | "CANCELLED";
  word: string;
  orphaned: boolean;
  version: number;
  done: number;
  nodes: number;
  by: string;
  started: number;
  facts: RunFacts | null;
}
/**
 * What only a run's journal says. `seconds` is the time that it has run, without the time at rest.
 */
export interface RunFacts {
  objective: RunObjective | null;
  seconds: number;
  waits: RunWaits[];
}
/**
 * The name of a run's score, and its present value, which is empty if there is none.
 */
export interface RunObjective {
  name: string;
  value: string;
}
/**
 * Something of a run that waits or goes on.
 */
export interface RunWaits {
  text: string;
  tone: "" | "ok" | "warn" | "bad" | "dim";
  kind: "proposal" | "question" | "study" | "outdated";
}
/**
 * The members of the open run.
 */
export interface AgentsPage {
  run: string;
  agents: TableData;
}
/**
 * A table. The first cell of a row names it, and `numbers` are the heads of the columns that hold numbers.
 */
export interface TableData {
  heads: string[];
  rows: (string | TableCell)[][];
  numbers: string[];
}
/**
 * A cell with a `note` below its text, or with `details` that are folded away.
 */
export interface TableCell {
  text: string;
  tone: "" | "ok" | "warn" | "bad" | "dim";
  note?: TonedText;
  details?: TonedText[];
}
/**
 * A text, and how much attention it needs.
 */
export interface TonedText {
  text: string;
  tone: "" | "ok" | "warn" | "bad" | "dim";
}
/**
 * In place of a page that needs a run.
 */
export interface NoRunYet {
  none: true;
}
/**
 * The lab's workers and regions, the work of the open run by worker, and the workers that the viewer may drain.
 */
export interface WorkersPage {
  workers: TableData;
  run: string;
  work: TableData;
  regions: TableData;
  drain: string[];
}
/**
 * All drafts of a lab.
 */
export interface DraftsPage {
  drafts: (DraftContent | DraftFailure)[];
}
/**
 * A draft that can be read. `svg` is empty if its graph is too large to draw.
 */
export interface DraftContent {
  name: string;
  summary: string;
  conflicts: DraftConflict[];
  copies: TableData;
  svg: string;
  changes: TableData;
}
/**
 * An open conflict of a draft.
 */
export interface DraftConflict {
  id: string;
  title: string;
  kind: string;
  text: string;
  sides: ConflictSide[];
  choices: ConflictChoice[];
}
/**
 * What one author wants. `shown`: the draft has this side for now.
 */
export interface ConflictSide {
  by: string;
  text: string;
  shown: boolean;
  ago: string;
}
/**
 * A way to settle a conflict, with the diff of the node that it puts into the draft, if that differs.
 */
export interface ConflictChoice {
  label: string;
  diff: {
    [k: string]: unknown;
  } | null;
}
/**
 * A draft that cannot be read.
 */
export interface DraftFailure {
  name: string;
  error: string;
}
/**
 * The outcome of action `n`: a text for the user, which may be empty.
 */
export interface DoneMessage {
  t: "done";
  n: number;
  text: string;
}
/**
 * A screen is gone. If the widget has another one, that one says hello.
 */
export interface ThereMessage {
  t: "there";
}
