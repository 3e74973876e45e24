"""How much of the labels one column explains alone, on rows that it has not learned from."""

from __future__ import annotations

from contextlib import suppress

import numpy as np
import pandas as pd

from .labels import Array, codes_of
from .tables import hash_values

MAX_EXPLAINED = 0.5  #: of the labels' variance, by one column alone
MAX_CLASSES = 20
MAX_CATEGORIES = 50
LEAVES = 16


def as_targets(labels: Array) -> Array:
    """Return labels as a matrix of numbers, with a column for each class."""
    codes = codes_of(labels)
    if labels.dtype.kind in "iuf" and (labels.ndim > 1 or codes.max() >= MAX_CLASSES):
        return np.asarray(np.nan_to_num(labels), float).reshape(len(labels), -1)
    return np.asarray(codes[:, None] == np.bincount(codes).argsort()[-MAX_CLASSES:], float)


def _share_explained(targets: Array, predictions: Array) -> float:
    variance = targets.var(axis=0).sum() if len(targets) else 0
    return float(1 - ((targets - predictions) ** 2).mean(axis=0).sum() / variance) if variance else 0.0


def explained_by_tree(values: pd.Series, targets: Array, is_test: Array) -> float:
    """Return the share of the variance that a few ranges of a column explain."""
    from sklearn.tree import DecisionTreeRegressor

    if is_test.all() or not is_test.any():
        return 0.0
    ranks = _as_numbers(values).rank(method="dense").fillna(0).to_numpy()[:, None]
    tree = DecisionTreeRegressor(max_leaf_nodes=LEAVES, min_samples_leaf=3, random_state=0)
    tree.fit(ranks[~is_test], targets[~is_test])
    return _share_explained(targets[is_test], tree.predict(ranks[is_test]).reshape(-1, targets.shape[1]))


def _as_numbers(values: pd.Series) -> pd.Series:
    """Convert a column to numbers. A text such as "$1,200" counts as its number, and other texts by their order."""
    if values.dtype.kind != "O":
        return values
    texts = values.map(str, na_action="ignore").astype("string")
    with suppress(ValueError):
        return pd.to_numeric(texts.str.replace(r"[^\d.-]", "", regex=True).replace("", "none")).astype(float)
    return pd.Series(pd.factorize(texts, sort=True)[0])


def explained_by_means(values: pd.Series, targets: Array, is_test: Array) -> float:
    """Return the share of the variance that the mean of each value explains."""
    hashes = hash_values(values)
    means = pd.DataFrame(targets[~is_test]).groupby(hashes[~is_test]).mean()
    is_known = is_test & np.isin(hashes, means.index)
    return _share_explained(targets[is_known], means.loc[hashes[is_known]].to_numpy())
