"""The events about versions, proposals and ballots."""

from __future__ import annotations

from ...base.codec import record
from ...dag.changeset import Changeset
from ...dag.conflict import Conflict
from ...votes.ballot import Ballot
from ...votes.proposal import Effect, Judgement, Proposal
from ..event import Event


@record
class VersionCommitted(Event):
    """The graph changed. `restarted` and `rerun` nodes lose their work.

    Attributes:
        scored: Whether its voters are judged by the objective. Earlier releases never set it.
    """

    version: int
    changeset: Changeset
    proposal: str
    by: str
    reason: str = ""
    restarted: tuple[str, ...] = ()
    rerun: tuple[str, ...] = ()
    scored: bool = False


@record
class ProposalMade(Event):
    """A proposal was made.

    Attributes:
        proposal: The proposal with its checks, effect and electorate.
    """

    proposal: Proposal


@record
class _Moved(Event):
    proposal: str
    why: str = ""
    by: str = ""


@record
class ProposalOpened(_Moved):
    """The vote on a proposal began."""


@record
class ProposalApproved(_Moved):
    """A proposal was approved.

    Attributes:
        waits: The nodes that have to finish before it is applied.
    """

    waits: tuple[str, ...] = ()


@record
class ProposalApplied(_Moved):
    """A proposal became part of the graph, as a new version.

    Attributes:
        lost: The seconds of work that were discarded for it.
    """

    version: int = 0
    lost: float | None = None


@record
class ProposalRejected(_Moved):
    """A proposal was rejected by its checks or its voters.

    Attributes:
        why: The reason.
    """


@record
class ProposalExpired(_Moved):
    """The deadline passed while the vote was pending, which its policy counts as a no."""


@record
class ProposalWithdrawn(_Moved):
    """A proposal was withdrawn by its proposer."""


@record
class ProposalConflicted(_Moved):
    """A proposal no longer fits the graph.

    Attributes:
        conflict: Both intents.
        other: The proposal that was applied first.
        told: The two proposers.
    """

    conflict: Conflict | None = None
    other: str = ""
    told: tuple[str, ...] = ()


@record
class ProposalSuperseded(_Moved):
    """The graph already has a proposal's change, or another proposal replaces it.

    Attributes:
        other: The proposal that replaces it, if any.
    """

    other: str = ""


@record
class ProposalRevised(Event):
    """The effect of a proposal changed with the graph, so it needs a new vote.

    Attributes:
        why: What changed.
        asks: The voters who are asked again because their limits are exceeded; empty if all are.
    """

    proposal: str
    changeset: Changeset
    effect: Effect
    why: str
    asks: tuple[str, ...] = ()


@record
class BallotCast(Event):
    """A voter has voted. The last ballot of each counts."""

    proposal: str
    ballot: Ballot


@record
class ProposalJudged(Event):
    """A person has said how a decided proposal turned out; this may come after the end of the run."""

    proposal: str
    judged: Judgement
