"""`ReplayedModel`: makes each request of an `LLMAgent` a step of its node, which is replayed like any other call.

The step is the conversation so far, and not the bytes that a provider gets. Those depend on the endpoint that answers,
on what its server refuses, on what had to be cut, and on the tokens that are left, and each of these may differ after a
crash. So steps are stored in OpenAI's chat format, whatever the provider, and also in a rehearsal.

A request also names its *turn*, under which it is replayed after the agent has changed:
see `core.machine.steps.changed_agents`.
"""

from __future__ import annotations

import asyncio
import json
from collections.abc import Iterator
from dataclasses import replace
from fractions import Fraction
from hashlib import sha256
from typing import Any

from pydantic_ai.messages import (  # type: ignore[deprecated]  # stored conversations have `RetryPromptPart`
    ModelMessage,
    ModelMessagesTypeAdapter,
    ModelResponse,
    RetryPromptPart,
    ToolReturnPart,
)
from pydantic_ai.models import Model, ModelRequestParameters

from hexdag_lab.agents.llm.asking import goal_text
from hexdag_lab.agents.models.requests import LimitedModel, ModelAttempt, RecordingKey
from hexdag_lab.core.runs.agent_calls import CallOutcome, receipt_of_call
from hexdag_lab.core.runs.model_calls import FREE, AgentLimits, CallIntent
from hexdag_lab.model_calls.exchange import wait_async
from hexdag_lab.model_calls.recorder import CallEnd
from hexdag_lab.model_calls.request import ModelRequest
from hexdag_lab.model_calls.response import read_response
from hexdag_lab.worker.context import context as node_context
from hexdag_lab.worker.reporter.agent_link import AgentCallHandle
from hexdag_lab.worker.reporter.attempt_calls import CallScope, OverLimit

from .note_reader import NOTES_HEADING

_URL = "agent:///v1/chat/completions"  # nothing is sent there: its path tells readers the format
_WHOLE = "pydantic_ai"  #: the field of a stored answer that has all of it, with the signatures of the model's thinking


class ReplayedModel(LimitedModel):
    """A model whose requests are steps of `scope`, and count for the limits of `agent`.

    The step is the whole `conversation`, whichever copy of it is sent."""

    def __init__(
        self,
        wrapped: Model,
        attempt: ModelAttempt,
        recording_key: RecordingKey,
        scope: CallScope,
        agent: str,
        conversation: list[ModelMessage],
    ) -> None:
        super().__init__(wrapped, attempt, recording_key, cached=True)
        self._scope, self._agent, self._conversation = scope, agent, conversation
        # These three belong to the request that is under way.
        self._body: dict[str, Any] = {}
        self._step: AgentCallHandle | None = None
        self._recorded: ModelResponse | None = None

    async def _request_once(self, messages: list[ModelMessage], parameters: ModelRequestParameters) -> ModelResponse:
        self._body = _chat_body(self._attempt.question.instructions, self._conversation, parameters)
        self._step = self._recorded = None
        self._attempt.start_over()
        try:
            response = await super()._request_once(messages, parameters)
        except asyncio.CancelledError:
            await self._end(CallOutcome.SLOW, None, waits=False)
            raise
        except Exception as error:
            await self._end(self._attempt.failure(error).outcome, None)
            raise
        await self._end(CallOutcome.TRUNCATED if response.finish_reason == "length" else CallOutcome.ANSWERED, response)
        return response

    async def _reserve_exactly(self, tokens: int, cost: Fraction | None) -> str:
        """Announce the step. The lab lets it be sent, has its answer, or says why it does not fit."""
        endpoint, mind = self._endpoint, self._mind
        limits = AgentLimits(mind.tokens, mind.cost)
        figures = CallIntent("", endpoint.name, endpoint.host, cost, tokens=tokens, limits=limits, payer=self._agent)
        figures = replace(figures, leeway=self._attempt.leeway, turn=self._turn())
        # An answer of the fallback is found again when the first model is back.
        step = AgentCallHandle(self._scope, self._request_for(endpoint.name), figures, mind.endpoints[0].name)
        self._scope.announce(step)
        try:
            with self._attempt.paused():  # a person may take hours to raise the budget
                made = await wait_async(step.decision)
        except OverLimit as error:
            return str(error)
        except BaseException:
            step.end(None)
            raise
        if made is None:
            self._step = step
        elif made.status == 200:
            (self._recorded,) = _stored_answers(made.next_chunk().result())
        else:
            return self._scope.refusal
        return ""

    def _turn(self) -> str:
        """Identify the conversation so far, without what the agent's own options have put into it."""
        task = self._attempt.question.prompt.removeprefix(goal_text(self._mind, node_context().task.goal))
        return sha256(json.dumps([self._agent, task, *_lasting_parts(self._conversation)]).encode()).hexdigest()

    def _request_for(self, model: str) -> ModelRequest:
        request = ModelRequest.parse(_URL, {}, json.dumps({"model": model, **self._body}).encode())
        assert request is not None
        return request

    async def _send(self, messages: list[ModelMessage], parameters: ModelRequestParameters) -> ModelResponse:
        return self._recorded or await super()._send(messages, parameters)

    def _book(self, tokens: tuple[int, int], cost: Fraction | None) -> None:
        if self._recorded is None:
            super()._book(tokens, cost)

    async def _end(self, outcome: CallOutcome, response: ModelResponse | None, *, waits: bool = True) -> None:
        """Journal a request that was sent. The model's tools run only after that."""
        step, heard = self._step, self._attempt.heard
        if step is None:
            return
        call = self._attempt.call(outcome)
        receipt = replace(receipt_of_call(call, step.id), replayed=False)
        step.receipt = replace(receipt, price=FREE, rehearsed_price=call.price or FREE) if call.rehearsed else receipt
        end = CallEnd(None)
        if heard is not None:
            step.request = replace(step.request, headers=heard.request.headers)  # their keys are masked in the texts
            end = heard.end
        if response is not None:
            end = CallEnd(read_response(step.request.format, 200, "application/json", _chat_completion(response)))
        recorded = step.end(end)
        if waits:
            await wait_async(recorded)


