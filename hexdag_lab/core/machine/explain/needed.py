"""Whose yes a proposal still waits for.

A combined policy lists the voters of all its parts. Under "solo" it lists every person, although only the owner's
approval counts. This module tries approvals on the policy to find out whose are really needed.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import NamedTuple

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.core.votes.ballot import Ballot, Choice
from hexdag_lab.core.votes.policies.people import opinion_of
from hexdag_lab.core.votes.policies.tool_vote import ToolVote
from hexdag_lab.core.votes.policies.weights import Supermajority
from hexdag_lab.core.votes.policy import Policy, Verdict

MOST_TRIED = 12  #: missing voters up to which the policy is asked about each
MOST_NAMED = 4
MAX_NAME_LENGTH = 40


class Needed(NamedTuple):
    """The missing approvals: from everybody in `each`, and from at least one of `some`."""

    each: tuple[str, ...] = ()
    some: tuple[str, ...] = ()

    @property
    def names(self) -> tuple[str, ...]:
        """All of them."""
        return (*self.each, *self.some)

    def words(self, viewer: str = "") -> str:
        """Return "dana", "you or lea", or "dana, and lea or sam"; empty if nobody is needed."""
        each, some = (_named(names, viewer) for names in self)
        return ", and ".join(filter(None, (listed(each), " or ".join(some))))


def as_seen_by(names: Iterable[str], viewer: str) -> list[str]:
    """Return names with the viewer first, as "you"."""
    return ["you" if name == viewer else name for name in sorted(names, key=lambda name: name != viewer)]


def _named(names: tuple[str, ...], viewer: str) -> list[str]:
    shown = [_short(name) for name in as_seen_by(names, viewer)]
    if len(shown) <= MOST_NAMED:
        return shown
    return [*shown[: MOST_NAMED - 1], f"{len(shown) - MOST_NAMED + 1} others"]


def _short(name: str) -> str:
    line = safe_line(name)
    return line if len(line) <= MAX_NAME_LENGTH else line[: MAX_NAME_LENGTH - 1] + "…"


def needed_for(state: RunState, proposal: Proposal, viewer: str = "") -> Needed:
    """Return the voters whose yes a proposal waits for."""
    electorate = proposal.electorate
    if proposal.terminal or electorate is None or state.is_suspended(proposal):
        return Needed()
    policy = state.policy_for(proposal)
    missing = proposal.tally(policy, state.at, viewer).needs
    if not 1 < len(missing) <= MOST_TRIED or proposal.sealed_to(viewer, policy):  # it would reveal the ballots
        return Needed(some=missing)
    is_by_weight = any(isinstance(leaf, Supermajority) or leaf.learns() for leaf in leaves(policy))
    if is_by_weight and not (state.owner in missing and _is_owner_weightless(state, proposal)):  # every weight counts
        return Needed(some=missing)

    def passes(voters: Iterable[str]) -> bool:
        ballots = proposal.cast() | {name: Ballot(Choice.APPROVE, voter=name, at=state.at) for name in voters}
        return opinion_of(policy, ballots, electorate, state.at).verdict is Verdict.YES

    if not passes(missing):
        return Needed(some=missing)
    each = tuple(name for name in missing if not passes(other for other in missing if other != name))
    if is_by_weight:
        is_owner_idle = state.owner not in each and passes(each)  # a colleague who is needed anyway also stands in
        return Needed(some=tuple(name for name in missing if name != state.owner or not is_owner_idle))
    return Needed(each, () if passes(each) else tuple(name for name in missing if name not in each))


def _is_owner_weightless(state: RunState, proposal: Proposal) -> bool:
    seats = () if proposal.electorate is None else proposal.electorate.seats
    return any(seat.id == state.owner and seat.implicit for seat in seats)


def rejected_by(state: RunState, proposal: Proposal, viewer: str = "") -> tuple[str, ...]:
    """Return the voters whose rejection has left a proposal open, as far as `viewer` may know."""
    if proposal.state is not ProposalState.OPEN:
        return ()
    ballots = proposal.seen_by(viewer, state.policy_for(proposal))
    return tuple(ballot.voter for ballot in ballots if ballot.choice is Choice.REJECT)


def describe_wait(state: RunState, proposal: Proposal, viewer: str = "") -> str:
    """Return "p1 waits for dana", with any rejection that has not decided it; empty if it waits for no vote."""
    voters = needed_for(state, proposal, viewer).words(viewer)
    if proposal.state is not ProposalState.OPEN or not voters:
        return ""
    text = f"{proposal.id} waits for {voters}"
    if against := rejected_by(state, proposal, viewer):
        return f"{text}: the rejection by {listed(_named(against, viewer))} does not decide it"
    return text


def describe_weightless_owner(state: RunState, proposal: Proposal) -> str:
    """Say that the owner's yes has no weight in a majority, and how to get some; empty if that does not matter."""
    electorate = proposal.electorate
    is_weightless = _is_owner_weightless(state, proposal)
    is_by_weight = any(isinstance(leaf, Supermajority) for leaf in leaves(state.policy_for(proposal)))
    # Agents may reject it before the owner has seen it, so a rejected one says so too.
    if not (is_weightless and is_by_weight) or proposal.state not in (ProposalState.OPEN, ProposalState.REJECTED):
        return ""
    assert electorate is not None
    # The ballots of others are left out, because they may be sealed.
    own_yes = {state.owner: Ballot(Choice.APPROVE, voter=state.owner, at=state.at)}
    if opinion_of(state.policy_for(proposal), own_yes, electorate, electorate.opened_at).verdict is Verdict.YES:
        return ""
    owner = safe_line(state.owner)
    text = f"{owner} owns the lab, but has no weight in this majority"
    if electorate.counts_owners_no:
        text = f"{owner} owns the lab, but is no member: their no counts, but the majority needs the yes of others"
    return f"{text}; to count in later votes: lab.add_agent(hx.HumanAgent({owner!r}))"


def leaves(policy: Policy) -> Iterator[Policy]:
    """The simple policies that a combined policy consists of."""
    if isinstance(policy, ToolVote):
        policy = policy.policy
    parts = getattr(policy, "parts", None)
    if parts is None:
        yield policy
    for part in parts or ():
        yield from leaves(part)
