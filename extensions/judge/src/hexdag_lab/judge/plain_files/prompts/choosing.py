"""Gives the scores of a file their names, and chooses one."""

from __future__ import annotations

import ast
import re
from collections import Counter
from collections.abc import Iterator
from statistics import fmean
from typing import NamedTuple

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.dag.cells import Place
from hexdag_lab.core.runs.metrics import Direction
from hexdag_lab.judge.plain_files.rows.units import names_metric

from .alignment import AlignedScore, direction_by_name
from .inputs import NEARLY_ALL
from .row_map import CallSweep, RowMap
from .scored_pass import ScoreName
from .traced_file import TracedFile

MAX_RIVAL_LENGTH = 40
_KINDS = ("fraction", "formula", "computed", "metric", "declared")  #: the least certain first
_ONE_SIDED = ("precision_score", "recall_score")  #: each rises if a class is just predicted more or less often


class NamedScore(NamedTuple):
    """A score with the calls whose answers it is about."""

    score: AlignedScore
    sweep: CallSweep
    name: ScoreName
    place: Place
    value: float
    best: Direction


class Certainty(NamedTuple):
    """How surely a column is the file's score. They are compared in this order."""

    is_declared: bool
    has_labels: bool
    compares: bool
    is_no_count: bool
    rows: int
    kind: int


def certainty_of(score: AlignedScore) -> Certainty:
    """Return the rank of a column."""
    column = score.column
    return Certainty(
        is_declared=column.kind == "declared",
        has_labels=any(is_proven for _, is_proven in score.fields),
        compares=column.metric is not None or len(set(column.marks)) > 1,
        is_no_count=min(column.marks) != 1,  # as by `total += 1`
        rows=len(score.rows),
        kind=_KINDS.index(column.kind),
    )


def code_of(file: TracedFile, score: AlignedScore) -> str:
    """Return the counter or the expression that has the marks."""
    site = file.tracer.code.sites[score.column.sites[0]]
    return site.counter or ast.unparse(site.node)


