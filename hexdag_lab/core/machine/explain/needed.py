"""Whose yes a proposal still waits for.

A combined policy lists the voters of all its parts. Under "solo" it lists every person, although only the owner's
approval counts. This module tries approvals on the policy to find out whose are really needed.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from itertools import combinations
from math import comb
from typing import NamedTuple

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState, Tally
from hexdag_lab.core.votes.ballot import Ballot, Choice
from hexdag_lab.core.votes.policies.people import opinion_of
from hexdag_lab.core.votes.policies.tool_vote import ToolVote
from hexdag_lab.core.votes.policies.weights import Supermajority
from hexdag_lab.core.votes.policy import Policy, Verdict, progress_of, with_progress

MOST_TRIED = 12  #: missing voters up to which the policy is asked about each
MAX_COMBINED = 6  #: missing voters up to which it is asked about each combination
MAX_ALTERNATIVES = 3  #: groups of voters that a sentence lists
MOST_NAMED = 4
MAX_NAME_LENGTH = 40


class Needed(NamedTuple):
    """The voters whose yes a proposal waits for.

    `passes` says whether the yes of some of them would be enough. It is None if that would reveal sealed ballots."""

    names: tuple[str, ...] = ()
    passes: Callable[[Iterable[str]], bool] | None = None

    def words(self, viewer: str = "") -> str:
        """Return "dana", "you or lea", "you and lea", or "dana, and lea or sam"; empty if nobody is needed."""
        names, passes = self
        if len(names) < 2:
            return listed(_named(names, viewer))
        if passes is None:
            return _some_of(names, viewer)
        if all(passes([name]) for name in names) or not passes(names):  # a policy may ask its voters in stages
            return " or ".join(_named(names, viewer))
        if len(names) > MOST_TRIED:
            is_unanimous = not any(passes(set(names) - {name}) for name in names)
            return listed(_named(names, viewer)) if is_unanimous else _some_of(names, viewer)
        each = tuple(name for name in names if not passes(set(names) - {name}))
        if passes(each):
            return listed(_named(each, viewer))
        others = tuple(name for name in names if name not in each)
        choice = _choice_among(others, lambda group: passes([*each, *group]), viewer)
        if each and ", or " in choice:
            choice = f"either {choice}"
        return ", and ".join(filter(None, (listed(_named(each, viewer)), choice)))


def _choice_among(names: tuple[str, ...], passes: Callable[[Iterable[str]], bool], viewer: str) -> str:
    """Return "lea or sam", "2 of ann, lea and sam", or "ann, or lea and sam", for voters who can each be spared."""
    if all(passes([name]) for name in names):
        return " or ".join(_named(names, viewer))
    if len(names) > MAX_COMBINED:
        return _some_of(names, viewer)
    groups: list[tuple[str, ...]] = []  # each is enough, and no part of it is
    for size in range(1, len(names) + 1):
        for group in combinations(names, size):
            if not any(set(smaller) <= set(group) for smaller in groups) and passes(group):
                groups.append(group)
    members = tuple(name for name in names if any(name in group for group in groups))
    size = len(groups[0])
    if len(groups[-1]) == size and len(groups) == comb(len(members), size):
        shown = _named(members, viewer)
        return " or ".join(shown) if size == 1 else f"{size} of {listed(shown)}"
    if len(groups) > MAX_ALTERNATIVES:
        return _some_of(members, viewer, at_least=size)
    return ", or ".join(listed(_named(group, viewer)) for group in groups)


def _some_of(names: tuple[str, ...], viewer: str, at_least: int | None = None) -> str:
    """Return "some of 5 voters (you, ann, lea and 2 others)", if too many groups would be enough to list them."""
    how_many = "some" if at_least is None else f"at least {at_least}"
    return f"{how_many} of {len(names)} voters ({listed(_named(names, viewer))})"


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
    if proposal.sealed_to(viewer, policy):
        return Needed(missing)

    def passes(voters: Iterable[str]) -> bool:
        ballots = proposal.cast() | {name: Ballot(Choice.APPROVE, voter=name, at=state.at) for name in voters}
        return opinion_of(policy, ballots, electorate, state.at).verdict is Verdict.YES

    is_by_weight = any(isinstance(leaf, Supermajority) or leaf.learns() for leaf in leaves(policy))
    if is_by_weight and not (state.owner in missing and _is_owner_weightless(state, proposal)):  # every weight counts
        return Needed(missing, passes)
    if not 1 < len(missing) <= MOST_TRIED or not passes(missing):
        return Needed(missing, passes)
    each = tuple(name for name in missing if not passes(other for other in missing if other != name))
    if is_by_weight:
        is_owner_idle = state.owner not in each and passes(each)  # a colleague who is needed anyway also stands in
        return Needed(tuple(name for name in missing if name != state.owner or not is_owner_idle), passes)
    others = () if passes(each) else tuple(name for name in missing if name not in each)
    return Needed((*each, *others), passes)


def tally_of(state: RunState, proposal: Proposal, viewer: str | None = None) -> Tally:
    """Return a proposal's tally, with "needs dana and lea" if one yes is not enough. A policy always says "or"."""
    tally = proposal.tally(state.policy_for(proposal), state.at, viewer)
    progress = progress_of(tally.opinion)
    if progress == tally.text:  # it names nobody, or is the text of a user's own policy
        return tally
    needed = needed_for(state, proposal, viewer or "")
    if len(needed.names) < 2 or needed.passes is None or all(needed.passes([name]) for name in needed.names):
        return tally
    text = ", ".join(filter(None, (progress, f"needs {needed.words()}")))
    return tally._replace(opinion=with_progress(tally.opinion._replace(text=text), progress))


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
    if proposal.is_answer:  # the owner decides on it whenever the majority cannot
        return ""
    assert electorate is not None
    policy = state.policy_for(proposal)
    # If the others have said yes already, the owner needs no weight. Sealed ballots must not show in this way.
    is_public = proposal.state is ProposalState.OPEN and not policy.seals()
    ballots = {ballot.voter: ballot for ballot in proposal.ballots} if is_public else {}
    own_yes = {state.owner: Ballot(Choice.APPROVE, voter=state.owner, at=state.at)}
    outcomes = (opinion_of(policy, votes, electorate, electorate.opened_at) for votes in (own_yes, ballots | own_yes))
    if any(outcome.verdict is Verdict.YES for outcome in outcomes):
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
