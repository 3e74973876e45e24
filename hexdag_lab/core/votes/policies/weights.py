"""Policies that add up weights: majorities and quorums.

All weights and thresholds are exact fractions, so that no result depends on the order of additions.
"""

from __future__ import annotations

from collections.abc import Container, Iterable
from dataclasses import replace
from fractions import Fraction
from typing import TYPE_CHECKING, Any, Literal, NamedTuple

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.votes.agent import Role, Seat, weight_of
from hexdag_lab.core.votes.ballot import OBJECTIONS, Choice
from hexdag_lab.core.votes.policy import Ballots, Electorate, Opinion, Policy, Verdict, waiting_for


class _Count(NamedTuple):
    """Weights by choice. `out` are the seats that have not voted yet, the heaviest first.

    `cast` is the number of those that have, and `turnout` their weight."""

    yes: Fraction
    no: Fraction
    all: Fraction
    abstained: Fraction
    out_weight: Fraction
    out: tuple[str, ...]
    cast: int
    turnout: Fraction


def count(ballots: Ballots, electorate: Electorate, voters: frozenset[str]) -> _Count:
    """Add up the weights of the seats with a role in `voters`, without the proposer."""
    electorate = with_owners_no(ballots, electorate)
    yes = no = total = abstained = out_weight = turnout = Fraction(0)
    out: list[tuple[Fraction, str]] = []
    cast = 0
    for seat in electorate.seats:
        weight = voting_weight(seat, electorate, voters)
        if not weight:
            continue
        total += weight
        ballot = ballots.get(seat.id)
        if ballot is None:
            out_weight += weight
            out.append((-weight, seat.id))
        elif ballot.choice != Choice.ABSENT:
            cast += ballot.present
            turnout += weight * ballot.present
            if ballot.choice == Choice.APPROVE:
                yes += weight
            elif ballot.choice in (Choice.REJECT, Choice.REQUEST_CHANGES):
                no += weight
            else:
                abstained += weight
    return _Count(yes, no, total, abstained, out_weight, tuple(name for _, name in sorted(out)), cast, turnout)


def with_owners_no(ballots: Ballots, electorate: Electorate) -> Electorate:
    """Return the voters with the owner as a member, if the owner has said no.

    No vote waits for an owner who is no member, or agents could never decide alone. But they must not ignore a no."""
    ballot = ballots.get(electorate.owner)
    if not electorate.counts_owners_no or ballot is None or ballot.choice not in OBJECTIONS:
        return electorate
    seats = (replace(seat, implicit=False) if seat.id == electorate.owner else seat for seat in electorate.seats)
    return replace(electorate, seats=tuple(seats))


def with_silent_voters(electorate: Electorate, names: Container[str]) -> Electorate:
    """Return the voters with those named members among them that never vote, as models with `votes=False` do.

    They have no weight, so that no vote waits for them. But a delegate or a deadline can decide in their place."""
    seats = []
    for seat in electorate.seats:
        is_revived = seat.never_votes and seat.id in names
        seats.append(replace(seat, never_votes=False, weight=Fraction(1)) if is_revived else seat)
    return replace(electorate, seats=tuple(seats))


def voting_weight(seat: Seat, electorate: Electorate, voters: frozenset[str]) -> Fraction:
    """The weight of a seat's ballot; 0 if it is only advice."""
    return seat.weight if has_vote(seat, electorate, voters) else Fraction(0)


def has_vote(seat: Seat, electorate: Electorate, voters: frozenset[str]) -> bool:
    """Whether a seat is one of the voters: it votes, and is neither the proposer nor an implicit owner."""
    return not (seat.implicit or seat.never_votes) and seat.role in voters and seat.id != electorate.proposer


def roles(voters: Iterable[str]) -> frozenset[str]:
    """A set of roles from one name or several. Raises ValueError for an unknown role."""
    return frozenset(Role(v).value for v in ([voters] if isinstance(voters, str) else voters))


def _share(value: Any, what: str) -> Fraction:
    share = weight_of(value)
    if not 0 < share <= 1:
        raise ValueError(f"{what} must be above 0 and at most 1, not {value!r}")
    return share


CountedVotes = Literal["all", "cast"]
"""Whose weight a share refers to: that of all voters, or of the yes and no votes."""
ORCHESTRATORS: frozenset[str] = frozenset({"orchestrator"})


def _shown(share: Fraction) -> str:
    # Rounded down, so that a share just below the threshold does not look as if it had reached it.
    return f"{share.numerator * 100 // share.denominator / 100:.2f}"


