"""Replays a file with false labels, to see which statements and requests they reach. No model is called."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Hashable, Iterator
from typing import NamedTuple

from hexdag_lab.model_calls.recorder import CallHandle, MadeResponse, Recorder
from hexdag_lab.model_calls.request import ModelRequest
from hexdag_lab.model_calls.texts import CallTexts

from .alignment import AlignedScore, find_predictions
from .calls import RecordedCall, by_digest
from .grader import find_reached
from .labels import LabelFalsifier, LabelField, choose_label_sources, tell_each_other
from .recorders import AnsweredHandle, AnswerQueue, ReplayRecorder
from .row_map import RowMap
from .sites import CodePosition, CodeStatement
from .tracer import RunPoint, ValueTracer, present_stack
from .values import Scalar, is_scalar, read_columns
from .words import PromptIndex, words_of

MAX_TRIED_FIELDS = 3  #: apart from those that are in the prompt
MIN_TURNED_SHARE = 0.75  #: of the right rows, which false labels turn wrong. One false option of two turns half
FileReplay = Callable[[ValueTracer, Recorder], None]
"""Runs the file once more. It raises nothing if the file fails."""


class ReplayProbe(NamedTuple):
    """What a replay with other values has shown.

    Attributes:
        label: None if no labels could be changed, so that the answers were.
        is_proven: Whether the marks bear out that this field has the labels.
        changed_calls: The numbers of the calls whose request was not made again.
        has_other_rows: Whether it has left out rows that the file asks about, because the labels choose them.
    """

    label: LabelField | None
    is_proven: bool
    reached: set[CodeStatement]
    changed_calls: frozenset[int]
    tracer: ValueTracer
    has_other_rows: bool = False


def probe(rows: RowMap, score: AlignedScore, replay: FileReplay, max_rows: int) -> ReplayProbe:
    """Return the result for the first field that turns out to have the labels of a score."""
    tried = 0
    for label, is_proven in _candidates(rows, score):
        trial = _FieldTrial(rows, score, label, replay, max_rows)
        result = trial.run()._replace(label=label, is_proven=is_proven)
        if not result.changed_calls.isdisjoint(first_calls(rows, score)):
            # Most such fields are a second input, such as an option or the context of a question.
            if is_proven and trial.is_leaked(result):
                return result
            continue
        if _is_label(rows, score, result):
            return result
        tried += 1
        if tried == MAX_TRIED_FIELDS:
            break
    return _ProbeRun(rows, None).run(replay, max_rows)


def _candidates(rows: RowMap, score: AlignedScore) -> Iterator[tuple[LabelField, bool]]:
    """Yield the label fields with whether each is proven, by the answers or the code's comparison; proven first."""
    unproven = []
    for label, is_proven in score.fields:
        if is_proven or _find_compared(rows, score, label) is not None:
            yield label, True
        else:
            unproven.append((label, False))
    yield from unproven


def _find_compared(rows: RowMap, score: AlignedScore, label: LabelField) -> list[Scalar] | None:
    if len(set(score.column.marks)) < 2:  # each field equals itself in all rows
        return None
    return find_predictions(rows, score, score.sweeps[0], list(map(label.values.get, score.rows)))


