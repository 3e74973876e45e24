"""The messages between a page and its server. This is their only declaration.

`make bundles` generates static/messages.d.ts from it. `make lint` checks the server against these types with mypy, and
the page's sources against the generated ones. The browser tests validate the messages that are really sent.
"""

# No `from __future__ import annotations`: TypedDict does not see `NotRequired` in a string.
from typing import Any, Literal, NotRequired, TypedDict

from .boxes.data import GraphPicture
from .call_data import CallPages, CallsUnderWay, CallTextData
from .conversation_data import ComparedCaseData, ConversationAsked, ConversationData, LanesData, TurnData
from .discussion_data import DiscussionData
from .file_data import FileHistoryData, FilePageData, FileWavesData, RestoredData
from .finding_data import NodeFinding, ShownDecision, TableAddress, TableFile
from .findings_data import FindingsPage, FindingsQuery, FindingsRow, FindingsSearch, ListedDecisions
from .health_data import HealthPage
from .item_data import ItemQuery, ItemsCsv, ItemTablePage, OpenedItem, TrialData
from .page_data import AgentsPage, DraftsPage, MemberData, NoRunYet, RunsPage, StepChoices, WorkersPage
from .question_data import QuestionCellData, QuestionRequest, TakenCode
from .review_data import DiffData, ReviewData
from .study_data import CellEdit, ExperimentData, ExperimentRow, StudiesData, StudyCellData, StudyHead
from .tool_data import DecidedCallsData

# -- from the page


class HelloMessage(TypedDict):
    """A screen is new, and needs everything. `known` is the key of the first messages, if its page had them."""

    t: Literal["hello"]
    known: NotRequired[str]


class GraphRequest(TypedDict):
    """The screen's graph is new or has missed a message, and needs the whole graph."""

    t: Literal["graph"]
    proposal: NotRequired[str]  # to draw even if it clashes with an earlier one
    as_svg: NotRequired[bool]  # it wants a file to save instead


class ReportRequest(TypedDict):
    """Asks for the open run's report, as this viewer may see it. The file is the text of an `ok` answer."""

    t: Literal["report"]
    n: int


class GoMessage(TypedDict):
    """Show something else. `past` is a moment in Unix seconds, or null for the present."""

    t: Literal["go"]
    page: NotRequired[str]
    run: NotRequired[str]
    file: NotRequired[str]
    node: NotRequired[str]
    group: NotRequired[list[str]]
    tab: NotRequired[str]
    items: NotRequired[ItemQuery]
    health: NotRequired[Literal["", "figures", "cases"]]  # how much is shown of a queue's health; empty for nothing
    calls: NotRequired[tuple[str, int, str, bool]]  # the name of a list, and the fields of `CallsAsked`
    conversation: NotRequired[ConversationAsked]  # that of a widget
    findings: NotRequired[FindingsQuery | None]  # null while another tab is open
    pane: NotRequired[str]
    search: NotRequired[str]
    past: NotRequired[float | None]
    compared: NotRequired[tuple[int, int]]
    sides: NotRequired[tuple[str, str]]
    experiment: NotRequired[str]
    best: NotRequired[str]  # the experiment that a board shows while none is chosen
    result_id: NotRequired[str]  # of the result that a widget shows
    proposal: NotRequired[str]
    study: NotRequired[str]
    adds_step: NotRequired[bool]  # the form *Add a step* opens, and needs its choices


class BoardRequest(TypedDict):
    """A board is new or has missed a message, and needs its whole study. In a workbench it names the study."""

    t: Literal["board"]
    study: NotRequired[str]


class ExperimentRequest(TypedDict):
    """A board shows this experiment, with its diff against its parent or the baseline."""

    t: Literal["experiment"]
    id: str
    against_baseline: NotRequired[bool]


