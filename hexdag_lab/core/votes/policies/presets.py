"""Policies by name. Each rejects after ten minutes, with the exception in `policy_for_waiting_run`."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from fractions import Fraction
from typing import Any, Literal

from hexdag_lab.core.votes.policy import Ballots, Both, Deadline, Electorate, Policy, rules_in

from .earned_trust import EarnedTrust
from .people import OWNER, HumanApproval, OwnerDecides, Owners, PersonForRisk, Veto, opinion_of
from .weights import Quorum, Supermajority

_TEN_MINUTES = Deadline(600, waits_for_people=True)


def solo() -> Policy:
    """Let the owner's changes pass after the checks, and require the owner's approval for all others."""
    return OwnerDecides() & _TEN_MINUTES


def pair() -> Policy:
    """Require the approval of one person other than the proposer."""
    return HumanApproval() & _TEN_MINUTES


def owners(of: Mapping[str, Any] | None = None) -> Policy:
    """Require the approval of the changed nodes' owners, and of one more voter.

    Args:
        of: The owners, as for `Owners`. By default, the lab's owner owns all nodes.
    """
    return Owners({"*": OWNER} if of is None else of, more=1) & _TEN_MINUTES


def committee() -> Policy:
    """Require two thirds of the yes and no votes, a turnout of 60 % of the weight, and no veto of the lab's owner."""
    return Supermajority(Fraction(2, 3), "cast") & Quorum(share=Fraction(3, 5)) & Veto(OWNER) & _TEN_MINUTES


def autopilot() -> Policy:
    """Let changes that only add nodes pass after the checks, and require a person's approval for all others."""
    return HumanApproval(unless_additive=True) & _TEN_MINUTES


Preset = Literal["solo", "pair", "owners", "committee", "autopilot"]
PRESETS: dict[str, Callable[[], Policy]] = {
    "solo": solo, "pair": pair, "owners": owners, "committee": committee, "autopilot": autopilot,
}  # fmt: skip


def policy_of(value: Policy | str) -> Policy:
    """The policy itself, or the preset with that name."""
    policy = _policy_or_preset(value, "policy")
    if any(isinstance(rule, EarnedTrust) for rule in rules_in(policy)):
        raise ValueError("EarnedTrust decides calls of tools, not changes of the graph; pass it as tool_policy=")
    return policy


def tool_policy_of(value: Policy | str | None) -> Policy | None:
    """The policy itself, or the preset with that name; None for the default."""
    return None if value is None else _policy_or_preset(value, "tool_policy")


def _policy_or_preset(value: object, argument: str) -> Policy:
    if isinstance(value, Policy):
        return value
    if isinstance(value, str) and value in PRESETS:
        return PRESETS[value]()
    raise ValueError(f"{argument} must be a policy or one of {', '.join(PRESETS)}, not {value!r}")


def policy_for_waiting_run(policy: Policy, ballots: Ballots, electorate: Electorate) -> Policy:
    """Return a named policy without its deadline if only people's votes are missing; otherwise the policy itself.

    It is for a plan, or a proposal that holds nodes. If that expired, the run would go on without it, or fail."""
    endless_policy = _without_deadline(policy)
    missing_voters = opinion_of(endless_policy, ballots, electorate, electorate.opened_at).needs
    silent_seats = [seat for seat in electorate.seats if seat.id not in ballots]
    if any(not seat.human and seat.id in missing_voters for seat in silent_seats):
        return policy
    if any(seat.otherwise is not None for seat in silent_seats):  # a default vote is cast at the deadline
        return policy
    return endless_policy


def _without_deadline(policy: Policy) -> Policy:
    match policy:
        case PersonForRisk():
            return PersonForRisk(_without_deadline(policy.policy))
        case Both():
            return Both(tuple(part for part in policy.parts if not _waits_for_people(part)))
    return policy


def _waits_for_people(rule: Policy) -> bool:
    return isinstance(rule, Deadline) and rule.waits_for_people
