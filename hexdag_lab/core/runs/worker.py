"""The status of a worker, as plain data for display."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from enum import StrEnum
from math import ceil
from typing import Any

from hexdag_lab.core.base.codec import enum, record

#: The node of a file's run whose parameter `needed` has the bytes that a worker needs for that run.
WORKER_MEMORY = "worker_memory"
DASK_BYTES = 120_000_000  #: that a worker needs for itself
PAUSE_FRACTION = 0.8  #: of its limit, at which Dask pauses a worker


@enum
class WorkerState(StrEnum):
    """The state of a worker.

    Attributes:
        IDLE: It accepts nodes and runs none.
        BUSY: It accepts nodes and runs some.
        PAUSED: It finishes its nodes and accepts no more.
        FAILED: It does not respond, or its process died.
        STANDBY: It is paused until it replaces a failed worker.
        GONE: It has stopped on request.
    """

    IDLE = "idle"
    BUSY = "busy"
    PAUSED = "paused"
    FAILED = "failed"
    STANDBY = "standby"
    GONE = "gone"

    @property
    def works(self) -> bool:
        """Whether it accepts nodes."""
        return self in (WorkerState.IDLE, WorkerState.BUSY)

    @property
    def meaning(self) -> str:
        """The state for a sentence that begins with the worker: "w1 is paused"."""
        return "takes nodes" if self.works else {"failed": "failed", "gone": "left"}.get(self.value, f"is {self.value}")


@record
class Worker(Mapping[str, Any]):
    """One worker. It is also a mapping of plain data, so `dict(worker)` is a row of a table.

    Attributes:
        nodes: The nodes that it runs.
        slots: The number of nodes that it can run at once.
        capabilities: What it offers to nodes with `requires`.
        heartbeat: Its last heartbeat, in unix seconds by the scheduler's clock; None for threads of this process.
        memory: The bytes that its process uses.
        limit: The bytes that it may use; None for no limit.
        why: Why it is paused or failed.
    """

    id: str
    host: str = ""
    state: WorkerState = WorkerState.IDLE
    nodes: tuple[str, ...] = ()
    slots: int = 1
    capabilities: tuple[str, ...] = ()
    heartbeat: float | None = None
    memory: int = 0
    limit: int | None = None
    why: str = ""

    @property
    def node(self) -> str:
        """The first of the nodes that it runs; empty if there is none."""
        return self.nodes[0] if self.nodes else ""

    def __getitem__(self, key: str) -> Any:
        if key not in COLUMNS:
            raise KeyError(key)
        value = getattr(self, key)
        return list(value) if isinstance(value, tuple) else value

    def __iter__(self) -> Iterator[str]:
        return iter(COLUMNS)

    def __len__(self) -> int:
        return len(COLUMNS)


def needed_memory(peak: int) -> int:
    """Return the limit that a worker needs for code whose own memory peaks at this many bytes."""
    return ceil((peak + DASK_BYTES) / PAUSE_FRACTION)


def has_memory(worker: Worker, needed: int) -> bool:
    """Return whether a worker's limit allows this many bytes."""
    return not worker.limit or worker.limit >= needed


COLUMNS = (
    "id", "host", "state", "node", "nodes", "slots", "capabilities", "heartbeat", "memory", "limit", "why",
)  # fmt: skip
