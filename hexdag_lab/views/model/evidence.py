"""A study's evidence and terms, as cards show them."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from typing import Literal

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.evidence.digits import (
    margin_of,
    rounded_as_printed,
    rounded_gain,
    rounded_interval,
    rounded_pair,
    rounded_share,
)
from hexdag_lab.core.evidence.evidence import Evidence, Gain
from hexdag_lab.core.evidence.finding import Finding, Option
from hexdag_lab.core.evidence.fix_summary import FixSummary
from hexdag_lab.core.evidence.text import basis_of, other_figures, validation_line
from hexdag_lab.core.studies.terms import StudyTerms

from . import wording
from .figures import MOST_METRICS, plus_minus
from .review_data import EvidenceData, FindingData, FixData, ScoreChange, SideEffect, StepData, TermsData
from .verdict_card import card_of_evidence

MAX_FINDING_LENGTH = 600  #: characters of its text, which may quote an error
_SPOKEN_METRICS = {"r2": "R²", "roc auc": "ROC AUC", "f1": "F1"}


def findings_data(findings: Iterable[Finding]) -> list[FindingData]:
    """Return findings as a browser shows them."""
    return list(map(_finding_data, findings))


def _finding_data(finding: Finding) -> FindingData:
    data: FindingData = {
        "check": finding.check,
        "state": finding.state,
        "text": wording.clean(finding.text, MAX_FINDING_LENGTH),
        "place": safe_line(finding.spell_place("python")),
        "fix": safe_line(f"{finding.spell_worth()} {finding.fix}".strip()),
        "is_routine": finding.is_routine,
        "cell": finding.cell,
        "line": finding.line,
    }
    if finding.options == (Option("change_inputs"),):
        data["if_inputs_change"] = safe_line(replace(finding, options=()).fix)
    return data


def fix_data(fix: FixSummary) -> FixData:
    """Return both scores of a fix, and the findings that it removes."""
    data: FixData = {
        "metric": safe_line(metric_name(fix.metric)),
        "before": "",
        "after": "",
        "findings": findings_data(fix.findings),
        "remaining": findings_data(fix.remaining),
    }
    if fix.before is not None and fix.after is not None:
        data["before"] = rounded_as_printed(fix.before)
        data["after"] = rounded_as_printed(fix.after)
    return data


def metric_name(metric: str) -> str:
    """Return a metric as people say it: "Mean absolute error", "Accuracy"."""
    words = metric.removesuffix("_score").replace("_", " ")
    return _SPOKEN_METRICS.get(words, words.capitalize())


def evidence_data(evidence: Evidence, *, with_texts: bool = False) -> EvidenceData:
    """Return the evidence without its steps. Only a live screen gets the changed rows `with_texts`."""
    holdout = _holdout(evidence)
    # Two versions of a graph are compared without a study, so they have no validation score to show instead.
    scores = holdout or (_objective(evidence) if evidence.study else None)
    return {
        "study": evidence.study,
        "experiment": evidence.experiment,
        "best": evidence.best,
        "objective": _objective(evidence),
        "tried": evidence.tried,
        "is_best": evidence.is_best,
        "holdout": holdout,
        "interval": evidence.interval,
        "verdict": evidence.verdict,
        "card": card_of_evidence(evidence, scores, with_texts=with_texts),
        "findings": findings_data(evidence.findings),
        "confidence": f"{100 * evidence.confidence:.10g} %",
        "interval_text": None if evidence.interval is None else rounded_interval(*evidence.interval),
        "basis": [validation_line(evidence)] if evidence.is_of_edit else list(basis_of(evidence)),
        "side_effects": _side_effects(evidence),
    }


def _objective(evidence: Evidence) -> ScoreChange:
    before, after = evidence.before, evidence.after
    gain = before - after if evidence.best == "min" else after - before
    tone: Literal["ok", "bad", "dim"] = "bad" if gain < 0 else "dim"
    if gain > 0 and evidence.verdict == "better":
        tone = "ok"
    return _score_change(evidence.objective, before, after, margin_of(evidence.noise), evidence.best, tone)


def _holdout(evidence: Evidence) -> ScoreChange | None:
    before, after = evidence.holdout_before, evidence.holdout_after
    if before is None or after is None:
        return None
    tones: dict[str, Literal["ok", "bad"]] = {"better": "ok", "worse": "bad"}
    best = evidence.holdout_best or evidence.best
    change = _score_change(evidence.holdout, before, after, evidence.margin, best, tones.get(evidence.verdict, "dim"))
    change["before_text"], change["after_text"] = evidence.test_scores()
    return change


def _score_change(
    name: str,
    before: float,
    after: float,
    margin: float | None,
    best: Literal["min", "max"],
    tone: Literal["ok", "bad", "dim"],
) -> ScoreChange:
    before_text, after_text = rounded_pair(before, after, margin)
    if before_text == after_text:
        tone = "dim"
    return {
        "name": safe_line(name),
        "before": before,
        "after": after,
        "best": best,
        "before_text": before_text,
        "after_text": after_text,
        "share": rounded_share(before, after, margin),
        "tone": tone,
    }


def _side_effects(evidence: Evidence) -> list[SideEffect]:
    figures = other_figures(evidence, MOST_METRICS)
    return [{"name": wording.clean(name, 40), "before": before, "after": after} for name, before, after in figures]


def steps_data(evidence: Evidence) -> list[StepData]:
    """Return the experiments that led to the proposed one."""
    return [
        {
            "experiment": step.experiment,
            "by": wording.clean(step.by, 40),
            "reason": wording.clean(step.reason, 300),
            "gain": step.gain,
            "change": _step_change(evidence, step),
            "noise": "" if step.gain is None else plus_minus(step.noise),
        }
        for step in evidence.steps
    ]


def _step_change(evidence: Evidence, step: Gain) -> str:
    if step.gain is None:
        return "no score"
    change = -step.gain if evidence.best == "min" else step.gain
    return rounded_gain(change, step.noise, signed=True)


def terms_data(terms: StudyTerms, *, ended: bool = False) -> TermsData:
    """Return the lines of a study's terms, with the findings apart."""
    findings = [finding for finding in terms.findings if not (ended and finding.check == "pause")]
    return {
        "study": terms.id,
        "allows": [safe_line(line) for line in terms.allowances()],
        "findings": findings_data(findings),
    }
