"""The demo's three reviewers: plain rules that vote on a study's evidence, each with its trust."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from ..agents import Agent
from ..core.votes.ballot import Ballot
from ..core.votes.digits import rounded_interval
from ..core.votes.evidence import Evidence
from ..core.votes.policies.weights import Supermajority
from ..runtime.agents.agent_runner import Context

POLICY = Supermajority()  #: with two thirds, the statistician and the auditor can each stop a change; the engineer not


def statistician(evidence: Evidence) -> Ballot:
    """Approve only a gain that the test rows confirm."""
    if evidence.verdict != "better" or evidence.interval is None:
        return Ballot("reject", f"The verdict on the test rows is {evidence.verdict}")
    low, high = rounded_interval(*evidence.interval)
    return Ballot("approve", f"{evidence.rows:,} test rows confirm the gain: {low} to {high}")


def auditor(evidence: Evidence) -> Ballot:
    """Reject a measurement that cannot be trusted, whatever its result."""
    if evidence.verdict == "unchecked":
        return Ballot("reject", f"The result is unchecked. {evidence.why}".strip())
    if evidence.control not in ("faithful", "random"):
        return Ballot("reject", "The unchanged code did not give its results again")
    if evidence.cuts or not evidence.isolated:
        return Ballot("reject", "The new code could reach the score or its labels")
    if evidence.outdated:
        return Ballot("reject", f"The evidence is outdated: {evidence.outdated}")
    return Ballot("approve", "The control holds, and no check found a leak")


def engineer(evidence: Evidence) -> Ballot:
    """Reject a change that is much slower, harms another metric, or is longer than it needs to be."""
    if setback := next(evidence.setbacks(), ""):
        return Ballot("reject", setback.removesuffix("."))
    if (simpler := evidence.simpler) is not None:
        fewer, proposed = simpler.lines
        return Ballot("reject", f"{simpler.experiment} does as well with {fewer} changed lines instead of {proposed}")
    return Ballot("approve", "It is not much slower, and no shorter change does as well")


def reviewers() -> list[Agent]:
    """Return the reviewers, the most trusted first."""
    trusts = {statistician: 0.9, auditor: 0.7, engineer: 0.4}
    return [Agent(rule.__name__.title(), trust=trust, vote=partial(_vote, rule)) for rule, trust in trusts.items()]


def _vote(rule: Callable[[Evidence], Ballot], context: Context) -> Ballot:
    assert context.proposal is not None
    evidence = context.run.state.proposals[context.proposal.id].evidence
    if evidence is None:
        return Ballot("approve", "I only review the evidence of studies")
    return rule(evidence)
