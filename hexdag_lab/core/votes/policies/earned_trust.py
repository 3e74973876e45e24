"""`EarnedTrust`: agents decide calls of a tool once people have confirmed enough of their approvals."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from fractions import Fraction
from typing import TYPE_CHECKING

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.votes.agent import Role, Seat, weight_of
from hexdag_lab.core.votes.ballot import Ballot, Choice
from hexdag_lab.core.votes.policy import Ballots, Electorate, Opinion, Policy, Verdict

from .people import HumanApproval
from .weights import Majority

_MAJORITY = Majority()


@record
class EarnedTrust(Policy):
    """A `tool_policy` that asks people less, as far as the agents have earned it.

    At first a person decides each call, and the agents with a `vote` function vote too, by a majority of their trust.
    Once people have confirmed enough of their approvals for a tool, their yes decides. Their no or their absence always
    goes to a person. This limits the share of wrong approvals, not the harm of one.

    Confirmations count in the order of the calls, so an unanswered call holds back the later ones. A run starts with
    the credit of earlier runs, but runs that work side by side do not pass theirs to each other. `Lab.tool_trust` has
    the agreement, the saved questions and the overruled calls of each tool.

    Credit starts again with new code of the tool, another `risk`, or other voters: their names, trust, family, models,
    goals, `reads`, or the source of their `vote` function. If you change only a value or a helper that this function
    uses, change the agent's `family` too.

    Args:
        risk: The share of wrong approvals at which agents must not be trusted. 0.05 takes 73 confirmed ones in a row.
        spot_checks: The share of trusted approvals that still go to a person. With 0, nobody notices if the agents get
            worse.

    Raises:
        ValueError: If `risk` is not between 0 and 1, or `spot_checks` is not from 0 to 1.

    Example:
        >>> hx.Lab(tool_policy=hx.EarnedTrust(risk=0.05, spot_checks=0.1))
    """

    risk: Fraction = Fraction(1, 20)
    spot_checks: Fraction = Fraction(1, 10)

    if TYPE_CHECKING:  # arguments may have wider types than the fields

        def __init__(self, risk: float | Fraction = ..., spot_checks: float | Fraction = ...) -> None: ...

    def __post_init__(self) -> None:
        risk = _share(self.risk)
        if risk is None or risk in (0, 1):
            raise ValueError(f"risk must be a share above 0 and below 1, such as 0.05, not {self.risk!r}")
        spot_checks = _share(self.spot_checks)
        if spot_checks is None:
            raise ValueError(f"spot_checks must be a share from 0 to 1, such as 0.1, not {self.spot_checks!r}")
        object.__setattr__(self, "risk", risk)
        object.__setattr__(self, "spot_checks", spot_checks)

    def evaluate(self, ballots: Ballots, electorate: Electorate, now: float) -> Opinion:
        person = HumanApproval().evaluate(ballots, electorate, now)
        if person.verdict is not Verdict.PENDING or not electorate.is_trusted:
            return person
        agents = opinion_of_reviewers(ballots, electorate)
        if agents.verdict is Verdict.YES:
            return Opinion(Verdict.YES, "approved by earned trust")
        return person if agents.verdict is Verdict.NO else agents


def _share(value: object) -> Fraction | None:
    if isinstance(value, bool) or not isinstance(value, int | float | Fraction) or not 0 <= value <= 1:
        return None
    return weight_of(value)


def reviewers_among(seats: Iterable[Seat]) -> tuple[Seat, ...]:
    """Return the agents that can earn trust. Nobody asks one without a `vote` function, so no call waits for it."""
    agents = (seat for seat in seats if not seat.human and seat.role is Role.ORCHESTRATOR)
    return tuple(seat for seat in agents if seat.weight and seat.votes is not None)


def opinion_of_reviewers(ballots: Ballots, electorate: Electorate) -> Opinion:
    """Return what the majority of the agents says. Absence counts as a no, so that a few cannot speak for all."""
    absent = {name: Ballot(Choice.REJECT) for name, ballot in ballots.items() if not ballot.present}
    reviewers = replace(electorate, seats=reviewers_among(electorate.seats))
    return _MAJORITY.evaluate(ballots | absent, reviewers, electorate.opened_at)
