"""Labels are recognised by their values, and honest features and training labels are not taken for them."""

from dataclasses import dataclass

import numpy as np
import pandas as pd
import pytest

import hexdag_lab as hx
from hexdag_lab.scores.columns import columns_in
from hexdag_lab.scores.label_search import find_labels, scored_labels
from hexdag_lab.scores.measure import measured, numbers_of

RNG = np.random.default_rng(0)
PRICE = RNG.lognormal(5, 1, 400)
SPECIES = RNG.integers(0, 3, 400)
NAMES = np.array(["tern", "auk", "gull"])[SPECIES]
FEATURE = RNG.normal(size=400)
ORDER = RNG.permutation(400)
SOME = ORDER[:100]


@dataclass
class Table:
    target: object


def found(labels, readable, *, derived=False):
    (column,) = columns_in(labels, "labels")
    leak = find_labels(column, columns_in(readable, "raw"), derived=derived)
    return leak and leak.path


@pytest.mark.parametrize(
    ("readable", "path"),
    [
        (PRICE, "raw"),
        (PRICE.tolist(), "raw"),
        (PRICE[:, None], "raw[:, 0]"),
        (np.c_[FEATURE, PRICE], "raw[:, 1]"),
        ({"train": None, "all": (FEATURE, PRICE)}, "raw['all'][1]"),
        (pd.DataFrame({"x": FEATURE, "renamed": PRICE}), "raw['renamed']"),
        ([{"x": x, "y": y} for x, y in zip(FEATURE, PRICE, strict=True)], "raw[…]['y']"),
        (list(zip(NAMES, PRICE, strict=True)), "raw[…][1]"),
        (np.rec.fromarrays([FEATURE, PRICE], names="x,y"), "raw['y']"),
        (Table(PRICE), "raw.target"),
    ],
)
def test_labels_are_found_in_any_container(readable, path):
    assert found(PRICE[200:], readable) == path


@pytest.mark.parametrize("library", ["polars", "pyarrow"])
def test_labels_are_found_in_other_frames(library):
    module, data = pytest.importorskip(library), {"x": FEATURE, "y": NAMES.tolist()}
    assert found(SPECIES, module.table(data) if library == "pyarrow" else module.DataFrame(data)) == "raw['y']"


LEAKS = {
    "float32": (PRICE.astype(np.float32), PRICE),
    "text": (PRICE, PRICE.astype(str)),
    "scaled": (3 - PRICE[:200] / 1000, PRICE),
    "logarithm": (np.log1p(PRICE[200:]), PRICE),
    "reordered": (PRICE[ORDER], PRICE),
    "sorted": (np.sort(PRICE), PRICE),
    "reordered and scaled": (PRICE[ORDER] / 7 + 1, PRICE),
    "a random split": (PRICE[SOME].astype(np.float32), PRICE),
    "the logarithm of a random split": (np.log(PRICE[SOME]), PRICE),
    "the next day's": (pd.Series(PRICE).shift(-1), PRICE),
    "encoded": (SPECIES[300:], NAMES),
    "one-hot": (NAMES, pd.get_dummies(pd.DataFrame({"x": FEATURE, "bird": NAMES}), drop_first=True)),
    "booleans": (SPECIES == 1, np.where(SPECIES == 1, "yes", "no")),
    "classes by their index": (pd.Series(SPECIES).iloc[SOME], pd.DataFrame({"bird": NAMES}).iloc[ORDER[::-1]]),
}


@pytest.mark.parametrize("kind", LEAKS)
def test_labels_are_found_in_another_form(kind):
    assert found(*LEAKS[kind])


@pytest.mark.parametrize(("labels", "readable"), [(PRICE > 150, PRICE), (SPECIES[SOME], NAMES), (PRICE.round(), PRICE)])
def test_a_weaker_likeness_counts_only_if_the_labels_were_computed_from_that_result(labels, readable):
    assert found(labels, readable, derived=True)
    assert not found(labels, readable)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(5))
def test_features_and_training_labels_are_no_leak(seed):
    rng = np.random.default_rng(seed)
    for rows in (12, 40, 1000):
        kinds = [
            rng.normal(size=5 * rows),
            rng.normal(size=5 * rows).round(2),
            rng.normal(1e6, 1, 5 * rows),
            rng.poisson(30, 5 * rows),
            rng.integers(0, 2, 5 * rows),
            rng.random(5 * rows) < 0.05,
            rng.choice(list("abc"), 5 * rows),
        ]
        readable = [[kind[rows:] for kind in kinds], np.arange(5000), rng.permutation(5000), rng.random((rows, 20))]
        assert not any(found(kind[:rows], readable) for kind in kinds)
    assert not found(PRICE, PRICE + rng.normal(size=400), derived=True)
    assert not found(PRICE, np.where(np.arange(400) < 200, PRICE, np.nan), derived=True)


@pytest.mark.parametrize("rows", [slice(None), slice(100), slice(300, None), SOME, SPECIES == 1])
@pytest.mark.parametrize("groups", [None, ORDER % 20])
def test_the_labels_of_a_score_are_told_from_the_other_columns(rows, groups):
    groups_of_rows = None if groups is None else groups[rows]
    score = hx.score(lambda y, p: np.mean(y - p), PRICE[rows], FEATURE[rows], groups=groups_of_rows, best="min")
    inputs = {"x": FEATURE, "y": PRICE, "part": NAMES, "groups": groups, "rows": SOME}
    labels = scored_labels(columns_in(inputs, "test"), measured(numbers_of(score, "")))
    assert (labels.path, labels.values.tolist()) == ("test['y']", PRICE[rows].tolist())
