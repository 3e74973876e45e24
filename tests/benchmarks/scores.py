"""How often do the parts of `hx.score` call one of two equally good models better? It must be at most 5 %.

    python -m tests.benchmarks.scores [COMPARISONS]

A valid interval gives 2.5 %. The metrics are written in NumPy, because scikit-learn is slow to call on few
rows. The median and the maximum have names that `hx.score` does not recognise, to show why it gives them no parts.
"""

from __future__ import annotations

import sys
from functools import partial

import numpy as np
from scipy.special import expit, stdtrit

import hexdag_lab as hx

SIZES = (150, 1000)  #: rows


def auc(labels, risk):
    positives = labels.sum()
    ranks = risk.argsort().argsort()
    return (ranks[labels].sum() - positives * (positives - 1) / 2) / (positives * (~labels).sum())


def average_precision(labels, risk):
    hits = labels[np.argsort(-risk)]
    return (hits.cumsum() / np.arange(1, len(hits) + 1))[hits].sum() / max(1, hits.sum())


def f1(labels, risk):
    predicted = risk > 0.4
    return 2 * (labels & predicted).sum() / max(1, labels.sum() + predicted.sum())


def macro_f1(labels, predicted):
    confusion = np.bincount(3 * labels + predicted, minlength=9).reshape(3, 3)
    sizes = confusion.sum(0) + confusion.sum(1)
    return (2 * confusion.diagonal()[sizes > 0] / sizes[sizes > 0]).mean()


def rmse(labels, predicted):
    return np.sqrt(((labels - predicted) ** 2).mean())


# Each of these returns the labels, the predictions of two equally good models, and the groups.


def two_classes(rng, rows, positives):
    labels = rng.random(rows) < positives
    signal = 1.5 * labels + rng.normal(-1.5, 0.7, rows)
    return labels, expit(signal + rng.normal(0, 0.7, (2, rows))), None


def rare_class(rng, rows):
    labels = rng.choice(3, rows, p=[0.6, 0.38, 0.02])
    signal = 1.8 * np.eye(3)[labels] + rng.normal([0, 0, -1], 0.7, (rows, 3))
    return labels, (signal + rng.normal(0, 0.7, (2, rows, 3))).argmax(axis=2), None


def prices(rng, rows):
    signal = rng.normal(0, 0.5, rows)
    return np.exp(signal + rng.normal(0, 0.3, rows)), np.exp(signal + rng.normal(0, 0.2, (2, rows))), None


def unequal_groups(rng, rows, count):
    sizes = rng.lognormal(0, 1.2, count)
    groups = rng.choice(count, rows, p=sizes / sizes.sum())
    labels = rng.normal(size=rows)
    return labels, labels + rng.normal(size=(2, count))[:, groups] + rng.normal(0, 0.5, (2, rows)), groups


CASES = {
    "AUC, 4 % positives": (auc, partial(two_classes, positives=0.04)),
    "average precision, 4 % positives": (average_precision, partial(two_classes, positives=0.04)),
    "F1": (f1, partial(two_classes, positives=0.2)),
    "macro F1, a class of 2 %": (macro_f1, rare_class),
    "log loss": (lambda y, p: -np.log(np.where(y, p, 1 - p)).mean(), partial(two_classes, positives=0.3)),
    "R²": (lambda y, p: 1 - rmse(y, p) ** 2 / y.var(), prices),
    "RMSE": (rmse, prices),
    "MAPE": (lambda y, p: (abs(y - p) / y).mean(), prices),
    "RMSE, 8 unequal groups": (rmse, partial(unequal_groups, count=8)),
    "RMSE, 40 unequal groups": (rmse, partial(unequal_groups, count=40)),
    "median error": (lambda y, p: np.median(abs(y - p)), prices),
    "max error": (lambda y, p: abs(y - p).max(), prices),
}


def differ(metric, labels, predictions, groups) -> bool:
    """Return whether the paired 95 % interval of two models leaves out 0."""
    try:
        one, other = (hx.score(metric, labels, predicted, groups=groups, best="max") for predicted in predictions)
    except hx.SchemaError:  # no positive was drawn
        return False
    if one.why or other.why:
        return False
    gains = other.parts - one.parts
    return abs(gains.mean()) > stdtrit(len(gains) - 1, 0.975) * gains.std(ddof=1) / np.sqrt(len(gains))


def main(comparisons: int = 600) -> None:
    print(f"{'rows':34}", *(f"{rows:7}" for rows in SIZES))
    for name, (metric, draw) in CASES.items():
        rates = []
        for rows in SIZES:
            rng = np.random.default_rng(0)
            differing = sum(differ(metric, *draw(rng, rows)) for _ in range(comparisons))
            rates.append(differing / comparisons / 2)  # the models are alike, so each wins half of these
        print(f"{name:34}", *(f"{rate:7.1%}" for rate in rates), flush=True)


if __name__ == "__main__":
    with np.errstate(invalid="ignore"):
        main(*map(int, sys.argv[1:]))
