"""The weight that each voter has in one vote, for tallies and cards."""

from __future__ import annotations

from fractions import Fraction

from .policies.weights import Quorum, Supermajority, voting_weight, with_owners_no
from .policy import Ballots, Electorate, Policy, rules_in


def weights_in_vote(policy: Policy, ballots: Ballots, electorate: Electorate) -> dict[str, Fraction]:
    """Return what the ballot of each seat weighs. Under a policy that adds up no weights, that is its trust."""
    electorate = with_owners_no(ballots, electorate)
    if policy.learns():
        earned = policy.weights(electorate)
        return {seat.id: earned.get(seat.id, Fraction(0)) for seat in electorate.seats}
    roles = _weighed_roles(policy)
    if not roles or not electorate.counts_owners_no:  # up to release 0.9, a tally also listed the trust of advisers
        return {seat.id: seat.weight for seat in electorate.seats}
    return {seat.id: voting_weight(seat, electorate, roles) for seat in electorate.seats}


def _weighed_roles(policy: Policy) -> frozenset[str]:
    roles = set[str]()
    for rule in rules_in(policy):
        if isinstance(rule, Supermajority):
            roles |= rule.voters
        elif isinstance(rule, Quorum):
            roles |= rule.roles
    return frozenset(roles)