class _FieldTrial:
    """The replays in which one field has false values."""

    def __init__(self, rows: RowMap, score: AlignedScore, label: LabelField, replay: FileReplay, max_rows: int) -> None:
        self._rows = rows
        self._score = score
        self._label = label
        self._replay = replay
        self._max_rows = max_rows
        fields = [other for other, _ in score.fields if other is not label]
        self._fields = [label, *(other for other in fields if tell_each_other(label, other))]
        self._others = [other for other in fields if other not in self._fields]
        self._label_sources = choose_label_sources(label, score.rows)

    def run(self, *, keeps_answers: bool = False) -> ReplayProbe:
        for is_delayed in (False, True):
            falsifier = LabelFalsifier(self._fields, self._label_sources, others=self._others, is_delayed=is_delayed)
            result = _ProbeRun(self._rows, falsifier, keeps_answers=keeps_answers).run(self._replay, self._max_rows)
            if not result.has_other_rows:  # it has with a sample of ten rows for each label
                break
        return result

    def is_leaked(self, result: ReplayProbe) -> bool:
        """Return whether a field that reaches the prompt is sure to be the label, and gives it away."""
        score = self._score
        if self._is_among_options():
            return False
        if score.column.metric is not None:  # it has got this field as its labels
            return True
        has_rival = any(is_proven and other in self._others for other, is_proven in score.fields)
        may_reach_judge = bool(result.changed_calls - first_calls(self._rows, score))
        return (may_reach_judge and not has_rival) or self._decides_marks()

    def _are_right(self) -> list[bool]:
        marks = self._score.column.marks
        best = min(marks) if self._score.best == "min" else max(marks)
        return [mark == best for mark in marks]

    def _is_among_options(self) -> bool:
        """Whether the label is in the prompt only as one of several options, as often as the wrong choice is."""
        rows, score = self._rows, self._score
        sweep = score.sweeps[0]
        if len(set(self._label.values.values())) <= len(score.rows) / 2:
            return False
        choices = _find_compared(rows, score, self._label) or list(map(sweep.answers.get, score.rows))
        offered = []
        for text, choice, is_right in zip(score.rows, map(words_of, choices), self._are_right(), strict=True):
            label = words_of(self._label.values.get(text))
            if not is_right and choice not in ("", label) and text in sweep.calls:
                prompt = rows.prompts.prompts[sweep.calls[text][0]]
                offered.append(prompt.count(choice) >= prompt.count(label) > 0)
        return 2 * sum(offered) > len(offered)

    def _decides_marks(self) -> bool:
        """Whether false values turn the right rows wrong, although the model answers as before."""
        rows, score = self._rows, self._score
        again = self.run(keeps_answers=True).tracer
        lost = (_marks_at(rows, rows.tracer, site) - _marks_at(rows, again, site) for site in score.column.sites)
        right = [text for text, is_right in zip(score.rows, self._are_right(), strict=True) if is_right]
        falsified = sum(text in self._label_sources for text in right)
        return max(marks.total() for marks in lost) >= max(1, MIN_TURNED_SHARE * falsified)


def first_calls(rows: RowMap, score: AlignedScore) -> set[int]:
    """Return the numbers of the calls that ask about a scored row for the first time."""
    first: dict[str, int] = {}
    for number, owners in enumerate(rows.owners):
        if rows.tracer.calls[number].call.is_chat:
            for text in owners:
                first.setdefault(text, number)
    return {first[text] for text in score.rows if text in first}


def _is_label(rows: RowMap, score: AlignedScore, result: ReplayProbe) -> bool:
    assert result.label is not None
    tracer = rows.tracer
    is_reached = any(tracer.code.sites[site].statement in result.reached for site in score.column.sites)
    has_other_marks = any(_values_at(tracer, site) != _values_at(result.tracer, site) for site in score.column.sites)
    if result.is_proven:
        return is_reached or has_other_marks
    return bool(result.changed_calls) or has_other_marks or (is_reached and result.label.is_named_like_label)


def _seen_at(tracer: ValueTracer, site: int) -> Iterator[tuple[Scalar, RunPoint, int]]:
    """Yield each value of an expression, with its position if it is one of a column."""
    yield from ((value, point, 0) for value, point in tracer.scalars.get(site, ()))
    if tracer.code.sites[site].is_item:  # as in `right_ones.append(row)`
        yield from ((True, point, 0) for _, point in tracer.records.get(site, ()))
    columns = [(table.columns.get((), []), table.point) for table in tracer.tables if table.site == site]
    for score in tracer.declared:
        if score.site == site and len(score.args) == 1:
            (marks,) = score.args
            columns.append((read_columns([marks] if is_scalar(marks) else marks).get((), []), score.point))
    for values, point in columns:
        yield from ((value, point, position) for position, value in enumerate(values))


def _values_at(tracer: ValueTracer, site: int) -> Counter[Scalar]:
    return Counter(value for value, _, _ in _seen_at(tracer, site))


def _marks_at(rows: RowMap, tracer: ValueTracer, site: int) -> Counter[Hashable]:
    """Return the values with their rows, since as many rows may turn right as turn wrong."""
    return Counter((value, _row_at(rows, point), position) for value, point, position in _seen_at(tracer, site))


