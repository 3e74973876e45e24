"""Reads a traced replay: chooses the score, probes it, and returns its rows."""

from __future__ import annotations

import ast
import re
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from statistics import fmean
from typing import NamedTuple

from ...core.base.errors import Refused
from ...core.dag.cells import Place
from ...core.runs.metrics import Direction
from ..rows.scorers import LibraryScorer
from ..rows.units import names_metric
from .alignment import AlignedScore, Aligner, direction_by_name, find_predictions
from .checks import PassFacts, run_pass_checks
from .grader import describe_grader
from .inputs import NEARLY_ALL
from .labels import find_label_fields
from .marks import find_marks
from .probe import ProbeResult, Replay, first_calls, probe
from .row_map import CallSweep, RowMap
from .scored_pass import AnsweredRow, Failure, ScoredPass, ScoreName
from .sites import CodeStatement
from .tracer import ValueTracer
from .values import Scalar
from .words import mentions

MAX_RIVAL_LENGTH = 40
ADD_SCORE = "give each row's mark to hx.score(mark, row=text), inside your loop or once with two columns"
_KINDS = ("fraction", "computed", "metric", "declared")  #: the least certain first
_NOT_A_SCORE = re.compile(r"token|latenc|time|second|duration|elapsed|cost|price|len\(", re.IGNORECASE)


class TracedFile(NamedTuple):
    """A replay that has ended.

    Attributes:
        replay: Runs the file again.
        locate: Returns the place of a statement.
        place_of: Returns that of a top-level statement, by its index.
        seeded: The global generators that the file has seeded.
    """

    name: str
    tracer: ValueTracer
    output: str
    max_rows: int
    replay: Replay
    locate: Callable[[CodeStatement], Place]
    place_of: Callable[[int], Place]
    seeded: frozenset[str] = frozenset()


def read_pass(file: TracedFile, wanted: ScoreName) -> ScoredPass:
    """Return the pass behind a score. Raises `Refused` if there is none, with the rule "no-score" if it was named."""
    rows = RowMap(file.tracer)
    if not rows.inputs:
        text = f"no column of {file.name} has the texts that it asks the model about, so its rows cannot be told apart"
        raise Refused(text, rule="no-rows", fix=ADD_SCORE)
    aligner = Aligner(rows, find_label_fields(rows))
    scores = [score for score in map(aligner.align, find_marks(rows, file.output)) if score is not None]
    scores = [score for score in scores if score.column.kind in _KINDS[2:] or not _measures_effort(file, score)]
    if not scores:
        text = f"{file.name} prints no metric, and no mean or count of its rows' marks"
        raise Refused(text, rule="no-rows", fix=ADD_SCORE)
    probed = probe(rows, max(scores, key=_certainty), file.replay, file.max_rows)
    return _PassReader(file, rows, probed, scores).read(wanted)


def _code_of(file: TracedFile, score: AlignedScore) -> str:
    site = file.tracer.code.sites[score.column.sites[0]]
    return site.counter or ast.unparse(site.node)


def _measures_effort(file: TracedFile, score: AlignedScore) -> bool:
    is_binary = set(score.column.marks) <= {0.0, 1.0}
    return not is_binary and _NOT_A_SCORE.search(_code_of(file, score)) is not None


def _certainty(score: AlignedScore) -> tuple[object, ...]:
    column = score.column
    is_declared = column.kind == "declared"
    has_labels = any(is_proven for _, is_proven in score.fields)
    is_counted = min(column.marks) == 1  # as by `total += 1`
    compares = column.metric is not None or len(set(column.marks)) > 1
    return is_declared, has_labels, compares, not is_counted, len(score.rows), _KINDS.index(column.kind)


class _NamedScore(NamedTuple):
    score: AlignedScore
    sweep: CallSweep
    name: ScoreName
    place: Place
    value: float
    best: Direction


