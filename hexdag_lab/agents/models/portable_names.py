"""Gives a request only the names and tuples that OpenAI and Anthropic take.

A tool may be called "web.search", and a form "Page[str]". Only the provider sees other names: the agent's loop, its
journal and its recordings keep the user's own.
"""

from __future__ import annotations

import re
from dataclasses import replace
from hashlib import sha256
from typing import Any

from pydantic_ai import ToolDefinition
from pydantic_ai.messages import ModelMessage, ModelRequest, ModelResponse
from pydantic_ai.models import ModelRequestParameters

MAX_NAME = 64  #: characters, as in openai.types.shared_params.FunctionDefinition
_FORBIDDEN = re.compile(r"[^a-zA-Z0-9_-]")


def portable_names(parameters: ModelRequestParameters) -> dict[str, str]:
    """Return another name for each tool that needs one."""
    names = [tool.name for tool in parameters.function_tools]
    new_names: dict[str, str] = {}
    for name in sorted(names):
        plain_name = _FORBIDDEN.sub("_", name)
        if plain_name == name and len(name) <= MAX_NAME:
            continue
        if len(plain_name) > MAX_NAME or plain_name in (*names, *new_names.values()):
            ending = "_" + sha256(name.encode()).hexdigest()[:8]
            plain_name = plain_name[: MAX_NAME - len(ending)] + ending
        new_names[name] = plain_name
    return new_names


def portable_parameters(parameters: ModelRequestParameters, new_names: dict[str, str]) -> ModelRequestParameters:
    """Return the tools and the form of a request with these names, and with `items` for each tuple."""

    def portable_tool(tool: ToolDefinition) -> ToolDefinition:
        schema = _with_items(tool.parameters_json_schema)
        return replace(tool, name=new_names.get(tool.name, tool.name), parameters_json_schema=schema)

    form = parameters.output_object
    if form is not None:
        name = form.name and _FORBIDDEN.sub("_", form.name)[:MAX_NAME]
        form = replace(form, name=name, json_schema=_with_items(form.json_schema))
    return replace(
        parameters,
        function_tools=list(map(portable_tool, parameters.function_tools)),
        output_tools=list(map(portable_tool, parameters.output_tools)),
        output_object=form,
    )


def renamed_messages(messages: list[ModelMessage], new_names: dict[str, str]) -> list[ModelMessage]:
    if not new_names:
        return messages
    return [renamed_calls(message, new_names) for message in messages]  # type: ignore[type-var]  # each keeps its kind


def renamed_calls[Message: (ModelRequest, ModelResponse)](message: Message, new_names: dict[str, str]) -> Message:
    """Return a message whose calls and results have the new names of their tools."""
    parts: list[Any] = list(message.parts)
    for place, part in enumerate(parts):
        if (name := getattr(part, "tool_name", None)) in new_names:
            parts[place] = replace(part, tool_name=new_names[name])
    return replace(message, parts=parts)


def _with_items(schema: Any) -> Any:
    """Return a schema in which each tuple also has `items`, without which OpenAI refuses an array."""
    if isinstance(schema, list):
        return [_with_items(part) for part in schema]
    if not isinstance(schema, dict):
        return schema
    new_schema = {key: _with_items(part) for key, part in schema.items()}
    if schema.get("type") == "array" and "items" not in schema:
        positions = new_schema.get("prefixItems")
        new_schema["items"] = {"anyOf": positions} if positions else {}
    return new_schema
