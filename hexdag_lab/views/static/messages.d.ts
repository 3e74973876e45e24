// Generated from views/model/messages.py by `make bundles`. Do not edit.

export type Message = ToServer | ToPage;
export type ToServer =
  | HelloMessage
  | GraphRequest
  | GoMessage
  | BoardRequest
  | ExperimentRequest
  | CellRequest
  | QuestionRequest
  | HistoryRequest
  | ReportRequest
  | ConversationRequest
  | DecidedCallsRequest
  | TableFileRequest
  | ReadingsRequest
  | PreviewRequest
  | ByeMessage
  | DoVote
  | DoVoteAll
  | DoTry
  | DoRewind
  | DoAnswer
  | DoEdit
  | DoAgain
  | DoAskAgain
  | DoWithdraw
  | DoRequestReview
  | DoLeaveOut
  | DoAnswerColumn
  | DoSteer
  | DoTell
  | DoSendNote
  | DoDecide
  | DoRemoveNote
  | DoRetry
  | DoCase
  | DoRetryListening
  | DoProposeRevert
  | DoRate
  | DoRerun
  | DoStale
  | DoRevert
  | DoSet
  | DoChange
  | DoAddStep
  | DoRemove
  | DoDrain
  | DoChoose
  | DoStopStudy
  | DoExtendStudy
  | DoStopExperiment
  | DoDiscardExperiment
  | DoWriteNote
  | DoFlagExperiment
  | DoUnflagExperiment
  | DoInviteAgent
  | DoProposeExperiment;
export type ToPage =
  | GraphMessage
  | DeltaMessage
  | LabelsMessage
  | SvgMessage
  | ShowMessage
  | BoardMessage
  | ConversationMessage
  | DoneMessage
  | ThereMessage;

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
  proposal?: string;
  as_svg?: boolean;
}
/**
 * Show something else. `past` is a moment in Unix seconds, or null for the present.
 */
export interface GoMessage {
  t: "go";
  page?: string;
  run?: string;
  file?: string;
  node?: string;
  group?: string[];
  tab?: string;
  items?: ItemQuery;
  health?: "" | "figures" | "cases";
  calls?: [string, number, string, boolean];
  conversation?: ConversationAsked;
  findings?: FindingsQuery | null;
  pane?: string;
  search?: string;
  past?: number | null;
  compared?: [number, number];
  sides?: [string, string];
  experiment?: string;
  best?: string;
  result_id?: string;
  proposal?: string;
  study?: string;
  adds_step?: boolean;
}
/**
 * What a user looks at in the table of a map.
 */
export interface ItemQuery {
  node: string;
  first?: number;
  opened?: number | null;
  search?: string;
  only?: string;
  since?: number;
  tool?: string;
  sort?: string;
  descending?: boolean;
  columns?: {
    [k: string]: boolean;
  };
  csv?: number;
}
/**
 * What a page wants to see.
 *
 * Attributes:
 *     run: Empty for the run of the screen.
 *     item: A position, or a key as text.
 *     call: The id of a proposed tool call or answer, in place of the run, the node and the item.
 *     version: An earlier one, for an item that has not run since.
 *     trial: The id of a rewind, to be shown beside the run's conversation.
 *     test: A proposal, in whose test `item` is a case. `pair` chooses one of its runs on each side.
 *     lanes_only: Whether `item` is a case, and only the lanes of all its stages are wanted.
 *     pages: Of a long conversation, how many pages are shown before its last one.
 *     whole: The ids of the turns that are not to be shortened.
 */
export interface ConversationAsked {
  run?: string;
  node?: string;
  item?: number | string | null;
  call?: string;
  version?: number;
  trial?: string;
  test?: string;
  pair?: number;
  lanes_only?: boolean;
  pages?: number;
  whole?: string[];
}
/**
 * What the reader has opened. It names nodes and not groups, because a new version may regroup the tasks.
 */
export interface FindingsQuery {
  pages?: number;
  open?: string[];
  unfolded?: {
    [k: string]: number;
  };
  decisions?: number;
  search?: string;
}
/**
 * A board is new or has missed a message, and needs its whole study. In a workbench it names the study.
 */
export interface BoardRequest {
  t: "board";
  study?: string;
}
/**
 * A board shows this experiment, with its diff against its parent or the baseline.
 */
export interface ExperimentRequest {
  t: "experiment";
  id: string;
  against_baseline?: boolean;
}
/**
 * A button of the cell of a check or a search: stop a study that is being opened, open the next, or write files.
 *
 * "merge" asks for the approved edits as they apply to `cells`, the code cells in the editor.
 * "fix" proposes the fixes of the report's `findings`. "search_again" may wait for the user, and "search" does not.
 * "compare" runs the base without a sandbox. "add_features" opens a search whose agents may change the inputs.
 */
export interface CellRequest {
  t: "cell";
  n: number;
  ask:
    "stop" | "search" | "search_again" | "add_features" | "check_again" | "compare" | "fix" | "pull" | "undo" | "merge";
  proposal?: string;
  findings?: number[];
  unconfined?: boolean;
  cells?: string[];
}
/**
 * A button of a question's cell. "take" has the notebook's `cells`, or none if the page cannot reach them.
 */
export interface QuestionRequest {
  t: "question";
  n: number;
  ask: "tries" | "spend" | "take";
  cells?: EditorCell[];
}
/**
 * A code cell as it is in the editor. `position` counts all cells, from 1.
 */
export interface EditorCell {
  text: string;
  position: number;
  is_own: boolean;
}
/**
 * A history shows the diff of a version, or its viewer restores or accepts one.
 *
 * `base` defaults to the version before. Against 0, all code is new.
 */
export interface HistoryRequest {
  t: "history";
  n: number;
  ask: "diff" | "restore" | "accept";
  file: string;
  version: number;
  base?: number;
  cells?: string[];
}
/**
 * Asks for the open run's report, as this viewer may see it. The file is the text of an `ok` answer.
 */
export interface ReportRequest {
  t: "report";
  n: number;
}
/**
 * Open a conversation under a `key` of the page, or ask for more of it. Null closes it.
 */
export interface ConversationRequest {
  t: "conversation";
  key: string;
  asked: ConversationAsked | null;
}
/**
 * Ask for a page of the tool calls of a run that were decided.
 */
export interface DecidedCallsRequest {
  t: "decided_calls";
  n: number;
  run: string;
  first: number;
}
/**
 * Ask for the whole of a table in a finding.
 */
export interface TableFileRequest {
  t: "table_file";
  n: number;
  address: TableAddress;
}
/**
 * Names a table in the result of a node, or of a proposed answer.
 */
export interface TableAddress {
  run: string;
  node: string;
  proposal: string;
  fence: number;
  name: string;
  number: number;
}
/**
 * A page needs the other readings of a `node`, or the preview of a `proposal`. They arrive with what it shows.
 */
export interface ReadingsRequest {
  t: "readings";
  n: number;
  run: string;
  node?: string;
  proposal?: string;
}
/**
 * Ask what a decision would move, as far as that is known. The page asks again until the preview is over.
 */
export interface PreviewRequest {
  t: "preview";
  n: number;
  run: string;
  node: string;
  name: string;
  option: string;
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
 * With `renew`, the proposal has expired, and the ballot is cast on its renewal. A request for changes may name
 * the `nodes` that it is about.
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
  nodes?: string[];
}
/**
 * Vote on calls of tools, or on additions from the catalog, each given as its id and the state that was seen.
 */
export interface DoVoteAll {
  t: "do";
  n: number;
  act: "vote_all";
  proposals: [string, string][];
  choice?: "approve" | "reject" | "request_changes" | "abstain" | "it was done";
  reason?: string;
  edits?: {
    [k: string]: string;
  };
  for_all?: boolean;
}
/**
 * Run the proposed nodes once before the vote. With `cases`, test a queue's proposal on past cases.
 */
export interface DoTry {
  t: "do";
  n: number;
  act: "try";
  proposal: string;
  cases?: number;
  seen?: string;
}
/**
 * Rewind a node or an item to the step with this id, perhaps with another result. The answer is the trial's id.
 */
