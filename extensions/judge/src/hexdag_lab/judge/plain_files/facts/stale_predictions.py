"""Finds a score that stands with one model but is of another, as when a cell is copied and one name is not changed."""

from __future__ import annotations

import numpy as np

from hexdag_lab.core.dag.cells import is_notebook
from hexdag_lab.core.evidence.digits import rounded_as_printed
from hexdag_lab.judge.plain_files.rows.labels import Array, are_alike, as_array, length
from hexdag_lab.judge.plain_files.running.tracing.data_flow import SeenFit
from hexdag_lab.judge.plain_files.running.tracing.models import predictor_of
from hexdag_lab.judge.plain_files.running.tracing.outputs import is_output
from hexdag_lab.judge.plain_files.running.tracing.trace import SeenScore

from .checked_run import CheckedRun, SeenEvaluation
from .mismatches import ArgumentMistake, is_repeat, metric_of
from .model_outputs import ModelOutputs, are_same, is_of_model, predict_with
from .scoring import Scoring

MAX_STATEMENTS_APART = 4  #: between a model's last call and a score that seems to be its own


def find_stale_predictions(
    checked: CheckedRun, outputs: ModelOutputs, evaluation: SeenEvaluation
) -> ArgumentMistake | None:
    """Find a score that only repeats an earlier model's, right after a new model that never gets this metric.

    A table that lists the scores of all models again is fine, since the new one is among them."""
    score = evaluation.score
    first = next((other for other in checked.evaluations if is_repeat(other.score, score)), evaluation)
    if first.score is score or first.fit is None or first.use is None or first.score.model is None:
        return None
    newer = _newer_fit(checked, first, score)
    if newer is None or not _stands_with(checked, newer, score):
        return None
    own_scores = _own_scores(checked, newer, score)
    if own_scores and not _come_later(checked, newer, score, own_scores):
        return None
    own_uses = [use for use in checked.trace.flow.uses if use.clock > newer.clock and _is_of(newer, use.estimator)]
    is_predicted_anew = evaluation.use is not None and evaluation.use.clock > newer.clock
    if own_uses and is_predicted_anew:
        return None  # the user has tried the new model, and gone back to the earlier one
    if own_uses and not first.score.model.is_direct:
        return None  # we cannot tell what the user makes of the new predictions
    rows = len(evaluation.labels)
    features = next((use.features for use in own_uses if length(use.features) == rows), first.use.features)
    own = _predict_like(outputs, newer, first, features)
    if own is not None and are_same(own, evaluation.predictions):
        return None
    state = checked.trace.models.of(newer.estimator)
    if own is None and newer.estimator is not first.use.estimator and state.settings & first.score.model.state.settings:
        return None
    scoring = Scoring.of(evaluation)
    honest = None if own is None or scoring is None else scoring.value_of(own)
    metric = _name_metric(score)
    if own_scores:
        text = (
            f"{metric} gets the predictions of an earlier model, `{first.score.model.state.name}`, right after the "
            f"{type(newer.estimator).__name__} has predicted. Did you mean that one?"
        )
        return ArgumentMistake(text, "if so, pass its predictions", honest, is_proven=False)
    text = (
        f"{metric} gets the predictions of an earlier model, `{first.score.model.state.name}`, and repeats "
        f"its {rounded_as_printed(score.call.score)}; the {type(newer.estimator).__name__} that was just fitted never "
        "gets this score"
    )
    return ArgumentMistake(text, "predict with the new model, and pass that result", honest, is_mismatch=True)


def _name_metric(score: SeenScore) -> str:
    return "classification_report" if score.call.source == "report" else score.call.metric


