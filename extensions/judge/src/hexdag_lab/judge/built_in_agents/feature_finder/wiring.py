"""Finds by trial how a column gets from a site to the model, so it does not matter how the file chooses its columns."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import combinations, islice, pairwise
from typing import Any

import numpy as np
import pandas as pd

from .pipeline import FitInput, OwnerPipeline
from .reading import ColumnList, column_lists
from .recipe import FRAME, Feature, FeatureRecipe
from .screening import Matrix
from .sites import SeenSite
from .writing import write_recipe

MAX_LISTS = 5
COMPARED_ROWS = 40
_PRIME = 10_007


def take_rows(table: Any, rows: Matrix | slice) -> pd.DataFrame:
    """Return some rows of a frame, an array or a sparse matrix."""
    if hasattr(table, "tocsr"):
        return pd.DataFrame(table.tocsr()[rows].toarray())
    return pd.DataFrame(table).iloc[rows].infer_objects()


def _tracer(name: str, formula: str, lists: tuple[str, ...]) -> Feature:
    return Feature(name, f"[float({formula}) for row in range(len({FRAME}))]", (), lists)


class Wiring:
    """The way from one site to the model. `unchanged` is what that gets today."""

    def __init__(self, pipeline: OwnerPipeline, seen: SeenSite, unchanged: FitInput) -> None:
        self._pipeline = pipeline
        self._seen = seen
        self._unchanged = unchanged
        self._frame = seen.frames[0]
        self._numeric_lists: tuple[str, ...] = ()

    def trace(self) -> Matrix | None:
        """Return for each row that the model gets its position in the frame; None if no new column arrives."""
        lists = next(filter(self._carries_numbers, self._routes(is_numeric=True)), None)
        if lists is None:
            return None
        self._numeric_lists = lists
        traced = self._run([_tracer("tracer_a", "row", lists), _tracer("tracer_b", f"row**3 % {_PRIME}", lists)])
        if traced is None:
            return None
        return _positions_in(traced.given, len(self._frame))

    def connect(self, feature: Feature) -> Feature | None:
        """Return a feature with the lists that must name it; None if it cannot reach the model. Call `trace` first."""
        if feature.expression:
            connected = feature._replace(lists=self._numeric_lists)
            # The user's list may stand where there is no frame yet to fit an encoder on.
            return connected if not feature.group or self.delivers([connected]) else None
        is_numeric = self._frame[feature.name].dtype.kind in "biuf"
        having = {columns.key for columns in self._lists() if feature.name in columns.names}
        for lists in [self._numeric_lists] if is_numeric else self._routes(is_numeric=False):
            connected = feature._replace(lists=tuple(key for key in lists if key not in having))
            if self.delivers([connected]):
                return connected
        return None

    def routes_for_texts(self, most: int) -> list[tuple[str, ...]]:
        """Return the first few sets of lists that may have to name a raw column."""
        return list(islice(self._routes(is_numeric=False), most))

    def delivers(self, features: Sequence[Feature]) -> bool:
        """Return whether some features reach the model as numbers."""
        changed = self._run(features)
        if changed is None:
            return False
        before = _head(self._unchanged)
        after = _head(changed)
        return not after.equals(before) and _count_texts(after) <= _count_texts(before)

    def _run(self, features: Sequence[Feature]) -> FitInput | None:
        regions = write_recipe(self._pipeline.regions, FeatureRecipe(self._seen.site, tuple(features)))
        changed = self._pipeline.run_to_fit(regions) if regions else None
        # With `y = df.iloc[:, -1]`, a new column would become the label.
        if changed is None or not np.array_equal(changed.labels, self._unchanged.labels):
            return None
        return changed

    def _carries_numbers(self, lists: tuple[str, ...]) -> bool:
        """Whether a column in these lists reaches the model as a number, and is not one-hot encoded on the way.

        An encoder makes more columns of five values than of two, so the number of columns shows it.
        """
        of_two = self._run([_tracer("tracer_a", "row % 2", lists)])
        if of_two is None or _head(of_two).equals(_head(self._unchanged)):
            return False
        of_five = self._run([_tracer("tracer_a", "row % 5", lists)])
        if of_five is None:
            return False
        return _head(of_five).shape == _head(of_two).shape and not _head(of_five).equals(_head(of_two))

    def _lists(self) -> Iterator[ColumnList]:
        for columns in column_lists(self._pipeline.regions):
            is_free = not columns.is_dropped and columns.variable not in self._seen.shown
            if is_free and any(name in self._frame for name in columns.names):
                yield columns

    def _routes(self, *, is_numeric: bool) -> Iterator[tuple[str, ...]]:
        """Yield sets of lists that may have to name a column: the smallest first, and those with its kind."""

        def likeness(columns: ColumnList) -> tuple[float, int]:
            kinds = [self._frame[name].dtype.kind for name in columns.names if name in self._frame]
            return float(np.mean([(kind in "biuf") == is_numeric for kind in kinds])), len(kinds)

        # A list that the user has written twice, as for the training and test rows, must stay the same in both places.
        copies: dict[tuple[str, ...], list[str]] = {}
        for columns in sorted(self._lists(), key=likeness, reverse=True):
            copies.setdefault(columns.names, []).append(columns.key)
        for size in range(4):
            for chosen in combinations(list(copies.values())[:MAX_LISTS], size):
                yield tuple(key for keys in chosen for key in keys)


def _head(fit: FitInput) -> pd.DataFrame:
    return take_rows(fit.features, slice(COMPARED_ROWS))


def _count_texts(frame: pd.DataFrame) -> int:
    return sum(dtype.kind not in "biuf" for dtype in frame.dtypes)


def _positions_in(table: Any, count: int) -> Matrix | None:
    """Read the two tracers, which may be scaled. The first gives the distances of rows, the second the offset."""
    if isinstance(table, pd.DataFrame) and "tracer_a" in table and "tracer_b" in table:
        table = table[["tracer_a", "tracer_b"]]
    elif hasattr(table, "tocsc"):
        table = table.tocsc()
        table = table[:, np.diff(table.indptr) > table.shape[0] / 2]
    columns = take_rows(table, slice(None)).select_dtypes("number").to_numpy(float).T
    for first, second in pairwise(columns):
        gaps = np.diff(np.unique(first))
        if len(gaps) < len(first) / 4 or not np.ptp(first) / gaps.min() < 1.1 * count:
            continue
        distances = np.r_[0, np.rint(gaps / gaps.min()).cumsum()].astype(int)[np.unique(first, return_inverse=True)[1]]
        order = second[:COMPARED_ROWS].argsort()
        for offset in range(count - distances.max()):
            if (np.diff(((distances[order] + offset) % _PRIME) ** 3 % _PRIME) >= 0).all():
                return np.asarray(distances + offset)
    return None
