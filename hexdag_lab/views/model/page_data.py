"""The content of the lab's pages, as the messages in messages.py carry it. Every text is plain text."""

# No `from __future__ import annotations`: TypedDict does not see `NotRequired` in a string.
from typing import Literal, NotRequired, TypedDict

from .boxes.data import GraphPicture
from .file_data import FileVersionRow
from .review_data import DiffData, Tone


class TonedText(TypedDict):
    """A text, and how much attention it needs."""

    text: str
    tone: Tone


class TableCell(TonedText):
    """A cell with a `note` below its text, or with `details` that are folded away."""

    note: NotRequired[TonedText]
    details: NotRequired[list[TonedText]]


class TableData(TypedDict):
    """A table. The first cell of a row names it, and `numbers` are the heads of the columns that hold numbers."""

    heads: list[str]
    rows: list[list[str | TableCell]]
    numbers: list[str]


class RunObjective(TypedDict):
    """The name of a run's score, and its present value, which is empty if there is none."""

    name: str
    value: str


class RunWaits(TonedText):
    """Something of a run that waits or goes on."""

    kind: Literal["proposal", "question", "study", "outdated"]


class RunFacts(TypedDict):
    """What only a run's journal says. `seconds` is the time that it has run, without the time at rest."""

    goal: str
    objective: RunObjective | None
    seconds: float
    waits: list[RunWaits]
    done: int
    cases: str  # the counts of a queue; empty for any other run
    cost: str
    inputs: str


class ListedRun(TypedDict):
    """A run on the page Runs. `facts` is null until its journal has been read."""

    id: str
    status: Literal["RUNNING", "PAUSED", "SUCCEEDED", "FAILED", "CANCELLED"]
    word: str
    orphaned: bool
    is_goal_unmet: bool  # also if its check has given no answer
    version: int
    nodes: int
    by: str
    started: float
    facts: RunFacts | None


class ListedFile(TypedDict):
    """A file on the page Runs, with all its runs. `scored` is its latest version that has a score."""

    file: str
    latest: FileVersionRow
    scored: FileVersionRow | None
    waits: list[RunWaits]


class RunsPage(TypedDict):
    """All files, and the runs that belong to none, the latest first."""

    files: list[ListedFile]
    rows: list[ListedRun]


class AgentsPage(TypedDict):
    """The members of the open run, and the trust that agents have earned for each tool in all runs."""

    run: str
    agents: TableData
    tools: TableData


class WorkersPage(TypedDict):
    """The lab's workers and regions, the work of the open run by worker, and the workers that the viewer may drain."""

    workers: TableData
    run: str
    work: TableData
    regions: TableData
    drain: list[str]


class VersionSide(TypedDict):
    """A version with its origin."""

    number: int
    about: str


class VersionPair(TypedDict):
    """Two versions, and what differs between them."""

    sides: list[VersionSide]
    picture: GraphPicture | None  # None if their graphs are the same
    cost: str  # how the dollars of one pass change; empty if that is not known


class ConflictSide(TypedDict):
    """What one author wants. `shown`: the draft has this side for now."""

    by: str
    text: str
    shown: bool
    ago: str


class ConflictChoice(TypedDict):
    """A way to settle a conflict, with the diff of the node that it puts into the draft, if that differs."""

    label: str
    diff: DiffData | None


class DraftConflict(TypedDict):
    """An open conflict of a draft."""

    id: str
    title: str
    kind: str
    text: str
    sides: list[ConflictSide]
    choices: list[ConflictChoice]


class DraftContent(TypedDict):
    """A draft that can be read. `svg` is empty if its graph is too large to draw."""

    name: str
    summary: str
    conflicts: list[DraftConflict]
    copies: TableData
    picture: GraphPicture | None
    changes: TableData


class DraftFailure(TypedDict):
    """A draft that cannot be read."""

    name: str
    error: str


class DraftsPage(TypedDict):
    """All drafts of a lab."""

    drafts: list[DraftContent | DraftFailure]


class MemberData(TypedDict):
    """A member in the line of the team. `since` is when its present work began, if that is known."""

    name: str
    is_person: bool
    state: Literal["working", "waiting", "idle"]
    text: str
    since: float | None


class OperationData(TypedDict):
    """An operation of the catalog. `params` has the default of each parameter, and `inputs` take results of nodes."""

    name: str
    doc: str
    params: dict[str, str]
    inputs: list[str]


class StepChoices(TypedDict):
    """What the form *Add a node* offers. `takers` are the agents that take tasks, each with what it does."""

    operations: list[OperationData]
    takers: dict[str, str]
    nodes: list[str]


class NoRunYet(TypedDict):
    """What a page gets instead of its data while the lab has no run."""

    none: Literal[True]
