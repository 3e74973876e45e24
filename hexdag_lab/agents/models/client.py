"""Asks language models through pydantic-ai: one question with `ask`, or a conversation with tools with `converse`.

The endpoints are tried in order until one answers, within one timeout. Each attempt is journaled as a `Call`. If none
succeeds, the error has a sentence for each. This module is loaded for the first question.
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import AsyncExitStack
from functools import lru_cache, partial
from hashlib import sha256
from json import dumps, loads
from typing import Any

from pydantic import TypeAdapter
from pydantic_ai import Agent, ModelRetry, NativeOutput, RunContext, Tool, ToolDefinition, ToolOutput, UsageLimits
from pydantic_ai.direct import model_request
from pydantic_ai.messages import (
    BinaryContent,
    ModelMessage,
    ModelRequest,
    ModelResponse,
    ToolCallPart,
    ToolReturnPart,
    UserPromptPart,
)
from pydantic_ai.models import Model, ModelRequestParameters

from hexdag_lab.agents.prompts.context import framed
from hexdag_lab.agents.prompts.shown_pictures import ShownPicture
from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.runs.agent_calls import CallOutcome
from hexdag_lab.worker.surroundings.notices import warn_user

from .after_results import arranged_for
from .answer_turns import AnswerTurn
from .config import ContextFull, ConversationEnd, Endpoint, Mind, ModelQuestion, ModelTool, NoAnswer, ToolImage
from .recordings import NotRecorded, TapeQuestion
from .requests import LimitedModel, ModelAttempt, connected

_log = logging.getLogger(__name__)

TURNS = 100
#: after these, no other endpoint is tried
FINAL = frozenset({CallOutcome.OVER_LIMIT, CallOutcome.NOT_RECORDED})

WrapModel = Callable[[Model, ModelAttempt], Model]
"""Returns the model to ask in place of an endpoint's, for a caller that adds to requests or checks answers."""


async def ask(mind: Mind, question: ModelQuestion, *, wrap: WrapModel = lambda model, attempt: model) -> Any:
    """A valid answer to the question. Raises `NoAnswer` and `NotRecorded`."""
    return await first_answer(mind, question, partial(_answer, wrap=wrap))


async def converse(
    mind: Mind,
    question: ModelQuestion,
    tools: Sequence[ModelTool],
    *,
    stop: Callable[[], bool] = lambda: False,
    turns: int = TURNS,
    remind: Callable[[], str] = lambda: "",
    retry: Callable[[NoAnswer], Awaitable[bool]] | None = None,
) -> ConversationEnd:
    """Let a model call tools, until it answers without calling one.

    A turn is one answer of the model, and then its calls in order. Each turn is checked against the limits, has
    `mind.seconds` for its request, may go to a fallback, and is journaled before its tools run. A rehearsal replays the
    model's answers and runs the tools again; their results may differ from the recorded ones.

    Args:
        mind: The models and their limits.
        question: The instructions and the first prompt. `form`, `objections` and `look` are not used.
        tools: The tools.
        stop: Called before each request and each tool. The conversation ends if it returns True.
        turns: The most turns.
        remind: Returns what to say after an answer without a call; "" ends the conversation.
        retry: Gets the error of a turn, and returns whether to ask again. It may take its time.

    Raises:
        NoAnswer: If a limit is reached, or no endpoint answers; `ContextFull` if the conversation is too long for one.
        NotRecorded: If a rehearsal has no answer.
    """
    question = mind.with_instructions(question)
    by_name = {tool.name: tool for tool in tools}
    parameters = ModelRequestParameters(
        function_tools=[
            ToolDefinition(name=tool.name, description=tool.description, parameters_json_schema=dict(tool.schema))
            for tool in tools
        ]
    )
    messages: list[ModelMessage] = [ModelRequest([UserPromptPart(question.prompt)], instructions=question.instructions)]
    models: dict[Endpoint, Model] = {}

    async def next_answer(attempt: ModelAttempt) -> ModelResponse:
        if attempt.endpoint not in models:
            models[attempt.endpoint] = await connections.enter_async_context(connected(attempt.endpoint, mind))
        model = LimitedModel(models[attempt.endpoint], attempt, partial(turn_key, question), cached=True)
        arranged = arranged_for(model.wrapped, messages)
        response = await model_request(model, arranged, model_request_parameters=parameters)
        if response.finish_reason == "length":
            raise NoAnswer(CallOutcome.TRUNCATED, attempt.cut_off())
        return response

    async def patient_answer() -> ModelResponse:
        while True:
            try:
                return await first_answer(mind, question, next_answer)
            except NoAnswer as error:
                if retry is None or not await retry(error):
                    raise

    async with AsyncExitStack() as connections:
        for turn in range(turns):
            if stop():
                return ConversationEnd("stopped", turn)
            response = await patient_answer()
            if not response.tool_calls:
                if not (reminder := remind()):
                    return ConversationEnd("answered", turn + 1, response.text or "")
                if (response.text or "").strip():  # providers refuse an empty message
                    messages.append(response)
                messages.append(ModelRequest([UserPromptPart(reminder)], instructions=question.instructions))
                continue
            results = []
            for call in response.tool_calls:
                if stop():
                    return ConversationEnd("stopped", turn + 1)
                results.append(ToolReturnPart(call.tool_name, await _tool_result(by_name, call), call.tool_call_id))
            messages += [response, ModelRequest(results, instructions=question.instructions)]
    return ConversationEnd("stopped" if stop() else "out of turns", turns)


