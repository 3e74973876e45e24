"""`Delegate`: if a voter does not vote, the ballot of their delegate counts instead."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace
from fractions import Fraction
from typing import TYPE_CHECKING, Any

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.votes.agent import Seat, weight_of
from hexdag_lab.core.votes.ballot import Ballot, Choice
from hexdag_lab.core.votes.policy import Ballots, Electorate, Opinion, Policy, WrappingPolicy

from .weights import ORCHESTRATORS, roles, voting_weight, with_silent_voters

MAX_LINKS = 3  #: from a voter over a chain of delegates to the one whose ballot counts


@record
class Delegate(WrappingPolicy):
    """Adds delegation to a policy: for a voter who has not voted, the delegate's ballot counts.

    A voter's own ballot always replaces the delegate's. If the delegate has not voted either, the ballot of the
    delegate's delegate counts, and so on, over at most three links. A longer chain, or a loop, counts as an abstention.
    If the last delegate has not voted yet, the ballot is still open.

    Under `LogOdds`, a delegate's ballot is one piece of evidence and counts once, so those who delegate abstain.

    A model with `votes=False` has no weight to pass on, unless there is no other voter.

    Args:
        policy: The policy that decides.
        to: The delegate of each voter.
        most: The largest share of all weight that one delegate can vote with, including the delegate's own. The rest
            abstains.
        voters: The roles whose ballots count.

    Raises:
        ValueError: If `most` is not above 0 and at most 1.

    Example:
        >>> hx.Delegate(hx.Majority(), {"marie": "critic"})
    """

    policy: Policy
    to: Mapping[str, str] = FrozenDict()
    most: Fraction = Fraction(2, 5)
    voters: frozenset[str] = ORCHESTRATORS

    if TYPE_CHECKING:  # arguments may have wider types than the fields

        def __init__(
            self, policy: Policy, to: Mapping[str, str] = ..., most: float | Fraction = ..., voters: Iterable[str] = ...
        ) -> None: ...

    def __post_init__(self) -> None:
        if not hasattr(self.policy, "evaluate") or not hasattr(self.to, "items"):
            raise TypeError("Delegate takes a policy and {voter: delegate}")
        named = {_name(voter): _name(delegate) for voter, delegate in self.to.items()}
        object.__setattr__(self, "to", FrozenDict(named))
        object.__setattr__(self, "most", weight_of(self.most))
        object.__setattr__(self, "voters", roles(self.voters))
        if not 0 < self.most <= 1:
            raise ValueError(f"most must be a share above 0 and at most 1, not {self.most}")

    def evaluate(self, ballots: Ballots, electorate: Electorate, now: float) -> Opinion:
        return self.policy.evaluate(*self.represented(ballots, electorate), now)

    def represented(self, ballots: Ballots, electorate: Electorate) -> tuple[Ballots, Electorate]:
        """Ballots and electorate with the ballots of delegates added."""
        electorate = self._with_represented_models(electorate)
        ballots = {s.id: ballots[s.id] for s in electorate.seats if s.id in ballots and s.id != electorate.proposer}
        speaks = {seat.id: self.speaker(seat.id, ballots) for seat in electorate.seats if not _voted(ballots, seat.id)}
        spoken = {voter: name for voter, name in speaks.items() if name is not None}
        if not spoken:
            return ballots, electorate
        share = self._shares(spoken, electorate)
        cast, seats = dict(ballots), list[Seat]()
        for seat in electorate.seats:
            name = spoken.get(seat.id)
            if name is None:
                seats.append(seat)
                continue
            cast[seat.id] = replace(ballots[name], voter=seat.id) if name else Ballot(Choice.ABSTAIN, voter=seat.id)
            part = share.get(name, Fraction(1))
            seats.append(replace(seat, weight=seat.weight * part))
            if part < 1:  # the weight beyond the delegate's share still counts as present, but abstains
                rest = f"{seat.id} beyond {name}'s share"
                seats.append(replace(seat, id=rest, weight=seat.weight * (1 - part)))
                cast[rest] = Ballot(Choice.ABSTAIN, voter=rest)
        logits = electorate.earned.logits.without(spoken)
        earned = replace(electorate.earned, logits=logits)
        counts_no = electorate.counts_owners_no and electorate.owner not in spoken  # only the owner's own no counts
        return cast, replace(electorate, seats=tuple(seats), earned=earned, counts_owners_no=counts_no)

    def _with_represented_models(self, electorate: Electorate) -> Electorate:
        """If nobody else may vote, count the members that never vote, as far as their delegates can."""
        if any(voting_weight(seat, electorate, self.voters) for seat in electorate.seats):
            return electorate
        delegates = {seat.id: Ballot(Choice.APPROVE) for seat in electorate.seats if not seat.never_votes}
        return with_silent_voters(electorate, {voter for voter in self.to if self.speaker(voter, delegates)})

    def speaker(self, voter: str, ballots: Ballots) -> str | None:
        """The delegate whose ballot counts for a voter: "" if the chain is invalid, None if none has voted yet."""
        name, seen = voter, {voter}
        while (name := self.to.get(name, "")) and name not in seen and len(seen) <= MAX_LINKS:
            if _voted(ballots, name):
                return name
            seen.add(name)
        return "" if name else None

    def _shares(self, spoken: Mapping[str, str], electorate: Electorate) -> dict[str, Fraction]:
        """Delegate -> the part of the delegated weight that this delegate can vote with."""
        weights = {seat.id: voting_weight(seat, electorate, self.voters) for seat in electorate.seats}
        given: dict[str, Fraction] = {}
        for voter, name in spoken.items():
            if name:
                given[name] = given.get(name, Fraction(0)) + weights[voter]
        room = self.most * sum(weights.values(), Fraction(0))
        return {
            name: min(Fraction(1), max(Fraction(0), room - weights.get(name, Fraction(0))) / weight)
            for name, weight in given.items()
            if weight
        }


def _name(agent: Any) -> str:
    name = getattr(agent, "id", agent)
    if not isinstance(name, str) or not name:
        raise ValueError(f"a voter and their delegate must be agents or their names, not {agent!r}")
    return name


def _voted(ballots: Ballots, name: str) -> bool:
    return name in ballots and ballots[name].present
