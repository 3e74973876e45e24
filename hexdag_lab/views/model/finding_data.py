"""The types of a finding: what one node has found. No text in them is HTML, and none has a key."""

from typing import Any, Literal, NotRequired, TypedDict

from .conversation_data import ShownStep

FindingPhase = Literal["waiting", "working", "proposed", "done", "failed", "skipped"]
PartKind = Literal["markdown", "text", "number", "table", "picture", "chart", "remark"]


class ResultTable(TypedDict):
    """The beginning of a table, with its cells as people read them."""

    heads: list[str]
    labels: int  # how many of the columns are its index
    numeric: list[bool]
    rows: list[list[str]]
    is_cut: bool
    csv: NotRequired[str]  # the file of a small table; any other is asked for with its `TableAddress`
    was: NotRequired[list[tuple[int, int, str]]]  # row, column and earlier text of each changed cell
    new_rows: NotRequired[list[int]]


class TableAddress(TypedDict):
    """Names a table in the result of a node, or of a proposed answer."""

    run: str
    node: str
    proposal: str
    fence: int  # of the attempt whose result the reader sees
    name: str
    number: int  # among the tables of that name


class TableFile(TypedDict):
    csv: str


class ResultPart(TypedDict):
    """A text, a number, a table or a picture. A result is a list of them. A "remark" is the lab's own sentence."""

    kind: PartKind
    name: str  # its key in a dict; empty if it is the whole result
    text: str  # of a table, its size
    has_heading: NotRequired[Literal[False]]  # its name only says what it is, such as "chart"
    table: NotRequired[ResultTable]
    address: NotRequired[TableAddress]
    picture: NotRequired[str]  # a `data:` URL
    chart: NotRequired[Any]
    change: NotRequired[str]  # in a comparison, such as "6 of 16 values have changed"
    earlier: NotRequired[str]  # in a comparison, the text or the picture that it has replaced


class FindingLine(TypedDict):
    """A finding in one line, which is cheap enough for a list of all tasks."""

    node: str
    title: str
    agent: str  # empty for a plain node
    state: FindingPhase
    text: str  # the beginning of its words or result, what it waits for, its latest step or its error
    mark: str  # what a reader must not miss, such as "not reviewed" or "stale"


class FindingReview(TypedDict):
    """A ballot on an answer."""

    voter: str
    verdict: str  # such as "sent answer 1 back"
    basis: str  # such as "checked it on the data", or "could not see the pictures"
    reason: str
    is_yes: bool
    checks: list[ShownStep]  # the code that the voter has run


class FindingNote(TypedDict):
    by: str
    text: str
    is_older: NotRequired[Literal[True]]  # than the question, which was rewritten since


class AnswerRevision(TypedDict):
    """What an approved answer has changed since the one that was sent back."""

    since: str  # "answer 1"
    summary: str  # "4 of 8 values have changed."
    result: list[ResultPart]  # only the parts that have changed
    code: list[str]  # one hunk of a diff; empty if the code is the same


class StaleWords(TypedDict):
    """Says that the words were not written for the present result."""

    headline: str  # "Written for earlier data."
    change: str  # "The chart is new, and 12 of 16 values have changed."
    earlier: list[ResultPart]  # empty if that result is gone
    note: str  # asks for new words; empty if the node takes no note


class ShownReading(TypedDict):
    """Another option of an assumption, and what the answer gives with it."""

    option: str
    state: Literal["missing", "pending", "same", "changed", "failed"]
    text: str  # the most telling change, such as "lost: 174 → 121" or "6 of 9 values"; or the error
    then: str  # the new value with which that text ends; empty if it has none


class ShownAssumption(TypedDict):
    name: str
    question: str
    option: str  # the one in force
    standing: str  # "decided" or "only in this answer"; empty if the agent has chosen it
    is_own: bool  # it was given with `only=`
    others: list[ShownReading]
    remark: str  # that the readings are from newer data, or that the file of rules disagrees
    is_folded: bool


class AssumptionBox(TypedDict):
    all: list[ShownAssumption]
    fold: str  # what is folded: "1 more gives the same result on this data, 1 is decided"
    is_due: bool  # readings that need no click are missing, so a page that shows the box asks for them
    may_decide: bool
    result_id: str  # differs for each result, so that no preview outlasts the one that it was made for


class MovedAnswer(TypedDict):
    node: str
    label: str  # "Q4, lost" or "6 of 9 values"
    now: str
    then: str
    error: str
    result: list[ResultPart]  # with its changes marked, if no single value tells them


class KeptOption(TypedDict):
    """The decision for all that keeps an answer's present option."""

    line: str
    moves_others: bool  # other answers have another option, so it needs a preview of its own


class ShownDecision(TypedDict):
    """What a decision moves, and its line in the rules. For a remembered note, it has only the line."""

    headline: str  # "3 of 7 answers move"
    answers: list[MovedAnswer]
    remarks: list[str]  # about the other nodes below
    line: str
    about_line: str
    keep: KeptOption | None
    is_due: bool  # nobody has asked for the preview yet
    is_over: bool  # all answers have been run
    is_unwritten: bool  # it was applied, and the file lacks its line


class EarlierAnswer(TypedDict):
    """The answer that a note has put aside. Screens keep it until there is a new one."""

    headline: str  # "Earlier answer, from before the latest note."
    finding: NodeFinding


class NodeFinding(FindingLine):
    """A whole finding."""

    run: str
    question: str
    notes: list[FindingNote]  # what people have added to the question
    words: str  # Markdown
    unsupported: list[str]  # the numbers of its words, or of a memo, that are not in the result
    result: list[ResultPart]
    assumptions: AssumptionBox | None
    code: str
    byline: list[str]  # who made and checked it, in pieces of which every second is a name
    is_checked: bool  # whether somebody has approved this result
    remarks: list[str]  # what to know before trusting it, a sentence each
    cautions: list[str]  # the same about its decisions, the rules, its numbers and what its voters have missed
    reviews: list[FindingReview]  # also those of the answers that were sent back, the oldest first
    sent_back: int
    revision: AnswerRevision | None
    tries: int
    steps: int
    cost: str
    version: int  # in which its answer was applied; 0 if there is none
    proposal: str  # the id of its answer; empty if there is none
    began: float | None  # of the attempt at work, in unix seconds
    stale_words: StaleWords | None
    earlier: EarlierAnswer | None
    error: str
    repair: str  # the note that asks for a repair; empty if no agent could make one
    takes_notes: bool
    rules_file: str  # in which a note can be remembered; empty if the run writes no rules
    is_hidden: bool  # by preview=False
