"""Replays a file with false labels, to see which statements and requests they reach. No model is called."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterator
from typing import NamedTuple

from ...model_calls.recorder import CallTicket, MadeResponse, Recorder
from ...model_calls.request import ModelRequest
from ...model_calls.texts import CallTexts
from .alignment import AlignedScore
from .calls import RecordedCall, by_digest
from .grader import find_reached
from .labels import LabelFalsifier, LabelField, choose_donors, tell_each_other
from .recorders import AnsweredTicket, AnswerQueue, ReplayRecorder
from .row_map import RowMap
from .sites import CodePosition, CodeStatement
from .tracer import ValueTracer, present_stack
from .words import PromptIndex

MAX_TRIED_FIELDS = 3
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
    for label, is_proven in score.fields[:MAX_TRIED_FIELDS]:
        fields = [label, *(other for other, _ in score.fields if other is not label and tell_each_other(label, other))]
        donors = choose_donors(label, score.rows)
        result = _ProbeRun(rows, LabelFalsifier(fields, donors)).run(replay, max_rows)
        if result.has_other_rows:  # as in a sample of ten rows for each label
            result = _ProbeRun(rows, LabelFalsifier(fields, donors, is_delayed=True)).run(replay, max_rows)
        result = result._replace(label=label, is_proven=is_proven)
        if _is_label(rows, score, result):
            return result
    return _ProbeRun(rows, None).run(replay, max_rows)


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
    is_in_prompt = not result.changed_calls.isdisjoint(first_calls(rows, score))
    if result.is_proven:
        return is_reached or is_in_prompt
    if is_in_prompt:  # a second input, such as the context of a question
        return False
    has_other_marks = any(_values_at(tracer, site) != _values_at(result.tracer, site) for site in score.column.sites)
    return bool(result.changed_calls) or has_other_marks or (is_reached and result.label.is_named_like_label)


def _values_at(tracer: ValueTracer, site: int) -> Counter[object]:
    values = Counter[object](value for value, _ in tracer.scalars.get(site, ()))
    for table in tracer.tables:
        if table.site == site:
            values.update(table.columns.get((), ()))
    return values


class _ProbeRun:
    """One replay. Without a falsifier, each row's first call gets another answer instead."""

    def __init__(self, rows: RowMap, falsifier: LabelFalsifier | None) -> None:
        self._rows = rows
        self._falsifier = falsifier
        self._calls = [seen.call for seen in rows.tracer.calls]
        self._numbers = {id(call): number for number, call in enumerate(self._calls)}
        self._repeated: set[int] = set()
        self._new_prompts: list[str] = []
        self._rarest = dict(self._rarest_answers())

    def run(self, replay: FileReplay, max_rows: int) -> ReplayProbe:
        tracer = ValueTracer(self._rows.tracer.code, max_rows, self._falsifier)
        queue = AnswerQueue(by_digest(self._calls), self._calls)
        replay(tracer, ReplayRecorder(queue, self._answer_changed, self._answer_again))
        changed = {number for number, call in enumerate(self._calls) if not call.has_failed} - self._repeated
        reached = find_reached(self._rows, tracer)
        return ReplayProbe(None, False, reached, frozenset(changed), tracer, self._has_other_rows())

    def _rarest_answers(self) -> Iterator[tuple[tuple[CodePosition, ...], RecordedCall]]:
        """With the rarest answer for all rows, whatever depends on the answers sees other values."""
        numbers: dict[tuple[CodePosition, ...], list[int]] = defaultdict(list)
        for number, seen in enumerate(self._rows.tracer.calls):
            if not seen.call.has_failed:
                numbers[seen.stack].append(number)
        for stack, of_stack in numbers.items():
            counts = Counter(self._rows.answers[number] for number in of_stack)
            rarest = min(of_stack, key=lambda number: counts[self._rows.answers[number]])
            yield stack, self._calls[rarest]

    def _answer_again(self, call: RecordedCall) -> RecordedCall:
        number = self._numbers[id(call)]
        self._repeated.add(number)
        if self._falsifier is not None:
            self._falsifier.note_asked(self._rows.owners[number])
            return call
        if call.has_failed or not call.is_chat or len(self._rows.owners[number]) != 1:
            return call
        return self._rarest[self._rows.tracer.calls[number].stack]

    def _answer_changed(self, request: ModelRequest) -> CallTicket:
        self._new_prompts.append("\n".join(message["content"] for message in CallTexts.of(request, None).messages()))
        call = self._rarest.get(present_stack())
        if call is None:
            return AnsweredTicket(MadeResponse.refusal(request, 400, "a probe has no recorded answer for it"))
        return AnsweredTicket.replaying(call)

    def _has_other_rows(self) -> bool:
        """Whether a row that the file has asked about is in none of the requests now."""
        rows = self._rows
        asked_again = {text for number in self._repeated for text in rows.owners[number]}
        new = PromptIndex(self._new_prompts)
        asked = {text for owners, named in zip(rows.owners, rows.named, strict=True) for text in {*owners} & {*named}}
        return any(not new.find(text) for text in asked - asked_again)
