"""The listeners of `multiprocessing`, without named Unix sockets, through which code could reach other programs.

Managers need them, and so does torch to pass tensors. A listener here is a pair of sockets. One end, its door, waits
with its address in a pair that all forks share. A client looks the door up there, and sends a new socket through it.
"""

from __future__ import annotations

import errno
import fcntl
import os
import select
import socket
import tempfile
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from hashlib import sha256
from multiprocessing import connection
from typing import Any

_KEY = sha256().digest_size


class _Doors:
    """The doors of all listeners of this attempt."""

    def __init__(self) -> None:
        self._in, self._out = socket.socketpair()
        self._out.setblocking(False)
        self._file = tempfile.TemporaryFile()  # noqa: SIM115 (it lasts as long as the process)
        self._new_lock()
        os.register_at_fork(after_in_child=self._new_lock)

    def _new_lock(self) -> None:
        self._lock = threading.Lock()

    @contextmanager
    def taken_out(self) -> Iterator[dict[bytes, socket.socket]]:
        """Take the doors out, and put them back afterwards, except those whose listener has closed."""
        with self._lock:
            fcntl.lockf(self._file, fcntl.LOCK_EX)
            doors = {}
            try:
                with suppress(BlockingIOError):
                    while True:
                        key, (descriptor,), *_ = socket.recv_fds(self._out, _KEY, 1)
                        doors[key] = socket.socket(fileno=descriptor)
                yield doors
            finally:
                for key, door in doors.items():
                    with door:
                        if not _has_closed(door):
                            socket.send_fds(self._in, [key], [door.fileno()])
                fcntl.lockf(self._file, fcntl.LOCK_UN)


def _has_closed(door: socket.socket) -> bool:
    poll = select.poll()
    poll.register(door, select.POLLHUP)
    return bool(poll.poll(0))


def _key(address: Any) -> bytes:
    return sha256(os.fsencode(address)).digest()


def replace_unix_listeners() -> None:
    """Let this process and its later forks reach each other's listeners, and no others."""
    module: Any = connection
    doors, usual_listener, usual_client = _Doors(), module.SocketListener, module.SocketClient

    class PairListener:
        def __init__(self, address: Any) -> None:
            self._address, self._last_accepted = address, None
            self._socket, door = socket.socketpair()
            with doors.taken_out() as known:
                known[_key(address)] = door

        def accept(self) -> Any:
            _, (descriptor,), *_ = socket.recv_fds(self._socket, 1, 1)
            return connection.Connection(descriptor)

        def close(self) -> None:
            self._socket.close()

    def listener(address: Any, family: str, backlog: int = 1) -> Any:
        return PairListener(address) if family == "AF_UNIX" else usual_listener(address, family, backlog)

    def client(address: Any) -> Any:
        if module.address_type(address) != "AF_UNIX":
            return usual_client(address)
        with doors.taken_out() as known:
            if _key(address) not in known:
                raise ConnectionRefusedError(errno.ECONNREFUSED, f"no process of this experiment listens at {address}")
            door = known[_key(address)].dup()
        ours, theirs = socket.socketpair()
        with door, ours, theirs:
            socket.send_fds(door, [b"c"], [theirs.fileno()])
            ours.setblocking(True)
            return connection.Connection(ours.detach())

    module.SocketListener, module.SocketClient = listener, client
