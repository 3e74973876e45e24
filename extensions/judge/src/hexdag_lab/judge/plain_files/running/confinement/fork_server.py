"""The program of the warm parent: it imports libraries, and forks a process for each request of `warm_parent`.

It gets the names of modules and some descriptors, and nothing else. Code and data go straight to the fork.
"""

from __future__ import annotations

import atexit
import gc
import json
import os
import select
import signal
import socket
import sys
import tempfile
import threading
import warnings
from collections.abc import Iterable
from contextlib import suppress
from importlib import import_module, invalidate_caches
from importlib.util import find_spec

from hexdag_lab.core.base.lazy_modules import load_pending
from hexdag_lab.core.base.speedups import in_bulk
from hexdag_lab.core.dag.code.own_code import is_library_file
from hexdag_lab.worker.sandbox.libraries import reseed

from . import child
from .preloading import FORK_SAFE_LIBRARIES
from .warm_parent import EXITED, MAX_REQUEST_BYTES

DESCRIPTORS = 4  #: the way to the owner, and the three standard streams
OWNER_CHECK_SECONDS = 1.0


def main() -> None:
    """Serve until the owner is gone. The arguments are its id, and the module that has our own `preload`."""
    owner = int(sys.argv.pop(1))
    preload_module = sys.argv.pop(1)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())  # so that a library removes the lock of its cache
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    requests = socket.socket(fileno=os.dup(0))
    with open(os.devnull, "rb") as nothing:  # noqa: PTH123
        os.dup2(nothing.fileno(), 0)  # if a fork kept the socket open, the owner would not notice our end
    try:
        in_bulk(lambda: import_module(preload_module).preload())()
        in_bulk(load_pending)()
        _serve(requests, owner)
    finally:
        _reap()
        atexit._run_exitfuncs()  # an ordinary exit would keep the owner waiting while all modules are freed
        os._exit(0)


def _serve(requests: socket.socket, owner: int) -> None:
    """Import the libraries of each request and fork a process for it, until the owner ends."""
    waiting = select.poll()
    waiting.register(requests, select.POLLIN)
    while os.getppid() == owner:  # a process that the owner has forked may keep the socket open
        _reap()
        if not waiting.poll(1000 * OWNER_CHECK_SECONDS):
            continue
        request, descriptors, *_ = socket.recv_fds(requests, MAX_REQUEST_BYTES, DESCRIPTORS)
        if not request:
            return
        libraries, own_modules = json.loads(request)
        _import_libraries(libraries)
        if _can_fork(own_modules) and not _fork():  # otherwise the owner gets no answer, and starts cold
            requests.close()
            _supervise(*descriptors)
        for descriptor in descriptors:
            os.close(descriptor)


def _reap() -> None:
    with suppress(ChildProcessError):
        while os.waitpid(-1, os.WNOHANG)[0]:
            pass


@in_bulk
def _import_libraries(names: Iterable[str]) -> None:
    for name in names:
        with suppress(Exception):  # the cell that needs it gets the error
            if name not in sys.modules and _is_safe(name.partition(".")[0]):
                import_module(name)


def _is_safe(package: str) -> bool:
    """Whether a package is an installed library that may be preloaded. This unconfined process runs no user code."""
    spec = find_spec(package) if package in FORK_SAFE_LIBRARIES else None
    return spec is not None and is_library_file(spec.origin or "")


def _can_fork(own_modules: Iterable[str]) -> bool:
    is_shadowed = any(name in sys.modules for name in own_modules)
    return threading.active_count() == 1 and not is_shadowed


def _fork() -> int:
    gc.freeze()  # otherwise a garbage collection in the fork would copy all memory
    with warnings.catch_warnings(action="ignore"):  # about the threads of BLAS and jemalloc, which handle forks
        return os.fork()


def _supervise(control: int, *streams: int) -> None:
    """Start the process, and report its exit code. So the owner learns that even if the warm parent has ended."""
    try:
        signal.signal(signal.SIGTERM, signal.SIG_DFL)
        pid = os.fork()
        if not pid:
            _become_new_process(control, streams)
            child.main()
        for stream in streams:
            os.close(stream)
        code = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
        os.write(control, EXITED + b"%d\n" % code)
    finally:
        os._exit(1)  # neither of the two may return into the loop of the warm parent


def _become_new_process(control: int, streams: tuple[int, ...]) -> None:
    """Give a forked process its own session and seeds, and the requested streams, folder and environment."""
    os.setsid()
    os.write(control, b"%d\n" % os.getpid())
    with os.fdopen(control, "rb") as request:
        directory, environment = json.loads(request.readline())
    for number, stream in enumerate(streams):
        os.dup2(stream, number)
        os.close(stream)
    os.chdir(directory)
    os.environ.update(environment)  # the owner has made sure that it lacks none of ours
    tempfile.tempdir = None
    sys.dont_write_bytecode = True
    invalidate_caches()
    reseed()
