"""The demo's three reviewers: plain rules that vote on a study's proposal, each with its trust."""

from __future__ import annotations

import re
from collections.abc import Callable
from functools import partial

from ..agents import Agent
from ..core.votes.ballot import Ballot
from ..core.votes.evidence import Evidence
from ..runtime.agents.agent_runner import Context

#: The labels ship with scikit-learn, which the sandbox lets code read. This finds the obvious ways; a person the rest.
_LOADS_DATA = re.compile(r"datasets|load_digits|\bopen\(|loadtxt|genfromtxt|read_(csv|text|bytes)")


def statistician(evidence: Evidence, diff: str) -> Ballot:
    """Approve what the holdout confirms."""
    if evidence.verdict == "better":
        return Ballot("approve", "The holdout confirms the gain")
    return Ballot("reject", f"The holdout's verdict is {evidence.verdict}")


def auditor(evidence: Evidence, diff: str) -> Ballot:
    """Reject new code that loads data by itself."""
    if found := _LOADS_DATA.search("\n".join(_lines(diff, "+"))):
        return Ballot("reject", f"The new code may load the labels: {found.group()}")
    return Ballot("approve", "I see no new code that loads data")


def minimalist(evidence: Evidence, diff: str) -> Ballot:
    """Reject whatever makes the code longer."""
    more = len(_lines(diff, "+")) - len(_lines(diff, "-"))
    if more > 0:
        return Ballot("reject", f"{more} more line{'s' * (more > 1)} to maintain")
    return Ballot("approve", "The code is no longer than before")


def reviewers() -> list[Agent]:
    """Return the reviewers, the most trusted first."""
    trusts = {statistician: 0.9, auditor: 0.7, minimalist: 0.4}
    return [Agent(rule.__name__.title(), trust=trust, vote=partial(_vote, rule)) for rule, trust in trusts.items()]


def _vote(rule: Callable[[Evidence, str], Ballot], context: Context) -> Ballot:
    assert context.proposal is not None
    evidence = context.run.state.proposals[context.proposal.id].evidence
    if evidence is None:
        return Ballot("approve", "I only review the proposals of studies")
    return rule(evidence, context.proposal.diff)


def _lines(diff: str, sign: str) -> list[str]:
    """The added or removed lines of a diff, without blank ones."""
    return [line for line in diff.splitlines() if line[:1] == sign and line[:3] != 3 * sign and line[1:].strip()]