def _newer_fit(checked: CheckedRun, first: SeenEvaluation, score: SeenScore) -> SeenFit | None:
    """The last model that was fitted between two scores, if it has learned the same labels."""
    assert first.fit is not None
    between = (fit for fit in checked.trace.flow.fits if first.score.moment.clock < fit.clock < score.moment.clock)
    models = list(filter(is_of_model, between))
    if not models or first.fit.labels is None:
        return None
    newer = models[-1]
    ours = as_array(newer.labels)
    theirs = as_array(first.fit.labels)
    if are_alike(ours, theirs):
        return newer
    # Resampled rows have other labels of the same classes. A refit on all rows has too, but predicts no test rows.
    uses = (use for use in checked.trace.flow.uses if newer.clock < use.clock and _is_of(newer, use.estimator))
    has_predicted = any(length(use.features) == len(first.labels) for use in uses)
    is_refit = len(ours) == len(theirs) + len(first.labels)
    return newer if has_predicted and not is_refit and are_same(np.unique(ours), np.unique(theirs)) else None


def _is_of(fit: SeenFit, estimator: object) -> bool:
    return estimator is fit.estimator or estimator is getattr(fit.estimator, "best_estimator_", fit.estimator)


def _stands_with(checked: CheckedRun, fit: SeenFit, score: SeenScore) -> bool:
    """Whether a reader takes a score for that of a model: it follows that model's calls, in their cell or closely."""
    clocks = [use.clock for use in checked.trace.flow.uses if _is_of(fit, use.estimator)]
    clocks += [other.score.moment.clock for other in checked.evaluations if other.fit is fit]
    last = max(clock for clock in (fit.clock, *clocks) if clock < score.moment.clock)
    statement = checked.statement_at(last)
    statements = checked.run.statements
    if is_notebook(checked.run.file.name) and statements[statement].cell == statements[score.moment.statement].cell:
        return True
    return score.moment.statement - statement <= MAX_STATEMENTS_APART


def _come_later(checked: CheckedRun, fit: SeenFit, stale: SeenScore, own_scores: list[SeenScore]) -> bool:
    """Whether a model has just predicted, but is scored only in later cells."""
    cells = [checked.run.statements[score.moment.statement].cell for score in (stale, *own_scores)]
    if not is_notebook(checked.run.file.name) or min(cells[1:]) <= cells[0]:
        return False
    uses = (use for use in checked.trace.flow.uses if fit.clock < use.clock < stale.moment.clock)
    return any(_is_of(fit, use.estimator) and use.output is not None for use in uses)


def _own_scores(checked: CheckedRun, fit: SeenFit, stale: SeenScore) -> list[SeenScore]:
    """The calls in which a model gets that metric with predictions of its own."""
    own_scores = []
    scores = checked.trace.scores
    # A report counts as an accuracy, but the model's own accuracy does not make up for a copy of another's report.
    reports = [score for score in scores if score.call.source == "report"]
    originals = [report for report in reports if report.moment.clock < fit.clock and is_repeat(report, stale)]
    is_copied_report = stale.call.source == "report" and bool(originals)
    for score in reports if is_copied_report else scores:
        if score.moment.clock < fit.clock or metric_of(score) != metric_of(stale) or score.model is None:
            continue
        if score.validation is not None or not _is_of(fit, score.model.state.model.estimator):
            continue
        is_of_same_rows = len(score.call.arguments[0]) == len(stale.call.arguments[0])
        if is_of_same_rows and (score.model.is_direct or not is_repeat(score, stale)):
            own_scores.append(score)
    return own_scores


def _predict_like(outputs: ModelOutputs, fit: SeenFit, first: SeenEvaluation, features: object) -> Array | None:
    """What a model predicts by the method with which an earlier one has made its predictions."""
    assert first.score.model is not None
    use = outputs.source_of(first.predictions, first.score.moment.clock) or first.use
    if use is None or not first.score.model.is_direct or not outputs.is_last_fit(fit):
        return None
    own = predict_with(fit.estimator, use.method.replace("score", "predict"), features)
    return own[:, -1] if own is not None and own.ndim > first.predictions.ndim else own


# -- scores that the user may have meant so


def find_stray_score(checked: CheckedRun, evaluation: SeenEvaluation) -> ArgumentMistake | None:
    """Find one model's score among those of another, which lacks that metric there."""
    score, model = evaluation.score, evaluation.score.model
    if evaluation.fit is None or model is None or not model.is_direct or score.route.names or score.route.numbers:
        return None
    other = _model_of_cell(checked, evaluation) or _model_of_neighbour(checked, evaluation)
    if other is None:
        return None
    metric = _name_metric(score)
    text = (
        f"{metric} gets the predictions of `{model.state.name}`, but stands with another model, the "
        f"{type(predictor_of(other.estimator)).__name__}, which does not get this score. Did you mean that one?"
    )
    return ArgumentMistake(text, "if so, pass its predictions", is_proven=False)


