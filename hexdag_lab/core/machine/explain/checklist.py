"""A study's evidence for the person who decides: the verdict, the test score, and a list of checks with a mark each.

The card, the terminal, the Markdown and the report all take their words from here.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from ...base.safe_text import safe_line
from ...votes.advice import Advice
from ...votes.digits import margin_of, rounded_gain, rounded_pair, rounded_share
from ...votes.evidence import ONE_FOLD, Evidence
from ...votes.file_plan import FilePlan
from ...votes.proposal import Proposal
from ...votes.study import UNCONFINED, better
from ..state import RunState
from ..studies.opening import terms_of

PASSED, WARNING, FAILED = "✓", "⚠", "✕"  #: the marks of checks
_CHOICES = {
    "approve": "approves",
    "reject": "rejects",
    "request_changes": "asks for changes",
    "abstain": "abstains",
    "absent": "did not answer",
}


class CheckLine(NamedTuple):
    """A check with its mark."""

    mark: str
    text: str

    def __str__(self) -> str:
        return f"{self.mark} {self.text}"


def lines_of(evidence: Evidence) -> list[str]:
    """Return the verdict, the checks and the validation score, for a screen that has no fold."""
    lines = (verdict_line(evidence), score_line(evidence), *map(str, checks_of(evidence)), validation_line(evidence))
    return [line for line in lines if line]


def verdict_line(evidence: Evidence) -> str:
    """Return "Verdict: better. Test score 14.260 → 9.113 (-36 %)", or the verdict alone if there is no test score."""
    verdict = f"Verdict: {evidence.verdict_text}."
    if evidence.holdout_before is None or evidence.holdout_after is None:
        return verdict
    before, after = evidence.test_scores()
    share = rounded_share(evidence.holdout_before, evidence.holdout_after, evidence.margin)
    return f"{verdict} Test score {before} → {after}" + (f" ({share})" if share else "")


def score_line(evidence: Evidence) -> str:
    """Return what the test score is: "mean_absolute_error on 1,980 test rows; lower is better"."""
    if evidence.holdout_before is None:
        return ""
    name = evidence.style.score_name(evidence.objective, evidence.holdout)
    rows = f" on {evidence.rows:,} test rows" if evidence.rows else ""
    if evidence.is_cross_validated:
        rows += f" ({ONE_FOLD})"
    parts = (name + rows, f"{better(evidence.holdout_best or evidence.best)} is better", evidence.newly_used)
    return safe_line("; ".join(filter(None, parts)))


def checks_of(evidence: Evidence) -> list[CheckLine]:
    """Return all checks, the most alarming first."""
    warnings = (*doubts_of(evidence), *evidence.setbacks(), *cautions_of(evidence))
    checks = [CheckLine(FAILED, "The loss is too large to be chance.")] if evidence.verdict == "worse" else []
    checks += [CheckLine(WARNING, safe_line(text)) for text in warnings]
    return checks + [CheckLine(PASSED, text) for text in passed_by(evidence)]


def doubts_of(evidence: Evidence) -> list[str]:
    """Return what weakens all of the evidence."""
    doubts = [f"Outdated: {evidence.outdated}."] if evidence.outdated else []
    doubts += filter(None, [evidence.possible_leak])
    doubts += [] if evidence.confined else [UNCONFINED]
    return [safe_line(text) for text in (*doubts, *evidence.cuts)]


def cautions_of(evidence: Evidence) -> Iterator[str]:
    """Yield why the verdict is not "better", and what else limits it."""
    if evidence.why:
        yield safe_line(evidence.why)
    elif evidence.verdict == "unclear":
        yield "The difference may be chance."
    if evidence.control == "changed":
        yield "Your unchanged code gave other results as an experiment than in your own run."
    if evidence.holdout and not evidence.has_fresh_holdout:
        yield f"The test rows have scored {evidence.holdout_uses} versions so far, so a gain may be partly luck."


def split_warnings(plan: FilePlan | None) -> list[str]:
    """Return why the owner's own run will not print the test score."""
    texts = [caveat.text for caveat in plan.caveats if caveat.topic == "random_split"] if plan else []
    return [f"{text.capitalize()}." for text in texts]


