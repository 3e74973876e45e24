"""The connection of a pool to a Dask scheduler. It knows nothing about runs.

When the scheduler is gone, the connection is reopened: the lab's own cluster is restarted, and any other scheduler is
tried again at the same address. All futures are lost with the connection.
"""

from __future__ import annotations

import asyncio
import secrets
import time
import warnings
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any

from hexdag_lab.blobs import FileBlobs
from hexdag_lab.core.base.errors import HexdagError, PoolUnavailable
from hexdag_lab.core.runs.attempt import AttemptId
from hexdag_lab.runtime.pools.local.cluster import OwnCluster, own_security
from hexdag_lab.runtime.thread import cancelled, started
from hexdag_lab.worker.dask import connect as dask_connect
from hexdag_lab.worker.dask import internals, scaling
from hexdag_lab.worker.dask.board import Board, MemoryKill, begun, trail_of
from hexdag_lab.worker.dask.internals import PreferredHosts
from hexdag_lab.worker.dask.short_history import CLIENT, ShortHistory
from hexdag_lab.worker.dask.tasks import probe

from . import packages

CONNECT_TIMEOUT = 3.5  #: seconds to wait for a running scheduler; with imports, users get an error within 5 s
BOOT_TIMEOUT = 60.0  #: seconds for the lab's own cluster to start
BOOT_ATTEMPTS = (
    3  #: starts of the lab's own cluster if its scheduler exits early, for example because its port was taken
)
ANSWER_TIMEOUT = 10.0  #: seconds for a scheduler to answer
FLUSH_TURNS = 5  #: turns of the event loop until Dask's client has sent its messages

Heard = Callable[[tuple[float, Any]], None]
SchedulerRow = Mapping[str, Any]


