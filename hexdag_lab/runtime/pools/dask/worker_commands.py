"""Commands to workers beside their tasks: continue or stop at a safe point, and do not start certain attempts.

Commands are sent in the background, so a worker that does not answer delays no other one.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable, Coroutine, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import Any

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.serial import dumps
from hexdag_lab.core.base.wording import first_few
from hexdag_lab.core.dag.cells import CELLS, has_regions
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.code.packages import not_installed
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine.effects import Answer
from hexdag_lab.core.runs.attempt import AttemptId
from hexdag_lab.core.runs.worker import WORKER_MEMORY
from hexdag_lab.runtime.thread import started
from hexdag_lab.worker.dask import lab_worker
from hexdag_lab.worker.dask.tasks import hear_answers, held_keys, remove_fetched, unwritten, version_keys, withdraw
from hexdag_lab.worker.dask.unstarted import hold, take_back
from hexdag_lab.worker.safepoint import LeaderAnswer
from hexdag_lab.worker.sandbox import confine
from hexdag_lab.worker.versions import OVER

from .connection import DaskConnection
from .line_server import LineServer
from .packages import FIX, distributions_of
from .worker_table import WorkerTable

POLL_INTERVAL = 0.05  #: seconds between two checks whether a drained worker has stopped
MAX_NAMES = 5  #: of workers in one sentence
CLOSE_TIMEOUT = 2.0  #: seconds that a silent worker may delay the closing of a lab
_log = logging.getLogger(__name__)


class WorkerCommands:
    """Sends the commands of one lab, which its topic identifies."""

    def __init__(self, connection: DaskConnection, table: WorkerTable, topic: str, line: LineServer) -> None:
        self._connection, self._table, self._topic, self._line = connection, table, topic, line
        self._answers: dict[str, list[tuple[str, str, int, int, LeaderAnswer]]] = {}  # worker -> answers to send next
        self._answering: set[str] = set()
        self.obstacles: dict[str, str] = {}  #: by address: why a worker has no sandbox; empty if it has one
        self.under_way: set[asyncio.Task[Any]] = set()  #: commands that are being sent

    def answer(self, run: str, answer: Answer) -> None:
        """Tell an attempt whether to continue from its safe point. It asks again if the answer is lost."""
        if self._line.reply(run, answer):
            return
        said = (run, answer.node, answer.fence, answer.number, answer.content)
        self._answers.setdefault(answer.worker, []).append(said)
        if answer.worker not in self._answering:  # otherwise the next message to that worker includes it
            self._answering.add(answer.worker)
            self.begin(self._answer(answer.worker))

    async def _answer(self, worker: str) -> None:
        try:
            while said := self._answers.pop(worker, None):
                if address := self._table.address(worker):
                    await self._tell(partial(hear_answers, self._topic, said, self._line.address), [address])
        finally:
            self._answering.discard(worker)

    async def take_back(self, attempts: list[AttemptId], addresses: list[str] | None = None) -> list[AttemptId]:
        """Cancel attempts in bundles that have not started, on some workers or on all. Returns the cancelled ones."""
        said = await self._tell(partial(take_back, attempts), addresses)
        return [tuple(attempt) for waiting in said.values() for attempt in waiting]

    async def withdraw(self, attempts: list[AttemptId]) -> None:
        """Cancel attempts in bundles, and stop those that have started."""
        await self._tell(partial(withdraw, self._topic, attempts))

    async def hold(self, attempts: list[AttemptId]) -> None:
        """Stop queued attempts from starting, on current and future workers; running ones continue."""
        with suppress(OSError):  # without a scheduler, nothing starts
            await self._connection.publish(held_keys(self._topic), attempts)
        await self._tell(partial(hold, self._topic, attempts))

    async def unwritten(self) -> int:
        """The number of large results that workers have not written to the blob store yet."""
        return sum((await self._tell(partial(unwritten, self._topic))).values())

    async def lacking(self, packages: Sequence[str]) -> list[str] | None:
        """The packages that no worker can import; None if no worker answers."""
        said = (await self._tell(partial(not_installed, packages))).values()
        return [name for name in packages if all(name in lacks for lacks in said)] if said else None

    async def other_versions(self, modules: Sequence[str]) -> str:
        """Name the workers that have other versions of some modules, with the fix; empty if there is none."""
        needed = await asyncio.to_thread(distributions_of, modules)
        workers = self._table.workers
        answers = await asyncio.gather(*(self._connection.differences(address, needed) for address in workers))
        alike: dict[str, list[str]] = {}
        for worker, difference in zip(workers.values(), answers, strict=True):
            if difference:
                alike.setdefault(difference, []).append(worker.id)
        if not alike:
            return ""
        groups = [f"worker {first_few(sorted(names), MAX_NAMES)} ({text})" for text, names in alike.items()]
        return f"Other library versions may fail or score differently on {' and on '.join(groups)}; {FIX}."

    async def remove_fetched(self) -> None:
        """Have the workers remove their copies of the lab's blobs. Raises `OSError` if one does not answer."""
        await self._connection.on_workers(partial(remove_fetched, self._topic), None, CLOSE_TIMEOUT)

    async def cannot_confine(self) -> str | None:
        """Why a worker cannot confine code; empty if all can, and None if no worker answers."""
        said = await self._tell(confine.obstacle)
        return next((f"on the worker at {at}, {why}" for at, why in sorted(said.items()) if why), "") if said else None

    async def ask_for_sandboxes(self) -> None:
        """Add the workers that have joined since to `obstacles`."""
        addresses = [address for address in self._table.workers if address not in self.obstacles]
        # The check starts a process, which must not stop a worker's heartbeats. Each worker is asked on its own, so
        # that the answers of the others count if one is too slow.
        check = partial(asyncio.to_thread, confine.obstacle)
        for answer in await asyncio.gather(*(self._tell(check, [address]) for address in addresses)):
            self.obstacles |= answer

    async def drain(self, worker: str, look: Callable[[], Awaitable[None]]) -> None:
        """Stop a worker after its running tasks. `look` updates the worker table. Raises `Refused`."""
        if not (address := self._table.address(worker)):
            names = ", ".join(sorted(row.id for row in self._table.workers.values())) or "none"
            raise Refused(f"there is no worker {worker!r}", rule="unknown-worker", fix=f"the workers are: {names}")
        try:
            await self._connection.on_workers(lab_worker.pause, [address])
        except TimeoutError as error:
            text = f"worker {worker} does not answer, so it cannot be drained"
            raise Refused(text, rule="silent-worker", fix="end its process; its nodes will run elsewhere") from error
        self._table.leaving(worker, "it is being drained")
        while True:
            with suppress(TimeoutError):  # a node may keep Python's lock for long
                if not (await self._connection.on_workers(lab_worker.executing, [address])).get(address):
                    break
            await asyncio.sleep(POLL_INTERVAL)
        if not await self._connection.retire(address) and self._table.address(worker):
            text = f"worker {worker} stays paused, because no other worker can take its results"
            raise Refused(text, rule="last-worker", fix="start another worker, and drain this one again")
        await self._connection.dismiss(worker)
        while self._table.address(worker) == address:  # the scheduler may notice its end a little later
            await look()

    def begin(self, telling: Coroutine[Any, Any, Any]) -> None:
        """Send a command in the background."""
        started(telling, self.under_way)

    async def _tell(self, what: Callable[[], Any], addresses: list[str] | None = None) -> dict[str, Any]:
        """Run a function on some workers, or on all. Returns the results by address; empty if a worker does not
        answer."""
        try:
            return await self._connection.on_workers(what, addresses)
        except (OSError, TimeoutError) as error:
            _log.info("workers do not answer a command: %s", error)
            return {}


