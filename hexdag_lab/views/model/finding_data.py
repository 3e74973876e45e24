"""The types of a finding: what one node has found. No text in them is HTML, and none has a key."""

from typing import Any, Literal, NotRequired

from typing_extensions import TypedDict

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
    reason: str
    is_yes: bool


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


class EarlierAnswer(TypedDict):
    """The answer that a note has put aside. Screens keep it until there is a new one."""

    headline: str  # "Earlier answer, from before the latest note."
    finding: "NodeFinding"


class NodeFinding(FindingLine):
    """A whole finding."""

    run: str
    question: str
    notes: list[FindingNote]  # what people have added to the question
    words: str  # Markdown
    result: list[ResultPart]
    code: str
    byline: list[str]  # who made and checked it, in pieces of which every second is a name
    is_checked: bool  # whether somebody has approved this result
    remarks: list[str]  # what to know before trusting it, a sentence each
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
    is_hidden: bool  # by preview=False
