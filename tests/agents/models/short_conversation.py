"""A conversation with one question and one tool."""

from __future__ import annotations

import asyncio
from typing import Any

from hexdag_lab.agents.models.config import Mind, ModelQuestion, ModelTool
from hexdag_lab.testing.endpoint import ToolCall

SCHEMA = {"type": "object", "properties": {"n": {"type": "integer"}}, "required": ["n"]}
SQUARE = ModelTool("square", "Square a number.", SCHEMA, lambda arguments: f"it is {arguments['n'] ** 2}")
CALL = ToolCall("square", {"n": 3})
QUESTION = ModelQuestion("study", "s1", "Use the tools.", "Begin.")


def converse(mind: Mind, tool: ModelTool = SQUARE, question: ModelQuestion = QUESTION, **options: Any) -> Any:
    from hexdag_lab.agents.models import client

    return asyncio.run(client.converse(mind, question, [tool], **options))