@record
class Supermajority(Policy):
    """Accepts if the yes votes have at least a given share of the weight.

    Args:
        q: The share, above 0 and at most 1.
        base: "all" for the weight of all voters, "cast" for that of the yes and no votes.
        voters: The roles whose ballots count.
        name: The policy's name in explanations.
        strict: Whether the share must be more than `q`.
        sealed: If True, voters see only who has voted, not how, until they have voted themselves.

    Raises:
        ValueError: If the share, the base or a role is invalid.

    Example:
        >>> hx.Lab(policy=hx.Supermajority(0.66) & hx.Deadline(600))
    """

    q: Fraction = Fraction(2, 3)
    base: CountedVotes = "all"
    voters: frozenset[str] = ORCHESTRATORS
    name: str = "supermajority"
    strict: bool = False
    sealed: bool = False

    if TYPE_CHECKING:  # arguments may have wider types than the fields

        def __init__(
            self,
            q: float | Fraction = ...,
            base: CountedVotes = ...,
            voters: Iterable[str] = ...,
            name: str = ...,
            strict: bool = ...,
            sealed: bool = ...,
        ) -> None: ...

    def __post_init__(self) -> None:
        object.__setattr__(self, "q", _share(self.q, "the threshold"))
        object.__setattr__(self, "voters", roles(self.voters))
        if self.base not in ("all", "cast"):
            raise ValueError(f'base must be "all" or "cast", not {self.base!r}')

    def evaluate(self, ballots: Ballots, electorate: Electorate, now: float) -> Opinion:
        """Yes once the share `q` of the weight approves; no once that can no longer happen."""
        c = count(ballots, electorate, self.voters)
        if not c.all:
            return Opinion(Verdict.NO, "nobody may vote on this")
        base = c.all if self.base == "all" else c.yes + c.no + c.out_weight
        if not base:
            return Opinion(Verdict.NO, "nobody voted yes or no")
        needed = self.q * base
        text = self.progress_text(c.yes / base)
        if self._reached(c.yes, needed):
            return Opinion(Verdict.YES, text)
        # While ballots are missing, a voter who abstained can still vote. So count that ballot as open.
        open_weight = c.out_weight + (c.abstained if c.out else 0)
        most = c.all if self.base == "all" else c.yes + c.no + open_weight
        if not self._reached(c.yes + open_weight, self.q * most):
            return Opinion(Verdict.NO, f"{text}, cannot be reached any more")
        return waiting_for(c.out, text)

    def progress_text(self, share: Fraction) -> str:
        """Return "0.61 of 0.66" for the share of the weight that says yes.

        :meta private:"""
        return f"{_shown(share)} of {'more than ' * self.strict}{_shown(self.q)}"

    def seals(self) -> bool:
        return self.sealed

    def _reached(self, yes: Fraction, needed: Fraction) -> bool:
        return yes > needed if self.strict else yes >= needed


def Majority(voters: Iterable[str] = ORCHESTRATORS, base: CountedVotes = "cast", sealed: bool = False) -> Policy:
    """Return a policy that accepts if more than half of the weight votes yes.

    Args:
        voters: The roles whose ballots count.
        base: "cast" for the weight of the yes and no votes, "all" for that of all voters.
        sealed: Whether ballots are hidden from those who have not voted yet.

    Example:
        >>> hx.Majority() & hx.Quorum(voters=3)
    """
    return Supermajority(Fraction(1, 2), base, roles(voters), "majority", True, sealed)


def Unanimous(voters: Iterable[str] = ORCHESTRATORS, sealed: bool = False) -> Policy:
    """Return a policy that accepts if every voter says yes.

    Args:
        voters: The roles whose ballots count.
        sealed: Whether ballots are hidden from those who have not voted yet.

    Example:
        >>> hx.Unanimous() & hx.Deadline(600)
    """
    return Supermajority(Fraction(1), "all", roles(voters), "unanimous", sealed=sealed)


@record
class Quorum(Policy):
    """Rejects unless enough voters have cast a ballot.

    Args:
        voters: The minimum number of voters.
        share: The minimum share of the weight.
        roles: The roles whose ballots count.

    Raises:
        ValueError: If `voters` is negative, or `share` is above 1.

    Example:
        >>> hx.Majority() & hx.Quorum(share=0.6)
    """

    voters: int = 0
    share: Fraction = Fraction(0)
    roles: frozenset[str] = ORCHESTRATORS

    if TYPE_CHECKING:  # arguments may have wider types than the fields

        def __init__(self, voters: int = ..., share: float | Fraction = ..., roles: Iterable[str] = ...) -> None: ...

    def __post_init__(self) -> None:
        object.__setattr__(self, "share", weight_of(self.share))
        object.__setattr__(self, "roles", roles(self.roles))
        if type(self.voters) is not int or self.voters < 0 or self.share > 1:
            raise ValueError("a quorum needs voters=, 0 or more, or share=, a share of the weight of at most 1")

    def evaluate(self, ballots: Ballots, electorate: Electorate, now: float) -> Opinion:
        """No opinion once enough voters have taken part; no if too few are left; pending until then."""
        members = replace(electorate, counts_owners_no=False)  # a no must not help a proposal to its quorum
        c = count(ballots, members, self.roles)
        if not c.all and (self.voters or self.share):
            return Opinion(Verdict.NO, "nobody may vote on this")
        if c.cast >= self.voters and c.turnout >= self.share * c.all:
            return Opinion(Verdict.NONE, "")
        text = f"quorum {c.cast} of {self.voters} voters" if self.voters else f"quorum {float(self.share):.0%}"
        if c.cast + len(c.out) < self.voters or c.turnout + c.out_weight < self.share * c.all:
            return Opinion(Verdict.NO, f"{text} cannot be reached")
        return waiting_for(c.out, text)
