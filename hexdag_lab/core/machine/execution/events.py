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
    """Attempts are about to be submitted. This is journaled before the pool gets them.

    Attributes:
        nodes: The node and fence of each attempt.
        taken: The number of entries that left the frontier for them.
        from_lanes: The same for each lane.
    """

    nodes: tuple[tuple[str, int], ...]
    taken: int = 0
    from_lanes: FrozenDict[int] = FrozenDict()


@record
class AttemptsWithdrawn(Event):
    """Attempts were withdrawn. Their reports no longer count."""

    nodes: tuple[str, ...]
    why: str


@record
class NodeStarted(Event):
    """An attempt started on a worker.

    Attributes:
        repeat: How often the pool has started this attempt before.
        why: The reason for the repetition.
    """

    node: str
    version: int
    fence: int
    worker: str = ""
    why: str = ""
    repeat: int = 0


@record
class NodeRepeated(Event):
    """The pool ran an attempt whose result does not count.

    Attributes:
        in_vain: True if the attempt had failed or been withdrawn before the pool knew. False if the node already has a
            result, which stays.
    """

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
    output: Kept | None = None


@record
class ResultHeld(Event):
    """A result arrived before the reports of its upstreams. It counts once they have arrived."""

    node: str
    version: int
    fence: int
    seconds: float
    result: Kept
    worker: str = ""
    preview: Kept | None = None
    files: Files | None = None
    output: Kept | None = None


@record
class FilesMarked(Event):
    """The files of these nodes' results have changed, and `why` says how. An empty reason: they are as they were."""

    why: FrozenDict[str]


@record
class NodeKept(Event):
    """A result that was only in the memory of workers is now in a blob.

    Attributes:
        fence: The attempt that made it, if another result has replaced it meanwhile. Earlier versions still have it.
    """

    node: str
    version: int
    result: Kept
    fence: int = 0


@record
class NodePreviewed(Event):
    """The preview of a result, which was reported without it, is ready.

    Attributes:
        replaces: The SHA-256 of the placeholder that the result was reported with.
        output: The cell's output, now with the result.
    """

    node: str
    version: int
    replaces: str
    preview: Kept | None
    output: Kept | None = None


@record
class ResultsLost(Event):
    """Results were lost, because they were only in the memory of workers that are gone.

    Attributes:
        nodes: The node and fence of each result.
    """

    nodes: tuple[tuple[str, int], ...]


@record
class NodeRetrying(Event):
    """An attempt failed or was lost, or its result was lost, and the node is retried.

    Attributes:
        due: When it is retried; None for immediately.
        rescue: If true, it is not retried, and the return value of its `on_error` will replace its result.
    """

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
    """The last attempt of a node failed. It is not retried."""

    node: str
    version: int
    failure: Failure
    seconds: float = 0.0


@record
class NodesBlocked(Event):
    """Nodes will not run, because `node` failed."""

    node: str
    version: int
    nodes: tuple[str, ...]


@record
class NodeCheckpointed(Event):
    """A running node reached a safe point.

    Attributes:
        number: The number of the safe point; 0 before the node begins.
        saved: The saved state; None if there is no new one.
    """

    node: str
    version: int
    fence: int
    number: int
    saved: Kept | None = None
    bookmark: Bookmark | None = None


@record
class NodeMoving(Event):
    """A running node will move at its next safe point.

    Attributes:
        due: When it moves at the latest, in unix seconds.
    """

    node: str
    version: int
    to: str
    due: float
    proposal: str = ""


@record
class NodeMoved(Event):
    """A node moved to another worker, with the state that it saved last.

    Attributes:
        to: The worker; empty for any.
        why: Why the move was possible.
    """

    node: str
    version: int
    to: str
    why: str
    afresh: bool = False


@record
class NodeSkipped(Event):
    """A node skipped itself, or its condition was false. It has no result, and its downstreams continue without."""

    node: str
    version: int
    fence: int
    why: str
    seconds: float = 0.0


@record
class NodesSkipped(Event):
    """Nodes have no result because they need that of `node`, which was skipped, or failed and is optional."""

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
    """A node got the decision that it waited for, such as "APPLIED" or "REJECTED"."""

    node: str
    version: int
    decision: str


@record
class WaveCompleted(Event):
    """With `schedule="waves"`, all nodes of a wave are settled. If a change reopens the wave, this happens again.

    Attributes:
        wave: Its number, from 1.
        waves: The number of waves.
    """

    wave: int
    waves: int
    nodes: int


# -- leases of critical sections


@record
class LeasesClaimed(Event):
    """Nodes are about to acquire leases before they run.

    Attributes:
        nodes: Each node with the name of its lease.
    """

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
