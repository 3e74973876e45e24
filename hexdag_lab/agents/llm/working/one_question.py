"""`ask_once`: how an `LLMAgent` without `does=` and `tools=` runs a node: in one question, with its pictures."""

from __future__ import annotations

from typing import Any

from pydantic_ai.messages import ModelMessage, ModelResponse
from pydantic_ai.models import Model, ModelRequestParameters
from pydantic_ai.models.wrapper import WrapperModel
from pydantic_ai.settings import ModelSettings

from hexdag_lab.agents.models.client import ask
from hexdag_lab.agents.models.config import Mind, ModelQuestion
from hexdag_lab.agents.models.requests import ModelAttempt

from .empty_answers import EmptyAnswers, with_reasons
from .sent_copy import SentCopy


async def ask_once(mind: Mind, question: ModelQuestion) -> Any:
    """Return a valid answer that is not empty. Raises `NoAnswer` and `NotRecorded`."""
    sent_copy = SentCopy(question.pictures)
    return await ask(mind, question, wrap=lambda model, attempt: _NodeModel(model, attempt, sent_copy))


class _NodeModel(WrapperModel):
    """The model of one endpoint, which gets the pictures, and whose empty answers do not count."""

    def __init__(self, wrapped: Model, attempt: ModelAttempt, sent_copy: SentCopy) -> None:
        super().__init__(wrapped)
        self._attempt, self._sent_copy = attempt, sent_copy
        self._empty_answers = EmptyAnswers(attempt.mind.retries)

    def prepare_messages(
        self, messages: list[ModelMessage], model_request_parameters: ModelRequestParameters | None = None
    ) -> list[ModelMessage]:
        mind = self._attempt.mind
        has_recording = mind.record is not None or mind.rehearse is not None
        return super().prepare_messages(with_reasons(messages, as_stored=has_recording), model_request_parameters)

    async def request(
        self, messages: list[ModelMessage], model_settings: ModelSettings | None, parameters: ModelRequestParameters
    ) -> ModelResponse:
        response = await self._sent_copy.send(
            messages, self._attempt, lambda copy: self.wrapped.request(copy, model_settings, parameters)
        )
        return self._empty_answers.check(response, parameters, self._attempt.endpoint.name)