class CellRequest(TypedDict):
    """A button of the cell of a check or a search: stop a study that is being opened, open the next, or write files.

    "merge" asks for the approved edits as they apply to `cells`, the code cells in the editor.
    "fix" proposes the fixes of the report's `findings`. "search_again" may wait for the user, and "search" does not.
    "compare" runs the base without a sandbox. "add_features" opens a search whose agents may change the inputs."""

    t: Literal["cell"]
    n: int  # the answer is a `DoneMessage` with this number
    ask: Literal[
        "stop", "search", "search_again", "add_features", "check_again", "compare", "fix", "pull", "undo", "merge"
    ]
    proposal: NotRequired[str]  # that of "pull", "undo" and "merge"; by default the study's
    findings: NotRequired[list[int]]
    unconfined: NotRequired[bool]  # the user agrees that the fixed file runs without a sandbox
    cells: NotRequired[list[str]]


class HistoryRequest(TypedDict):
    """A history shows the diff of a version, or its viewer restores or accepts one.

    `base` defaults to the version before. Against 0, all code is new."""

    t: Literal["history"]
    n: int  # the answer is a `DoneMessage` with this number
    ask: Literal["diff", "restore", "accept"]
    file: str
    version: int
    base: NotRequired[int]
    cells: NotRequired[list[str]]  # the code cells in the editor, which must be saved


class ConversationRequest(TypedDict):
    """Open a conversation under a `key` of the page, or ask for more of it. Null closes it."""

    t: Literal["conversation"]
    key: str
    asked: ConversationAsked | None


class DecidedCallsRequest(TypedDict):
    """Ask for a page of the tool calls of a run that were decided."""

    t: Literal["decided_calls"]
    n: int  # the answer is a `DoneMessage` with this number
    run: str
    first: int


class TableFileRequest(TypedDict):
    """Ask for the whole of a table in a finding."""

    t: Literal["table_file"]
    n: int  # the answer is a `DoneMessage` with this number
    address: TableAddress


class ReadingsRequest(TypedDict):
    """A page needs the other readings of a `node`, or the preview of a `proposal`. They arrive with what it shows."""

    t: Literal["readings"]
    n: int  # the answer is a `DoneMessage` with this number
    run: str
    node: NotRequired[str]
    proposal: NotRequired[str]


class PreviewRequest(TypedDict):
    """Ask what a decision would move, as far as that is known. The page asks again until the preview is over."""

    t: Literal["preview"]
    n: int  # the answer is a `DoneMessage` with this number
    run: str
    node: str  # below which the option was clicked
    name: str
    option: str


class ByeMessage(TypedDict):
    """A screen is gone, for example because its cell ran again."""

    t: Literal["bye"]


class _Do(TypedDict):
    t: Literal["do"]
    n: int  # the answer is a `DoneMessage` with this number


class DoVote(_Do):
    """Vote on a proposal in the state `seen`. `most_lost` limits the seconds of work that an approval may discard.

    With `renew`, the proposal has expired, and the ballot is cast on its renewal. A request for changes may name
    the `nodes` that it is about."""

    act: Literal["vote"]
    proposal: str
    choice: Literal["approve", "reject", "request_changes", "abstain"]
    reason: NotRequired[str]
    seen: NotRequired[str]
    most_lost: NotRequired[str | float]
    renew: NotRequired[bool]
    nodes: NotRequired[list[str]]


class DoVoteAll(_Do):
    """Vote on calls of tools, or on additions from the catalog, each given as its id and the state that was seen."""

    act: Literal["vote_all"]
    proposals: list[tuple[str, str]]
    choice: NotRequired[Literal["approve", "reject", "request_changes", "abstain", "it was done"]]  # default: "approve"
    reason: NotRequired[str]
    edits: NotRequired[dict[str, str]]  # for one call, its corrected arguments as they were typed
    for_all: NotRequired[bool]  # whether "it was done" covers all reworded calls of the tool


class DoTry(_Do):
    """Run the proposed nodes once before the vote. With `cases`, test a queue's proposal on past cases."""

    act: Literal["try"]
    proposal: str
    cases: NotRequired[int]
    seen: NotRequired[str]


