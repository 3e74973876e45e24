"""Finds metrics whose arguments do not belong together: a feature, or the labels of other rows."""

from __future__ import annotations

from collections.abc import Iterator
from math import sqrt
from typing import NamedTuple

import numpy as np

from hexdag_lab.judge.plain_files.rows.labels import Array, as_array, codes_of, column_of, columns_like, take
from hexdag_lab.judge.plain_files.running.tracing.hooks import CallSite
from hexdag_lab.judge.plain_files.running.tracing.trace import Division, SeenScore

from .checked_run import CheckedRun, SeenEvaluation
from .model_outputs import ModelOutputs, are_same
from .result import FixKind
from .scoring import Scoring, is_of_amounts, needs_probabilities

CHANCE = 3.5  #: in standard errors: predictions that agree less with some labels tell nothing of them
CERTAIN = 4.0  #: likewise, for agreement that is no chance
MAX_DIVISIONS = 10


class ArgumentMistake(NamedTuple):
    """What is wrong with the arguments of a metric.

    Attributes:
        is_mismatch: Whether its value is no measure of the model on these rows at all.
        sites: The calls beside that of the metric which the `fix` has to change.
        is_proven: False if the user may have meant it so.
    """

    text: str
    advice: str
    honest_value: float | None = None
    is_mismatch: bool = False
    fix: FixKind | None = None
    sites: tuple[CallSite, ...] = ()
    columns: tuple[str, ...] = ()
    is_proven: bool = True


def is_repeat(one: SeenScore, other: SeenScore) -> bool:
    """Return whether two scores are the same metric of the same values."""
    if one is other:
        return True
    is_alike = one.validation is None and metric_of(one) == metric_of(other) and one.call.value == other.call.value
    return is_alike and all(map(are_same, one.call.arguments, other.call.arguments, strict=False))


def metric_of(score: SeenScore) -> str:
    """Return the name of a metric, whether or not its root is taken."""
    return score.call.metric.removeprefix("root_")


# -- a feature in place of the labels or the predictions


def find_feature(checked: CheckedRun, outputs: ModelOutputs, evaluation: SeenEvaluation) -> ArgumentMistake | None:
    """Find an error between x and y. Beside a model's own score, that is a baseline, such as yesterday's value."""
    score = evaluation.score
    if not is_of_amounts(score.call) or any(array.ndim > 1 for array in score.call.arguments):
        return None
    is_predicted = [outputs.source_of(array, score.moment.clock) is not None for array in score.call.arguments]
    for position, array in enumerate(score.call.arguments):
        column = None if is_predicted[position] else outputs.feature_named(array)
        if column is None or _has_true_score(checked, outputs, evaluation, is_baseline=not is_predicted[1 - position]):
            continue
        feature = f"the feature `{column}`" if column else "a feature"
        other = "predictions" if is_predicted[1 - position] else "labels"
        text = f"{score.call.metric} compares {feature} with the {other}, so it is not the error of a model"
        advice = "pass the labels, and the model's predictions for the same rows"
        return ArgumentMistake(text, advice, is_mismatch=True, columns=(column,) if column else ())
    return None


def _has_true_score(checked: CheckedRun, outputs: ModelOutputs, suspect: SeenEvaluation, *, is_baseline: bool) -> bool:
    """Whether a model's predictions get the same metric elsewhere; for a baseline of the labels' size, any metric."""
    first, second = (array.astype(float) for array in suspect.score.call.arguments)
    is_plausible = is_baseline and np.mean((first - second) ** 2) <= 2 * min(first.var(), second.var())
    for other in checked.evaluations:
        score = other.score
        if score.model is None or is_repeat(score, suspect.score):
            continue
        is_comparable = is_plausible or metric_of(score) == metric_of(suspect.score)
        if is_comparable and all(outputs.feature_named(array) is None for array in score.call.arguments):
            return True
    return False


# -- labels of other rows


