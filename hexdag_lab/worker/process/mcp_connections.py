"""`McpConnections`: lets a connection to an MCP server outlive the attempt that has opened it, while others use it.

Attempts share a global client, and its connection is a few background tasks of whichever came first. An attempt cancels
its tasks when it ends, so these must not count as its own. FastMCP is not imported: the tasks are known by their names.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection
from contextlib import nullcontext
from contextvars import ContextVar
from typing import Any
from weakref import WeakSet

#: The coroutines that last as long as anybody has entered a client, with the variable that holds this client.
_SESSIONS = {"Client._session_runner": "self", "_hold_client.<locals>.hold": "client"}  # FastMCP's, and pydantic-ai's


class McpConnection:
    """The tasks behind one transport. The one with a server's process outlasts the sessions, to serve the next."""

    def __init__(self, transport: Any) -> None:
        self.transport = transport
        self.tasks: WeakSet[asyncio.Task[Any]] = WeakSet()
        self.sessions: WeakSet[asyncio.Task[Any]] = WeakSet()
        self.openers: WeakSet[object] = WeakSet()  #: of sessions; a server keeps its state between those of one attempt

    def is_used_by(self, attempts: Collection[object]) -> bool:
        """Whether one of some attempts may need it. Joining an open session leaves no trace, so any may have."""
        has_session = any(not session.done() for session in self.sessions)
        return any(has_session or attempt in self.openers for attempt in attempts)

    def running_tasks(self) -> list[asyncio.Task[Any]]:
        return [task for task in self.tasks if not task.done()]


#: The connection that the present task belongs to. Tasks that it starts inherit this.
current_connection: ContextVar[McpConnection | None] = ContextVar("hexdag_lab_mcp_connection", default=None)


class McpConnections:
    """Those of one event loop. `attempts` returns the ones that still run on it."""

    def __init__(self, attempts: Callable[[], Collection[object]]) -> None:
        self._attempts = attempts
        self._open: dict[int, McpConnection] = {}  # by the id of the transport

    def of_session(self, coroutine: Any) -> McpConnection | None:
        """Return the connection for which a coroutine keeps a session; None for any other coroutine."""
        variable = _SESSIONS.get(getattr(coroutine, "__qualname__", ""))
        frame = getattr(coroutine, "cr_frame", None) if variable else None
        if frame is None or not frame.f_globals["__name__"].startswith(("fastmcp.", "pydantic_ai.")):
            return None
        transport = getattr(frame.f_locals.get(variable), "transport", None)
        return None if transport is None else self._open.setdefault(id(transport), McpConnection(transport))

    async def close_unused(self) -> None:
        """End the connections that no attempt uses, and wait until their servers' processes have gone."""
        for key, connection in list(self._open.items()):
            if connection.is_used_by(self._attempts()):
                continue
            # An attempt that connects meanwhile waits for this lock, and would else get the dying connection.
            async with getattr(connection.transport, "_connect_lock", None) or nullcontext():
                if not connection.is_used_by(self._attempts()):
                    await _cancel(connection.running_tasks())
            if not connection.running_tasks() and self._open.get(key) is connection:
                del self._open[key]


async def _cancel(tasks: list[asyncio.Task[Any]]) -> None:
    for task in tasks:
        task.cancel()
    await asyncio.gather(*tasks, return_exceptions=True)
