"""Chooses a few of many candidates, with a quick model in place of the user's.

As in OpenFE, candidates are ranked by what they say about the residuals, which needs no fit. As in CAAFE, the best is
kept only if it helps on held-out rows. In the end, those go that later ones have made needless."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np
import pandas as pd
from numpy.typing import NDArray
from sklearn.ensemble import HistGradientBoostingRegressor
from sklearn.linear_model import Ridge

from .recipe import Feature

Matrix = NDArray[Any]
FOLDS = 3
MAX_TARGETS = 4
MAX_MISSES = 6  #: candidates that are fitted in vain
MIN_GAIN = 0.005  #: of the loss, for a line to be worth reading
MIN_STANDARD_ERRORS = 2.0
MIN_PROMISE = 1.0  #: standard deviations above what chance gives
PAIR_HANDICAP = 2.0  #: among hundreds of pairs, some look good by chance


class TrainingSample(NamedTuple):
    """Training rows as numbers.

    Attributes:
        features: What the model gets.
        targets: A column for each label, or for each of the largest classes.
        groups: Which rows stay together. If `is_ordered`, they rise with time.
    """

    features: Matrix
    targets: Matrix
    groups: Matrix
    is_ordered: bool = False
    is_linear: bool = False

    def folds(self) -> list[tuple[Matrix, Matrix]]:
        """Return pairs of masks: the rows to fit on, and those to score."""
        ranks = np.unique(self.groups, return_inverse=True)[1]
        if self.is_ordered:
            period = ranks * 5 // (ranks.max() + 1)
            pairs = [(period < number, period == number) for number in (3, 4)]
        else:
            fold = np.random.default_rng(0).permutation(ranks.max() + 1)[ranks] % FOLDS
            pairs = [(fold != number, fold == number) for number in range(FOLDS)]
        return [(train, scored) for train, scored in pairs if train.any() and scored.any()]


def as_matrix(values: Any) -> Matrix:
    """Return a column as standardized numbers without gaps; one of texts as an indicator for each common value."""
    column = pd.Series(values).infer_objects()
    if column.dtype.kind not in "biuf":
        codes = pd.factorize(column.astype(str), use_na_sentinel=False)[0]
        return np.asarray(codes[:, None] == np.argsort(-np.bincount(codes), kind="stable")[:30], float)
    numbers = column.to_numpy(float, na_value=np.nan)
    is_finite = np.isfinite(numbers)
    numbers = np.where(is_finite, numbers, np.median(numbers[is_finite]) if is_finite.any() else 0.0)
    return np.asarray((numbers - numbers.mean()) / (numbers.std() or 1.0))[:, None]


def as_targets(labels: Matrix, *, are_classes: bool) -> Matrix:
    """Return labels as the targets of a regression."""
    columns = labels.reshape(len(labels), -1).T
    if are_classes and len(columns) == 1:
        return as_matrix(columns[0].astype(str))[:, :-1][:, :MAX_TARGETS]
    return np.hstack([as_matrix(column) for column in columns])[:, :MAX_TARGETS]


def association(values: Matrix, targets: Matrix) -> float:
    """Return by how many standard deviations the bins of a column explain more of some targets than chance does."""
    column = values[:, 0] if values.shape[1] == 1 else values.argmax(axis=1)
    _, codes, counts = np.unique(column, return_inverse=True, return_counts=True)
    most_bins = int(np.clip(len(column) // 40, 4, 48))
    if len(counts) > most_bins and values.shape[1] == 1:
        bins = (counts.cumsum() - counts) * most_bins // len(column)
        _, codes, counts = np.unique(bins[codes], return_inverse=True, return_counts=True)
    centered = targets - targets.mean(axis=0)
    explained = sum((np.bincount(codes, target) ** 2 / counts).sum() for target in centered.T)
    return _above_chance(explained, centered, len(counts) - 1)


def _above_chance(explained: float, targets: Matrix, freedom: int) -> float:
    variance = targets.var(axis=0).sum()
    if not freedom or not variance:
        return -np.inf
    return float(np.sqrt(2 * explained / variance) - np.sqrt(2 * freedom - 1))  # Fisher's form of chi-squared


class Screening:
    """One forward selection. `candidates` has the result of `as_matrix` for each."""

    def __init__(self, sample: TrainingSample, candidates: Mapping[Feature, Matrix]) -> None:
        self._sample = sample
        self._folds = sample.folds()
        self._candidates = self._distinct(candidates)
        self._scored = np.flatnonzero(np.any([scored for _, scored in self._folds], axis=0))
        self._known_residuals: dict[tuple[Feature, ...], Matrix] = {}

    def _distinct(self, candidates: Mapping[Feature, Matrix]) -> dict[Feature, Matrix]:
        """Leave out what the model has already. To a tree, columns with the same order are the same."""

        def fingerprint(values: Matrix) -> bytes:
            if self._sample.is_linear:
                return bytes((values.round(6) + 0.0).tobytes())
            return np.unique(values, return_inverse=True)[1].tobytes()

        seen = set(map(fingerprint, self._sample.features.T))
        distinct = {}
        for feature, values in candidates.items():
            if (key := fingerprint(values)) not in seen and values.std():
                seen.add(key)
                distinct[feature] = values
        return distinct

    def is_new(self, feature: Feature) -> bool:
        """Return whether a candidate differs from all that the model has already."""
        return feature in self._candidates

    def select(self, limit: int, can_write: Callable[[Feature], bool]) -> list[Feature]:
        """Return at most `limit` features that help, the first choice first."""
        if not self._folds or not self._candidates:
            return []
        chosen: list[Feature] = []
        residuals = self._residuals(chosen)
        untried = dict.fromkeys(self._candidates)
        queue = self._rank(untried, chosen, residuals)
        misses = 0
        while queue and len(chosen) < limit and misses < MAX_MISSES:
            feature = queue.pop(0)
            del untried[feature]
            if not can_write(feature):
                continue
            with_feature = self._residuals([*chosen, feature])
            if self._helps(residuals, with_feature):
                chosen.append(feature)
                residuals = with_feature
                queue = self._rank(untried, chosen, residuals)
            else:
                misses += 1
        return self._prune(chosen, residuals)

    def promising(self, features: Iterable[Feature], chosen: Sequence[Feature]) -> list[Feature]:
        """Return those that say something of what the `chosen` leave unexplained, the most promising first."""
        return self._rank(filter(self.is_new, features), chosen, self._residuals(chosen))

    def weigh(self, chosen: Sequence[Feature]) -> dict[Feature, float]:
        """Return by how much each feature lowers the loss, on top of those before it."""
        if len(chosen) < 2:
            return {}
        losses = [self._losses(self._residuals(chosen[:count])).sum() for count in range(len(chosen) + 1)]
        return {feature: float(losses[index] - losses[index + 1]) for index, feature in enumerate(chosen)}

    def _prune(self, chosen: list[Feature], residuals: Matrix) -> list[Feature]:
        for feature in chosen[:-1]:
            others = [other for other in chosen if other != feature]
            without = self._residuals(others)
            if not self._helps(without, residuals, standard_errors=1.0):
                chosen = others
                residuals = without
        return chosen

    def _matrix(self, features: Sequence[Feature]) -> Matrix:
        return np.hstack([self._sample.features, *(self._candidates[feature] for feature in features)])

    def _rank(self, features: Iterable[Feature], chosen: Sequence[Feature], residuals: Matrix) -> list[Feature]:
        """Return the promising features, sorted by how much of the residuals each explains, best first."""
        basis = None
        if self._sample.is_linear:
            basis = _basis_of(np.c_[self._matrix(chosen)[self._scored], np.ones(len(residuals))])
        promise = {}
        for feature in features:
            values = self._candidates[feature][self._scored]
            if basis is None:
                promise[feature] = association(values, residuals)
            else:
                new = _basis_of(values - basis @ (basis.T @ values))
                promise[feature] = _above_chance(((new.T @ residuals) ** 2).sum(), residuals, new.shape[1])
            if len(feature.sources) > 1:  # of two that say about the same, the user prefers the simpler
                promise[feature] = 0.9 * promise[feature] - PAIR_HANDICAP
            elif not feature.expression:
                promise[feature] += 1
        promising = (feature for feature in promise if promise[feature] > MIN_PROMISE)
        return sorted(promising, key=lambda feature: -promise[feature])

    def _residuals(self, features: Sequence[Feature]) -> Matrix:
        key = tuple(features)
        if key not in self._known_residuals:
            self._known_residuals[key] = self._fit_residuals(features)
        return self._known_residuals[key]

    def _fit_residuals(self, features: Sequence[Feature]) -> Matrix:
        """Return the residuals of a quick model with these features on the scored rows of the folds."""
        matrix = self._matrix(features)
        residuals = self._sample.targets.copy()
        model = Ridge()
        if not self._sample.is_linear:
            leaves = int(np.clip(len(matrix) // 100, 6, 20))
            model = HistGradientBoostingRegressor(
                learning_rate=0.25, max_iter=30, max_leaf_nodes=leaves, min_samples_leaf=10, random_state=0
            )
        for train, scored in self._folds:
            for number, target in enumerate(self._sample.targets.T):
                residuals[scored, number] -= model.fit(matrix[train], target[train]).predict(matrix[scored])
        return residuals[self._scored]

    def _losses(self, residuals: Matrix) -> Matrix:
        # Squared errors of a quantity would let a few outliers decide.
        power = 2 if len(np.unique(self._sample.targets)) == 2 else 1
        return np.asarray((np.abs(residuals) ** power).sum(axis=1))

    def _helps(self, before: Matrix, after: Matrix, standard_errors: float = MIN_STANDARD_ERRORS) -> bool:
        losses = self._losses(before)
        gains = losses - self._losses(after)
        if not self._sample.is_ordered:
            gains = np.bincount(pd.factorize(self._sample.groups[self._scored])[0], gains)
        noise = gains.std() * np.sqrt(len(gains))
        return bool(gains.sum() > max(MIN_GAIN * losses.sum(), standard_errors * noise))


def _basis_of(matrix: Matrix) -> Matrix:
    vectors, lengths, _ = np.linalg.svd(matrix, full_matrices=False)
    return np.asarray(vectors[:, lengths > 1e-6])
