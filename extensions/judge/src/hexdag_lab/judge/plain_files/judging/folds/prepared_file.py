"""`PreparedFile`: all that the study of a file needs."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, NamedTuple

from hexdag_lab.core.studies.file_plan import FilePlan
from hexdag_lab.core.studies.terms import StudyCalls

if TYPE_CHECKING:  # NumPy loads only while the file runs
    from hexdag_lab.judge.plain_files.rows.labels import Array, RowNumbers


class PredictedFolds(NamedTuple):
    """What the user's unchanged code predicts on the folds. A comparison needs only this, so it is sent first.

    Attributes:
        scored: The rows of each fold, among those that the file divides.
        labels: The true ones of all folds.
        groups: The group, or the block of time, of each of these rows.
    """

    scored: Sequence[RowNumbers]
    predictions: Sequence[Array]
    labels: Array
    groups: Array | None


class PreparedFile(NamedTuple):
    """A plan, the text of the changeable cells and modules, and the inputs of the run that `graph` makes.

    `calls` is what the study of a prompt may call; None for any other."""

    plan: FilePlan
    texts: dict[int, str]
    files: dict[str, str]
    inputs: dict[str, Any]
    calls: StudyCalls | None = None