async def first_answer[T](mind: Mind, question: ModelQuestion, request: Callable[[ModelAttempt], Awaitable[T]]) -> T:
    """The answer of the first endpoint that has one."""
    deadline, failures = time.monotonic() + mind.seconds, list[NoAnswer]()
    for number, endpoint in enumerate(mind.endpoints):
        # Without the clock for the first, or the error on a busy machine would name 0.996 s for `seconds=1`.
        left = deadline - time.monotonic() if failures else mind.seconds
        share = max(0.05, left / (len(mind.endpoints) - number))
        if mind.last_seconds is not None and endpoint is mind.endpoints[-1]:
            share = mind.last_seconds
        attempt = ModelAttempt(mind, question, endpoint, share)
        outcome = CallOutcome.SLOW  # if it is cancelled
        try:
            async with asyncio.timeout(share) as attempt.timeout:
                answer = await request(attempt)
            outcome = CallOutcome.ANSWERED
            return answer
        except Exception as error:  # the SDK may raise anything
            failures.append(attempt.failure(error))
            outcome = failures[-1].outcome
        finally:
            question.called(attempt.call(outcome))
        deadline += attempt.paused_seconds
        if outcome in FINAL:
            break
    if failures[-1].outcome is CallOutcome.NOT_RECORDED:
        _log.error("%s", failures[-1])
        raise NotRecorded(str(failures[-1]))
    kind = ContextFull if any(isinstance(failure, ContextFull) for failure in failures) else NoAnswer
    raise kind(failures[-1].outcome, "; then ".join(map(str, failures)))


# -- one question


async def _answer(attempt: ModelAttempt, wrap: WrapModel) -> Any:
    mind, question, endpoint = attempt.mind, attempt.question, attempt.endpoint
    may_look = question.look is not None and bool(mind.looks)
    # A node's return type may be an annotation that cannot be hashed.
    make_agent = _shared_agent if question.purpose in ("vote", "propose") else _new_agent
    agent = make_agent(question.form, question.instructions, mind.retries, endpoint.native, may_look)
    limits = UsageLimits(request_limit=1 + mind.retries + mind.looks)
    async with connected(endpoint, mind) as model:
        limited = wrap(LimitedModel(model, attempt, partial(_question_key, question, endpoint)), attempt)
        result = await agent.run(question.prompt, model=limited, deps=attempt, usage_limits=limits)
    if question.form is str and result.response.finish_reason == "length":  # pydantic-ai takes any text
        _object_to_cut(attempt)
    return result.output


def _object_to_cut(attempt: ModelAttempt) -> None:
    """The beginning of a text is no result, unless the user has set that length."""
    mind = attempt.mind
    if mind.most_tokens not in (None, mind.answer_tokens):
        raise NoAnswer(CallOutcome.TRUNCATED, attempt.cut_off())
    warn_user(attempt.cut_off())


