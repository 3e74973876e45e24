"""`SharedSurroundings`: shares the surroundings of this process with the workers of its runs, and shows their notices.

A run belongs to the process that started it. A process that attaches it takes it over only when that one has closed
its lab or ended. So a second notebook that watches, votes or proposes does not move the nodes to its own folder.
"""

from __future__ import annotations

import asyncio
import logging
import threading
import time
import warnings
from collections import deque
from collections.abc import Callable, Coroutine, Iterable
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Any, Protocol, TypeVar

from hexdag_lab.core.base.errors import HexdagError, StoreUnavailable
from hexdag_lab.core.machine.questions.questions import awaited_servers
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.surroundings import EngineSocket, RunNotice, Surroundings
from hexdag_lab.lab.kernel import current_shell
from hexdag_lab.ports import CommitRefused, Store
from hexdag_lab.runtime.artifacts.stored_surroundings import Holder, holder_of, notices_for
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.runtime.journal.hmac_key import HmacKey
from hexdag_lab.runtime.stores import owner_id
from hexdag_lab.worker.services import own_engine_socket
from hexdag_lab.worker.surroundings.context_models import context_notices
from hexdag_lab.worker.surroundings.process import here
from hexdag_lab.worker.surroundings.settings import remember_main_thread
lazy from hexdag_lab.worker.databases.given_engines import given_engines
lazy from hexdag_lab.worker.databases.server import QueryRoute

from .client import LabClient
from .held_runs import HeldRuns
from .storage import DiskNotice

T = TypeVar("T")

POLL_INTERVAL = 0.5  #: seconds between two looks for notices of the runs that have moved on
START_TIMEOUT = 2.0  #: seconds to wait for another process that is starting a run with the same id
_log = logging.getLogger(__name__)


class InStore(Protocol):
    """The type of `Connection.in_store`."""

    def __call__(self, work: Callable[[Store], Coroutine[Any, Any, T]]) -> T: ...