def _chat_body(instructions: str, messages: list[ModelMessage], parameters: ModelRequestParameters) -> dict[str, Any]:
    """Return all that decides an answer, apart from the model."""
    body: dict[str, Any] = {"messages": [{"role": "system", "content": instructions}, *_chat_messages(messages)]}
    for tool in [*parameters.function_tools, *parameters.output_tools]:
        function = {"name": tool.name, "description": tool.description, "parameters": tool.parameters_json_schema}
        body.setdefault("tools", []).append({"type": "function", "function": function})
    if parameters.output_object is not None:
        form = {"name": "result", "schema": parameters.output_object.json_schema}
        body["response_format"] = {"type": "json_schema", "json_schema": form}
    return body


def _chat_messages(messages: list[ModelMessage]) -> Iterator[dict[str, Any]]:
    for message in messages:
        if isinstance(message, ModelResponse):
            yield _chat_answer(message)
            continue
        for part in message.parts:
            text = part.model_response() if isinstance(part, RetryPromptPart) else str(getattr(part, "content", ""))
            if isinstance(part, ToolReturnPart | RetryPromptPart) and part.tool_name is not None:
                yield {"role": "tool", "tool_call_id": part.tool_call_id, "content": text}
            else:
                yield {"role": "user", "content": text}


def _lasting_parts(messages: list[ModelMessage]) -> Iterator[object]:
    """Yield the answers, results and notes. What pydantic-ai adds to them depends on the tools and on the model."""
    for message in messages:
        if isinstance(message, ModelResponse):
            yield _chat_answer(message)
            continue
        for part in message.parts:
            text = str(getattr(part, "content", ""))
            if isinstance(part, ToolReturnPart) or text.startswith(NOTES_HEADING):
                yield text


def _chat_answer(response: ModelResponse) -> dict[str, Any]:
    answer: dict[str, Any] = {"role": "assistant", "content": response.text}
    for call in response.tool_calls:
        function = {"name": call.tool_name, "arguments": call.args_as_json_str()}
        answer.setdefault("tool_calls", []).append({"id": call.tool_call_id, "type": "function", "function": function})
    return answer


def _chat_completion(response: ModelResponse) -> bytes:
    reason = "tool_calls" if response.tool_calls else response.finish_reason or "stop"
    choice = {"index": 0, "finish_reason": reason, "message": _chat_answer(response)}
    usage = {"prompt_tokens": response.usage.input_tokens, "completion_tokens": response.usage.output_tokens}
    whole = ModelMessagesTypeAdapter.dump_json([response]).decode()
    return json.dumps({"model": response.model_name, "choices": [choice], "usage": usage, _WHOLE: whole}).encode()


def _stored_answers(completion: bytes) -> list[ModelResponse]:
    messages = ModelMessagesTypeAdapter.validate_json(json.loads(completion)[_WHOLE])
    return [message for message in messages if isinstance(message, ModelResponse)]
