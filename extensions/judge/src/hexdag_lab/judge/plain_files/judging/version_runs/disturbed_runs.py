"""`DisturbedRuns`: runs a version with its later rows disturbed, or with its test rows in another order."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Any, NamedTuple

import numpy as np

from hexdag_lab.judge.plain_files.facts.recorded_run import RecordedRun
from hexdag_lab.judge.plain_files.facts.variant import Variant
from hexdag_lab.judge.plain_files.judging.folds.hiding import Tables
from hexdag_lab.judge.plain_files.probes.later_rows import forget_rows, reverse_rows
from hexdag_lab.judge.plain_files.probes.row_order import other_order, reorder_rows
from hexdag_lab.judge.plain_files.rows.labels import Array, RowNumbers, length
from hexdag_lab.judge.plain_files.rows.tables import ValuePath, member_at
from hexdag_lab.judge.plain_files.running.confinement.isolation import Isolation
from hexdag_lab.judge.plain_files.running.replay.program import ColumnPatch
from hexdag_lab.judge.plain_files.running.tracing.readers import ReadKey

from .rerun import Conditions, FalseLabels, RowDraws, VersionRun
from .scoring import RunScore, scored_arrays

TableChange = Callable[[Any, ValuePath, RowNumbers], None]


class ScorePlaces(NamedTuple):
    """Where a further run finds the rows and the score of a version.

    Attributes:
        conditions: Those under which it gets the same rows, and ends at the score.
        calls: The positions of the score's calls among all calls of a metric.
        position: Which argument of the metric has the labels.
        rows: For each table that is read, the number that its rows have among those that are split.
        label_columns: Where the labels are in those tables.
        scored: The scored rows, in the order in which the metric gets them.
        futures: For each run of a forecast, the later test rows.
        order: Another order of the scored rows; None if their order has a meaning, or if they are of several folds.
        has_test_tables: Whether the tables of the test rows can be told by their length.
    """

    conditions: Conditions
    calls: Sequence[int]
    position: int
    rows: Mapping[ValuePath, RowNumbers]
    label_columns: Sequence[tuple[ValuePath, int | None]]
    scored: RowNumbers
    futures: Sequence[RowNumbers]
    order: RowNumbers | None
    has_test_tables: bool


def find_places(score: RunScore) -> ScorePlaces | None:
    """Return None if it is not known whether the order of its rows has a meaning."""
    if score.main.candidate is None:
        return None
    splitter = score.main.candidate.splitter
    holdout = splitter.holdout
    scored = score.rows.scored
    is_one_split = not len(score.rows.folds)
    order = None
    if is_one_split and score.layout.rows and not splitter.cv_strategy.is_ordered:
        order = other_order(len(scored), splitter.cv_strategy.groups(scored))
    beginnings = splitter.cv_strategy.beginnings(holdout, splitter.labels)
    split = score.split_statement
    draws = RowDraws.of(score.checked.run, split, only_unseeded=False)
    return ScorePlaces(
        conditions=Conditions(draws, split, end=score.main.score.moment.statement),
        calls=[score.checked.trace.scores.index(call) for call in score.calls],
        position=score.main.position,
        rows=score.layout.rows,
        label_columns=[(column.path, column.column) for column in score.layout.columns],
        scored=scored,
        futures=[np.setdiff1d(holdout.scored, part.scored) for part in beginnings],
        order=order,
        has_test_tables=is_one_split and len(holdout.train) != len(scored),
    )


class Scored(NamedTuple):
    """What the metric of a run gets."""

    labels: Array
    predictions: Array


class DisturbedRuns(NamedTuple):
    """The further runs of one version, in the sandbox. One that fails, or scores other rows, gives None."""

    isolation: Isolation
    recorded: RecordedRun
    root: str
    settings: Mapping[str, bytes]
    places: ScorePlaces

    def undisturbed(self) -> Scored | None:
        """Run it as it is."""
        return self._run(FalseLabels())

    def reordered(self) -> Scored | None:
        """Run it with the test rows in another order, and return them in their usual one."""
        scored, order = self.places.scored, self.places.order
        if order is None:
            return None
        run = self._run(self._in_reads(lambda table, _, rows: reorder_rows(table, rows, scored, order)))
        back = order.argsort()
        return None if run is None else Scored(run.labels[back], run.predictions[back])

    def with_other_future(self, number: int, *, in_reads: bool, below_split: bool) -> Scored | None:
        """Run it with one of the `futures` disturbed, and return the earlier rows."""
        future = self.places.futures[number]
        is_earlier = self.earlier_rows(number)

        def reverse(table: Any, path: ValuePath, rows: RowNumbers) -> None:
            labels = [column for where, column in self.places.label_columns if where == path]
            reverse_rows(table, np.flatnonzero(np.isin(rows, future)), labels)

        changes = self._in_reads(reverse) if in_reads else FalseLabels()
        if below_split:
            forget = partial(_forget, len(is_earlier), int(is_earlier.sum()))
            changes = changes._replace(patch=forget, after=self.places.conditions.split)
        run = self._run(changes)
        return None if run is None else Scored(run.labels[is_earlier], run.predictions[is_earlier])

    def earlier_rows(self, number: int) -> Array:
        """Return for each scored row whether it comes before one of the `futures`."""
        return ~np.isin(self.places.scored, self.places.futures[number])

    def can_disturb_below_split(self, number: int) -> bool:
        """Return whether the tables of the test rows end with one of the `futures`."""
        is_earlier = self.earlier_rows(number)
        return self.places.has_test_tables and bool(is_earlier[: is_earlier.sum()].all())

    def _in_reads(self, change: TableChange) -> FalseLabels:
        def disturb(key: ReadKey, value: Any) -> None:
            for path, rows in self.places.rows.items():
                if path[0] == key:
                    change(member_at(value, path[1:]), path, rows)

        return FalseLabels(disturb=disturb if self.places.rows else None)

    def _run(self, changes: FalseLabels) -> Scored | None:
        """Run the version with these changes to its tables. Return what it scores, or None if it fails."""
        places = self.places
        variant = Variant(purpose="score", settings=self.settings)
        run = VersionRun(self.recorded, variant, self.root, places.conditions._replace(labels=changes))
        try:
            run.run_in(self.isolation)
            scored = Scored(*scored_arrays([run.trace.scores[call] for call in places.calls], places.position))
        except Exception:  # the user's code, on rows that it does not expect
            return None
        finally:
            run.release()
        return scored if len(scored.labels) == len(places.scored) else None


def _forget(count: int, kept: int, tables: Tables) -> list[ColumnPatch]:
    """Return patches that give later rows other values, since a mean of the test rows ignores a mere reordering."""
    return [
        ColumnPatch(path, column, values)
        for path, table in tables.items()
        if length(table) == count
        for column, values in forget_rows(table, kept)
    ]
