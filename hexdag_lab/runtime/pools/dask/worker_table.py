"""The workers of a Dask pool, from the scheduler's data, and the results that they hold.

It does no I/O: `look` takes the scheduler's rows, and returns what has changed. It also counts failed workers, so that
standbys can replace them.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from hexdag_lab.core.base.wording import first_few
from hexdag_lab.core.runs.attempt import Task
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.core.runs.worker import Worker, WorkerState, has_memory
from hexdag_lab.worker.dask.lab_worker import ABOUT
from hexdag_lab.worker.results.recent import SMALLEST

MOST_SILENCE = 1.0  #: seconds of silence that one check can add; a scheduler that was blocked has heard nobody
MOST_NAMES = 20  #: node names in one message
MOST_HOSTED = 20  #: workers; with more, choosing a host for each task costs the scheduler too much
MISSED_HEARTBEATS = 10  #: missing heartbeats after which a worker counts as failed; the same as in Dask
Rows = Mapping[str, Mapping[str, Any]]
Nodes = Mapping[str, Sequence[str]]


class WorkerChange(NamedTuple):
    """A worker's new state, and the reason."""

    worker: str
    state: WorkerState
    why: str


class _Heartbeat(NamedTuple):
    """A worker's last heartbeat by the scheduler's clock, and the seconds of silence since then."""

    beat: float
    silent: float = 0.0