class DaskConnection:
    """Connects to the scheduler of an `OwnCluster`, at an address, or of a `distributed.Client`."""

    def __init__(self, cluster: Any, blobs: str | None) -> None:
        self._own = cluster if isinstance(cluster, OwnCluster) else None
        self._security = getattr(cluster, "security", None)
        scheduler = getattr(cluster, "scheduler", None)
        self.address = cluster if isinstance(cluster, str) else getattr(scheduler, "address", "")
        self._client: Any = None
        self._stream: Any = None  # the client's own connection
        self._probed: set[str] = set()
        self._probes: set[asyncio.Task[None]] = set()  # of workers that have not answered yet
        self._warned: set[str] = set()
        self._sends_ahead = True
        self._scales = False
        self.blobs = blobs  #: None unless all workers can reach them

    async def open(self, topics: Mapping[str, Heard]) -> None:
        """Start or reach the scheduler, and subscribe to its events by topic. Raises `PoolUnavailable`."""
        self._topics = topics
        if self._own is None:
            await self._connect(CONNECT_TIMEOUT)
            await self._check_scheduler()
            return await self._add_plugins()
        for boot in range(1, BOOT_ATTEMPTS + 1):
            try:
                return await self._boot(self._own)
            except PoolUnavailable:
                retry = boot < BOOT_ATTEMPTS and not self._own.scheduler_alive
                await asyncio.to_thread(self._own.stop)
                if not retry:
                    raise
        return None

    async def _check_scheduler(self) -> None:
        problem = ""
        with suppress(OSError):  # it is slow, or gone; later calls find out which
            async with asyncio.timeout(ANSWER_TIMEOUT):
                problem = await packages.scheduler_problem(self._client)
        if problem:
            await self._disconnect(2)
            raise PoolUnavailable(f"{problem}; install hexdag-lab there too, and restart it")

    async def _add_plugins(self) -> None:
        """Tasks prefer hosts only if the scheduler can drop that preference when the hosts are gone."""
        self._sends_ahead = await self._add_plugin(PreferredHosts())
        self._scales = await self._add_plugin(scaling.Scaling())

    async def _add_plugin(self, plugin: PreferredHosts | scaling.Scaling) -> bool:
        with suppress(Exception):  # the scheduler is slow, or has a release without the plugin
            async with asyncio.timeout(ANSWER_TIMEOUT):
                await self._client.register_plugin(plugin)
            return True
        return False

    async def _boot(self, own: OwnCluster) -> None:
        try:
            async with asyncio.timeout(BOOT_TIMEOUT):
                await asyncio.to_thread(own.start, own.stops)
        except OSError as error:  # TimeoutError is one
            raise self._unavailable(error) from error
        self.address = own.address
        self._security = own_security(own.certificate)
        await self._connect(BOOT_TIMEOUT)

    async def reopen(self) -> None:
        """Drop the old connection, and open a new one."""
        await self._disconnect(0)
        if self._own is not None:
            await asyncio.to_thread(self._own.stop)
        await self.open(self._topics)

    async def close(self) -> None:
        """Disconnect; stop the cluster only if it is the lab's own."""
        await self._disconnect(2)
        if self._own is not None:
            await asyncio.to_thread(self._own.stop)

    async def _connect(self, timeout: float) -> None:
        """Connects a Dask client within `timeout` seconds, and subscribes it to our topics."""
        from distributed import Client

        client = Client(
            self.address, asynchronous=True, timeout=timeout, security=self._security, name=CLIENT,
            set_as_default=False,  # the user's own Dask code keeps its default client
        )  # fmt: skip
        connecting, give_up = asyncio.ensure_future(client), time.monotonic() + timeout
        try:
            while not connecting.done():
                await asyncio.wait([connecting], timeout=0.2)
                if self._own is not None and not self._own.scheduler_alive:
                    raise OSError("the scheduler exited while it started")
                if (
                    time.monotonic() > give_up and not connecting.done()
                ):  # Dask's own wait for a handshake has no timeout
                    raise TimeoutError(f"no answer within {timeout:g} s")
            connecting.result()
        except BaseException as error:
            await cancelled([connecting])
            await client.close(timeout=0)
            if isinstance(
                error, Exception
            ):  # also MemoryError, if Dask misreads a web server's answer as a huge message
                raise self._unavailable(error) from error
            raise
        internals.hurry(client)
        if self.shared:
            internals.never_reconnect(client)
            with suppress(Exception):  # its scheduler may have an earlier release, and then only grows
                await asyncio.wait_for(client.register_plugin(ShortHistory()), timeout)
        self._client, self._stream, self._probed = client, client.scheduler_comm, set()
        for topic, heard in self._topics.items():
            client.subscribe_topic(topic, heard)

    def _unavailable(self, error: Exception) -> PoolUnavailable:
        if self._own is not None:
            return PoolUnavailable(
                f"the lab's own Dask cluster did not start: {error}; the end of its log:\n{self._own.log_tail()}"
            )
        return dask_connect.nobody_at(
            self.address, error, ", correct the address, or leave out --pool (pool=) to use this machine"
        )

    async def _disconnect(self, timeout: float) -> None:
        await cancelled(list(self._probes))
        client, self._client = self._client, None
        if client is None:
            return
        if client.status == "running":
            for (
                topic
            ) in self._topics:  # otherwise the scheduler logs an error, because it cannot tell this client of its end
                client.unsubscribe_topic(topic)
        await client.close(timeout=timeout)

    @property
    def shared(self) -> bool:
        """Whether the scheduler may have other users."""
        return self._own is None

    @property
    def alive(self) -> bool:
        """Whether the connection still has its scheduler and futures. A client that has connected again by itself has
        lost all futures, and hears no events."""
        if self._own is not None and not self._own.scheduler_alive:
            return False
        client = self._client
        return client is not None and client.status == "running" and client.scheduler_comm is self._stream

    @property
    def folder(self) -> Path | None:
        """The folder of the lab's own cluster."""
        return None if self._own is None else self._own.folder

    @property
    def private_folder(self) -> Path | None:
        """The folder of the lab's own cluster, if each of its workers runs one attempt at a time."""
        return self._own.folder if self._own is not None and self._own.threads == 1 else None

    def kill_workers(self) -> None:
        """Kill the workers of the lab's own cluster after its scheduler has died, because they can no longer report."""
        if self._own is not None:
            self._own.kill_workers()

    def echo(self) -> None:
        """Print the output of nodes on the lab's own cluster. On other clusters, it goes to the logs of the workers."""
        if self._own is not None:
            self._own.echo()

    def begun(self, topic: str, address: str) -> dict[AttemptId, str]:
        """The attempts that a dead worker of the lab's own cluster had started, with its name. Unknown for other
        workers."""
        folder = None if self._own is None else self._own.folder
        return {} if folder is None else begun(trail_of(folder, topic, address))

    def memory_kill(self, address: str) -> MemoryKill | None:
        """What happened to a dead worker of the lab's own cluster, if it was killed for memory."""
        folder = None if self._own is None else self._own.folder
        kills = [] if folder is None else Board(folder).kills()
        return next((kill for kill in kills if kill.address == address), None)

    def share_libraries(self) -> None:
        """Let the workers of the lab's own cluster import the libraries that this program has."""
        if self._own is not None:
            self._own.share_libraries()

    async def end_if_frozen(self, worker: str) -> None:
        """Kill a silent worker of the lab's own cluster if its process is suspended."""
        if self._own is not None:
            await asyncio.to_thread(self._own.end_if_frozen, worker)

    async def dismiss(self, worker: str) -> None:
        """Do not restart a worker that was drained."""
        if self._own is not None:
            await asyncio.to_thread(self._own.dismiss, worker)

    async def revive(self) -> None:
        """Restart dead workers of the lab's own cluster."""
        if self._own is not None and self._own.short_of_workers:
            await asyncio.to_thread(self._own.revive)

    def get(
        self, graph: Mapping[str, Any], resources: Mapping[str, float] | None, places: Sequence[str] = (),
        order: Mapping[str, float] | None = None, ahead: Sequence[str] = (),
    ) -> dict[str, Any]:  # fmt: skip
        """Submit a graph, and return the futures of all its keys.

        places   addresses of the only workers that may run it; empty: any worker
        order    key -> place; the lowest starts first, among all graphs of the same minute
        ahead    hosts whose workers get ready tasks before they have a free slot
        """
        options: dict[str, Any] = {"resources": resources, "workers": list(places) or None}
        if ahead and self._sends_ahead and not (places or resources):  # `allow_other_workers` would ignore these
            # Dask queues similar tasks in the scheduler, but sends those with preferred workers at once.
            options |= {"workers": list(ahead), "allow_other_workers": True}
        return internals.submit(self._client, graph, order, options)

    async def flush(self) -> None:
        """Let the client send its messages before this event loop continues, because workers wait for them."""
        for _ in range(FLUSH_TURNS):
            await asyncio.sleep(0)

    async def publish(self, keys: list[str], value: Any) -> None:
        """Write into the scheduler's metadata. Raises `OSError` without a scheduler."""
        if self._client is None:
            raise ConnectionError("not connected to a scheduler")
        async with asyncio.timeout(ANSWER_TIMEOUT):
            await self._client.set_metadata(keys, value)

    async def look(self) -> Mapping[str, SchedulerRow]:
        """The scheduler's information about its current workers, by address."""
        async with asyncio.timeout(ANSWER_TIMEOUT):
            identity = await self._client.scheduler.identity(n_workers=-1)
        workers: Mapping[str, SchedulerRow] = identity["workers"]
        if new := [address for address in workers if address not in self._probed]:
            await self._probe(new)
        return workers

    async def on_workers(
        self, function: Callable[..., Any], addresses: list[str] | None, timeout: float | None = None
    ) -> dict[str, Any]:
        """Run a function on some workers, or on all. Returns the results by address, without workers that failed."""
        async with asyncio.timeout(timeout or ANSWER_TIMEOUT):  # a suspended worker does not answer
            said = await self._client.run(function, workers=addresses, on_error="return")
        return {address: value for address, value in said.items() if not isinstance(value, BaseException)}

    async def differences(self, address: str, needed: Sequence[str]) -> str:
        """How a worker's versions differ from ours, also of the `needed` packages; empty if it does not answer."""
        with suppress(OSError):
            async with asyncio.timeout(ANSWER_TIMEOUT):
                return await packages.worker_differences(self._client, address, needed)
        return ""

    async def want_workers(self, count: int) -> bool:
        """Tell the scheduler how many workers the queues could keep busy. Returns whether its cluster adapts."""
        if self._scales:
            with suppress(OSError):  # it is told again in a moment
                async with asyncio.timeout(ANSWER_TIMEOUT):
                    return bool(await self._client.scheduler.hexdag_want_workers(client=self._client.id, count=count))
        return False

    async def retire(self, address: str) -> bool:
        """Copy a worker's results to other workers, and stop it. Returns False if no other worker can take them."""
        return bool(await self._client.retire_workers([address], close_workers=True))

    async def _probe(self, addresses: list[str]) -> None:
        """Check new workers. The check of one that is silent continues in the background."""
        self._probed |= set(addresses)
        if self._own is not None and (self.blobs is None or self.blobs.startswith("file:")):
            return
        ours = ""
        if self.blobs is not None:
            try:
                ours = await asyncio.to_thread(FileBlobs(self.blobs).put, secrets.token_bytes(16))
            except HexdagError:
                self.blobs = None
        probes = [started(self._probe_worker(address, ours), self._probes) for address in addresses]
        await asyncio.wait(probes, timeout=ANSWER_TIMEOUT)

    async def _probe_worker(self, address: str, ours: str) -> None:
        """Warn of other versions, and check that the worker can read the blob `ours` and write one. If any worker
        cannot, workers fetch blobs from the lab, and results stay in their memory."""
        with suppress(OSError):  # the worker or the scheduler is gone
            other = await packages.worker_differences(self._client, address) if self.shared else ""
            if other and other not in self._warned:
                self._warned.add(other)
                text = f"the worker at {address} has different packages from the lab ({other}); {packages.FIX}"
                warnings.warn_explicit(
                    text, UserWarning, f"pool {self.address}", 0
                )  # no line of the user's is its place
            if (url := self.blobs) is None:
                return
            said = await self._client.run(partial(probe, url, ours), workers=[address], on_error="ignore")
            with suppress(HexdagError):
                if address not in said or await asyncio.to_thread(FileBlobs(url).has, said[address]):
                    return
            self.blobs = None
