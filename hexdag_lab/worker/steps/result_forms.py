"""The forms in which frameworks hand a tool's result to a model: how each flags an error, and takes a further text.

Classes are known by their packages and their fields, so that no framework is imported.
"""

from __future__ import annotations

import dataclasses
import sys
from collections.abc import Container
from contextlib import suppress
from copy import copy
from traceback import walk_tb
from typing import Any

NOTE_FIELD = "correction"

_MCP_PACKAGES = ("fastmcp", "mcp", "mcp_types")
#: Packages whose results have `is_error`. Any other class may mean something else by it, as `httpx.Response` does.
_WITH_ERROR_FLAG = ("autogen_core", "llama_index", *_MCP_PACKAGES)
_ERROR_FLAGS = ("is_error", "isError")
_MESSAGES = (
    ("agents", "ToolOutputText"),
    ("fastmcp", "CallToolResult"),
    ("langchain_core", "ToolMessage"),
    ("langgraph", "Command"),
    ("mcp", "CallToolResult"),
    ("pydantic_ai", "ToolReturn"),
)


def _packages_of(value: Any) -> set[str]:
    return {kind.__module__.partition(".")[0] for kind in type(value).__mro__}


def _is_of(value: Any, package: str, name: str) -> bool:
    return any(kind.__name__ == name and kind.__module__.startswith(package) for kind in type(value).__mro__)


def _messages_of(command: Any) -> list[Any]:
    """Return those that a `Command` of LangGraph adds. The last one answers the tool's call."""
    messages = command.update.get("messages") if isinstance(command.update, dict) else None
    return messages if isinstance(messages, list) else []


# -- errors


def flagged_error(result: Any) -> str | None:
    """Return the text of an error that a result flags by its protocol; None if it flags none."""
    if _is_of(result, "langgraph", "Command"):
        messages = _messages_of(result)
        return flagged_error(messages[-1]) if messages else None
    fields = _protocol_fields(result)
    if str(fields.get("status")) != "error" and not any(fields.get(flag) is True for flag in _ERROR_FLAGS):
        return None
    return _text_of([fields.get(name) for name in ("content", "result", "blocks")])


def is_mcp_error(value: Any) -> bool:
    """Whether a result has MCP's `isError`, or an exception stands for that."""
    if isinstance(value, BaseException):
        return _is_of(value, "fastmcp", "ToolError") or _is_raised_by_mcp_toolset(value)
    if type(value) is dict:
        return _protocol_fields(value).get("isError") is True
    return not _packages_of(value).isdisjoint(_MCP_PACKAGES) and flagged_error(value) is not None


def _is_raised_by_mcp_toolset(error: BaseException) -> bool:
    """pydantic-ai turns the flag into the exceptions that any tool can raise. A protocol's error would be the cause."""
    is_for_model = _is_of(error, "pydantic_ai", "ModelRetry") or _is_of(error, "pydantic_ai", "ToolFailed")
    modules = [frame.f_globals.get("__name__") for frame, _ in walk_tb(error.__traceback__)]
    return is_for_model and error.__cause__ is None and modules[-1:] == ["pydantic_ai.mcp"]


def _protocol_fields(result: Any) -> dict[str, Any]:
    """Return none for the user's own data, in which a status "error" may be that of the order that was looked up."""
    if type(result) is dict:  # as MCP, Anthropic and Bedrock send it
        has_blocks = isinstance(result.get("content"), list)
        names_call = not result.keys().isdisjoint({"tool_call_id", "tool_use_id", "toolUseId"})
        return result if has_blocks or names_call else {}
    if _is_of(result, "langchain_core", "ToolMessage") or _packages_of(result).intersection(_WITH_ERROR_FLAG):
        return getattr(result, "__dict__", {})
    return {}


def _text_of(content: Any) -> str:
    match content:
        case str(text) | {"text": str(text)} | object(text=str(text)) | object(content=str(text)):
            return text
        case list():
            return " ".join(filter(None, map(_text_of, content)))
    return ""


# -- texts for the model


def add_to_content(result: Any, text: str) -> Any:
    """Add a text to the result of a tool object, which only its framework reads. See `AddText`."""
    if result is None or isinstance(result, str | list) or _is_message(result):
        return add_in_kind(result, text)
    return {"result": result, NOTE_FIELD: text}


def add_beside_artifact(result: Any, text: str) -> tuple[Any, Any]:
    content, artifact = result or (None, None)
    return add_to_content(content, text), artifact


