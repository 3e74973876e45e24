"""A language model as an agent of a study: conversations with the study's tools, until it is done.

A conversation keeps nothing that the journal lacks, so a new one can start from `study` at any time.
"""

from __future__ import annotations

import asyncio
import time
from base64 import b64decode
from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any, ClassVar

from hexdag_lab.agents.assistants.tools.agent_in_study import INSTRUCTIONS, AgentInStudy
from hexdag_lab.agents.assistants.tools.toolbox import Toolbox
from hexdag_lab.agents.assistants.tools.tools import call
from hexdag_lab.agents.models.config import (
    ContextFull,
    ConversationEnd,
    Mind,
    ModelQuestion,
    ModelTool,
    NoAnswer,
    ToolImage,
)
from hexdag_lab.core.runs.agent_calls import CallOutcome
from hexdag_lab.core.studies.terms import parent_of
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.lab.study.study import Study

TURNS = 40  #: of one conversation; each turn pays for all earlier ones again
MOST_REMINDERS = 5  #: in a row, after answers without a call
FIRST_PAUSE, LONGEST_PAUSE = 1.0, 120.0  #: seconds before another try; they double during an outage
FAILURES_UNTIL_IDLE = 3  #: in a row, after which the owner hears of an outage
POLL_INTERVAL = 0.2  #: seconds between two checks whether a pause is still needed
REMINDER = "Nobody reads this text. Go on with a call of `experiment`, or call `leave_study` if you have no more ideas."
_PASSING = frozenset(
    {CallOutcome.DOWN, CallOutcome.SLOW, CallOutcome.RATE_LIMITED, CallOutcome.SERVER_ERROR, CallOutcome.MALFORMED}
)


@dataclass(frozen=True)
class Experiments:
    """The `experiment` function of an `LLMAgent`. It submits through its tools, and so always returns None."""

    mind: Mind

    only_if_named: ClassVar[bool] = True  #: it costs money

    async def __call__(self, study: Study) -> None:
        await _Work(self.mind, study).run()


class _Work:
    """One agent's conversations in one study."""

    def __init__(self, mind: Mind, study: Study) -> None:
        self._mind, self._study, self._agent, self._part = mind, study, study.agent, AgentInStudy(study)
        lab = self._part.lab
        self._run, self._connection = lab.open_run(parent_of(study.id)), connection_of(lab)
        self._toolbox = Toolbox(lab, study.agent, study=study.id)
        self._takes_images, self._sent_images = True, False
        self._reminders = self._failures = 0  # since its last call of a tool

    async def run(self) -> None:
        """Converse until the agent is done. Raises `NoAnswer` for an error that waiting does not fix."""
        while not self._part.is_over():
            before, self._reminders = self._part.experiments(), 0
            try:
                end = await self._converse()
            except NoAnswer as error:
                if error.outcome is CallOutcome.OVER_LIMIT:
                    self._study.report_done(str(error))
                elif not self._part.is_over() and self._part.experiments() == before:
                    self._recover(error)
                continue
            if end.reason == "answered" and not end.text.strip():
                await self._pause("its answers are empty")
            elif end.reason == "answered":
                self._study.report_done("" if self._part.experiments() else "it calls no tool; use another model")
            elif end.reason == "out of turns" and self._part.experiments() == before:
                self._study.report_done(f"it made no experiment in {TURNS} turns; use another model")

    def _recover(self, error: NoAnswer) -> None:
        """Deal with a conversation that has failed before its first experiment."""
        if isinstance(error, ContextFull):
            self._study.report_done(
                "its context was full before its next experiment; use a model with a larger context"
            )
        elif error.outcome is CallOutcome.REFUSED and self._sent_images:  # many models only read text
            self._takes_images = self._sent_images = False
        else:
            raise error

    def _remind(self) -> str:
        self._reminders += 1
        return REMINDER if self._reminders <= MOST_REMINDERS else ""

    async def _waits_out(self, error: NoAnswer) -> bool:
        """Pause after an error that may pass. Return whether to ask again."""
        if isinstance(error, ContextFull) or error.outcome not in _PASSING or self._part.is_over():
            return False
        await self._pause(str(error))
        return not self._part.is_over()

    async def _pause(self, why: str) -> None:
        self._failures += 1
        self._study.report_error(why)
        if self._failures == FAILURES_UNTIL_IDLE:
            self._study.report_idle(f"{why}. It keeps trying")
        until = time.monotonic() + min(pause_after(self._failures), self._mind.seconds)
        while (left := until - time.monotonic()) > 0 and not self._part.is_over():  # noqa: ASYNC110
            await asyncio.sleep(min(left, POLL_INTERVAL))

    async def _converse(self) -> ConversationEnd:
        from hexdag_lab.agents.models.client import converse  # takes seconds to import, and may not be installed

        goal = f"Goal: {self._mind.goal}\n\n" if self._mind.goal else ""
        # Calls are journaled in the run, so that the agent's limits and the run's budget count them.
        context = self._connection.client.desk.context(self._run.id, self._agent, self._run.view)
        question = ModelQuestion(
            purpose="experiment",
            about=self._study.id,
            instructions=INSTRUCTIONS,
            prompt=f"{goal}You are {self._agent}. Improve the score.",
            spending=lambda: self._run.state.spending(self._agent),
            called=context.called,
            link=context.link,
        )
        tools = [
            ModelTool(name, tool.description, tool.schema, partial(self._use, name))
            for name, tool in self._part.tools.items()
        ]
        return await converse(
            self._mind,
            question,
            tools,
            stop=self._part.is_over,
            turns=TURNS,
            remind=self._remind,
            retry=self._waits_out,
        )

    def _use(self, name: str, arguments: dict[str, Any]) -> Sequence[str | ToolImage] | str:
        self._reminders = self._failures = 0
        own = {key: value for key, value in arguments.items() if key not in ("run", "study")}  # it has only this study
        answer = asyncio.run(call(self._toolbox, name, own, tools=self._part.tools))
        if not (answer.images and self._takes_images):
            return answer.text
        self._sent_images = True
        return [answer.text, *(ToolImage(b64decode(image)) for image in answer.images)]


def pause_after(failures: int) -> float:
    """Return the seconds to wait after a number of failures in a row."""
    return min(FIRST_PAUSE * 2.0 ** min(failures - 1, 30), LONGEST_PAUSE)
