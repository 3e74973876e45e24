"""Keeps the surroundings of a run in the store, encrypted with the lab's key, and the notices for its holder.

The holder is the process whose run it is. It writes the surroundings, and the leader reads them. They go through the
store, so that they also reach a leader in another process, and the next leader after a crash.
"""

from __future__ import annotations

import asyncio
import json
import os
import pickle
import socket
import time
import zlib
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import NamedTuple

from hexdag_lab.core.base.errors import StoreUnavailable
from hexdag_lab.core.base.field_types import checked
from hexdag_lab.core.machine.case_tests import jobs as test_jobs
from hexdag_lab.core.machine.state import RunState, Version
from hexdag_lab.core.runs.attempt import Task
from hexdag_lab.core.runs.attempt_kind import AttemptKind
from hexdag_lab.core.runs.pinned import FIRST, pin_name, secrets_of, version_key, with_secrets_of
from hexdag_lab.core.runs.surroundings import RunNotice, Surroundings, with_all_fields
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.core.studies.terms import parent_of
from hexdag_lab.pickling.stored_pickles import load_stored
from hexdag_lab.ports import Pool, Store, Surrounding
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.runtime.journal.hmac_key import HmacKey
from hexdag_lab.worker.files.stamps import working_directory
lazy from hexdag_lab.worker.databases.engine_socket import serving_socket
lazy from hexdag_lab.worker.databases.server import FROM_VARIABLE, QueryRoute

from .moved_project import ProjectMoves, is_gone, read_moved_code, store_files
from .pins import modules_of, read_pins


class Holder(NamedTuple):
    """The process whose run it is, the lease that it holds while its lab is open, and its surroundings."""

    process: str
    lease: str
    surroundings: Surroundings

    async def is_alive(self, store: Store) -> bool:
        """Return whether its lab is still open."""
        return (await store.holder(self.lease) or "").startswith(self.process)

    def encrypted(self, run: str, hmac_key: HmacKey) -> bytes:
        """Return it as the store keeps it."""
        return hmac_key.encrypt("surroundings", zlib.compress(pickle.dumps(tuple(self)), 1), run.encode())


async def holder_of(store: Store, run: str, hmac_key: HmacKey) -> tuple[Holder | None, int]:
    """Return the holder of a run, and the revision of its key. None if there is none that this lab can read."""
    value = await store.get(store_schema.surroundings(run))
    if value is None:
        return None, 0
    data = hmac_key.decrypt("surroundings", value.data, run.encode())
    if data is None:
        return None, value.rev
    try:
        holder = Holder(*load_stored(zlib.decompress(data)))  # only the lab's key can have written it
    except ValueError, TypeError:
        return None, value.rev
    return holder._replace(surroundings=with_all_fields(holder.surroundings)), value.rev


def pack_notices(process: str, notices: Iterable[RunNotice]) -> bytes:
    """Return the notices for a process as the store keeps them."""
    return json.dumps({process: [(notice.key, notice.text) for notice in notices]}).encode()


async def notices_for(store: Store, run: str, process: str) -> list[RunNotice]:
    """Return the notices of a run for a process."""
    value = await store.get(store_schema.notices(run))
    try:
        return [] if value is None else [RunNotice(*row[:2]) for row in json.loads(value.data).get(process, ())]
    except ValueError, TypeError, AttributeError:  # nothing depends on them
        return []


# -- `RunSurroundings`: passes the surroundings of each run to the pool, and notices to the process that holds the run.


FRESH = 1.0  #: seconds until surroundings are read again, because a follower can attach without a command
MOST_NOTICES = 40  #: of one run
LONGEST_TEXT = 600  #: characters of a notice


def _versions_up_to(state: RunState, number: int) -> Sequence[Version]:
    """The run's versions up to `number`, a `Task.pinned_version`. A negative one means those of a test's proposal."""
    if number > 0:
        return state.versions[:number]
    proposed = (test_jobs.proposed_state(state, test) for test in state.case_tests.recent if test.number == -number)
    return (next(proposed, None) or state).versions


