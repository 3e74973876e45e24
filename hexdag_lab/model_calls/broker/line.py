"""`BrokerLine`: the socket of one call between a sandbox and its broker. It carries frames: a length, and bytes.

The sandbox sends a head and the request's content. The broker answers with a head, and then either with the chunks of a
response and an empty frame, or with "send", after which the sandbox sends the head and content of its own response.
"""

from __future__ import annotations

import json
import os
import socket
from contextlib import suppress

from hexdag_lab.model_calls.formats.format import Json, as_object

MAX_FRAME = 100 * 10**6  #: bytes
_LENGTH = 4


class BrokerLine:
    """All methods raise `OSError` if the other side has gone, or sends nonsense."""

    def __init__(self, connection: socket.socket) -> None:
        self._socket = connection

    def send(self, *frames: bytes | Json) -> None:
        for frame in frames:
            data = frame if isinstance(frame, bytes) else json.dumps(frame).encode()
            self._socket.sendall(len(data).to_bytes(_LENGTH) + data)

    def receive(self) -> bytes:
        length = int.from_bytes(self._receive_exactly(_LENGTH))
        if length > MAX_FRAME:
            raise ConnectionError(f"a call of a model may have {MAX_FRAME:,} bytes, and this has {length:,}")
        return self._receive_exactly(length)

    def receive_head(self) -> Json:
        try:
            return as_object(json.loads(self.receive()))
        except ValueError, RecursionError:
            raise ConnectionError("the head of a call is not JSON") from None

    def _receive_exactly(self, size: int) -> bytes:
        data = bytearray()
        while len(data) < size:
            more = self._socket.recv(min(size - len(data), 1 << 20))
            if not more:
                raise ConnectionError("the connection to the model has broken")
            data += more
        return bytes(data)

    def hang_up(self) -> None:
        """End the line, also for a thread that waits on it."""
        with suppress(OSError):
            self._socket.shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        self._socket.close()


def line_of(descriptors: list[int]) -> BrokerLine | None:
    """Return the line that a sandbox has sent through its door; None if it has sent no socket."""
    if not descriptors:
        return None
    try:
        return BrokerLine(socket.socket(fileno=descriptors[0]))
    except OSError:  # it is no socket
        os.close(descriptors[0])
        return None
