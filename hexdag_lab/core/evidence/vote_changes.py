"""Finds the past calls that a proposal would let run without their vote, or put to a vote that they did not need."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import Literal, NamedTuple

from hexdag_lab.core.base.wording import spell_sum
from hexdag_lab.core.runs.case_runs import ComparedCase, VoteNeed

VoteShift = Literal["loses", "gains", "raises", "keeps"]
"""A call on which `approve=` raises needs a vote, whatever it needed before."""


class VotedCall(NamedTuple):
    """A call of the proposed side's first run, which needs a vote before the change, after it, or both.

    Attributes:
        key: That of its case.
        amounts: Its arguments that look like amounts.
        was_overruled: Whether its voters have rejected or corrected it in the real case.
        error: The type of what its `approve=` has raised.
    """

    key: str
    tool: str
    before: bool
    after: bool
    amounts: Mapping[str, float]
    was_overruled: bool = False
    error: str = ""

    @property
    def shift(self) -> VoteShift:
        if self.error:
            return "raises"
        if self.before == self.after:
            return "keeps"
        return "loses" if self.before else "gains"


def voted_calls(cases: Iterable[ComparedCase], touched: Collection[str]) -> Iterator[VotedCall]:
    """Yield the calls that need a vote on either side. `touched` are the tools whose `approve=` the change touches."""
    for case in cases:
        if not case.proposed:
            continue
        current = case.current[0].votes if case.current else ()
        for old, new in _pairs(current, case.proposed[0].votes, touched):
            # The real call comes first: a rule that reads a file answers alike on both sides, however that has changed.
            before = new.had_vote
            if before is None:
                before = new.needs_vote if old is None else old.needs_vote
            amounts = new.amounts if new.amounts or old is None else old.amounts
            if before or new.needs_vote:
                yield VotedCall(case.key, new.tool, before, new.needs_vote, amounts, new.was_overruled, new.error)


def _pairs(
    current: Sequence[VoteNeed], proposed: Sequence[VoteNeed], touched: Collection[str]
) -> Iterator[tuple[VoteNeed | None, VoteNeed]]:
    """Pair equal calls. The others are paired in their order, if the change may have moved their tool's limit."""
    equal = {call.digest: call for call in current}
    digests = {call.digest for call in proposed}
    others = defaultdict[str, list[VoteNeed]](list)
    for call in current:
        if call.digest not in digests and call.tool in touched:
            others[call.tool].append(call)
    for call in proposed:
        old = equal.get(call.digest)
        if old is None and others[call.tool]:
            old = others[call.tool].pop(0)
        yield old, call


def describe_sums(calls: Iterable[VotedCall]) -> str:
    """Return "amount 8,202"; empty if no argument looks like an amount."""
    sums = defaultdict[str, float](float)
    for call in calls:
        for name, amount in call.amounts.items():
            sums[name] += amount
    return ", ".join(f"{name} {spell_sum(round(total, 6))}" for name, total in sorted(sums.items()))
