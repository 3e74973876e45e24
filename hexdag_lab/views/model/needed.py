"""Whose yes a proposal still waits for.

A combined policy lists the voters of all its parts. Under "solo" it lists every person, although only the owner's
approval counts. This module tries approvals on the policy to find out whose are really needed.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from ...core.base.wording import listed
from ...core.machine.state import RunState
from ...core.votes.ballot import Ballot, Choice
from ...core.votes.policies.people import opinion_of
from ...core.votes.policies.weights import Supermajority
from ...core.votes.policy import Opinion, Policy, Verdict
from ...core.votes.proposal import Proposal
from . import wording

MOST_TRIED = 12  #: missing voters up to which the policy is asked about each
MOST_NAMED = 4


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
    shown = [wording.clean(name, 40) for name in as_seen_by(names, viewer)]
    if len(shown) <= MOST_NAMED:
        return shown
    return [*shown[: MOST_NAMED - 1], f"{len(shown) - MOST_NAMED + 1} others"]


def needed_for(state: RunState, proposal: Proposal, viewer: str = "") -> Needed:
    """Return the voters whose yes a proposal waits for."""
    electorate = proposal.electorate
    if proposal.terminal or electorate is None:
        return Needed()
    missing = proposal.tally(state.policy, state.at, viewer).needs
    if not 1 < len(missing) <= MOST_TRIED or proposal.sealed_to(viewer, state.policy):  # it would reveal the ballots
        return Needed(some=missing)
    if any(isinstance(leaf, Supermajority) or leaf.learns() for leaf in leaves(state.policy)):  # every weight counts
        return Needed(some=missing)

    def passes(voters: Iterable[str]) -> bool:
        ballots = proposal.cast() | {name: Ballot(Choice.APPROVE, voter=name, at=state.at) for name in voters}
        return opinion_of(state.policy, ballots, electorate, state.at).verdict is Verdict.YES

    if not passes(missing):
        return Needed(some=missing)
    each = tuple(name for name in missing if not passes(other for other in missing if other != name))
    return Needed(each, () if passes(each) else tuple(name for name in missing if name not in each))


def leaves(policy: Policy) -> Iterator[Policy]:
    """The simple policies that a combined policy consists of."""
    parts = getattr(policy, "parts", None)
    if parts is None:
        yield policy
    for part in parts or ():
        yield from leaves(part)


def progress(opinion: Opinion) -> str:
    """Return the text of an opinion without its lists of missing voters: "0.61 of 0.66"."""
    if not opinion.needs:
        return opinion.text
    name = "|".join(map(re.escape, sorted(opinion.needs, key=len, reverse=True)))
    text = re.sub(rf"(^|, |; | or )needs ({name})( or ({name}))*(?=$|; | or )", "", opinion.text)
    return text.removeprefix("; ").removeprefix(" or ")
