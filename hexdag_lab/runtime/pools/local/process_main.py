"""The main program of the scheduler and worker processes of the lab's own cluster.

`python -m hexdag_lab.runtime.pools.local.process_main DIRECTORY fork notebook|script [MODULE]...`, or
`… once NAME`. The name only labels the process in tools such as `ps`.

The program imports everything that schedulers and workers need. Then it reads lines of JSON from its standard input,
each with a role and its options. With `once`, it takes that role itself. With `fork`, it forks a copy for each line and
answers with the copy's process id; a line with a process id tells it to reap that copy.

When the parent ends, even if it is killed, standard input is closed. All processes then exit, together with their own
child processes. Another process may hold the input open, such as a fork of the notebook. Therefore they also check
every second whether they still have the same parent.
"""

from __future__ import annotations

import asyncio
import gc
import json
import os
import select
import signal
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from importlib import import_module
from pathlib import Path
from typing import Any

from hexdag_lab.runtime.temporary_folders import remove_folder
from hexdag_lab.support.interpreter_settings import garbage

PARENT_POLL_INTERVAL = 1.0  #: seconds between two checks for the parent


def main() -> None:
    """Imports Dask and the libraries, then reads requests: forks a process for each, or becomes the first itself."""
    directory, mode = sys.argv[1:3]
    # systemd may signal all processes of a service. The lab needs these until its actions have ended.
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    gc.disable()  # imports make many objects and little garbage
    _import_dask(directory)
    _import_rest(for_notebook="notebook" in sys.argv[3:])
    for name in sys.argv[4:]:
        with suppress(Exception):  # a node that needs it gets the error
            import_module(name)
    gc.freeze()  # otherwise a garbage collection in a copy would write to all shared memory
    gc.enable()
    parent = os.getppid()
    lines = _lines(parent)
    if mode == "fork":
        _fork(lines, directory)
    elif line := next(lines, b""):
        _become(json.loads(line), directory, parent)


def _fork(lines: Iterator[bytes], directory: str) -> None:
    """Fork or reap a copy for each line."""
    parent = os.getpid()
    has_forked = False
    for line in lines:
        has_forked = True
        if line.strip().isdigit():
            copy, _ = os.waitpid(int(line), 0)
        else:
            copy = os.fork()
            os.setpgid(copy, copy)  # in both processes, so that the group exists before the answer is sent
            if not copy:
                return _become(json.loads(line), directory, parent)
        os.write(1, b"%d\n" % copy)
    if not has_forked:  # otherwise the scheduler removes it
        remove_folder(Path(directory))
    return None


def _lines(parent: int) -> Iterator[bytes]:
    """The lines from the parent, until it ends. It waits for each answer, so there is only one line at a time."""
    while os.getppid() == parent:
        if select.select([0], [], [], PARENT_POLL_INTERVAL)[0]:
            line = sys.stdin.buffer.readline()
            if not line:
                return
            yield line


def _become(options: dict[str, Any], directory: str, parent: int) -> None:
    """Turns this process into a scheduler or a worker, which ends when its parent does."""
    from hexdag_lab.worker.dask import internals
    from hexdag_lab.worker.process.system_memory import be_killed_first

    role = options.pop("role")
    with suppress(OSError):  # the name in `ps` and `top`, on systems that allow it
        Path("/proc/self/comm").write_text(f"dask-{role}")
    sys.path[:0] = [path for path in options.pop("path") if path not in sys.path]
    asked, (nothing, end) = os.dup(0), os.pipe()
    os.close(end)
    said = _appended(f"{directory}/{role}.log")
    for handle, number in ((nothing, 0), (said, 1), (said, 2)):  # nodes must not read from the parent's pipe
        os.dup2(handle, number)
    if role == "worker":
        signal.signal(signal.SIGTERM, signal.SIG_DFL)
        _print_into(directory)
        be_killed_first()
        os.environ["MPLBACKEND"] = "agg"  # nodes do not run in the main thread, which a GUI needs
    own = directory if role == "scheduler" else None
    for watch in (lambda: _end_of_input(asked), lambda: _end_of(parent)):
        threading.Thread(target=_leave_after, args=(watch, own), daemon=True).start()
    internals.ignore_the_clock()
    internals.take_shortcuts()
    with asyncio.Runner(loop_factory=_new_loop) as runner:
        runner.run((_scheduler if role == "scheduler" else _worker)(**options, directory=directory))


def _appended(path: str) -> int:
    return os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600)


def _print_into(directory: str) -> None:
    """Redirect output of nodes to files, from which `cluster.Echo` copies it. Dask's messages stay in the log."""
    os.dup2(_appended(f"{directory}/stdout"), 1)  # includes the output of subprocesses
    for name, handle in (("stdout", 1), ("stderr", _appended(f"{directory}/stderr"))):
        stream = os.fdopen(handle, "w", buffering=1, encoding="utf-8", errors="backslashreplace", closefd=False)
        setattr(sys, name, stream)


def _new_loop() -> asyncio.AbstractEventLoop:
    """An event loop of uvloop if it is installed, which handles the many small messages between nodes 10 % faster."""
    try:
        import uvloop
    except ImportError:  # not available on Windows
        return asyncio.new_event_loop()
    return uvloop.new_event_loop()


def _leave_after(end: Callable[[], None], directory: str | None) -> None:
    """Wait for `end`, then exit. The scheduler also removes the cluster's files, shortly after the workers have
    exited."""
    end()
    if directory is not None:
        time.sleep(0.5)
        remove_folder(Path(directory))
    if os.getpgrp() == os.getpid():
        os.killpg(os.getpid(), signal.SIGKILL)
    os._exit(0)


