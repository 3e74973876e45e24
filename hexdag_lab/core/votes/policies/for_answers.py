"""The policy that decides the answer of an agent that computes."""

from __future__ import annotations

from hexdag_lab.core.votes.policy import Electorate, Policy

from .presets import solo
from .weights import Majority
from .without_agents import without_agents


def policy_for_answer(policy: Policy, electorate: Electorate) -> Policy:
    """Return who decides on an answer in a run with this policy."""
    if policy != solo():
        return policy
    return without_agents(Majority(), electorate)
