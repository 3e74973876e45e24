"""Recognises torch's modules, and turns its losses into metrics of scikit-learn."""

from __future__ import annotations

from contextlib import suppress
from math import isclose
from typing import Any, NamedTuple

import numpy as np

from hexdag_lab.core.dag.code.own_code import package_of
from hexdag_lab.judge.plain_files.rows.labels import Array, as_array, length

from .outputs import log_softmax

TOLERANCE = 1e-4  #: relative, for float32
#: The function that each class calls.
_LOSS_CLASSES = {
    "BCELoss": "binary_cross_entropy",
    "BCEWithLogitsLoss": "binary_cross_entropy_with_logits",
    "CrossEntropyLoss": "cross_entropy",
    "L1Loss": "l1_loss",
    "MSELoss": "mse_loss",
    "NLLLoss": "nll_loss",
}
_MIN_LOG_PROBABILITY = -100  #: where `BCELoss` stops


class RowLosses(NamedTuple):
    """A loss as a metric. `terms` has each row's loss, or its difference if the metric is an error."""

    metric: str
    keywords: dict[str, Any]
    labels: Array
    predictions: Array
    terms: Array

    @property
    def total(self) -> float:
        """The sum of the rows' losses."""
        return float(np.sum(self.terms**2 if self.metric == "mean_squared_error" else np.abs(self.terms)))

    def has_mean(self, value: float) -> bool:
        """Return whether a number is the mean of the losses."""
        return isclose(value, self.total / self.terms.size, rel_tol=TOLERANCE)

    def has_sum(self, value: float) -> bool:
        """Return whether a number is their sum."""
        return isclose(value, self.total, rel_tol=TOLERANCE)


def is_module(value: Any) -> bool:
    """Return whether a value is a module of torch: a network, a layer or a loss."""
    return hasattr(type(value), "forward") and hasattr(type(value), "named_parameters")


def has_weights(module: Any) -> bool:
    """Return False for a module such as `nn.Softmax`, which only converts the output of a network."""
    return not hasattr(module, "parameters") or next(iter(module.parameters()), None) is not None


def is_loss_function(module: str, name: str) -> bool:
    """Return whether a function is a loss of `torch.nn.functional`."""
    return module == "torch.nn.functional" and (name.endswith("_loss") or "cross_entropy" in name)


def rows_of_call(features: Any, result: Any) -> tuple[Any, Any] | None:
    """Return the input and the output of a network, each with an axis for the rows; None if it gave no tensor."""
    output = result[0] if isinstance(result, tuple) and result else getattr(result, "logits", result)
    if not hasattr(output, "detach"):
        return None
    if getattr(features, "ndim", 0) == 1 and length(output) != length(features):  # a single row
        return features[None], output[None]
    return features, output if output.ndim else output[None]


def losses_of(criterion: Any, output: Any, target: Any) -> RowLosses | None:
    """Return what a loss would be without weights or smoothing; None if scikit-learn has no such metric."""
    if is_module(criterion):
        is_of_torch = package_of(type(criterion).__module__) == "torch"
        name = _LOSS_CLASSES.get(type(criterion).__name__, "") if is_of_torch else ""
    else:
        name = criterion.__name__
    if name not in _LOSS_CLASSES.values():
        return None
    with suppress(TypeError, ValueError, IndexError), np.errstate(all="ignore"):  # as with a label for each pixel
        return _losses(name, np.atleast_1d(as_array(output)).astype(float), np.atleast_1d(as_array(target)))
    return None


def _losses(name: str, output: Array, labels: Array) -> RowLosses | None:
    """Convert a torch loss into the equivalent metric and each row's term, or return None if there is none."""
    if name in ("cross_entropy", "nll_loss"):
        if labels.ndim == 2 and np.isin(labels, (0, 1)).all():
            labels = labels.argmax(axis=1)
        if output.ndim != 2 or labels.ndim != 1:
            return None
        logarithms = log_softmax(output)
        terms = -logarithms[np.arange(len(labels)), labels]
        return RowLosses("log_loss", {"labels": list(range(output.shape[1]))}, labels, np.exp(logarithms), terms)
    if output.shape != labels.shape or output.ndim > 2:
        return None
    if name in ("mse_loss", "l1_loss"):
        metric = "mean_squared_error" if name == "mse_loss" else "mean_absolute_error"
        return RowLosses(metric, {}, labels, output, labels - output)
    if labels.ndim > 1 or not np.isin(labels, (0, 1)).all():
        return None
    if name == "binary_cross_entropy":
        terms = -np.maximum(np.log(np.where(labels, output, 1 - output)), _MIN_LOG_PROBABILITY)
    else:
        terms = np.logaddexp(0, np.where(labels, -output, output))
        output = np.exp(-np.logaddexp(0, -output))
    return RowLosses("log_loss", {"labels": [0, 1]}, labels, output, terms)
