"""The data that the card, the diff and the page *Review* draw. `make bundles` generates their TypeScript types."""

# No `from __future__ import annotations`: TypedDict does not see `NotRequired` in a string.
from collections.abc import Sequence
from typing import Literal, NotRequired, TypedDict

from hexdag_lab.core.machine.explain.alert import Alert
from hexdag_lab.core.machine.explain.case_report import CaseReport

from .boxes.data import GraphPicture
from .finding_data import NodeFinding, ShownDecision
from .item_data import ChangedActions, ChangedItems
from .tool_data import ToolCallsData

Tone = Literal["", "ok", "warn", "bad", "dim"]


class SettingData(TypedDict):
    """A parameter, an input or an option of a step, or the text of a task or a note.

    Without a `value`, the change takes it away."""

    kind: Literal["parameter", "input", "option", "text"]
    name: str
    value: str
    old_value: str


class WordedStepData(TypedDict):
    """A node that a change adds, changes or removes. `operation` names its function, and `doc` says what that does."""

    sign: Literal["+", "~", "-"]
    name: str
    operation: str
    doc: str
    settings: Sequence[SettingData]
    has_code: bool
    agent: NotRequired[str]  # of a new task without code, like `title`
    title: NotRequired[str]


class DiffData(TypedDict):
    """Steps in words, the lines of a unified diff for the rest, and a sentence for each part that it cannot show.

    `source` is null, and `steps` empty, if the page has already received both under `source_key`."""

    source: Sequence[str] | None
    source_key: str
    unseen: Sequence[str]
    steps: NotRequired[Sequence[WordedStepData]]


class LineStretch(TypedDict):
    """Some words of a line. They are changed if the other side of the diff lacks them."""

    text: str
    is_changed: bool


class ChangedLine(TypedDict):
    """An added or removed line, as `text` and in `words`. A long one lacks some of what is unchanged.

    `place` names its cell or file, unless the line above has the same."""

    is_added: bool
    text: str
    words: Sequence[LineStretch]
    place: str


class ChangedLines(TypedDict):
    """The first lines of a change, and the number of the others."""

    lines: Sequence[ChangedLine]
    more: int


class ShownRow(TypedDict):
    """A row that a change has mended or broken, with its input and both answers. Its texts are the user's."""

    number: int
    is_mended: bool
    is_in_view: bool
    row: str
    label: str
    before: str
    after: str


class ChangedRowsData(TypedDict):
    """What a change of a prompt has done to the rows. Only a live screen gets `rows`; the others show `numbers`.

    `limits` say that the rows are few, or that some are left out. `rest` tells of those that are not in `rows`."""

    count: str
    limits: Sequence[str]
    numbers: Sequence[str]
    rows: Sequence[ShownRow]
    rest: str


class PassData(TypedDict):
    """What the card of code that calls a model has besides. `lead` completes the answer, and stands above the rows."""

    cost: str
    lead: str
    rows: ChangedRowsData | None
    price_advice: str


class ShownScores(TypedDict):
    """Two scores as text, with their difference in percent. Only a confirmed gain has the tone "ok"."""

    before_text: str
    after_text: str
    share: str
    tone: Tone


class IntervalRow(TypedDict):
    """The interval of a change, and its `point` estimate. Places on the axis run from 0 to 1."""

    label: str
    start: float
    point: float
    end: float
    text: str
    level: str
    tone: Tone


class IntervalPicture(TypedDict):
    """Intervals on one axis. `zero` is the place of no change, and `left` and `right` name its sides."""

    zero: float
    left: str
    right: str
    rows: Sequence[IntervalRow]


class VerdictCardData(TypedDict):
    """The evidence of an edit, a proposal or two versions of a graph. `answer` is empty if the verdict says it all.

    `against` names both versions, `title` the score, and `caption` its rows."""

    answer: str
    tone: Tone
    against: str
    verdict: Literal["", "better", "worse", "unclear", "unchecked"]
    title: str
    scores: ShownScores | None
    caption: str
    picture: IntervalPicture | None
    notes: Sequence[str]
    changes: ChangedLines | None
    passes: NotRequired[PassData]


