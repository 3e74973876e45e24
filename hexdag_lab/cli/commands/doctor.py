"""`hexdag-lab doctor`: checks whether this machine can run a lab. One line for each check, with a fix if it fails.

It changes nothing: it creates no lab, does not become the leader, and starts no workers.
"""

from __future__ import annotations

import argparse
import asyncio
import platform
import shutil
import socket
import sys
from collections.abc import Container, Iterator
from contextlib import suppress
from importlib import metadata
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from hexdag_lab.cli.parser import Commands, screen
from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.wording import counted, listed, size
from hexdag_lab.core.machine.queues.troubles import NO_LEADER
from hexdag_lab.lab.run_index import GOING_ON, run_rows
from hexdag_lab.ports import Store
from hexdag_lab.runtime.journal import missing_blobs, store_schema
from hexdag_lab.runtime.journal.journal import Damaged
from hexdag_lab.runtime.journal.run_list import listed_runs
from hexdag_lab.runtime.pools.dask import packages
from hexdag_lab.runtime.stores import open_store, store_of, where
from hexdag_lab.runtime.stores.sqlite_file import NETWORK_FIX, network_problem
from hexdag_lab.worker.sandbox.confine import obstacle

if TYPE_CHECKING:
    from distributed import Client

PACKAGE = "hexdag-lab"
MIN_FREE = 2**30  #: bytes that should be free on the disk of a local store
TIMEOUT = 5.0  #: seconds for a scheduler to accept a connection
ANSWER_TIMEOUT = 10.0  #: seconds for it or a worker to answer a question
NOT_IN_LIGHT = ("jupyterlab", "matplotlib", "scipy")


class CheckResult(NamedTuple):
    """The result of one check. `fix` is what to do; "" if the check passed."""

    what: str
    found: str
    fix: str = ""
    details: tuple[str, ...] = ()  # printed below the table, where hashes are not wrapped
    is_warning: bool = False  # the machine is fine, so the exit code stays 0


def add(commands: Commands) -> None:
    """Add it to the parser."""
    doctor = commands.add("doctor", _doctor, "check whether this machine can run a lab, and suggest fixes")
    doctor.add_argument(
        "--pool", default=None, metavar="ADDRESS", help="also compare the versions of this scheduler's workers"
    )
    doctor.add_argument("--port", type=int, default=5006, help="the port for the dashboard; default: %(default)s")


def _doctor(options: argparse.Namespace) -> int:
    from rich.table import Column, Table
    from rich.text import Text

    table, problems = Table.grid("", "", Column(overflow="fold"), padding=(0, 2)), 0  # never cut a path
    results = list(findings(options.store, options.pool, options.port))
    for what, found, fix, _, is_warning in results:
        if is_warning:
            table.add_row(Text("warning", "yellow"), what, Text(found))
            continue
        table.add_row(Text("error", "bold red") if fix else Text("ok", "green"), what, Text(found))
        if fix:
            problems += 1
            table.add_row("", "", Text(f"fix: {fix}", "bold"))
    count = f"{counted(problems, 'problem')} found"
    console = screen()
    console.print(table, highlight=False)
    for result in results:
        for line in result.details:
            console.print(Text(line), soft_wrap=True)
    summary = count if problems else "no problems found"
    if warnings := sum(result.is_warning for result in results):
        summary = f"{counted(problems, 'error')} and {counted(warnings, 'warning')} found"
    console.print(summary, highlight=False)
    return 1 if problems else 0


def findings(store: str, pool: str | None, port: int) -> Iterator[CheckResult]:
    """The results of all checks, in order."""
    yield _python()
    yield from _packages()
    yield _widgets()
    yield _side_bar()
    yield _sandbox()
    yield _loopback(port)
    yield from _stored(store)
    if pool is not None:
        yield from asyncio.run(_workers(pool))


def _python() -> CheckResult:
    from packaging.specifiers import SpecifierSet

    wanted, here = metadata.metadata(PACKAGE)["Requires-Python"], platform.python_version()
    if SpecifierSet(wanted).contains(here, prereleases=True):
        return CheckResult("Python", f"{here}, {sys.executable}")
    return CheckResult("Python", f"{here}, but it has to be {wanted}", f"create an environment with Python {wanted}")


def _packages() -> Iterator[CheckResult]:
    """The required packages, and each extra. A missing extra is not a problem."""
    lacking = list(_lacking(""))
    fix = f"in a clone, run {sys.executable} -m pip install ." if lacking else ""
    if sorted(lacking) == [f"{name} is not installed" for name in NOT_IN_LIGHT]:
        text = f"a light installation, without {listed(NOT_IN_LIGHT)}. For all of them, {fix}"
        yield CheckResult("packages", text, is_warning=True)
    else:
        yield CheckResult("packages", "; ".join(lacking) or "all requirements are met", fix)
    for extra in metadata.metadata(PACKAGE).get_all("Provides-Extra") or ():
        if extra != "dev":
            text = f"not installed; in a clone, run pip install '.[{extra}]'"
            yield CheckResult(f"extra {extra}", text if list(_lacking(extra)) else "installed")