class _PassReader:
    def __init__(self, file: TracedFile, rows: RowMap, probed: ProbeResult, scores: list[AlignedScore]) -> None:
        self._file = file
        self._rows = rows
        self._probed = probed
        self._judge_calls = self._find_judge_calls()
        self._scores = self._name_scores(self._graded(scores))

    def _find_judge_calls(self) -> frozenset[int]:
        """A judge's request changes with the label or the answer, and follows a call that does not."""
        rows = self._rows
        changed = self._probed.changed_calls
        answered: set[str] = set()
        stacks = set()
        for number, seen in enumerate(rows.tracer.calls):
            if number not in changed:
                answered.update(rows.owners[number] if seen.call.is_chat else ())
            elif answered and answered.issuperset(rows.owners[number]) and self._follows_answer(number):
                stacks.add(seen.stack)
        return frozenset(number for number, seen in enumerate(rows.tracer.calls) if seen.stack in stacks)

    def _follows_answer(self, number: int) -> bool:
        """A second prompt may have the label too, and that is a leak."""
        rows = self._rows
        earlier = [
            rows.answers[other]
            for sweep in rows.sweeps
            for text in rows.owners[number]
            for other in sweep.calls.get(text, ())
            if other < number
        ]
        prompt = rows.prompts.prompts[number]
        return not earlier or any(mentions(prompt, word) for answer in earlier for word in answer.split() or [""])

    def _graded(self, scores: list[AlignedScore]) -> list[AlignedScore]:
        sites = self._file.tracer.code.sites
        graded = [
            score
            for score in scores
            if score.column.kind == "declared"
            or any(sites[site].statement in self._probed.reached for site in score.column.sites)
        ]
        return graded or [max(scores, key=_certainty)]

    def _name_scores(self, scores: list[AlignedScore]) -> list[_NamedScore]:
        """The same marks pass through many expressions. The first that compares them stands for all."""
        distinct: dict[object, _NamedScore] = {}
        for score in sorted(scores, key=self._rank_of_twin):
            named = self._name(score)
            marks = tuple(sorted(zip(score.rows, score.column.marks, strict=True)))
            metric = score.column.metric
            is_mean = metric is None or metric.metric == "accuracy_score"
            distinct.setdefault((id(named.sweep), marks, is_mean or (named.name.metric, named.value)), named)
        found = sorted(distinct.values(), key=lambda named: named.score.column.point.clock)
        return list(self._with_rivals(found))

    def _rank_of_twin(self, score: AlignedScore) -> tuple[object, ...]:
        column = score.column
        node = self._file.tracer.code.sites[column.sites[0]].node
        is_implied = column.metric is not None and column.metric.is_implied
        return -_KINDS.index(column.kind), is_implied, column.point.statement, not isinstance(node, ast.Compare)

    def _name(self, score: AlignedScore) -> _NamedScore:
        column = score.column
        of_model = [sweep for sweep in score.sweeps if not self._is_of_judge(sweep)] or score.sweeps
        if self._is_of_judge(score.sweeps[0]):  # the answers that this judge has read came last before it
            earlier = [sweep for sweep in of_model if sweep.clock < score.sweeps[0].clock]
            of_model = sorted(earlier, key=lambda sweep: -sweep.clock) or of_model
        code = _code_of(self._file, score)
        best = score.best or direction_by_name(code)
        if column.metric is not None:
            metric = column.metric.label
            value = column.metric.score
        else:
            is_binary = set(column.marks) <= {0.0, 1.0}
            metric = {"max": "accuracy", "min": "error_rate"}[best] if is_binary else "mean_score"
            value = column.scale * fmean(column.marks)
        place = self._file.place_of(column.point.statement)
        return _NamedScore(
            score, of_model[0], ScoreName(metric, place.cell or place.line, "", code), place, value, best
        )

    def _is_of_judge(self, sweep: CallSweep) -> bool:
        return next(iter(sweep.calls.values()))[0] in self._judge_calls

    def _with_rivals(self, scores: list[_NamedScore]) -> Iterator[_NamedScore]:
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

    def _name_of_rival(self, named: _NamedScore) -> str:
        """Return the item of the loop over prompts or models, if that is short."""
        call = self._file.tracer.calls[next(iter(named.sweep.calls.values()))[0]]
        for outer in reversed(list(call.point.iteration.chain())) if call.point.iteration else ():
            texts = [value for value in outer.subject.values() if isinstance(value, str)]
            if outer.loop and texts and not self._rows.inputs_in(texts) and len(texts[0]) <= MAX_RIVAL_LENGTH:
                return "_".join(re.findall(r"\w+", texts[0]))
        return ""

    # -- choosing

    def _choose(self, wanted: ScoreName) -> _NamedScore:
        if wanted.code:  # another version has chosen. Its cells may have moved, and its lines changed
            of_rival = [named for named in self._scores if wanted.rival and named.name.rival == wanted.rival]
            of_metric = [named for named in of_rival or self._scores if named.name.metric == wanted.metric]
            of_code = [named for named in of_metric if named.name.code == wanted.code]
            fitting = of_code or of_metric or self._scores
            if wanted.number is None:
                return _default(fitting)
            return min(fitting, key=lambda named: abs((named.name.number or 0) - (wanted.number or 0)))
        matching = [named for named in self._scores if self._is_named(named, wanted)]
        if not matching:
            choices = ", ".join(named.name.option for named in self._scores)
            raise Refused(
                f"{self._file.name} has no score {wanted.option}", rule="no-score", fix=f"choose from {choices}"
            )
        return _default(matching)

    def _is_named(self, named: _NamedScore, wanted: ScoreName) -> bool:
        name = named.name
        is_metric = names_metric(wanted.metric, name.metric) or (wanted.metric == name.rival and not wanted.rival)
        if not is_metric or wanted.rival not in ("", name.rival):
            return False
        if wanted.number is None:
            return True
        # A counter is printed below its loop, and the user may name either place.
        above = [other.name.number or 0 for other in self._scores if (other.name.number or 0) <= wanted.number]
        return bool(above) and name.number == max(above)

    # -- the result

    def read(self, wanted: ScoreName) -> ScoredPass:
        chosen = self._choose(wanted)
        score = chosen.score
        label = self._probed.label
        arguments = score.arguments()
        labels: Sequence[Scalar] = [None if label is None else label.values.get(text) for text in score.rows]
        predictions = None if label is None else find_predictions(self._rows, score, chosen.sweep, labels)
        if arguments is not None:
            labels, predictions = arguments
        tracer = self._file.tracer
        scored = ScoredPass(
            name=chosen.name,
            place=chosen.place,
            value=chosen.value,
            best=chosen.best,
            scale=_scale_of(score),
            scorer=_scorer_of(score),
            rows=tuple(self._answered_rows(chosen, labels, predictions)),
            label_name="" if label is None else label.name,
            has_predictions=predictions is not None,
            calls=tuple(seen.call for seen in tracer.calls),
            judge_calls=self._judge_calls,
            grader=describe_grader(
                self._rows, self._probed.reached, score.column.sites, self._judge_calls, self._file.locate
            ),
            is_probed=label is not None,
        )
        others = [named.name for named in self._scores if named.sweep is not chosen.sweep]
        has_label_in_prompt = not self._probed.changed_calls.isdisjoint(
            {number for numbers in chosen.sweep.calls.values() for number in numbers} | first_calls(self._rows, score)
        )
        facts = PassFacts(
            scored=scored,
            rows=self._rows,
            score=score,
            probed=self._probed,
            has_label_in_prompt=label is not None and has_label_in_prompt,
            rivals=others,
            locate=self._file.locate,
            seeded=self._file.seeded,
        )
        return scored._replace(findings=run_pass_checks(facts))

    def _sweeps_of(self, chosen: _NamedScore) -> list[CallSweep]:
        """Each sweep, such as a judge's, belongs to the latest prompt that was asked before it."""
        starts = sorted({named.sweep.clock for named in self._scores})

        def start_of(sweep: CallSweep) -> int:
            return max((clock for clock in starts if clock <= sweep.clock), default=starts[0])

        earlier = (sweep for sweep in self._rows.sweeps if sweep.clock < chosen.score.column.point.clock)
        whole = (
            sweep
            for sweep in earlier
            if 2 * len(sweep.calls) > len(chosen.sweep.calls) or sweep.clock > chosen.sweep.clock
        )
        return [sweep for sweep in whole if start_of(sweep) == chosen.sweep.clock]

    def _answered_rows(
        self, chosen: _NamedScore, labels: Sequence[Scalar], predictions: Sequence[Scalar] | None
    ) -> Iterator[AnsweredRow]:
        score = chosen.score
        sweeps = self._sweeps_of(chosen)

        def row(text: str, label: Scalar, mark: float | None) -> AnsweredRow:
            of_sweeps = [sweep.calls[text] for sweep in sweeps if text in sweep.calls]
            answer = chosen.sweep.answers.get(text, "")
            numbers = tuple(number for calls in of_sweeps for number in calls)
            return AnsweredRow(text, label, answer, answer, mark, numbers, self._failure_of(of_sweeps))

        scored: dict[str, list[AnsweredRow]] = {}
        for position, text in enumerate(score.rows):
            answered = row(text, labels[position], score.column.marks[position])
            if predictions is not None:
                answered = answered._replace(prediction=predictions[position])
            scored.setdefault(text, []).append(answered)
        known = {} if self._probed.label is None else self._probed.label.values
        for text in dict.fromkeys([*self._rows.inputs, *scored]):  # as the file has them, however its threads end
            if text in scored:
                yield from scored[text]
            elif text in chosen.sweep.calls:
                yield row(text, known.get(text), None)

    def _failure_of(self, of_sweeps: list[list[int]]) -> Failure:
        lasts = [self._file.tracer.calls[numbers[-1]].call for numbers in of_sweeps]
        if any(call.is_transient for call in lasts):
            return "transient"
        return "final" if any(call.has_failed for call in lasts) else ""


