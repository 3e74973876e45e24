"""Finds metrics that get the right rows but the wrong values: the same twice, other units, or the other class."""

from __future__ import annotations

import ast
from collections.abc import Iterator
from contextlib import suppress

import numpy as np

from hexdag_lab.core.evidence.digits import rounded_as_printed
from hexdag_lab.judge.plain_files.rows.labels import Array, are_alike, as_array, codes_of
from hexdag_lab.judge.plain_files.running.tracing.outputs import follows_from, is_output

from .checked_run import CheckedRun, SeenEvaluation
from .mismatches import CERTAIN, ArgumentMistake, agreement, splits_before, whole_columns
from .model_outputs import ModelOutputs, are_same
from .origins import Origins, ends_at
from .scoring import RANKING_METRICS, Scoring, is_of_amounts

MIN_WORSENING = 0.05  #: relative; by less, a formula may only have skipped some gaps
_OWN_PREDICTIONS = "the model's own predictions in place of the labels, so it is always perfect"


def find_self_comparison(
    checked: CheckedRun, outputs: ModelOutputs, evaluation: SeenEvaluation
) -> ArgumentMistake | None:
    """Find `model.score(X_test, predictions)` and its like. A perfect model gives equal arguments too."""
    call = evaluation.score.call
    values, other = call.arguments
    if call.own is not None or evaluation.fit is None or not are_same(values, other):
        return None
    advice = "pass the true labels, and the model's predictions for the same rows"
    if _repeats_argument(evaluation.score.moment.site.text):
        text = f"{call.metric} gets the same values twice, so it is always perfect"
        return ArgumentMistake(text, advice, is_mismatch=True)
    if outputs.source_of(values, evaluation.score.moment.clock) is None:
        return None
    truths = list(_true_labels(checked, evaluation))
    splits = splits_before(checked, evaluation)
    if not truths or any(are_alike(truth, values) for truth in truths):
        return None
    if any(True for split in splits for _ in whole_columns(split, values)):
        return None
    scoring = Scoring.of(evaluation)
    honest = None if scoring is None else scoring.value_of(values, truths[0])
    text = f"{call.metric} gets {_OWN_PREDICTIONS}"
    return ArgumentMistake(text, advice, honest, is_mismatch=True)


def find_predicted_labels(
    checked: CheckedRun, outputs: ModelOutputs, evaluation: SeenEvaluation
) -> ArgumentMistake | None:
    """Find a model's `score` whose labels are predictions, by their values and by the line that has made them."""
    use, call = evaluation.use, evaluation.score.call
    source = None if use is None or use.labels is None else outputs.source_of(evaluation.labels, use.clock)
    if use is None or source is None or not outputs.is_supervised(source):
        return None
    if evaluation.fit is not None and outputs.source_of(as_array(evaluation.fit.labels), evaluation.fit.clock):
        return None  # it is meant to imitate another model
    origin = Origins(checked).of_argument(use.site, 1)
    if origin is None or not ends_at(origin.value, source.site):
        return None
    advice = "pass the true labels of these rows"
    if are_same(*call.arguments):
        return ArgumentMistake(f"{call.metric} gets {_OWN_PREDICTIONS}", advice, is_mismatch=True)
    text = f"{call.metric} gets predictions in place of the labels, so it does not tell how often the model is right"
    return ArgumentMistake(text, advice, is_proven=False)


def _repeats_argument(code: str) -> bool:
    with suppress(SyntaxError):  # a long call is cut short
        match ast.parse(code, mode="eval").body:
            case ast.Call(args=[ast.Name(id=first), ast.Name(id=second), *_]):
                return first == second
    return False


def _true_labels(checked: CheckedRun, evaluation: SeenEvaluation) -> Iterator[Array]:
    """Yield the sides of the column that the model has learned, if they are as long as the scored rows."""
    assert evaluation.fit is not None
    if evaluation.fit.labels is None:
        return
    learned = as_array(evaluation.fit.labels)
    for split in splits_before(checked, evaluation):
        for column in whole_columns(split, learned):
            yield from (column[rows] for rows in split.pairs[0][::-1] if len(rows) == len(evaluation.labels))


