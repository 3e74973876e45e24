"""What the run of a study or a fix gives a version: its authors, its title and its test score."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import NamedTuple

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.evidence.file_check import finite
from hexdag_lab.core.evidence.file_history import RecordedScore
from hexdag_lab.core.evidence.finding import first_mistake
from hexdag_lab.core.machine.state import RunState, Version
from hexdag_lab.core.studies.file_plan import FilePlan
from hexdag_lab.lab.pull.commit_subject import authors_of, title_of_versions
from hexdag_lab.lab.source_check import plan_of


class ApprovedChange(NamedTuple):
    """Some approved versions of a run, as one version of its file."""

    by: str
    title: str
    score: RecordedScore


def approved_change(state: RunState, versions: Sequence[Version]) -> ApprovedChange:
    """Describe some versions of a run. The last has the score."""
    authors = dict.fromkeys(name for version in versions for name in authors_of(state, version))
    title = safe_line(title_of_versions(state, versions))
    return ApprovedChange(", ".join(authors), title, _score_of(state, versions[-1]))


def score_of_plan(plan: FilePlan) -> RecordedScore:
    """Return the score that a file has computed itself."""
    mistake = first_mistake(plan.findings, plan.value)
    score = RecordedScore(plan.metric, finite(plan.value), plan.best, mistake=mistake)
    if plan.uses is None:
        return score
    return replace(score, test_rows=plan.uses.test_rows, predictions=plan.uses.baseline)


def score_before_fix(state: RunState, version: Version) -> RecordedScore | None:
    """Return the score of the code that a version has fixed; None if it is no fix."""
    proposal = state.proposals.get(version.proposal or "")
    if proposal is None or proposal.fix is None:
        return None
    fix = proposal.fix
    mistake = first_mistake([*fix.findings, *fix.remaining], fix.before)
    return RecordedScore(fix.metric, finite(fix.before), mistake=mistake)


def _score_of(state: RunState, version: Version) -> RecordedScore:
    """Return the test score and verdict of the proposal or fix that has made this version."""
    proposal = state.proposals.get(version.proposal or "")
    plan = plan_of(state)
    if proposal is not None and proposal.fix is not None:
        fix = proposal.fix
        mistake = first_mistake(fix.remaining, fix.before)  # they were measured before the fix
        return RecordedScore(fix.metric, finite(fix.after), is_of_proposal=True, mistake=mistake)
    if proposal is None or proposal.evidence is None or plan is None:
        return RecordedScore()
    evidence = proposal.evidence
    value = finite(evidence.holdout_after if evidence.whole_file is None else evidence.whole_file[1])
    score = replace(score_of_plan(plan), value=value, predictions=evidence.predictions)
    return replace(score, verdict=evidence.verdict, why=evidence.why, is_of_proposal=True)
