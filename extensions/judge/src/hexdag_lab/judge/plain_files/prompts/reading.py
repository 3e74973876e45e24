"""Reads a traced replay: finds its scores, probes them, and returns the rows of the chosen one."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from itertools import pairwise
from math import isclose
from statistics import fmean

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.judge.plain_files.rows.scorers import LibraryScorer

from .alignment import AlignedScore, Aligner, find_predictions
from .checks import PassFacts, run_pass_checks
from .choosing import FileScores, NamedScore, certainty_of, code_of
from .formulas import find_formulas
from .grader import Grader, describe_grader
from .inputs import NEARLY_ALL
from .labels import LabelField, find_label_fields
from .marks import MarkColumn, find_marks, read_output
from .probe import ReplayProbe, first_calls, probe
from .row_map import CallSweep, RowMap
from .scored_pass import NAME_ROWS, AnsweredRow, RowFailure, ScoredPass, ScoreName
from .traced_file import TracedFile
from .values import Scalar
from .words import mentions, words_of

ADD_SCORE = f"{NAME_ROWS}, or `hx.score(mark, row=text)` inside it"
_DIGIT = re.compile(r"\d")
_NOT_A_SCORE = re.compile(r"token|latenc|time|second|duration|elapsed|cost|price|len\(", re.IGNORECASE)


def read_pass(file: TracedFile, wanted: ScoreName) -> ScoredPass:
    """Return the pass behind a score. Raises `Refused` if there is none, with the rule "no-score" if it was named."""
    rows = RowMap(file.tracer)
    if not rows.inputs:
        text = f"no column of {file.name} has the texts that it asks the model about, so its rows cannot be told apart"
        raise Refused(text, rule="no-rows", fix=ADD_SCORE)
    fields = find_label_fields(rows)
    aligned = map(Aligner(rows, fields).align, _find_columns(file, rows, fields))
    scores = [score for score in aligned if score is not None and not _measures_effort(file, score)]
    if not scores and any("row" in score.keywords for score in file.tracer.declared):
        text = f"the texts that {file.name} gives to hx.score as row= could not be matched with its requests"
        fix = "pass each row's text as the prompt has it, or call `hx.score(mark, row=text)` in the loop that asks"
        raise Refused(text, rule="no-rows", fix=fix)
    if not scores:
        text = f"{file.name} prints no metric that could be matched with its rows"
        if file.tracer.scores or file.tracer.declared:
            text = f"the score of {file.name} could not be matched with the rows that it asks about"
        raise Refused(text, rule="no-rows", fix=ADD_SCORE)
    probed = probe(rows, _likeliest(scores), file.replay, file.max_rows)
    return _PassReader(file, rows, probed, scores).read(wanted)


def _likeliest(scores: list[AlignedScore]) -> AlignedScore:
    """Return it with all expressions that have its marks. Some only hand them on, and no false label shows there."""
    likeliest = max(scores, key=certainty_of)
    marks = likeliest.marks_by_row()
    sites = {site for score in scores if score.marks_by_row() == marks for site in score.column.sites}
    return likeliest._replace(column=likeliest.column._replace(sites=tuple(sorted(sites))))


def _find_columns(file: TracedFile, rows: RowMap, fields: Sequence[LabelField]) -> list[MarkColumn]:
    printed = read_output(rows, file.output)
    columns = find_marks(rows, printed)
    formulas = find_formulas(rows, fields, printed, columns)
    columns = [column for column in columns if not any(_is_part_of(column, formula) for formula in formulas)]
    return sorted([*columns, *formulas], key=lambda column: column.point.clock)


def _is_part_of(column: MarkColumn, formula: MarkColumn) -> bool:
    """Whether marks give a formula's value on fewer rows, as the mean of `tp` over predicted positives is precision."""
    assert formula.metric is not None
    is_smaller = column.metric is None and len(column.marks) < len(formula.marks)
    return is_smaller and isclose(fmean(column.marks), formula.metric.value)


def _measures_effort(file: TracedFile, score: AlignedScore) -> bool:
    column = score.column
    if column.kind == "declared" or column.metric is not None or set(column.marks) <= {0.0, 1.0}:
        return False
    return _NOT_A_SCORE.search(code_of(file, score)) is not None


