"""Keras' `evaluate` hides its predictions. So the model predicts the same rows, and the metrics are computed again."""

from __future__ import annotations

import re
import warnings
from collections.abc import Iterable, Iterator, Mapping, Sized
from contextlib import suppress
from itertools import islice
from math import isclose
from typing import Any, NamedTuple

import numpy as np

from hexdag_lab.core.runs.sandbox import MB
from hexdag_lab.judge.plain_files.rows.labels import Array, as_array
from hexdag_lab.judge.plain_files.rows.scorers import LibraryScorer

from .watching import MetricCall, NearValue

KERAS = ("keras", "tensorflow", "tf_keras")
MAX_DATA_SET_BYTES = 1000 * MB
TOLERANCE = 1e-4  #: relative, for float32
AUC_TOLERANCE = 0.02  #: Keras estimates that area from 200 thresholds
MIN_PROBABILITY = 1e-6  #: Keras clips smaller ones, in a way that depends on its backend
#: The usual names in Keras. A value of any other name, such as "loss", is recognised by its number alone.
_NAMES = {
    "accuracy_score": r"(binary_|(sparse_)?categorical_)?acc(uracy)?",
    "roc_auc_score": "auc",
    "precision_score": "precision",
    "recall_score": "recall",
    "log_loss": r"(binary|(sparse_)?categorical)_crossentropy",
    "mean_squared_error": "mse|mean_squared_error",
    "root_mean_squared_error": "rmse|root_mean_squared_error",
    "mean_absolute_error": "mae|mean_absolute_error",
    "r2_score": "r2_score",
}


class _PossibleMetric(NamedTuple):
    """A metric that `evaluate` may have computed."""

    metric: str
    labels: Array
    predictions: Array
    keywords: Mapping[str, Any] = {}


def evaluated_rows(arguments: Mapping[str, Any]) -> tuple[Any, Any] | None:
    """Return the features and the labels that `evaluate` has got; None if they cannot be had again."""
    features, labels = arguments.get("x"), arguments.get("y")
    if arguments.get("steps") is not None or arguments.get("sample_weight") is not None:
        return None
    if labels is not None:
        return features, labels
    if not (
        isinstance(features, Sized) and isinstance(features, Iterable)
    ):  # a generator is used up, and may be endless
        return None
    batches = []
    size = 0
    for inputs, targets in islice(features, len(features)):
        batches.append((np.asarray(inputs), np.asarray(targets)))
        size += batches[-1][0].nbytes
        if size > MAX_DATA_SET_BYTES:
            return None
    all_inputs, all_targets = zip(*batches, strict=True)
    return np.concatenate(all_inputs), np.concatenate(all_targets)


def reproduced_metrics(results: Mapping[str, Any], labels: Array, output: Array) -> Iterator[MetricCall]:
    """Yield those of the results that are a metric of the labels and the model's output, the loss last."""
    readings = list(_readings(labels, output))
    for name in sorted(results, key=lambda name: name == "loss"):
        if as_array(results[name]).size != 1:
            continue
        value = float(results[name])
        named = [reading for reading in readings if re.fullmatch(rf"({_NAMES[reading.metric]})(_\d+)?", name)]
        calls = (_reproduce(reading, name, value, is_named=bool(named)) for reading in named or readings)
        if (call := next(filter(None, calls), None)) is not None:
            yield call


def _readings(labels: Array, output: Array) -> Iterator[_PossibleMetric]:
    """Yield each metric of scikit-learn that Keras may have computed, with the output converted for it."""
    if labels.dtype.kind not in "biuf" or output.ndim > 2:
        return
    if labels.shape == output.shape:
        for metric in ("mean_squared_error", "mean_absolute_error", "root_mean_squared_error", "r2_score"):
            yield _PossibleMetric(metric, labels, output)
    is_binary = np.isin(labels, (0, 1)).all()
    output = output.astype(float)
    are_probabilities = output.min() >= 0 and output.max() <= 1
    if output.ndim == 1 and is_binary:
        for threshold in (0.5, 0):  # the second is for logits
            for metric in ("accuracy_score", "precision_score", "recall_score"):
                yield _PossibleMetric(metric, labels, (output > threshold).astype(labels.dtype))
        probabilities = output if are_probabilities else np.exp(-np.logaddexp(0, -output))
        yield _PossibleMetric("log_loss", labels, probabilities, {"labels": [0, 1]})
        yield _PossibleMetric("roc_auc_score", labels, probabilities)
    elif output.ndim == 2 and (labels.ndim == 1 or (is_binary and (labels.sum(axis=1) == 1).all())):
        classes = labels.argmax(axis=1) if labels.ndim == 2 else labels
        yield _PossibleMetric("accuracy_score", classes, output.argmax(axis=1))
        shares = output if are_probabilities else np.exp(output - output.max(axis=1, keepdims=True))
        probabilities = shares / shares.sum(axis=1, keepdims=True)
        yield _PossibleMetric("log_loss", classes, probabilities, {"labels": list(range(output.shape[1]))})


def _reproduce(reading: _PossibleMetric, name: str, value: float, *, is_named: bool) -> MetricCall | None:
    """Return a metric call if computing this reading gives Keras' `value`, or one that Keras approximates."""
    metric, labels, predictions, keywords = reading
    with suppress(TypeError, ValueError), warnings.catch_warnings():  # the metric does not take these labels
        warnings.simplefilter("ignore")
        ours = LibraryScorer(metric, dict(keywords)).load()(labels, predictions)
        call = MetricCall(metric, (labels, predictions), dict(keywords), value, "")
        call = call._replace(source="loss" if name == "loss" else "evaluate")
        if isclose(ours, value, rel_tol=TOLERANCE, abs_tol=1e-9):
            return call
        is_estimate = metric == "roc_auc_score" and is_named and abs(ours - value) < AUC_TOLERANCE
        if is_estimate or (metric == "log_loss" and name == "loss" and _is_clipped(labels, predictions)):
            return call._replace(value=float(ours), near_value=NearValue(value, "an approximation by Keras"))
    return None


def _is_clipped(classes: Array, probabilities: Array) -> bool:
    if probabilities.ndim == 1:
        probabilities = np.column_stack([1 - probabilities, probabilities])
    return bool(probabilities[np.arange(len(classes)), classes.astype(int)].min() < MIN_PROBABILITY)
