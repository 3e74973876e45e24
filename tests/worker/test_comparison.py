"""The interval behind a verdict covers the rows and the fits, and fingerprints tell whether two fits are the same."""

import pickle

import numpy as np
import pandas as pd
import pytest
from scipy import sparse, stats

import hexdag_lab as hx
from hexdag_lab.core.runs.experiment import EXACT, ROUNDED
from hexdag_lab.scores.comparison import compared
from hexdag_lab.scores.fingerprint import fingerprint_of
from hexdag_lab.serialization import plain


def test_the_variance_is_that_of_the_rows_and_of_both_sides_fits_with_welchs_degrees_of_freedom():
    rng = np.random.default_rng(0)
    before, after = rng.normal(size=(2, 5, 200)) + rng.normal(0, 0.1, (2, 5, 1))
    differences = after.mean(axis=0) - before.mean(axis=0)
    rows, old, new = (stats.sem(sample) ** 2 for sample in (differences, before.mean(axis=1), after.mean(axis=1)))
    freedom = (rows + old + new) ** 2 / (rows**2 / 199 + old**2 / 4 + new**2 / 4)
    expected = stats.t.interval(0.975, freedom, differences.mean(), (rows + old + new) ** 0.5)
    assert compared(list(before), list(after), 0.975).interval == pytest.approx(expected)


def test_fits_that_differ_as_a_whole_are_rarely_called_better():
    rng = np.random.default_rng(1)
    studies = rng.normal(size=(400, 2, 5, 200)) + rng.normal(0, 0.3, (400, 2, 5, 1))
    assert np.mean([compared(list(old), list(new), 0.95).interval[1] < 0 for old, new in studies]) <= 0.05


def hits(labels, predictions):
    return np.mean(labels == predictions)


@pytest.mark.parametrize(("groups", "differing"), [(None, 7), (np.arange(1000) // 5, 2)])
def test_rows_of_a_score_differ_in_their_predictions(groups, differing):
    labels = np.arange(1000) % 3
    wrong = np.where(np.arange(1000) < 7, labels + 1, labels)
    also_wrong = np.where(np.arange(1000) < 7, labels + 2, labels)
    before, after = (hx.score(hits, labels, guess, groups=groups, best="max") for guess in (wrong, also_wrong))
    assert compared([before], [after], 0.95).differing == differing


def test_rows_of_a_sequence_differ_by_more_than_rounding():
    before = np.linspace(1, 2, 50)
    after = np.nextafter(before, 3) + (np.arange(50) < 4)
    assert compared([before], [after], 0.95).differing == 4


def results(numbers):
    table = pd.DataFrame({"when": np.full(len(numbers), 1e9), "x": numbers, "name": "a"})
    matrix = np.column_stack([numbers, numbers])
    return [numbers, list(numbers), numbers.tolist(), table, table["x"], matrix, sparse.csr_matrix(matrix)]


NUMBERS = np.random.default_rng(0).normal(size=500)


@pytest.mark.parametrize("kind", range(len(results(NUMBERS))))
def test_a_fingerprint_survives_each_codec_and_rounding_but_not_another_value(kind):
    def fingerprint(numbers):
        return fingerprint_of({"model": object(), "rows": (results(numbers)[kind], "text")})

    value, own = results(NUMBERS)[kind], fingerprint(NUMBERS)
    assert fingerprint_of(value) == fingerprint_of(plain.loads(plain.dumps(value)))
    assert fingerprint_of(value) == fingerprint_of(pickle.loads(pickle.dumps(value)))
    assert own.matches(fingerprint(np.nextafter(NUMBERS, 9)), EXACT)
    in_float32 = fingerprint(NUMBERS.astype(np.float32).astype(float))
    assert (own.matches(in_float32, EXACT), own.matches(in_float32, ROUNDED)) == (False, True)
    for other in (NUMBERS[::-1], 2 * NUMBERS, np.append(NUMBERS[:-1], 7.0), np.append(NUMBERS[:-1], np.nan)):
        assert not own.matches(fingerprint(other), ROUNDED)


@pytest.mark.parametrize(
    ("one", "other"),
    [
        ([0, 1, 1], [0, 1, 0]),
        (np.array(["a", "b"]), np.array(["a", "c"])),
        (pd.Series(["a", None], dtype="category"), pd.Series(["b", None], dtype="category")),
        ({"a": 1}, {"b": 1}),
        (0.5, -0.5),
        (np.random.default_rng(0).random((300_000, 2)), np.random.default_rng(1).random((300_000, 2))),
    ],
)
def test_other_labels_and_large_arrays_have_other_fingerprints(one, other):
    assert not fingerprint_of(one).matches(fingerprint_of(other), ROUNDED)


@pytest.mark.slow
def test_the_layout_in_memory_and_a_value_that_holds_itself_do_not_matter():
    matrix = NUMBERS.reshape(100, 5)
    assert fingerprint_of(matrix) == fingerprint_of(np.asfortranarray(matrix))
    loop = [None] * 100
    loop[:] = [loop] * 100
    assert fingerprint_of(loop) == fingerprint_of(loop)


@pytest.mark.parametrize(
    ("gains", "varied"),
    [([5, 4, 6, 5, 5], True), ([5, 4], True), ([5, 4, 6, 5, 0], False), ([0.7] * 5, False), ([5, 4] * 3, False)],
)
def test_a_few_folds_are_varied_if_all_differ_and_not_all_by_the_same(gains, varied):
    before = np.linspace(10, 11, len(gains))
    assert compared([before], [before - gains], 0.95).varied == varied