def find_other_rows(checked: CheckedRun, evaluation: SeenEvaluation) -> ArgumentMistake | None:
    """Find predictions that tell nothing of their labels, but clearly fit other rows of the label column."""
    labels = evaluation.labels
    predictions = evaluation.predictions
    scoring = Scoring.of(evaluation)
    if scoring is None or labels.ndim > 1 or agreement(scoring, labels) > CHANCE:
        return None
    text = f"{scoring.call.metric} gets the labels of other rows than the predicted ones"
    for own in _other_labels(checked, evaluation):
        if agreement(scoring, own) < max(CERTAIN, 2 * agreement(scoring, labels)):
            continue
        # Beside the true score, shuffled labels show what chance would get.
        rivals = (other for other in checked.evaluations if metric_of(other.score) == metric_of(evaluation.score))
        is_scored = any(are_same(other.labels, own) and are_same(other.predictions, predictions) for other in rivals)
        if is_scored and are_same(np.sort(own), np.sort(labels)):
            return None
        advice = "pass the labels from the same split as the features, and in their order"
        return ArgumentMistake(text, advice, scoring.value_of(predictions, own), is_mismatch=True)
    if _is_split_apart(checked, evaluation):
        text += ": the features and the labels were shuffled by separate splits"
        return ArgumentMistake(text, "split both in one call of train_test_split", is_mismatch=True)
    return None


def agreement(scoring: Scoring, labels: Array) -> float:
    """Return by how many standard errors the predictions go with some labels more closely than by chance."""
    predictions = scoring.predictions
    rows = len(labels)
    if predictions.ndim > 1:
        predictions = predictions.argmax(axis=1)
        labels = codes_of(labels)
    elif needs_probabilities(scoring.call) or not scoring.has_classes:
        ranks = [codes_of(values) for values in (labels, predictions)]
        is_varied = all(rank.any() for rank in ranks)
        return abs(float(np.corrcoef(ranks).min())) * sqrt(rows) if is_varied else 0.0
    ours, theirs = np.split(codes_of(np.concatenate([labels, predictions])), 2)
    classes = max(ours.max(), theirs.max()) + 1
    by_chance = float(np.bincount(ours, minlength=classes) @ np.bincount(theirs, minlength=classes)) / rows**2
    if not 0 < by_chance < 1:
        return 0.0
    return float((ours == theirs).mean() - by_chance) / sqrt(by_chance * (1 - by_chance) / rows)


def splits_before(checked: CheckedRun, evaluation: SeenEvaluation) -> list[Division]:
    """Return the latest calls of `train_test_split` above a score."""
    splits = checked.trace.divisions_before(evaluation.score.moment, "call")[:MAX_DIVISIONS]
    return [split for split in splits if split.pairs]


def _other_labels(checked: CheckedRun, evaluation: SeenEvaluation) -> Iterator[Array]:
    """Yield each side of a split that is as long as the scored labels, from the column that has these or the fitted."""
    splits = splits_before(checked, evaluation)
    known = [evaluation.labels]
    if evaluation.fit is not None and evaluation.fit.labels is not None:
        known.append(as_array(evaluation.fit.labels))
    for column in (column for split in splits for labels in known for column in whole_columns(split, labels)):
        sides = (side for split in splits if split.rows == len(column) for side in split.pairs[0])
        if _has_same_values(column, evaluation.labels):
            yield from (column[side] for side in sides if len(side) == len(evaluation.labels))


def _has_same_values(column: Array, labels: Array) -> bool:
    are_numbers = [array.dtype.kind in "biuf" for array in (column, labels)]
    return column.ndim == 1 and len(set(are_numbers)) == 1 and bool(np.isin(labels, column).all())


def whole_columns(split: Division, labels: Array) -> Iterator[Array]:
    """Yield the columns of a split that have some labels on one side."""
    for side in (side for side in split.pairs[0] if len(side) == len(labels)):
        for table in split.arrays:
            for column in columns_like(take(table, side), labels):
                yield column_of(table, column)


def _is_split_apart(checked: CheckedRun, evaluation: SeenEvaluation) -> bool:
    """Whether one call has split only the labels, and another only the predicted table, into other rows."""
    if evaluation.use is None:
        return False
    singles = [split for split in splits_before(checked, evaluation) if len(split.arrays) == 1]
    of_labels = [split for split in singles if _has_test_part(split, evaluation.labels)]
    of_features = [split for split in singles if _has_test_part(split, as_array(evaluation.use.features))]
    pairs = [(first, second) for first in of_labels for second in of_features if first.rows == second.rows]
    return bool(pairs) and not any(np.array_equal(first.pairs[0][1], second.pairs[0][1]) for first, second in pairs)


def _has_test_part(split: Division, values: Array) -> bool:
    test = split.pairs[0][1]
    return len(test) == len(values) and are_same(as_array(take(split.arrays[0], test)), values)
