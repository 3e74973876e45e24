"""Who decides on the answer of an agent that computes. `AnswerVote` adds these rules to the run's policy.

- Under "solo", the agents' majority decides, and no person is awaited.
- If no agent says yes or no, the answer passes, unless one has failed. Then the owner decides.
- An agent that lacks the money for its review has not failed, and is awaited.
- An answer is only rejected if it can go back with reasons, or if a person objects. Otherwise the owner decides.
- Nothing expires: at a deadline, the agents that have not voted count as absent.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from math import inf
from typing import Literal, NamedTuple

from hexdag_lab.core.dag.answer import MAX_ANSWERS
from hexdag_lab.core.votes.agent import CHECKING_SECONDS, Role, Seat
from hexdag_lab.core.votes.ballot import OBJECTIONS, Ballot, Choice
from hexdag_lab.core.votes.policy import (
    Ballots,
    Deadline,
    Electorate,
    Opinion,
    Policy,
    Verdict,
    WrappingPolicy,
    rules_in,
    waiting_for,
)

from .people import HumanApproval, OwnerDecides, PersonForRisk, opinion_of
from .presets import solo
from .weights import Majority

WhyOwner = Literal["", "hidden_data", "policy_unmet", "no_reason", "last_answer", "no_review"]
"""Why the owner decides in place of the voters; empty if the owner does not."""

#: for screens, and for the text of a tally
WHY_OWNER: dict[WhyOwner, str] = {
    "hidden_data": "its data is hidden from models that vote",
    "policy_unmet": "the policy cannot be met",
    "no_reason": "it was voted down without a reason",
    "last_answer": f"{MAX_ANSWERS} answers have not passed",
    "no_review": "its review has failed",
}
NOT_REVIEWED = "not reviewed"


class AnswerRuling(NamedTuple):
    opinion: Opinion
    why_owner: WhyOwner = ""


@dataclass(frozen=True)
class AnswerVote(WrappingPolicy):
    """The run's policy, as it applies to one answer. It is made on demand, and never stored."""

    policy: Policy
    is_solo: bool
    ballots: Ballots  #: those so far; they tell whether the vote still has a deadline

    def evaluate(self, ballots: Ballots, electorate: Electorate, now: float) -> Opinion:
        return self.ruling(ballots, electorate, now).opinion

    def ruling(self, ballots: Ballots, electorate: Electorate, now: float) -> AnswerRuling:
        """Return the verdict, in which a no either sends the answer back or is a person's."""
        ballots = {name: ballot for name, ballot in ballots.items() if ballot.needed_money is None}
        of_people, of_agents = _split(ballots, electorate)
        final_choices = OBJECTIONS if self.is_solo else (Choice.REQUEST_CHANGES,)
        for ballot in of_people:
            if ballot.choice in final_choices:
                return AnswerRuling(Opinion(Verdict.NO, f"{ballot.voter} said {ballot.choice.replace('_', ' ')}"))

        ruling = self._by_policy(ballots, electorate, now)
        choices_of_people = {ballot.choice for ballot in of_people}
        if ruling.opinion.verdict is Verdict.NO and Choice.REJECT in choices_of_people:
            return ruling
        if ruling.opinion.verdict is Verdict.YES and Choice.APPROVE in choices_of_people:
            return ruling
        if ruling.opinion.verdict is not Verdict.PENDING and self._lacks_review(ballots, electorate):
            return _without_review(ballots, electorate)

        objections = [ballot for ballot in of_agents if ballot.choice in OBJECTIONS]
        reasons = [ballot for ballot in objections if ballot.reason.strip()]
        can_go_back = bool(reasons) and electorate.answer_number < MAX_ANSWERS
        requests = [ballot.voter for ballot in reasons if ballot.choice is Choice.REQUEST_CHANGES]
        if ruling.opinion.verdict is not Verdict.NO and not (can_go_back and requests):
            return ruling

        why_owner: WhyOwner = "last_answer" if reasons else "no_reason" if objections else "policy_unmet"
        owners_ruling = _by_owner(ballots, electorate, why_owner)
        if not can_go_back and owners_ruling.opinion.verdict is Verdict.YES:
            return owners_ruling
        if missing_agents := _missing_agents(ballots, electorate):  # one new answer has to meet all reasons
            return AnswerRuling(waiting_for(missing_agents))
        if can_go_back:
            return AnswerRuling(Opinion(Verdict.NO, f"sent back by {', '.join(ballot.voter for ballot in reasons)}"))
        return owners_ruling

    def _lacks_review(self, ballots: Ballots, electorate: Electorate) -> bool:
        """Whether an agent has missed its review, and no other has said yes or no."""
        _, of_agents = _split(ballots, electorate)
        is_missed = any(ballot.is_missed_review for ballot in (self.ballots | ballots).values())
        return is_missed and all(ballot.choice is Choice.ABSTAIN for ballot in of_agents)

    def _by_policy(self, ballots: Ballots, electorate: Electorate, now: float) -> AnswerRuling:
        if electorate.lacks_models:
            return _by_owner(ballots, electorate, "hidden_data")
        if self.is_solo:
            if self._lacks_review(ballots, electorate):
                return _without_review(ballots, electorate)
            return AnswerRuling(self._by_agents(ballots, electorate))
        opinion = opinion_of(self.policy, ballots, electorate, now)
        if opinion.verdict is Verdict.NO and opinion.expired:
            opinion = opinion_of(self.policy, ballots, electorate, electorate.opened_at)
        return AnswerRuling(opinion)

    def _by_agents(self, ballots: Ballots, electorate: Electorate) -> Opinion:
        owners_opinion = _by_owner(ballots, electorate, "").opinion
        if owners_opinion.verdict is Verdict.YES:
            return owners_opinion
        # The last agent may still ask for changes, and the outcome must not depend on who is quicker.
        if missing_agents := _missing_agents(ballots, electorate):
            return waiting_for(missing_agents)
        _, of_agents = _split(ballots, electorate)
        voters = {ballot.voter for ballot in of_agents if ballot.choice is not Choice.ABSTAIN}
        seats = tuple(seat for seat in electorate.seats if seat.id in voters and seat.weight)
        if not seats:
            return Opinion(Verdict.YES, NOT_REVIEWED)
        return self.policy.evaluate(ballots, replace(electorate, seats=seats), electorate.opened_at)

    def deadline(self, electorate: Electorate, after: float = -inf) -> float | None:
        """Return the policy's deadline, unless the answer waits for a person and would go on waiting after that."""
        deadline = self.policy.deadline(self._with_time_for_checks(electorate), after)
        if deadline is None:
            return None
        is_decided_then = self.evaluate(self.ballots, electorate, deadline).verdict is not Verdict.PENDING
        return deadline if is_decided_then or self.late_agents(electorate, deadline) else None

    def _with_time_for_checks(self, electorate: Electorate) -> Electorate:
        """A named policy waits longer while an agent may be running code. A user's own deadline stays as it is."""
        is_named = any(isinstance(rule, Deadline) and rule.waits_for_people for rule in rules_in(self.policy))
        if not is_named or not any(seat.verifies and seat.id not in self.ballots for seat in electorate.seats):
            return electorate
        return replace(electorate, opened_at=electorate.opened_at + CHECKING_SECONDS)

    def late_agents(self, electorate: Electorate, now: float) -> tuple[str, ...]:
        """Return the agents that count as absent at a deadline: those for which alone the vote still waits."""
        opinion = self.evaluate(self.ballots, electorate, now)
        agents = {seat.id for seat in electorate.seats if not seat.human and seat.id not in self.ballots}
        is_waiting = opinion.verdict is Verdict.PENDING and agents.issuperset(opinion.needs)
        return opinion.needs if is_waiting else ()


