"""Earned trust: how reliable voters are, learned from the outcomes of past proposals. Pure, with exact arithmetic.

A ballot is a hit if it approved a proposal that turned out well, or rejected one that did not. Else it is a miss. The
chance that an agent is right is the mean of a Beta(1 + hits, 1 + misses), where older ballots count less. A new agent
has 1/2, whose log-odds are 0.

Agents that make the same errors are not independent evidence. This is measured by the correlation of their errors,
which starts from a prior for their families (the same model, the same vendor, or neither).

Where most proposals are good, an agent that approves everything is mostly right. So a `VoterRecord` also keeps the
ballots on good and on bad proposals apart, as Dawid and Skene (1979) do, for `LogOdds(balanced=True)`.

Proposing earns no trust, because an agent could otherwise gain it with trivial proposals.

Sources: Shapley and Grofman, "Optimizing group judgmental accuracy in the presence of interdependencies", Public
Choice 43, 1984 (log-odds weights); Josang and Ismail, "The beta reputation system", 2002 (Beta posterior with
forgetting).
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from decimal import Context
from fractions import Fraction
from functools import lru_cache
from itertools import combinations
from math import isqrt
from typing import NamedTuple

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import counted

from .agent import Seat
from .ballot import Ballot, Choice

UNIT = 10**6  #: one hit or miss; they are counted in millionths
FADES = (99, 100)  #: the fraction of older hits and misses that remains after each new one
STEADY = 20  #: the weight of the prior correlation, as a number of joint lessons
SAME_MODEL, SAME_FAMILY, STRANGERS = 600, 300, 100  #: expected correlation of errors, in thousandths
PULL = 2  #: a voter's overall rate of a choice counts as so many ballots on each kind of proposal
MIN_WEIGHT = 300  #: in thousandths; a smaller balanced weight is none, since a lucky guesser often has one
_EXACT = Context(prec=40)


def milli_log(ratio: Fraction) -> int:
    """The natural logarithm of a positive fraction in thousandths."""
    return scaled_log(ratio, 1000)


@lru_cache(maxsize=4096)
def scaled_log(ratio: Fraction, scale: int) -> int:
    """The natural logarithm of a positive fraction times `scale`, rounded to the nearest.

    Uses `decimal`, whose logarithms are correctly rounded on every platform. Those of `math.log` are not."""
    if ratio < 1:
        return -scaled_log(1 / ratio, scale)
    log = _EXACT.ln(_EXACT.divide(_EXACT.create_decimal(ratio.numerator), _EXACT.create_decimal(ratio.denominator)))
    return int(_EXACT.to_integral_value(_EXACT.multiply(log, _EXACT.create_decimal(scale))))


@record
class Lesson:
    """The outcome of a proposal, with the reason and the agents who voted yes and no."""

    proposal: str
    good: bool
    why: str
    yes: tuple[str, ...] = ()
    no: tuple[str, ...] = ()

    @classmethod
    def of(cls, proposal: str, good: bool, why: str, ballots: Iterable[Ballot]) -> Lesson:
        """The lesson from some ballots. Agents who abstained or did not vote are left out."""
        said = [(ballot.voter, ballot.choice) for ballot in ballots if ballot.present]
        yes = tuple(sorted(voter for voter, choice in said if choice == Choice.APPROVE))
        no = tuple(sorted(voter for voter, choice in said if choice in (Choice.REJECT, Choice.REQUEST_CHANGES)))
        return cls(proposal, good, why, yes, no)

    def ballots(self) -> list[tuple[str, bool]]:
        """(agent, whether its ballot was right), sorted by agent."""
        return sorted([*((name, self.good) for name in self.yes), *((name, not self.good) for name in self.no)])


@record
class VoterRecord:
    """An agent's ballots on the proposals whose outcomes are known.

    Attributes:
        good: The good proposals on which it has voted. It has voted no on `opposed` of them.
        bad: The bad ones. It has voted no on `warned` of them.
    """

    good: int = 0
    opposed: int = 0
    bad: int = 0
    warned: int = 0

    def after(self, *, is_good: bool, said_no: bool) -> VoterRecord:
        """Return the record with one more ballot."""
        if is_good:
            return replace(self, good=self.good + 1, opposed=self.opposed + said_no)
        return replace(self, bad=self.bad + 1, warned=self.warned + said_no)

    @property
    def weights(self) -> tuple[int, int]:
        """The balanced weights of its yes and of its no, in thousandths."""
        yes = _balanced_weight(self.good - self.opposed, self.good, self.bad - self.warned, self.bad)
        return yes, _balanced_weight(self.warned, self.bad, self.opposed, self.good)

    def __str__(self) -> str:
        warned = f"warned of {self.warned} of {counted(self.bad, 'bad change')}"
        return f"{warned}, opposed {self.opposed} of {counted(self.good, 'good one')}"


def _balanced_weight(right: int, when_right: int, wrong: int, when_wrong: int) -> int:
    """The log of how much more often a voter makes a choice when that is right than when it is wrong.

    Both rates are drawn towards its overall rate, so a voter who always says the same has exactly 0."""
    if not right:
        return 0
    pull = PULL * Fraction(right + wrong, when_right + when_wrong)
    weight = milli_log((right + pull) / (when_right + PULL) / ((wrong + pull) / (when_wrong + PULL)))
    return weight if weight >= MIN_WEIGHT else 0


@record
class Earned:
    """The learned weights of an electorate, frozen when voting opens, so that later lessons do not change the tally.

    logits  agent -> log-odds of being right, in thousandths; those of 0 are left out
    alike   (agent, agent, correlation of their errors in thousandths, above 0), sorted
    balanced  agent -> the weights of its yes and of its no, in thousandths; those who have neither are left out
    """

    logits: FrozenDict[int] = FrozenDict()
    alike: tuple[tuple[str, str, int], ...] = ()
    balanced: FrozenDict[tuple[int, int]] = FrozenDict()


@record
class Trust:
    """The sum of all lessons so far.

    hits, misses  agent -> millionths; older ones count less
    pairs         (agent, agent, joint lessons, misses of the one, of the other, of both), sorted; all count fully
    records       agent -> its ballots on good and on bad proposals; all count fully
    """

    hits: FrozenDict[int] = FrozenDict()
    misses: FrozenDict[int] = FrozenDict()
    pairs: tuple[tuple[str, str, int, int, int, int], ...] = ()
    records: FrozenDict[VoterRecord] = FrozenDict()

    def after(self, lessons: Iterable[Lesson]) -> Trust:
        """The trust after learning from these lessons, in their order."""
        counts = {True: dict(self.hits), False: dict(self.misses)}
        pairs = {(a, b): seen for a, b, *seen in self.pairs}
        records = dict(self.records)
        kept, of = FADES
        for lesson in lessons:
            ballots = lesson.ballots()
            for name, right in ballots:
                for count in counts.values():
                    count[name] = count.get(name, 0) * kept // of
                counts[right][name] += UNIT
                records[name] = records.get(name, VoterRecord()).after(is_good=lesson.good, said_no=name in lesson.no)
            for (a, a_right), (b, b_right) in combinations(ballots, 2):
                seen = pairs.setdefault((a, b), [0, 0, 0, 0])
                seen[0] += 1
                seen[1] += not a_right
                seen[2] += not b_right
                seen[3] += not (a_right or b_right)
        rows = tuple((a, b, n, x, y, both) for (a, b), (n, x, y, both) in sorted(pairs.items()))
        return Trust(FrozenDict(counts[True]), FrozenDict(counts[False]), rows, FrozenDict(records))

    def chance(self, agent: str) -> Fraction:
        """The chance that an agent's next ballot is right."""
        hits, misses = self.hits.get(agent, 0) + UNIT, self.misses.get(agent, 0) + UNIT
        return Fraction(hits, hits + misses)

    def logit(self, agent: str) -> int:
        """The log-odds of that chance, in thousandths."""
        return milli_log(Fraction(self.hits.get(agent, 0) + UNIT, self.misses.get(agent, 0) + UNIT))

    def earned(self, seats: Iterable[Seat]) -> Earned:
        """The learned weights of some seats."""
        known = {seat.id: seat for seat in seats}
        logits = FrozenDict({name: logit for name in known if (logit := self.logit(name))})
        weights = {name: self.records[name].weights for name in known if name in self.records}
        balanced = FrozenDict({name: pair for name, pair in weights.items() if any(pair)})
        seen = {(a, b): counts for a, b, *counts in self.pairs}
        alike = []
        for a, b in combinations(sorted({*logits, *balanced}), 2):
            found = correlation(expected(known[a].family, known[b].family), *seen.get((a, b), (0, 0, 0, 0)))
            if found > 0:
                alike.append((a, b, found))
        return Earned(logits, tuple(alike), balanced)


