"""Tells by their values whether some predictions come from what a model has returned."""

from __future__ import annotations

from contextlib import suppress
from typing import Any

import numpy as np

from hexdag_lab.judge.plain_files.rows.labels import Array, are_equal, as_array, determines

MAX_COMPARED_ROWS = 2_000


def log_softmax(logits: Array) -> Array:
    """Return the logarithms of the probabilities that a network's outputs stand for, with a column for each class."""
    shifted = logits.astype(float) - logits.max(axis=1, keepdims=True)
    return np.asarray(shifted - np.log(np.exp(shifted).sum(axis=1, keepdims=True)))


def _readings(output: Any) -> list[Array]:
    """A model's output, and of probabilities or logits also the last column and the likeliest class."""
    with suppress(TypeError, ValueError):  # the user's model may return anything
        whole = as_array(output)
        if whole.ndim != 2 or whole.dtype.kind != "f":
            return [whole]
        readings = [whole, whole[:, -1], whole.argmax(axis=1)]
        if np.allclose(whole[:1].sum(), 1) or not np.isfinite(whole).all():
            return readings
        probabilities = np.exp(log_softmax(whole))
        return [*readings, probabilities, probabilities[:, -1]]
    return []


def is_output(values: Array, output: Any) -> bool:
    """Return whether some values are what a model has returned."""
    return any(are_equal(reading, values) for reading in _readings(output))


def follows_from(values: Array, output: Any) -> bool:
    """Return whether some values can be a model's output after a threshold, a decoding or a change of units."""
    values = values[:MAX_COMPARED_ROWS]
    if values.ndim > 1 or not len(values) or (values == values[0]).all():
        return False
    vectors = (reading[:MAX_COMPARED_ROWS] for reading in _readings(output) if reading.ndim == 1)
    return any(determines(vector, values) for vector in vectors)
