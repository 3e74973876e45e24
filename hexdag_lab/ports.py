"""The interfaces of stores, blob stores and pools, as Protocols.

A store keeps small values and streams of rows, a blob store keeps large values by their hash, and a pool runs attempts.
The implementations are in `runtime`, and `testing` has a conformance suite for stores.
"""

from __future__ import annotations

import logging
from collections.abc import AsyncGenerator, Callable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple, Protocol, runtime_checkable

from .core.base.errors import StoreUnavailable
from .core.dag.changeset import Changeset
from .core.dag.dag import Dag
from .core.machine.effects import Answer
from .core.runs.attempt import Task
from .core.runs.region import Region
from .core.runs.surroundings import Surroundings
from .core.runs.worker import Worker

Put = Callable[[str, Any], None]
"""Sends a message to the controller: `put(run, message)`. Can be called from any thread, and returns at once."""

ReadCode = Callable[[str], bytes]
"""Returns the bytes of code for a task's reference to it."""

SHARED = "shared/"
"""Keys and leases with this prefix are shared by all labs of a server. Others belong to one lab."""

NOT_CONFINING = 'this pool cannot run the code of a study; use pool="dask" or pool="inline"'
"""The answer for a pool that is not `Confining`."""


class Value(NamedTuple):
    """A stored value and its revision. Revisions can only be compared for equality."""

    data: bytes
    rev: int


class Row(NamedTuple):
    """One entry of a stream; `seq` counts 1, 2, 3, ... without a gap."""

    seq: int
    data: bytes


class Lease(NamedTuple):
    """An exclusive right to a name.

    Attributes:
        token: A number that is greater than that of every earlier holder.
        ttl: The seconds for which it lasts.
    """

    name: str
    owner: str
    token: int
    ttl: float


class CommitRefused(NamedTuple):
    """The reason why a commit was refused.

    Attributes:
        kind: "guard" if a revision has changed, "fence" if the lease is lost.
    """

    kind: str
    key: str


class Durability(NamedTuple):
    """The faults that an acknowledged commit survives.

    Attributes:
        crash: A killed process.
        power: A power cut.
        failover: The loss of the leading server.
    """

    crash: bool
    power: bool
    failover: bool

    @property
    def words(self) -> str:
        """The faults in words, such as "a crash and a power cut, but not the loss of its leading server"."""
        faults = ("a crash", "a power cut", "the loss of its leading server")
        survived = [fault for fault, holds in zip(faults, self, strict=True) if holds]
        fatal = [fault for fault, holds in zip(faults, self, strict=True) if not holds]
        if not survived:
            return "no fault"
        return " and ".join(survived) + (f", but not {' or '.join(fatal)}" if fatal else "")


class Limits(NamedTuple):
    """The size limits of a store. None means no limit.

    The leader moves a run's old events to the blobs, about 10,000 at a time:

    - The list of these blobs has to fit into one value of the store. That allows about 20 million events of one run on
      Consul, 80 million on etcd, and billions on SQLite or Redis. Later events stay in the store, and the run goes on.

    Attributes:
        value: The bytes of one value or row.
        commit: The bytes of all values and rows of one commit.
        keys: The keys in one commit, where each stream counts as two.
    """

    value: int
    commit: int | None = None
    keys: int | None = None


class StoreAway(StoreUnavailable):
    """The server of a store is unreachable, perhaps only for a while. The leader of a lab waits for it."""


class StoreFull(StoreUnavailable):
    """A store has no room, and has written nothing of a commit. The leader of a lab continues once there is room."""


def log_level_of(error: Exception) -> int:
    """Return the level at which a repeated write logs its failure. The leader warns of a full or absent store once.

    :meta private:"""
    return logging.DEBUG if isinstance(error, StoreAway | StoreFull) else logging.WARNING


