"""Lets a task on an event loop of its own use the MCP toolsets that it shares with other tasks.

A connection belongs to one loop, and a call from another would wait for ever. Tasks have their own loops under
`nest_asyncio`, and after one of them has blocked the shared loop. So those send their MCP traffic to the shared loop.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import Any, Self

from pydantic_ai import RunContext
from pydantic_ai.toolsets import AbstractToolset, ToolsetTool, WrapperToolset

from hexdag_lab.core.dag.code.identity.clients.libraries import has_base
from hexdag_lab.worker.process.shared_loop import LoopGuest, is_on_shared_loop


@asynccontextmanager
async def usable_here(tools: Sequence[Any]) -> AsyncIterator[Sequence[Any]]:
    """Yield an agent's tools in a form that works on the running loop."""
    if is_on_shared_loop() or not any(isinstance(tool, AbstractToolset) for tool in tools):
        yield tools
        return
    async with LoopGuest() as guest:

        def relay(toolset: AbstractToolset[None]) -> AbstractToolset[None]:
            return _RelayedToolset(toolset, guest) if has_base(toolset, "MCPToolset") else toolset

        yield [tool.visit_and_replace(relay) if isinstance(tool, AbstractToolset) else tool for tool in tools]


@dataclass
class _RelayedToolset(WrapperToolset[None]):
    """It is below the mark of `hx.tool`, so votes and the journal stay on the task's own loop."""

    guest: LoopGuest

    async def __aenter__(self) -> Self:
        await self.guest.run(self.wrapped.__aenter__())
        return self

    async def __aexit__(self, *error: Any) -> bool | None:
        return await self.guest.run(self.wrapped.__aexit__(*error))

    async def get_tools(self, ctx: RunContext[None]) -> dict[str, ToolsetTool[None]]:
        return await self.guest.run(self.wrapped.get_tools(ctx))

    async def call_tool(
        self, name: str, tool_args: dict[str, Any], ctx: RunContext[None], tool: ToolsetTool[None]
    ) -> Any:
        return await self.guest.run(self.wrapped.call_tool(name, tool_args, ctx, tool))
