"""Compares two versions of a graph that asks a model: its grader, its failed and shared calls, and its changed rows."""

from __future__ import annotations

from collections.abc import Hashable, Iterator
from functools import cached_property
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.dag.code.source.text_nodes import is_text
from hexdag_lab.core.dag.node import SOURCE
from hexdag_lab.core.evidence.row_changes import RowChanges, row_changes
from hexdag_lab.core.machine.explain.work import ended_in
from hexdag_lab.core.machine.model_calls.passes import NodePass, cost_of, pass_of_result, too_many_failures
from hexdag_lab.core.runs.metrics import Direction
from hexdag_lab.core.runs.run import NodeRecord
from hexdag_lab.lab.connection.connection import Connection
from hexdag_lab.lab.results import read_result
from hexdag_lab.runtime.publish.run_view import RunView
from hexdag_lab.scores.paired import PairedMeasure, measure_pair
from hexdag_lab.scores.row_gains import allow_for_failures
from hexdag_lab.scores.row_marks import is_mean_of
from hexdag_lab.scores.score import MEAN, Score, score

from .changes import changed_rows, why_withheld
from .reading import read_or_none
from .tracing import ScoredGraph, TracedRows


class VersionPass:
    """The pass over its rows with which a version has got its score.

    Attributes:
        calls: Those of each node that has made any, down to the one that scores.
    """

    def __init__(self, connection: Connection, view: RunView, number: int, node: str, scored: Score) -> None:
        self.number, self.node, self.score = number, node, scored
        self._connection, self._view = connection, view
        self._version = view.state.versions[number - 1]
        self.dag = self._version.dag
        self._records = ended_in(view.state, number, self.dag.above(node) | {node}).records
        ledger = view.state.ledger
        passes = {
            name: pass_of_result(ledger, name, self._first_made(name, rec)) for name, rec in self._records.items()
        }
        self.calls = {name: calls for name, calls in passes.items() if calls.entries}
        self.cost = cost_of(ledger, self.calls.values())

    def _first_made(self, name: str, rec: NodeRecord) -> NodeRecord:
        """The record of the attempt that first made this result, which has the calls of a reverted or reused one."""
        if rec.result is None or not (rec.calls.calls or rec.reuse.origin):
            return rec
        for version in self._view.state.versions[: self.number]:
            old = version.nodes.get(name)
            if old is None or old.result is None or old.result.sha256 != rec.result.sha256 or not old.calls.calls:
                continue
            if not rec.calls.calls or (old.calls, old.seconds) == (rec.calls, rec.seconds):
                return old
        return rec

    @cached_property
    def rows(self) -> TracedRows | None:
        """Its rows; None if its score has no marks."""
        if self.score.by_row is None:
            return None
        return TracedRows(ScoredGraph(self.score, self.node, self.dag, self._version.inputs, self.calls, self._read))

    @property
    def has_texts(self) -> bool:
        """Whether the texts of its rows may be shown."""
        return not why_withheld(self._view, self.dag, self._records, self.node)

    def digest_of(self, name: str) -> str:
        """Return what identifies a result or an input."""
        kept = self._records[name].result if name in self._records else self._version.inputs.get(name)
        return "" if kept is None else kept.sha256

    def _read(self, name: str) -> Any:
        rec = self._records.get(name)
        if rec is None:
            return read_or_none(self._version.inputs.get(name), self._connection.shipping.read)
        run = self._view.state.run
        return read_or_none(rec.result, lambda kept: read_result(self._connection, run, name, rec.fence, kept))

    def items_of(self, name: str) -> list[Any] | None:
        """Return the item of a map that each row belongs to; None if that is not known."""
        return None if self.rows is None else self.rows.items_of(name)

    def has_rows(self, name: str) -> bool:
        """Return whether a node answers for the scored rows, and does not only prepare something for them all."""
        return name == self.node or (self.rows is not None and self.rows.has_rows(name))


class _Failures(NamedTuple):
    """The positions of the rows whose calls have failed, and how many further rows, which are not known, may have."""

    rows: set[int]
    others: int
    why: str


