"""`PartialFits`: the batches that an estimator gets by `partial_fit`, which together are its training rows."""

from __future__ import annotations

from contextlib import suppress
from typing import Any

import numpy as np
import pandas as pd

from hexdag_lab.judge.plain_files.rows.rows import hash_rows
from hexdag_lab.judge.plain_files.running.tracing.data_flow import SeenFit
from hexdag_lab.judge.plain_files.running.tracing.snapshots import MAX_COPIED_BYTES, size_of

MAX_BATCHES = 2_000


class PartialFits:
    """What one estimator has learned from since its last `fit`, including the rows of that.

    Attributes:
        statement: The index of the statement of a call that `join` has not returned yet; else None.
    """

    def __init__(self, start: SeenFit | None) -> None:
        self.statement: int | None = None
        self._fits: list[SeenFit] = []
        self._rows: set[int] = set()
        self._batches = 0
        self._bytes = 0
        self._is_known = True
        if start is not None:
            self._keep(start)

    def add(self, fit: SeenFit, statement: int) -> None:
        """Note a call of `partial_fit`."""
        self.statement = statement
        self._latest = fit
        self._keep(fit)

    def _keep(self, fit: SeenFit) -> None:
        """Keep a batch that has new rows. Give up on knowing the rows if they are too many or cannot be hashed."""
        if not self._is_known:
            return
        try:
            rows = set(hash_rows(fit.features).tolist())
        except Exception:  # the user's objects
            self._is_known = False
            return
        if rows <= self._rows:  # a further epoch
            return
        self._rows |= rows
        self._fits.append(fit)
        self._batches += 1
        self._bytes += size_of(fit.features)
        if self._batches > 1 and (self._batches > MAX_BATCHES or self._bytes > MAX_COPIED_BYTES):
            self._is_known = False

    def join(self) -> SeenFit:
        """Return all calls so far as one fit. It has all of their rows or none, since a part could hide a leak."""
        self.statement = None
        if self._is_known and self._fits:
            with suppress(TypeError, ValueError):  # batches of different shapes
                features = _concatenate([fit.features for fit in self._fits])
                labels = _concatenate([fit.labels for fit in self._fits])
                self._fits = [self._latest._replace(features=features, labels=labels)]
                return self._fits[0]
        self._is_known = False
        self._fits = []
        return self._latest._replace(features=None, labels=None)


def _concatenate(batches: list[Any]) -> Any:
    from scipy import sparse  # the command imports this module, and needs no SciPy

    if any(batch is None for batch in batches):
        return None
    if len(batches) == 1:
        return batches[0]
    if all(isinstance(batch, pd.DataFrame | pd.Series) for batch in batches):
        return pd.concat(batches)
    if any(map(sparse.issparse, batches)):
        return sparse.vstack(batches, format="csr")
    return np.concatenate(batches)