class FileScores:
    """The different scores of a file.

    Attributes:
        all: In the order of the run.
    """

    def __init__(self, file: TracedFile, rows: RowMap, scores: list[AlignedScore], judge_calls: frozenset[int]) -> None:
        self._file = file
        self._rows = rows
        self._judge_calls = judge_calls
        self.all = self._name_scores(scores)

    # -- naming

    def _name_scores(self, scores: list[AlignedScore]) -> list[NamedScore]:
        """Name the distinct scores. Of expressions with the same marks, the first that compares stands for all."""
        distinct: dict[object, NamedScore] = {}
        for score in sorted(scores, key=self._rank_of_twin):
            named = self._name(score)
            metric = score.column.metric
            is_mean = metric is None or metric.metric == "accuracy_score"
            formula = None if is_mean else (named.name.metric, named.value)
            distinct.setdefault((id(named.sweep), score.marks_by_row(), formula), named)
        found = sorted(distinct.values(), key=lambda named: named.score.column.point.clock)
        return list(self._with_rivals(found))

    def _rank_of_twin(self, score: AlignedScore) -> tuple[object, ...]:
        column = score.column
        node = self._file.tracer.code.sites[column.sites[0]].node
        is_implied = column.metric is not None and column.metric.is_implied
        return -_KINDS.index(column.kind), is_implied, column.point.statement, not isinstance(node, ast.Compare)

    def _name(self, score: AlignedScore) -> NamedScore:
        """Give a score its metric's name, its place, its value and the calls that it is about."""
        column = score.column
        of_model = [sweep for sweep in score.sweeps if not self._is_of_judge(sweep)] or score.sweeps
        if self._is_of_judge(score.sweeps[0]):  # the answers that this judge has read came last before it
            earlier = [sweep for sweep in of_model if sweep.clock < score.sweeps[0].clock]
            of_model = sorted(earlier, key=lambda sweep: -sweep.clock) or of_model
        code = code_of(self._file, score)
        best = score.best or direction_by_name(code)
        if column.metric is not None:
            metric = column.metric.label
            value = column.metric.score
        else:
            is_binary = set(column.marks) <= {0.0, 1.0}
            metric = {"max": "accuracy", "min": "error_rate"}[best] if is_binary else "mean_score"
            value = column.scale * fmean(column.marks)
        place = self._file.place_of(column.point.statement)
        name = ScoreName(metric, place.cell or place.line, "", code)
        return NamedScore(score, of_model[0], name, place, value, best)

    def _is_of_judge(self, sweep: CallSweep) -> bool:
        return next(iter(sweep.calls.values()))[0] in self._judge_calls

    def _with_rivals(self, scores: list[NamedScore]) -> Iterator[NamedScore]:
        """Yield the scores, with a distinguishing name for those that share a place and a metric."""
        counts = Counter((named.name.number, named.name.metric) for named in scores)
        numbers = Counter[object]()
        taken = set()
        for named in scores:
            key = named.name.number, named.name.metric
            numbers[key] += 1
            rival = self._name_of_rival(named) if counts[key] > 1 else ""
            if counts[key] > 1 and (not rival or (key, rival) in taken):
                rival = str(numbers[key])
            taken.add((key, rival))
            yield named._replace(name=named.name._replace(rival=rival))

    def _name_of_rival(self, named: NamedScore) -> str:
        """Return the item of the loop over prompts or models, if that is short."""
        call = self._file.tracer.calls[next(iter(named.sweep.calls.values()))[0]]
        for outer in reversed(list(call.point.iteration.chain())) if call.point.iteration else ():
            texts = [value for value in outer.subject.values() if isinstance(value, str)]
            if outer.loop and texts and not self._rows.inputs_in(texts) and len(texts[0]) <= MAX_RIVAL_LENGTH:
                return "_".join(re.findall(r"\w+", texts[0]))
        return ""

    # -- choosing

    def choose(self, wanted: ScoreName) -> NamedScore:
        """Return the score that the user or another version has named. Raises `Refused` if there is none."""
        if wanted.code:
            return self._counterpart_of(wanted)
        matching = [named for named in self.all if self._is_named(named, wanted)]
        if not matching:
            choices = ", ".join(named.name.option for named in self.all)
            raise Refused(
                f"{self._file.name} has no score {wanted.option}", rule="no-score", fix=f"choose from {choices}"
            )
        return self._default(matching)

    def _counterpart_of(self, wanted: ScoreName) -> NamedScore:
        """Return the score that best matches the one chosen in another version, whose cells may have moved."""
        of_rival = [named for named in self.all if wanted.rival and named.name.rival == wanted.rival]
        of_metric = [named for named in of_rival or self.all if named.name.metric == wanted.metric]
        of_code = [named for named in of_metric if named.name.code == wanted.code]
        fitting = of_code or of_metric or self.all
        number = wanted.number
        if number is None:
            return self._default(fitting)
        return min(fitting, key=lambda named: abs((named.name.number or 0) - number))

    def _is_named(self, named: NamedScore, wanted: ScoreName) -> bool:
        """Whether this is the score that the user has asked for."""
        name = named.name
        is_metric = names_metric(wanted.metric, name.metric) or (wanted.metric == name.rival and not wanted.rival)
        if not is_metric or wanted.rival not in ("", name.rival):
            return False
        if wanted.number is None:
            return True
        # A counter is printed below its loop, and the user may name either place.
        above = [other.name.number or 0 for other in self.all if (other.name.number or 0) <= wanted.number]
        return bool(above) and name.number == max(above)

    def _default(self, scores: list[NamedScore]) -> NamedScore:
        """The first score on all rows, and of several prompts the best by its metric."""
        most = max(len(named.score.rows) for named in scores)
        large = [named for named in scores if len(named.score.rows) >= NEARLY_ALL * most / 2]
        first = max(large, key=lambda named: _rank_as_default(named, most))
        rivals = {self._requests_of(first): first}
        for named in large:
            if named.name.metric == first.name.metric:
                rivals.setdefault(self._requests_of(named), named)
        pick = max if first.best == "max" else min
        return pick(rivals.values(), key=lambda named: named.value)

    def _requests_of(self, named: NamedScore) -> frozenset[str]:
        """Return the digests of a score's requests. Passes with the same ones are repeats, not alternatives.

        The best of several repeats is only the luckiest.
        """
        calls = self._file.tracer.calls
        return frozenset(calls[number].call.digest for numbers in named.sweep.calls.values() for number in numbers)


def _rank_as_default(named: NamedScore, most_rows: int) -> tuple[bool, ...]:
    """Return the sort key by which the default score is chosen: the highest is the likeliest main score."""
    certainty = certainty_of(named.score)
    return (
        certainty.is_declared,
        named.score.column.kind != "fraction",
        certainty.rows >= NEARLY_ALL * most_rows,
        certainty.has_labels,
        certainty.compares,
        certainty.is_no_count,
        named.best == "max",
        named.name.metric not in _ONE_SIDED,
    )
