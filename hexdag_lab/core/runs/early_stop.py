"""What the first fold of a file's experiment decides, and the record of a candidate that has not run to its end."""

from __future__ import annotations

from typing import Literal, NamedTuple

from ..base.codec import record
from .value import Kept

StopCause = Literal["lost", "time"]


class FirstFoldRule(NamedTuple):
    """When an attempt leaves out its other folds.

    Attributes:
        kind: In a "race", if the first one clearly loses against `predictions`. In a "repeat", if it equals them.
        predictions: Those of an earlier experiment on all folds; None for the baseline's.
        seconds: A race also stops if all folds would take longer. If the first one shows that before its end,
            the attempt ends with SIGALRM.
    """

    kind: Literal["race", "repeat"]
    predictions: Kept | None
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
