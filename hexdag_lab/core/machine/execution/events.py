"""The events about attempts: submitted, begun, ended, moved, waiting for a lock."""

from __future__ import annotations

from ...base.codec import record
from ...base.frozen import FrozenDict
from ...runs.files import Files
from ...runs.run import Bookmark, Failure
from ...runs.value import Kept
from ..event import Event


@record
class AttemptsSubmitted(Event):
    """The intent to run: journaled before the pool hears of it. `nodes` are (node, fence); `taken` entries left the
    frontier for it, and `from_lanes` of each lane."""

    nodes: tuple[tuple[str, int], ...]
    taken: int = 0
    from_lanes: FrozenDict[int] = FrozenDict()


@record
class AttemptsWithdrawn(Event):
    """Attempts were taken back: their reports no longer count."""

    nodes: tuple[str, ...]
    why: str


@record
class NodeStarted(Event):
    """An attempt begins on a worker. `repeat`: how often the pool has begun this one before, and `why`."""

    node: str
    version: int
    fence: int
    worker: str = ""
    why: str = ""
    repeat: int = 0


@record
class NodeRepeated(Event):
    """The pool ran an attempt whose result does not count.

    Either the node already has a result, which stays; or, `in_vain`, the attempt had failed or been taken back before
    the pool heard of that."""

    node: str
    version: int
    fence: int
    worker: str
    why: str
    repeat: int
    in_vain: bool = False


@record
class NodeSucceeded(Event):
    """The result of the current attempt counts from now on."""

    node: str
    version: int
    fence: int
    seconds: float
    result: Kept
    worker: str = ""
    preview: Kept | None = None
    files: Files | None = None


@record
class ResultHeld(Event):
    """A result came before its upstreams' own reports; it counts when they are in."""

    node: str
    version: int
    fence: int
    seconds: float
    result: Kept
    worker: str = ""
    preview: Kept | None = None
    files: Files | None = None


@record
class FilesMarked(Event):
    """The files of these nodes' results have changed, and `why` says how. An empty reason: they are as they were."""

    why: FrozenDict[str]


@record
class NodeKept(Event):
    """A result that was in workers' memory only is now in a blob. `fence`: of the attempt that made it, if another
    result has taken its place meanwhile; earlier versions still have it."""

    node: str
    version: int
    result: Kept
    fence: int = 0


@record
class ResultsLost(Event):
    """These results were only in the memory of workers that are gone; `nodes` are (node, fence)."""

    nodes: tuple[tuple[str, int], ...]


@record
class NodeRetrying(Event):
    """An attempt failed or was lost, or its result was, and the node is retried; `due` is the time, None: immediately.

    `rescue`: it is not retried; the return value of the node's `on_error` will replace its result."""

    node: str
    version: int
    why: str
    due: float | None = None
    failure: Failure | None = None
    rescue: bool = False


@record
class RetryDue(Event):
    """The backoff of a node is over."""

    node: str
    version: int


@record
class NodeFailed(Event):
    """The last attempt failed: nothing of it is tried again."""

    node: str
    version: int
    failure: Failure
    seconds: float = 0.0


@record
class NodesBlocked(Event):
    """These will not run because `node` failed."""

    node: str
    version: int
    nodes: tuple[str, ...]


@record
class NodeCheckpointed(Event):
    """A running node is at its safe point of that `number`, 0 before it begins; `saved`: None, nothing new."""

    node: str
    version: int
    fence: int
    number: int
    saved: Kept | None = None
    bookmark: Bookmark | None = None


@record
class NodeMoving(Event):
    """A running node is to move at its next safe point, and at `due` (unix seconds) in any case."""

    node: str
    version: int
    to: str
    due: float
    proposal: str = ""


@record
class NodeMoved(Event):
    """A node moved to the worker `to` (empty: any), with the state that it saved last; `why` this was possible."""

    node: str
    version: int
    to: str
    why: str
    afresh: bool = False


@record
class NodeSkipped(Event):
    """Its own condition said no, or it said so itself: it has no result, and what depends on it goes on without."""

    node: str
    version: int
    fence: int
    why: str
    seconds: float = 0.0


@record
class NodesSkipped(Event):
    """These have no result because they need that of `node`, which was skipped, or failed and is optional."""

    node: str
    version: int
    nodes: tuple[str, ...]


@record
class NodeSuspended(Event):
    """A node waits for a decision. Its attempt has ended; the node is called again with its saved state."""

    node: str
    version: int
    waits_for: str
    saved: Kept | None = None


@record
class NodeResumed(Event):
    """The decision that a node waited for: "APPLIED", "REJECTED", …"""

    node: str
    version: int
    decision: str


@record
class WaveCompleted(Event):
    """With `schedule="waves"`: all nodes of a wave are settled; `wave` counts 1, 2, ... of `waves`. A change that opens
    a wave again lets it be completed again."""

    wave: int
    waves: int
    nodes: int


# -- leases of critical sections


@record
class LeasesClaimed(Event):
    """The intent to take leases before running; `nodes` are (node, the lease's name)."""

    nodes: tuple[tuple[str, str], ...]


@record
class LeaseHeld(Event):
    """The node holds the lease that it claimed."""

    node: str
    version: int


@record
class LeaseAwaited(Event):
    """Another lab or node holds the lease."""

    node: str
    version: int
    holder: str