class ScoreChange(ShownScores):
    """A score of the baseline and of the proposed experiment."""

    name: str
    before: float
    after: float
    best: Literal["min", "max"]


class SideEffect(TypedDict):
    """Another number or the run time, of the baseline and of the proposed experiment."""

    name: str
    before: str
    after: str


class FindingData(TypedDict):
    """What a check has found. `fix` also says what the mistake is worth. A routine one has simply passed.

    `cell` is the position of its cell, and `source` its checked text. `fixable` names it in a `CellRequest`.
    `if_inputs_change` is its advice without the option, for a cell that has a button to let agents add features."""

    check: str
    state: Literal["passed", "warned", "failed", "not_run"]
    text: str
    place: str
    fix: str
    is_routine: bool
    cell: NotRequired[int | None]
    line: NotRequired[int | None]
    source: NotRequired[str]
    fixable: NotRequired[int]
    if_inputs_change: NotRequired[str]


class FixData(TypedDict):
    """What a fix has in place of evidence: both scores, which are empty if one is missing, what it removes, and
    the failures that remain."""

    metric: str
    before: str
    after: str
    findings: Sequence[FindingData]
    remaining: Sequence[FindingData]


class EvidenceData(TypedDict):
    """What a study has measured. Its `card` is in sight, and `basis` says what the verdict rests on.

    What got much worse is among the `findings`, and not in `side_effects`."""

    study: str
    experiment: str
    best: Literal["min", "max"]
    objective: ScoreChange
    tried: int
    is_best: bool
    holdout: ScoreChange | None
    interval: tuple[float, float] | None
    verdict: Literal["better", "worse", "unclear", "unchecked"]
    card: VerdictCardData
    findings: Sequence[FindingData]
    confidence: str
    interval_text: tuple[str, str] | None
    basis: Sequence[str]
    side_effects: Sequence[SideEffect]


class TermsData(TypedDict):
    """What approving a study's opening allows, and what the approver should know."""

    study: str
    allows: Sequence[str]
    findings: Sequence[FindingData]


class BallotData(TypedDict):
    """A ballot. `trust` is its weight, or null if it has none; `limits` are those of a yes."""

    voter: str
    person: bool
    choice: str
    trust: float | None
    reason: str
    limits: str
    is_edit: NotRequired[bool]  # the no that an edit casts on its original


class FactData(TypedDict):
    """One consequence of an approval. `tone` is "" or "warn"."""

    label: str
    text: str
    tone: str


class LostWork(TypedDict):
    """The work that an approval discards: seconds of finished attempts, and since when the others have run."""

    seconds: float
    since: Sequence[float]
    nodes: Sequence[str]


class ParameterRow(TypedDict):
    """A changed node with its parameters as Python literals."""

    node: str
    sign: str
    params: dict[str, str]


class ParameterTable(TypedDict):
    """The changed nodes, of which `more` have no row."""

    columns: Sequence[str]
    rows: Sequence[ParameterRow]
    more: int


class CheckData(TypedDict):
    """A check before the vote."""

    ok: bool
    text: str


class ObjectiveData(TypedDict):
    """How a proposal touches the run's objective."""

    text: str
    warns: bool


class ShareData(TypedDict):
    """Shares of the weight, 0 to 1: for, against, and needed."""

    yes: float
    no: float
    needed: float


class VoterData(TypedDict):
    """A segment of the vote's bar. `share` is its part of the bar, 0 to 1, and `weight` is empty if it has none."""

    name: str
    side: Literal["yes", "you", "missing", "voted", "neither", "no"]
    share: float
    weight: str


class ScaleData(TypedDict):
    """The numbers of a vote by weight: "0.8 of 3.2 say yes", "passes at 2.14", "two thirds", and the mark's place."""

    standing: str
    threshold: str
    share: str
    mark: float