@runtime_checkable
class Store(Protocol):
    """A small linearizable store with one primitive, `commit`. All methods may raise `StoreUnavailable`.

    Every store accepts values and rows of 64 KiB, and 32 keys in a commit, whatever its `limits` are. If `commit`
    raises `StoreUnavailable`, it is unknown whether it was done, and it may still be done later. To find out, guard
    each commit with a key that it writes, and read that key.
    """

    durability: Durability
    limits: Limits

    async def open(self) -> None:
        """Connect, and create what is missing.

        Raises:
            StoreUnavailable: If there is no answer within 5 seconds.
        """

    async def close(self) -> None:
        """Release all resources."""

    async def get(self, key: str) -> Value | None:
        """Return the value of a key, or None."""

    async def commit(
        self,
        guards: Mapping[str, int] = {},
        puts: Mapping[str, bytes | None] = {},
        append: Mapping[str, Sequence[bytes]] = {},
        fence: Lease | None = None,
    ) -> int | CommitRefused:
        """Write values and append rows atomically.

        Args:
            guards: The revision that each of these keys must have; 0 if it must be absent.
            puts: The new values by key. None deletes a key.
            append: The new rows by stream.
            fence: A lease that must be current and unexpired. It is checked before the guards.

        Returns:
            The new revision. If the fence or a guard does not hold, a `CommitRefused`, and nothing changes.

        Raises:
            SchemaError: If the commit exceeds the store's `limits`. Nothing changes.
        """

    async def read(self, stream: str, after: int = 0, limit: int = 1000) -> list[Row]:
        """Return rows of a stream in order. Trimmed rows are missing.

        Args:
            stream: The stream's name.
            after: Only rows with a greater `seq` are returned.
            limit: The maximum number of rows to return.
        """

    async def trim(self, stream: str, upto: int) -> None:
        """Delete old rows, which the caller has stored elsewhere.

        The last row of a stream is kept, and numbers continue as before. A store may delete fewer rows. Repeating the
        call is harmless.

        Args:
            stream: The stream's name.
            upto: The `seq` of the last row to delete.
        """

    def watch(self, stream: str, after: int = 0) -> AsyncGenerator[Row]:
        """Follow a stream indefinitely. If the server is unreachable, wait for it.

        Args:
            stream: The stream's name.
            after: Only rows with a greater `seq` are yielded.

        Yields:
            Each row, at most 1 second after its commit.
        """

    async def acquire(self, name: str, owner: str, ttl: float) -> Lease | None:
        """Acquire a lease. If its holder was a process on this host and has died, it is free at once.

        Args:
            name: The name of the lease.
            owner: The new holder. The same owner can acquire its lease again, with a new token.
            ttl: The seconds for which the lease lasts.

        Returns:
            The lease, or None if another owner holds it.
        """

    async def renew(self, lease: Lease) -> bool:
        """Extend a lease by its `ttl`.

        Returns:
            False if the lease was lost.
        """

    async def release(self, lease: Lease) -> None:
        """Release a lease. Later tokens are still greater."""

    async def holder(self, name: str) -> str | None:
        """Return the owner of a lease, or None if nobody holds it."""


@runtime_checkable
class BatchStore(Store, Protocol):
    """A store that reads many values at once. From any other store, they are read one by one.

    Define `get_all` in the class that defines `get`: an inherited one is not used with a `get` of your own.
    """

    async def get_all(self, keys: Sequence[str]) -> list[Value | None]:
        """Return the value of each key, or None. The values may be of different revisions."""


class DroppingStore(Store, Protocol):
    """A store that can remove a whole stream. In any other store, the id of a deleted run cannot be used again."""

    async def drop(self, stream: str) -> None:
        """Delete all rows of a stream that nobody appends to. Its next row has the `seq` 1. Repeating is harmless."""


class ListedBlob(NamedTuple):
    """A blob in a list, with its size in bytes and the time of its last write in unix seconds."""

    sha256: str
    size: int
    at: float


@runtime_checkable
class Blobs(Protocol):
    """Large values by content. Their keys are SHA-256 hashes in hexadecimal."""

    def put(self, data: bytes) -> str:
        """Store bytes and return their SHA-256."""

    def get(self, sha256: str) -> bytes:
        """Return the bytes of a blob.

        Raises:
            StoreUnavailable: If it is missing or damaged.
        """

    def has(self, sha256: str) -> bool:
        """Return whether a blob exists."""


@runtime_checkable
class ListedBlobs(Blobs, Protocol):
    """A blob store whose unused blobs can be collected."""

    def listed(self) -> Iterator[ListedBlob]:
        """Iterate over all blobs. Those that are written or deleted meanwhile may be missing."""

    def remove(self, sha256: str) -> None:
        """Delete a blob if it exists."""

    def use_for(self, store: str) -> None:
        """Register the URL of a store whose labs keep blobs here."""

    def used_by(self) -> tuple[str, ...]:
        """Return the URLs of all registered stores, sorted.

        Raises:
            StoreUnavailable: If one of them cannot be read.
        """


