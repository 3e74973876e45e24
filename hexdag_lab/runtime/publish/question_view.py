"""`QuestionView`: a question of a node at one moment."""

from __future__ import annotations

import json
from typing import Any

from hexdag_lab.core.base.errors import InvalidAnswer
from hexdag_lab.core.base.field_types import builtin, encodable
from hexdag_lab.core.machine.questions.questions import may_answer, text_for
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.question import Question, chosen


class QuestionView:
    """A read-only snapshot of a question. It is open until it is answered or its node no longer waits."""

    kind = "question"

    def __init__(self, question: Question, state: RunState) -> None:
        self._moment = question, state

    @property
    def _question(self) -> Question:
        return self._moment[0]

    @property
    def _state(self) -> RunState:
        return self._moment[1]

    @property
    def id(self) -> str:
        """Its id, such as "run-1/load.1"."""
        return self._question.id

    @property
    def question(self) -> QuestionView:
        """The question itself, as `context.question` has it."""
        return self

    @property
    def node(self) -> str:
        """The node that asks."""
        return self._question.node

    @property
    def by(self) -> str:
        """The node that asks."""
        return self._question.node

    @property
    def text(self) -> str:
        """The text of the question."""
        return text_for(self._state, self._question, self._state.owner)

    @property
    def item(self) -> Any:
        """In a map, the position or key of the item that asks; else None."""
        return self._question.ask.item

    @property
    def options(self) -> tuple[Any, ...]:
        """The answers to choose from; empty if there are none."""
        return self._question.ask.options

    @property
    def form(self) -> dict[str, Any] | None:
        """The JSON schema of its answer; None for an option or free text."""
        return json.loads(self._question.ask.form) if self._question.ask.form else None

    @property
    def to(self) -> tuple[str, ...]:
        """The people and agents who may answer."""
        return may_answer(self._state, self._question)

    @property
    def default(self) -> str | None:
        """The answer that is used if nobody has answered by the deadline."""
        return self._question.ask.default

    @property
    def deadline(self) -> float | None:
        """When the default is used, in unix seconds."""
        return self._question.due

    @property
    def at(self) -> float:
        """When it was asked, in unix seconds."""
        return self._question.at

    @property
    def number(self) -> int:
        """A number that changes each time the question is asked."""
        return self._question.number

    @property
    def why(self) -> str:
        """Why it is asked again; empty the first time."""
        return self._question.ask.why

    @property
    def open(self) -> bool:
        """Whether it can be answered."""
        return any(question is self._question for question in self._state.open_questions())

    @property
    def state(self) -> str:
        """OPEN, ANSWERED, or CLOSED if its node no longer waits."""
        return "ANSWERED" if self._question.by else "OPEN" if self.open else "CLOSED"

    @property
    def value(self) -> Any:
        """The answer as JSON data; None while there is none, and if the default is used."""
        return None if self._question.value is None else json.loads(self._question.value)

    @property
    def answered_by(self) -> str:
        """The person or agent who answered; empty before."""
        return self._question.by

    def written(self, value: Any) -> str:
        """Convert an answer to JSON text.

        Args:
            value: The answer. A word stands for its option, and a model for its fields.

        Raises:
            InvalidAnswer: If the value cannot be written as JSON.
        """
        if hasattr(value, "model_dump"):
            value = value.model_dump(mode="json")
        try:
            value = chosen(self._question.ask, builtin(value))
            return encodable(json.dumps(value, ensure_ascii=False, allow_nan=False, default=_json_of))
        except (TypeError, ValueError, RecursionError) as error:
            text = f"an answer to {self.id} must be JSON: {error}"
            raise InvalidAnswer(text, rule="invalid-answer", fix="give text, numbers, lists and dicts") from None

    def __repr__(self) -> str:
        item = "" if self.item is None else f" of item {self.item!r}"
        return f"<Question {self.id}{item}: {self.state}, {self.text!r}>"


def _json_of(value: Any) -> Any:
    """Convert NumPy scalars and arrays inside an answer."""
    if not hasattr(value, "tolist"):
        raise TypeError(f"it contains a {type(value).__name__}")
    return value.tolist()
