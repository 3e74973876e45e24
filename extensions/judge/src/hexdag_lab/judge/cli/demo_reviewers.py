"""The built-in reviewers as members of the demo's lab, where their votes count by their trust."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from hexdag_lab.agents import Agent
from hexdag_lab.core.dag.code_review import CodeChange, code_change
from hexdag_lab.core.evidence.evidence import Evidence
from hexdag_lab.core.studies.reviewers import BUILT_IN, RULES, auditor, engineer, statistician
from hexdag_lab.core.votes.ballot import Ballot
from hexdag_lab.core.votes.policies.weights import Supermajority
from hexdag_lab.runtime.agents.agent_runner import Context

__all__ = ["POLICY", "auditor", "engineer", "reviewers", "statistician"]  # stores of 0.3 look for the rules here

POLICY = Supermajority()  #: with two thirds, the statistician and the auditor can each stop a change; the engineer not


def reviewers() -> list[Agent]:
    """Return the reviewers, the most trusted first."""
    return [Agent(rule.name.title(), trust=rule.trust, vote=partial(_vote, RULES[rule.name])) for rule in BUILT_IN]


def _vote(rule: Callable[[Evidence, CodeChange], Ballot], context: Context) -> Ballot:
    assert context.proposal is not None
    proposal = context.run.state.proposals[context.proposal.id]
    if proposal.evidence is None:
        return Ballot("approve", "I only review the evidence of studies")
    base = context.run.state.versions[proposal.base - 1].dag
    return rule(proposal.evidence, code_change(base, proposal.changeset))
