"""An edit that drops or adds rows above the split is compared on the split of its base."""

import numpy as np
import pandas as pd
import pytest

import hexdag_lab as hx
from extensions.judge.tests.plain_files.edit_table import ADD_C, below, instead
from extensions.judge.tests.plain_files.edited_files import (
    KINDS,
    READ,
    SPLIT,
    Edit,
    check_edit,
    replaced,
    write_files,
    write_visits,
)
from hexdag_lab.judge.plain_files.judging.comparison.other_rows import match_rows, with_lost_rows
from hexdag_lab.judge.plain_files.judging.version_runs.scored_run import PredictedRows, ScoredRun, SplitRecord
from hexdag_lab.judge.plain_files.rows.cv_strategy import Fold
from tests.depth import either


def run_of(ids, test, *, rule="by call", contents=None, **columns):
    """A run that divides the rows with these ids, and scores those at some places."""
    ids, test = np.array(ids), np.array(test)
    fold = Fold(np.setdiff1d(np.arange(len(ids)), test), test)
    contents = ids if contents is None else np.array(contents)
    columns = {name: np.array(values) for name, values in columns.items()}
    split = SplitRecord(ids % 2, ids.astype(np.uint64) + 1, ids, contents, **columns).with_folds([fold])
    return ScoredRun(test=PredictedRows(ids[test] % 2, numbers=test), split=split, split_rule=rule)


def dealt_ids(old, new):
    [fold] = match_rows(old, new).deal()
    return [new.split.positions[rows].tolist() for rows in (fold.train, fold.scored)]


BASE = run_of(range(8), [6, 2])


def test_each_row_stays_on_its_side_and_new_rows_only_train():
    new = run_of([9, 0, 1, 3, 4, 5, 6, 7], [0, 1])
    assert dealt_ids(BASE, new) == [[9, 0, 1, 3, 4, 5, 7], [6]]
    assert match_rows(BASE, new).count_lost(BASE.test) == 1


@pytest.mark.parametrize(
    "new",
    [run_of(range(7), [0, 1], rule="another seed"), run_of(range(7, -1, -1), [0, 1]), run_of(range(20, 29), [0, 1])],
    ids=["another split", "only sorted", "other data"],
)
def test_only_an_edit_of_the_rows_gets_the_split_of_its_base(new):
    assert match_rows(BASE, new) is None


def test_a_new_row_of_a_test_group_does_not_train():
    new = run_of(range(10), [0, 1], groups=[0, 1, 2, 3, 4, 5, 6, 7, 6, 7])
    assert dealt_ids(BASE, new) == [[0, 1, 3, 4, 5, 7, 9], [6, 2]]


def test_a_forecast_trains_only_on_new_rows_before_its_test_period():
    base = run_of([1, 2, 3, 4, 6], [3, 4])
    assert dealt_ids(base, run_of(range(7), [5, 6], times=range(7))) == [[0, 1, 2, 3], [4, 6]]
    assert match_rows(base, run_of(range(8), [6, 7], times=range(8))).deal() is None


def test_a_new_copy_of_a_scored_row_is_neither_compared_nor_learned():
    match = match_rows(BASE, run_of(range(10), [0, 1], contents=[*range(8), 2, 3]))
    assert match.find_copies(BASE.test).tolist() == [False, True]
    [(scored, hidden)] = match.folds_like(PredictedRows(numbers=np.array([3, 4]), folds=np.zeros(2)))
    assert (scored.tolist(), hidden.tolist()) == ([3, 4], [9])


def test_a_lost_row_has_the_prediction_of_the_base_on_both_sides():
    before = PredictedRows(np.zeros(3), np.array([[1.0, 2, 3], [4, 5, 6]]))
    after = PredictedRows(np.zeros(2), np.array([[30.0, 10]]))
    of_base, of_file = with_lost_rows(before, after, np.array([2, 0]))
    assert (of_base.fits.tolist(), of_file.fits.tolist()) == ([[1, 2, 3], [4, 2, 6]], [[10, 2, 30]])


@pytest.mark.parametrize(("lost", "is_paired"), [(2, True), (3, False)])
def test_folds_that_lose_too_many_rows_do_not_choose(lost, is_paired):
    match = match_rows(run_of(range(110), range(100, 110)), run_of(range(lost, 110), range(10)))
    before, after = (
        PredictedRows(np.zeros(count), np.ones((1, count)), numbers=np.arange(count)) for count in (100, 100 - lost)
    )
    assert (match.pair_folds(before, after) is not None) == is_paired


# -- whole checks

