"""The events about trials."""

from __future__ import annotations

from ...base.codec import record
from ...runs.trial import Tried
from ...votes.signed import Proof
from ..event import Event


@record
class TrialStarted(Event):
    """A person let the nodes of a proposal run once before the vote.

    Attributes:
        sample: Whether nodes that have a sample run on it.
    """

    proposal: str
    by: str
    change: bytes
    sample: bool
    nodes: tuple[str, ...]
    via: str = ""
    proof: Proof | None = None


@record
class NodeTried(Event):
    """A proposed node started or ended in a trial."""

    proposal: str
    node: str
    version: int
    tried: Tried
