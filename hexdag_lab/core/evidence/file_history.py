"""The events in the history of a notebook or script. They are facts, on which nobody votes.

Each names its blobs itself, since a blob that no row names is collected.
"""

from __future__ import annotations

from typing import Literal

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.runs.metrics import Direction

from .figures import HoldoutVerdict

VersionOrigin = Literal["edit", "pull", "undo", "restore"]
_NO_BLOBS: FrozenDict[str] = FrozenDict()


@record
class StoredCode:
    """The blobs with the code of a file, its modules and its settings.

    Attributes:
        masked: The code without its secrets.
        exact: The code as the user wrote it, encrypted with the lab's key; empty if it has no secret.
    """

    masked: str
    exact: str = ""


@record
class RecordedScore:
    """The test score of a version.

    Attributes:
        value: None if it is not a finite number.
        verdict: None if it was compared with nothing.
        base: The version that it was compared with; None for any other base.
        test_rows: Identifies the scored rows with their labels; empty if they are not known.
        is_of_proposal: Whether it comes from the proposal that has made the version.
        mistake: What makes it untrue; empty if no check has failed.
        why: The reason for the verdict of a proposal. That of a check is in its `FileCheck`.
        predictions: The digest of what it predicts for the test rows; empty if that is not known.
        keep: Whether the edit should be kept; None if that cannot be told.
        is_accepted: Whether the check makes its version a base for later edits; None if it has no say in that.
    """

    metric: str = ""
    value: float | None = None
    best: Direction | None = None
    verdict: HoldoutVerdict | None = None
    base: int | None = None
    test_rows: str = ""
    is_of_proposal: bool = False
    mistake: str = ""
    why: str = ""
    predictions: str = ""
    keep: bool | None = None
    is_accepted: bool | None = None


@record
class FileVersionRecorded:
    """The code was seen to differ from the version before.

    Attributes:
        awaits_acceptance: Whether it is no base until it is accepted. Up to release 0.5, each version was one.
    """

    at: float
    number: int
    by: str
    title: str
    code: StoredCode
    origin: VersionOrigin = "edit"
    awaits_acceptance: bool = False


@record
class FileVersionAccepted:
    """A version is a base for later edits, whatever its check has said."""

    at: float
    number: int
    by: str


@record
class FileTextUpdated:
    """The latest version has other comments or calls of ours now, or its cells have other positions."""

    at: float
    number: int
    code: StoredCode


@record
class FileVersionScored:
    """A check or a study has measured a version.

    Attributes:
        check: The blob of the `FileCheck`; empty for a study.
        results: By key, the blobs of the predictions that later comparisons may reuse.
        run: The run of the study or the fix; empty for a check.
    """

    at: float
    number: int
    score: RecordedScore
    check: str = ""
    results: FrozenDict[str] = _NO_BLOBS
    run: str = ""


@record
class FileBytesSaved:
    """A restore is about to overwrite files of this version.

    Attributes:
        files: By its path from the file's folder, the encrypted blob with the bytes of each.
    """

    at: float
    number: int
    files: FrozenDict[str]


@record
class FixRunStarted:
    """The file has got a run in which its fixes are put to the vote."""

    at: float
    run: str


@record
class ColumnAnswered:
    """Somebody has said whether a column is known at the time of a prediction. None takes the answer back."""

    at: float
    by: str
    column: str
    is_known: bool | None


@record
class AnswersRecorded:
    """A run of some version has got answers of a language model. `calls` is their blob."""

    at: float
    calls: str


HistoryEvent = (
    FileVersionRecorded
    | FileVersionAccepted
    | FileTextUpdated
    | FileVersionScored
    | FileBytesSaved
    | FixRunStarted
    | ColumnAnswered
    | AnswersRecorded
)


def blobs_of(event: HistoryEvent) -> list[str]:
    """Return the names of the blobs that an event needs."""
    match event:
        case FileVersionRecorded(code=code) | FileTextUpdated(code=code):
            names = [code.masked, code.exact]
        case FileVersionScored():
            names = [event.check, *event.results.values()]
        case FileBytesSaved():
            names = list(event.files.values())
        case AnswersRecorded():
            names = [event.calls]
        case FileVersionAccepted() | FixRunStarted() | ColumnAnswered():
            names = []
    return [name for name in names if name]