def passed_by(evidence: Evidence) -> Iterator[str]:
    """Yield the checks that the change has passed."""
    if evidence.verdict == "better":
        yield "The gain is too large to be chance"
    # Without a sandbox, or after a failed check, the code may have found the labels elsewhere.
    is_checked = evidence.confined and evidence.verdict != "unchecked"
    if evidence.isolated and (isolation := evidence.style.describe_isolation(is_checked=is_checked)):
        yield isolation
    if evidence.holdout and evidence.has_fresh_holdout and evidence.verdict != "unchecked":
        yield "The test rows played no part in the search"
    if evidence.control == "faithful":
        yield "Your unchanged code gives the same result again"
    if evidence.interval is not None and evidence.control is not None:
        yield "Measured with one seed" if evidence.repeats == 1 else f"Measured with {evidence.repeats} seeds"


def method_of(evidence: Evidence) -> list[str]:
    """Return how the evidence was measured, for a fold."""
    sentences = (evidence.interval_sentence(), validation_line(evidence), *evidence.basis(), *evidence.side_effects())
    return [safe_line(text) for text in sentences if text]


def validation_line(evidence: Evidence) -> str:
    """Return the score by which the search has chosen."""
    before, after = rounded_pair(evidence.before, evidence.after, margin_of(evidence.noise))
    line = f"Validation score ({evidence.objective}): {before} → {after}"
    if evidence.tried == 1:
        return f"{line}."
    chosen = "the best" if evidence.is_best else "one"
    return f"{line}, {chosen} of {evidence.tried:,} experiments, so probably too optimistic."


def reason_of(state: RunState, proposal: Proposal) -> str:
    """Return a proposal's reason. A file's study without a goal has only a stock phrase, which says nothing new."""
    evidence = proposal.evidence
    if evidence is None or evidence.style.shows_default_reason or terms_of(state, evidence.study).goal:
        return proposal.reason
    return ""


def steps_of(evidence: Evidence) -> list[str]:
    """Return the experiments that led to the change: who made each, why, and what it has gained."""
    lines = []
    for step in evidence.steps:
        line = f"{step.by}: {step.reason or 'no reason given'}"
        if step.gain is not None:
            way = "gains" if step.gain >= 0 else "loses"
            line += f" ({step.experiment} {way} {rounded_gain(abs(step.gain), step.noise)} in validation)"
        lines.append(safe_line(line))
    return lines


def adviser_name(advice: Advice) -> str:
    """Return who gives some advice. An agent of the study cannot pass for a reviewer of the same name."""
    return f"{advice.by} (team)" if advice.is_member else advice.by


def advice_lines(proposal: Proposal) -> list[CheckLine]:
    """Return each piece of advice with a mark: "✓ auditor 0.7: No check found a leak"."""
    lines = []
    for advice in proposal.advice:
        mark = {"approve": PASSED, "reject": FAILED}.get(advice.choice.value, WARNING)
        text = f"{adviser_name(advice)} {advice.trust:g}"
        if mark == WARNING:
            text += f" {_CHOICES.get(advice.choice.value, 'has answered')}"
        lines.append(CheckLine(mark, safe_line(f"{text}: {advice.reason or 'no reason given'}")))
    return lines


def votes_on(state: RunState, proposal: Proposal, viewer: str | None) -> Iterator[tuple[str, str]]:
    """Yield each voter with her choice and reason, as far as `viewer` may know them. Advice comes first."""
    for advice in proposal.advice:
        said = f"{_CHOICES.get(advice.choice.value, 'has answered')} (advice, trust {advice.trust:g})"
        yield adviser_name(advice), f"{said}: {advice.reason}" if advice.reason else said
    for reviewer in proposal.awaited_reviewers.values():
        yield reviewer.name, "is still reviewing"
    for ballot in proposal.seen_by(viewer, state.policy):
        choice = _CHOICES.get(ballot.choice.value, "has voted")
        yield ballot.voter, f"{choice}: {ballot.reason}" if ballot.reason else choice
