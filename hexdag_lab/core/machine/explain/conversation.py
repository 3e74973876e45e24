"""A review as a conversation: a proposal's earlier revisions, the requests for changes, and its rivals.

All of it is derived from the state. Texts are as their authors wrote them: uncut, and not cleaned.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping
from typing import Literal, NamedTuple

from hexdag_lab.core.base.speedups import last_answer
from hexdag_lab.core.dag.renaming import added_entries
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.votes.ballot import Choice


class Remark(NamedTuple):
    """One entry in the thread of a review.

    Attributes:
        kind: "proposal" for the reason of a revision, "request" for a request for changes to it.
        proposal: The id of that revision.
        by: Who wrote it.
        text: The reason or the request, which nobody has checked.
        at: When it was written, in unix seconds.
        nodes: The nodes that a request is about; none means the whole proposal.
    """

    kind: Literal["proposal", "request"]
    proposal: str
    by: str
    text: str
    at: float
    nodes: tuple[str, ...] = ()


class Rival(NamedTuple):
    """Another undecided proposal for some of the same nodes.

    Attributes:
        proposal: Its id.
        by: Its proposer.
        nodes: The nodes that both add, change, remove or give a result, sorted.
    """

    proposal: str
    by: str
    nodes: tuple[str, ...]


def requests_in(state: RunState, proposal: Proposal, viewer: str | None = None) -> tuple[Remark, ...]:
    """Return the requests for changes to a proposal that `viewer` may read, the oldest first. None reads all."""
    asked = [
        ballot
        for ballot in proposal.seen_by(viewer, state.policy_for(proposal))
        if ballot.choice is Choice.REQUEST_CHANGES
    ]
    asked.sort(key=lambda ballot: ballot.at)
    return tuple(Remark("request", proposal.id, b.voter, b.reason, b.at, b.nodes) for b in asked)


def previous(state: RunState, proposal: Proposal) -> Proposal | None:
    """Return the revision that a proposal answers; None for a first one."""
    while proposal.renews and not proposal.in_reply_to:
        proposal = state.proposals[proposal.renews]
    return state.proposals.get(proposal.in_reply_to)


def thread(state: RunState, proposal: Proposal, viewer: str | None = None) -> tuple[Remark, ...]:
    """Return each revision up to this one, the first one first, followed by the requests for changes to it."""
    revisions = [proposal]
    while (earlier := previous(state, revisions[-1])) is not None:
        revisions.append(earlier)
    return tuple(
        remark
        for one in reversed(revisions)
        for remark in (Remark("proposal", one.id, one.proposer, one.reason, one.at), *requests_in(state, one, viewer))
    )


def rivals(state: RunState, proposal: Proposal, most: int | None = None) -> tuple[Rival, ...]:
    """Return the other undecided proposals for the nodes of an undecided one: the oldest first, at most `most`."""
    if proposal.terminal:
        return ()
    nodes, by_node = _nodes_of(proposal), _open_by_node(state.proposals)
    others = {other.id: other for name in nodes for other in by_node.get(name, [])[: most and most + 1]}
    others.pop(proposal.id, None)
    oldest_first = sorted(others.values(), key=lambda other: (other.at, other.id))
    found = (Rival(other.id, other.proposer, _contested(proposal, other)) for other in oldest_first)
    return tuple(rival for rival in found if rival.nodes)[:most]


def _contested(proposal: Proposal, other: Proposal) -> tuple[str, ...]:
    """The nodes that both proposals name, without those that both add alike, which run once."""
    ours = added_entries(proposal.changeset)
    theirs = added_entries(other.changeset)
    shared = {name for name in ours.keys() & theirs.keys() if ours[name].digest == theirs[name].digest}
    return tuple(sorted((_nodes_of(proposal) & _nodes_of(other)) - shared))


def _nodes_of(proposal: Proposal) -> set[str]:
    return {*proposal.changeset.nodes, *proposal.changeset.results}


@last_answer  # a screen asks for the rivals of every open proposal
def _open_by_node(proposals: Mapping[str, Proposal]) -> dict[str, list[Proposal]]:
    found = defaultdict[str, list[Proposal]](list)
    for proposal in sorted((one for one in proposals.values() if not one.terminal), key=lambda one: (one.at, one.id)):
        for name in _nodes_of(proposal):
            found[name].append(proposal)
    return dict(found)
