"""`EmptyAnswers`: keeps an answer without a result from becoming the result of a node."""

from __future__ import annotations

import ast
import json
import re
from collections.abc import Collection
from dataclasses import replace
from itertools import pairwise
from typing import TypeGuard

from pydantic_ai.messages import ModelMessage, ModelRequest, ModelResponse, UserPromptPart
from pydantic_ai.models import ModelRequestParameters

from hexdag_lab.agents.models.config import NoAnswer
from hexdag_lab.agents.models.requests import FILTER_REASON
from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.runs.agent_calls import CallOutcome
from hexdag_lab.model_calls.thoughts import split_thoughts

BLANK, THOUGHTS, FILTERED, WRITTEN_CALL = "blank", "only thoughts", "stopped by a filter", "a tool call written as text"
_FIXES = {
    BLANK: "raise retries, or use a stronger model",
    THOUGHTS: "raise retries, or use a stronger model",
    FILTERED: "reword the task, or use another model",
    WRITTEN_CALL: "turn on the server's parser for tool calls, or use a model that is trained for tools",
}
_FAULT = "hexdag_lab_fault"  #: in the metadata of an answer, which no provider gets
_ASK_AGAIN = dict.fromkeys([BLANK, THOUGHTS, FILTERED], "Go on, and give your result.")
_ASK_AGAIN[WRITTEN_CALL] = "Nothing has run. Make a real call of the tool, or give your result."
_SPACE = " \t\r\n\u00a0\u200b\u3000\ufeff"
#: what the chat templates of Qwen, Llama, Mistral and Gemma, or Markdown, put around a call
_WRAPPER = re.compile(r"</?(?:tool_call|function_call)s?>|<\|\w+\|>|\[TOOL_CALLS\]|```\w*")
#: calls that are neither JSON nor Python: those of Llama and Qwen Coder, of Claude, and of Mistral
_TAGGED_CALL = re.compile(
    r"<function=([\w.-]+)>.*</function>|<invoke name=\"([\w.-]+)\">.*</invoke>"
    r"|([\w.-]+)(?:\[ARGS\])?\{\".*\}",
    re.DOTALL,
)
_ARGUMENT_FIELDS = ("arguments", "parameters", "args", "input")
MAX_CALL = 200_000  #: characters of a text that is parsed


class EmptyAnswers:
    """Counts those of one node, whose model may be asked again `retries` times."""

    def __init__(self, retries: int) -> None:
        self._retries, self._count = retries, 0

    def check(self, response: ModelResponse, parameters: ModelRequestParameters, model: str) -> ModelResponse:
        """Return an answer, without its parts if it is no result. pydantic-ai then asks again.

        Raises:
            NoAnswer: If the model has used up its retries.
        """
        fault = _fault_of(response, parameters)
        if not fault:
            return response
        self._count += 1
        if self._count > self._retries:
            text = f"{model} gave no result in {counted(self._count, 'answer')}, and the last was {fault}"
            reason = (response.metadata or {}).get(FILTER_REASON, "")
            raise NoAnswer(CallOutcome.MALFORMED, f"{text}; {_FIXES[fault]}{reason}")
        is_asked_again = not response.text or parameters.output_mode != "text"
        if is_asked_again and fault != FILTERED:  # stored tasks and recordings have these answers as they are
            return response
        # Providers refuse a blank message, and a model would copy its own mistake.
        return replace(response, parts=[], finish_reason="stop", metadata={_FAULT: fault})


def with_reasons(messages: list[ModelMessage], *, as_stored: bool = False) -> list[ModelMessage]:
    """Return a conversation that says what was wrong with each answer that was no result.

    pydantic-ai's own feedback names no reason, and comes as a system message, which many chat templates refuse.

    Args:
        as_stored: Keep that feedback after an answer without any text, as stored tasks and recordings have it.
    """
    explained = list(messages)
    for place, (answer, request) in enumerate(pairwise(messages), 1):
        fault = (answer.metadata or {}).get(_FAULT)
        if not fault and not as_stored and is_empty_answer(answer):
            fault = THOUGHTS if answer.thinking else BLANK
        if fault and isinstance(request, ModelRequest):
            notes = [part for part in request.parts if isinstance(part, UserPromptPart)]
            reason = UserPromptPart(f"Your last answer was {fault}, so it does not count. {_ASK_AGAIN[fault]}")
            explained[place] = replace(request, parts=[reason, *notes])
    return explained


def is_empty_answer(message: ModelMessage) -> TypeGuard[ModelResponse]:
    return isinstance(message, ModelResponse) and not message.text and not message.tool_calls


def _fault_of(response: ModelResponse, parameters: ModelRequestParameters) -> str:
    """Return why an answer is no result; empty if it is one, or calls a tool."""
    if response.finish_reason == "content_filter":
        return FILTERED
    if response.tool_calls or response.finish_reason == "length":
        return ""
    whole = (response.text or "").strip(_SPACE)
    if not whole.strip():
        return THOUGHTS if response.thinking else BLANK
    if parameters.output_mode != "text":  # its schema decides
        return ""
    text = split_thoughts(whole).answer.strip(_SPACE)  # the stored answers of earlier releases still have theirs
    if not text:
        return THOUGHTS
    tools = {tool.name for tool in parameters.function_tools}
    return WRITTEN_CALL if is_written_call(text, tools) else ""


def is_written_call(text: str, tools: Collection[str]) -> bool:
    """Whether a text has nothing but calls of some tools, as a server returns them that cannot parse its model's."""
    if len(text) > MAX_CALL or not any(tool in text for tool in tools):
        return False
    pieces = [piece.strip() for piece in _WRAPPER.split(text) if piece.strip()]
    return bool(pieces) and all(_is_call(piece, tools) for piece in pieces)


def _is_call(text: str, tools: Collection[str]) -> bool:
    if tagged := _TAGGED_CALL.fullmatch(text):
        return any(name in tools for name in tagged.groups())
    try:
        return _is_json_call(json.loads(text, strict=False), tools)
    except ValueError, RecursionError:
        pass
    try:
        statements = ast.parse(text).body
    except SyntaxError, ValueError, RecursionError, MemoryError:  # the last two for deep nesting
        return False
    calls = [isinstance(each, ast.Expr) and _is_python_call(each.value, tools) for each in statements]
    return bool(calls) and all(calls)


def _is_json_call(data: object, tools: Collection[str]) -> bool:
    match data:
        case [_, *_]:
            return all(_is_json_call(each, tools) for each in data)
        case {"function": dict(inner)} | {"tool_calls": list(inner)}:
            return _is_json_call(inner, tools)
        case {"name": str(name), **rest} | {"tool": str(name), **rest} | {"function": str(name), **rest}:
            return name in tools and any(field in rest for field in _ARGUMENT_FIELDS)
    return False


def _is_python_call(tree: ast.expr, tools: Collection[str]) -> bool:
    match tree:
        case ast.List(elts=[_, *_] as calls) | ast.Call(func=ast.Name(id="print"), args=[_] as calls):
            return all(_is_python_call(call, tools) for call in calls)
        case ast.Call(func=ast.Name(id=name) | ast.Attribute(attr=name, value=ast.Name("default_api" | "functions"))):
            return name in tools
    return False