def _default(scores: list[_NamedScore]) -> _NamedScore:
    """The first score on all rows, and of several prompts the best by its metric."""
    most = max(len(named.score.rows) for named in scores)
    whole = [named for named in scores if len(named.score.rows) >= NEARLY_ALL * most / 2]

    def rank(named: _NamedScore) -> tuple[object, ...]:
        kind = named.score.column.kind
        is_whole = len(named.score.rows) >= NEARLY_ALL * most
        return kind == "declared", kind != "fraction", is_whole, _certainty(named.score)[1:4], named.best == "max"

    first = max(whole, key=rank)
    rivals: dict[int, _NamedScore] = {id(first.sweep): first}
    for named in whole:
        if named.name.metric == first.name.metric:
            rivals.setdefault(id(named.sweep), named)
    pick = max if first.best == "max" else min
    return pick(rivals.values(), key=lambda named: named.value)


def _scale_of(score: AlignedScore) -> int:
    metric = score.column.metric
    if metric is None:
        return score.column.scale
    return 100 if metric.units.is_percent else 1


def _scorer_of(score: AlignedScore) -> LibraryScorer | None:
    call = score.column.metric
    if call is None or (call.metric == "accuracy_score" and not call.keywords):
        return None
    return LibraryScorer(call.metric, call.keywords, score.position, call.units)
