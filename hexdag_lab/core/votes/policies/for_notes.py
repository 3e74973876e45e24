"""The policy that decides a person's note. The agent that is to read the note has no vote on it."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace

from hexdag_lab.core.votes.agent import Seat
from hexdag_lab.core.votes.policy import Deadline, Electorate, Policy, Verdict, rules_in

from .log_odds import LogOdds
from .people import HumanApproval, OwnerDecides, Veto
from .weights import ORCHESTRATORS, Quorum, Supermajority, voting_weight
from .without_agents import can_be_met, without_agents


def policy_for_note(policy: Policy, electorate: Electorate, readers: Iterable[Seat]) -> Policy:
    """Return the run's policy, without the parts that fail only because the note's `readers` have no vote.

    A note never passes unasked while a member may vote on it. If the policy cannot be met then, it rejects the note, as
    it would any other change."""
    reduced_policy = without_agents(policy, electorate)
    if reduced_policy is policy or not any(_has_voter(rule, electorate) for rule in rules_in(policy)):
        return reduced_policy
    lacks_only_readers = can_be_met(policy, replace(electorate, seats=(*electorate.seats, *readers)))
    asks_somebody = reduced_policy.evaluate({}, electorate, electorate.opened_at).verdict is Verdict.PENDING
    return reduced_policy if lacks_only_readers and asks_somebody else policy


def _has_voter(rule: Policy, electorate: Electorate) -> bool:
    """Return whether a rule that asks for approvals has a member to ask."""
    roles = ORCHESTRATORS
    match rule:
        case Deadline() | Veto() | OwnerDecides():  # the first two ask nobody, and the third can always be met
            return False
        case HumanApproval():
            return any(seat.human for seat in electorate.seats)
        case Supermajority() | LogOdds():
            roles = rule.voters
        case Quorum():
            roles = rule.roles
    return any(voting_weight(seat, electorate, roles) for seat in electorate.seats)
