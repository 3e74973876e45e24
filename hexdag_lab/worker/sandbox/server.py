"""The warm server: a clean process with libraries imported, which forks one child for each attempt.

It never sees code or data, so no attempt finds those of another in its memory. A request on its standard input has the
limits and the descriptors of an attempt. The server answers on the first of them with two lines of JSON: the child's
id, and how it has ended. Before the second line, all processes of the attempt are gone.
"""

from __future__ import annotations

import gc
import json
import os
import selectors
import signal
import socket
import struct
import sys
import time
import warnings
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from . import child, libraries
from .access import installation
from .libc import PR_SET_CHILD_SUBREAPER, prctl
from .limits import INTERVAL, GroupUsage, Limit
from .servers import DESCRIPTORS, REQUEST, kill_group, remove_tree

IDLE = 300.0  #: seconds without an attempt after which the server ends
PATIENCE = 5.0  #: seconds to wait for killed processes


@dataclass(slots=True)
class _Forked:
    control: socket.socket
    usage: GroupUsage
    limit: Limit | None = None
    code: int | None = None
    killed: float | None = None


def main() -> None:
    """Serve until the worker is gone. The arguments are the folder, the worker's id and the modules to import."""
    folder, worker, *preload = sys.argv[1:]
    try:
        libraries.warm_up(preload)
        installation()
        gc.freeze()  # otherwise a garbage collection in a child would copy all memory
        _ForkServer(Path(folder), int(worker)).serve()
    finally:
        remove_tree(Path(folder))
    os._exit(0)


class _ForkServer:
    def __init__(self, folder: Path, worker: int) -> None:
        self._folder, self._worker = folder, worker
        self._requests = socket.socket(fileno=0)
        self._children: dict[int, _Forked] = {}
        self._selector = selectors.PollSelector()
        self._selector.register(self._requests, selectors.EVENT_READ)
        self._signals, wakeup = os.pipe()
        os.set_blocking(wakeup, False)
        signal.set_wakeup_fd(wakeup, warn_on_full_buffer=False)
        signal.signal(signal.SIGCHLD, lambda *_: None)
        signal.signal(signal.SIGTERM, lambda *_: sys.exit())
        self._selector.register(self._signals, selectors.EVENT_READ)
        if sys.platform == "linux":
            prctl(PR_SET_CHILD_SUBREAPER, 1)  # a container's first process may never reap orphans

    def serve(self) -> None:
        used = time.monotonic()
        try:
            while os.getppid() == self._worker and time.monotonic() - used < IDLE:
                for key, _ in self._selector.select(INTERVAL if self._children else 1.0):
                    if key.fd == self._signals:
                        os.read(self._signals, 4096)
                    elif key.fileobj is not self._requests:  # the worker wants no more of this attempt
                        self._kill(key.data)
                    elif not self._fork():
                        return
                used = time.monotonic() if self._children else used
                self._check()
        finally:
            for pid in self._children:
                self._kill(pid)

    def _fork(self) -> bool:
        """Start the attempt of a request. Returns False if the worker has gone."""
        request, descriptors, *_ = socket.recv_fds(self._requests, struct.calcsize(REQUEST), DESCRIPTORS)
        if not request:
            return False
        seconds, memory, imports = struct.unpack(REQUEST, request)
        if new := [name for name in imports.rstrip(b"\0").decode().split() if name not in sys.modules]:
            libraries.warm_up(new)
            gc.freeze()
        control, server = socket.socket(fileno=descriptors[0]), os.getpid()
        with warnings.catch_warnings(action="ignore"):  # about the threads of BLAS, which handles forks
            pid = os.fork()
        if not pid:
            child.main(server, self._folder, *descriptors[1:])
        with suppress(OSError):  # in both processes, so that the group exists before it is killed
            os.setpgid(pid, pid)
        for descriptor in descriptors[1:]:
            os.close(descriptor)
        self._children[pid] = _Forked(control, GroupUsage(pid, self._folder / str(pid), seconds or None, memory))
        self._selector.register(control, selectors.EVENT_READ, pid)
        _tell(control, pid)
        return True

    def _check(self) -> None:
        with suppress(ChildProcessError):
            while (ended := os.waitpid(-1, os.WNOHANG))[0]:
                if ended[0] in self._children:
                    self._children[ended[0]].code = os.waitstatus_to_exitcode(ended[1])
                    self._kill(ended[0])
        for pid, forked in list(self._children.items()):
            if forked.killed is None:
                forked.limit = forked.usage.exceeded()
                if forked.limit is not None:
                    self._kill(pid)
            elif not kill_group(pid) or time.monotonic() - forked.killed > PATIENCE:
                del self._children[pid]
                with forked.control:
                    heard = _tell(forked.control, [forked.limit, forked.code])
                if not heard:  # its worker may not know the folder
                    remove_tree(self._folder / str(pid))

    def _kill(self, pid: int) -> None:
        forked = self._children[pid]
        if forked.killed is None:
            forked.killed = time.monotonic()
            kill_group(pid)
            self._selector.unregister(forked.control)


def _tell(control: socket.socket, answer: object) -> bool:
    """Send the worker a line. Returns False if it no longer listens."""
    try:
        control.sendall(json.dumps(answer).encode() + b"\n")
    except OSError:
        return False
    return True
