"""`TaskTools`: runs the calls that a model makes in a task."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from pydantic_ai import RunContext
from pydantic_ai.toolsets import AbstractToolset, CombinedToolset, FunctionToolset, ToolsetTool, WrapperToolset

from hexdag_lab.agents.model_config import Mind

from .tool_results import result_for_model


def toolset_of(tools: Sequence[Any]) -> AbstractToolset[None]:
    toolsets = [tool for tool in tools if isinstance(tool, AbstractToolset)]
    functions = [tool for tool in tools if not isinstance(tool, AbstractToolset)]
    return CombinedToolset([FunctionToolset(functions), *toolsets]) if toolsets else FunctionToolset(functions)


@dataclass
class TaskTools(WrapperToolset[None]):
    """The agent's tools, whose results are prepared for its model."""

    mind: Mind

    async def call_tool(
        self, name: str, tool_args: dict[str, Any], ctx: RunContext[None], tool: ToolsetTool[None]
    ) -> Any:
        result = await super().call_tool(name, tool_args, ctx, tool)
        return result_for_model(name, result, self.mind)