def _is_same_kind(one: SeenScore, other: SeenScore) -> bool:
    return metric_of(one) == metric_of(other) and (one.call.source == "report") == (other.call.source == "report")


def _model_of_cell(checked: CheckedRun, evaluation: SeenEvaluation) -> SeenFit | None:
    """The only model that the score's cell fits, if it has predicted other values for as many rows."""
    if not is_notebook(checked.run.file.name):
        return None
    score, flow = evaluation.score, checked.trace.flow
    statements = checked.run.statements
    cell = statements[score.moment.statement].cell
    fits = [fit for fit in flow.fits if statements[checked.statement_at(fit.clock)].cell == cell and is_of_model(fit)]
    if len(fits) != 1 or fits[0] is evaluation.fit or fits[0].clock > score.moment.clock:
        return None
    [fit] = fits
    uses = [use for use in flow.uses if fit.clock < use.clock < score.moment.clock and _is_of(fit, use.estimator)]
    uses = [use for use in uses if length(use.features) == len(evaluation.labels)]
    if not uses or any(is_output(evaluation.predictions, use.output) for use in uses if use.output is not None):
        return None
    in_cell = (other for other in checked.evaluations if statements[other.score.moment.statement].cell == cell)
    return None if any(other.fit is fit and _is_same_kind(other.score, score) for other in in_cell) else fit


def _model_of_neighbour(checked: CheckedRun, evaluation: SeenEvaluation) -> SeenFit | None:
    """The model of the score above, if this one is given twice and that model never gets it."""
    score = evaluation.score
    position = checked.trace.scores.index(score)
    twins = (
        other for other in checked.trace.scores if other.moment.site != score.moment.site and is_repeat(other, score)
    )
    if not position or not any(_is_same_kind(twin, score) for twin in twins):
        return None
    above = checked.evaluations[position - 1]
    if above.fit is None or above.fit is evaluation.fit or not are_same(above.labels, evaluation.labels):
        return None
    if score.moment.statement - above.score.moment.statement > MAX_STATEMENTS_APART:
        return None
    own = [other for other in checked.evaluations if other.fit is above.fit]
    if any(_is_same_kind(other.score, score) or are_same(other.predictions, evaluation.predictions) for other in own):
        return None
    # A copied block has its metrics in the same order as the original.
    pairs = zip(checked.evaluations, checked.evaluations[1:], strict=False)
    originals = (first for first, second in pairs if first.fit is evaluation.fit and is_repeat(second.score, score))
    return above.fit if any(_is_same_kind(first.score, above.score) for first in originals) else None


def find_stale_validation(checked: CheckedRun, evaluation: SeenEvaluation) -> ArgumentMistake | None:
    """Find a cross-validation that repeats an earlier one, right after a new kind of model that never gets one."""
    score = evaluation.score
    validations = [other for other in checked.trace.scores if other.validation is not None and other.model is not None]
    if score.model is None or score.call.source == "search":
        return None
    estimator = score.model.state.model.estimator
    repeats = (other for other in validations if other.model and other.model.state.model.estimator is estimator)
    first = next(other for other in repeats if other is score or other.call.text == score.call.text)
    fits = [fit for fit in checked.trace.flow.fits if first.moment.clock < fit.clock < score.moment.clock]
    newer = next(filter(is_of_model, reversed(fits)), None)
    if newer is None or first.moment.site == score.moment.site or not _stands_with(checked, newer, score):
        return None
    kind = type(predictor_of(newer.estimator))
    if any(other.model and type(predictor_of(other.model.state.model.estimator)) is kind for other in validations):
        return None
    text = (
        f"`{score.model.state.name}` is cross-validated again, and the {kind.__name__} that was just fitted never is. "
        "Did you mean that one?"
    )
    return ArgumentMistake(text, "if so, pass the new model", is_proven=False)
