"""`BrokerClient`: the `Recorder` in a sandbox. Nothing that it says is trusted."""

from __future__ import annotations

import socket
import sys
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import suppress
from typing import Any, NamedTuple

from hexdag_lab.model_calls.recorder import CallEnd, MadeResponse, done_future, recording
from hexdag_lab.model_calls.request import ModelRequest
from hexdag_lab.model_calls.response import ResponseReader

from .line import BrokerLine


class BrokerClient(NamedTuple):
    """Hands each call to the broker on a socket of its own, through the `door`. So calls need no multiplexing.

    Attributes:
        item: In a map, the position or key of the item. `item_id` identifies it.
        failures: How often that item has failed.
    """

    door: socket.socket
    item: Any = None
    item_id: str = ""
    failures: int = 0

    def begin(self, request: ModelRequest) -> _BrokerHandle | None:
        if request.is_in_process:  # it needs no network, and costs nothing
            return None
        ours, theirs = socket.socketpair()
        with theirs:
            socket.send_fds(self.door, [b"c"], [theirs.fileno()])
        return _BrokerHandle(self, BrokerLine(ours), request)

    @property
    def refusal(self) -> str:
        return ""  # the broker knows, and discards the result

    def of_item(self, item: Any, item_id: str, failures: int) -> BrokerClient:
        return BrokerClient(self.door, item, item_id, failures)

    def complain(self, text: str) -> None:
        print(text, file=sys.stderr)


class _BrokerHandle:
    def __init__(self, client: BrokerClient, line: BrokerLine, request: ModelRequest) -> None:
        self._line, self._has_ended = line, False
        self._thread = ThreadPoolExecutor(1, "hexdag-broker")  # an async caller must not block on the line
        with recording(None):
            self.decision = self._thread.submit(self._ask, client, request)

    def _ask(self, client: BrokerClient, request: ModelRequest) -> MadeResponse | None:
        item = client.item if isinstance(client.item, str | int | None) else str(client.item)
        head = {"url": request.url, "headers": dict(request.headers)}
        self._line.send({**head, "item": item, "item_id": client.item_id, "failures": client.failures}, request.content)
        answer = self._line.receive_head()
        if answer.get("send"):
            return None
        return MadeResponse(answer["status"], answer["headers"], lambda: self._thread.submit(self._line.receive))

    def show(self, response: ResponseReader) -> None:
        pass

    def end(self, end: CallEnd | None) -> Future[None]:
        if self._has_ended:
            return done_future(None)
        self._has_ended = True
        if end is None:
            self._line.hang_up()
        recorded = self._thread.submit(self._report, end)
        self._thread.shutdown(wait=False)
        return recorded

    def _report(self, end: CallEnd | None) -> None:
        """Tell the broker how a call that the sandbox has sent itself has ended, and close the connection."""
        with suppress(OSError):  # the broker then counts the answer as lost
            if end is not None:
                response = end.response
                head: dict[str, Any] = {"fault": end.fault, "cause": end.cause}
                if response is not None:
                    head |= {"status": response.status, "content_type": response.content_type}
                    head["hidden_event"] = response.hidden_event
                self._line.send(head, b"" if response is None else response.content)
                self._line.receive()
        self._line.close()