class VoteData(TypedDict):
    """An open vote. `needs` says whose yes is missing, and `note` whether the agents can decide without the viewer."""

    scale: ScaleData | None
    voters: Sequence[VoterData]
    rule: str
    needs: str
    note: str


class AnswerFacts(TypedDict):
    """What the card of an answer has beside its finding. A decided card in a list has only this."""

    node: str
    agent: str
    question: str
    words: str
    number: int
    place: str  # "Answer 2 of at most 3"
    since: str  # the answer before, as in "answer 1" or "v2"; empty if there is none
    code: list[str]  # all of it, as a diff against that
    is_sandboxed: bool
    earlier_words: str
    inputs: str  # as its agent has got them described
    read_it: str  # if words and result are hidden, the expression that has them
    why_asked: str  # why the owner decides in place of the voters
    may_ask_again: NotRequired[bool]  # a reviewer has failed, and the viewer may have it asked again
    notes: list[str]  # on the progress of its vote
    caveat: str  # if the viewer's rejection alone would not end the task
    outcome: str  # "↩ Sent back by reviewer"; empty unless a vote has ended it


class TriedData(TypedDict):
    """How a proposal's trial differs from the run."""

    actions: list[ChangedActions]
    items: list[ChangedItems]
    values: NotRequired[list[tuple[str, str, str]]]  # a node, its result in the run, and its result in the trial


class OfferData(TypedDict):
    """A button that tests a proposal, with `cases` drawn ones in all. Its `warning` has to be confirmed first."""

    label: str
    cases: int
    warning: str
    why_not: str


class Card(DiffData):
    """A proposal in words, for terminals and browsers. Text by agents is untrusted, and therefore cleaned.

    Attributes:
        alerts: What a voter must not miss; a card begins with these.
        can_revert: Whether it has made the newest version of a queue, and is "worse".
        settles: What happens at the deadline: "refused automatically", "approved automatically", or empty.
        changes: One line for each node, and each edge between nodes that stay. It begins with +, - or ~.
        outlook: How it changes the end and the cost of the run, which work is lost, and what an approval covers.
        standing: What it waits for, how newer versions affect it, which changes voters request, and its rivals.
        thread: One line for each earlier revision and each request for changes to it, the oldest first.
        since: Its diff against the revision before, and `steps_since` the steps of that diff.
    """

    id: str
    title: str
    kind: str
    state: str
    alerts: Sequence[Alert]
    can_revert: bool
    reason: str
    deadline: float | None
    settles: str
    changes: Sequence[str]
    objective: ObjectiveData | None
    effect: str
    estimate: str
    outlook: str
    checks: Sequence[CheckData]
    votes: Sequence[str]
    tally: str
    standing: Sequence[str]
    thread: Sequence[str]
    since: Sequence[str]
    steps_since: Sequence[WordedStepData]


class StepRemarkData(TypedDict):
    """A request for changes to some nodes. It `is_own` if it is the viewer's ballot on this very revision."""

    by: str
    text: str
    nodes: Sequence[str]
    is_own: bool


