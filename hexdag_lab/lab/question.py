"""`QuestionHandle`: a question of a node, for the people who answer it."""

from __future__ import annotations

import time
from collections.abc import Generator
from typing import Any

from hexdag_lab.agents import Agent, name_of
from hexdag_lab.core.base.errors import InvalidAnswer
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.question import WAS_DONE, Question
from hexdag_lab.runtime.publish.call_messages import describe_messages, doubted_call
from hexdag_lab.runtime.publish.question_view import QuestionView
from hexdag_lab.runtime.publish.run_view import RunView

from .connection.connection import BallotSaved, Connection
from .kernel import public_names
from .proposal import Voted
from .run_index import unknown_id
from .waiting import awaited, to_answer, wait


class QuestionHandle(QuestionView):
    """A question that a node asks people or agents. Each attribute shows the question as it is now.

    Example:
        >>> question = lab.question("run-1/load.1")
        >>> question.answer("marie", "price")
    """

    priority = 0  #: its place in the inbox, among proposals

    def __init__(self, connection: Connection, run_id: str, id_: str) -> None:
        self._connection, self._run_id, self._id = connection, run_id, id_
        self._pin = connection.feed(run_id).pin()  # keeps the run in memory
        if id_ not in self._state.questions:
            raise unknown_id("question", id_, run_id, self._state.questions)

    @property
    def _state(self) -> RunState:
        return self._connection.feed(self._run_id).state

    @property
    def _question(self) -> Question:
        return self._state.questions[self._id]

    @property
    def text(self) -> str:
        """The text of the question. About an action of a case, it also has the messages that the case has not read."""
        state = self._state
        call = doubted_call(state, self._question)
        if call is None:
            return super().text
        cases = RunView(state, self._connection.client.reader(self._run_id)).cases
        messages = describe_messages(cases, call)
        return f"{super().text} In its group: {messages}" if messages else super().text

    @property
    def view(self) -> QuestionView:
        """A read-only snapshot of the question."""
        state = self._state
        return QuestionView(state.questions[self._id], state)

    @property
    def run_state(self) -> RunState:
        """The current state of its run.

        :meta private:"""
        return self._state

    @property
    def open(self) -> bool:
        """Whether it can be answered."""
        return self.view.open

    @property
    def state(self) -> str:
        """OPEN, ANSWERED, or CLOSED if its node no longer waits."""
        return self.view.state

    def answer(
        self, by: Agent | str, value: Any, via: str = "notebook", *, seen: int = 0, result: Any = ...
    ) -> Voted | None:
        """Answer the question. The first answer counts.

        Args:
            by: The person or agent who answers.
            value: An option, free text, or the data of its form as a dict, JSON text or an instance.
            via: Where the answer was given, for the audit.
            seen: The `number` of the question that was shown, if it may have been asked again since.
            result: With "it was done" or "keep it", what the tool is to return, as JSON data.

        Returns:
            None, or a remark that the answer is saved until the lab has a leader.

        Raises:
            InvalidAnswer: If the value does not fit the options or the form.
            NotAllowed: If `by` was not asked.
            AlreadyDecided: If the question is not open.
        """
        if result is not ...:
            option = self._question.ask.result_option
            if not option or value not in (option, WAS_DONE):
                text = f"result= goes only with {option or WAS_DONE!r}, when the lab asks about an action"
                raise InvalidAnswer(text, rule="invalid-answer", fix="leave it out")
            value = {WAS_DONE: result}
        message = ms.AnswerQuestion(time.time(), self._id, name_of(by), self.written(value), via, seen)
        answer = self._connection.command(self._run_id, message)
        return Voted(str(answer), waits=True) if isinstance(answer, BallotSaved) else None

    def wait(self, timeout: float | None = None) -> Any:
        """Wait for the answer. `await question` does the same.

        Args:
            timeout: The maximum number of seconds to wait.

        Returns:
            The answer; None if the default is used, or if the node no longer waits.

        Raises:
            TimeoutError: After `timeout` seconds.
            WouldBlock: In a cell, if only a click could answer it.
        """
        wait(self._connection.feed(self._run_id), self._closed, timeout, self._needed)
        return self.value

    def __await__(self) -> Generator[Any, None, Any]:
        return self._awaited().__await__()

    async def _awaited(self) -> Any:
        await awaited(self._connection.feed(self._run_id), self._closed, self._needed)
        return self.value

    def _closed(self, state: RunState) -> bool:
        return self._id in state.questions and not QuestionView(state.questions[self._id], state).open

    def _needed(self, state: RunState) -> str:
        return to_answer(state, state.questions[self._id])

    def __dir__(self) -> list[str]:
        return public_names(self)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, QuestionHandle) and (self._connection, self._id) == (other._connection, other._id)

    def __hash__(self) -> int:
        return hash(self._id)