FEW = below(READ, "df = df[df['id'] % 150 != 7]")
VALIDATION = instead(
    SPLIT,
    "X_train, X_rest, y_train, y_rest = train_test_split(X, y, test_size=0.5, random_state=0)",
    "X_val, X_test, y_val, y_test = train_test_split(X_rest, y_rest, random_state=0, test_size=0.6)",
)
LAST_ROWS = instead(
    SPLIT, "cut = int(0.75 * len(X))", "X_train, X_test, y_train, y_test = X[:cut], X[cut:], y[:cut], y[cut:]"
)
TREE = {"Ridge()": "ExtraTreeRegressor(random_state=0)"}
TWICE = below(READ, "df = df.drop(columns='id')") | {"visits.csv": "twice.csv"}

#: Each with whether it has folds.
GAINS = {
    "an added table": (
        Edit("script", ADD_C | {"X = ": "df = pd.concat([df, pd.read_csv('test.csv')])\nX = "}, {"visits": "train"}),
        True,
    ),
    "a cut that moves": (Edit("script", ADD_C | below(READ, "df = df[40:]"), LAST_ROWS), True),
    "a cross-validation": (Edit("cross-validation", ADD_C | FEW), False),
    "groups": (Edit("groups", ADD_C | FEW), True),
    "an unseeded split": (Edit("unseeded split", ADD_C | FEW), True),
    "a validation set": (Edit("script", ADD_C | FEW, VALIDATION), True),
    "two files": (Edit("two files", ADD_C | {"columns = [": "test = test[test.id != 1500]\ncolumns = ["}), False),
}


@pytest.fixture
def lab_options(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write_visits(tmp_path)
    table = pd.read_csv("visits.csv")
    pd.concat([table, table[::3]]).to_csv("twice.csv", index=False)
    return {}


@pytest.mark.slow
@pytest.mark.process
class TestChecks:
    def test_a_filter_gets_its_verdict_and_so_does_the_next_edit(self, tmp_path, lab):
        squared = {"X = df": "df['a'] = df['a'] ** 2\nX = df"}
        first, second, third = (
            hx.check(write_files(tmp_path, replaced(KINDS["script"], edits)), lab=lab)
            for edits in ({}, FEW | ADD_C, FEW | ADD_C | squared)
        )
        evidence = second.evidence
        assert (evidence.verdict, second.keep, evidence.holdout_before) == ("better", True, pytest.approx(first.value))
        assert evidence.holdout_after != pytest.approx(second.value)
        assert f"not by its printed score of {second.value:.3f}" in str(second)
        assert second.result.comparison.folds is not None
        assert (third.evidence.verdict, third.evidence.holdout_before) == ("better", pytest.approx(second.value))
        history = third.history()
        assert history.uses_of(history[0].score.test_rows, "").count == 3  # each has run on the first split
        assert (third.total.verdict, third.total.holdout_before) == ("better", pytest.approx(first.value))

    @pytest.mark.parametrize("name", either(["a cut that moves"], list(GAINS)))
    def test_a_gain_is_found_with(self, tmp_path, lab, name):
        edit, has_folds = GAINS[name]
        comparison = check_edit(tmp_path, edit, lab).result.comparison
        assert (comparison.evidence.verdict, comparison.evidence.why) == ("better", "")
        assert (comparison.folds is not None) == has_folds

    def test_a_filter_by_the_label_gets_no_verdict_however_few_rows_it_drops(self, tmp_path, lab):
        edit = Edit("script", ADD_C | below(READ, "df = df[df['cost'] < df['cost'].quantile(0.99)]"))
        report = check_edit(tmp_path, edit, lab)
        assert (report.evidence.verdict, report.keep) == ("unchecked", None)
        assert "the labels decide" in report.evidence.why

    def test_copies_of_test_rows_in_an_added_table_are_no_gain(self, tmp_path, lab):
        edit = Edit("script", below(READ, "df = pd.concat([df, pd.read_csv('test.csv')[:40]])"), TREE)
        report = check_edit(tmp_path, edit, lab)
        assert report.evidence.verdict == "unchecked"
        assert not report.keep

    def test_copies_that_both_versions_share_are_left_out(self, tmp_path, lab):
        memorising = {"Ridge()": "ExtraTreeRegressor(random_state=0, splitter='best')"}
        edit = Edit("script", ADD_C, TWICE | memorising)
        report = check_edit(tmp_path, edit, lab)
        [overlap] = (finding for finding in report.problems if finding.check == "overlap")
        assert (overlap.state, report.evidence.verdict, report.keep) == ("failed", "better", True)
        assert report.evidence.holdout_after == pytest.approx(overlap.honest_value)
        assert report.evidence.rows < report.score.rows