def _end_of_input(asked: int) -> None:
    """Wait until the other end is closed, without reading, because the data is for another process."""
    hung_up = select.poll()
    hung_up.register(asked, 0)
    hung_up.poll()


def _end_of(parent: int) -> None:
    while os.getppid() == parent:
        time.sleep(PARENT_POLL_INTERVAL)


def _import_dask(directory: str) -> None:
    """Imports and configures Dask, with a faster YAML loader for the time being."""
    import yaml

    slow_load = yaml.safe_load  # Dask reads its defaults with it, which takes a tenth of its import
    yaml.safe_load = partial(yaml.load, Loader=getattr(yaml, "CSafeLoader", yaml.SafeLoader))
    _settings(directory)
    from distributed.versions import get_versions

    yaml.safe_load = slow_load
    get_versions()  # it keeps its answer, which each copy needs to join the cluster


def _import_rest(*, for_notebook: bool) -> None:
    """Import what each copy would otherwise import for itself, while they all compete for the cores."""
    for name in ("hexdag_lab.worker.dask.tasks", ".cluster", ".preload", "tornado.platform.asyncio"):
        import_module(name, __package__)
    import_module("fsspec.implementations.local")  # or a first task would import it beside the `Preloader`
    with suppress(ImportError):  # it is an extra
        import_module("uvloop")
    if for_notebook:
        import_module("hexdag_lab.worker.cell.shell")


def _settings(directory: str) -> None:
    import dask

    dask.config.set(
        {
            "temporary-directory": directory,
            "distributed.scheduler.allowed-failures": 1,
            "distributed.admin.low-level-log-length": 500,
            "distributed.comm.timeouts.connect": "10s",
            "distributed.worker.memory.spill": False,
            "distributed.worker.profile.enabled": False,  # only for the Dask dashboard, which is off
            "distributed.scheduler.http.routes": [],  # these pages have no login, and are slow to import
            "distributed.worker.http.routes": [],
            "distributed.admin.tick.interval": "500ms",  # checks for a blocked loop; 20 ms would wake idle processes
        }
    )


async def _scheduler(port: int, slots: int, groups: list[str], certificate: str | None, directory: str) -> None:
    """Runs a Dask scheduler with the lab's plugins until it is closed."""
    from distributed import Scheduler
    from distributed.diagnostics.plugin import SchedulerPlugin

    from hexdag_lab.worker.dask import internals
    from hexdag_lab.worker.dask.board import Board
    from hexdag_lab.worker.dask.short_history import ShortHistory
    from hexdag_lab.worker.process.system_memory import Memory

    from .cluster import own_security
    from .scheduler_plugins import CoreShares, MemoryGuard

    class Streams(SchedulerPlugin):
        """Sends messages to workers without batching, which makes chains of nodes two to three times as fast."""

        def add_worker(self, scheduler: Any, worker: str) -> None:
            scheduler.stream_comms[worker] = internals.UnbatchedStream(scheduler.loop)  # Dask's own is still unused

    class Preferences(SchedulerPlugin):
        """Drops a task's preferred worker while there is no worker at all. Dask would not give it to a new one."""

        def transition(self, key: Any, start: str, finish: str, *_: Any, **__: Any) -> None:
            if finish == "no-worker" and scheduler.tasks[key].loose_restrictions:
                scheduler.set_restrictions({key: None})

    garbage.take()  # not in workers, where garbage can hold large arrays
    scheduler = Scheduler(host="127.0.0.1", port=port, dashboard=False, security=own_security(certificate))
    if internals.has(internals.STREAMS):
        scheduler.add_plugin(Streams(), name="hexdag-streams")
    scheduler.add_plugin(Preferences(), name="hexdag-preferences")
    scheduler.add_plugin(ShortHistory())
    board = Board(Path(directory))
    scheduler.add_plugin(CoreShares(scheduler, board, slots))
    scheduler.add_plugin(guard := MemoryGuard(scheduler, board, Memory(groups), directory))
    async with scheduler:
        watching = asyncio.create_task(guard.watch())
        await scheduler.finished()
        watching.cancel()


async def _worker(
    scheduler: str,
    name: str,
    nthreads: int,
    resources: dict[str, float],
    standby: bool,
    groups: list[str],
    certificate: str | None,
    directory: str,
) -> None:
    """Runs a Dask worker until it is closed, and preloads libraries while it is idle."""
    from distributed import Worker

    from hexdag_lab.worker.dask.lab_worker import LabWorker
    from hexdag_lab.worker.process.import_clock import install_clock
    from hexdag_lab.worker.process.system_memory import Memory

    from .cluster import own_security
    from .libraries import FIRST_WORKER
    from .preload import Preloader

    install_clock()
    preloader = Preloader(Path(directory), Memory(groups), own_environment=nthreads == 1, first=name == FIRST_WORKER)
    worker: Worker = LabWorker(
        scheduler, name=name, nthreads=nthreads, local_directory=directory, resources=resources, host="127.0.0.1",
        dashboard=False, memory_limit=0, death_timeout=60, standby=standby, trails=directory,
        during_attempts=preloader, security=own_security(certificate),
    )  # fmt: skip
    preloader.start()  # while the worker waits for its scheduler
    async with worker:
        await worker.finished()


if __name__ == "__main__":
    main()