export interface DoRewind {
  t: "do";
  n: number;
  act: "rewind";
  run: string;
  node: string;
  item: string | null;
  step: string;
  result?: string;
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
  result?: string;
  others?: [string, number][];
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
 * Ask the agents again that have failed to review an answer.
 */
export interface DoAskAgain {
  t: "do";
  n: number;
  act: "ask_again";
  proposal: string;
}
/**
 * Withdraw one's own proposal.
 */
export interface DoWithdraw {
  t: "do";
  n: number;
  act: "withdraw";
  proposal: string;
  reason?: string;
}
/**
 * Add a person to a proposal's run. The answer is the address at which that person can vote.
 */
export interface DoRequestReview {
  t: "do";
  n: number;
  act: "request_review";
  proposal: string;
  name: string;
}
/**
 * Replace a proposal by one without some of its parts, which count from 1.
 */
export interface DoLeaveOut {
  t: "do";
  n: number;
  act: "leave_out";
  proposal: string;
  parts: number[];
}
/**
 * Say whether a column is known at the time of a prediction.
 */
export interface DoAnswerColumn {
  t: "do";
  n: number;
  act: "answer_column";
  proposal: string;
  column: string;
  is_known: boolean;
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
 * Send an agent a message.
 */
export interface DoTell {
  t: "do";
  n: number;
  act: "tell";
  agent: string;
  text: string;
}
/**
 * Propose a note for a node. With `remember`, it also becomes one of the team's rules.
 */
export interface DoSendNote {
  t: "do";
  n: number;
  act: "send_note";
  node: string;
  text: string;
  remember?: boolean;
}
/**
 * Propose an option for an assumption, in all answers or `only` in one. Null makes that one follow the others.
 */
export interface DoDecide {
  t: "do";
  n: number;
  act: "decide";
  name: string;
  option: string | null;
  only?: string;
}
/**
 * Propose to remove the note with this text.
 */
export interface DoRemoveNote {
  t: "do";
  n: number;
  act: "remove_note";
  node: string;
  text: string;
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
 * Retry or cancel one case of a queue.
 */
export interface DoCase {
  t: "do";
  n: number;
  act: "case";
  verb: "retry" | "cancel";
  key: string;
}
/**
 * From the card of an applied change, move the cases that listen on older versions to the newest.
 */
export interface DoRetryListening {
  t: "do";
  n: number;
  act: "retry_listening";
  proposal: string;
}
/**
 * Propose to take back the change of a queue that is "worse".
 */
export interface DoProposeRevert {
  t: "do";
  n: number;
  act: "propose_revert";
  proposal: string;
}
/**
 * Rate a case. `texts` correct the fields of `part`, and null strikes it out. What is left out stays as it is.
 */
export interface DoRate {
  t: "do";
  n: number;
  act: "rate";
  key: string;
  value: "good" | "bad" | null;
  note?: string;
  part?: string;
  texts?: {
    [k: string]: string;
  } | null;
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
 * Propose a node, `after` some nodes and `before` others. `inputs` names each input's source.
 *
 * The node is an `operation` of the catalog, or a task for an `agent`, whose parameters are `task` and `title`.
 */
export interface DoAddStep {
  t: "do";
  n: number;
  act: "add_step";
  operation?: string;
  agent?: string;
  params?: {
    [k: string]: string;
  };
  inputs?: {
    [k: string]: string;
  };
  after?: string[];
  before?: string[];
  reason?: string;
}
/**
 * Propose to remove a node, and the `others` that cannot run without it.
 */
export interface DoRemove {
  t: "do";
  n: number;
  act: "remove";
  node: string;
  others?: string[];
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
 * End a study without a proposal.
 */
export interface DoStopStudy {
  t: "do";
  n: number;
  act: "stop_study";
  study: string;
}
/**
 * Propose to add to the limits of a study.
 */
export interface DoExtendStudy {
  t: "do";
  n: number;
  act: "extend_study";
  study: string;
  experiments: number;
  seconds: number;
  cost?: number;
}
/**
 * Stop a running experiment.
 */
export interface DoStopExperiment {
  t: "do";
  n: number;
  act: "stop_experiment";
  study: string;
  experiment: string;
}
/**
 * Strike out an experiment.
 */
export interface DoDiscardExperiment {
  t: "do";
  n: number;
  act: "discard_experiment";
  study: string;
  experiment: string;
}
/**
 * Leave a note in a study.
 */
export interface DoWriteNote {
  t: "do";
  n: number;
  act: "write_note";
  study: string;
  text: string;
}
/**
 * Object to an experiment.
 */
export interface DoFlagExperiment {
  t: "do";
  n: number;
  act: "flag_experiment";
  study: string;
  experiment: string;
  reason: string;
}
/**
 * Take back a flag, or overrule all flags.
 */
export interface DoUnflagExperiment {
  t: "do";
  n: number;
  act: "unflag_experiment";
  study: string;
  experiment: string;
}
/**
 * Invite a member of the lab into a study.
 */
export interface DoInviteAgent {
  t: "do";
  n: number;
  act: "invite_agent";
  study: string;
  agent: string;
}
/**
 * End a study, and propose one of its experiments.
 */
export interface DoProposeExperiment {
  t: "do";
  n: number;
  act: "propose_experiment";
  study: string;
  experiment: string;
}
/**
 * The whole graph.
 */
export interface GraphMessage {
  names: string[];
  titles: [number, string][];
  codes: number[];
  marks: number[];
  notes: string[];
  columns: number[];
  waves: [number, number][];
  boxes: Box[];
  edges: number[];
  links: [number, number, number][];
  letters: [number, string][];
  clashes: BoxHead[];
  t: "graph";
  seq: number;
  head: GraphHead;
  seconds: number[];
  items?: [number, number, number, number | null][];
}
/**
 * Nodes that stand together. Without a head it has no frame, and is one chip or one table.
 */
export interface Box {
  key: string;
  chips: Chip[];
  table?: BoxTable;
  head?: BoxHead;
}
/**
 * One node, or a stack of several.
 */
export interface Chip {
  nodes: number[];
  label?: string;
  byline?: string;
  changed?: string;
}
/**
 * Branches that differ in one parameter. Its values are the rows, and the operations are the columns.
 */
export interface BoxTable {
  parameter: string;
  rows: string[];
  columns: string[];
  waves: number[];
  cells: number[][];
}
/**
 * The first line of a box.
 */
export interface BoxHead {
  title: string;
  by: string;
  version: number;
  letter?: string;
  proposal?: string;
  changed?: string;
  all_changed?: string;
}
/**
 * The run that a graph shows.
 */
export interface GraphHead {
  run: string;
  version: number;
  held?: {
    [k: string]: string;
  };
  stages?: {
    [k: string]: string[];
  };
}
/**
 * The nodes that have changed since the message before `seq`, each as number, code and seconds.
 */
export interface DeltaMessage {
  t: "delta";
  seq: number;
  head: GraphHead;
  nodes: [number, number, number][];
  items?: [number, number, number, number | null][];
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
  metrics?: {
    [k: string]: string;
  };
  calls?: {
    [k: string]: [string, string];
  };
}
/**
 * The graph as a file to save.
 */
export interface SvgMessage {
  t: "svg";
  name: string;
  svg: string;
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
  sign_out?: string;
  is_signed_out?: boolean;
  saved_votes?: string[];
  run?: {
    [k: string]: unknown;
  };
  members?: MemberData[];
  step_choices?: StepChoices;
  is_orphaned?: boolean;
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
  discussion?: DiscussionData | null;
  final_results?: {
    [k: string]: unknown;
  }[];
  findings?: FindingsPage | null;
  findings_rows?: {
    [k: string]: FindingsRow | null;
  };
  open_findings?: {
    [k: string]: NodeFinding | null;
  };
  findings_decisions?: ListedDecisions;
  findings_search?: FindingsSearch;
  item_table?: ItemTablePage | null;
  opened_item?: OpenedItem | null;
  items_csv?: ItemsCsv | null;
  health?: HealthPage | null;
  trial?: TrialData;
  calls?: CallPages;
  call_texts?: {
    [k: string]: CallTextData;
  };
  calls_under_way?: CallsUnderWay;
  conversation?: ConversationAsked;
  group?: {
    [k: string]: unknown;
  } | null;
  pane?: {
    [k: string]: unknown;
  };
  result_id?: string;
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
  review?: ReviewData;
  studies?: StudiesData;
  study_cell?: StudyCellData;
  question_cell?: QuestionCellData | null;
  file_history?: FileHistoryData;
  file_waves?: FileWavesData;
  file_page?: FilePageData;
}
/**
 * A member in the line of the team. `since` is when its present work began, if that is known.
 */
export interface MemberData {
  name: string;
  is_person: boolean;
  state: "working" | "waiting" | "idle";
  text: string;
  since: number | null;
}
/**
 * What the form *Add a node* offers. `takers` are the agents that take tasks, each with what it does.
 */
export interface StepChoices {
  operations: OperationData[];
  takers: {
    [k: string]: string;
  };
  nodes: string[];
}
/**
 * An operation of the catalog. `params` has the default of each parameter, and `inputs` take results of nodes.
 */
export interface OperationData {
  name: string;
  doc: string;
  params: {
    [k: string]: string;
  };
  inputs: string[];
}
/**
 * The latest posts, after `earlier` ones. The viewer may write to the agents in `to`.
 */
export interface DiscussionData {
  posts: PostData[];
  earlier: number;
  thinking: string[];
  to: string[];
  unfinished: {
    [k: string]: string[];
  };
  note_risks: {
    [k: string]: string[];
  };
}
/**
 * One entry of the thread: `by` `did` something, and has said `text`, which is Markdown.
 */
export interface PostData {
  key: string;
  at: number;
  by: string;
  is_person: boolean;
  is_review: boolean;
  did: string;
  tone: string;
  text: string;
  revision: RevisionData | null;
}
/**
 * What a proposal changes, compared with `since`: the revision before it, or the version that it was made on.
 */
export interface RevisionData {
  proposal: string;
  since: string;
  changes: string[];
  picture: GraphPicture | null;
}
/**
 * Each node is in exactly one chip or cell. A box stands below the boxes before it, where they share a wave.
 */
export interface GraphPicture {
  names: string[];
  titles: [number, string][];
  codes: number[];
  marks: number[];
  notes: string[];
  columns: number[];
  waves: [number, number][];
  boxes: Box[];
  edges: number[];
  links: [number, number, number][];
  letters: [number, string][];
  clashes: BoxHead[];
}
/**
 * The order of the rows. It does not change with a task's progress.
 */
export interface FindingsPage {
  final: string[];
  groups: ListedTasks[];
  more: number;
}
/**
 * A task, or a group with those of its tasks that are listed. A group's line has the key "group " + `first`.
 */
export interface ListedTasks {
  first: string;
  size: number;
  nodes: string[];
}
/**
 * The `FindingLine` of a task, or the like for a group.
 */
export interface FindingsRow {
  title: string;
  agent: string;
  state: "waiting" | "working" | "proposed" | "done" | "failed" | "skipped";
  text: string;
  mark?: string;
  began?: number;
  awaits_decision?: boolean;
  found?: [string, string][];
}
/**
 * A whole finding.
 */
export interface NodeFinding {
  node: string;
  title: string;
  agent: string;
  state: "waiting" | "working" | "proposed" | "done" | "failed" | "skipped";
  text: string;
  mark: string;
  run: string;
  question: string;
  notes: FindingNote[];
  words: string;
  unsupported: string[];
  result: ResultPart[];
  assumptions: AssumptionBox | null;
  code: string;
  byline: string[];
  is_checked: boolean;
  remarks: string[];
  cautions: string[];
  reviews: FindingReview[];
  sent_back: number;
  revision: AnswerRevision | null;
  tries: number;
  steps: number;
  cost: string;
  version: number;
  proposal: string;
  began: number | null;
  stale_words: StaleWords | null;
  earlier: EarlierAnswer | null;
  error: string;
  repair: string;
  takes_notes: boolean;
  rules_file: string;
  is_hidden: boolean;
}
export interface FindingNote {
  by: string;
  text: string;
  is_older?: true;
}
/**
 * A text, a number, a table or a picture. A result is a list of them. A "remark" is the lab's own sentence.
 */
export interface ResultPart {
  kind: "markdown" | "text" | "number" | "table" | "picture" | "chart" | "remark";
  name: string;
  text: string;
  has_heading?: false;
  table?: ResultTable;
  address?: TableAddress;
  picture?: string;
  chart?: unknown;
  change?: string;
  earlier?: string;
}
/**
 * The beginning of a table, with its cells as people read them.
 */
export interface ResultTable {
  heads: string[];
  labels: number;
  numeric: boolean[];
  rows: string[][];
  is_cut: boolean;
  csv?: string;
  was?: [number, number, string][];
  new_rows?: number[];
}
export interface AssumptionBox {
  all: ShownAssumption[];
  fold: string;
  is_due: boolean;
  may_decide: boolean;
  result_id: string;
}
export interface ShownAssumption {
  name: string;
  question: string;
  option: string;
  standing: string;
  is_own: boolean;
  others: ShownReading[];
  remark: string;
  is_folded: boolean;
}
/**
 * Another option of an assumption, and what the answer gives with it.
 */
export interface ShownReading {
  option: string;
  state: "missing" | "pending" | "same" | "changed" | "failed";
  text: string;
  then: string;
}
/**
 * A ballot on an answer.
 */
export interface FindingReview {
  voter: string;
  verdict: string;
  basis: string;
  reason: string;
  is_yes: boolean;
  checks: ShownStep[];
}
/**
 * A try, or another call of a tool.
 */
export interface ShownStep {
  title: string;
  number: number;
  about: string;
  code: string;
  arguments: [string, string][];
  output: string;
  value: string;
  error: string;
  plots: string[];
}
/**
 * What an approved answer has changed since the one that was sent back.
 */
export interface AnswerRevision {
  since: string;
  summary: string;
  result: ResultPart[];
  code: string[];
}
/**
 * Says that the words were not written for the present result.
 */
export interface StaleWords {
  headline: string;
  change: string;
  earlier: ResultPart[];
  note: string;
}
/**
 * The answer that a note has put aside. Screens keep it until there is a new one.
 */
export interface EarlierAnswer {
  headline: string;
  finding: NodeFinding;
}
export interface ListedDecisions {
  total: number;
  noes: number;
  listed: PersonDecision[];
}
/**
 * A person's vote, in the parts of a sentence: marie rejected `publish` in Edition Dutch: "Old prices".
 */
export interface PersonDecision {
  proposal: string;
  at: number;
  by: string;
  verb: string;
  is_no: boolean;
  tool: string;
  subject: string;
  reason: string;
}
/**
 * The hits so far for `text`.
 */
export interface FindingsSearch {
  text: string;
  results: number;
  found: number;
  hits: SearchHit[];
  partly: number;
  is_done: boolean;
}
export interface SearchHit {
  node: string;
  title: string;
  agent: string;
  state: "waiting" | "working" | "proposed" | "done" | "failed" | "skipped";
  mark: string;
  snippet: [string, string, string];
}
/**
 * `total` counts the items that match the query. `states` and `tools` count all items.
 */
export interface ItemTablePage {
  run: string;
  query: ItemQuery;
  first: number;
  size: number;
  total: number;
  columns: ItemColumn[];
  rows: ItemTableRow[];
  states: {
    [k: string]: number;
  };
  tools: {
    [k: string]: number;
  };
  changed: ChangedSince | null;
  actions: ChangedActions | null;
  filters: {
    [k: string]: string;
  };
  dry_run: string;
  notes: string[];
  is_queue?: boolean;
}
/**
 * `id` is its name in `.to_pandas()`, such as "result.total".
 */
export interface ItemColumn {
  id: string;
  head: string;
  part: "change" | "item" | "result" | "steps" | "review";
  is_number: boolean;
  is_shown: boolean;
  empty?: number;
}
/**
 * `cells` has the beginnings of its values by column, and `before` what the changed ones were.
 */
export interface ItemTableRow {
  position: number;
  key: string;
  state: string;
  error: string;
  cells: {
    [k: string]: string;
  };
  before: {
    [k: string]: string;
  };
  old_version: number | null;
  added_at?: number;
}
/**
 * A long map has no `count` until the user asks for its changes.
 */
export interface ChangedSince {
  version: number;
  versions: number[];
  count: number | null;
  summary: string;
}
/**
 * Those of a node. `gaps` say what was not compared, and `more` counts the changes that are not listed.
 */
export interface ChangedActions {
  node: string;
  since: string;
  headline: string;
  details: string[];
  gaps: string[];
  rows: ChangedAction[];
  more: number;
}
/**
 * `key` is that of its item, and `fields` are its arguments.
 */
export interface ChangedAction {
  key: string;
  tool: string;
  change: "added" | "dropped" | "changed" | "text";
  fields: ItemField[];
}
/**
 * `name` is empty for a value without fields. `before` is null unless it has changed.
 */
export interface ItemField {
  name: string;
  text: string;
  before: string | null;
}
export interface OpenedItem {
  position: number;
  key: string;
  state: string;
  item: ItemField[];
  result: ItemField[];
  failure: ItemFailure | null;
  has_steps: boolean;
  old: OldItem | null;
  actions: ChangedAction[];
  warnings: string[];
  case?: OpenedCase;
}
export interface ItemFailure {
  error: string;
  trace: string;
}
/**
 * Where an item's result is from, while it has yet to end in this version.
 */
export interface OldItem {
  version: number;
  position: number;
  has_conversation: boolean;
}
/**
 * `key` is exact, for requests. `place` says whom it waits behind, or who has received it.
 *
 * `may_steer` says whether the viewer may retry or cancel it.
 */
export interface OpenedCase {
  key: string;
  cost: string;
  stages: CaseStage[];
  rating: CaseRatingData;
  checks: CaseCheckLine[];
  place: string;
  is_received: boolean;
  can_retry: boolean;
  may_steer: boolean;
  may_rate: boolean;
  thread: GroupThread | null;
}
/**
 * One case in one stage. `warning` is an error after which it went on.
 */
export interface CaseStage {
  name: string;
  state: string;
  result: ItemField[];
  warning: string;
  has_steps: boolean;
}
/**
 * If `is_offered`, the note and the corrections are those of an approver, and nobody has rated the case.
 */
export interface CaseRatingData {
  value: "good" | "bad" | null;
  note: string;
  by: string;
  is_offered: boolean;
  parts: RatedPartData[];
}
/**
 * A call of `tool`, or else the result of `stage`. A call that has not run has no stage.
 */
export interface RatedPartData {
  id: string;
  stage: string;
  tool: string;
  is_struck: boolean;
  fields: RatedField[];
}
/**
 * `expected` is null unless the rating names this field.
 */
export interface RatedField {
  name: string;
  text: string;
  expected: string | null;
  is_editable: boolean;
}
export interface CaseCheckLine {
  text: string;
  passed: boolean | null;
}
/**
 * If `is_cut`, the group has more than these entries.
 */
export interface GroupThread {
  group: string;
  entries: ThreadEntry[];
  is_cut: boolean;
}
/**
 * `key` and `position` are those of its case. `until` is the deadline of one that listens.
 */
export interface ThreadEntry {
  kind: "message" | "action" | "wait" | "listening" | "end";
  at: number;
  key: string;
  position: number;
  stage: string;
  text: string;
  note: string;
  needs_attention: boolean;
  until: number | null;
}
/**
 * Answers `ItemQuery.csv`. Without a `text`, `remark` says why.
 */
export interface ItemsCsv {
  number: number;
  name: string;
  text: string;
  remark: string;
}
/**
 * The latest days, the oldest first; and the latest versions, the newest first. `older` counts the other ones.
 */
export interface HealthPage {
  run: string;
  worse: WorseBanner | null;
  failing_tools: string[];
  days: HealthDay[];
  versions: HealthVersion[];
  older: number;
}
/**
 * The verdict on the newest version. The second part of `headline` counts the cases of the filter `only`.
 */
export interface WorseBanner {
  proposal: string;
  headline: [string, string, string];
  only: string;
  details: string[];
  can_revert: boolean;
}
/**
 * `versions` are those that began on that day. `is_worse` says whether one with that verdict was the newest.
 */
export interface HealthDay {
  period: string;
  counts: {
    [k: string]: number;
  };
  cost: number;
  seconds: number;
  waited: number;
  versions: number[];
  is_worse: boolean;
}
/**
 * `verdict` is empty if nobody has watched its change, and `comparison` has the figures behind it.
 */
export interface HealthVersion {
  period: string;
  counts: {
    [k: string]: number;
  };
  cost: number;
  seconds: number;
  waited: number;
  reason: string;
  verdict: string;
  comparison: string;
}
export interface TrialData {
  title: string;
  maps: ChangedItems[];
}
/**
 * A map in a comparison. `more` counts the changed items that are not listed.
 */
export interface ChangedItems {
  node: string;
  summary: string;
  rows: ChangedItemRow[];
  more: number;
}
export interface ChangedItemRow {
  key: string;
  item: string;
  fields: ItemField[];
}
/**
 * The lists on a screen: those of the whole run and of the selected node.
 */
export interface CallPages {
  run?: CallPage;
  node?: CallPage;
}
/**
 * A page of a list of calls. `advice` sets an unknown price, and `opened` is the id of a call, or empty.
 */
export interface CallPage {
  name: string;
  summary: string;
  advice: string;
  failed: number;
  only_failed: boolean;
  first: number;
  size: number;
  total: number;
  opened: string;
  rows: CallRow[];
}
/**
 * The figures of a call. `fault` says why it has no answer, and `excerpt` is the beginning of one.
 */
export interface CallRow {
  id: string;
  caller: string;
  model: string;
  version: number;
  tokens: string;
  money: string;
  seconds: number;
  fault: string;
  is_cut: boolean;
  excerpt: string;
}
/**
 * What an opened call has asked and got. `why_none` says why that is not shown.
 */
export interface CallTextData {
  why_none: string;
  messages: MessageData[];
  answer: string;
  tools: MessageData[];
  more_tools: number;
  error: string;
}
/**
 * A message with its role, or the arguments of a tool with its name.
 */
export interface MessageData {
  role: string;
  text: string;
}
/**
 * How many calls have been sent and have not ended, and what some of them have streamed.
 */
export interface CallsUnderWay {
  count: number;
  answers: StreamedAnswer[];
}
/**
 * The end of an answer that is still coming.
 */
export interface StreamedAnswer {
  id: string;
  caller: string;
  text: string;
}
/**
 * All files, and the runs that belong to none, the latest first.
 */
export interface RunsPage {
  files: ListedFile[];
  rows: ListedRun[];
}
/**
 * A file on the page Runs, with all its runs. `scored` is its latest version that has a score.
 */
export interface ListedFile {
  file: string;
  latest: FileVersionRow;
  scored: FileVersionRow | null;
  waits: RunWaits[];
}
/**
 * A version of a file. `outcome` says what has become of it, and `why` has the sentences below its verdict.
 */
export interface FileVersionRow {
  number: number;
  at: number;
  by: string;
  title: string;
  score: PlottedScore | null;
  verdict: "" | "better" | "worse" | "unclear" | "unchecked";
  outcome: string;
  is_rejected: boolean;
  why: string[];
}
/**
 * The test score of a version.
 *
 * `test_rows` identifies its rows, if they are known. `follows` is the earlier version that a plot joins it with.
 * `is_of_other_rows`: the latest check has scored other rows.
 */
export interface PlottedScore {
  metric: string;
  best: "min" | "max" | null;
  value: number;
  text: string;
  is_untrue: boolean;
  is_of_other_rows: boolean;
  test_rows: string;
  follows: number | null;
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
 * A run on the page Runs. `facts` is null until its journal has been read.
 */
export interface ListedRun {
  id: string;
  status: "RUNNING" | "PAUSED" | "SUCCEEDED" | "FAILED" | "CANCELLED";
  word: string;
  orphaned: boolean;
  is_goal_unmet: boolean;
  version: number;
  nodes: number;
  by: string;
  started: number;
  facts: RunFacts | null;
}
/**
 * What only a run's journal says. `seconds` is the time that it has run, without the time at rest.
 */
export interface RunFacts {
  goal: string;
  objective: RunObjective | null;
  seconds: number;
  waits: RunWaits[];
  done: number;
  cases: string;
  cost: string;
  inputs: string;
}
/**
 * The name of a run's score, and its present value, which is empty if there is none.
 */
export interface RunObjective {
  name: string;
  value: string;
}
/**
 * The members of the open run, and the trust that agents have earned for each tool in all runs.
 */
export interface AgentsPage {
  run: string;
  agents: TableData;
  tools: TableData;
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
 * What a page gets instead of its data while the lab has no run.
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
  picture: GraphPicture | null;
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
  diff: DiffData | null;
}
/**
 * Steps in words, the lines of a unified diff for the rest, and a sentence for each part that it cannot show.
 *
 * `source` is null, and `steps` empty, if the page has already received both under `source_key`.
 */
export interface DiffData {
  source: string[] | null;
  source_key: string;
  unseen: string[];
  steps?: WordedStepData[];
}
/**
 * A node that a change adds, changes or removes. `operation` names its function, and `doc` says what that does.
 */
export interface WordedStepData {
  sign: "+" | "~" | "-";
  name: string;
  operation: string;
  doc: string;
  settings: SettingData[];
  has_code: boolean;
  agent?: string;
  title?: string;
}
/**
 * A parameter, an input or an option of a step, or the text of a task or a note.
 *
 * Without a `value`, the change takes it away.
 */
export interface SettingData {
  kind: "parameter" | "input" | "option" | "text";
  name: string;
  value: string;
  old_value: string;
}
/**
 * A draft that cannot be read.
 */
export interface DraftFailure {
  name: string;
  error: string;
}
/**
 * The page *Review*. Without a card, `error` says why. `next` is a proposal that has taken its place.
 *
 * `markdown` is the text of a pull request, before and after the card's `source`. Without a second part, the first is
 * whole. `colleague` is the viewer's name, unless the viewer owns the run. `pull` is the command that writes
 * the applied change into the owner's file, if there is one.
 */
export interface ReviewData {
  card: CardData | null;
  error: string;
  base: number;
  steps: StepData[];
  notes: NoteData[];
  thread: RemarkData[];
  rivals: RivalData[];
  picture: GraphPicture | null;
  next: string;
  markdown: [string, string];
  may_request_review: boolean;
  choices?: ChoicesData | null;
  colleague: string;
  pull?: string;
}
/**
 * A proposal as one viewer may see it. Times are in unix seconds, and no text is markup.
 *
 * `waits` says who is needed ("Waits for you"), and `progress` is the rest of `tally`. `handover` says which of a
 * study's results an approval takes over. Only a `live` card has buttons. `file` is the notebook or script that it
 * changes, if its study is of one. `cannot_read` names that study's agents if none of them reads a request.
 */
export interface CardData {
  source: string[] | null;
  source_key: string;
  unseen: string[];
  steps?: WordedStepData[];
  id: string;
  title: string;
  kind: string;
  state: string;
  alerts: Alert[];
  can_revert: boolean;
  reason: string;
  deadline: number | null;
  settles: string;
  changes: string[];
  objective: ObjectiveData | null;
  effect: string;
  estimate: string;
  outlook: string;
  checks: CheckData[];
  votes: string[];
  tally: string;
  standing: string[];
  thread: string[];
  since: string[];
  steps_since: WordedStepData[];
  run: string;
  run_label: string;
  letter: string;
  summary: string;
  is_drawn_whole: boolean;
  remarks: StepRemarkData[];
  heading: string;
  action: string;
  relations?: string[];
  is_suspended?: boolean;
  by: string;
  at: number;
  why: string;
  risk: string;
  risk_why: string;
  evidence: EvidenceData | null;
  handover: string;
  file: string;
  cannot_read: string;
  terms: TermsData | null;
  facts: FactData[];
  lost: LostWork | null;
  routine: boolean;
  renewable: boolean;
  added: ParameterTable | null;
  ballots: BallotData[];
  advice: BallotData[];
  progress: string;
  waits: string;
  share: ShareData | null;
  vote?: VoteData | null;
  is_own?: boolean;
  whole: string;
  seen: string;
  in_reply_to: string;
  rivals: string[];
  may_vote: boolean;
  may_decide: boolean;
  is_due?: boolean;
  comes_first?: boolean;
  barred: string;
  needs_you: boolean;
  has_voted: boolean;
  needs: string[];
  decided_at: number | null;
  decided_by: string;
  version: number | null;
  runs: string[];
  tried: boolean;
  editable: boolean;
  is_of_queue?: boolean;
  goal?: string;
  no_revision?: string;
  test?: CaseReport | null;
  offers?: OfferData[];
  trial?: TriedData | null;
  answer?: AnswerFacts;
  finding?: NodeFinding;
  has_moves?: boolean;
  moves?: ShownDecision | null;
  fix?: FixData | null;
  calls?: ToolCallsData;
  live?: boolean;
  receipt?: string;
  picture?: GraphPicture | null;
}
/**
 * A headline with its details, as plain text.
 *
 * Code and tests go by `kind`, such as "approvals", and never by the wording. `cases` has further details that
 * name a queue's cases. The outline puts them first among the `details` for people; agents do not get them.
 */
export interface Alert {
  kind: string;
  tone: "warn" | "bad";
  headline: string;
  details: string[];
  cases?: string[];
}
/**
 * How a proposal touches the run's objective.
 */
export interface ObjectiveData {
  text: string;
  warns: boolean;
}
/**
 * A check before the vote.
 */
export interface CheckData {
  ok: boolean;
  text: string;
}
/**
 * A request for changes to some nodes. It `is_own` if it is the viewer's ballot on this very revision.
 */
export interface StepRemarkData {
  by: string;
  text: string;
  nodes: string[];
  is_own: boolean;
}
/**
 * What a study has measured. Its `card` is in sight, and `basis` says what the verdict rests on.
 *
 * What got much worse is among the `findings`, and not in `side_effects`.
 */
export interface EvidenceData {
  study: string;
  experiment: string;
  best: "min" | "max";
  objective: ScoreChange;
  tried: number;
  is_best: boolean;
  holdout: ScoreChange | null;
  interval: [number, number] | null;
  verdict: "better" | "worse" | "unclear" | "unchecked";
  card: VerdictCardData;
  findings: FindingData[];
  confidence: string;
  interval_text: [string, string] | null;
  basis: string[];
  side_effects: SideEffect[];
}
/**
 * A score of the baseline and of the proposed experiment.
 */
export interface ScoreChange {
  before_text: string;
  after_text: string;
  share: string;
  tone: "" | "ok" | "warn" | "bad" | "dim";
  name: string;
  before: number;
  after: number;
  best: "min" | "max";
}
/**
 * The evidence of an edit, a proposal or two versions of a graph. `answer` is empty if the verdict says it all.
 *
 * `against` names both versions, `title` the score, and `caption` its rows.
 */
export interface VerdictCardData {
  answer: string;
  tone: "" | "ok" | "warn" | "bad" | "dim";
  against: string;
  verdict: "" | "better" | "worse" | "unclear" | "unchecked";
  title: string;
  scores: ShownScores | null;
  caption: string;
  picture: IntervalPicture | null;
  notes: string[];
  changes: ChangedLines | null;
  passes?: PassData;
}
/**
 * Two scores as text, with their difference in percent. Only a confirmed gain has the tone "ok".
 */
export interface ShownScores {
  before_text: string;
  after_text: string;
  share: string;
  tone: "" | "ok" | "warn" | "bad" | "dim";
}
/**
 * Intervals on one axis. `zero` is the place of no change, and `left` and `right` name its sides.
 */
export interface IntervalPicture {
  zero: number;
  left: string;
  right: string;
  rows: IntervalRow[];
}
/**
 * The interval of a change, and its `point` estimate. Places on the axis run from 0 to 1.
 */
export interface IntervalRow {
  label: string;
  start: number;
  point: number;
  end: number;
  text: string;
  level: string;
  tone: "" | "ok" | "warn" | "bad" | "dim";
}
/**
 * The first lines of a change, and the number of the others.
 */
export interface ChangedLines {
  lines: ChangedLine[];
  more: number;
}
/**
 * An added or removed line, as `text` and in `words`. A long one lacks some of what is unchanged.
 *
 * `place` names its cell or file, unless the line above has the same.
 */
export interface ChangedLine {
  is_added: boolean;
  text: string;
  words: LineStretch[];
  place: string;
}
/**
 * Some words of a line. They are changed if the other side of the diff lacks them.
 */
export interface LineStretch {
  text: string;
  is_changed: boolean;
}
/**
 * What the card of code that calls a model has besides. `lead` completes the answer, and stands above the rows.
 */
export interface PassData {
  cost: string;
  lead: string;
  rows: ChangedRowsData | null;
  price_advice: string;
}
/**
 * What a change of a prompt has done to the rows. Only a live screen gets `rows`; the others show `numbers`.
 *
 * `limits` say that the rows are few, or that some are left out. `rest` tells of those that are not in `rows`.
 */
export interface ChangedRowsData {
  count: string;
  limits: string[];
  numbers: string[];
  rows: ShownRow[];
  rest: string;
}
/**
 * A row that a change has mended or broken, with its input and both answers. Its texts are the user's.
 */
export interface ShownRow {
  number: number;
  is_mended: boolean;
  is_in_view: boolean;
  row: string;
  label: string;
  before: string;
  after: string;
}
/**
 * What a check has found. `fix` also says what the mistake is worth. A routine one has simply passed.
 *
 * `cell` is the position of its cell, and `source` its checked text. `fixable` names it in a `CellRequest`.
 * `if_inputs_change` is its advice without the option, for a cell that has a button to let agents add features.
 */
export interface FindingData {
  check: string;
  state: "passed" | "warned" | "failed" | "not_run";
  text: string;
  place: string;
  fix: string;
  is_routine: boolean;
  cell?: number | null;
  line?: number | null;
  source?: string;
  fixable?: number;
  if_inputs_change?: string;
}
/**
 * Another number or the run time, of the baseline and of the proposed experiment.
 */
export interface SideEffect {
  name: string;
  before: string;
  after: string;
}
/**
 * What approving a study's opening allows, and what the approver should know.
 */
export interface TermsData {
  study: string;
  allows: string[];
  findings: FindingData[];
}
/**
 * One consequence of an approval. `tone` is "" or "warn".
 */
export interface FactData {
  label: string;
  text: string;
  tone: string;
}
/**
 * The work that an approval discards: seconds of finished attempts, and since when the others have run.
 */
export interface LostWork {
  seconds: number;
  since: number[];
  nodes: string[];
}
/**
 * The changed nodes, of which `more` have no row.
 */
export interface ParameterTable {
  columns: string[];
  rows: ParameterRow[];
  more: number;
}
/**
 * A changed node with its parameters as Python literals.
 */
export interface ParameterRow {
  node: string;
  sign: string;
  params: {
    [k: string]: string;
  };
}
/**
 * A ballot. `trust` is its weight, or null if it has none; `limits` are those of a yes.
 */
export interface BallotData {
  voter: string;
  person: boolean;
  choice: string;
  trust: number | null;
  reason: string;
  limits: string;
  is_edit?: boolean;
}
/**
 * Shares of the weight, 0 to 1: for, against, and needed.
 */
export interface ShareData {
  yes: number;
  no: number;
  needed: number;
}
/**
 * An open vote. `needs` says whose yes is missing, and `note` whether the agents can decide without the viewer.
 */
export interface VoteData {
  scale: ScaleData | null;
  voters: VoterData[];
  rule: string;
  needs: string;
  note: string;
}
/**
 * The numbers of a vote by weight: "0.8 of 3.2 say yes", "passes at 2.14", "two thirds", and the mark's place.
 */
export interface ScaleData {
  standing: string;
  threshold: string;
  share: string;
  mark: number;
}
/**
 * A segment of the vote's bar. `share` is its part of the bar, 0 to 1, and `weight` is empty if it has none.
 */
export interface VoterData {
  name: string;
  side: "yes" | "you" | "missing" | "voted" | "neither" | "no";
  share: number;
  weight: string;
}
/**
 * `about` has the size and the cost of the test, and `current` names the side that is not the proposed one.
 */
export interface CaseReport {
  status: "untested" | "running" | "ended" | "outdated";
  headline: string;
  tone: "" | "ok" | "warn" | "bad";
  about: string;
  current: string;
  rows: CaseCountRow[];
  groups: CaseGroup[];
  verdict: string;
}
/**
 * A count on both sides. Its cases are in `keys`, and those whose sides differ also in `differing`.
 */
export interface CaseCountRow {
  label: string;
  current: string;
  proposed: string;
  tone: "" | "ok" | "warn" | "bad";
  note: string;
  keys: string[];
  differing: string[];
}
/**
 * Cases with one finding, such as "2 broken".
 */
export interface CaseGroup {
  text: string;
  tone: "" | "ok" | "warn" | "bad";
  keys: string[];
  why: string;
}
/**
 * A button that tests a proposal, with `cases` drawn ones in all. Its `warning` has to be confirmed first.
 */
export interface OfferData {
  label: string;
  cases: number;
  warning: string;
  why_not: string;
}
/**
 * How a proposal's trial differs from the run.
 */
export interface TriedData {
  actions: ChangedActions[];
  items: ChangedItems[];
  values?: [string, string, string][];
}
/**
 * What the card of an answer has beside its finding. A decided card in a list has only this.
 */
export interface AnswerFacts {
  node: string;
  agent: string;
  question: string;
  words: string;
  number: number;
  place: string;
  since: string;
  code: string[];
  is_sandboxed: boolean;
  earlier_words: string;
  inputs: string;
  read_it: string;
  why_asked: string;
  may_ask_again?: boolean;
  notes: string[];
  caveat: string;
  outcome: string;
}
/**
 * What a decision moves, and its line in the rules. For a remembered note, it has only the line.
 */
export interface ShownDecision {
  headline: string;
  answers: MovedAnswer[];
  remarks: string[];
  line: string;
  about_line: string;
  keep: KeptOption | null;
  is_due: boolean;
  is_over: boolean;
  is_unwritten: boolean;
}
export interface MovedAnswer {
  node: string;
  label: string;
  now: string;
  then: string;
  error: string;
  result: ResultPart[];
}
/**
 * The decision for all that keeps an answer's present option.
 */
export interface KeptOption {
  line: string;
  moves_others: boolean;
}
/**
 * What a fix has in place of evidence: both scores, which are empty if one is missing, what it removes, and
 * the failures that remain.
 */
export interface FixData {
  metric: string;
  before: string;
  after: string;
  findings: FindingData[];
  remaining: FindingData[];
}
/**
 * The calls of one tool that share a card. `key` stays while they come and go, and `more` have no row yet.
 *
 * `reworded` has the ids of those that the viewer can settle with one "it was done". `caller` names the nodes
 * and the `speakers` that ask, and `wants` is its verb. `node` is that of the first call.
 */
export interface ToolCallsData {
  key: string;
  node: string;
  speakers: string[];
  caller: string;
  wants: string;
  needs: string;
  tool: string;
  rows: ToolCallRow[];
  more: number;
  trust: string;
  reworded: string[];
}
/**
 * A call that is put to the vote.
 *
 * Attributes:
 *     title: That of its task, or else the name of its node.
 *     speaker: The name of the agent that asks; empty if none is known.
 *     why_person: Why only people decide it, if the policy would not say so.
 *     done_before: If it differs from what was done, the actions that have run before it.
 *     status: Its outcome; or else whom it waits for, unless the viewer's yes decides it.
 *     has_failed: Whether it was approved, and has raised.
 *     deadline: When the policy decides it, in unix seconds.
 *     barred: Why the viewer cannot vote on it.
 *     has_voted: Whether the viewer has, so that "all" leaves it out.
 *     advice: Says so if the viewer's vote cannot decide it.
 *     is_repeat: Whether it takes the vote "it was done".
 *     why_no_edit: Why the viewer cannot correct it.
 *     tells_model: Whether a correction adds a sentence to its result.
 *     so_far: What has led to it, while it waits. Only a reader of stored values can add that.
 *     group: Its case's messages, while it waits and if that case is in a group.
 */
export interface ToolCallRow {
  id: string;
  item: string;
  noun: string;
  item_fields?: FieldData[];
  arguments: ArgumentData[] | null;
  injected: FieldData[];
  at: number;
  node: string;
  title: string;
  speaker: string;
  why_person: string;
  done_before: string[];
  votes: CallVote[];
  status: string;
  deadline: number | null;
  barred: string;
  has_voted: boolean;
  has_failed: boolean;
  advice: string;
  is_repeat: boolean;
  why_no_edit: string;
  tells_model: boolean;
  group: CallGroup | null;
  so_far?: CaseLine[];
}
/**
 * A field of an item, or of injected data. A value without fields has no `name`.
 */
export interface FieldData {
  name: string;
  text: string;
}
/**
 * An argument in full, with its invisible characters written out.
 *
 * Attributes:
 *     before: If it differs, what was done earlier; or, after a correction, what was proposed.
 *     draft: If the viewer can edit it, the text with which its field begins.
 */
export interface ArgumentData {
  name: string;
  text: string;
  is_number: boolean;
  before?: string;
  draft?: string;
}
/**
 * A ballot on a call.
 */
export interface CallVote {
  voter: string;
  choice: string;
  reason: string;
}
/**
 * What the approver of a call needs to know of its case's group.
 *
 * Attributes:
 *     count: How many messages the case has not read, or were edited. `unread` has the latest of both kinds.
 *     earlier: The latest ones before those.
 *     polled_at: When the source was last read, in unix seconds.
 */
export interface CallGroup {
  headline: string;
  count: number;
  unread: CallMessage[];
  earlier: CallMessage[];
  polled_at: number | null;
}
/**
 * A case of a group. `body` is its main text. If it has `why_hidden`, it has neither that nor `fields`.
 */
export interface CallMessage {
  key: string;
  at: number;
  body: string;
  fields: FieldData[];
  why_hidden: string;
}
/**
 * The "result" of the earlier stage `name`, the last "words" of that agent, or the case's "actions" so far.
 *
 * Its `text` is untrusted. Each medium gets these lines from `runtime/publish/case_so_far.py`, which reads values.
 */
export interface CaseLine {
  kind: "result" | "actions" | "words";
  name: string;
  text: string;
}
/**
 * An experiment on the way to the proposed one. `gain` is negative if it made the score worse.
 *
 * `change` is that of the score as text, and `noise` its standard error.
 */
export interface StepData {
  experiment: string;
  by: string;
  reason: string;
  gain: number | null;
  change: string;
  noise: string;
}
/**
 * A note of a study, in its author's words.
 */
export interface NoteData {
  by: string;
  text: string;
  is_objection: boolean;
}
/**
 * An earlier revision, or a request for changes to one.
 */
export interface RemarkData {
  kind: "proposal" | "request";
  proposal: string;
  by: string;
  text: string;
  at: number;
}
/**
 * Another open proposal, and why only one of the two can pass.
 */
export interface RivalData {
  card: CardData;
  why: string;
}
/**
 * What the owner can decide besides the vote.
 */
export interface ChoicesData {
  questions: ColumnQuestionData[];
  parts: PartData[];
  may_choose: boolean;
}
/**
 * Whether a column is known when predicting. One that `is_hidden` is not in the change, and can be allowed.
 */
export interface ColumnQuestionData {
  column: string;
  text: string;
  answer: boolean | null;
  is_hidden: boolean;
}
/**
 * A part of a proposal, with its gain in words.
 */
export interface PartData {
  title: string;
  columns: string[];
  gain: string;
}
/**
 * The page *Studies*: all studies, the latest first, and the one shown. A new `key` means a new session.
 */
export interface StudiesData {
  studies: string[];
  study: string;
  key: string;
}
/**
 * A report or a study in a notebook's cell, with the study's proposal. While a `step` runs, it has no study.
 *
 * `is_here`: its file is this notebook. `is_over`: it has ended, and computes no verdict.
 * `is_earlier`: it had ended before the cell ran. `simpler` does as well as the proposed experiment, with less code.
 * `findings` are those that neither the report nor a review shows. `is_check`: only the user's button starts a search.
 * `is_waiting`: the agents wait for the user, and with `is_in_doubt` because of the score.
 * `without_gain` says what a search has tried in vain. A `report` beside a study is that of a later edit.
 * `first_answer` has the scores of a check while further runs confirm them.
 */
export interface StudyCellData {
  proposal: string;
  is_applied: boolean;
  edits: CellEdit[];
  modules: CellEdit[];
  are_files_written: boolean | null;
  prose: string[];
  pull_notes: string[];
  study: string;
  step: string;
  file: string;
  is_here: boolean;
  plan: PlanData | null;
  findings: FindingData[];
  is_over: boolean;
  may_search: boolean;
  may_start: boolean;
  is_earlier: boolean;
  simpler: string;
  report: ReportData | null;
  fix: CellFixData | null;
  is_check: boolean;
  is_waiting: boolean;
  is_in_doubt: boolean;
  without_gain: string[];
  first_answer?: string;
  waves?: CellWavesData;
  errors_html?: string;
  picture?: SavedPicture;
}
/**
 * An approved change of a cell or a module. `position` tells a cell from another with the same text.
 */
export interface CellEdit {
  name: string;
  old: string;
  new: string;
  position?: number;
}
/**
 * The plan of a file's study. `cells` names those that may change, and `rows` is the plan as it is printed.
 */
export interface PlanData {
  score: string;
  may_change: string;
  headline: string;
  cells: string[];
  rows: [string, string][];
}
/**
 * What `hx.check` has found. `subject` names the model and its label. `refusal`: why no study fits the file.
 *
 * `edit` is its comparison with a base, if it has one. Its card replaces `headline`, `subject`, `notes`, and for a
 * file that calls a model, the `cost` of a pass and the `price_advice`.
 */
export interface ReportData {
  headline: string;
  notes: string[];
  subject: string;
  cost: string;
  price_advice: string;
  version: number | null;
  edit: EditData | null;
  findings: FindingData[];
  counts: string;
  obstacle: string;
  refusal: string;
}
/**
 * How a file compares with its `base`. `against` names both versions, and `method` says how it was measured.
 *
 * It has no `card` if the score is untrue, which is then the answer.
 * `obstacle` says why the base has not run; it may if the user agrees.
 */
export interface EditData {
  go_back_to: number | null;
  accept: number | null;
  verdict: "better" | "worse" | "unclear" | "unchecked";
  base: string;
  against: string;
  card: VerdictCardData | null;
  method: string[];
  diff: DiffData;
  obstacle: string;
}
/**
 * The proposal of *Fix it*. `is_of_report`: the file has not been checked since.
 */
export interface CellFixData {
  proposal: string;
  is_applied: boolean;
  edits: CellEdit[];
  modules: CellEdit[];
  are_files_written: boolean | null;
  prose: string[];
  pull_notes: string[];
  is_of_report: boolean;
}
/**
 * The user's cells in the order in which they run, and the name of the score that one of them has.
 */
export interface CellWavesData {
  nodes: CellNodeData[];
  edges: CellEdgeData[];
  metric: string;
}
/**
 * A cell, or a block of a script. `label` is the number on screen, and `mark` the worst of its `problems`.
 */
export interface CellNodeData {
  position: number;
  label: string;
  title: string;
  wave: number;
  progress: "waiting" | "running" | "done";
  leads_to_score: boolean;
  has_score: boolean;
  only_imports: boolean;
  is_changed: boolean;
  mark?: "failed" | "warned";
  problems: string[];
  source: string;
}
/**
 * The variables that the cell at `source` leaves for that at `target`.
 */
export interface CellEdgeData {
  source: number;
  target: number;
  variables: string[];
}
/**
 * The output that stands for a view in a saved notebook. Its element has `css_class`.
 */
export interface SavedPicture {
  css_class: string;
  html: string;
  text: string;
}
export interface QuestionCellData {
  finding: NodeFinding;
  doing: string;
  waits: string;
  step: ShownStep | null;
  objections: FindingReview[];
  tries?: ShownStep[];
  note_risks: string[];
  obstacle: "" | "spending" | "pause";
  picture?: SavedPicture;
}
/**
 * All versions of a file, the oldest first.
 *
 * `file` names it in requests. `barred` says why the viewer may not restore. `is_here`: it is the open notebook.
 */
export interface FileHistoryData {
  file: string;
  name: string;
  versions: FileVersionRow[];
  barred: string;
  is_here: boolean;
}
/**
 * The cells of a file as it is now. `state` says how that relates to its history, or that it runs.
 */
export interface FileWavesData {
  name: string;
  state: string;
  is_running: boolean;
  cells: CellWavesData;
}
/**
 * The page of a file, without its cells and its history. `runs` are ours, the latest first.
 */
export interface FilePageData {
  file: string;
  answer: CheckAnswer | null;
  proposals: OpenProposal[];
  studies: FileStudy[];
  runs: string[];
}
/**
 * What the latest check of a file has found. `remark` says so if that was of an earlier version.
 *
 * With a `card`, that takes the place of the `headline`.
 */
export interface CheckAnswer {
  card: VerdictCardData | null;
  choices: EditChoices | null;
  headline: string;
  subject: string;
  remark: string;
  why: string[];
  findings: FindingData[];
  counts: string;
}
/**
 * The versions that the buttons of an edit restore and accept; null for a button that it does not have.
 */
export interface EditChoices {
  go_back_to: number | null;
  accept: number | null;
}
/**
 * A proposal for a file that waits. `outcome` is its verdict, or the scores of a fix.
 */
export interface OpenProposal {
  id: string;
  heading: string;
  outcome: string;
  waits: string;
}
/**
 * A study of a file. `proposal` is empty if it has made none.
 */
export interface FileStudy {
  id: string;
  started: number;
  use: string;
  outcome: string;
  is_open: boolean;
  proposal: string;
}
/**
 * What has changed in a study. The message with `seq` 0 has all of it. `error` says why no more changes arrive.
 *
 * `is_orphaned`: the study has not ended, and no process leads it.
 */
export interface BoardMessage {
  t: "ledger";
  is_orphaned?: boolean;
  study: string;
  seq: number;
  rows: ExperimentRow[];
  error: string;
  head?: StudyHead;
  selected?: ExperimentData;
  control?: ExperimentData;
}
/**
 * An experiment in the ledger, with shortened texts. The baseline has the number 0.
 *
 * It has `figures` once it has ended. "stopped": it was cut short. `ended_after` is in seconds since the opening.
 * `discarded` says why it cannot be the best. `is_set_aside`: nobody has discarded this one; it is flagged, say.
 */
export interface ExperimentRow {
  id: string;
  number: number;
  parent: string;
  by: string;
  reason: string;
  state: "running" | "succeeded" | "stopped" | "failed";
  score: number | null;
  seconds: number;
  ended_after: number;
  error: string;
  same_as: string;
  discarded: string;
  is_set_aside: boolean;
  lines: number | null;
  figures?: ExperimentFigures;
  workers?: string;
}
/**
 * An experiment's figures as text. `change` is against its parent, and `is_clear` if `noise` cannot explain it.
 */
export interface ExperimentFigures {
  score: string;
  change: string;
  noise: string;
  is_clear: boolean;
  time: string;
  metrics: MetricFigure[];
}
/**
 * One of the objective's other numbers. `is_much_worse` compares it with the baseline's.
 */
export interface MetricFigure {
  name: string;
  value: number;
  text: string;
  is_much_worse: boolean;
}
/**
 * A study without its experiments. `why` says why it has ended or was not opened. Times are in unix seconds.
 *
 * `verdict` is that of its proposal. Only the page makes a study "interrupted", since its kernel may be gone.
 * `extension` is a proposal to extend it that waits for its vote. `dormant` is the time for which it was ended.
 * `deadline` is when its search ends; None while its time does not count. `waits_for`: what it does instead.
 */
export interface StudyHead {
  id: string;
  run: string;
  version: number;
  title: string;
  status: "waiting" | "refused" | "open" | "proposing" | "interrupted" | "ended";
  why: string;
  opening: string;
  opener: string;
  opened_at: number | null;
  ended_at: number | null;
  dormant: number;
  deadline: number | null;
  waits_for: string;
  objective: string;
  file: string;
  is_validation: boolean;
  direction: "min" | "max";
  baseline: number;
  best: string;
  simplest: string;
  most_experiments: number | null;
  most_seconds: number;
  calls: StudyMoney | null;
  may_change: string[];
  terms: TermsData;
  errors: string[];
  proposal: string;
  proposal_state: string;
  idle: string;
  team: TeamData | null;
  extension: string;
  may_stop: boolean;
  may_extend: boolean;
  may_discard: boolean;
  may_propose: boolean;
  figures: BestFigures | null;
  control: ControlData | null;
  verdict: "better" | "worse" | "unclear" | "unchecked" | null;
}
/**
 * The calls of models by a study's experiments: "120 calls", "$0.41", "$2.00", and the used share of that limit.
 */
export interface StudyMoney {
  count: string;
  money: string;
  limit: string;
  share: number;
}
/**
 * The members of a study. `candidates` are those whom the viewer can invite.
 */
export interface TeamData {
  lanes: LaneData[];
  earlier_notes: NoteData[];
  may_invite: boolean;
  candidates: string[];
}
/**
 * One member of a study, and what it has said.
 */
export interface LaneData {
  name: string;
  trust: number;
  status: string;
  notes: string[];
  flags: FlagData[];
}
/**
 * A member's objection to an experiment. The viewer `may_unflag` their own, and the owner `may_overrule` all.
 */
export interface FlagData {
  experiment: string;
  reason: string;
  is_set_aside: boolean;
  is_overruled: boolean;
  may_unflag: boolean;
  may_overrule: boolean;
}
/**
 * The baseline's score and the best one, as text. `is_clear`: they differ by more than their noise explains.
 */
export interface BestFigures {
  before: string;
  after: string;
  share: string;
  spread: string;
  is_clear: boolean;
}
/**
 * What the control has found. `spread` is the standard deviation of the baseline's score, for random code.
 */
export interface ControlData {
  outcome: "running" | "stopped" | "faithful" | "random" | "changed";
  text: string;
  spread: number;
}
/**
 * The selected experiment, with its diff against the experiment `against`.
 */
export interface ExperimentData {
  id: string;
  against: string;
  reason: string;
  error: string;
  traceback: string;
  diff: DiffData;
  outputs: OutputData[];
}
/**
 * A text or an image of a node. `image` is a data URL, and `text` then describes it.
 */
export interface OutputData {
  node: string;
  stream: string;
  text: string;
  image: string;
}
/**
 * An open conversation, or the `error` why there is none. `turns` has those that have changed, by id.
 */
export interface ConversationMessage {
  t: "conversation";
  key: string;
  shown: ConversationData | null;
  compared?: ComparedCaseData;
  lanes?: LanesData | null;
  turns: {
    [k: string]: TurnData;
  };
  error: string;
}
/**
 * A conversation. Beside a `rewind`, its `thread` begins where they part.
 *
 * `rewinds` has the ids of all, and `unmarked` warns of tools that another would really run.
 */
export interface ConversationData {
  run: string;
  node: string;
  item: string | null;
  title: string;
  thread: ThreadData;
  rewind: RewindData | null;
  rewinds: string[];
  unmarked: string;
}
/**
 * Some turns, by id. `hidden` more are between the `first` and the `last` ones.
 *
 * `writing` has the end of each answer that is under way, as far as it has been streamed.
 */
export interface ThreadData {
  first: string[];
  hidden: number;
  last: string[];
  writing: string[];
  summary: string;
  notes: string[];
  result: string;
  error: string;
}
/**
 * A rewind: what both conversations share, and how the trial goes on.
 */
export interface RewindData {
  id: string;
  shared: ThreadData;
  thread: ThreadData;
  is_over: boolean;
}
/**
 * One of the `pairs` of runs of a tested case. `faults` say what is wrong on the current and the proposed side.
 */
export interface ComparedCaseData {
  finding: string;
  rating: string;
  value: ItemField[];
  pairs: number;
  faults: [string, string];
  actions: ChangedAction[];
  stages: ComparedStage[];
}
/**
 * In `conversations`, the proposed side stands in the place of a rewind.
 */
export interface ComparedStage {
  name: string;
  result: ItemField[];
  conversations: ConversationData;
}
/**
 * Who worked when. The `marks` are in the order of their turns.
 */
export interface LanesData {
  summary: string;
  lanes: AgentLane[];
  marks: LaneMark[];
  links: LaneLink[];
  pauses: LanePause[];
}
/**
 * An agent, or the plain code of a node. `text` says in words what its lane shows.
 */
export interface AgentLane {
  name: string;
  cost: string;
  text: string;
}
/**
 * A step or a wait. Its place is in shares of the picture's width.
 *
 * Attributes:
 *     name: That of an action. It is written into the free `room` behind it.
 *     state: "open", "failed" or empty.
 *     turn: Its position in the conversation of `node`.
 */
export interface LaneMark {
  lane: number;
  kind: "model" | "tool" | "action" | "call" | "handoff" | "people" | "message";
  left: number;
  width: number;
  room: number;
  name: string;
  label: string;
  state: string;
  node: string;
  turn: number;
}
/**
 * An arrow from the lane `source` to the lane `target`.
 */
export interface LaneLink {
  source: number;
  target: number;
  left: number;
  right: number;
  is_handoff: boolean;
}
/**
 * A time without work, which is not drawn to scale. `label` is its length.
 */
export interface LanePause {
  left: number;
  width: number;
  label: string;
}
/**
 * A `ConversationTurn`.
 *
 * Attributes:
 *     role: "result" is that of a tool, after the turns that were taken inside it.
 *     images: `data:` URLs. A page loads no other.
 *     omitted: The number of characters that its texts lack.
 *     changes: For each argument that did not run as proposed, its name, that value and the real one.
 *     done_at: When an action has run, in unix seconds.
 *     rewind: Whether the viewer may rewind to it, and whether also with another result.
 *     vote: A call that waits for a decision. `question` is an open one, as its card has it.
 */
export interface TurnData {
  role: "speaker" | "system" | "user" | "model" | "tool" | "action" | "question" | "receive" | "result";
  name: string;
  text: string;
  thinking: string;
  images: string[];
  arguments: [string, string][] | null;
  result: string | null;
  told: string;
  error: string;
  notes: string[];
  warning: string;
  step_id: string;
  depth: number;
  omitted: number;
  speaker: string;
  hands_to: string;
  began: number | null;
  ended: number | null;
  waited: number;
  cost: number | null;
  changes?: [string, string, string][];
  passes_on?: [string, string, string, string][];
  tried?: ShownStep;
  readable?: string;
  injected?: FieldData[];
  done_at?: number;
  rewind?: "afresh" | "edit";
  vote?: ToolCallRow;
  question?: {
    [k: string]: unknown;
  };
}
/**
 * The outcome of action `n`: a text for the user, which may be empty. It is an error, unless it is `ok`.
 *
 * `edits` answers a "merge", and `answer` a `HistoryRequest`.
 */
export interface DoneMessage {
  t: "done";
  n: number;
  text: string;
  ok?: boolean;
  edits?: CellEdit[];
  answer?: DiffData | RestoredData | DecidedCallsData | TakenCode | TableFile | ShownDecision;
}
/**
 * What a restore has done, and what is outdated now.
 */
export interface RestoredData {
  text: string;
  notes: string[];
}
/**
 * A page of the decided calls of a run, the latest first, each with the state of its proposal.
 */
export interface DecidedCallsData {
  first: number;
  size: number;
  total: number;
  calls: [string, ToolCallsData][];
}
/**
 * The answer to "take".
 */
export interface TakenCode {
  code: string;
  edits: CellEdit[];
  remarks: string[];
}
export interface TableFile {
  csv: string;
}
/**
 * A screen is gone. If the widget has another one, that one says hello.
 */
export interface ThereMessage {
  t: "there";
}
