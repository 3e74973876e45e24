"""`DirectLine`: a Unix socket on which the lab's own workers report steps, and get the replies.

Through Dask, a report and its reply cost three processes several times what the lab's decision does. The line is only a
shortcut: a report that gets no reply on it is repeated through Dask. `runtime.pools.dask.line_server` is the other end.
"""

from __future__ import annotations

import pickle
import socket
import struct
from collections import deque
from contextlib import suppress
from typing import NamedTuple

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.serial import dumps
from hexdag_lab.core.machine.messages import CallsReported
from hexdag_lab.core.runs.model_calls import Grants

LENGTH = struct.Struct("!Q")  #: begins each message
REPLY_TIMEOUT = 2.0  #: seconds after which a report takes the way through Dask
MAX_SOCKETS = 16  #: of a worker; hundreds of async nodes must not use up the lab's file descriptors
CHUNK = 65536


class LineAddress(NamedTuple):
    """Each connection begins with the `token`. That travels through Dask, so a sandbox finds it in no file."""

    path: str
    token: bytes


class DirectLine:
    """A worker's connections to one lab. Thread-safe. `address` is None until the lab has named it."""

    def __init__(self) -> None:
        self.address: LineAddress | None = None
        self._free = deque[socket.socket | None]([None] * MAX_SOCKETS)

    def ask(self, run: str, report: CallsReported) -> Grants | None:
        """Return the reply to a report; None if it has to go through Dask."""
        if (address := self.address) is None:
            return None
        try:
            connection = self._free.pop()
        except IndexError:
            return None
        grants: Grants | None = None
        try:
            with suppress(OSError, SchemaError):
                if connection is None:
                    connection = socket.socket(socket.AF_UNIX)
                    connection.settimeout(REPLY_TIMEOUT)
                    connection.connect(address.path)
                    connection.sendall(address.token)
                data = dumps((run, report))
                connection.sendall(LENGTH.pack(len(data)) + data)
                grants = pickle.loads(_receive(connection))
        finally:
            if grants is None and connection is not None:  # the next report must not get a late reply
                connection.close()
                connection = None
            self._free.append(connection)
        return grants


def take_message(received: bytearray) -> bytes | None:
    """Remove the first message from some bytes, and return it; None if it is not whole yet."""
    if len(received) < LENGTH.size:
        return None
    end = LENGTH.size + LENGTH.unpack_from(received)[0]
    if len(received) < end:
        return None
    message = bytes(received[LENGTH.size : end])
    del received[:end]
    return message


def _receive(connection: socket.socket) -> bytes:
    received = bytearray()
    while chunk := connection.recv(CHUNK):
        received += chunk
        if (message := take_message(received)) is not None:
            return message
    raise ConnectionError("the lab has closed the line")