def _row_at(rows: RowMap, point: RunPoint) -> Hashable:
    """Return the inputs that the code was busy with, or else the turns of its loops."""
    around = list(point.iteration.chain()) if point.iteration else []
    subjects = (value for outer in around for one in (outer, *outer.jobs) for value in one.subject.values())
    return frozenset(rows.inputs_in(subjects)) or tuple(outer.loop.index(outer) for outer in around if outer.loop)


class _ProbeRun:
    """One replay. Without a falsifier, each row's first call gets another answer instead.

    So does a request that has changed, unless the replay `keeps_answers`."""

    def __init__(self, rows: RowMap, falsifier: LabelFalsifier | None, *, keeps_answers: bool = False) -> None:
        self._rows = rows
        self._falsifier = falsifier
        self._calls = [seen.call for seen in rows.tracer.calls]
        self._numbers = {id(call): number for number, call in enumerate(self._calls)}
        self._repeated: set[int] = set()
        self._reused: set[int] = set()
        self._new_prompts: list[str] = []
        self._keeps_answers = keeps_answers
        self._rarest = dict(self._rarest_answers())

    def run(self, replay: FileReplay, max_rows: int) -> ReplayProbe:
        tracer = ValueTracer(self._rows.tracer.code, max_rows, self._falsifier)
        queue = AnswerQueue(by_digest(self._calls), self._calls)
        replay(tracer, ReplayRecorder(queue, self._answer_changed, self._answer_again))
        changed = {number for number, call in enumerate(self._calls) if not call.has_failed} - self._repeated
        reached = find_reached(self._rows, tracer)
        return ReplayProbe(None, False, reached, frozenset(changed), tracer, self._has_other_rows())

    def _rarest_answers(self) -> Iterator[tuple[tuple[CodePosition, ...], RecordedCall]]:
        """Yield each call site's rarest answer. Given to all rows, it changes whatever depends on the answers."""
        numbers: dict[tuple[CodePosition, ...], list[int]] = defaultdict(list)
        for number, seen in enumerate(self._rows.tracer.calls):
            if not seen.call.has_failed:
                numbers[seen.stack].append(number)
        for stack, of_stack in numbers.items():
            counts = Counter(self._rows.answers[number] for number in of_stack)
            rarest = min(of_stack, key=lambda number: counts[self._rows.answers[number]])
            yield stack, self._calls[rarest]

    def _answer_again(self, call: RecordedCall) -> RecordedCall:
        """Answer a repeated request: as recorded if the labels are false, else mostly with the rarest answer."""
        number = self._numbers[id(call)]
        self._repeated.add(number)
        if self._falsifier is not None:
            self._falsifier.note_asked(self._rows.owners[number])
            return call
        if call.has_failed or not call.is_chat or len(self._rows.owners[number]) != 1:
            return call
        return self._rarest[self._rows.tracer.calls[number].stack]

    def _answer_changed(self, request: ModelRequest) -> CallHandle:
        prompt = "\n".join(message["content"] for message in CallTexts.of(request, None).messages())
        self._new_prompts.append(prompt)
        call = self._rarest.get(present_stack())
        if self._keeps_answers:
            call = self._call_for_same_rows(prompt) or call
        if call is None:
            return AnsweredHandle(MadeResponse.refusal(request, 400, "a probe has no recorded answer for it"))
        return AnsweredHandle.replaying(call)

    def _call_for_same_rows(self, prompt: str) -> RecordedCall | None:
        """Return the next call from this place whose request had the same inputs."""
        rows = self._rows
        named = list(filter(PromptIndex([prompt]).find, rows.inputs))
        stack = present_stack()
        for number, seen in enumerate(rows.tracer.calls):
            is_used = number in self._reused or number in self._repeated
            if seen.stack == stack and rows.named[number] == named and not is_used:
                self._reused.add(number)
                if self._falsifier is not None:  # or it would take the answer for a copy of the label
                    self._falsifier.note_asked(rows.owners[number])
                return seen.call
        return None

    def _has_other_rows(self) -> bool:
        """Whether a row that the file has asked about is in none of the requests now."""
        rows = self._rows
        asked_again = {text for number in self._repeated for text in rows.owners[number]}
        new = PromptIndex(self._new_prompts)
        asked = {text for owners, named in zip(rows.owners, rows.named, strict=True) for text in {*owners} & {*named}}
        return any(not new.find(text) for text in asked - asked_again)
