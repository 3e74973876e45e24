"""The vote of an `LLMAgent` with `verifies=True`: its model may run code on the data, and then casts its ballot."""

from __future__ import annotations

import asyncio
import time
from contextlib import AsyncExitStack
from typing import Any

from pydantic_ai import Agent, Tool, UnexpectedModelBehavior, UsageLimitExceeded, UsageLimits

from hexdag_lab.agents.models.config import SECONDS, Mind, ModelQuestion, NoAnswer
from hexdag_lab.agents.prompts.context import framed_whole
from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.runs.agent_calls import CallOutcome
from hexdag_lab.core.runs.computation import TRY_TOOL
from hexdag_lab.core.votes.agent import CHECKS_PER_VOTE
from hexdag_lab.runtime.agents.check_runner import CheckRunner

from .working.call_allowance import CallsLeft
from .working.task_model import TaskModel
from .working.tool_loop import output_type

TOOL = "Run code afresh, with the inputs, the proposed result, pd and np. You get what it prints."
NO_OUTPUT = "It has printed nothing."
VOTE_NOW = "You have no tries left. Vote now."
MIN_SECONDS = 1.0  #: of a try


class Verification:
    """One such vote, which takes at most `seconds`.

    Attributes:
        checks: The ids of the checks whose outcomes the model has got.
    """

    def __init__(self, voter: str, runner: CheckRunner, seconds: float) -> None:
        self._voter, self._runner, self._seconds = voter, runner, seconds
        self._tries_end = time.monotonic() + seconds - min(SECONDS, seconds / 2)  # the rest is for the ballot
        self._tries_left = CHECKS_PER_VOTE
        self.checks: list[str] = []

    async def ask(self, mind: Mind, question: ModelQuestion) -> Any:
        """Return the model's ballot. Raises `NoAnswer`, `NotRecorded` and `CheckFailed`."""
        most_requests = CHECKS_PER_VOTE + 1 + mind.retries
        allowance = CallsLeft(most_requests, None, ends_in_words=False)
        try:
            async with asyncio.timeout(self._seconds), AsyncExitStack() as connections:
                agent: Agent[None, Any] = Agent(
                    TaskModel(mind, question, self._voter, allowance, connections),
                    name=self._voter,
                    output_type=output_type(mind, question.form, has_tools=True),
                    instructions=question.instructions,
                    retries=mind.retries,
                    tools=[Tool(self._try, name=TRY_TOOL, description=TOOL, sequential=True)],
                    end_strategy="early",  # the model would never see a try that comes with its ballot
                )
                result = await agent.run(question.prompt, usage_limits=UsageLimits(request_limit=most_requests))
        except TimeoutError:
            raise NoAnswer(CallOutcome.SLOW, f"{self._voter} has not voted within {self._seconds:g} s") from None
        except (UsageLimitExceeded, UnexpectedModelBehavior) as error:
            problem = f"{self._voter} has cast no valid ballot in {counted(allowance.made, 'answer')} of its model"
            raise NoAnswer(CallOutcome.MALFORMED, f"{problem}; raise retries, or use a stronger model") from error
        return result.output

    async def _try(self, code: str) -> str:
        seconds = self._tries_end - time.monotonic()
        if not self._tries_left or seconds < MIN_SECONDS:
            return f"Nothing has run. {VOTE_NOW}"
        self._tries_left -= 1
        try:
            async with asyncio.timeout(seconds):  # it may also wait for a slot
                check = await self._runner.run(code, seconds)
        except TimeoutError:
            return f"Your time is up, and it has not ended. {VOTE_NOW}"
        except Refused as refusal:
            if refusal.rule not in ("budget", "nothing-to-try"):
                raise
            self._tries_left = 0
            return f"Nothing has run: {refusal}. {VOTE_NOW}"
        self.checks.append(check.trial)
        if check.has_other_files:
            self._tries_left = 0
            return f"Nothing has run: {check.error}; judge the code. {VOTE_NOW}"
        text = framed_whole(check.output, TRY_TOOL) if check.output else NO_OUTPUT
        return text if self._tries_left else f"{text}\n{VOTE_NOW}"