def _new_agent(form: Any, instructions: str, retries: int, is_native: bool, may_look: bool) -> Agent[ModelAttempt, Any]:
    """An agent of pydantic-ai that gets its model, and all that is about one question, with each run."""

    def get_dag(context: RunContext[ModelAttempt], focus: str, depth: int = 1) -> str:
        """More of the graph: the nodes within `depth` steps of the node `focus`."""
        look = context.deps.question.look
        assert look is not None
        return look(focus, max(0, min(depth, 10)))

    async def checked(context: RunContext[ModelAttempt], answer: Any) -> Any:  # a plain function would get a thread
        attempt = context.deps
        attempt.objections = attempt.question.objections(answer)
        if attempt.objections:
            raise ModelRetry("Your answer cannot be used:\n" + "\n".join(f"- {each}" for each in attempt.objections))
        return answer

    if form is not str:
        form = (NativeOutput if is_native else ToolOutput)(form)
    agent: Agent[ModelAttempt, Any] = Agent(
        name="agent",
        deps_type=ModelAttempt,
        output_type=form,
        instructions=instructions,
        retries=retries,
        tools=[Tool(get_dag)] if may_look else [],
    )
    agent.output_validator(checked)
    return agent


_shared_agent = lru_cache(maxsize=16)(_new_agent)  # making one writes the whole schema of its form


def _question_key(question: ModelQuestion, endpoint: Endpoint, messages: list[ModelMessage]) -> TapeQuestion:
    """A question in a recording: the model, the schema of the answer, the prompt, and the later messages."""
    schema = TypeAdapter(question.form).json_schema()
    if question.purpose == "propose":
        schema["properties"].pop("title", None)  # it is optional, and the keys of earlier releases lack it
    form = sha256(dumps(schema, sort_keys=True).encode()).hexdigest()
    lines = [f"model {endpoint.name}", f"form {form}", question.recorded_instructions]
    lines.append(question.matter or question.prompt)
    for message in messages[1:]:
        for part in message.parts:
            said = getattr(part, "content", None) or getattr(part, "args", None) or ""
            lines.append(f"{part.part_kind} {said if isinstance(said, str) else dumps(said, default=str)}")
    return TapeQuestion("\n".join(lines), _answer_turn(question, messages))


def _answer_turn(question: ModelQuestion, messages: list[ModelMessage]) -> AnswerTurn | None:
    if question.answer_turn is None:
        return None
    responses = sum(isinstance(message, ModelResponse) for message in messages)
    return question.answer_turn()._replace(turn=responses + 1)


# -- conversations


def turn_key(question: ModelQuestion, messages: list[ModelMessage]) -> TapeQuestion:
    """A turn in a recording: the prompt, and the model's calls so far. Results have ids and times, and are left out."""
    answers = [message for message in messages if isinstance(message, ModelResponse)]
    calls = dumps([(call.tool_name, call.args) for answer in answers for call in answer.tool_calls], sort_keys=True)
    turn = f"turn {len(answers) + 1} after calls {sha256(calls.encode()).hexdigest()}"
    text = "\n".join([question.recorded_instructions, question.matter or question.prompt, turn])
    return TapeQuestion(text, _answer_turn(question, messages))


async def _tool_result(tools: Mapping[str, ModelTool], call: ToolCallPart) -> str | list[str | BinaryContent]:
    """The result of a call, or what is wrong with it, so that the model can correct it."""
    if (tool := tools.get(call.tool_name)) is None:
        return f"Error: there is no such tool; use one of {', '.join(tools)}"
    try:
        arguments = loads(call.args) if call.args and isinstance(call.args, str) else call.args or {}
    except ValueError:
        arguments = None
    if not isinstance(arguments, dict):
        return "Error: the arguments must be a JSON object"
    known = tool.schema.get("properties", {})
    if not tool.schema.get("additionalProperties") and (unknown := sorted(arguments.keys() - known.keys())):
        return f"Error: {tool.name} has no argument {', '.join(unknown)}; it takes {', '.join(known) or 'none'}"
    if missing := [name for name in tool.schema.get("required", ()) if name not in arguments]:
        return f"Error: {tool.name} needs the argument {', '.join(missing)}"
    try:
        result = await asyncio.to_thread(tool.function, arguments)
    except HexdagError as error:
        return f"Error: {framed(error, tool.name)}"
    if isinstance(result, str):
        return result
    return [await asyncio.to_thread(_scale_picture, each) if isinstance(each, ToolImage) else each for each in result]


def _scale_picture(image: ToolImage) -> BinaryContent:
    file = ShownPicture(image.data).file or image
    return BinaryContent(file.data, media_type=file.media_type)
