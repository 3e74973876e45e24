"""The types of the tab Findings. A page gets only the rows that it lists, and only the results that are open."""

from typing import NotRequired, TypedDict

from .finding_data import FindingPhase


class FindingsQuery(TypedDict, total=False):
    """What the reader has opened. It names nodes and not groups, because a new version may regroup the tasks."""

    pages: int  # of rows, or of hits
    open: list[str]
    unfolded: dict[str, int]  # by one of a group's nodes, how many of the group are listed
    decisions: int  # how many are listed; with 0, the latest noes
    search: str


class PersonDecision(TypedDict):
    """A person's vote, in the parts of a sentence: marie rejected `publish` in Edition Dutch: "Old prices"."""

    proposal: str
    at: float
    by: str
    verb: str
    is_no: bool  # also for a request for changes, an edit and a corrected call
    tool: str  # empty unless the vote was on a call
    subject: str  # the proposal's title; for a call, that of its node, with its item
    reason: str


class FindingsRow(TypedDict):
    """The `FindingLine` of a task, or the like for a group."""

    title: str
    agent: str
    state: FindingPhase
    text: str
    mark: NotRequired[str]
    began: NotRequired[float]  # of the attempt at work, in unix seconds
    awaits_decision: NotRequired[bool]
    found: NotRequired[list[tuple[str, str]]]  # of a group's first finished tasks: the name, and how the result begins


class ListedTasks(TypedDict):
    """A task, or a group with those of its tasks that are listed. A group's line has the key "group " + `first`."""

    first: str
    size: int
    nodes: list[str]


class FindingsPage(TypedDict):
    """The order of the rows. It does not change with a task's progress."""

    final: list[str]
    groups: list[ListedTasks]
    more: int  # tasks below the listed ones


class ListedDecisions(TypedDict):
    total: int
    noes: int
    listed: list[PersonDecision]


class SearchHit(TypedDict):
    node: str
    title: str
    agent: str
    state: FindingPhase
    mark: str  # as in the task's row, such as "stale"
    snippet: tuple[str, str, str]  # before the match, the match, and after it


class FindingsSearch(TypedDict):
    """The hits so far for `text`."""

    text: str
    results: int  # that can be searched
    found: int
    hits: list[SearchHit]
    partly: int  # results without a hit, of which only the preview could be searched
    is_done: bool