def add_to_mcp_result(result: Any, text: str) -> Any:
    types = sys.modules["mcp"].types
    block = types.TextContent(type="text", text=text)
    if result is None:
        return types.CallToolResult(content=[block])
    changes: dict[str, Any] = {"content": [*result.content, block]}
    # MCP's SDK has renamed the field in release 2, and FastMCP warns of the old name.
    name = "structured_content" if hasattr(result, "structured_content") else "structuredContent"
    if (structured := getattr(result, name, None)) is not None:  # an agent may read this in place of the content
        changes[name] = _add_to_dict(structured, text) if isinstance(structured, dict) else [structured, text]
    return _copy_with(result, **changes)


def add_in_kind(result: Any, text: str) -> Any:
    """Add a text to a result that the user's code may read too, so it keeps its class. None if that is impossible."""
    if _is_message(result):
        return _add_to_message(result, text)
    match result:
        case None:
            return text
        case str():
            return f"{result}\n\n{text}"
        case dict():
            return _add_to_dict(result, text)
        case list([{"type": str()} | object(type="text" | "image" | "file"), *_]):  # blocks of content
            return [*result, {"type": "text", "text": text}]
        case list():
            return [*result, text]
        case tuple([str(content), artifact]) if type(result) is tuple:  # as LangChain's "content_and_artifact"
            return add_in_kind(content, text), artifact
    with suppress(Exception):  # a class may refuse a subclass
        return _add_to_record(result, text)
    return None


def _is_message(result: Any) -> bool:
    """Whether a framework reads only certain fields of a result, and would drop any other."""
    if isinstance(result, dict):
        return result.keys() == {"type", "text"} and result["type"] == "text"
    return any(_is_of(result, package, name) for package, name in _MESSAGES)


def _add_to_message(result: Any, text: str) -> Any:
    match result:
        case {"text": old}:
            return {**result, "text": add_in_kind(old, text)}
        case object(tool_call_id=_, content=content):  # LangChain
            return _copy_with(result, content=add_to_content(content, text))
        case object(text=str(old)):  # the Agents SDK
            return _copy_with(result, text=add_in_kind(old, text))
        case object(return_value=value):  # pydantic-ai
            return _copy_with(result, return_value=add_to_content(value, text))
        case object(content=list()):
            return add_to_mcp_result(result, text)
        case object(goto=_, update=dict(update)) if _messages_of(result):
            *history, answer = _messages_of(result)
            if isinstance(answer, dict):
                answer = {**answer, "content": add_to_content(answer.get("content"), text)}
            else:
                answer = _copy_with(answer, content=add_to_content(answer.content, text))
            return _copy_with(result, update={**update, "messages": [*history, answer]})
    return None


def _copy_with(result: Any, **fields: Any) -> Any:
    if hasattr(result, "model_copy"):
        return result.model_copy(update=fields)
    return dataclasses.replace(result, **fields)


def _add_to_dict(result: dict[Any, Any], text: str) -> dict[Any, Any]:
    noted = copy(result)
    if isinstance(result.get("content"), list) and _text_of(result["content"]):  # blocks, and only those are read
        noted["content"] = add_in_kind(result["content"], text)
    noted[_free_field(result)] = text
    return noted


def _free_field(taken: Container[object]) -> str:
    name = NOTE_FIELD
    while name in taken:
        name += "_"
    return name


def _add_to_record(result: Any, text: str) -> Any:
    """Return a model or a dataclass as an instance of a subclass, which has one more field."""
    kind = type(result)
    name = _free_field(dir(result))
    if hasattr(kind, "model_fields"):
        fields = {name: (str, text)}
        noted = sys.modules["pydantic"].create_model(kind.__name__, __base__=kind, **fields).model_construct()
        vars(noted).update(vars(result))
        for part in ("__pydantic_extra__", "__pydantic_private__"):
            object.__setattr__(noted, part, getattr(result, part))
        noted.model_fields_set.update(result.model_fields_set, fields)
        return noted
    if dataclasses.is_dataclass(kind):
        note = (name, str, dataclasses.field(default=text, kw_only=True))
        is_frozen = kind.__dataclass_params__.frozen  # type: ignore[attr-defined]  # typeshed lacks it
        noted = object.__new__(dataclasses.make_dataclass(kind.__name__, [note], bases=(kind,), frozen=is_frozen))
        values = {field.name: getattr(result, field.name) for field in dataclasses.fields(kind)}
        for field, value in (getattr(result, "__dict__", {}) | values).items():
            object.__setattr__(noted, field, value)
        return noted
    return None