class RunSurroundings:
    """The leader's side of `artifacts.surroundings`."""

    def __init__(self, store: Store, pool: Pool, hmac_key: HmacKey) -> None:
        self._store, self._hmac_key = store, hmac_key
        self._pool = pool if isinstance(pool, Surrounding) else None
        self._read_at: dict[str, float] = {}
        self._holders: dict[str, str] = {}
        self._directories: dict[str, str] = {}
        self._notices: dict[str, dict[str, RunNotice]] = {}
        self._unwritten: set[str] = set()
        self._latest: dict[str, Surroundings] = {}
        self._inputs: dict[str, Mapping[str, ValueRef]] = {}
        self._moved_code: dict[str, dict[str, str]] = {}
        self._queues: dict[str, RunState] = {}
        self._pinned: dict[str, dict[int, Surroundings | None]] = {}  # by queue and version, whose secrets it has
        self._revisions: dict[str, int] = {}
        self._last_walker: dict[str, int] = {}  # by queue, the fence of the latest that was submitted
        self._last_with_old_key: dict[str, int] = {}

    def expire(self, run: str) -> None:
        """Read the surroundings of a run again before its next attempt."""
        self._read_at.pop(run, None)

    async def update(self, run: str) -> None:
        """Give the pool the current surroundings of a run. If the store is unavailable, the last ones stay."""
        now = time.monotonic()
        if self._pool is None or now - self._read_at.get(run, now - FRESH - 1) < FRESH:
            return
        self._read_at[run] = now
        with suppress(StoreUnavailable):
            holder, self._revisions[run] = await holder_of(self._store, parent_of(run), self._hmac_key)
            if holder is not None:
                if self._holders.get(run) != holder.process:
                    self._holders[run], self._notices[run] = holder.process, {}
                found = holder.surroundings
                files, moved_in = await store_files(self._store)
                if self._revisions[run] < moved_in:  # no program has opened the run since its lab was moved
                    found = ProjectMoves(files, found, working_directory(), os.environ).apply(found)
                self._directories[run] = found.directory if found.host == socket.gethostname() else ""
                before = self._latest.get(run, found)
                found = self._with_database_urls(run, found, before)
                if run in self._last_walker and secrets_of(found) - secrets_of(before):
                    self._last_with_old_key[run] = self._last_walker[run]
                self._latest[run] = found
                self._pool.surround(run, found)
                if files:
                    self._moved_code[run] = await read_moved_code(self._store, run, self._hmac_key)

    def _with_database_urls(self, run: str, shared: Surroundings, earlier: Surroundings) -> Surroundings:
        """Add the variables of `from_environment` that a run's new holder lacks, as a terminal that reruns a node may.

        They come from the earlier holder, or else from this process, which may be a service."""
        servers = {server for value in self._inputs.get(run, {}).values() for server in value.servers}
        variables = {server.removeprefix(FROM_VARIABLE) for server in servers if server.startswith(FROM_VARIABLE)}
        missing = variables - shared.environment.keys()
        if not missing:
            return shared
        known = {**os.environ, **earlier.environment}
        urls = {name: known[name] for name in missing if name in known}
        return replace(shared, environment={**shared.environment, **urls})

    def with_moved_code(self, task: Task) -> Task:
        """Return a task with the code that has its project's present folder."""
        if not (moved := self._moved_code.get(task.run)):
            return task
        stages = tuple(stage._replace(task=self.with_moved_code(stage.task)) for stage in task.stages)
        return task._replace(code=moved.get(task.code, task.code), stages=stages)

    async def look_for_new_key(self, run: str) -> None:
        """Like `update`, but cheap enough for each report of a walker."""
        now = time.monotonic()
        if self._pool is None or now - self._read_at.get(run, now - FRESH) < FRESH / 2:
            return
        with suppress(StoreUnavailable):
            value = await self._store.get(store_schema.surroundings(run))
            if value is not None and value.rev != self._revisions.get(run):
                self.expire(run)
                await self.update(run)
        self._read_at[run] = time.monotonic()  # a store that is down takes seconds to fail

    def has_old_key(self, run: str, fence: int) -> bool:
        """Whether a queue has got a new key since this walker was submitted."""
        return fence <= self._last_with_old_key.get(run, 0)

    def follow(self, run: str, state: RunState) -> None:
        """Note the inputs of a run, and its versions if it is a queue."""
        self._inputs[run] = state.inputs
        if state.queue is not None:
            self._queues[run] = state
        elif self._queues.pop(run, None) is not None:  # it was deleted
            self._last_walker.pop(run, None)
            self._last_with_old_key.pop(run, None)
            latest = self._latest.get(run)
            for number in self._pinned.pop(run, {}):
                if self._pool is not None and latest is not None:
                    self._pool.surround(version_key(run, number), latest)

    async def pin(self, run: str, tasks: Sequence[Task], read_code: Callable[[str], bytes]) -> None:
        """Give the pool the surroundings that the versions of some tasks hold, if they are a queue's."""
        if self._pool is None or run not in self._queues:
            return
        now = self._latest.get(run)
        self._last_walker.update((run, task.fence) for task in tasks if task.kind is AttemptKind.WALKER)
        given = self._pinned.setdefault(run, {})
        for number in {task.pinned_version for task in tasks}:
            if number in given and given[number] == now:
                continue
            versions = _versions_up_to(self._queues[run], number)
            pins, _ = await read_pins(self._store, run, self._hmac_key)
            pinned = pins.get(pin_name(versions[-1].inputs))
            if pinned is None:
                text = f"this lab lacks the settings of v{len(versions)} of queue {run}"
                text += ", so it runs with those of this program"
                self.add(run, RunNotice(text, f"{text}; call lab.queue with the graph to store them"))
                continue
            pinned = replace(pinned, modules=await asyncio.to_thread(modules_of, versions, pinned, read_code))
            pinned = (await self._moves_of(pins[FIRST], now or pinned)).apply(pinned)
            self._pool.surround(version_key(run, number), with_secrets_of(pinned, now or pinned))
            given[number] = now

    async def _moves_of(self, first: Surroundings, now: Surroundings) -> ProjectMoves:
        files, _ = await store_files(self._store)
        directory = now.directory
        if is_gone(now):  # a service that was started in the renamed project knows better
            directory = working_directory() if os.access(".hexdag", os.F_OK) else ""
        return ProjectMoves(files, first, directory, now.environment)

    async def has_engine(self, run: str, route: str) -> bool:
        """Whether a process now answers the queries for which a node of a run waits."""
        sockets = self._latest[run].engine_sockets if run in self._latest else ()
        if not sockets:
            return False
        return await asyncio.to_thread(serving_socket, sockets, QueryRoute.named(route, sockets[0].scope)) is not None

    def directory(self, run: str) -> str:
        """Return the working directory of a run on this machine; empty if it has none."""
        return self._directories.get(run, "")

    def owners_folder(self, run: str) -> str:
        """Return the working directory of the program that holds a run, on whichever machine that is."""
        latest = self._latest.get(run)
        return working_directory() if latest is None else latest.directory

    def environment(self, run: str) -> Mapping[str, str]:
        """Return the environment variables of the program that has shared its surroundings with a run."""
        latest = self._latest.get(run)
        return os.environ if latest is None else latest.environment

    def add(self, run: str, notice: RunNotice) -> None:
        """Keep a notice for the holder of a run, unless it has one with that key."""
        notices, key = self._notices.get(run), checked(notice).key[: LONGEST_TEXT // 3]
        if notices is not None and key not in notices and len(notices) < MOST_NOTICES:
            notices[key] = RunNotice(key, notice.text[:LONGEST_TEXT])
            self._unwritten.add(run)

    def write(self, run: str, puts: dict[str, bytes | None]) -> None:
        """Add the new notices of a run to a commit, so that they are there when the node's result is."""
        if run in self._unwritten:
            self._unwritten.remove(run)
            puts[store_schema.notices(run)] = pack_notices(self._holders[run], self._notices[run].values())

    def write_again(self, run: str) -> None:
        """Undo `write`, because its commit has failed."""
        if self._notices.get(run):
            self._unwritten.add(run)