class DoRewind(_Do):
    """Rewind a node or an item to the step with this id, perhaps with another result. The answer is the trial's id."""

    act: Literal["rewind"]
    run: str
    node: str
    item: str | None
    step: str
    result: NotRequired[str]


class DoAnswer(_Do):
    """Answer the question of a node."""

    act: Literal["answer"]
    question: str
    value: str
    seen: int
    result: NotRequired[str]  # with "it was done", what the tool is to return: JSON, or else text
    others: NotRequired[list[tuple[str, int]]]  # more questions that get this answer, each with its `seen`


class DoEdit(_Do):
    """Replace a proposal by one with only the nodes `kept`, and with `values` as node, parameter and text."""

    act: Literal["edit"]
    proposal: str
    kept: list[str]
    values: list[tuple[str, str, str]]
    reason: NotRequired[str]


class DoAgain(_Do):
    """Propose a rejected, expired or withdrawn proposal again."""

    act: Literal["again"]
    proposal: str


class DoAskAgain(_Do):
    """Ask the agents again that have failed to review an answer."""

    act: Literal["ask_again"]
    proposal: str


class DoWithdraw(_Do):
    """Withdraw one's own proposal."""

    act: Literal["withdraw"]
    proposal: str
    reason: NotRequired[str]


class DoRequestReview(_Do):
    """Add a person to a proposal's run. The answer is the address at which that person can vote."""

    act: Literal["request_review"]
    proposal: str
    name: str


class DoLeaveOut(_Do):
    """Replace a proposal by one without some of its parts, which count from 1."""

    act: Literal["leave_out"]
    proposal: str
    parts: list[int]


class DoAnswerColumn(_Do):
    """Say whether a column is known at the time of a prediction."""

    act: Literal["answer_column"]
    proposal: str
    column: str
    is_known: bool


class DoSteer(_Do):
    """Pause, resume, cancel or finish the run."""

    act: Literal["steer"]
    verb: Literal["pause", "resume", "cancel", "finish"]


class DoTell(_Do):
    """Send an agent a message."""

    act: Literal["tell"]
    agent: str
    text: str


class DoSendNote(_Do):
    """Propose a note for a node. With `remember`, it also becomes one of the team's rules."""

    act: Literal["send_note"]
    node: str
    text: str
    remember: NotRequired[bool]


class DoDecide(_Do):
    """Propose an option for an assumption, in all answers or `only` in one. Null makes that one follow the others."""

    act: Literal["decide"]
    name: str
    option: str | None
    only: NotRequired[str]


class DoRemoveNote(_Do):
    """Propose to remove the note with this text."""

    act: Literal["remove_note"]
    node: str
    text: str


class DoRetry(_Do):
    """Retry a failed node, or all of them."""

    act: Literal["retry"]
    node: NotRequired[str]


class DoCase(_Do):
    """Retry or cancel one case of a queue."""

    act: Literal["case"]
    verb: Literal["retry", "cancel"]
    key: str


class DoRetryListening(_Do):
    """From the card of an applied change, move the cases that listen on older versions to the newest."""

    act: Literal["retry_listening"]
    proposal: str


class DoProposeRevert(_Do):
    """Propose to take back the change of a queue that is "worse"."""

    act: Literal["propose_revert"]
    proposal: str


class DoRate(_Do):
    """Rate a case. `texts` correct the fields of `part`, and null strikes it out. What is left out stays as it is."""

    act: Literal["rate"]
    key: str
    value: Literal["good", "bad"] | None
    note: NotRequired[str]
    part: NotRequired[str]
    texts: NotRequired[dict[str, str] | None]


class DoRerun(_Do):
    """Rerun a finished node."""

    act: Literal["rerun"]
    node: str


class DoStale(_Do):
    """Rerun the stale nodes."""

    act: Literal["stale"]


class DoRevert(_Do):
    """Go back to a version."""

    act: Literal["revert"]
    to: int


class DoSet(_Do):
    """Set the result of a node to a Python literal."""

    act: Literal["set"]
    node: str
    value: str
    reason: NotRequired[str]


