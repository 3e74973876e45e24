"""Connects a worker to a running scheduler, for `hexdag-lab worker`.

Common problems are checked first, because Dask reports them late or not clearly: whether the scheduler is reachable,
has the same versions, and has no worker with the same name. A Dask nanny restarts the worker if it dies.
"""

from __future__ import annotations

import asyncio
import logging
import os
import platform
import signal
import socket
import sys
from collections.abc import Callable
from contextlib import suppress
from importlib.metadata import version
from typing import Any, NamedTuple

from distributed import Nanny
from distributed.core import rpc
from distributed.security import Security

from hexdag_lab.core.base.errors import PoolUnavailable
from hexdag_lab.core.base.wording import counted

from .lab_worker import LabWorker
from .resources import offered
from .scaling import RETIRE_TIMEOUT

SAME = ("dask", "distributed", "cloudpickle")  #: packages that need the same version on both sides
STOP_SIGNALS = (signal.SIGINT, signal.SIGTERM)
START_TIMEOUT = 300.0  #: seconds for the worker's process to start, which is slow if its packages are on a network disk


class WorkerOptions(NamedTuple):
    """The options of a worker. `capabilities`: such as "gpu", "gpu=2", "region:eu".

    threads   how many nodes it runs at once;  memory  its limit, such as "4GB"; "auto": its share of the host's memory
    host      the address for other workers; default: that of the network interface to the scheduler
    timeout   seconds to wait for the scheduler
    """

    scheduler: str
    name: str
    capabilities: tuple[str, ...] = ()
    threads: int = 1
    memory: str = "auto"
    standby: bool = False
    security: Security = Security()
    host: str | None = None
    timeout: float = 10.0


def default_name() -> str:
    """A unique default name: the host name and the process id."""
    return f"{socket.gethostname()}-{os.getpid()}"


async def join(options: WorkerOptions, say: Callable[[str], None]) -> None:
    """Run a worker until a signal stops it, or until it is drained. `say` gets a line when it joins and leaves.

    Raises `PoolUnavailable` if the scheduler is unreachable, has other versions, or stops, and `ValueError` for an
    invalid capability or address."""
    resources = offered(options.capabilities)
    await check(options)
    nanny = Nanny(
        options.scheduler, name=options.name, nthreads=options.threads, resources=resources,
        memory_limit=options.memory, security=options.security, host=options.host, worker_class=LabWorker,
        standby=options.standby, dashboard=False,
    )  # fmt: skip
    await _start(nanny, options)
    async with nanny:
        can = f", with {', '.join(options.capabilities)}" if options.capabilities else ""
        nodes = counted(options.threads, "node")
        role = "on standby" if options.standby else f"runs {nodes} at once"
        say(f"worker {options.name} joined {options.scheduler}: {role}{can}")
        await _until_stopped(nanny, options, say)


async def _start(nanny: Nanny, options: WorkerOptions) -> None:
    """Start the worker's process. With Dask's `death_timeout`, a slow start would end in pages of tracebacks."""
    starting = asyncio.ensure_future(nanny.start())
    await asyncio.wait([starting], timeout=START_TIMEOUT)
    if not starting.done():
        logging.disable(logging.CRITICAL)  # Dask logs several tracebacks for a process that ends while it starts
        if nanny.pid is not None:
            os.kill(nanny.pid, signal.SIGKILL)
        text = f"worker {options.name} did not join {options.scheduler} within {START_TIMEOUT:g} s"
        raise PoolUnavailable(f"{text}; check the load of this machine, and the disk that has {sys.prefix}")
    if (error := starting.exception()) is not None:
        raise PoolUnavailable(f"worker {options.name} could not start: {error.__cause__ or error}") from error


