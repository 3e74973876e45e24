"""The data that a study's board draws. `make bundles` generates its TypeScript types."""

from collections.abc import Sequence
from typing import Literal

from typing_extensions import TypedDict  # pydantic does not read that of Python 3.11

from .review_data import DiffData, TermsData


class StudyHead(TypedDict):
    """A study without its experiments. `why` says why it has ended or was not opened. Times are in unix seconds."""

    id: str
    run: str
    version: int
    title: str
    status: Literal["waiting", "refused", "open", "proposing", "ended"]
    why: str
    opening: str
    opener: str
    opened_at: float | None
    ended_at: float | None
    objective: str
    direction: Literal["min", "max"]
    baseline: float
    best: str
    most_experiments: int
    most_seconds: float
    may_change: Sequence[str]
    terms: TermsData
    errors: Sequence[str]
    proposal: str
    proposal_state: str
    may_stop: bool
    may_propose: bool


class ExperimentRow(TypedDict):
    """An experiment in the ledger, with shortened texts. The baseline has the number 0."""

    id: str
    number: int
    parent: str
    by: str
    reason: str
    state: Literal["running", "succeeded", "failed"]
    score: float | None
    seconds: float
    error: str


class OutputData(TypedDict):
    """A text or an image of a node. `image` is a data URL, and `text` then describes it."""

    node: str
    stream: str
    text: str
    image: str


class ExperimentData(TypedDict):
    """The selected experiment, with its diff against the experiment `against`."""

    id: str
    against: str
    reason: str
    error: str
    traceback: str
    diff: DiffData
    outputs: Sequence[OutputData]


class StudiesData(TypedDict):
    """The page *Studies*: all studies, the latest first, and the one shown. A new `key` means a new session."""

    studies: Sequence[str]
    study: str
    key: str