class DoChange(_Do):
    """Set the parameters of a node to Python literals."""

    act: Literal["change"]
    node: str
    params: dict[str, str]
    reason: NotRequired[str]


class DoAddStep(_Do):
    """Propose a node, `after` some nodes and `before` others. `inputs` names each input's source.

    The node is an `operation` of the catalog, or a task for an `agent`, whose parameters are `task` and `title`."""

    act: Literal["add_step"]
    operation: NotRequired[str]
    agent: NotRequired[str]
    params: NotRequired[dict[str, str]]  # as they were typed
    inputs: NotRequired[dict[str, str]]
    after: NotRequired[list[str]]
    before: NotRequired[list[str]]
    reason: NotRequired[str]


class DoRemove(_Do):
    """Propose to remove a node, and the `others` that cannot run without it."""

    act: Literal["remove"]
    node: str
    others: NotRequired[list[str]]
    reason: NotRequired[str]


class DoDrain(_Do):
    """Let a worker finish its nodes and stop."""

    act: Literal["drain"]
    worker: str


class DoChoose(_Do):
    """Settle a conflict of a draft with the choice of this index."""

    act: Literal["choose"]
    draft: str
    conflict: str
    choice: int


class DoStopStudy(_Do):
    """End a study without a proposal."""

    act: Literal["stop_study"]
    study: str


class DoExtendStudy(_Do):
    """Propose to add to the limits of a study."""

    act: Literal["extend_study"]
    study: str
    experiments: int
    seconds: float
    cost: NotRequired[float]  # dollars for calls of models


class DoStopExperiment(_Do):
    """Stop a running experiment."""

    act: Literal["stop_experiment"]
    study: str
    experiment: str


class DoDiscardExperiment(_Do):
    """Strike out an experiment."""

    act: Literal["discard_experiment"]
    study: str
    experiment: str


class DoWriteNote(_Do):
    """Leave a note in a study."""

    act: Literal["write_note"]
    study: str
    text: str


class DoFlagExperiment(_Do):
    """Object to an experiment."""

    act: Literal["flag_experiment"]
    study: str
    experiment: str
    reason: str


class DoUnflagExperiment(_Do):
    """Take back a flag, or overrule all flags."""

    act: Literal["unflag_experiment"]
    study: str
    experiment: str


class DoInviteAgent(_Do):
    """Invite a member of the lab into a study."""

    act: Literal["invite_agent"]
    study: str
    agent: str


class DoProposeExperiment(_Do):
    """End a study, and propose one of its experiments."""

    act: Literal["propose_experiment"]
    study: str
    experiment: str


DoMessage = (
    DoVote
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
    | DoProposeExperiment
)
ToServer = (
    HelloMessage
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
    | DoMessage
)

# -- to the page


class GraphHead(TypedDict):
    """The run that a graph shows."""

    run: str
    version: int
    held: NotRequired[dict[str, str]]  # what a node waits for: the letters of proposals, or an agent
    stages: NotRequired[dict[str, list[str]]]  # of a queue: the counts of cases, and of failed ones, in words


class GraphMessage(GraphPicture):
    """The whole graph."""

    t: Literal["graph"]
    seq: int
    head: GraphHead
    seconds: list[float]
    items: NotRequired[list[tuple[int, int, int, int | None]]]  # of each map: its number, done, failed and total


class DeltaMessage(TypedDict):
    """The nodes that have changed since the message before `seq`, each as number, code and seconds."""

    t: Literal["delta"]
    seq: int
    head: GraphHead
    nodes: list[tuple[int, int, float]]
    items: NotRequired[list[tuple[int, int, int, int | None]]]  # of the maps among them, as in `GraphMessage`


class SvgMessage(TypedDict):
    """The graph as a file to save."""

    t: Literal["svg"]
    name: str
    svg: str


