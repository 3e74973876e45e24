"""A study's evidence and terms, as cards show them."""

from __future__ import annotations

from typing import Literal

from ...core.base.safe_text import safe_line
from ...core.base.wording import span
from ...core.dag.cells import with_prompts
from ...core.machine.explain.checklist import cautions_of, doubts_of, passed_by, score_line
from ...core.votes.digits import margin_of, rounded_gain, rounded_interval, rounded_pair, rounded_share
from ...core.votes.evidence import Evidence, Gain, uses_text
from ...core.votes.study import StudyTerms
from . import wording
from .figures import MOST_METRICS, plus_minus
from .review_data import EvidenceData, ScoreChange, SideEffect, StepData, TermsData


def evidence_data(evidence: Evidence, prompts: tuple[tuple[int, int], ...] = ()) -> EvidenceData:
    """Return the evidence without its steps. It names cells by their `prompts`, as the diff does."""
    return {
        "study": evidence.study,
        "experiment": evidence.experiment,
        "best": evidence.best,
        "objective": _objective(evidence),
        "tried": evidence.tried,
        "is_best": evidence.is_best,
        "holdout": _holdout(evidence),
        "holdout_uses": evidence.holdout_uses,
        "uses_text": uses_text(evidence).capitalize(),
        "interval": evidence.interval,
        "verdict": evidence.verdict,
        "why": safe_line(evidence.why),
        "isolated": evidence.isolated,
        "doubts": [with_prompts(text, prompts) for text in doubts_of(evidence)],
        "cautions": [with_prompts(text, prompts) for text in cautions_of(evidence)],
        "passed": list(passed_by(evidence)),
        "score": f"in this period: {score_line(evidence)}" if evidence.is_ordered else score_line(evidence),
        "confidence": f"{100 * evidence.confidence:.10g} %",
        "interval_text": None if evidence.interval is None else rounded_interval(*evidence.interval),
        "basis": list(evidence.basis()),
        "setbacks": [wording.clean(with_prompts(text, prompts), 300) for text in evidence.setbacks()],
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
    effects: list[SideEffect] = []
    for name in [name for name in evidence.metrics if name not in evidence.much_worse][:MOST_METRICS]:
        before, after = rounded_pair(*evidence.metrics[name], None)
        effects.append({"name": wording.clean(name, 40), "before": before, "after": after})
    if any(evidence.seconds) and not evidence.much_slower:
        before, after = (span(seconds, digits=2) for seconds in evidence.seconds)
        effects.append({"name": "run time", "before": before, "after": after})
    return effects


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
    """Return the lines of a study's terms, with the warnings apart."""
    caveats = [str(caveat) for caveat in terms.all_caveats if not (ended and caveat.kind == "pause")]
    return {
        "study": terms.id,
        "allows": [safe_line(line) for line in terms.allowances()],
        "doubts": [safe_line(line) for line in (*terms.unconfined, *caveats)],
    }
