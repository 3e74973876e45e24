"""Sends HTTP requests to any server of a cluster.

A server that does not answer moves to the end of the list, so a dead or unreachable one delays only a single request.
"""

from __future__ import annotations

import json
import ssl
from collections import deque
from collections.abc import AsyncGenerator, AsyncIterator, Mapping, Sequence
from contextlib import AsyncExitStack, aclosing, asynccontextmanager
from typing import Any, NamedTuple

import aiohttp

from hexdag_lab.support.own_traffic import own_traffic

from .server import REQUEST_TIMEOUT, Unclear

WHOLE = aiohttp.ClientTimeout(total=REQUEST_TIMEOUT)
EACH_PART = aiohttp.ClientTimeout(total=None, connect=REQUEST_TIMEOUT, sock_read=REQUEST_TIMEOUT)


class Response(NamedTuple):
    """A whole response, whatever its status."""

    status: int
    path: str
    headers: Mapping[str, str]
    body: bytes

    @property
    def text(self) -> str:
        return self.body.decode(errors="replace")

    def json(self) -> Any:
        """Its value. Raises `ValueError` if it is not JSON."""
        return json.loads(self.body)


class Members:
    """Sends each request to one member. Raises `Unclear` for all network errors.

    With TLS, certificates are checked against the host's trusted authorities, or those in SSL_CERT_FILE."""

    def __init__(self, hosts: Sequence[str], tls: bool, headers: Mapping[str, str] = {}) -> None:
        self._hosts, self._scheme = deque(hosts), "https" if tls else "http"
        self._client = aiohttp.ClientSession(
            # without a limit, because each run that is watched needs a connection
            connector=aiohttp.TCPConnector(limit=0, ssl=ssl.create_default_context() if tls else True),
            headers=headers,
        )

    async def close(self) -> None:
        """Close the connections."""
        await self._client.close()

    async def ask(self, method: str, path: str, body: Any = None, headers: Mapping[str, str] = {}) -> Response:
        """Send a request, and return the response."""
        async with self._sent(method, path, body, headers, WHOLE) as response:
            return Response(response.status, path, response.headers, await response.read())

    @asynccontextmanager
    async def stream(
        self, path: str, body: Any, headers: Mapping[str, str] = {}
    ) -> AsyncIterator[AsyncIterator[bytes]]:
        """Send a request, and yield the lines of its response as they come."""
        async with self._sent("POST", path, body, headers, EACH_PART) as response, aclosing(_lines(response)) as lines:
            yield lines

    def next(self) -> None:
        """Use another member from now on, for example because this one has no leader."""
        self._hosts.rotate(-1)

    @asynccontextmanager
    async def _sent(
        self, method: str, path: str, body: Any, headers: Mapping[str, str], timeout: aiohttp.ClientTimeout
    ) -> AsyncIterator[aiohttp.ClientResponse]:
        """Sends a request to the current server and yields its response. A network error switches to the next."""
        host = self._hosts[0]
        url = f"{self._scheme}://{host}{path}"
        try:
            async with AsyncExitStack() as stack:
                with own_traffic():  # not around the `yield`, after which another task may go on
                    request = self._client.request(method, url, json=body, headers=headers, timeout=timeout)
                    response = await stack.enter_async_context(request)
                yield response
        except (aiohttp.ClientError, OSError, TimeoutError) as error:
            if self._hosts[0] == host:
                self.next()
            raise Unclear(f"{host}: {type(error).__name__} {error}".strip()) from error


async def _lines(response: aiohttp.ClientResponse) -> AsyncGenerator[bytes]:
    """The lines of a response. Those of aiohttp have a limit, which a row of ours can exceed."""
    begun = b""
    async for part in response.content.iter_any():
        *lines, begun = (begun + part).split(b"\n")
        for line in lines:
            yield line