class LabelsMessage(TypedDict):
    """The labels of nodes that have changed, and all stale nodes."""

    t: Literal["labels"]
    labels: dict[str, str]
    stale: list[str]
    metrics: NotRequired[dict[str, str]]  # the name of the metric that each of these labels shows
    calls: NotRequired[dict[str, tuple[str, str]]]  # the calls and the dollars of a node; empty texts if it has none


class ShownParts(TypedDict, total=False):
    """The parts of a screen. The modules of views/model make their content."""

    me: dict[str, Any]
    place: dict[str, str]
    nav: dict[str, Any]
    notice: str
    sign_out: str  # the address that signs the viewer out; empty if there is none
    is_signed_out: bool
    saved_votes: list[str]  # the proposals on which the viewer's vote waits for a leader
    # the run
    run: dict[str, Any]
    members: list[MemberData]
    step_choices: StepChoices
    is_orphaned: bool  # no process leads it
    questions: list[dict[str, Any]]
    decisions: list[dict[str, Any]]
    node: dict[str, Any] | None
    more: dict[str, Any]
    discussion: DiscussionData | None
    final_results: list[dict[str, Any]]
    findings: FindingsPage | None
    findings_rows: dict[str, FindingsRow | None]  # this and the next are sent by entry: see `KEYED_PARTS`
    open_findings: dict[str, NodeFinding | None]
    findings_decisions: ListedDecisions
    findings_search: FindingsSearch
    item_table: ItemTablePage | None
    opened_item: OpenedItem | None
    items_csv: ItemsCsv | None
    health: HealthPage | None
    trial: TrialData
    calls: CallPages
    call_texts: dict[str, CallTextData]  # by the id of an opened call
    calls_under_way: CallsUnderWay
    conversation: ConversationAsked
    group: dict[str, Any] | None
    pane: dict[str, Any]
    result_id: str
    # the other pages
    decide: dict[str, Any]
    runs: RunsPage
    compare: dict[str, Any]
    agents: AgentsPage | NoRunYet
    workers: WorkersPage
    drafts: DraftsPage
    review: ReviewData
    studies: StudiesData
    study_cell: StudyCellData
    question_cell: QuestionCellData | None
    # a file
    file_history: FileHistoryData
    file_waves: FileWavesData
    file_page: FilePageData


class ShowMessage(TypedDict):
    """The parts of the screen that have changed."""

    t: Literal["show"]
    parts: ShownParts


class BoardMessage(TypedDict):
    """What has changed in a study. The message with `seq` 0 has all of it. `error` says why no more changes arrive.

    `is_orphaned`: the study has not ended, and no process leads it."""

    t: Literal["ledger"]
    is_orphaned: NotRequired[bool]
    study: str
    seq: int
    rows: list[ExperimentRow]
    error: str
    head: NotRequired[StudyHead]
    selected: NotRequired[ExperimentData]
    control: NotRequired[ExperimentData]


class ConversationMessage(TypedDict):
    """An open conversation, or the `error` why there is none. `turns` has those that have changed, by id."""

    t: Literal["conversation"]
    key: str
    shown: ConversationData | None
    compared: NotRequired[ComparedCaseData]  # in place of `shown`, for a case of a test
    lanes: NotRequired[LanesData | None]
    turns: dict[str, TurnData]
    error: str


class DoneMessage(TypedDict):
    """The outcome of action `n`: a text for the user, which may be empty. It is an error, unless it is `ok`.

    `edits` answers a "merge", and `answer` a `HistoryRequest`."""

    t: Literal["done"]
    n: int
    text: str
    ok: NotRequired[bool]
    edits: NotRequired[list[CellEdit]]
    answer: NotRequired[DiffData | RestoredData | DecidedCallsData | TakenCode | TableFile | ShownDecision]


class ThereMessage(TypedDict):
    """A screen is gone. If the widget has another one, that one says hello."""

    t: Literal["there"]


ToPage = (
    GraphMessage
    | DeltaMessage
    | LabelsMessage
    | SvgMessage
    | ShowMessage
    | BoardMessage
    | ConversationMessage
    | DoneMessage
    | ThereMessage
)