async def _until_stopped(nanny: Any, options: WorkerOptions, say: Callable[[str], None]) -> None:
    """Waits for a stop signal and retires the worker, or reports that it has left the cluster by itself."""
    stop, loop = asyncio.Event(), asyncio.get_running_loop()
    with suppress(NotImplementedError):  # there are no signals on Windows
        for number in STOP_SIGNALS:
            loop.add_signal_handler(number, stop.set)
    ends = {asyncio.ensure_future(nanny.finished()), asyncio.ensure_future(stop.wait())}
    _, pending = await asyncio.wait(ends, return_when=asyncio.FIRST_COMPLETED)
    for end in pending:
        end.cancel()
    if stop.is_set():
        stop.clear()
        ends = {asyncio.ensure_future(_retire(nanny, options)), asyncio.ensure_future(stop.wait())}
        _, pending = await asyncio.wait(ends, return_when=asyncio.FIRST_COMPLETED)
        for end in pending:
            end.cancel()
        return
    with suppress(NotImplementedError):  # else they would be ignored while it waits for the scheduler
        for number in STOP_SIGNALS:
            loop.remove_signal_handler(number)
    say(f"worker {options.name} has left the cluster")
    await _ask(options, "identity", n_workers=0)  # raises if the worker ended because the scheduler is gone


async def _retire(nanny: Any, options: WorkerOptions) -> None:
    """Lets the worker's actions end, and moves results that only it has to other workers."""
    with suppress(OSError, TimeoutError):
        async with asyncio.timeout(RETIRE_TIMEOUT + options.timeout), _scheduler(options) as scheduler:
            await scheduler.retire_workers(workers=[nanny.worker_address], close_workers=True)


async def check(options: WorkerOptions) -> None:
    """Raise `PoolUnavailable` if the worker could not join, or would fail later."""
    theirs = (await _ask(options, "versions"))["packages"]
    ours = {"python": platform.python_version_tuple()[:2], **{name: version(name) for name in SAME}}
    found = {name: theirs.get(name) for name in SAME} | {"python": tuple(str(theirs["python"]).split(".")[:2])}
    for name, mine in ours.items():
        if found[name] != mine:
            here, there = (".".join(v) if isinstance(v, tuple) else v for v in (mine, found[name]))
            fix = f"`pip install {name}=={there}`" if name in SAME else f"a Python {there}"
            raise PoolUnavailable(
                f"the scheduler at {options.scheduler} has {name} {there}, but {sys.executable} has {here}, so they "
                f"may not be able to exchange code; use {fix} here, or {here} there"
            )
    rows = (await _ask(options, "identity", n_workers=-1))["workers"].values()
    if options.name in {str(row["name"]) for row in rows}:
        raise PoolUnavailable(f"there is already a worker named {options.name!r}; choose another --name")


async def _ask(options: WorkerOptions, handler: str, **arguments: Any) -> Any:
    """Call a handler of the scheduler. Raises `PoolUnavailable` if there is no valid answer."""
    try:
        async with asyncio.timeout(options.timeout), _scheduler(options) as scheduler:
            return await getattr(scheduler, handler)(**arguments)
    # MemoryError: the answer of a web server, read as a length
    except (OSError, TimeoutError, TypeError, MemoryError) as error:
        raise nobody_at(options.scheduler, error) from error


def _scheduler(options: WorkerOptions) -> Any:
    connection = options.security.get_connection_args("worker")
    return rpc(options.scheduler, connection_args=connection, timeout=options.timeout)


def nobody_at(address: str, error: BaseException, instead: str = "") -> PoolUnavailable:
    """The error for an address where no scheduler answers."""
    if isinstance(error, TypeError) and address.startswith("tls:"):  # Dask's error for missing certificates
        return PoolUnavailable(
            f"{address} uses TLS, which needs certificates; for a lab, pass a Client with its Security as pool, "
            "and for a worker, use --tls-ca-file, --tls-cert and --tls-key"
        )
    said = str(error) or type(error).__name__
    return PoolUnavailable(f"no Dask scheduler answers at {address} ({said}); start one with `dask scheduler`{instead}")
