"""A real client of the Model Context Protocol, connected to a lab."""

from __future__ import annotations

import asyncio
import json
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Any

import hexdag_lab as hx


class Client:
    """A session of the protocol's own client."""

    def __init__(self, session: Any) -> None:
        self.session = session

    async def call(self, tool: str, **arguments: Any) -> dict[str, Any]:
        found = await self.session.call_tool(tool, arguments)
        structured = getattr(found, "structured_content", None) or getattr(found, "structuredContent", None)
        if getattr(found, "is_error", None) or getattr(found, "isError", None):
            return {"error": found.content[0].text}
        return structured or json.loads(found.content[0].text)


@asynccontextmanager
async def over_http(url: str, token: str) -> AsyncIterator[Client]:
    from mcp import ClientSession

    from hexdag_lab.mcp import connected

    async with connected(url, token) as streams, ClientSession(*streams[:2]) as session:
        await session.initialize()
        yield Client(session)


def served_to(lab: hx.Lab, *agents: str) -> Any:
    """A server of the lab for some agents."""
    from hexdag_lab.mcp import served  # takes a second, which only these tests have to pay

    return served(lab, *agents)


def of(lab: hx.Lab, *agents: str) -> Callable[[Any], Any]:
    """Runs `work(client, client, ...)` with a session for each agent."""

    def run(work: Any) -> Any:
        async def inside() -> Any:
            from contextlib import AsyncExitStack

            async with AsyncExitStack() as stack:
                clients = [await stack.enter_async_context(over_http(served.url, served.tokens[a])) for a in agents]
                return await work(*clients)

        with served_to(lab, *agents) as served:
            return asyncio.run(inside())

    return run
