"""The states of nodes and runs with their transitions, and the records of a node in a run and in a trial."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import field
from enum import StrEnum
from typing import NamedTuple

from hexdag_lab.core.base.codec import enum, record
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.secrets import is_secret_name
from hexdag_lab.core.base.speedups import wide

from .failure import Failure as Failure
from .files import Files
from .items import NO_ITEMS, ItemChoice, ItemRecord
from .model_calls import NO_CALLS, CallTotals
from .notes import NO_NOTES, NodeNotes
from .reuse import UNUSED, Reuse
from .shards import SHARD_FENCES, ShardTable
from .value import ValueRef


@enum
class NodeState(StrEnum):
    """The state of a node in a run. The page *Architecture* has a table of the transitions."""

    WAITING = "WAITING"
    READY = "READY"
    RUNNING = "RUNNING"
    SUSPENDED = "SUSPENDED"
    SUCCEEDED = "SUCCEEDED"
    FAILED = "FAILED"
    CANCELLED = "CANCELLED"
    SKIPPED = "SKIPPED"
    BLOCKED = "BLOCKED"


@enum
class RunStatus(StrEnum):
    """The status of a run. Unless it is RUNNING or PAUSED, the run rests until something changes."""

    RUNNING = "RUNNING"
    PAUSED = "PAUSED"
    SUCCEEDED = "SUCCEEDED"
    FAILED = "FAILED"
    CANCELLED = "CANCELLED"


N = NodeState
R = RunStatus

#: the allowed transitions. A finished node only runs again if a change asks for it, or if its result was lost. A change
#: can also give a node the result of an earlier version, or one that a person sets.
NODE_TRANSITIONS: dict[NodeState, frozenset[NodeState]] = {
    N.WAITING: frozenset({N.READY, N.RUNNING, N.SUCCEEDED, N.FAILED, N.BLOCKED, N.CANCELLED, N.SKIPPED}),
    N.READY: frozenset({N.WAITING, N.RUNNING, N.SUSPENDED, N.SUCCEEDED, N.FAILED, N.BLOCKED, N.CANCELLED, N.SKIPPED}),
    N.RUNNING: frozenset({N.READY, N.WAITING, N.SUSPENDED, N.SUCCEEDED, N.FAILED, N.BLOCKED, N.CANCELLED, N.SKIPPED}),
    N.SUSPENDED: frozenset({N.READY, N.WAITING, N.RUNNING, N.SUCCEEDED, N.FAILED, N.BLOCKED, N.CANCELLED, N.SKIPPED}),
    N.SUCCEEDED: frozenset({N.READY, N.WAITING, N.FAILED, N.BLOCKED, N.SKIPPED}),
    N.FAILED: frozenset({N.READY, N.WAITING, N.SUCCEEDED, N.BLOCKED}),
    N.BLOCKED: frozenset({N.READY, N.WAITING, N.SUCCEEDED, N.SKIPPED}),
    N.CANCELLED: frozenset({N.READY, N.WAITING, N.SUCCEEDED, N.BLOCKED}),
    N.SKIPPED: frozenset({N.READY, N.WAITING, N.SUCCEEDED, N.BLOCKED}),
}

RUN_TRANSITIONS: dict[RunStatus, frozenset[RunStatus]] = {
    R.RUNNING: frozenset({R.PAUSED, R.SUCCEEDED, R.FAILED, R.CANCELLED}),
    R.PAUSED: frozenset({R.RUNNING, R.CANCELLED}),
    R.SUCCEEDED: frozenset({R.RUNNING}),
    R.FAILED: frozenset({R.RUNNING}),
    R.CANCELLED: frozenset({R.RUNNING}),
}

#: these stay as they are unless a change or a lost result re-opens them
SETTLED = frozenset({N.SUCCEEDED, N.FAILED, N.CANCELLED, N.SKIPPED, N.BLOCKED})
#: these have started, so changing them loses work
STARTED = frozenset({N.RUNNING, N.SUSPENDED, N.SUCCEEDED, N.FAILED})
#: nodes that depend on these may run
PASSED = frozenset({N.SUCCEEDED, N.SKIPPED})
#: nothing is left to do, and no proposal is open
RESTING = frozenset({R.SUCCEEDED, R.FAILED, R.CANCELLED})


@record
class Bookmark:
    """How far a node had come when it saved a checkpoint.

    Attributes:
        answered: The `number` of the last question whose answer it had read.
        proposed: The number of the last proposal that it had made without a key.
        metrics: The metrics that it had reported, as JSON; None if there were none.
    """

    answered: int = 0
    proposed: int = 0
    metrics: ValueRef | None = None


@wide
class NodeRecord(NamedTuple):
    """The record of one node in a run.

    fence      the number of the latest submission, the only one whose result counts;  submitted  the pool has it
    unmet      upstreams that have not succeeded;  unsent  upstreams that have neither succeeded nor been submitted
    started    attempts that started;  failures  those of them that raised;  lost  those that ended without a report
    decisions  proposal -> decision, for all proposals that the node waited for;  decision  the last one
    sees       after a wait for a decision: the version that its first call saw; 0 before
    saw        the version that `ctx.dag` had in its latest attempt; 0 before the first
    due        the earliest time of the next retry, in unix seconds;  began  the start of the current attempt
    reuse      the state of result reuse
    repeats    how often the pool has repeated the latest attempt, as Dask does when a worker dies
    begun      how many executions of the latest submission have been counted;  earlier  the same for a few before it
    chained    at the latest submission, an upstream had no result yet, so the pool passes it on
    code       hash of the code of the latest attempt, 64 hexadecimal digits; empty before the first
    movable    the running attempt has safe points;  checkpoints  how many of them it has passed
    place      the worker that it was moved to; empty: any;  leaves  the worker that it was moved from
    declined   its condition `when` was false;  excused  it has failed, but is optional
    rescue     the failure that `on_error` handles or has handled
    stale      why its result is older than its code or its inputs;  set_by  the person who set its result by hand
    preview    a small picture of its result and its metrics, where they cannot be read from a small result itself
    bookmark   the answers and proposals that `saved` already accounts for
    files      the files that its result was made of; None: they are not watched
    changed_file  how these files had changed when they were last compared: "data/a.csv changed"
    output     what its attempt printed and displayed, for its cell in a notebook
    items      of a map: its progress, and the results of its finished items
    calls      the answered calls of models behind its result, as if none were replayed
    spread     of a map with `workers=`: the shards of its latest attempt
    had_result  a change has dropped a result of it, so an attempt from then on runs it again
    notes      what people have said to it with `run.steer`, and what it has read of that
    was_skipped  a change has ended its skip, so the nodes below may have results that were made without its value
    runner     identifies the `run` function that its agent had at the latest submission
    reruns     how often it was asked to run again on the same code and inputs
    """

    state: NodeState = N.WAITING
    why: str = ""
    fence: int = 0
    submitted: bool = False
    unmet: int = 0
    unsent: int = 0
    version: int = 1
    started: int = 0
    failures: int = 0
    worker: str = ""
    began: float = 0.0
    seconds: float = 0.0
    result: ValueRef | None = None
    due: float | None = None
    saved: ValueRef | None = None
    waits_for: str = ""
    decision: str | None = None
    decisions: Mapping[str, str] = FrozenDict()
    failure: Failure | None = None
    sees: int = 0
    lost: int = 0
    reuse: Reuse = UNUSED
    repeats: int = 0
    code: str = ""
    movable: bool = False
    checkpoints: int = 0
    place: str = ""
    leaves: str = ""
    declined: bool = False
    excused: bool = False
    rescue: Failure | None = None
    begun: int = 0
    earlier: tuple[int, ...] = ()
    chained: bool = False
    stale: str = ""
    set_by: str = ""
    preview: ValueRef | None = None
    bookmark: Bookmark = Bookmark()
    files: Files | None = None
    changed_file: str = ""
    output: ValueRef | None = None
    items: ItemRecord = NO_ITEMS
    saw: int = 0
    calls: CallTotals = NO_CALLS
    spread: ShardTable | None = None
    had_result: bool = False
    notes: NodeNotes = NO_NOTES
    was_skipped: bool = False
    runner: str = ""
    reruns: int = 0

    @property
    def live_spread(self) -> ShardTable | None:
        """Its shards, until the task that gathers their results has started. That one is like any attempt."""
        if self.spread is None or not self.submitted or self.spread.worker_of(self.fence) is not None:
            return None
        return self.spread

    @property
    def fences(self) -> list[int]:
        """Those under which the pool has its latest attempt."""
        return [self.fence] if self.spread is None else self.spread.fences

    @property
    def fences_by_worker(self) -> dict[str, int]:
        """Where its latest attempt runs."""
        if (spread := self.live_spread) is None:
            return {self.worker: self.fence}
        return {worker: shard.fence for worker, shard in spread.shards.items()}

    def runs_on(self, worker: str) -> bool:
        if (spread := self.live_spread) is None:
            return worker == self.worker
        return worker in spread.shards

    def is_latest(self, fence: int) -> bool:
        """Whether a fence is that of its latest attempt, or of any shard of that."""
        return fence == self.fence or (self.spread is not None and 0 < self.fence - fence <= SHARD_FENCES)

    def is_new(self, fence: int, repeat: int) -> bool:
        """Whether an execution of one of its last submissions has not been counted yet."""
        known, back = (*self.earlier, self.begun), self.fence - fence
        return 0 <= back < len(known) and repeat >= known[-1 - back]

    @property
    def is_under_way(self) -> bool:
        """Whether an attempt runs, or waits in place."""
        return self.state is N.RUNNING or (self.state is N.SUSPENDED and self.submitted)

    @property
    def why_stale(self) -> str:
        """Why its result is older than its code, its inputs or its files; empty if it is not."""
        return self.stale or (self.changed_file if self.state is N.SUCCEEDED else "")

    @property
    def passed(self) -> bool:
        """Whether nodes that depend on it may run, if they can do so without its result."""
        return self.state in PASSED or self.excused

    @property
    def in_pool(self) -> bool:
        """Whether it has a result that is only in the memory of workers."""
        return self.result is not None and self.result.where == "pool"

    @property
    def void(self) -> bool:
        """Whether it has no result but does not block others: it was skipped, or is optional and failed."""
        return self.state is N.SKIPPED or self.excused


def is_set_by_hand(rec: NodeRecord | None) -> bool:
    """Whether a node has a result that a person has set. Only if the node itself runs again, it is dropped."""
    return rec is not None and rec.state is N.SUCCEEDED and bool(rec.set_by)


@record
class Outcome:
    """What a change gives to a node in place of an attempt: what it had come to in an earlier `version`, or, where that
    is 0, a value that `by` has made. `text` shows such a value as Python, unless it is JSON in the journal."""

    state: NodeState
    result: ValueRef | None = None
    seconds: float = 0.0
    why: str = ""
    failure: Failure | None = None
    code: str = ""
    stale: str = ""
    by: str = ""
    version: int = 0
    preview: ValueRef | None = None
    files: Files | None = None
    changed_file: str = ""
    output: ValueRef | None = None
    text: str = ""


LONGEST_WAIT = 86_400.0  #: seconds that a server can ask a retry to wait


def is_final(failure: Failure, retry_on: Iterable[str] | None) -> bool:
    """Whether no further attempt is made, however many are left."""
    return failure.final or (retry_on is not None and set(retry_on).isdisjoint(failure.types))


def lacks_setup(failure: Failure) -> bool:
    """Whether a package or a valid key is missing, which another worker may have."""
    if failure.kind == "KeyError":
        name = failure.message.strip("'")
        return name.isupper() and is_secret_name(name)
    if failure.kind.endswith(("AuthenticationError", "ModuleNotFoundError")):
        return True
    text = failure.message.lower()  # SDKs have no class for a missing key, and the errors of imports come wrapped
    return "api_key" in text or "no module named" in text


def retry_delay(failure: Failure, seconds: float, failures: int) -> float:
    """Seconds until the retry after this many failures: the backoff, or longer if a server has asked for that."""
    return max(backoff(seconds, failures), min(failure.retry_after or 0.0, LONGEST_WAIT))


def backoff(seconds: float, failures: int) -> float:
    """Seconds until the next retry: doubled with each failure, at most an hour."""
    return min(3600.0, seconds * 2.0 ** min(failures - 1, 30))


# -- `Claim`: the request of a node for the lease that its option `exclusive` names.


class Claim(NamedTuple):
    """One request of one node. `seq` is that of its event, to recognise a late answer to an earlier request.

    held    the node has the lease and may run;  holder  if not: the current holder, if known
    """

    name: str
    seq: int
    held: bool = False
    holder: str = ""

    def __str__(self) -> str:
        """Why the node does not run yet."""
        return f"waits for the lease {self.name!r}" + (f", which {self.holder} holds" if self.holder else "")


# -- A trial: the nodes of a proposal run once before the vote, on the say-so of a person who could approve it alone.


@record
class Tried:
    """What a proposed node has come to in a trial.

    fence    of its attempt: below 0, since it belongs to no node of the run
    inputs   the upstreams with the attempts and digests of the results that it got
    sampled  it has run on a sample, or on what a sample gave, so its result is not used
    used_dry_run  a stand-in has answered for an action in it or above it, so its result is not used either
    items    those that were chosen from its list
    run_inputs  the names and digests of the run's inputs that it or a node above it reads; None up to release 0.10
    """

    state: NodeState
    fence: int
    why: str = ""
    inputs: tuple[tuple[str, int, str], ...] = ()
    seconds: float = 0.0
    result: ValueRef | None = None
    preview: ValueRef | None = None
    failure: Failure | None = None
    sampled: bool = False
    files: Files | None = None
    output: ValueRef | None = None
    used_dry_run: bool = False
    items: ItemChoice | None = None
    run_inputs: tuple[tuple[str, str], ...] | None = field(default=None, kw_only=True)
    is_check: bool = field(default=False, kw_only=True)  #: a voter's code runs in place of the node's


@record
class Trial:
    """A trial of a proposal: who has allowed it, when, and of which change (its digest).

    It is outdated once the proposal has other parameters, code or names. Its results are then not used."""

    by: str
    at: float
    change: bytes
    sample: bool
    number: int
    nodes: FrozenDict[Tried] = FrozenDict()
    is_outdated: bool = False

    @property
    def over(self) -> bool:
        """Whether nothing of it runs or waits any more."""
        return all(tried.state in SETTLED for tried in self.nodes.values())