def policy_for_answer(policy: Policy, ballots: Ballots) -> AnswerVote:
    """Return what decides on an answer with these ballots, in a run with this policy."""
    if is_solo(policy):
        return AnswerVote(Majority(), True, ballots)
    return AnswerVote(policy, False, ballots)


def is_solo(policy: Policy) -> bool:
    """Whether it is "solo", named or not. The lab has wrapped it if the catalog has a risky operation."""
    return (policy.policy if isinstance(policy, PersonForRisk) else policy) == solo()


def counts_only_people(policy: Policy) -> bool:
    """Whether no agent's ballot has any weight under a policy."""
    return all(isinstance(rule, OwnerDecides | HumanApproval | Deadline) for rule in rules_in(policy))


def is_asked(seat: Seat) -> bool:
    """Whether the lab calls a voter for its ballot. Others vote by hand, if at all."""
    return seat.votes is not None and not seat.human


def has_other_work(seat: Seat) -> bool:
    """Whether an agent plans or takes tasks."""
    return seat.plans or seat.computes or bool(seat.does)


def is_pure_reviewer(seat: Seat) -> bool:
    """Whether an agent is there to vote: the lab calls it, its ballot has weight, and it has no other work."""
    return is_asked(seat) and seat.role is Role.ORCHESTRATOR and bool(seat.weight) and not has_other_work(seat)


def _missing_agents(ballots: Ballots, electorate: Electorate) -> tuple[str, ...]:
    return tuple(seat.id for seat in electorate.seats if is_asked(seat) and seat.id not in ballots)


def _split(ballots: Ballots, electorate: Electorate) -> tuple[list[Ballot], list[Ballot]]:
    """Return the ballots that people have really cast, and those that agents have."""
    cast = [(seat, ballots[seat.id]) for seat in electorate.seats if seat.id in ballots and ballots[seat.id].present]
    return [ballot for seat, ballot in cast if seat.human], [ballot for seat, ballot in cast if not seat.human]


def _without_review(ballots: Ballots, electorate: Electorate) -> AnswerRuling:
    """The owner decides, once no agent is left that could still review the answer."""
    ruling = _by_owner(ballots, electorate, "no_review")
    missing_agents = _missing_agents(ballots, electorate)
    if missing_agents and ruling.opinion.verdict is Verdict.PENDING:
        return AnswerRuling(waiting_for(missing_agents))
    return ruling


def _by_owner(ballots: Ballots, electorate: Electorate, why: WhyOwner) -> AnswerRuling:
    """An owner who abstains is still awaited, since nobody else could decide."""
    owner = electorate.owner
    ballot = ballots.get(owner)
    if ballot is not None and ballot.choice is Choice.APPROVE:
        return AnswerRuling(Opinion(Verdict.YES, f"{owner} approved"), why)
    if ballot is not None and ballot.choice is Choice.REJECT:
        return AnswerRuling(Opinion(Verdict.NO, f"{owner} said reject"), why)
    return AnswerRuling(waiting_for((owner,), WHY_OWNER.get(why, "")), why)