def _lacking(extra: str) -> Iterator[str]:
    """The unmet requirements of an extra; with "", those of the package itself."""
    from packaging.requirements import Requirement

    for requirement in map(Requirement, metadata.requires(PACKAGE) or ()):
        marker = requirement.marker
        wanted = marker is None or marker.evaluate({"extra": extra})
        if not wanted or (extra and (marker is None or marker.evaluate({"extra": ""}))):
            continue
        try:
            version = metadata.version(requirement.name)
        except metadata.PackageNotFoundError:
            yield f"{requirement.name} is not installed"
            continue
        if not requirement.specifier.contains(version, prereleases=True):
            yield f"{requirement.name} is {version}, but it has to be {requirement.specifier}"


def _widgets() -> CheckResult:
    """Whether JupyterLab finds the extensions that display widgets."""
    wanted = {"@jupyter-widgets/jupyterlab-manager": "jupyterlab_widgets", "anywidget": "anywidget"}
    lacking = [pip for name, pip in wanted.items() if not _has_extension(name)]
    if not lacking:
        return CheckResult("widgets", "their extensions for JupyterLab are installed")
    text = f"JupyterLab cannot find the extension of {' and '.join(lacking)}, so graphs in cells are static pictures"
    command = f"{sys.executable} -m pip install --force-reinstall {' '.join(lacking)}"
    return CheckResult("widgets", text, f"{command}, in the environment that JupyterLab runs in")


def _side_bar() -> CheckResult:
    """Report whether JupyterLab has the side bar. A lab works without it, so its lack is not a problem."""
    if _has_extension("hexdag-lab") and _has_server_extension():
        return CheckResult("side bar", "JupyterLab has it")
    command = f"{sys.executable} -m pip install ./extensions/jupyterlab"
    return CheckResult("side bar", f"missing in JupyterLab (optional); to add it, run in a clone: {command}")


def _has_server_extension() -> bool:
    """Whether the JupyterLab extension's server part is installed. The package itself brings only the browser's."""
    from jupyter_core.paths import jupyter_config_path

    setting = "jupyter_server_config.d/hexdag_jupyterlab.json"
    return any(Path(place, setting).is_file() for place in jupyter_config_path())


def _has_extension(name: str) -> bool:
    from jupyter_core.paths import jupyter_path

    return any(Path(place, name).is_dir() for place in jupyter_path("labextensions"))


def _sandbox() -> CheckResult:
    """Report whether this machine can run a sandbox. Only agents' code needs one, so its lack is not a problem."""
    if why := obstacle():
        return CheckResult("sandbox", f"not available for answers with code or for studies: {why}")
    return CheckResult("sandbox", "available for answers with code and for studies")


def _loopback(port: int) -> CheckResult:
    try:
        with socket.create_server(("127.0.0.1", 0)):
            pass
    except OSError as error:
        text = f"cannot listen on 127.0.0.1 ({error.strerror})"
        return CheckResult("loopback", text, "allow it in this container; workers, dashboard and notebooks need it")
    try:
        with socket.create_server(("127.0.0.1", port)):
            return CheckResult("ports", f"port {port} for the dashboard is free")
    except OSError as error:
        text = f"port {port} for the dashboard is not available ({error.strerror})"
        return CheckResult("ports", text, "use a free port with hexdag-lab serve --port 0")


def _stored(url: str) -> Iterator[CheckResult]:
    """The store, its disk, its key and its blobs."""
    try:
        store = store_of(url)
    except (HexdagError, ValueError) as error:
        yield CheckResult("store", str(error), "use another --store, or install the packages for this one")
        return
    folder = Path(".hexdag").absolute()
    if url.startswith("sqlite:///"):
        file = Path(url.removeprefix("sqlite:///"))
        folder = file.absolute().parent
        yield _disk(folder)
        if problem := network_problem(file):
            yield CheckResult("disk", problem, NETWORK_FIX)
        if not file.exists():
            yield CheckResult("store", f"there is no lab in {url} yet; the first run creates it")
            return
    yield (opened := asyncio.run(_opened(store, where(url))))
    yield (key := _key(folder / "key"))
    damaged: dict[str, CheckResult] = {}
    if not opened.fix and not key.fix:  # reading the key would change its mode
        yield from asyncio.run(_blobs(url))
        damaged = asyncio.run(_damaged_journals(url))
    yield from damaged.values()
    if not opened.fix:
        yield from asyncio.run(_queues_without_leader(url, damaged))


