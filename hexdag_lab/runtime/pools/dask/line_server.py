"""`LineServer`: the lab's end of the `DirectLine`s of its own workers."""

from __future__ import annotations

import asyncio
import logging
import pickle
import secrets
from collections.abc import Callable
from pathlib import Path
from typing import cast

from hexdag_lab.core.base.serial import loads
from hexdag_lab.core.machine.effects import Answer
from hexdag_lab.core.machine.messages import CallsReported
from hexdag_lab.core.runs.model_calls import Grants
from hexdag_lab.worker.dask.direct_line import CHUNK, LENGTH, LineAddress, take_message

_ReportId = tuple[str, str, str, int, int]  # the run, the worker, the node, the fence and the number
_log = logging.getLogger(__name__)


class LineServer:
    """Use it on the lab's event loop. `hear` gets each report with its run. `address` is None unless it listens."""

    def __init__(self, hear: Callable[[str, CallsReported], None]) -> None:
        self.hear = hear
        self.address: LineAddress | None = None
        self.connections = set[asyncio.Transport]()
        self.waiting: dict[_ReportId, asyncio.Transport] = {}
        self._server: asyncio.Server | None = None

    async def open(self, folder: Path) -> None:
        """Listen in the folder of the lab's own cluster, if the system allows that."""
        self.close()
        address = LineAddress(str(folder / "line"), secrets.token_bytes(16))
        loop = asyncio.get_running_loop()
        try:
            self._server = await loop.create_unix_server(lambda: _LineProtocol(self, address.token), address.path)
        except (OSError, NotImplementedError) as error:  # the path is too long, or this is Windows
            _log.info("workers report their steps through the scheduler: %r", error)
        else:
            self.address = address

    def close(self) -> None:
        if self._server is not None:
            self._server.close()
        self._server = self.address = None
        for transport in list(self.connections):
            transport.abort()

    def reply(self, run: str, answer: Answer) -> bool:
        """Send an answer if its attempt waits for it on a line. Return whether it does."""
        if not isinstance(answer.content, Grants):
            return False
        transport = self.waiting.pop((run, answer.worker, answer.node, answer.fence, answer.number), None)
        if transport is None:
            return False
        data = pickle.dumps(answer.content)
        transport.write(LENGTH.pack(len(data)) + data)
        return True


class _LineProtocol(asyncio.BufferedProtocol):
    """One connection, which has at most one report without a reply."""

    def __init__(self, server: LineServer, token: bytes) -> None:
        self._server, self._missing_token = server, token
        self._chunk = memoryview(bytearray(CHUNK))
        self._received = bytearray()
        self._asked: _ReportId | None = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)
        self._server.connections.add(self._transport)

    def connection_lost(self, error: Exception | None) -> None:
        self._server.connections.discard(self._transport)
        if self._asked is not None:
            self._server.waiting.pop(self._asked, None)

    def get_buffer(self, size: int) -> memoryview:
        return self._chunk

    def buffer_updated(self, size: int) -> None:
        """Takes bytes from a worker: first checks its token, then passes each complete report to the server."""
        self._received += self._chunk[:size]
        if token := self._missing_token:
            if not secrets.compare_digest(self._received[: len(token)], token):
                self._transport.abort()
                return
            del self._received[: len(token)]
            self._missing_token = b""
        if (message := take_message(self._received)) is not None:
            run, report = loads(message)
            self._asked = run, report.worker, report.node, report.fence, report.number
            self._server.waiting[self._asked] = self._transport
            self._server.hear(run, report)
