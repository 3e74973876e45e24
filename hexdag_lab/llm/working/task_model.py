"""`TaskModel`: the model that the loop of a task asks. It hides the agent's endpoints, limits and replay."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import AsyncExitStack
from functools import partial

from pydantic_ai.messages import ModelMessage, ModelResponse, UserPromptPart
from pydantic_ai.models import Model, ModelRequestParameters
from pydantic_ai.settings import ModelSettings

from hexdag_lab.agents.model_client import first_answer, turn_key
from hexdag_lab.agents.model_config import Endpoint, Mind, ModelQuestion, NoAnswer
from hexdag_lab.agents.model_requests import LimitedModel, ModelAttempt, connected
from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.runs.agent_calls import CallOutcome
from hexdag_lab.model_calls.recorder import current_recorder
from hexdag_lab.worker.reporter.attempt_calls import CallScope

from .replayed_requests import ReplayedModel


class TaskModel(Model):
    """All endpoints of an agent as one model, which takes at most `most_calls()` requests."""

    def __init__(
        self,
        mind: Mind,
        question: ModelQuestion,
        agent: str,
        most_calls: Callable[[], int],
        connections: AsyncExitStack,
    ):
        super().__init__(profile={"supports_json_schema_output": True})
        self._mind, self._question, self._agent = mind, question, agent
        self._most_calls, self._calls = most_calls, 0
        self._connections = connections
        self._models: dict[Endpoint, Model] = {}

    @property
    def model_name(self) -> str:
        return self._mind.endpoints[0].name

    @property
    def system(self) -> str:
        return "hexdag_lab"

    async def request(
        self,
        messages: list[ModelMessage],
        model_settings: ModelSettings | None,
        model_request_parameters: ModelRequestParameters,
    ) -> ModelResponse:
        if self._calls >= self._most_calls():
            text = f"{self._agent} has no answer after {counted(self._calls, 'call')} of its model"
            raise NoAnswer(CallOutcome.OVER_LIMIT, f"{text}; give it a smaller task, or raise its calls=")
        self._calls += 1
        return await first_answer(self._mind, self._question, partial(self._ask, messages, model_request_parameters))

    async def _ask(
        self, messages: list[ModelMessage], parameters: ModelRequestParameters, attempt: ModelAttempt
    ) -> ModelResponse:
        endpoint = attempt.endpoint
        if endpoint not in self._models:
            self._models[endpoint] = await self._connections.enter_async_context(connected(endpoint, self._mind))
        wrapped, scope = self._models[endpoint], current_recorder()
        if isinstance(scope, CallScope):
            model: Model = ReplayedModel(wrapped, attempt, self._recording_key, scope, self._agent)
        else:  # no lab records it
            model = LimitedModel(wrapped, attempt, self._recording_key, cached=True)
        response = await model.request(wrapped.prepare_messages(messages), None, parameters)
        if response.finish_reason == "length":
            raise NoAnswer(CallOutcome.TRUNCATED, attempt.cut_off())
        return response

    def _recording_key(self, messages: list[ModelMessage]) -> str:
        """A turn, with what the model was told after its prompt."""
        told = [str(part.content) for each in messages for part in each.parts if isinstance(part, UserPromptPart)]
        return "\n".join([turn_key(self._question, messages), *told[1:]])
