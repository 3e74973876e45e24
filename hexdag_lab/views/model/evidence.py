"""A study's evidence and terms, as cards show them."""

from __future__ import annotations

from ...core.base.safe_text import safe_line
from ...core.votes.evidence import Evidence
from ...core.votes.study import PAUSES, UNCONFINED, StudyTerms
from . import wording
from .review_data import EvidenceData, StepData, TermsData


def evidence_data(evidence: Evidence) -> EvidenceData:
    """Return the evidence without its steps."""
    before, after = evidence.holdout_before, evidence.holdout_after
    doubts = [f"Outdated: {evidence.outdated}."] if evidence.outdated else []
    doubts += [] if evidence.confined else [UNCONFINED]
    return {
        "study": evidence.study,
        "experiment": evidence.experiment,
        "best": evidence.best,
        "objective": {"name": safe_line(evidence.objective), "before": evidence.before, "after": evidence.after},
        "tried": evidence.tried,
        "is_best": evidence.is_best,
        "holdout": None
        if before is None or after is None
        else {"name": evidence.holdout, "before": before, "after": after},
        "holdout_uses": evidence.holdout_uses,
        "interval": evidence.interval,
        "verdict": evidence.verdict,
        "why": safe_line(evidence.why),
        "isolated": evidence.isolated,
        "doubts": [safe_line(text) for text in (*doubts, *evidence.cuts)],
    }


def steps_data(evidence: Evidence) -> list[StepData]:
    """Return the experiments that led to the proposed one."""
    return [
        {
            "experiment": step.experiment,
            "by": wording.clean(step.by, 40),
            "reason": wording.clean(step.reason, 300),
            "gain": step.gain,
        }
        for step in evidence.steps
    ]


def terms_data(terms: StudyTerms, *, ended: bool = False) -> TermsData:
    """Return the lines of a study's terms, with the warnings apart."""
    doubts = {UNCONFINED, *terms.cuts, *terms.warnings}
    lines = [line for line in terms.lines() if not (ended and line == PAUSES)]
    return {
        "study": terms.id,
        "allows": [safe_line(line) for line in lines if line not in doubts],
        "doubts": [safe_line(line) for line in lines if line in doubts],
    }