def expected(a: str, b: str) -> int:
    """The prior correlation of errors for two families, in thousandths. A family may include a model: "gpt/4o"."""
    if not a or not b:
        return STRANGERS
    if a == b:
        return SAME_MODEL
    return SAME_FAMILY if a.partition("/")[0] == b.partition("/")[0] else STRANGERS


def correlation(prior: int, joint: int, a: int, b: int, both: int) -> int:
    """The correlation of two agents' errors in thousandths: that of `joint` lessons, averaged with the prior."""
    spread = a * (joint - a) * b * (joint - b)
    if not spread:
        return prior  # one of them was always right or always wrong, so there is no correlation
    seen = Fraction((joint * both - a * b) * UNIT, isqrt(spread * UNIT**2))
    return round((joint * seen * 1000 + STEADY * prior) / (joint + STEADY))


class Point(NamedTuple):
    """One piece of evidence: +1 for a ballot that was right, -1 for one that was not."""

    sign: int
    proposal: str
    why: str

    def __str__(self) -> str:
        return f"{self.sign:+d} {self.proposal}: {self.why}"


class _StandingFields(NamedTuple):
    """The fields of `Standing` that a program can unpack."""

    agent: str
    chance: float
    logit: float
    evidence: tuple[Point, ...] = ()
    alike: tuple[tuple[str, float], ...] = ()


