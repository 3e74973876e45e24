"""What is left of a policy when only people decide: all of it but the agents' part."""

from __future__ import annotations

from dataclasses import replace

from hexdag_lab.core.votes.ballot import Ballot, Choice
from hexdag_lab.core.votes.policy import Ballots, Both, Either, Electorate, Policy, Verdict

from .delegate import Delegate
from .people import OWNER, Owners
from .weights import ORCHESTRATORS, Quorum, has_vote, voting_weight

_NO_RULE = Quorum()  #: it never has an opinion


def without_agents(policy: Policy, people: Electorate) -> Policy:
    """Return the rules that `people` can meet among themselves.

    `Owners({"*": "checker"}) & Owners({"*": "lena"})` still needs Lena, and a quorum of three needs both of two."""
    if can_be_met(policy, people):
        return policy
    match policy:
        case Both():
            policy = Both(tuple(without_agents(part, people) for part in policy.parts))
        case Either():
            parts = (without_agents(part, people) for part in policy.parts)
            # An alternative that only had agents must not pass for lack of objections.
            policy = Either(tuple(part for part in parts if _verdict(part, {}, people) is not Verdict.YES))
        case Delegate():
            policy = replace(policy, policy=without_agents(policy.policy, people))
        case Owners():
            policy = _with_people_as_owners(policy, people)
        case Quorum():
            voters = [seat for seat in people.seats if voting_weight(seat, people, policy.roles)]
            policy = replace(policy, voters=min(policy.voters, len(voters)))
    return policy if can_be_met(policy, people) else _NO_RULE


def can_be_met(policy: Policy, people: Electorate) -> bool:
    """Return whether a proposal passes if all of these voters approve."""
    approvals = {seat.id: Ballot(Choice.APPROVE, voter=seat.id) for seat in people.seats}
    return _verdict(policy, approvals, people) is not Verdict.NO


def _verdict(policy: Policy, ballots: Ballots, people: Electorate) -> Verdict:
    return policy.evaluate(ballots, people, people.opened_at).verdict


def _with_people_as_owners(policy: Owners, people: Electorate) -> Owners:
    """Drops the nodes that only agents own, and asks for no more further approvals than people can give."""
    names = {seat.id for seat in people.seats}
    if people.owner in names:
        names.add(OWNER)
    owners = Owners({pattern: who for pattern, who in policy.of.items() if names.intersection(who)})
    voters = [seat.id for seat in people.seats if has_vote(seat, people, ORCHESTRATORS)]
    others = [
        name
        for name in voters
        if not any(owners.asks(name, node, people.owner, people.tool) for node in people.touches)
    ]
    return replace(owners, more=min(policy.more, len(others)))
