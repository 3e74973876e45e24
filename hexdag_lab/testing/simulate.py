"""Simulates how often policies decide correctly for a given group of voters.

    cast = [Voter("ann", right=0.85), *Voter.several(4, "bot", right=0.65, family="gpt", together=0.8)]
    print(simulate_votes(cast))

It uses the real policies and trust of the lab. All combinations of votes are evaluated (with many voters, 2,000 random
ones). So the only randomness is in the past votes from which trust is learned, and the seed determines that. Voters do
not influence each other.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from fractions import Fraction
from functools import cache
from itertools import pairwise, product
from math import prod
from random import Random
from typing import Any, NamedTuple

from hexdag_lab.core.votes.agent import Seat, weight_of
from hexdag_lab.core.votes.ballot import Ballot, Choice
from hexdag_lab.core.votes.policies.log_odds import LogOdds
from hexdag_lab.core.votes.policies.presets import committee
from hexdag_lab.core.votes.policies.weights import Majority, Supermajority, Unanimous
from hexdag_lab.core.votes.policy import Electorate, Policy, Verdict
from hexdag_lab.core.votes.trust import Lesson, Trust

MAX_ENUMERATED = 10  #: up to this many voters, all combinations of votes are evaluated
DRAWN = 2_000  #: random combinations for more voters
HISTORIES = 20  #: random histories over which the figures of a learning policy are averaged

Right = tuple[bool, ...]
"""For each voter, in order, whether that voter is right about a proposal."""


class Voter(NamedTuple):
    """A simulated voter.

    Args:
        name: Its name.
        right: The probability that its ballot is right.
        trust: Its declared trust, as for an agent.
        family: Groups voters that tend to make the same errors.
        together: The probability that it shares one random number with its family, instead of drawing its own.
    """

    name: str
    right: float
    trust: float = 0.5
    family: str = ""
    together: float = 0.0

    @classmethod
    def several(cls, number: int, name: str, right: float, **more: Any) -> list[Voter]:
        """Create equal voters, named `name-1`, `name-2`, and so on.

        Args:
            number: The number of voters.
            name: The start of their names.
            right: The probability that a ballot is right.
            **more: Further arguments of `Voter`.
        """
        return [cls(f"{name}-{i}", right, **more) for i in range(1, number + 1)]


class Figures(NamedTuple):
    """The results of a policy: the share of correct decisions, of bad proposals accepted, and of good ones rejected."""

    policy: str
    accuracy: float
    false_accepts: float
    false_rejects: float


class Table(tuple[Figures, ...]):
    """The figures of several policies; its text is a table."""

    __slots__ = ()

    def __str__(self) -> str:
        width = max([6, *(len(row.policy) for row in self)])
        lines = [f"{'policy':{width}}  accuracy  false accepts  false rejects"]
        lines += [
            f"{row.policy:{width}}  {row.accuracy:8.3f}  {row.false_accepts:13.3f}  {row.false_rejects:13.3f}"
            for row in self
        ]
        return "\n".join(lines)


def policies(cost_false_accept: Any = 1, cost_false_reject: Any = 1, good: Any = 0.5) -> dict[str, Policy]:
    """The policies that are compared by default."""
    costs: dict[str, Any] = {"cost_false_accept": cost_false_accept, "cost_false_reject": cost_false_reject}
    return {
        "majority": Majority(),
        "two thirds": Supermajority(Fraction(2, 3)),
        "committee": committee(),
        "unanimous": Unanimous(),
        "log-odds, each alone": LogOdds(good, discount=False, **costs),
        "log-odds": LogOdds(good, **costs),
    }


def simulate_votes(
    cast: Iterable[Voter],
    compare: Mapping[str, Policy] | None = None,
    *,
    past: int = 100,
    good: float = 0.5,
    histories: int = HISTORIES,
    seed: int = 0,
) -> Table:
    """Measure how often policies decide correctly for a group of voters.

    Args:
        cast: The voters.
        compare: The policies by name. Defaults to a selection of the built-in ones.
        past: The number of earlier proposals with a known outcome, from which trust is learned.
        good: The share of proposals that are good.
        histories: The number of random histories to average over, for policies that learn.
        seed: The seed of the random numbers.

    Returns:
        A table with a row for each policy.

    Raises:
        ValueError: If the group is invalid, or a number is out of its range.

    Example:
        >>> print(simulate_votes([Voter("expert", 0.9), *Voter.several(4, "novice", 0.6)]))
    """
    voters = checked(cast)
    if not 0 < good < 1 or past < 0 or histories < 1:
        raise ValueError("good must be a share above 0 and below 1, past 0 or more, and histories 1 or more")
    rng = Random(seed)
    ways = chances(voters, rng)
    pasts = [Trust().after(lessons(voters, past, good, rng)) for _ in range(histories)]
    found = []
    for name, policy in (policies(good=good) if compare is None else compare).items():
        known = pasts if policy.learns() else pasts[:1]
        wrong = [errors(decisions(policy, electorate(voters, trust)), ways) for trust in known]
        accepts, rejects = (sum(column) / len(wrong) for column in zip(*wrong, strict=True))
        found.append(Figures(name, 1 - (1 - good) * accepts - good * rejects, accepts, rejects))
    return Table(found)


def errors(accepted: Callable[[Right], bool], ways: Mapping[Right, float]) -> tuple[float, float]:
    """The shares of bad proposals accepted and of good ones rejected; `ways`: combination -> probability."""
    accepts = rejects = 0.0
    for right, chance in ways.items():
        rejects += chance * (not accepted(right))
        accepts += chance * accepted(tuple(not r for r in right))
    return accepts, rejects


def decisions(policy: Policy, seats: Electorate) -> Callable[[Right], bool]:
    """A function from the yes votes to whether a policy accepts. Results are cached."""

    @cache
    def accepted(yes: Right) -> bool:
        ballots = {seat.id: _YES if said else _NO for seat, said in zip(seats.seats, yes, strict=True)}
        return policy.evaluate(ballots, seats, 0.0).verdict in (Verdict.YES, Verdict.NONE)

    return accepted


_YES, _NO = Ballot(Choice.APPROVE), Ballot(Choice.REJECT)


def electorate(voters: Sequence[Voter], trust: Trust) -> Electorate:
    """The electorate for the voters, in the same order, with their earned trust."""
    seats = tuple(Seat(v.name, weight=weight_of(v.trust), family=v.family) for v in voters)
    return Electorate(seats, "proposer", "owner", 0.0, earned=trust.earned(seats))


def lessons(voters: Sequence[Voter], number: int, good: float, rng: Random) -> list[Lesson]:
    """The lessons of random earlier proposals."""
    found = []
    for i in range(number):
        is_good, right = rng.random() < good, draw(voters, rng)
        said = [(v.name, r == is_good) for v, r in zip(voters, right, strict=True)]
        yes, no = (tuple(name for name, approved in said if approved is wanted) for wanted in (True, False))
        found.append(Lesson(f"p{i}", is_good, "", yes, no))
    return found


def draw(voters: Sequence[Voter], rng: Random) -> Right:
    """A random combination of who is right about one proposal."""
    lots = {family: rng.random() for family in sorted({v.family for v in voters})}
    found = []
    for v in voters:
        own, shared = rng.random(), rng.random() < v.together
        found.append((lots[v.family] if shared else own) < v.right)
    return tuple(found)


def chances(voters: Sequence[Voter], rng: Random) -> dict[Right, float]:
    """The probability of each combination of who is right."""
    if len(voters) > MAX_ENUMERATED:
        found: dict[Right, float] = {}
        for _ in range(DRAWN):
            right = draw(voters, rng)
            found[right] = found.get(right, 0.0) + 1 / DRAWN
        return found
    ways: dict[Right, float] = {(): 1.0}
    order: list[int] = []
    for family in dict.fromkeys(v.family for v in voters):
        places = [i for i, v in enumerate(voters) if v.family == family]
        own = _family([voters[i] for i in places])
        ways = {(*before, *right): p * q for before, p in ways.items() for right, q in own.items()}
        order += places
    back = [order.index(i) for i in range(len(order))]
    return {tuple(right[i] for i in back): chance for right, chance in ways.items()}


def _family(members: Sequence[Voter]) -> dict[Right, float]:
    """The probability of each combination within a family, integrated over the random number that they share."""
    cuts = sorted({0.0, 1.0, *(v.right for v in members)})
    found = dict.fromkeys(product((True, False), repeat=len(members)), 0.0)
    for low, high in pairwise(cuts):
        each = [v.together * (low < v.right) + (1 - v.together) * v.right for v in members]
        for right in found:
            found[right] += prod((p if r else 1 - p for r, p in zip(right, each, strict=True)), start=high - low)
    return found


# -- reading a description of voters


def checked(cast: Iterable[Voter]) -> tuple[Voter, ...]:
    """Check the voters. Raises ValueError."""
    voters = tuple(cast)
    if not voters:
        raise ValueError("there are no voters; describe at least one, such as right=0.8")
    names = [v.name for v in voters]
    if twice := sorted({name for name in names if names.count(name) > 1}):
        raise ValueError(f"two voters are named {twice[0]!r}; rename one, or use count")
    for v in voters:
        for what in ("right", "together"):
            value = getattr(v, what)
            if isinstance(value, bool) or not isinstance(value, int | float) or not 0 <= value <= 1:
                raise ValueError(f"{v.name}: {what} must be a share from 0 to 1, not {value!r}")
        weight_of(v.trust)
        if v.together and not v.family:
            raise ValueError(f"{v.name}: together needs a family; add family=NAME")
    return voters


def cast_of(rows: Any) -> list[Voter]:
    """Voters from plain data: a list of mappings with `right`, and optionally `name`, `count`, `trust`, `family`,
    `together`. Raises ValueError."""
    if type(rows) is not list:
        raise ValueError(f"voters must be a list, not {rows!r}")
    found: list[Voter] = []
    for row in rows:
        if not isinstance(row, Mapping) or "right" not in row:
            raise ValueError(f"a voter needs the field right, as in {{right: 0.8}}, not {row!r}")
        if unknown := sorted(set(map(str, row)) - {"count", *Voter._fields}):
            raise ValueError(f"a voter has no field {unknown[0]!r}; it has {', '.join(Voter._fields)} and count")
        facts = dict(row)
        count, name = facts.pop("count", 1), facts.pop("name", f"voter-{len(found) + 1}")
        if type(count) is not int or count < 1:
            raise ValueError(f"{name}: count must be a whole number, 1 or more, not {count!r}")
        found += [Voter(name, **facts)] if count == 1 else Voter.several(count, name, **facts)
    return found
