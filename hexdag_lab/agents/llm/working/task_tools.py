"""`TaskTools`: runs the calls that a model makes in a task."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

from pydantic_ai import RunContext, Tool
from pydantic_ai.toolsets import AbstractToolset, CombinedToolset, FunctionToolset, ToolsetTool, WrapperToolset

from hexdag_lab.worker.steps.marks import options_of

from .answer_calls import AnswerCalls


def toolset_of(tools: Sequence[Any]) -> AbstractToolset[None]:
    toolsets = [tool for tool in tools if isinstance(tool, AbstractToolset)]
    functions = [tool for tool in tools if not isinstance(tool, AbstractToolset)]
    return CombinedToolset([FunctionToolset(functions), *toolsets]) if toolsets else FunctionToolset(functions)


def actions_among(tools: Sequence[Any]) -> frozenset[str]:
    """Return the names of the functions that may act. A server checks the arguments of its own tools."""
    functions: dict[str, Any] = {}
    for tool in tools:
        if isinstance(tool, FunctionToolset):
            functions |= {name: each.function for name, each in tool.tools.items()}
        elif isinstance(tool, Tool):
            functions[tool.name] = tool.function
        elif not isinstance(tool, AbstractToolset):
            functions[tool.__name__] = tool
    marks = {name: options_of(function) for name, function in functions.items()}
    return frozenset(name for name, options in marks.items() if options is None or options.read_only is not True)


@dataclass
class TaskTools(WrapperToolset[None]):
    """The agent's tools, whose calls go through `answers`."""

    answers: AnswerCalls

    async def get_tools(self, ctx: RunContext[None]) -> dict[str, ToolsetTool[None]]:
        tools = self.answers.tools = await super().get_tools(ctx)
        return tools

    async def call_tool(
        self, name: str, tool_args: dict[str, Any], ctx: RunContext[None], tool: ToolsetTool[None]
    ) -> Any:
        call = partial(super().call_tool, name, tool_args, ctx, tool)
        return await self.answers.run(name, call, ctx)