def find_label_units(checked: CheckedRun, evaluation: SeenEvaluation) -> ArgumentMistake | None:
    """Find predictions of a logarithm or of scaled labels that are compared with raw ones, and the reverse."""
    use, fit = evaluation.use, evaluation.fit
    labels, predictions = evaluation.labels, evaluation.predictions
    call = evaluation.score.call
    if use is None or fit is None or fit.labels is None or not is_of_amounts(call) or labels.ndim > 1:
        return None
    if labels.shape != predictions.shape or not {labels.dtype.kind, predictions.dtype.kind} <= set("iuf"):
        return None
    error = _squared_error(labels, predictions)
    if error <= labels.var():
        return None
    if use.output is None or is_output(predictions, use.output):
        is_mixed = _has_learned_other_units(checked, evaluation, as_array(fit.labels))
    else:
        output = as_array(use.output)
        fits_labels = output.shape == labels.shape and 10 * _squared_error(labels, output) < error
        is_mixed = (
            fits_labels and follows_from(predictions, output) and _squared_error(labels, output) < float(labels.var())
        )
    if not is_mixed:
        return None
    text = (
        f"{call.metric} compares labels around {np.median(labels):.3g} with predictions in other units, "
        f"around {np.median(predictions):.3g}"
    )
    return ArgumentMistake(text, "bring both into the same units, as with exp or inverse_transform", is_mismatch=True)


def _squared_error(labels: Array, predictions: Array) -> float:
    return float(np.mean((labels.astype(float) - predictions) ** 2))


def _has_learned_other_units(checked: CheckedRun, evaluation: SeenEvaluation, learned: Array) -> bool:
    """Whether one column has the scored labels as they are and the learned ones in another form, or the reverse."""
    labels = evaluation.labels
    for split in splits_before(checked, evaluation):
        train, test = split.pairs[0]
        for column in whole_columns(split, labels):
            if are_alike(column[train], learned) and are_alike(column[test], labels):
                return _are_near(column[train], learned) != _are_near(column[test], labels)
    return False


def _are_near(column: Array, labels: Array) -> bool:
    """Whether most labels equal the column's values, so that the units are the same although a few are capped."""
    is_number = column.dtype.kind in "iuf" and labels.dtype.kind in "iuf"
    return is_number and bool(np.median(np.abs(column - labels)) <= column.std() / 100)


def find_other_class(evaluation: SeenEvaluation) -> ArgumentMistake | None:
    """Find `predict_proba(X)[:, 0]` in a metric that ranks the rows by their probability of class 1."""
    call, use = evaluation.score.call, evaluation.use
    if call.metric not in RANKING_METRICS or call.keywords or use is None or use.method != "predict_proba":
        return None
    output = as_array(use.output)
    scoring = Scoring.of(evaluation)
    if scoring is None or scoring.positive_column == 0:
        return None
    if output.shape[1:] != (2,) or not are_same(output[:, 0], evaluation.predictions):
        return None
    honest = scoring.value_of(output[:, 1])
    is_second = codes_of(evaluation.labels) == 1
    # For the curve of class 0, the file also turns the labels round.
    if honest is None or honest <= call.score or agreement(scoring, is_second) < CERTAIN:
        return None
    text = f"{call.metric} gets the probabilities of the other class, and gives {rounded_as_printed(call.score)}"
    return ArgumentMistake(text, "pass predict_proba(…)[:, 1]", honest)


def find_wrong_pairs(evaluation: SeenEvaluation) -> ArgumentMistake | None:
    """Find a formula in which pandas pairs the rows by two different indexes, or numpy each row with all others."""
    call = evaluation.score.call
    if call.source != "formula" or call.metric in RANKING_METRICS or evaluation.use is None:
        return None
    scoring = Scoring.of(evaluation)
    honest = None if scoring is None else scoring.value_of(evaluation.predictions)
    if scoring is None or honest is None or evaluation.labels.ndim > 1:
        return None
    if scoring.gain(call.score, honest) <= MIN_WORSENING * abs(honest) or agreement(scoring, scoring.labels) < CERTAIN:
        return None
    text = (
        f"The formula pairs the labels with the predictions of other rows, and gives {rounded_as_printed(call.score)}"
    )
    advice = "pass both through np.ravel, which drops the index and a second axis"
    return ArgumentMistake(text, advice, honest, is_mismatch=True)
