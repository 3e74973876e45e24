"""`ModelOutputs`: tells by their values whether some numbers are a model's predictions, or one of its features."""

from __future__ import annotations

import warnings
from collections import defaultdict
from collections.abc import Iterator
from contextlib import suppress
from functools import cached_property
from typing import Any

import numpy as np

from hexdag_lab.judge.plain_files.rows.labels import FIRST_ROWS, Array, are_equal, as_array, column_of, length
from hexdag_lab.judge.plain_files.rows.tables import column_names
from hexdag_lab.judge.plain_files.running.tracing.data_flow import DataFlow, SeenFit, SeenUse

HEAD_ROWS = 10


class ModelOutputs:
    """What the models of a run have predicted."""

    def __init__(self, flow: DataFlow) -> None:
        self._flow = flow
        self._by_rows: dict[int, list[tuple[SeenUse, Array]]] = defaultdict(list)
        for use in flow.uses:
            if use.method != "transform" and length(use.output):
                with suppress(TypeError, ValueError):  # the user's model may return anything
                    is_array = isinstance(use.output, np.ndarray) and use.output.dtype.kind in "biufU"
                    is_ready = is_array and use.output.shape[1:] != (1,)
                    output = use.output if is_ready else as_array(use.output)
                    self._by_rows[len(output)].append((use, output))

    def before(self, rows: int, clock: int) -> Iterator[tuple[SeenUse, Array]]:
        """Yield the predictions of some number of rows before a moment, the latest first."""
        return ((use, output) for use, output in reversed(self._by_rows[rows]) if use.clock < clock)

    def source_of(self, values: Array, clock: int) -> SeenUse | None:
        """Return the last call that has returned some values, also as one of its columns."""
        for use, output in self.before(len(values), clock):
            columns = output.T if output.ndim == 2 and values.ndim == 1 else [output]
            if any(are_same(column, values) for column in columns):
                return use
        return None

    def cut_from(self, classes: Array, clock: int) -> tuple[SeenUse, Array] | None:
        """Return the last call whose numbers give two classes when they are cut at a threshold, and these numbers."""
        if classes.ndim > 1 or len(np.unique(classes)) != 2:
            return None
        is_above = classes == classes.max() if classes.dtype.kind in "biuf" else classes == np.unique(classes)[1]
        for use, output in self.before(len(classes), clock):
            numbers = output[:, 1] if output.shape[1:] == (2,) else output
            if numbers.ndim > 1 or numbers.dtype.kind != "f":
                continue
            if numbers[is_above].min() > numbers[~is_above].max() and len(np.unique(numbers)) > 2:
                return use, numbers
        return None

    def feature_named(self, values: Array) -> str | None:
        """Return the name of the feature that has some values, or "" if it has none; None if they are no feature."""
        for (rows, _), (fit, features, head) in self._inputs.items():
            if rows != len(values):
                continue
            matches = (head == values[: len(head), None]).all(axis=0)
            for number in np.flatnonzero(matches).tolist():
                column = number if np.ndim(features) > 1 else None
                # If the label is among the features, these values are the labels, and that is another mistake.
                is_label = are_same(column_of(fit.features, column), as_array(fit.labels))
                if not is_label and are_same(column_of(features, column), values):
                    return column_names(features)[number] if hasattr(features, "columns") else ""
        return None

    @cached_property
    def _inputs(self) -> dict[tuple[int, str], tuple[SeenFit, Any, Array]]:
        """Each table that a model has got, with its first rows. A loop gives the same one again and again."""
        given = [(self._flow.fit_before(use.estimator, use.clock), use.features) for use in self._flow.uses]
        inputs = {}
        for fit, features in [*((fit, fit.features) for fit in self._flow.fits), *given]:
            if fit is None or not is_of_model(fit) or hasattr(features, "toarray"):
                continue
            with suppress(TypeError, ValueError, LookupError):  # it is no table
                head = np.asarray(getattr(features, "iloc", features)[:HEAD_ROWS])
                if head.ndim in (1, 2) and len(head):
                    inputs[length(features), repr(head[0].tolist())] = fit, features, head.reshape(len(head), -1)
        return inputs

    def is_supervised(self, use: SeenUse) -> bool:
        """Return False for a model that was fitted without labels. Its clusters may well serve as labels."""
        fit = self._flow.fit_before(use.estimator, use.clock)
        return fit is None or fit.labels is not None

    def predict_again(self, use: SeenUse, method: str) -> Array | None:
        """Return what another method gives for the rows of a call; None if the model or the rows have changed since."""
        again = predict_with(use.estimator, use.method, use.features)
        if again is None or not are_same(again, as_array(use.output)):
            return None
        return predict_with(use.estimator, method, use.features)

    def is_last_fit(self, fit: SeenFit) -> bool:
        """Return whether a model still has a fit."""
        return not any(later.estimator is fit.estimator and later.clock > fit.clock for later in self._flow.fits)


def is_of_model(fit: SeenFit) -> bool:
    """Return whether a fit has learned to predict labels. A selector or an encoder gets them too."""
    return fit.labels is not None and (hasattr(fit.estimator, "predict") or not hasattr(fit.estimator, "transform"))


def predict_with(estimator: Any, method: str, features: Any) -> Array | None:
    """Return None if the model does not take these rows."""
    with suppress(Exception), warnings.catch_warnings():  # the user's model
        warnings.simplefilter("ignore")
        return as_array(getattr(estimator, method)(features))
    return None


def are_same(one: Array, other: Array) -> bool:
    """Return whether two arrays are equal. Most that are not differ in their first rows."""
    return one.shape == other.shape and are_equal(one[:FIRST_ROWS], other[:FIRST_ROWS]) and are_equal(one, other)