async def _damaged_journals(url: str) -> dict[str, CheckResult]:
    """A result for each run whose journal cannot be read to its end."""
    from hexdag_lab.lab.admin.storage_admin import storage_of

    results = {}
    with suppress(HexdagError, OSError, ValueError):  # the check of the blobs reports these
        async with storage_of(url) as storage:
            for run in await listed_runs(storage.store):
                try:
                    await storage.journal.state(run)
                except Damaged as damaged:
                    results[run] = CheckResult("journal", damaged.problem, f"hexdag-lab repair {run}")
                except HexdagError:
                    continue
    return results


async def _queues_without_leader(url: str, damaged: Container[str]) -> list[CheckResult]:
    try:
        async with open_store(url) as store:
            rows = await run_rows(store, None)
    except (HexdagError, OSError, ValueError) as error:
        return [CheckResult("queues", f"not checked: {error}", is_warning=True)]
    idle = (row.id for row in rows if row.cases is not None and row.status in GOING_ON and not row.led)
    return [
        CheckResult("queues", f"queue {id_} has {NO_LEADER}", is_warning=True) for id_ in idle if id_ not in damaged
    ]


def _disk(directory: Path) -> CheckResult:
    while not directory.exists():
        directory = directory.parent
    free = shutil.disk_usage(directory).free
    fix = "" if free >= MIN_FREE else "free some space, or use another --store"
    return CheckResult("disk", f"{size(free)} free in {directory}", fix)


async def _opened(store: Store, name: str) -> CheckResult:
    try:
        await store.open()
        try:
            leader = await store.holder(store_schema.LEADER)
        finally:
            await store.close()
    except (HexdagError, OSError) as error:
        return CheckResult("store", f"{name}: {error}", "start its server or correct the address; no runs are lost")
    led = f"led by {leader}" if leader else "no process leads it now"
    return CheckResult("store", f"{name}, {led}; saved data survives {store.durability.words}")


async def _blobs(url: str) -> list[CheckResult]:
    """One result for each run that lacks blobs, or a single one if there is no such run."""
    from hexdag_lab.lab.admin.storage_admin import storage_of

    problems = []
    try:
        async with storage_of(url) as storage:
            if storage.unknown_place:
                return [CheckResult("blobs", f"not checked: {storage.unknown_place}")]
            for run in await listed_runs(storage.store):
                try:
                    missing = missing_blobs.missing_blobs(await storage.journal.rows(run), storage.blobs)
                except HexdagError as error:
                    problems.append(CheckResult("blobs", f"run {run}: {error}", "restore it from a copy"))
                    continue
                if missing:
                    text = f"run {run} lacks {len(missing)} of its blobs in {storage.blobs!r}"
                    fix = f"{missing_blobs.FIX}; hexdag-lab audit {run} lists all"
                    lines = tuple(f"run {run}: {blob} is missing" for blob in missing[: missing_blobs.SHOWN])
                    problems.append(CheckResult("blobs", text, fix, lines))
            return problems or [CheckResult("blobs", f"{storage.blobs!r} has everything that the runs need")]
    except (HexdagError, OSError, ValueError) as error:
        return [CheckResult("blobs", str(error), "check access to the store and its blobs")]


def _key(file: Path) -> CheckResult:
    """Check that only the owner can read the key, because it can sign for the whole lab."""
    if not file.exists():
        return CheckResult("key", f"there is none in {file.parent} yet; the first lab creates it")
    mode = file.stat().st_mode & 0o777
    if mode & 0o077:
        return CheckResult("key", f"{file} is readable by other users (mode {mode:04o})", f"chmod 600 {file}")
    return CheckResult("key", f"{file}, readable by its owner only")


async def _workers(address: str) -> list[CheckResult]:
    """Whether the scheduler answers and has this package, and how its workers' versions differ from ours."""
    from distributed import Client

    try:
        async with (
            asyncio.timeout(TIMEOUT + 3 * ANSWER_TIMEOUT),
            Client(address, asynchronous=True, timeout=TIMEOUT, set_as_default=False) as client,
        ):
            problem = await packages.scheduler_problem(client)
            workers = (await client.scheduler.identity(n_workers=-1))["workers"]
            found = await asyncio.gather(*(_worker(client, worker) for worker in sorted(workers)))
    except (OSError, ValueError) as error:
        text = f"no Dask scheduler answers at {address} ({str(error) or 'timed out'})"
        return [CheckResult("workers", text, "start one with `dask scheduler`, or correct the address")]
    lacks = [CheckResult("scheduler", problem, f"install {PACKAGE} there too, and restart it")] if problem else []
    return lacks + (found or [CheckResult("workers", f"{address} has none", f"start one with `dask worker {address}`")])


async def _worker(client: Client, address: str) -> CheckResult:
    try:
        async with asyncio.timeout(ANSWER_TIMEOUT):
            other = await packages.worker_differences(client, address)
    except OSError:
        return CheckResult(
            "workers", f"{address} does not answer", "try again if a node is keeping it busy; otherwise restart it"
        )
    if other:
        return CheckResult("workers", f"{address}: {other}", packages.FIX)
    return CheckResult("workers", f"{address} has the same versions as this process")
