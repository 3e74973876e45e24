"""`Scorer`: a metric as a function of labels and predictions, with a direction. No experiment can change it."""

from __future__ import annotations

import sys
import warnings
from collections.abc import Callable, Iterable
from contextlib import ExitStack, suppress
from math import isfinite
from typing import Any, NamedTuple, Protocol

import cloudpickle
import numpy as np
import pandas as pd

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.runs.metrics import Direction
from hexdag_lab.pickling.stored_pickles import load_stored

from .labels import Array, as_array, has_plain_values, length
from .tables import is_table
from .units import Units

MetricFunction = Callable[[Array, Array], float]
DIRECTIONS: dict[str, Direction] = {"score": "max", "corrcoef": "max", "loss": "min", "error": "min", "deviance": "min"}
MAX_PREDICTION_COLUMNS = 200


class Scorer(Protocol):
    """A metric in the file's units."""

    @property
    def name(self) -> str:
        """What the plan and the evidence call it."""

    @property
    def best(self) -> Direction:
        """Whether lower or higher is better."""

    def load(self) -> MetricFunction:
        """Return it as a function of labels and predictions."""


class LibraryScorer(NamedTuple):
    """A metric of scikit-learn. `position` says which of its first two arguments gets the labels."""

    metric: str
    keywords: dict[str, Any]
    position: int = 0
    units: Units = Units()

    @property
    def name(self) -> str:
        """What the plan and the evidence call it."""
        return self.units.label(self.metric, self.keywords)

    @property
    def best(self) -> Direction:
        """Whether lower or higher is better."""
        return DIRECTIONS[self.metric.rpartition("_")[2]]

    def load(self) -> MetricFunction:
        """Return it as a function of labels and predictions."""
        import sklearn.metrics

        metric = _AREAS.get(self.metric) or getattr(sklearn.metrics, self.metric)

        def as_in_file(labels: Array, predictions: Array) -> float:
            arguments = (labels, predictions) if self.position == 0 else (predictions, labels)
            return self.units.convert(metric(*arguments, **self.keywords))

        as_in_file.__name__ = self.name
        return as_in_file


def _area_under_roc(labels: Array, scores: Array, **options: Any) -> float:
    from sklearn.metrics import auc, roc_curve

    false_positives, true_positives, _ = roc_curve(labels, scores, **options)
    return float(auc(false_positives, true_positives))


def _area_under_precision(labels: Array, scores: Array, **options: Any) -> float:
    from sklearn.metrics import auc, precision_recall_curve

    precision, recall, _ = precision_recall_curve(labels, scores, **options)
    return float(auc(recall, precision))


#: What `auc` makes of a curve, where scikit-learn has no metric for it.
_AREAS: dict[str, Callable[..., float]] = {
    "roc_curve_auc_score": _area_under_roc,
    "precision_recall_auc_score": _area_under_precision,
}


class OwnCall(NamedTuple):
    """A call of a function that may be a metric: its arguments by position or name, and the keys of two arrays."""

    function: Any
    arguments: dict[int | str, Any]
    keys: tuple[int | str, int | str]

    @classmethod
    def of(cls, function: Any, args: tuple[Any, ...], keywords: dict[str, Any]) -> OwnCall | None:
        """Return None unless a call begins with two arrays of the same length, and gets no model."""
        arguments: dict[int | str, Any] = dict([*enumerate(args), *keywords.items()])
        keys = [key for key, value in arguments.items() if length(value) > 1]
        if len(keys) < 2 or length(arguments[keys[0]]) != length(arguments[keys[1]]):
            return None
        if any(hasattr(type(value), "predict") for value in arguments.values()):
            return None
        if not all(_may_be_scored(arguments[key]) for key in keys[:2]):
            return None
        return cls(function, arguments, (keys[0], keys[1]))

    def arrays(self) -> tuple[Array, Array]:
        """Return the two arrays."""
        return as_array(self.arguments[self.keys[0]]), as_array(self.arguments[self.keys[1]])

    def settings(self) -> dict[str, Any]:
        """Return the numbers among its other arguments."""
        return {str(key): value for key, value in self.arguments.items() if isinstance(value, int | float)}


