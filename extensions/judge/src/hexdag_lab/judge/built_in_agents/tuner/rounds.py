"""Finds in the sandbox how many trees boosting should get, by early stopping within the training rows of one fold."""

from __future__ import annotations

import io
import time
import warnings
from collections.abc import Iterator, Mapping
from contextlib import redirect_stderr, redirect_stdout
from importlib import import_module
from typing import Any

import numpy as np
from numpy.typing import NDArray
from sklearn.utils import _safe_indexing
from threadpoolctl import threadpool_limits

from .families import BY_CLASS, LIGHTGBM, KnobValue
from .reading import TextKey

STEP = 10  #: trees between two scores
FIRST_ROUNDS = 100
MIN_PATIENCE = 50  #: trees without a gain, and at least a third of those so far
VALIDATION_PARTS = 5
MIN_VALIDATION_ROWS = 600  #: with fewer in one part, further parts are scored too
MAX_SCORED_PARTS = 3
MIN_GAIN = 0.001  #: of the loss, for which more trees are worth their time
MORE_ROWS = 1.2  #: the model is fitted on more rows than these, and can then use more trees


def find_rounds(
    pipeline: Any, model: str, arguments: Mapping[str, KnobValue], seconds: float, texts: Mapping[TextKey, str] = {}
) -> int | None:
    """Return the number of trees for a class with some arguments; None if the model's `fit` is not reached.

    Args:
        pipeline: The user's program, as the feature finder gets it.
        model: The name of the class.
        arguments: Its settings, without the number of trees.
        seconds: What one fit may take. The number is lowered to that.
        texts: What to run in the place of some of the code.
    """
    with (
        redirect_stdout(io.StringIO()),
        redirect_stderr(io.StringIO()),
        warnings.catch_warnings(action="ignore"),
        threadpool_limits(1),  # the other cores run experiments
    ):
        fit = pipeline.run_to_fit({**pipeline.regions, **texts})
        if fit is None:
            return None
        curves = [
            _LossCurve(model, arguments, fit.features, np.ravel(fit.labels), is_scored)
            for is_scored in _validation_parts(fit.groups, is_ordered=pipeline.is_ordered)
        ]
        family, _ = BY_CLASS[model]
        most = int(family.knobs[family.rounds].high)
        return _best_rounds(curves, most, seconds)


def _validation_parts(groups: NDArray[Any], *, is_ordered: bool) -> list[NDArray[np.bool_]]:
    """Return masks of the rows to validate on. Groups stay together, and a forecast uses the last period."""
    ranks = np.unique(groups, return_inverse=True)[1]
    count = ranks.max() + 1
    if is_ordered:
        return [ranks >= count * (VALIDATION_PARTS - 1) // VALIDATION_PARTS]
    part = np.random.default_rng(0).permutation(count)[ranks] % VALIDATION_PARTS
    needed = int(np.clip(MIN_VALIDATION_ROWS * VALIDATION_PARTS // len(ranks) + 1, 1, MAX_SCORED_PARTS))
    return [part == number for number in range(min(needed, int(count)))]


def _best_rounds(curves: list[_LossCurve], most: int, seconds: float) -> int:
    """Double the trees until the loss has stopped falling, or a fit would take over `seconds`."""
    rounds = FIRST_ROUNDS
    while True:
        losses = np.mean([curve.up_to(rounds) for curve in curves], axis=0)
        is_near_best = losses <= losses.min() * (1 + MIN_GAIN)
        best = STEP * (1 + int(np.argmax(is_near_best)))  # the fewest such trees
        affordable = int(seconds * rounds / (MORE_ROWS * max(curve.seconds for curve in curves)))
        limit = min(most, max(affordable, FIRST_ROUNDS) / MORE_ROWS)
        if rounds - best >= max(MIN_PATIENCE, best / 3) or rounds >= limit:
            trees = MORE_ROWS * min(best, limit)
            return int(min(most, float(f"{trees:.2g}")))  # two digits, as a person would write it
        rounds = min(2 * rounds, STEP * int(np.ceil(limit / STEP)))


class _LossCurve:
    """The loss on some rows, of a model that grows on the others.

    Attributes:
        seconds: What its trees have taken so far.
    """

    def __init__(
        self, model: str, arguments: Mapping[str, KnobValue], features: Any, labels: Any, is_scored: NDArray[np.bool_]
    ) -> None:
        self._family, task = BY_CLASS[model]
        self._has_classes = task == "classifier"
        features = features.tocsr() if hasattr(features, "tocsr") else features
        self._train = _safe_indexing(features, np.flatnonzero(~is_scored)), labels[~is_scored]
        self._scored = _safe_indexing(features, np.flatnonzero(is_scored))
        self._labels = labels[is_scored]
        self._model = getattr(import_module(self._family.module), model)(**arguments, **self._family.if_new)
        self._model.set_params(random_state=0, **({} if self._family is LIGHTGBM else {"warm_start": True}))
        if "early_stopping" in self._model.get_params():
            self._model.set_params(early_stopping=False)
        self.seconds = 0.0

    def up_to(self, rounds: int) -> list[float]:
        """Grow the model, and return its loss after each `STEP` trees."""
        start = time.monotonic()
        self._model.set_params(**{self._family.rounds: rounds}).fit(*self._train)
        earlier = 0.0 if self._family is LIGHTGBM else self.seconds  # LightGBM has no warm start
        self.seconds = time.monotonic() - start + earlier
        return [self._loss(predicted) for predicted in self._stages(rounds)]

    def _stages(self, rounds: int) -> Iterator[NDArray[Any]]:
        """Yield the model's predictions for the scored rows after every `STEP` boosting rounds."""
        model = self._model
        if self._family is not LIGHTGBM:
            stages = (model.staged_predict_proba if self._has_classes else model.staged_predict)(self._scored)
            yield from (predicted for number, predicted in enumerate(stages, 1) if number % STEP == 0)
            return
        raw = 0.0
        for start in range(0, rounds, STEP):
            raw = raw + model.predict(self._scored, raw_score=True, start_iteration=start, num_iteration=STEP)
            yield _probabilities(np.asarray(raw)) if self._has_classes else np.asarray(raw)

    def _loss(self, predicted: NDArray[Any]) -> float:
        if not self._has_classes:
            return float(np.mean((predicted - self._labels) ** 2))
        is_true = self._labels[:, None] == self._model.classes_
        return float(-np.log(np.clip((predicted * is_true).sum(axis=1), 1e-6, 1)).mean())


def _probabilities(raw: NDArray[Any]) -> NDArray[Any]:
    odds = np.exp(np.c_[np.zeros(len(raw)), raw] if raw.ndim == 1 else raw)
    return np.asarray(odds / odds.sum(axis=1, keepdims=True))
