"""The columns that a model is fitted on, under the user's names, and what its score is without some of them."""

from __future__ import annotations

from contextlib import suppress
from typing import Any

import numpy as np
import pandas as pd

from hexdag_lab.judge.plain_files.rows.labels import Array, are_equal, as_array, codes_of, length, take
from hexdag_lab.judge.plain_files.rows.rows import frame_of, numbers_of, spread_rows
from hexdag_lab.judge.plain_files.rows.tables import as_frame
from hexdag_lab.judge.plain_files.running.tracing.models import wrapped_by
from hexdag_lab.judge.plain_files.running.tracing.outputs import is_output

from .sides import Sides

MAX_SAMPLE_ROWS = 5_000
MAX_REFIT_SECONDS = 5.0


class ModelColumns:
    """A sample of the training rows.

    Attributes:
        values: Each feature as numbers, by its name or else its position.
        names: The user's name for each feature that has one. Those of an array are found by its values.
    """

    def __init__(self, sides: Sides) -> None:
        self._sides = sides
        self.rows = spread_rows(len(sides.train), MAX_SAMPLE_ROWS)
        frame = frame_of(sides.train.features, self.rows)
        self.values = {key: numbers_of(column) for key, column in frame.items()}
        self.names = {key: key for key in self.values if isinstance(key, str)}
        if len(self.names) < len(self.values):
            self._find_names()

    def _find_names(self) -> None:
        """Name the model's columns by matching their values with the columns of the user's table."""
        train = self._sides.train
        table = train.columns.take(self.rows)
        labels_last = sorted(table.columns, key=lambda name: name in train.label_names)
        names_by_pattern: dict[bytes, str] = {}
        for name in labels_last:
            names_by_pattern.setdefault(_pattern(numbers_of(table[name])), name)
        for key, values in self.values.items():
            if len(pd.unique(values)) > 1 and (name := names_by_pattern.get(_pattern(values))):
                self.names.setdefault(key, name)

    def describe(self, key: Any) -> str:
        """Return the user's name of a feature, or its position."""
        return self.names.get(key, f"column {key}")

    def unscaled_values(self) -> dict[Any, Array]:
        """Return the features as the table has them, as far as it does."""
        table = self._sides.train.columns.take(self.rows)
        named = {key: numbers_of(table[name]) for key, name in self.names.items() if name in table}
        return self.values | named

    def reach_model(self, keys: list[Any]) -> bool:
        """Return whether the predictions depend on some features. A pipeline may get columns that it drops."""
        from sklearn.base import clone

        sides = self._sides
        if wrapped_by(sides.estimator) is None:
            return True
        with suppress(Exception):  # the user's model
            sample = take(sides.train.features, self.rows)
            model = sides.estimator
            if sides.fit is None:
                model = clone(model).fit(sample, take(sides.train.given_labels, self.rows))
            shuffled = _with_shuffled(sample, keys)
            return not are_equal(as_array(model.predict(sample)), as_array(model.predict(shuffled)))
        return False

    def score_without(self, keys: list[Any]) -> float | None:
        """Return the score with a model that is fitted without some features; None if that is not quick."""
        with suppress(Exception):  # the user's model may ask for these columns by name
            sides = self._sides
            return refitted_score(sides, _without(sides.train.features, keys), _without(sides.test.features, keys))
        return None


def refitted_score(sides: Sides, train: Any, test: Any) -> float | None:
    """Return the score with a clone of the model on other features; None if it cannot be repeated quickly."""
    from sklearn.base import clone

    evaluation = sides.evaluation
    fit = sides.fit
    metric = sides.metric()
    if not sides.is_main or fit is None or fit.keywords or fit.seconds > MAX_REFIT_SECONDS:
        return None
    if evaluation is None or evaluation.use is None or metric is None or fit.method == "partial_fit":
        return None
    use = evaluation.use
    is_one_of_many = evaluation.candidate is not None and len(evaluation.candidate.calls) > 1
    if is_one_of_many or (use.output is not None and not is_output(evaluation.predictions, use.output)):
        return None
    model = clone(fit.estimator).fit(train, fit.labels)
    predictions = as_array(getattr(model, "predict" if use.output is None else use.method)(test))
    if predictions.ndim > evaluation.predictions.ndim:
        predictions = predictions[:, -1] if evaluation.predictions.dtype.kind == "f" else predictions.argmax(axis=1)
    return float(metric(evaluation.labels, predictions))


def _pattern(values: Array) -> bytes:
    """What a column keeps through scaling and encoding: the order of a measure, or the groups of a category."""
    groups = pd.factorize(values)[0]
    return bytes((groups if groups.max() < len(groups) / 2 else codes_of(values.astype(np.float32))).tobytes())


def _without(features: Any, keys: list[Any]) -> Any:
    frame = as_frame(features)
    if frame is not None:
        return frame.drop(columns=keys)
    return features[:, np.setdiff1d(np.arange(features.shape[1]), keys)]


def _with_shuffled(features: Any, keys: list[Any]) -> Any:
    """Return a copy of the features in which the columns `keys` are shuffled."""
    order = np.random.Generator(np.random.PCG64(0)).permutation(length(features))
    if hasattr(features, "with_columns"):  # Polars
        return features.with_columns(*(features[key].gather(order) for key in keys))
    shuffled = features.tolil() if hasattr(features, "tolil") else features.copy()
    for key in keys:
        if isinstance(features, pd.DataFrame):
            shuffled[key] = features[key].take(order).set_axis(features.index)
        else:
            shuffled[:, key] = features[:, key][order]
    return shuffled
