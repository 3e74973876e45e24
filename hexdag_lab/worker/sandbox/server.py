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

from hexdag_lab.support.new_interpreter import command

from . import child, libraries, private_folders, seccomp
from .job import REQUESTS
from .libc import PR_SET_CHILD_SUBREAPER, prctl
from .limits import INTERVAL, GroupUsage, Limit
from .observer import RequestLog, log_missing_variables
from .servers import DESCRIPTORS, REQUEST, ServerSetup, kill_group, remove_tree

IDLE = 300.0  #: seconds without an attempt after which the server ends
PATIENCE = 5.0  #: seconds to wait for killed processes


@dataclass(slots=True)
class _Forked:
    control: socket.socket
    usage: GroupUsage
    limit: Limit | None = None
    code: int | None = None
    killed: float | None = None
    asks: socket.socket | None = None  # on which it may send `listener`
    listener: int | None = None  # of the signals that it wants to send


def main() -> None:
    """Serve until the worker is gone. The arguments are the folder, the worker's id and the `ServerSetup` as JSON."""
    folder, worker, setup = Path(sys.argv[1]), int(sys.argv[2]), ServerSetup(*json.loads(sys.argv[3]))
    try:
        os.environ["MPLBACKEND"] = "agg"
        if setup.confines:
            private_folders.prepare_for_imports(folder, setup.home, setup.in_home)
            log_missing_variables(RequestLog(str(folder / REQUESTS)))
            private_folders.shared_memory_can_be_private()  # while a fork is still cheap
        if setup.forks:
            libraries.warm_up(setup.preload)
        gc.freeze()  # otherwise a garbage collection in a child would copy all memory
        _ForkServer(folder, worker, forks=setup.forks).serve()
    finally:
        remove_tree(folder)
    os._exit(0)


class _ForkServer:
    def __init__(self, folder: Path, worker: int, *, forks: bool) -> None:
        self._folder, self._worker, self._forks = folder, worker, forks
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
                    elif key.fileobj is not self._requests:
                        self._hear(key.data, key.fileobj)
                    elif not self._fork():
                        return
                used = time.monotonic() if self._children else used
                self._check()
        finally:
            for pid in self._children:
                self._kill(pid)

    def _hear(self, pid: int, source: object) -> None:
        """Handles a child's ready descriptor: a request to kill it, its seccomp listener, or a signal to decide."""
        forked = self._children[pid]
        if source is forked.control:  # the worker wants no more of this attempt
            self._kill(pid)
        elif forked.asks is not None and source is forked.asks:
            _, listeners, *_ = socket.recv_fds(forked.asks, 1, 1)
            self._stop_listening(forked)
            if listeners:
                forked.listener = listeners[0]
                self._selector.register(forked.listener, selectors.EVENT_READ, pid)
        elif forked.listener is not None and source == forked.listener:
            seccomp.decide_signal(forked.listener, pid)

    def _stop_listening(self, forked: _Forked) -> None:
        if forked.asks is not None:
            self._selector.unregister(forked.asks)
            forked.asks.close()
        if forked.listener is not None:
            self._selector.unregister(forked.listener)
            os.close(forked.listener)
        forked.asks = forked.listener = None

    def _fork(self) -> bool:
        """Start the attempt of a request. Returns False if the worker has gone."""
        request, descriptors, *_ = socket.recv_fds(self._requests, struct.calcsize(REQUEST), DESCRIPTORS)
        if not request:
            return False
        seconds, memory, imports = struct.unpack(REQUEST, request)
        new = [name for name in imports.rstrip(b"\0").decode().split() if name not in sys.modules]
        if new and self._forks:
            libraries.warm_up(new)
            gc.freeze()
        control, (asks, theirs) = socket.socket(fileno=descriptors[0]), socket.socketpair()
        with theirs:
            pid = self._start([*descriptors[1:], theirs.fileno()])
        with suppress(OSError):  # in both processes, so that the group exists before it is killed
            os.setpgid(pid, pid)
        for descriptor in descriptors[1:]:
            os.close(descriptor)
        usage = GroupUsage(pid, self._folder / str(pid), seconds or None, memory)
        self._children[pid] = _Forked(control, usage, asks=asks)
        for source in (control, asks):
            self._selector.register(source, selectors.EVENT_READ, pid)
        _tell(control, pid)
        return True

    def _start(self, descriptors: list[int]) -> int:
        server = os.getpid()
        if not self._forks:
            for descriptor in descriptors:
                os.set_inheritable(descriptor, True)
            arguments = command(child.__name__, "spawned", str(self._folder), *map(str, (server, *descriptors)))
            return os.posix_spawn(arguments[0], arguments, os.environ, setpgroup=0)
        with warnings.catch_warnings(action="ignore"):  # about the threads of BLAS, which handles forks
            pid = os.fork()
        if not pid:
            child.main(server, self._folder, *descriptors)
        return pid

    def _check(self) -> None:
        """Reaps the children that have ended, kills those over a limit, and tells their workers."""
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
            self._stop_listening(forked)


def _tell(control: socket.socket, answer: object) -> bool:
    """Send the worker a line. Returns False if it no longer listens."""
    try:
        control.sendall(json.dumps(answer).encode() + b"\n")
    except OSError:
        return False
    return True