class Standing(_StandingFields):
    """An agent's earned trust.

    Attributes:
        agent: The agent's name.
        chance: The probability that its ballot is right.
        logit: The log-odds of that probability.
        evidence: The evidence, in order.
        alike: Other agents with the correlation between their errors and this agent's, the highest first.
        record: The bad changes that it has `warned` of, and the good ones that it has `opposed`.
    """

    record: VoterRecord = VoterRecord()  # a further field would break programs that unpack a standing

    def __str__(self) -> str:
        number = len(self.evidence)
        if not number:
            return safe_line(f"{self.agent} 0.50: no decided votes yet")
        lines = [f"{self.agent} {self.chance:.2f} from {counted(number, 'ballot')}"]
        lines += [f"  errs like {name}: {share:.2f}" for name, share in self.alike if share > STRANGERS / 1000]
        return "\n".join(map(safe_line, [*lines, *(f"  {point}" for point in self.evidence)]))


def standing(lessons: Iterable[Lesson], seat: Seat, others: Iterable[Seat] = ()) -> Standing:
    """The earned trust of one agent."""
    given = tuple(lessons)
    trust = Trust().after(given)
    points = tuple(point for lesson in given if (point := _point(lesson, seat.id)) is not None)
    seats = {s.id: s for s in others} | {seat.id: seat}
    pairs = trust.earned(other for other in seats.values() if trust.logit(other.id)).alike
    alike = [(b if a == seat.id else a, found / 1000) for a, b, found in pairs if seat.id in (a, b)]
    alike.sort(key=lambda pair: (-pair[1], pair[0]))
    earned = Standing(seat.id, float(trust.chance(seat.id)), trust.logit(seat.id) / 1000, points, tuple(alike))
    earned.record = trust.records.get(seat.id, VoterRecord())
    return earned


def _point(lesson: Lesson, agent: str) -> Point | None:
    if agent not in (*lesson.yes, *lesson.no):
        return None
    approved = agent in lesson.yes
    right = approved == lesson.good
    voted = "approved" if approved else "voted no"
    return Point(1 if right else -1, lesson.proposal, f"{voted}, {'and' if right else 'but'} {lesson.why}")