class CardData(Card):
    """A proposal as one viewer may see it. Times are in unix seconds, and no text is markup.

    `waits` says who is needed ("Waits for you"), and `progress` is the rest of `tally`. `handover` says which of a
    study's results an approval takes over. Only a `live` card has buttons. `file` is the notebook or script that it
    changes, if its study is of one. `cannot_read` names that study's agents if none of them reads a request."""

    run: str
    run_label: str  # it also says if that is a dry run
    letter: str
    summary: str  # "8 steps · no new code · about $0.18"
    is_drawn_whole: bool  # whether the graph and the summary show all that a yes would cover
    remarks: Sequence[StepRemarkData]
    heading: str
    action: str  # what it changes in the lab's words, if the heading is in its proposer's or lacks the values
    relations: NotRequired[Sequence[str]]  # to its original, its edits and its rivals
    is_suspended: NotRequired[bool]  # a person's edit of it is decided first
    by: str
    at: float
    why: str
    risk: str
    risk_why: str
    evidence: EvidenceData | None
    handover: str
    file: str
    cannot_read: str
    terms: TermsData | None
    facts: Sequence[FactData]
    lost: LostWork | None
    routine: bool
    renewable: bool
    added: ParameterTable | None
    ballots: Sequence[BallotData]
    advice: Sequence[BallotData]
    progress: str
    waits: str
    share: ShareData | None
    vote: NotRequired[VoteData | None]
    is_own: NotRequired[bool]  # the viewer has proposed it, and so may withdraw it
    whole: str
    seen: str
    in_reply_to: str
    rivals: Sequence[str]
    may_vote: bool
    may_decide: bool
    is_due: NotRequired[bool]  # the viewer may decide it, and the agents that are being asked cannot
    comes_first: NotRequired[bool]  # it is the owner's open proposal to cancel the run
    barred: str
    needs_you: bool
    has_voted: bool
    needs: Sequence[str]
    decided_at: float | None
    decided_by: str
    version: int | None
    runs: Sequence[str]
    tried: bool
    editable: bool
    is_of_queue: NotRequired[bool]
    goal: NotRequired[str]  # of its run, if it is a plan or a repair
    no_revision: NotRequired[str]  # why a request for changes would not reach its proposer
    test: NotRequired[CaseReport | None]
    offers: NotRequired[list[OfferData]]
    trial: NotRequired[TriedData | None]
    answer: NotRequired[AnswerFacts]
    finding: NotRequired[NodeFinding]  # of that answer, while it is open and on the page Review
    has_moves: NotRequired[bool]  # it decides an assumption or adds a rule, and that is not done yet
    moves: NotRequired[ShownDecision | None]
    fix: NotRequired[FixData | None]
    calls: NotRequired[ToolCallsData]  # if it is for calls of a tool, all that is drawn
    live: NotRequired[bool]
    receipt: NotRequired[str]
    picture: NotRequired[GraphPicture | None]  # where no graph stands beside the card


class StepData(TypedDict):
    """An experiment on the way to the proposed one. `gain` is negative if it made the score worse.

    `change` is that of the score as text, and `noise` its standard error."""

    experiment: str
    by: str
    reason: str
    gain: float | None
    change: str
    noise: str


class NoteData(TypedDict):
    """A note of a study, in its author's words."""

    by: str
    text: str
    is_objection: bool


class RemarkData(TypedDict):
    """An earlier revision, or a request for changes to one."""

    kind: Literal["proposal", "request"]
    proposal: str
    by: str
    text: str
    at: float


class ColumnQuestionData(TypedDict):
    """Whether a column is known when predicting. One that `is_hidden` is not in the change, and can be allowed."""

    column: str
    text: str
    answer: bool | None
    is_hidden: bool


class PartData(TypedDict):
    """A part of a proposal, with its gain in words."""

    title: str
    columns: Sequence[str]
    gain: str


class ChoicesData(TypedDict):
    """What the owner can decide besides the vote."""

    questions: Sequence[ColumnQuestionData]
    parts: Sequence[PartData]
    may_choose: bool


class RivalData(TypedDict):
    """Another open proposal, and why only one of the two can pass."""

    card: CardData
    why: str


class ReviewData(TypedDict):
    """The page *Review*. Without a card, `error` says why. `next` is a proposal that has taken its place.

    `markdown` is the text of a pull request, before and after the card's `source`. Without a second part, the first is
    whole. `colleague` is the viewer's name, unless the viewer owns the run. `pull` is the command that writes
    the applied change into the owner's file, if there is one."""

    card: CardData | None
    error: str
    base: int
    steps: Sequence[StepData]
    notes: Sequence[NoteData]
    thread: Sequence[RemarkData]
    rivals: Sequence[RivalData]
    picture: GraphPicture | None
    next: str
    markdown: tuple[str, str]
    may_request_review: bool
    choices: NotRequired[ChoicesData | None]
    colleague: str
    pull: NotRequired[str]
