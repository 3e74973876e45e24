"""A trial: the nodes of a proposal run once before the vote, on the say-so of a person who could approve it alone."""

from __future__ import annotations

from ..base.codec import record
from ..base.frozen import FrozenDict
from .files import Files
from .run import SETTLED, Failure, NodeState
from .value import Kept


@record
class Tried:
    """What a proposed node has come to in a trial.

    fence    of its attempt: below 0, since it belongs to no node of the run
    inputs   the upstreams with the attempts and digests of the results that it got
    sampled  it has run on a sample, or on what a sample gave, so its result is not used
    """

    state: NodeState
    fence: int
    why: str = ""
    inputs: tuple[tuple[str, int, str], ...] = ()
    seconds: float = 0.0
    result: Kept | None = None
    preview: Kept | None = None
    failure: Failure | None = None
    sampled: bool = False
    files: Files | None = None
    output: Kept | None = None


@record
class Trial:
    """A trial of a proposal: who has allowed it, when, and of which change (its digest)."""

    by: str
    at: float
    change: bytes
    sample: bool
    number: int
    nodes: FrozenDict[Tried] = FrozenDict()

    @property
    def over(self) -> bool:
        """Whether nothing of it runs or waits any more."""
        return all(tried.state in SETTLED for tried in self.nodes.values())
