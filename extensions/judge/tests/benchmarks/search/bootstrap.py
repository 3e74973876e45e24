"""How much of a rival's error we remove, with a paired interval over the test rows."""

from __future__ import annotations

from typing import NamedTuple

import numpy as np

RESAMPLES = 2000
MIN_PROBABILITY = 1e-15  #: so that one sure mistake has a finite log loss


class Gain(NamedTuple):
    """Per cent of the rival's error, and the ends of its 95 % interval."""

    value: float
    low: float
    high: float


def errors(metric: str, y_true: np.ndarray, y_pred: np.ndarray, weights: np.ndarray) -> np.ndarray:
    """Return an error for each row of `weights`, which says how often each test row counts. For AUC it is 1 - AUC."""
    if metric == "AUC":
        return 1 - weighted_auc(y_true, y_pred, weights)
    if metric == "RMSE":
        return np.sqrt(weights @ (y_true - y_pred) ** 2 / len(y_true))
    _, classes = np.unique(y_true, return_inverse=True)
    probabilities = y_pred[np.arange(len(y_true)), classes]
    return weights @ -np.log(probabilities.clip(MIN_PROBABILITY)) / len(y_true)


def weighted_auc(y_true: np.ndarray, y_pred: np.ndarray, weights: np.ndarray) -> np.ndarray:
    """All resamples share one sort; scikit-learn would take minutes for them."""
    order = np.argsort(y_pred)
    _, ties = np.unique(y_pred[order], return_index=True)
    positives = np.add.reduceat((weights * (y_true == 1))[:, order], ties, axis=1)
    negatives = np.add.reduceat((weights * (y_true == 0))[:, order], ties, axis=1)
    beaten = negatives.cumsum(axis=1) - negatives / 2
    return (positives * beaten).sum(axis=1) / (positives.sum(axis=1) * negatives.sum(axis=1))


def score(metric: str, y_true: np.ndarray, y_pred: np.ndarray) -> float:
    [error] = errors(metric, y_true, y_pred, np.ones((1, len(y_true))))
    return 1 - error if metric == "AUC" else error


def error_removed(metric: str, y_true: np.ndarray, ours: np.ndarray, theirs: np.ndarray) -> Gain:
    rows = len(y_true)
    resamples = np.random.default_rng(0).multinomial(rows, np.full(rows, 1 / rows), size=RESAMPLES)
    weights = np.vstack([np.ones(rows), resamples])
    gains = 100 * (1 - errors(metric, y_true, ours, weights) / errors(metric, y_true, theirs, weights))
    low, high = np.percentile(gains[1:], [2.5, 97.5])
    return Gain(gains[0], low, high)
