"""The inputs of a file's run. Stores hold these records by name, as they hold those of `program`."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from hexdag_lab.judge.plain_files.rows.labels import Array, RowNumbers
from hexdag_lab.judge.plain_files.rows.scorers import Scorer
from hexdag_lab.judge.plain_files.running.tracing.readers import ReadKey

from .program import DealtFit, FileProgram, Start


class TableView(NamedTuple):
    """The read that gives the table, the training rows, and the columns that the unchanged code does not use.

    Attributes:
        fit_number: Which of the file's calls of `fit` makes the scored model.
        groups: The group, or the block of time, of each training row.
    """

    key: ReadKey | None
    train: RowNumbers
    unused: Sequence[str]
    hidden: Sequence[str]
    fit_number: int | None = None
    groups: Array | None = None
    is_ordered: bool = False


class ProgramInput(NamedTuple):
    """The user's code and data, once for all fits. The holdout's labels are hidden in it.

    Attributes:
        starts: The earliest start, and perhaps a quicker one at the split.
    """

    version: int
    program: FileProgram
    starts: Sequence[Start]
    scorer: Scorer
    table: TableView


class FitsInput(NamedTuple):
    """Some fits, and what the unchanged code predicts in each.

    Attributes:
        start: The start of these fits, if that of the program lacks something.
        files: The content of the files that the cells below the score read.
        order: Another order of the scored rows, on which no gain may depend; None if their order has a meaning.
        unhidden: The first fold with its true labels, for the owner's `inspect`. The holdout's are still hidden.
    """

    fits: Sequence[DealtFit]
    predictions: Sequence[Array]
    start: Start | None = None
    files: Mapping[str, bytes] = {}
    order: RowNumbers | None = None
    unhidden: DealtFit | None = None


class LabelsInput(NamedTuple):
    """True labels, with the groups, or the blocks of time, that an interval keeps together."""

    labels: Array
    groups: Array | None
    is_ordered: bool


class LeaksInput(NamedTuple):
    """What the checks of a proposal know in advance.

    Attributes:
        own_leak: Why no change of the file can be checked; else "".
        too_short: Why the holdout cannot establish a gain; else "".
        sources: The files, data sets and functions that can give the true labels.
        unchanged: The text of the code that may change.
        loaded: The sources that the unchanged code opens.
        hidden: The columns that tell the label.
        compared: For each reshuffled fit, which of the holdout's predictions and which of its own must agree.
        labels: The true labels of the holdout.
        predictions: What the unchanged code predicts for it.
        duplicates: The positions of the test rows that repeat a training row, if the plan warns of them.
        lacks_other_level: Whether no run can give the test labels another mean, as the user's code does not stand that.
    """

    own_leak: str
    too_short: str
    sources: Sequence[str]
    unchanged: str
    loaded: Sequence[str]
    hidden: Sequence[str]
    compared: Sequence[tuple[Array, Array]]
    scorer: Scorer
    labels: Array
    predictions: Array
    duplicates: Sequence[int] = ()
    lacks_other_level: bool = False
