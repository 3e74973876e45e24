"""A question of a node as plain data, for cards, the terminal and the API."""

from __future__ import annotations

import json
from typing import Any, NamedTuple

from hexdag_lab.core.base.safe_text import visible
from hexdag_lab.core.base.wording import duration
from hexdag_lab.core.machine.explain.dry_runs import marked
from hexdag_lab.core.machine.questions.questions import may_answer, text_for
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.steps.record import StepEntry
from hexdag_lab.core.runs.question import Question
from hexdag_lab.runtime.publish.run_view import Read
from hexdag_lab.support.typed_values import json_or_text

from . import wording
from .call_fields import argument_data, injected_fields
from .call_messages import message_notes, read_inline
from .tool_calls import MAX_NAME, MAX_ROWS, item_name, item_noun
from .tool_data import DoubtedCall


class QuestionCard(NamedTuple):
    """A question, as text in parts. Text by nodes is untrusted and therefore cleaned.

    options   the answers to choose from;  example  for a form: JSON with all its fields, to be filled in
    to        who may answer;  may_answer  whether the viewer may
    notes     why it is asked again, which agents have no answer, and the unread messages of its case
    default   what counts at the `deadline`, in unix seconds; None: it waits
    seen      the number of the question, which goes along with an answer
    item      in a map, the one that asks;  result_with  the option that can take the result of an action, if any
    asker     its node, "item 17 of solve", or "the lab"
    """

    id: str
    run: str
    node: str
    text: str
    options: tuple[str, ...]
    example: str
    to: tuple[str, ...]
    may_answer: bool
    notes: tuple[str, ...]
    default: str
    deadline: float | None
    seen: int
    item: str = ""
    result_with: str = ""
    noun: str = "item"
    asker: str = ""

    def countdown(self, now: float) -> str:
        """What counts at the deadline, and when: "no" counts in 2 min; empty without a deadline."""
        return "" if self.deadline is None else f'"{self.default}" counts in {duration(self.deadline - now)}'


def question_card(state: RunState, question: Question, viewer: str = "", read: Read = read_inline) -> QuestionCard:
    """An open question."""
    ask, to = question.ask, may_answer(state, question)
    notes = [f"asked again, since {wording.clean(ask.why, 300)}"] if ask.why else []
    notes += [f"{wording.clean(agent, 40)} has no answer: {wording.clean(why, 120)}" for agent, why in question.silent]
    if ask.error:
        notes.append(f"{wording.clean(ask.watcher, 40)} has failed: {wording.clean(ask.error, 300)}")
    if viewer in to:
        notes += message_notes(state, question, read)
    # To run an action again is to approve its arguments, so these are never cut.
    text = visible(text_for(state, question, viewer)) if ask.takes_result else wording.clean(ask.text, 2000)
    return QuestionCard(
        question.id, state.run, question.node, text, tuple(map(str, ask.options)),
        json.dumps(_example(json.loads(ask.form)), ensure_ascii=False) if ask.form else "",
        to, viewer in to, tuple(notes), wording.clean(ask.default or "", 80), question.due, question.number,
        item_name(ask.item), ask.result_option, item_noun(state, question.node),
        _asker(state, question),
    )  # fmt: skip


def _asker(state: RunState, question: Question) -> str:
    if question.ask.watcher:
        return "the lab"
    item = item_name(question.ask.item)
    return f"{item_noun(state, question.node)} {item} of {question.node}" if item else question.node


def asked(state: RunState, viewer: str = "") -> list[dict[str, Any]]:
    """The open questions of a run as plain data. `barred` says why the viewer cannot answer one."""
    why = (
        "You cannot answer, because the question is not addressed to you."
        if viewer
        else wording.NOT_SIGNED_IN.format("answer")
    )
    waiting: dict[str, list[StepEntry]] = {}
    for step, request in state.steps.waits.items():
        waiting.setdefault(request, []).append(state.steps.entries[step])
    label = marked(state.run, state.dry_run)
    cards = []
    for question in state.open_questions():
        card = question_card(state, question, viewer)
        sent = state.steps.entries.get(question.ask.sent)
        steps = waiting.get(question.id, []) if sent is None else [sent]
        doubt = _doubt_data(question, steps, may_read=card.may_answer)
        key = f"{question.id} {question.number}"
        if question.ask.cause and doubt["calls"] and not card.notes:  # a card shows the notes of only one question
            key = f"{state.run} {_shared_cause(question)} {card.options}"
        barred = "" if card.may_answer else why
        facts = {"card": key, "at": question.at, "barred": barred, "run": state.run, "run_label": label}
        cards.append(card._asdict() | doubt | facts)
    return cards


def _shared_cause(question: Question) -> str:
    """Identify what the questions on one card have in common. One note may reach the actions of many tasks."""
    ask = question.ask
    if ask.is_about_done and ask.item is None:
        return ask.doubt
    return f"{question.node} {ask.cause}"


def _doubt_data(question: Question, steps: list[StepEntry], *, may_read: bool) -> dict[str, Any]:
    """The calls that wait for an answer to "was it done?", or to "keep it?". Other questions have none."""
    ask = question.ask
    steps = sorted(steps, key=lambda step: step.seq) if ask.takes_result else []
    calls = [_doubted_call(step, question.at, may_read=may_read) for step in steps[:MAX_ROWS]]
    doubt = f"{ask.doubt}." if ask.doubt else ask.text  # earlier releases have recorded only the whole text
    return {
        "doubt": visible(doubt),
        "covers_all": ask.covers_all,
        "is_about_done": ask.is_about_done,
        "calls": calls,
        "more": len(steps) - len(calls),
    }


def _doubted_call(step: StepEntry, at: float, *, may_read: bool) -> DoubtedCall:
    intent = step.intent
    return {
        "id": step.id,
        "tool": wording.clean(intent.name, MAX_NAME),
        "item": item_name(intent.place.item),
        "noun": "case" if intent.place.stage else "item",
        "arguments": argument_data(step.arguments) if may_read else None,
        "injected": injected_fields(intent.injected) if may_read else [],
        "at": at,
    }


def typed_result(text: str) -> Any:
    """Return the `result=` of an answer from what a person has typed: JSON, or else text. Nothing gives its default."""
    if not text.strip():
        return ...
    return json_or_text(text.strip())


_EMPTY: dict[str, Any] = {"string": "", "integer": 0, "number": 0, "boolean": False, "array": [], "object": {}}


def _example(schema: dict[str, Any]) -> Any:
    """A value with the fields of a JSON schema, at the top level."""
    if "default" in schema:
        return schema["default"]
    if "properties" in schema:
        return {name: _example(part) for name, part in schema["properties"].items()}
    return _EMPTY.get(str(schema.get("type")))
