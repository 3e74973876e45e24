"""Follows the columns that a transformer has made, by their values, to the table that a model gets."""

from __future__ import annotations

from contextlib import suppress
from typing import Any

import numpy as np

from hexdag_lab.judge.plain_files.rows.labels import Array, length
from hexdag_lab.judge.plain_files.rows.tables import as_frame, hash_values
from hexdag_lab.judge.plain_files.running.tracing.data_flow import DataFlow, SeenFit, SeenUse

MAX_ROWS = 2_000  #: that are compared
TOLERANCE = 1e-6  #: of float32
MAX_HASH = 1009  #: keeps the hash of a text small enough for a sum of floats
Transform = SeenFit | SeenUse
_STATELESS = ("Binarizer", "FunctionTransformer", "HashingVectorizer", "Normalizer", "PolynomialFeatures")


class TransformerFlow:
    """The transformers of a run. A loop over fifty models repeats them, so each table is summed up only once.

    Attributes:
        fits: The fits of everything that has transformed rows, in their order.
    """

    def __init__(self, flow: DataFlow) -> None:
        self._known: dict[int, tuple[Any, Array]] = {}
        self._transforms: dict[int, list[Transform]] = {fit.clock: [fit] for fit in flow.fits if fit.output is not None}
        for use in flow.uses:
            if use.method == "transform" and (fit := flow.fit_before(use.estimator, use.clock)) is not None:
                self._transforms.setdefault(fit.clock, []).append(use)
        self.fits = [fit for fit in flow.fits if fit.clock in self._transforms]
        calls = (call for calls in self._transforms.values() for call in calls)
        self._latest_first = sorted(calls, key=lambda call: -call.clock)
        self._sources: dict[int, tuple[Any, list[Transform]]] = {}

    def transforms_after(self, fit: SeenFit) -> list[Transform]:
        """Return the calls that have transformed rows with one fit, which may be that call itself."""
        return self._transforms[fit.clock]

    def latest_fits(self, clock: int) -> list[SeenFit]:
        """Return the fits before a moment. Of those that a loop repeats on the same values, only the last."""
        earlier = (fit for fit in self.fits if fit.clock < clock)
        latest = {(fit.site, self._fingerprints(fit.features).tobytes()): fit for fit in earlier}
        return sorted(latest.values(), key=lambda fit: fit.clock)

    def reaches(self, call: Transform, table: Any) -> bool:
        """Return whether a table has what a call has returned, in the same rows, perhaps after further transformers."""
        inputs = (later.features for later in self._sources_of(table) if later.clock > call.clock)
        return any(self.has_columns_of(features, call.output) for features in (table, *inputs))

    def feeds(self, fit: SeenFit, table: Any) -> bool:
        """Return whether anything that a fit has transformed reaches a table."""
        return any(self.reaches(call, table) for call in self.transforms_after(fit))

    def _sources_of(self, table: Any) -> list[Transform]:
        """The calls whose output reaches a table; of equal ones at one place, the last."""
        if id(table) not in self._sources:
            sources: dict[object, Transform] = {}
            for call in self._latest_first:
                inputs = [table, *(later.features for later in sources.values())]
                if any(self.has_columns_of(features, call.output) for features in inputs):
                    sources.setdefault((call.site, self._fingerprints(call.features).tobytes()), call)
            self._sources[id(table)] = table, list(sources.values())
        return self._sources[id(table)][1]

    def has_columns_of(self, table: Any, part: Any) -> bool:
        """Return whether a table has at least half of the columns of another. The first dummy may be dropped."""
        if length(table) != length(part) or not len(wanted := self._fingerprints(part)):
            return False
        present = np.sort(self._fingerprints(table))
        margin = TOLERANCE * (1 + np.abs(wanted))
        is_present = np.searchsorted(present, wanted - margin) < np.searchsorted(present, wanted + margin)
        return bool(is_present.mean() >= 0.5)

    def have_same_values(self, one: Any, other: Any) -> bool:
        """Return whether two tables have the same columns in the same order."""
        if length(one) != length(other):
            return False
        first = self._fingerprints(one)
        second = self._fingerprints(other)
        return first.shape == second.shape and bool(np.allclose(first, second, rtol=TOLERANCE, atol=TOLERANCE))

    def _fingerprints(self, table: Any) -> Array:
        if id(table) not in self._known:
            self._known[id(table)] = table, _fingerprints(table)  # the table stays, or its id might be used again
        return self._known[id(table)][1]


def _fingerprints(table: Any) -> Array:
    """Return a weighted sum of each column that is not all zeros. It survives a change of the type or the container."""
    matrix = _as_numbers(table)
    weights = np.random.Generator(np.random.PCG64(0)).normal(size=matrix.shape[0])
    sums: Array = np.asarray(matrix.T @ weights).ravel() / np.sqrt(max(len(weights), 1))
    return np.extract(sums != 0, sums)


def _as_numbers(table: Any) -> Any:
    """Return some evenly spaced rows as a dense or sparse matrix, with a hash in place of each text."""
    rows = length(table)
    every = slice(None, None, rows // MAX_ROWS + 1)
    if not rows:
        return np.empty((0, 0))
    if hasattr(table, "tocsr"):
        return table.tocsr()[every]
    if (frame := as_frame(table)) is not None:
        values = frame.iloc[every].to_numpy()
    else:
        values = table.detach().cpu() if hasattr(table, "detach") else table
        values = np.asarray(values, dtype=object if isinstance(values, list) else None)[every]
    values = values.reshape(len(values), -1)
    if values.dtype.kind not in "biuf" and values.size:
        values = np.column_stack([_column_as_numbers(column) for column in values.T])
    return np.nan_to_num(values.astype(float), nan=MAX_HASH, posinf=MAX_HASH, neginf=-MAX_HASH)


def _column_as_numbers(column: Array) -> Array:
    with suppress(TypeError, ValueError):
        return column.astype(float)
    return (hash_values(column) % MAX_HASH).astype(float)


def fitted_afresh(fit: SeenFit, features: Any, labels: Any = None) -> Any:
    """Return a new transformer with the same settings, fitted on some rows. The original may have been fitted again."""
    from sklearn.base import clone

    fresh = clone(fit.estimator, safe=False)  # a user-defined class is copied
    fresh.fit(*([features] if labels is None else [features, labels]))
    return fresh


def is_stateless(fit: SeenFit) -> bool:
    """Return whether a transformer is known to learn nothing from its rows."""
    return type(fit.estimator).__name__ in _STATELESS


def input_columns(fit: SeenFit) -> tuple[str, ...]:
    """Return the names of the columns that a fit has got; none for an array."""
    names = getattr(fit.features, "columns", [getattr(fit.features, "name", None)])
    return tuple(str(name) for name in names if name is not None)