class WorkerTable:
    """Workers by their Dask address. `shared`: whether the cluster may have other users."""

    def __init__(self, shared: bool) -> None:
        self._shared = shared
        self.workers: dict[str, Worker] = {}
        self._names: dict[str, str] = {}  # by address, also of workers that are gone: events can arrive later
        self.vacant = 0  #: failed workers that are not replaced yet
        self._heard: dict[str, _Heartbeat] = {}
        self._looked = 0.0
        self._assigned: dict[str, list[str]] = {}  # address of a dead worker -> the nodes it had
        self._leaving: dict[str, str] = {}  # id of a worker that is asked to stop -> the reason

    def clear(self) -> None:
        """Forget everything after the scheduler is gone."""
        self.workers, self._names, self._heard, self._leaving, self._assigned = {}, {}, {}, {}, {}
        self.vacant = 0

    # -- data of the scheduler

    def leaving(self, worker: str, why: str) -> None:
        """Notes that a worker was asked to stop, so that no standby replaces it."""
        self._leaving[worker] = why

    def retired(self, address: str) -> None:
        """Notes that another client has retired a worker."""
        if (worker := self.workers.get(address)) is not None:
            self._leaving.setdefault(worker.id, "it was retired")

    def died(self, address: str, had: Sequence[str]) -> str:
        """Notes the nodes that a dead worker had. Returns its name, or its address if the name is unknown."""
        if address in self.workers:
            self._assigned[address] = list(had)
        return self._names.get(address, address)

    def look(self, rows: Rows, now: float, nodes: Nodes) -> list[WorkerChange]:
        """Update the table from the scheduler's rows. Returns changed states of workers.

        `now` is a monotonic time, and `nodes` has the names of running nodes by worker."""
        rows = {address: row for address, row in rows.items() if row.get("status") != "init"}  # without joining workers
        since, self._looked = min(MOST_SILENCE, now - self._looked), now
        self._heard = {address: _heartbeat(self._heard.get(address), row, since) for address, row in rows.items()}
        timeout = MISSED_HEARTBEATS * _interval(len(rows))
        before, self.workers = (
            self.workers,
            {address: self._worker(address, row, nodes, timeout) for address, row in sorted(rows.items())},
        )
        self._names |= {address: worker.id for address, worker in self.workers.items() if address not in before}
        return [*self._gone(before), *self._changed_state(before)]

    def _worker(self, address: str, row: Mapping[str, Any], nodes: Nodes, timeout: float) -> Worker:
        """Builds a `Worker` from the scheduler's row. One that is silent for over `timeout` seconds has failed."""
        id_, metrics, heard = str(row["name"]), row.get("metrics") or {}, self._heard[address]
        here = tuple(sorted(nodes.get(id_, ())))
        others = self._shared and bool((metrics.get("task_counts") or {}).get("executing"))
        state, why = WorkerState.BUSY if here or others else WorkerState.IDLE, ""
        if heard.silent > timeout:
            state, why = WorkerState.FAILED, f"no heartbeat for {heard.silent:.0f} s"
        elif id_ in self._leaving:
            state, why = WorkerState.PAUSED, self._leaving[id_]
        elif row.get("status", "running") != "running":
            waits = (row.get(ABOUT) or {}).get("standby") and row.get("status") == "paused"
            state, why = (WorkerState.STANDBY, "") if waits else (WorkerState.PAUSED, f"Dask says {row.get('status')}")
        return Worker(
            id_, row.get("host") or address, state, here, row["nthreads"], tuple(sorted(row.get("resources") or ())),
            heard.beat, int(metrics.get("memory") or 0), row.get("memory_limit") or None, why,
        )  # fmt: skip

    def with_nodes(self, nodes: Nodes) -> list[Worker]:
        """The workers as of the last look, with the nodes that run on them now."""
        return sorted((_with(worker, nodes.get(worker.id, ())) for worker in self.workers.values()), key=lambda w: w.id)

    def _gone(self, before: Mapping[str, Worker]) -> Iterable[WorkerChange]:
        """Yields a change for each worker that has disappeared: GONE if it was told to leave, otherwise FAILED."""
        for address, was in before.items():
            if address in self.workers:
                continue
            if was.id in self._leaving:
                yield WorkerChange(was.id, WorkerState.GONE, self._leaving.pop(was.id))
                continue
            self.vacant += was.state.works
            had = sorted({*self._assigned.pop(address, ()), *was.nodes})
            yield WorkerChange(
                was.id,
                WorkerState.FAILED,
                "its process is gone" + (f"; it had {first_few(had, MOST_NAMES)}" if had else ""),
            )

    def _changed_state(self, before: Mapping[str, Worker]) -> Iterable[WorkerChange]:
        """Yields a change for each worker with a new state, except between idle and busy, and updates `vacant`."""
        for address, worker in self.workers.items():
            was = before.get(address)
            if was is None:
                self.vacant = max(0, self.vacant - worker.state.works)
            elif was.state.works and worker.state is WorkerState.FAILED:
                self.vacant += 1
            elif worker.state.works and not was.state.works:
                self.vacant = max(0, self.vacant - 1)
            if was is not None and was.state is not worker.state and not (was.state.works and worker.state.works):
                yield WorkerChange(worker.id, worker.state, worker.why or _BACK.get(was.state, ""))

    def address(self, worker: str) -> str:
        """The address of a worker; empty if it is unknown."""
        return next((address for address, row in self.workers.items() if row.id == worker), "")

    def places(self, task: Task) -> dict[str, str]:
        """The only workers that may run an attempt, as address -> id; empty: any worker. If no other worker can run a
        node that is being moved, it may return to its old one."""
        if task.worker:
            return {address: row.id for address, row in self.workers.items() if row.id == task.worker}
        if not (task.leaves or task.avoids):
            return {}
        avoided = {task.leaves, *task.avoids}
        others = {address: row for address, row in self.workers.items() if row.state.works and row.id not in avoided}
        return {address: row.id for address, row in others.items() if task.requires <= set(row.capabilities)}

    def with_memory(self, needed: int) -> dict[str, str]:
        """The workers that may use this many bytes, as address -> id; empty if all may, or none."""
        large = {address: row for address, row in self.workers.items() if has_memory(row, needed)}
        if len(large) == len(self.workers):  # then workers that join later can take the task too
            return {}
        # A paused worker will resume, whereas a small one would be killed again and again.
        return {address: row.id for address, row in large.items() if row.state is not WorkerState.FAILED}

    def with_sandbox(self, task: Task, obstacles: Mapping[str, str]) -> dict[str, str]:
        """The workers for a task, as address -> id, without those that lack a sandbox; empty if none does, or all."""
        if not any(obstacles.get(address) for address in self.workers):
            return {}
        rows = {address: row for address, row in self.workers.items() if not obstacles.get(address)}
        rows = {address: row for address, row in rows.items() if row.state is not WorkerState.FAILED}
        return {address: row.id for address, row in rows.items() if task.requires <= set(row.capabilities)}

    def to_take_over(self) -> list[str]:
        """The addresses of the standbys that should now replace failed workers."""
        waiting = [address for address, row in self.workers.items() if row.state is WorkerState.STANDBY]
        return sorted(waiting, key=lambda address: self.workers[address].id)[: self.vacant]

    @property
    def hosts(self) -> tuple[str, ...]:
        """The hosts of all workers, sorted; empty for more than `MOST_HOSTED` workers."""
        return tuple(sorted({row.host for row in self.workers.values()})) if len(self.workers) <= MOST_HOSTED else ()

    @property
    def slots(self) -> int:
        """The number of nodes that can run at the same time."""
        return sum(worker.slots for worker in self.workers.values() if worker.state.works)

    @property
    def capabilities(self) -> tuple[frozenset[str], ...]:
        """The distinct sets of capabilities of all active workers, sorted."""
        found = {frozenset(worker.capabilities) for worker in self.workers.values() if worker.state.works}
        return tuple(sorted(found, key=sorted))