# -- Sends versions of a run's graph to workers on request.
# Most nodes never look at their graph. So a version is serialized and sent only when a worker asks for it, and the
# nodes of a large graph can start without waiting for that.


class GraphVersions:
    """The versions of one lab, which its topic identifies. They are sent through the scheduler's metadata."""

    def __init__(self, topic: str, connection: DaskConnection) -> None:
        self._topic, self._connection = topic, connection
        self._changes: dict[str, dict[int, Dag | Changeset]] = {}
        self._sent: dict[str, set[int]] = {}
        self._lock = asyncio.Lock()  # when several workers ask at once, a large graph is serialized only once

    @property
    def runs(self) -> set[str]:
        """The runs that have not ended."""
        return set(self._changes)

    def is_of_file(self, run: str) -> bool:
        """Whether a run is the one of a notebook or script that `improve` has made."""
        return any(has_regions(dag.nodes.get(CELLS)) for dag in self._graphs(run))

    def worker_memory(self, run: str) -> int:
        """The bytes that a worker needs for the run of a file; 0 for any other run."""
        for dag in self._graphs(run):
            if WORKER_MEMORY in dag.nodes and has_regions(dag.nodes.get(CELLS)):
                return int(dag.nodes[WORKER_MEMORY].params["needed"])
        return 0

    def _graphs(self, run: str) -> list[Dag]:
        """The first version of a run, or nothing if the run has ended."""
        first = self._changes.get(run, {}).get(1)
        return [first] if isinstance(first, Dag) else []

    def add(self, run: str, version: int, change: Dag | Changeset) -> None:
        """Make a version available to workers."""
        self._changes.setdefault(run, {})[version] = change

    async def show(self, run: str, version: int) -> None:
        """Send a version, preceded by the changesets that it builds on; or a notice that the run is over."""
        async with self._lock:
            changes, sent = self._changes.get(run, {}), self._sent.setdefault(run, set())
            with suppress(OSError):  # the worker will ask again
                for number in sorted(_chain_to(version, changes) - sent):
                    data = await asyncio.to_thread(dumps, changes[number])
                    if run not in self._changes:  # the run has ended meanwhile, so nobody would remove this data
                        return
                    await self._send(run, number, data)
                    sent.add(number)
                if version not in changes:
                    await self._send(run, version, OVER)
            if run not in self._changes:
                self._sent.pop(run, None)

    async def _send(self, run: str, version: int, data: bytes) -> None:
        await self._connection.publish(version_keys(self._topic, run, version), data)

    def end(self, run: str) -> None:
        """Forget the versions of a run that is over."""
        self._changes.pop(run, None)
        self._sent.pop(run, None)

    def clear(self) -> None:
        """Forgets which versions were sent, after the scheduler is gone."""
        self._sent.clear()


def _chain_to(version: int, changes: Mapping[int, Dag | Changeset]) -> set[int]:
    """Return a version and the changesets before it. The worker often has the whole graph that they begin with."""
    if version not in changes:
        return set()
    first = version
    while isinstance(changes[first], Changeset) and isinstance(changes.get(first - 1), Changeset):
        first -= 1
    return set(range(first, version + 1))
