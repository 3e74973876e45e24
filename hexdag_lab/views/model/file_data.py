"""The history and the page of a file, as the messages in messages.py carry them. Every text is plain text."""

# No `from __future__ import annotations`: TypedDict does not see `NotRequired` in a string.
from typing import Literal, TypedDict

from .cell_waves_data import CellWavesData
from .review_data import FindingData, VerdictCardData

VerdictWord = Literal["", "better", "worse", "unclear", "unchecked"]


class PlottedScore(TypedDict):
    """The test score of a version.

    `test_rows` identifies its rows, if they are known. `follows` is the earlier version that a plot joins it with.
    `is_of_other_rows`: the latest check has scored other rows."""

    metric: str
    best: Literal["min", "max"] | None
    value: float
    text: str
    is_untrue: bool
    is_of_other_rows: bool
    test_rows: str
    follows: int | None


class FileVersionRow(TypedDict):
    """A version of a file. `outcome` says what has become of it, and `why` has the sentences below its verdict."""

    number: int
    at: float
    by: str
    title: str
    score: PlottedScore | None
    verdict: VerdictWord
    outcome: str
    is_rejected: bool
    why: list[str]


class FileHistoryData(TypedDict):
    """All versions of a file, the oldest first.

    `file` names it in requests. `barred` says why the viewer may not restore. `is_here`: it is the open notebook."""

    file: str
    name: str
    versions: list[FileVersionRow]
    barred: str
    is_here: bool


class RestoredData(TypedDict):
    """What a restore has done, and what is outdated now."""

    text: str
    notes: list[str]


class FileWavesData(TypedDict):
    """The cells of a file as it is now. `state` says how that relates to its history, or that it runs."""

    name: str
    state: str
    is_running: bool
    cells: CellWavesData


class EditChoices(TypedDict):
    """The versions that the buttons of an edit restore and accept; null for a button that it does not have."""

    go_back_to: int | None
    accept: int | None


class CheckAnswer(TypedDict):
    """What the latest check of a file has found. `remark` says so if that was of an earlier version.

    With a `card`, that takes the place of the `headline`."""

    card: VerdictCardData | None
    choices: EditChoices | None
    headline: str
    subject: str
    remark: str
    why: list[str]
    findings: list[FindingData]
    counts: str


class OpenProposal(TypedDict):
    """A proposal for a file that waits. `outcome` is its verdict, or the scores of a fix."""

    id: str
    heading: str
    outcome: str
    waits: str


class FileStudy(TypedDict):
    """A study of a file. `proposal` is empty if it has made none."""

    id: str
    started: float
    use: str
    outcome: str
    is_open: bool
    proposal: str


class FilePageData(TypedDict):
    """The page of a file, without its cells and its history. `runs` are ours, the latest first."""

    file: str
    answer: CheckAnswer | None
    proposals: list[OpenProposal]
    studies: list[FileStudy]
    runs: list[str]