_BACK = {
    WorkerState.FAILED: "its heartbeats are back",
    WorkerState.STANDBY: "it replaces a failed worker",
    WorkerState.PAUSED: "Dask has resumed it",
}


def _with(worker: Worker, nodes: Sequence[str]) -> Worker:
    here, state = tuple(sorted(nodes)), worker.state
    if here == worker.nodes:
        return worker
    return replace(worker, nodes=here, state=(WorkerState.BUSY if here else WorkerState.IDLE) if state.works else state)


def _heartbeat(heard: _Heartbeat | None, row: Mapping[str, Any], since: float) -> _Heartbeat:
    beat = float(row.get("last_seen") or 0)
    return _Heartbeat(beat) if heard is None or heard.beat != beat else _Heartbeat(beat, heard.silent + since)


def _interval(workers: int) -> float:
    """Seconds between two heartbeats of a worker, as in `distributed.scheduler.heartbeat_interval`."""
    for most, seconds in ((10, 0.5), (50, 1.0), (200, 2.0)):
        if workers < most:
            return seconds
    return workers / 200 + 1


# -- `Holders`: which worker probably has a stored result in its memory. Dask does not know of these copies.

MOST_HELD = 1000  #: results that are remembered


class Holders:
    """A wrong guess only costs the time to read the result."""

    def __init__(self) -> None:
        self._workers: dict[str, str] = {}  # by the hash of the result, the latest last

    def note(self, ref: ValueRef, worker: str) -> None:
        """Remember that a worker has made or read a result."""
        if worker and ref.blobs and ref.size >= SMALLEST:
            self._workers.pop(ref.sha256, None)
            self._workers[ref.sha256] = worker
            if len(self._workers) > MOST_HELD:
                del self._workers[next(iter(self._workers))]

    @staticmethod
    def largest_input(task: Task) -> ValueRef | None:
        """Return the input that decides where a task should run; None if it can be left to Dask."""
        if task.confined is not None or any(wanted.from_pool for wanted in task.inputs):
            return None
        stored = [wanted.kept for wanted in task.inputs if wanted.param and wanted.kept and wanted.kept.blobs]
        return max((kept for kept in stored if kept.size >= SMALLEST), key=lambda kept: kept.size, default=None)

    def choose(self, ref: ValueRef, idle: Sequence[str]) -> str:
        """Return the idle worker that has a result, or else the one that is to read it; empty if none is idle."""
        known = self._workers.get(ref.sha256, "")
        worker = known if known in idle else next(iter(idle), "")
        self.note(ref, worker)
        return worker