class OwnScorer(NamedTuple):
    """A custom function, pickled with the code that it needs. The call has one row of each array, for their types."""

    name: str
    best: Direction
    call: bytes
    position: int

    def load(self) -> MetricFunction:
        """Return it as a function of labels and predictions."""
        call: OwnCall = load_stored(self.call)
        names = getattr(call.function, "__globals__", {})
        if names is not getattr(sys.modules.get(names.get("__name__", "")), "__dict__", None):
            names["print"] = lambda *_, **__: None  # the interval calls it hundreds of times

        def as_in_file(labels: Array, predictions: Array) -> float:
            arguments = dict(call.arguments)
            arrays = (labels, predictions) if self.position == 0 else (predictions, labels)
            for key, array in zip(call.keys, arrays, strict=True):
                arguments[key] = _shaped_like(arguments[key], array)
            args = [value for key, value in arguments.items() if isinstance(key, int)]
            keywords = {key: value for key, value in arguments.items() if isinstance(key, str)}
            return float(call.function(*args, **keywords))

        as_in_file.__name__ = self.name
        return as_in_file


def freeze_function(call: OwnCall, modules: Iterable[str]) -> bytes:
    """Pickle a call of a custom function with the code of the `modules`, and without its rows."""
    samples = {key: call.arguments[key][:1] for key in call.keys}
    with ExitStack() as stack:
        for name in modules:
            cloudpickle.register_pickle_by_value(sys.modules[name])
            stack.callback(cloudpickle.unregister_pickle_by_value, sys.modules[name])
        data: bytes = cloudpickle.dumps(call._replace(arguments=call.arguments | samples))
    return data


def with_direction(scorer: OwnScorer, labels: Array, predictions: Array, value: float) -> OwnScorer:
    """Return a custom function with the direction in which perfect predictions lie. Raises `Refused`."""
    metric = scorer.load()
    again = _try(metric, labels, predictions)
    if again is None or not np.isclose(again, value) or _try(metric, labels[1:], predictions[1:]) is None:
        text = f"{scorer.name} needs more than the labels and the predictions, such as weights for exactly these rows"
        raise Refused(text, rule="no-score", fix="let it work on any rows, or add a metric of scikit-learn")
    perfect = _perfect_predictions(labels, predictions)
    ideal = _try(metric, labels, perfect)
    if ideal is None and perfect.dtype.kind in "biuf":  # a logarithm of 0
        ideal = _try(metric, labels, 0.999 * perfect + 0.001 * perfect.mean(axis=0))
    lowest, highest = np.unique(perfect, axis=0)[[0, -1]]
    constants = [np.broadcast_to(extreme, perfect.shape) for extreme in (lowest, highest)]
    others = (_try(metric, labels, worse) for worse in (predictions, perfect[::-1], *constants))
    signs = {other > ideal for other in others if ideal is not None and other is not None and other != ideal}
    if len(signs) != 1:
        text = f"{scorer.name} has no direction: perfect predictions get neither its lowest nor its highest value"
        raise Refused(text, rule="no-score", fix="score with a function that has one, such as the absolute error")
    return scorer._replace(best="min" if signs.pop() else "max")


def _perfect_predictions(labels: Array, predictions: Array) -> Array:
    if predictions.ndim > labels.ndim:
        return np.asarray(labels[:, None] == np.unique(labels), float)
    return labels


def _try(metric: MetricFunction, labels: Array, predictions: Array) -> float | None:
    with suppress(Exception), warnings.catch_warnings():  # the user's function
        warnings.simplefilter("ignore")
        value = metric(labels, predictions)
        return value if isfinite(value) else None
    return None


def _may_be_scored(value: Any) -> bool:
    """Whether a value has the shape and type of labels or predictions."""
    if isinstance(value, range):
        return False
    if isinstance(value, list | tuple):
        return all(map(np.isscalar, value)) and has_plain_values(value)
    if not is_table(value):
        return False
    if len(value.shape) == 1 and getattr(value.dtype, "kind", "") == "O":
        return has_plain_values(value)
    if isinstance(value, pd.DataFrame) and value.shape[1] > 1 and any(dtype.kind == "O" for dtype in value.dtypes):
        return False
    return not hasattr(value, "toarray") and len(value.shape) <= 2 and value.shape[1:] <= (MAX_PREDICTION_COLUMNS,)


def _shaped_like(sample: Any, array: Array) -> Any:
    """Convert an array to the type of `sample`: a list, series, frame, tensor or array."""
    if isinstance(sample, list | tuple):
        return array.tolist()
    if isinstance(sample, pd.Series):
        return pd.Series(array, name=sample.name, copy=True)
    if isinstance(sample, pd.DataFrame):
        return pd.DataFrame(array, columns=sample.columns, copy=True)
    if len(sample.shape) > array.ndim:
        array = array[:, None]
    return sample.new_tensor(array) if hasattr(sample, "new_tensor") else array.copy()