class _PassReader:
    def __init__(self, file: TracedFile, rows: RowMap, probed: ReplayProbe, scores: list[AlignedScore]) -> None:
        self._file = file
        self._rows = rows
        self._probed = probed
        self._judge_calls = self._find_judge_calls() | self._find_rating_calls(max(scores, key=certainty_of))
        self._scores = FileScores(file, rows, self._graded(scores), self._judge_calls)

    def _find_judge_calls(self) -> frozenset[int]:
        """Return the judge's calls: those that change with the label or answer, and follow one that does not."""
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

    def _find_rating_calls(self, score: AlignedScore) -> frozenset[int]:
        """Return the calls of a judge that grades each answer without getting a label, although the file has some."""
        label = self._probed.label
        if label is None or score.column.metric is not None or set(score.column.marks) <= {0.0, 1.0}:
            return frozenset()
        if any(_DIGIT.search(str(value)) for value in label.values.values()):  # a number may be the answer itself
            return frozenset()
        rating = (later for earlier, later in pairwise(self._rows.sweeps) if self._rates(later, earlier))
        return frozenset(number for sweep in rating for numbers in sweep.calls.values() for number in numbers)

    def _rates(self, later: CallSweep, earlier: CallSweep) -> bool:
        """Whether nearly each request of `later` quotes its row's `earlier` answer, and gets a number back."""
        prompts = self._rows.prompts.prompts
        rated = 0
        for text in later.calls.keys() & earlier.calls.keys():
            answer = words_of(earlier.answers[text])
            # Two prompts that both list the labels have each other's answers too.
            is_quoted = answer in prompts[later.calls[text][0]] and answer not in prompts[earlier.calls[text][0]]
            rated += is_quoted and _DIGIT.search(later.answers[text]) is not None
        return rated >= NEARLY_ALL * len(later.calls)

    def _follows_answer(self, number: int) -> bool:
        """Whether a call is its row's first, or quotes an earlier answer. A mere second prompt with the label leaks."""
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
        """Keep the scores that are declared or that the probe has reached, or else the most certain one."""
        sites = self._file.tracer.code.sites
        graded = [
            score
            for score in scores
            if score.column.kind == "declared"
            or any(sites[site].statement in self._probed.reached for site in score.column.sites)
        ]
        return graded or [max(scores, key=certainty_of)]

    def read(self, wanted: ScoreName) -> ScoredPass:
        """Choose the wanted score, and return it with its rows, its grader and the findings of the checks."""
        chosen = self._scores.choose(wanted)
        score = chosen.score
        label = self._probed.label
        arguments = score.arguments()
        labels: Sequence[Scalar] = [None if label is None else label.values.get(text) for text in score.rows]
        predictions = None if label is None else find_predictions(self._rows, score, chosen.sweep, labels)
        if arguments is not None:
            labels, predictions = arguments
        tracer = self._file.tracer
        others = [named.name for named in self._scores.all if named.sweep is not chosen.sweep]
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
            grader=self._grader_of(score),
            is_probed=label is not None,
            has_named_rows=score.column.kind == "declared" and score.column.rows is not None,
            has_named_labels=arguments is not None and score.column.kind != "formula",
            label_keys=frozenset(map(str, label.keys)) if label and self._probed.is_proven else None,
            has_rivals=bool(others),
        )
        scored = scored._replace(doubt=_doubt_rows(scored) or self._doubt_group(chosen, scored))
        facts = PassFacts(
            scored=scored,
            rows=self._rows,
            score=score,
            probed=self._probed,
            has_label_in_prompt=self._has_label_in_prompt(chosen),
            rivals=others,
            locate=self._file.locate,
            seeded=self._file.seeded,
        )
        return scored._replace(findings=run_pass_checks(facts))

    def _doubt_group(self, chosen: NamedScore, scored: ScoredPass) -> str:
        """Return a doubt if the file prints only scores of groups, such as topics, and none of all rows; else ""."""
        rows = set(chosen.score.rows)
        has_sibling = any(
            named.sweep is chosen.sweep and rows.isdisjoint(named.score.rows) for named in self._scores.all
        )
        if scored.has_named_rows or not has_sibling or 2 * len(rows) >= len(scored.rows):
            return ""
        return f"Only scores of groups were found, and this one is of {len(rows):,} of {len(scored.rows):,} rows"

    def _grader_of(self, score: AlignedScore) -> Grader:
        column = score.column
        grader = describe_grader(self._rows, self._probed.reached, column.sites, self._judge_calls, self._file.locate)
        return grader._replace(points=frozenset(zip(score.rows, column.points, strict=False)))

    def _has_label_in_prompt(self, chosen: NamedScore) -> bool:
        if self._probed.label is None:
            return False
        asking = {number for numbers in chosen.sweep.calls.values() for number in numbers}
        asking |= first_calls(self._rows, chosen.score)
        return not self._probed.changed_calls.isdisjoint(asking)

    def _sweeps_of(self, chosen: NamedScore) -> list[CallSweep]:
        """Return the sweeps of the chosen score. One such as a judge's belongs to the latest prompt before it."""
        starts = sorted({named.sweep.clock for named in self._scores.all})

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
        self, chosen: NamedScore, labels: Sequence[Scalar], predictions: Sequence[Scalar] | None
    ) -> Iterator[AnsweredRow]:
        """Yield each row with its label, answer and mark. A row that was answered but not scored has no mark."""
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

    def _failure_of(self, of_sweeps: list[list[int]]) -> RowFailure:
        lasts = [self._file.tracer.calls[numbers[-1]].call for numbers in of_sweeps]
        if any(call.is_transient for call in lasts):
            return "transient"
        return "final" if any(call.has_failed for call in lasts) else ""


def _doubt_rows(scored: ScoredPass) -> str:
    """Return a doubt if the inputs are too few for the marks, as when a topic was taken for the input; else ""."""
    inputs = {row.input for row in scored.scored_rows}
    asking = (call for number, call in enumerate(scored.calls) if number not in scored.judge_calls)
    marks = len(scored.scored_rows)
    if scored.has_named_rows or 2 * len(inputs) > min(marks, len({call.digest for call in asking})):
        return ""
    return f"The rows were only guessed: {len(inputs):,} different texts were found for {marks:,} marks"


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
