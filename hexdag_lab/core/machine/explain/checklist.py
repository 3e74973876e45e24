"""What stands beside a study's evidence for the person who decides: the reason, the advice and the votes."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.evidence.finding import MARKS
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.studies.opening import terms_of
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.votes.advice import Advice

PASSED = MARKS["passed"]
WARNING = MARKS["warned"]
FAILED = MARKS["failed"]
_CHOICES = {
    "approve": "approves",
    "reject": "rejects",
    "request_changes": "asks for changes",
    "abstain": "abstains",
    "it was done": "says that it was done",
    "absent": "did not answer",
}


class AdviceLine(NamedTuple):
    """A piece of advice with its mark."""

    mark: str
    text: str

    def __str__(self) -> str:
        return f"{self.mark} {self.text}"


def reason_of(state: RunState, proposal: Proposal) -> str:
    """Return a proposal's reason. A file's study without a goal has only a stock phrase, which says nothing new."""
    evidence = proposal.evidence
    if evidence is None or evidence.style.shows_default_reason or terms_of(state, evidence.study).goal:
        return masked_words(proposal.reason)  # a planner may repeat the goal
    return ""


def adviser_name(advice: Advice) -> str:
    """Return who gives some advice. An agent of the study cannot pass for a reviewer of the same name."""
    return f"{advice.by} (team)" if advice.is_member else advice.by


def advice_lines(proposal: Proposal) -> list[AdviceLine]:
    """Return each piece of advice with a mark: "✓ auditor 0.7: No check found a leak"."""
    lines = []
    for advice in proposal.advice:
        mark = {"approve": PASSED, "reject": FAILED}.get(advice.choice.value, WARNING)
        text = f"{adviser_name(advice)} {advice.trust:g}"
        if mark == WARNING:
            text += f" {_CHOICES.get(advice.choice.value, 'has answered')}"
        lines.append(AdviceLine(mark, safe_line(f"{text}: {advice.reason or 'no reason given'}")))
    return lines


def describe_choice(choice: str) -> str:
    """Return what a voter does, such as "approves". A sealed ballot only says that the voter has voted."""
    return _CHOICES.get(choice, "has voted")


def votes_on(state: RunState, proposal: Proposal, viewer: str | None) -> Iterator[tuple[str, str]]:
    """Yield each voter with their choice and reason, as far as `viewer` may know them. Advice comes first."""
    for advice in proposal.advice:
        said = f"{_CHOICES.get(advice.choice.value, 'has answered')} (advice, trust {advice.trust:g})"
        yield adviser_name(advice), f"{said}: {advice.reason}" if advice.reason else said
    for reviewer in proposal.awaited_reviewers.values():
        yield reviewer.name, "is still reviewing"
    for ballot in proposal.seen_by(viewer, state.policy_for(proposal)):
        choice = describe_choice(ballot.choice.value)
        yield ballot.voter, f"{choice}: {ballot.reason}" if ballot.reason else choice
