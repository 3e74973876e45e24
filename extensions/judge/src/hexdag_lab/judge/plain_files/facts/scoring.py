"""`Scoring`: one of the file's scores as a function that a check can call with other labels or predictions."""

from __future__ import annotations

import warnings
from contextlib import suppress
from math import isfinite
from typing import NamedTuple

import numpy as np

from hexdag_lab.core.runs.metrics import Direction
from hexdag_lab.judge.plain_files.rows.labels import Array, codes_of
from hexdag_lab.judge.plain_files.rows.scorers import (
    LibraryScorer,
    MetricFunction,
    OwnScorer,
    Scorer,
    freeze_function,
    with_direction,
)
from hexdag_lab.judge.plain_files.running.tracing.watching import MetricCall

from .checked_run import SeenEvaluation

PROBABILITY_METRICS = ("brier_score_loss", "d2_brier_score", "d2_log_loss_score", "log_loss")
RANKING_METRICS = ("average_precision_score", "precision_recall_auc_score", "roc_auc_score", "roc_curve_auc_score")
_AMOUNT_METRICS = ("_error", "_error_score", "_deviance", "pinball_loss", "pinball_score", "tweedie_score")


class Scoring(NamedTuple):
    """A metric with the labels and predictions that it got."""

    call: MetricCall
    metric: MetricFunction
    best: Direction
    labels: Array
    predictions: Array

    @classmethod
    def of(cls, evaluation: SeenEvaluation) -> Scoring | None:
        """Return None if it is a custom function, and cannot be called again or has no direction."""
        with suppress(Exception):  # the user's function
            scorer = _scorer_of(evaluation)
            return cls(evaluation.score.call, scorer.load(), scorer.best, evaluation.labels, evaluation.predictions)
        return None

    @property
    def has_classes(self) -> bool:
        """Whether the labels are classes, and not amounts."""
        if self.call.own is None:
            return not is_of_amounts(self.call)
        return self.labels.dtype.kind not in "iuf" or bool(codes_of(self.labels).max() < 2)

    def value_of(self, predictions: Array, labels: Array | None = None) -> float | None:
        """Return the score of other predictions; None if it has none."""
        with suppress(Exception), warnings.catch_warnings():  # the metric may not take them
            warnings.simplefilter("ignore")
            value = self.metric(self.labels if labels is None else labels, predictions)
            return float(value) if isfinite(value) else None
        return None

    def gain(self, before: float, after: float) -> float:
        """Return how much better one value is than another."""
        return after - before if self.best == "max" else before - after

    def perfect_value(self) -> float | None:
        """Return the score of predictions that equal the labels."""
        if self.predictions.ndim > self.labels.ndim or needs_probabilities(self.call):
            indicators = class_indicators(self.labels)
            is_vector = self.predictions.ndim == 1 and indicators.shape[1] == 2
            return self.value_of(indicators[:, self.positive_column] if is_vector else indicators)
        return self.value_of(self.labels)

    @property
    def positive_column(self) -> int:
        """Of two sorted classes, the one whose probability the metric takes."""
        return positive_column(self.call, self.labels)


def _scorer_of(evaluation: SeenEvaluation) -> Scorer:
    if evaluation.candidate is not None:
        return evaluation.candidate.scorer
    call = evaluation.score.call
    if call.own is None:
        return LibraryScorer(call.metric, call.keywords, evaluation.position, call.units)
    scorer = OwnScorer(call.metric, "min", freeze_function(call.own, ()), evaluation.position)
    return with_direction(scorer, evaluation.labels, evaluation.predictions, call.value)


def is_of_amounts(call: MetricCall) -> bool:
    """Return whether a metric of scikit-learn is one for regression."""
    return call.own is None and call.metric.endswith((*_AMOUNT_METRICS, "r2_score", "variance_score"))


def needs_probabilities(call: MetricCall) -> bool:
    """Return whether a metric of scikit-learn takes probabilities or a ranking, and not classes."""
    return call.own is None and call.metric in (*PROBABILITY_METRICS, *RANKING_METRICS)


def positive_column(call: MetricCall, labels: Array) -> int:
    """Return the column of `predict_proba` that a metric of two classes takes: 1, unless `pos_label` is the first."""
    positive = call.keywords.get("pos_label", 1)  # so the first of the classes 1 and 2, too
    is_first = positive == np.unique(labels).tolist()[0]
    takes_pos_label = "pos_label" in call.keywords or call.metric == "average_precision_score"
    return 0 if takes_pos_label and is_first else 1


def class_indicators(labels: Array) -> Array:
    """Return a column of zeros and ones for each class. Labels in several columns are that already."""
    if labels.ndim > 1:
        return labels.astype(float)
    return np.asarray(labels[:, None] == np.unique(labels), float)
