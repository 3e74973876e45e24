"""A question of a node as plain data, for cards, the terminal and the API."""

from __future__ import annotations

import json
from typing import Any, NamedTuple

from ...core.base.wording import duration
from ...core.machine.questions.questions import may_answer, text_for
from ...core.machine.state import RunState
from ...core.runs.question import Question
from . import wording


class QuestionCard(NamedTuple):
    """A question, as text in parts. Text by nodes is untrusted and therefore cleaned.

    options   the answers to choose from;  example  for a form: JSON with all its fields, to be filled in
    to        who may answer;  may_answer  whether the viewer may
    notes     its item, why it is asked again, and which agents have no answer
    default   what counts at the `deadline`, in unix seconds; None: it waits
    seen      the number of the question, which goes along with an answer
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

    def countdown(self, now: float) -> str:
        """What counts at the deadline, and when: "no" counts in 2 min; empty without a deadline."""
        return "" if self.deadline is None else f'"{self.default}" counts in {duration(self.deadline - now)}'


def question_card(state: RunState, question: Question, viewer: str = "") -> QuestionCard:
    """An open question."""
    ask, to = question.ask, may_answer(state, question)
    notes = [f"asked again, since {wording.clean(ask.why, 300)}"] if ask.why else []
    notes += [f"{wording.clean(agent, 40)} has no answer: {wording.clean(why, 120)}" for agent, why in question.silent]
    if ask.item is not None:
        notes.insert(0, f"about item {wording.clean(repr(ask.item), 120)}")
    text = text_for(state, question, viewer)
    return QuestionCard(
        question.id, state.run, question.node, wording.clean(text, 2000), tuple(map(str, ask.options)),
        json.dumps(_example(json.loads(ask.form)), ensure_ascii=False) if ask.form else "",
        to, viewer in to, tuple(notes), wording.clean(ask.default or "", 80), question.due, question.number,
    )  # fmt: skip


def asked(state: RunState, viewer: str = "") -> list[dict[str, Any]]:
    """The open questions of a run as plain data. `barred` says why the viewer cannot answer one."""
    cards = [question_card(state, question, viewer) for question in state.open_questions()]
    why = (
        "You cannot answer, because the question is not addressed to you."
        if viewer
        else wording.NOT_SIGNED_IN.format("answer")
    )
    return [card._asdict() | {"barred": "" if card.may_answer else why} for card in cards]


_EMPTY: dict[str, Any] = {"string": "", "integer": 0, "number": 0, "boolean": False, "array": [], "object": {}}


def _example(schema: dict[str, Any]) -> Any:
    """A value with the fields of a JSON schema, at the top level."""
    if "default" in schema:
        return schema["default"]
    if "properties" in schema:
        return {name: _example(part) for name, part in schema["properties"].items()}
    return _EMPTY.get(str(schema.get("type")))
