"""The figures of a study's experiments as text, for the board, its picture and the terminal."""

from __future__ import annotations

from hexdag_lab.core.base.wording import span
from hexdag_lab.core.evidence.digits import margin_of, rounded, rounded_gain, rounded_pair, rounded_score, rounded_share
from hexdag_lab.core.machine.studies.control import spread_of
from hexdag_lab.core.machine.studies.finding import much_worse_in, noise_of
from hexdag_lab.core.machine.studies.state import StudyState
from hexdag_lab.core.runs.experiment import ExperimentRecord

from . import wording
from .study_data import BestFigures, ExperimentFigures, MetricFigure

MOST_METRICS = 12  #: other numbers of an experiment that are shown


def figures(study: StudyState, record: ExperimentRecord) -> ExperimentFigures:
    """Return an experiment's figures. Those that it does not have are empty."""
    gain, noise = gain_of(study, record), noise_of(study, record)
    margin = _margin(study, record)
    change = gain if gain is None or study.terms.best == "max" else -gain
    return {
        "score": "" if record.score is None else rounded_score(record.score, margin),
        "change": "" if change is None else rounded_gain(change, noise, signed=True),
        "noise": "" if gain is None else plus_minus(noise),
        "is_clear": gain is not None and abs(gain) > (margin or 0.0),
        "time": span(record.seconds, digits=2),
        "metrics": _metrics(study, record),
    }


def score_column(study: StudyState) -> dict[str, str]:
    """Return the score of each experiment that has one, all with the same digits, so that they can be compared."""
    margin = column_margin(study)
    scores = {id_: record.score for id_, record in study.experiments.items() if record.score is not None}
    return {id_: rounded_score(score, margin) for id_, score in scores.items()}


def column_margin(study: StudyState) -> float | None:
    """Return the margin that decides the digits of a column of scores: the smallest of any experiment."""
    margins = (_margin(study, record) for record in study.experiments.values() if record.score is not None)
    return min(filter(None, margins), default=None)


def best_figures(study: StudyState) -> BestFigures:
    """Return the baseline's score and the best one so far."""
    best, baseline = study.experiments[study.best], study.terms.baseline.mean
    score = baseline if best.score is None else best.score
    margin = _margin(study, best)
    before, after = rounded_pair(baseline, score, margin)
    return {
        "before": before,
        "after": after,
        "share": rounded_share(baseline, score, margin) if score != baseline else "",
        "spread": plus_minus(spread_of(study.terms, study.control)),
        "is_clear": abs(score - baseline) > (margin or 0.0),
    }


def gain_of(study: StudyState, record: ExperimentRecord) -> float | None:
    """Return the improvement over an experiment's parent; None if either has no score."""
    before = study.experiments[record.parent].score if record.parent else None
    if before is None or record.score is None:
        return None
    return study.terms.gain(before, record.score)


def plus_minus(deviation: float | None) -> str:
    """Return a standard error or a spread, such as "±0.02"; "" if there is none."""
    return f"±{rounded(deviation, deviation)}" if deviation else ""


def _margin(study: StudyState, record: ExperimentRecord) -> float | None:
    if record.same_as:  # a repeat shows the digits of its original
        record = study.experiments[record.same_as]
    return margin_of(noise_of(study, record) or spread_of(study.terms, study.control) or None)


def _metrics(study: StudyState, record: ExperimentRecord) -> list[MetricFigure]:
    """Return the other numbers, first those that are much worse than the baseline's."""
    metrics = record.metrics if record.parent else study.terms.baseline.metrics
    much_worse = much_worse_in(study, record)
    names = sorted(metrics, key=lambda name: name not in much_worse)
    return [
        {
            "name": wording.clean(name, 40),
            "value": metrics[name],
            "text": rounded(metrics[name], None),
            "is_much_worse": name in much_worse,
        }
        for name in names[:MOST_METRICS]
    ]
