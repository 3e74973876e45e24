"""When a file's experiment may end after its first fold, and what is recorded if it does."""

from __future__ import annotations

from typing import Literal, NamedTuple

from hexdag_lab.core.base.codec import record

from .value import ValueRef

StopCause = Literal["lost", "time"]


class FirstFoldRule(NamedTuple):
    """When an attempt skips the folds after its first one.

    Attributes:
        kind: A "race" skips them if its first fold is clearly worse than `predictions`. A "repeat" skips them if its
            first fold equals `predictions`, and takes the other folds from there.
        predictions: Those of an earlier experiment on all folds; None for the baseline's.
        seconds: A race also stops if all folds together would take longer than this. If that is clear while the
            first fold still runs, the attempt is ended by SIGALRM.
    """

    kind: Literal["race", "repeat"]
    predictions: ValueRef | None
    seconds: float | None = None


@record
class FirstFoldResult:
    """Why a race has stopped. `difference` is the candidate's score on the first fold, less its rival's."""

    cause: StopCause
    difference: float | None
    needed_seconds: float


class StoppedAtFirstFold(Exception):
    """Ends the attempt of a race. Its arguments are the fields of a `FirstFoldResult`."""


@record
class EarlyStop:
    """Why a built-in agent's candidate has no score.

    Attributes:
        cause: "lost" if it was clearly worse than the best so far on the first fold. "time" if it took longer than
            its `time_limit`, or would have.
        needed_seconds: An estimate for all folds. If the first one has not finished, the time that it got.
        estimate: Its rival's score, shifted by the difference on the first fold; None if that is not known.
    """

    cause: StopCause
    needed_seconds: float
    estimate: float | None = None
