"""`Splitter`: the rows of the file's holdout and of our folds, their groups, and how a run gets them."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Any, ClassVar, NamedTuple, Self

from hexdag_lab.judge.plain_files.rows.cv_strategy import CVStrategy, Fold
from hexdag_lab.judge.plain_files.rows.labels import Array, RowNumbers, column_of, length, places_of, take
from hexdag_lab.judge.plain_files.rows.tables import ValuePath
from hexdag_lab.judge.plain_files.running.tracing.trace import RowSelection, RunMoment, SeenScore, Trace

from .deal import Deal


class ScoredLabels(NamedTuple):
    """The calls of a metric at one place, which are several in a loop, and which argument may have the labels.

    Attributes:
        scores: The calls for one item of the file's loops.
        at_site: Those for all items, up to the last of `scores`.
    """

    scores: Sequence[SeenScore]
    position: int
    at_site: Sequence[SeenScore] = ()

    @property
    def moment(self) -> RunMoment:
        """The moment of the last metric call."""
        return self.scores[-1].moment

    @property
    def labels(self) -> Array:
        """Those of the last call."""
        return self.scores[-1].call.arguments[self.position]


@dataclass(kw_only=True)
class Splitter(ABC):
    """The file's evaluation. It has the true labels, so only its `Deal`s reach an experiment.

    Attributes:
        moment: Where the code first divides the rows.
        labels: Those of all rows that are divided.
        tables: The tables of these rows, those that the file divides first.
        holdout: The rows of the verdict.
        cv_strategy: Whether the rows are independent, in groups or in the order of time.
        repeats: How many calls of the metric make the score.
    """

    is_cross_validation: ClassVar[bool] = False

    moment: RunMoment
    labels: Array
    tables: list[Any]
    holdout: Fold
    cv_strategy: CVStrategy
    repeats: int = 1

    @classmethod
    @abstractmethod
    def find(cls, trace: Trace, scored: ScoredLabels) -> Self | None:
        """Return the split that gave some labels; None if it is of another kind. Raises `Refused` if it is unfit."""

    @abstractmethod
    def deal(self, fold: Fold) -> Deal:
        """Return what gives the code the rows of a fold, or of the holdout."""

    @property
    def last_statement(self) -> int:
        """The last statement that divides the rows."""
        return self.moment.statement

    def folds(self, count: int) -> list[Fold]:
        """Return up to `count` folds of the training rows."""
        return self.cv_strategy.folds(self.holdout, self.labels, count)

    def calls_of(self, scored: ScoredLabels) -> list[SeenScore]:
        """Return the calls of the metric that make the score."""
        return list(scored.scores[-self.repeats :])

    def scored_rows(self) -> list[RowNumbers]:
        """Return the rows that each of those calls gets; of a cross-validation, only those of the holdout."""
        return [self.holdout.scored]

    def given_rows(self) -> dict[ValuePath, RowNumbers]:
        """Return the rows of those tables among what the file reads that are a side of the split."""
        return {}

    def describe(self, folds: int) -> str:
        """Say in one line how the file validates, and what a study makes of it."""
        return self.cv_strategy.describe(self.holdout, folds)


def tables_of(selections: Sequence[RowSelection]) -> list[Any]:
    """Return the table of each subscript. One in a loop or a function runs several times, and counts with its first."""
    by_site = {selection.moment.site: selection.table for selection in reversed(selections)}
    return list(reversed(by_site.values()))


def all_labels(tables: Iterable[Any], rows: RowNumbers, scored: Array) -> Array | None:
    """Return the whole column whose `rows` are the scored labels or determine them; None if no table has one."""
    if len(rows) != len(scored):
        return None
    long_enough = [table for table in tables if length(table) > rows.max()]
    places = places_of([take(table, rows) for table in long_enough], scored)
    if not places:
        return None
    return column_of(long_enough[places[0].array], places[0].column)
