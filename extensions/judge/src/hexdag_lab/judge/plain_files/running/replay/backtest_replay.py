"""Follows a backtest in a later run: gives each turn the fold's past, and collects the forecasts of its windows."""

from __future__ import annotations

import pickle
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import Any

import numpy as np

from hexdag_lab.judge.plain_files.rows.labels import Array, RowNumbers
from hexdag_lab.judge.plain_files.rows.tables import digest_tables
from hexdag_lab.judge.plain_files.running.splitters.deal import DealtBacktest, calls_of_windows, digest_rows
from hexdag_lab.judge.plain_files.running.tracing.following import OwnerCall
from hexdag_lab.judge.plain_files.running.tracing.hooks import RawSite
from hexdag_lab.judge.plain_files.running.tracing.turns import pack_rows

MAX_KEPT_FITS = 8


class BacktestReplay:
    """The state of the user's loop in one run."""

    def __init__(self, dealt: DealtBacktest, rows: int) -> None:
        self._dealt = dealt
        self._rows = rows
        self._pasts = frozenset(dealt.pasts)
        self._seen_pasts: set[bytes] = set()
        self._scored_rows: int | None = None
        self._training_sites: set[RawSite] = set()
        self._scores: dict[object, list[tuple[Array, Array]]] = {}
        self._fits: dict[object, list[dict[str, Any]]] = {}

    def turn_of(self, site: RawSite, rows: RowNumbers) -> int | None:
        """Return the turn whose training rows a subscript takes; None if it takes others."""
        digest = digest_rows(pack_rows(rows, self._rows))
        if digest == self._dealt.pasts[0]:
            self._training_sites.add(site)
        # One turn's test rows may be the next one's training rows, so the first turn tells the subscripts apart.
        if digest not in self._pasts or site not in self._training_sites:
            return None
        self._seen_pasts.add(digest)
        return self._dealt.pasts.index(digest)

    @property
    def is_changed(self) -> bool:
        """Whether the loop has other training rows than the original, or has scored another number of rows."""
        return self._seen_pasts != self._pasts or self._scored_rows not in (None, self._dealt.rows)

    def note_score(self, route: object, labels: Array, predictions: Array) -> None:
        """Note a call of the metric."""
        self._scores.setdefault(route, []).append((labels, predictions))

    def of_fold(self, route: object) -> tuple[Array, Array] | None:
        """Return the labels and the predictions of the fold's rows; None unless all windows have just been scored."""
        dealt = self._dealt
        scores = self._scores[route]
        numbers = calls_of_windows([labels for labels, _ in scores], dealt.calls, has_rivals=dealt.has_rivals)
        windows = [scores[number] for number in numbers]
        labels, predictions = zip(*windows, strict=True)
        self._scored_rows = sum(map(len, labels))
        if self.is_changed:
            return None
        return np.concatenate(labels)[dealt.places], np.concatenate(predictions)[dealt.places]

    def fit_once(self, call: OwnerCall, fit: Callable[[], Any]) -> Any:
        """Fit a model, or copy the state of an equal one that was fitted on the same rows.

        The later turns all get the fold's past. Without this, each fold would take as long as the whole backtest."""
        key = _key_of_fit(call)
        if key in self._fits:
            for step, state in zip(_steps_of(call.receiver), self._fits[key], strict=True):
                vars(step).update(state)
            return call.receiver
        result = fit()
        if key is not None and result is call.receiver and len(self._fits) < MAX_KEPT_FITS:
            self._fits[key] = [dict(vars(step)) for step in _steps_of(call.receiver)]
        return result

    def release(self) -> None:
        """Free the fitted models."""
        self._fits.clear()


def _key_of_fit(call: OwnerCall) -> object:
    """Return what equal fits have in common; None if the result may depend on more."""
    from sklearn.base import BaseEstimator, clone

    model = call.receiver
    with suppress(Exception):  # the user's model or its arguments cannot be copied
        is_warm = any(value for name, value in model.get_params().items() if name.endswith("warm_start"))
        if isinstance(model, BaseEstimator) and not is_warm:
            return call.site, pickle.dumps(clone(model)), digest_tables(call.args, call.keywords)
    return None


def _steps_of(model: Any) -> Iterator[Any]:
    """Yield the estimators that a fit changes. A pipeline fits its steps in place, and variables may hold them."""
    if not hasattr(type(model), "named_steps"):
        yield model
        return
    for _, step in model.steps:
        if hasattr(step, "fit"):
            yield from _steps_of(step)
