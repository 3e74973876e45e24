"""`TaskModel`: the model that the loop of a task asks. It hides the agent's endpoints, limits and replay."""

from __future__ import annotations

from contextlib import AsyncExitStack
from functools import partial

from pydantic_ai.messages import ModelMessage, ModelResponse, UserPromptPart
from pydantic_ai.models import Model, ModelRequestParameters
from pydantic_ai.settings import ModelSettings

from hexdag_lab.agents.llm.whole_inputs import LONGER_CONTEXT
from hexdag_lab.agents.models.after_results import arranged_for
from hexdag_lab.agents.models.client import first_answer, turn_key
from hexdag_lab.agents.models.config import ContextFull, Endpoint, Mind, ModelQuestion, NoAnswer
from hexdag_lab.agents.models.recordings import TapeQuestion
from hexdag_lab.agents.models.requests import LimitedModel, ModelAttempt, connected
from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.runs.agent_calls import CallOutcome
from hexdag_lab.model_calls.recorder import current_recorder
from hexdag_lab.worker.reporter.attempt_calls import CallScope

from .call_allowance import CallsLeft
from .empty_answers import EmptyAnswers, with_reasons
from .replayed_requests import ReplayedModel
from .sent_copy import SentCopy
from .stale_thinking import without_stale_thinking

MAX_CUTS = 4  #: of one request that is too long; each halves it


class TaskModel(Model):
    """All endpoints of an agent as one model, which takes as many requests as its `allowance` has."""

    def __init__(
        self,
        mind: Mind,
        question: ModelQuestion,
        agent: str,
        allowance: CallsLeft,
        connections: AsyncExitStack,
    ):
        super().__init__(profile={"supports_json_schema_output": True})
        self._mind, self._question, self._agent = mind, question, agent
        self._allowance = allowance
        self._connections = connections
        self._models: dict[Endpoint, Model] = {}
        self._sent_copy = SentCopy(question.pictures)
        self._empty_answers = EmptyAnswers(mind.retries)

    @property
    def model_name(self) -> str:
        return self._mind.endpoints[0].name

    @property
    def system(self) -> str:
        return "hexdag_lab"

    def prepare_messages(
        self, messages: list[ModelMessage], model_request_parameters: ModelRequestParameters | None = None
    ) -> list[ModelMessage]:
        """Leave them as they are. The step and the copy that is sent are each prepared in `_ask`."""
        return messages

    async def request(
        self,
        messages: list[ModelMessage],
        model_settings: ModelSettings | None,
        model_request_parameters: ModelRequestParameters,
    ) -> ModelResponse:
        allowance = self._allowance
        if allowance.left < 1:
            text = f"{self._agent} has no answer after {counted(allowance.made, 'call')} of its model"
            raise NoAnswer(CallOutcome.OVER_LIMIT, f"{text}; give it a smaller task, or raise its calls=")
        ask = partial(self._ask, messages, model_request_parameters, allowance.must_reply)
        allowance.made += 1
        cuts = 0
        while True:
            try:
                return await first_answer(self._mind, self._question, ask)
            except ContextFull as error:  # of each endpoint that could be asked, so no fallback reads it whole
                if cuts == MAX_CUTS or not self._sent_copy.halve(messages):
                    raise self._too_long(error, messages, cuts) from None
                cuts += 1
            except NoAnswer as error:
                # A long page is reserved whole, so it may exceed a limit before any server has refused it.
                if error.outcome is CallOutcome.OVER_LIMIT and (results := self._sent_copy.longest_results(messages)):
                    raise NoAnswer(error.outcome, f"{error}. {results}, or raise that limit") from None
                raise

    def _too_long(self, error: ContextFull, messages: list[ModelMessage], cuts: int) -> ContextFull:
        results = self._sent_copy.longest_results(messages)
        if not results:
            return error
        tries = f". It is still too long after {counted(cuts, 'cut')} in the results of read-only tools" if cuts else ""
        return ContextFull(error.outcome, f"{error.cause}{tries}. {results}, or {LONGER_CONTEXT}")

    async def _ask(
        self, messages: list[ModelMessage], parameters: ModelRequestParameters, must_reply: bool, attempt: ModelAttempt
    ) -> ModelResponse:
        endpoint = attempt.endpoint
        if endpoint not in self._models:
            self._models[endpoint] = await self._connections.enter_async_context(connected(endpoint, self._mind))
        wrapped = self._models[endpoint]
        # The tools stay in the request: a provider's cache, and Claude's earlier thinking, begin with them.
        settings = ModelSettings(tool_choice="none") if must_reply else None

        def prepare(history: list[ModelMessage]) -> list[ModelMessage]:
            return wrapped.prepare_messages(Model.prepare_messages(self, history, parameters))

        conversation = prepare(with_reasons(messages, as_stored=True))
        explained = with_reasons(messages)

        async def send(copy: list[ModelMessage]) -> ModelResponse:
            is_changed = self._sent_copy.has_changed_history
            model = self._with_limits(without_stale_thinking(wrapped) if is_changed else wrapped, attempt, conversation)
            arranged = arranged_for(wrapped, copy)
            is_plain = copy is explained and arranged == copy  # an empty answer always makes a copy
            prepared = conversation if is_plain else prepare(arranged)
            return await model.request(prepared, settings, parameters)

        response = await self._sent_copy.send(explained, attempt, send)
        if response.finish_reason == "length":
            raise NoAnswer(CallOutcome.TRUNCATED, attempt.cut_off())
        return self._empty_answers.check(response, parameters, endpoint.name)

    def _with_limits(self, wrapped: Model, attempt: ModelAttempt, conversation: list[ModelMessage]) -> Model:
        def recording_key(_sent: list[ModelMessage]) -> TapeQuestion:
            return self._recording_key(conversation)

        scope = current_recorder()
        if isinstance(scope, CallScope):
            return ReplayedModel(wrapped, attempt, recording_key, scope, self._agent, conversation)
        return LimitedModel(wrapped, attempt, recording_key, cached=True)  # no lab records it

    def _recording_key(self, messages: list[ModelMessage]) -> TapeQuestion:
        """A turn, with what the model was told after its prompt."""
        told = [str(part.content) for each in messages for part in each.parts if isinstance(part, UserPromptPart)]
        key = turn_key(self._question, messages)
        return key._replace(text="\n".join([key.text, *told[1:]]))