class PairedPasses:
    """Two passes whose scores have the same rows. Positions are those in the later one.

    Attributes:
        left_out: The rows whose call has failed on either side.
    """

    def __init__(self, before: VersionPass, after: VersionPass, best: Direction) -> None:
        self._before, self._after, self._best = before, after, best
        self._count = after.score.rows
        old, new = before.score.by_row, after.score.by_row
        self._earlier = np.arange(self._count) if old is None or new is None else new.positions_in(old)
        self._is_mean = all(_is_mean(side.score) for side in (before, after))
        self._failures = self._failures_of(before), self._failures_of(after)
        self.left_out = self._failures[0].rows | self._failures[1].rows

    def _in_order(self, side: VersionPass, values: Any) -> list[Any]:
        return list(values) if side is self._after else [values[position] for position in self._earlier]

    # -- what rules out a verdict

    def why_unchecked(self) -> str:
        """Return why the two give no verdict, with the fix; "" if they do."""
        return next(filter(None, self._obstacles()), "")

    def _obstacles(self) -> Iterator[str]:
        yield self._other_grader()
        too_many = too_many_failures(len(self.left_out), self._count, "rows")
        if why := self._failures[0].why or self._failures[1].why or too_many:
            yield f"{why} Let such a call raise its error, give its node retries=3, and compute both versions again."
        yield from map(self._unknown_batches, (self._before, self._after))

    def _other_grader(self) -> str:
        """Say why the marks of the two versions cannot be compared; empty if they can."""
        # Marks know neither their labels nor their metric, so the code that has given them must be the same.
        old, new = self._before.rows, self._after.rows
        if old is None or new is None or new.score.metric != MEAN:
            return ""
        versions = f"v{self._before.number} and v{self._after.number}"
        labels = zip(self._in_order(self._before, old.labels), new.labels, strict=True)
        if any(one and other and one != other for one, other in labels):
            return f"{versions} have other labels for the same rows. Compare versions with the same labels."
        if self._in_order(self._before, old.by_row.marks) == new.by_row.marks.tolist():
            return ""
        for name in dict.fromkeys([*old.graders(), *new.graders()]):
            if self._grades_otherwise(name, old, new):
                return (
                    f"{name} gives the marks, and differs between {versions}. Compare versions with the same {name}. "
                    "To judge an edit of the parsing, move that into a node which does not take the labels."
                )
        return ""

    def _grades_otherwise(self, name: str, old: TracedRows, new: TracedRows) -> bool:
        """Whether the grading node `name` may mark the same answers differently in the two versions."""
        before, after = self._before, self._after
        if name not in before.dag or name not in after.dag or _code_of(before, name) != _code_of(after, name):
            return True
        settings = {*old.settings_of(name), *new.settings_of(name)}
        is_same = all(before.digest_of(source) == after.digest_of(source) for source in settings)
        if is_same and before.dag.nodes[name].digest == after.dag.nodes[name].digest:
            return False
        if name in after.calls:  # a judge's marks vary anyway, so they cannot show what a setting does
            return True
        answers = zip(self._in_order(before, old.answers), new.answers, strict=True)
        marks = zip(self._in_order(before, old.by_row.marks), new.by_row.marks, strict=True)
        return any(one == other and was != now for (one, other), (was, now) in zip(answers, marks, strict=True))

    def _unknown_batches(self, side: VersionPass) -> str:
        """Say that rows have shared calls without `groups=`; empty if they have not."""
        # An answer that cannot be parsed spoils all rows of its call, so those are not independent.
        if side.score.groups is not None:
            return ""
        for name, calls in side.calls.items():
            items = side.items_of(name)
            is_known = items is not None and (self._is_mean or len(set(items)) == len(items))
            has_batches = 0 < 2 * len(calls.answered) <= self._count and not _only_embeds(calls)
            if has_batches and not is_known and side.has_rows(name):
                return (
                    f"{name} has answered {self._count:,} rows with {counted(len(calls.answered), 'call')} in "
                    f"v{side.number}, and rows that share a call count as one. "
                    "Pass each row's batch to hx.score as groups=, in both versions."
                )
        return ""

    def _failures_of(self, side: VersionPass) -> _Failures:
        """The scored rows whose model calls got no answer, and an estimate for calls that belong to no row."""
        rows: set[int] = set()
        others, why = 0, ""
        for name, calls in side.calls.items():
            failed = calls.unanswered
            items = side.items_of(name) if failed and self._is_mean else None
            if items is None:
                others += len(failed) * max(1, self._count // max(1, calls.requests))
                why = why or too_many_failures(len(failed), calls.requests, f"calls of {name} in v{side.number}")
                continue
            lost = {repr(entry.source.item) for entry in failed}
            rows.update(number for number, item in enumerate(self._in_order(side, items)) if repr(item) in lost)
        return _Failures(rows, others, why)

    # -- the comparison

    def measure(self, confidence: float) -> PairedMeasure:
        """Return the change of the score, without the rows that are left out."""
        before, after = self._before.score, self._after.score
        groups = self._groups() if self._is_mean else None
        if groups is not None and (self.left_out or len(set(groups)) < len(after.fingerprints)):
            before, after = (self._rescored(side, groups) for side in (self._before, self._after))
        pair = measure_pair([before], [after], confidence, self._best)
        failed = self._failures[0].others, self._failures[1].others
        return pair._replace(change=allow_for_failures(pair.change, before, after, self._best, failed))

    def _rescored(self, side: VersionPass, groups: NDArray[np.intp]) -> Score:
        assert side.score.by_row is not None
        kept = [number for number in range(self._count) if number not in self.left_out]
        marks = np.array(self._in_order(side, side.score.by_row.marks))[kept]
        has_groups = len(set(groups[kept])) < len(kept)
        return score(marks, groups=groups[kept] if has_groups else None, best=side.score.best)

    def _groups(self) -> NDArray[np.intp]:
        """Return a number for each row, which those share that have a group or a call in common on either side."""
        assert self._after.score.by_row is not None
        links: list[list[Hashable]] = [self._after.score.by_row.units.tolist()]
        for side in (self._before, self._after):
            maps = (side.items_of(name) for name, calls in side.calls.items() if not _only_embeds(calls))
            links += [self._in_order(side, items) for items in maps if items is not None]
        return _connected(self._count, links)

    @property
    def is_asked_by_row(self) -> bool:
        """Whether no node asks the model for something that all rows share, whose noise no interval sees."""
        return all(side.has_rows(name) for side in (self._before, self._after) for name in side.calls)

    @property
    def unknown_failures(self) -> int:
        """How many rows may have lost their answer, without being left out."""
        return self._failures[0].others + self._failures[1].others

    def row_changes(self) -> RowChanges:
        """Return the changed rows, and what a pass of each version costs."""
        before, after = self._before, self._after
        if before.rows is None or after.rows is None:
            return RowChanges(before=before.cost, after=after.cost)
        has_texts = before.has_texts and after.has_texts
        rows = changed_rows(before.rows, after.rows, self._best, has_texts=has_texts, left_out=self.left_out)
        left_out = len(self.left_out)
        return row_changes(rows, self._count - left_out, left_out=left_out, before=before.cost, after=after.cost)


def _is_mean(scored: Score) -> bool:
    return scored.by_row is not None and is_mean_of(scored.by_row.marks, scored)


def _only_embeds(calls: NodePass) -> bool:
    """Whether all calls are embeddings, which do not depend on the other texts in their batch."""
    return all(entry.receipt.operation == "embeddings" for entry in calls.entries)


def _code_of(side: VersionPass, name: str) -> Hashable:
    spec = side.dag.nodes[name]
    return spec.code.digest, spec.params.get(SOURCE) if is_text(spec) else None


def _connected(count: int, links: list[list[Hashable]]) -> NDArray[np.intp]:
    """Return one row of the component that each row is in. Rows are linked if a list has the same value for them."""
    roots = list(range(count))

    def root_of(row: int) -> int:
        while roots[row] != row:
            roots[row] = roots[roots[row]]
            row = roots[row]
        return row

    for values in links:
        first_rows: dict[Hashable, int] = {}
        for row, value in enumerate(values):
            if value is not None:
                roots[root_of(row)] = root_of(first_rows.setdefault(value, row))
    return np.array([root_of(row) for row in range(count)], np.intp)