class SharedSurroundings:
    """The holder's side of `artifacts.surroundings`. `client` returns the lab's current client."""

    def __init__(self, in_store: InStore, client: Callable[[], LabClient], hmac_key: HmacKey, held: HeldRuns) -> None:
        self._in_store, self._client, self._hmac_key, self._held = in_store, client, hmac_key, held
        self._disk = DiskNotice()
        self._process = owner_id()
        self._runs: set[str] = set()  # started or attached here
        self._heard: set[str] = set()
        self._pending: deque[tuple[str, RunNotice]] = deque()
        self._showing = threading.RLock()
        self._events = getattr(current_shell(), "events", None)
        if self._events is not None:
            self._events.register("post_run_cell", self._cell_ended)

    def start(self, run: str) -> None:
        """Share the current surroundings with a run that is about to start."""
        give_up = time.monotonic() + START_TIMEOUT
        while not self.hold(run, take_over=time.monotonic() > give_up):
            if self._in_store(lambda store: store.get(store_schema.summary(run))) is not None:
                self._runs.discard(run)
                return  # the start is going to be refused
            time.sleep(0.01)

    def hold(self, run: str, *, take_over: bool = False) -> bool:
        """Share the current surroundings with a run, unless another live process holds it. Returns whether it did."""
        self._runs.add(run)
        wanted = replace(here(), engine_sockets=self._own_sockets(run))
        shared = self._in_store(partial(self._share, run, wanted, take_over))
        if shared is not None and replace(shared, assigned=wanted.assigned) != wanted:
            names = sorted(wanted.environment.keys() - shared.environment.keys())
            lost = ", ".join(
                [*names, *(f"the settings of {name}" for name in wanted.settings.keys() - shared.settings)]
            )
            self._pending.append(
                (
                    run,
                    RunNotice(
                        lost, f"nodes do not get values that are too large for the lab's store: {lost}; use a file"
                    ),
                )
            )
            self.show()
        if shared is not None and (notices := list(context_notices())):
            self.tell(run, notices)
        return shared is not None

    def tell(self, run: str, notices: Iterable[RunNotice]) -> None:
        """Show notices that this process has found itself."""
        self._pending.extend((run, notice) for notice in notices)
        self.show()

    def update(self, run: str) -> None:
        """Share the current surroundings with a run that was started or attached here."""
        if run in self._runs:
            with suppress(StoreUnavailable):  # the change itself reports that
                self.hold(run)

    async def _share(self, run: str, surroundings: Surroundings, take_over: bool, store: Store) -> Surroundings | None:
        """Return the surroundings as they are stored, or None if the run is another process's."""
        while True:
            old, revision = await holder_of(store, run, self._hmac_key)
            if old is not None and old.process != self._process and not take_over and await old.is_alive(store):
                return None
            new = Holder(self._process, await self._client().presence(), surroundings)
            if new == old:
                return surroundings
            new, data = self._fitted(new, run, store.limits.value)
            key = store_schema.surroundings(run)
            if not isinstance(await store.commit({key: revision}, {key: data}), CommitRefused):
                return new.surroundings

    def _fitted(self, holder: Holder, run: str, limit: int) -> tuple[Holder, bytes]:
        """Leave out the longest variables, and then the settings, until the store takes the rest."""
        while len(data := holder.encrypted(run, self._hmac_key)) > limit:
            found = holder.surroundings
            sizes = {name: len(value) for name, value in found.environment.items()}
            if sum(sizes.values()) > limit // 2:
                longest = max(sizes, key=sizes.__getitem__)
                found = replace(found, environment={k: v for k, v in found.environment.items() if k != longest})
            elif any(setting.data for setting in found.assigned):
                largest = max(found.assigned, key=lambda setting: len(setting.data))
                lost = replace(largest, data=b"", shown="", is_lost=True, is_plain=False)  # a worker warns of it
                found = replace(found, assigned=tuple(lost if one is largest else one for one in found.assigned))
            elif found.settings:
                found = replace(found, settings={})
            else:
                break
            holder = holder._replace(surroundings=found)
        return holder, data

    def warn(self, run: str) -> None:
        """Show the new notices of a run as warnings."""
        if run in self._runs:
            with suppress(HexdagError):  # the lab is closed, or its store is unavailable
                self._in_store(partial(self._fetch, run))
            self.show()

    async def _fetch(self, run: str, store: Store) -> None:
        self._pending.extend((run, notice) for notice in await notices_for(store, run, self._process))
        if text := await self._disk.due(store, self._held.states()):
            self._pending.append((run, RunNotice(text, text)))

    def show(self) -> None:
        """Show the notices that were fetched, unless they were shown before."""
        with self._showing:  # a caller returns only after another thread has shown what it took
            while self._pending:
                run, notice = self._pending.popleft()
                if notice.key not in self._heard:
                    self._heard.add(notice.key)
                    # The caller may be a thread, so no line of the user's is the place of the warning.
                    warnings.warn_explicit(notice.text, UserWarning, f"run {run}", 0)

    async def keep_warning(self, store: Store) -> None:
        """Show the notices of runs that nobody waits for. Runs until it is cancelled.

        A notebook gets them at the end of a cell, because a thread's output would stand below a cell that ran long ago.
        """
        seen: dict[str, int] = {}
        while True:
            await asyncio.sleep(POLL_INTERVAL)
            with suppress(HexdagError):  # the store is unavailable
                now = {run: state.seq for run, state in self._held.states().items() if run in self._runs}
                for run, _ in now.items() - seen.items():
                    await self._fetch(run, store)
                seen = now
                await self._share_engine_socket(store)
            if self._pending and self._events is None:
                try:
                    await asyncio.to_thread(self.show)
                except Warning as warning:  # a filter has made it an error, and there is no caller to raise it to
                    _log.warning("%s", warning)

    def _own_sockets(self, run: str) -> tuple[EngineSocket, ...]:
        return tuple(each._replace(scope=scope_of(self._hmac_key, run)) for each in own_engine_socket)

    async def _share_engine_socket(self, store: Store) -> None:
        """Tell a run where this process answers queries, once it has an engine for which a node waits.

        The run may be another process's, whose other surroundings then stay."""
        for run, state in list(self._held.states().items()):
            if not (own_engine_socket and serves_awaited(self._hmac_key, state)):
                continue
            holder, revision = await holder_of(store, run, self._hmac_key)
            (own,) = self._own_sockets(run)
            if holder is not None and own not in holder.surroundings.engine_sockets:
                sockets = (*holder.surroundings.engine_sockets, own)
                holder = holder._replace(surroundings=replace(holder.surroundings, engine_sockets=sockets))
                key = store_schema.surroundings(run)
                await store.commit({key: revision}, {key: holder.encrypted(run, self._hmac_key)})

    def close(self) -> None:
        """Stop listening to the cells of a notebook."""
        if self._events is not None and self._cell_ended in self._events.callbacks["post_run_cell"]:
            self._events.unregister("post_run_cell", self._cell_ended)

    def _cell_ended(self, _: object) -> None:
        remember_main_thread()
        self.show()


def scope_of(hmac_key: HmacKey, run: str) -> str:
    """Name a run within this process, whose labs may all have a "run-1"."""
    return f"{hmac_key.mac('engines', '')[:12]}/{run}"


def serves_awaited(hmac_key: HmacKey, state: RunState) -> bool:
    """Whether this process has an engine for which a node of a run waits, or for which its cases may wait."""
    scope = scope_of(hmac_key, state.run)
    routes = [QueryRoute.named(name, scope) for name in awaited_servers(state)]
    for version in state.queue.unloadable if state.queue else ():
        inputs = state.versions[int(version) - 1].inputs
        routes += [QueryRoute(server, scope, key) for key, kept in inputs.items() for server in kept.servers]
    return any(map(given_engines.can_serve, routes))