class Pool(Protocol):
    """Runs attempts. It sends all reports through `put`.

    The controller calls it in order for each run, and for several runs at the same time."""

    async def open(self, put: Put) -> None:
        """Start workers or connect to them, then send a `PoolChanged` report.

        The other methods may be called before this has finished. They take effect once there are workers.

        Args:
            put: The function that takes all reports.

        Raises:
            PoolUnavailable: If there is no answer within 5 seconds.
        """

    async def close(self) -> None:
        """Stop everything that it has started, but not a cluster that it was given."""

    async def publish(self, run: str, version: int, change: Dag | Changeset) -> None:
        """Make a graph version available to workers.

        Args:
            run: The run's id.
            version: The number of the version.
            change: A whole graph, or a changeset on the version before. The first version is always whole.
        """

    async def submit(self, tasks: Sequence[Task], code: ReadCode) -> None:
        """Run attempts. If a finished result that an attempt needs is gone, report both as `Lost`.

        Args:
            tasks: The attempts. An input that is not computed yet is given by the node and fence of its attempt.
            code: Returns the bytes for a task's reference to code.
        """

    async def withdraw(self, run: str, attempts: Sequence[tuple[str, int]]) -> None:
        """Cancel attempts. Running ones should be stopped, unless they have `effects`, but may run to their end.

        Args:
            run: The run's id.
            attempts: The node and fence of each attempt.
        """

    async def hold(self, run: str, attempts: Sequence[tuple[str, int]]) -> None:
        """Stop queued attempts from starting.

        Running ones continue, but are not repeated if their worker dies. Each stopped attempt is reported as `Unbegun`,
        at the latest when it would have started.

        Args:
            run: The run's id.
            attempts: The node and fence of each attempt.
        """

    async def answer(self, run: str, answer: Answer) -> None:
        """Tell an attempt at a safe point whether to continue. If the answer is lost, the attempt asks again."""

    async def forget(self, run: str, attempts: Sequence[tuple[str, int]]) -> None:
        """Delete results that are stored elsewhere or no longer needed.

        Args:
            run: The run's id.
            attempts: The node and fence of each attempt that made one.
        """

    async def end(self, run: str, keep: Sequence[tuple[str, int]]) -> None:
        """Release everything that is held for a run that has ended.

        Args:
            run: The run's id.
            keep: The node and fence of each attempt whose result has to stay.
        """

    async def value(self, run: str, node: str, fence: int) -> Any:
        """Return a result that is only in the pool.

        Raises:
            NotFinished: If it is lost.
        """

    def workers(self) -> list[Worker]:
        """Return the workers with their current state."""

    async def drain(self, worker: str) -> None:
        """Stop a worker after its running nodes. Results that only it has are moved first.

        Raises:
            Refused: If there is no such worker, or it cannot be stopped.
        """


@runtime_checkable
class Writing(Protocol):
    """A pool whose workers write large results directly to the lab's blob store."""

    async def unwritten(self) -> int:
        """How many results still have to be written. Workers that do not answer are not counted."""


@runtime_checkable
class Surrounding(Protocol):
    """A pool that gives attempts the surroundings of their run, or reports each difference as a `RunNotice`."""

    def surround(self, run: str, surroundings: Surroundings) -> None:
        """Use these surroundings for the attempts that are submitted from now on. They hold secrets."""


@runtime_checkable
class Adapting(Protocol):
    """A pool whose cluster may grow and shrink with its work."""

    async def want_workers(self, count: int) -> bool:
        """Say how many workers the queues could keep busy. Returns whether the cluster adapts."""


@runtime_checkable
class Regional(Protocol):
    """A pool with regions."""

    def regions(self) -> list[Region]:
        """The regions with their current state, by name."""


@runtime_checkable
class Searching(Protocol):
    """A pool whose workers may have other packages than the leader."""

    async def lacking(self, packages: Sequence[str]) -> list[str] | None:
        """Return the packages that no worker can import; None if no worker answers."""


@runtime_checkable
class ComparingVersions(Protocol):
    """A pool whose workers may have other versions of packages than the leader."""

    async def other_versions(self, modules: Sequence[str]) -> str:
        """Name the workers that have other versions of some modules, with the fix; empty if there is none."""


@runtime_checkable
class Confining(Protocol):
    """A pool that runs tasks with `confined` in a sandbox."""

    async def cannot_confine(self) -> str | None:
        """Return why a worker cannot confine code, with the fix; empty if all can, and None if no worker answers."""


def writes_results(pool: Pool) -> bool:
    """Whether the workers write their results. A pool says with `reaches_blobs` that they cannot at the moment."""
    return isinstance(pool, Writing) and getattr(pool, "reaches_blobs", True)
