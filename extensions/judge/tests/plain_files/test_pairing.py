"""The pure parts of a comparison: which rows pair, which metrics are the same, and what a sandbox may send."""

import io
import os
import pickle
from functools import partial
from types import SimpleNamespace

import numpy as np
import pytest
from sklearn import metrics

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.evidence.finding import failed
from hexdag_lab.judge.plain_files.judging.comparison.changed_line import find_changed_line
from hexdag_lab.judge.plain_files.judging.comparison.evaluation import is_same_metric
from hexdag_lab.judge.plain_files.judging.comparison.pairing import pair_folds, pair_test_rows
from hexdag_lab.judge.plain_files.judging.version_runs.row_finder import ProbedRows, SplitRows
from hexdag_lab.judge.plain_files.judging.version_runs.scored_run import (
    CodeFacts,
    MetricFacts,
    PredictedRows,
    ScoredRun,
    Stage,
    read_scored_run,
)
from hexdag_lab.judge.plain_files.judging.version_runs.scoring import sample_metric
from hexdag_lab.judge.plain_files.running.confinement.child import CellProcess, write_message
from hexdag_lab.judge.plain_files.source.bases.base_code import BaseCode

GENERATOR = np.random.default_rng(0)
CLASSES = GENERATOR.integers(0, 2, 400)
AMOUNTS = GENERATOR.normal(size=400)
SORTED = np.sort(CLASSES)
ROWS = np.arange(100, 200)
SHUFFLED = GENERATOR.permutation(ROWS)


def scored(labels, rows=ROWS, table="visits"):
    """A run that predicts the number of each row. Without a `table`, its rows were not found."""
    test = PredictedRows(labels[rows], rows[None] + 0.5)
    if table:
        test = test._replace(hashes=rows.astype(np.uint64) + len(table), positions=rows)
    return ScoredRun(test=test, table=table)


@pytest.mark.parametrize(
    ("labels", "rows", "table"),
    [(CLASSES, SHUFFLED, "visits"), (CLASSES, SHUFFLED, "wider"), (CLASSES, ROWS, ""), (AMOUNTS, SHUFFLED, "")],
)
def test_the_same_rows_pair_in_any_order_that_can_be_told(labels, rows, table):
    before = pair_test_rows(scored(labels), scored(labels, rows, table))
    assert before.fits.tolist() == [(rows + 0.5).tolist()]


@pytest.mark.parametrize(
    ("old", "new", "mismatch"),
    [
        (scored(CLASSES), scored(CLASSES, ROWS[1:]), "rows"),
        (scored(CLASSES), scored(CLASSES, ROWS + 1), "rows"),
        (scored(CLASSES), scored(CLASSES, SHUFFLED, ""), "rows"),
        (scored(SORTED, np.r_[0:50, 300:350]), scored(SORTED, np.r_[50:100, 300:350]), "rows"),
        (scored(AMOUNTS), scored(AMOUNTS / 10), "labels"),
        (scored(AMOUNTS), scored(AMOUNTS / 10, table=""), "labels"),
        (scored(CLASSES), scored(1 - CLASSES), "labels"),
        (scored(np.array(["no", "yes"])[CLASSES]), scored(1 - CLASSES), "labels"),
    ],
)
def test_other_rows_or_labels_do_not(old, new, mismatch):
    assert pair_test_rows(old, new) == mismatch


def test_classes_may_get_other_names_in_the_same_order():
    words = np.array(["no", "yes"])
    old = scored(words[CLASSES])
    old = old._replace(test=old.test._replace(fits=words[1 - CLASSES[ROWS]][None]))
    assert pair_test_rows(old, scored(CLASSES)).fits.tolist() == [(1 - CLASSES[ROWS]).tolist()]


def test_folds_pair_on_the_rows_that_both_score_in_the_same_one():
    def folded(rows, count=4):
        run = scored(AMOUNTS, rows)
        return run._replace(folds=run.test._replace(folds=rows % count))

    before, after = pair_folds(folded(ROWS[3:]), folded(SHUFFLED))
    assert before.fits.tolist() == after.fits.tolist()
    assert len(after.labels) == 97
    assert pair_folds(folded(ROWS), folded(ROWS, count=3)) is None


@pytest.mark.parametrize(
    ("labels", "one", "other", "is_same"),
    [
        (AMOUNTS, metrics.mean_absolute_error, lambda y, p: np.abs(y - p).mean(), True),
        (AMOUNTS, metrics.mean_absolute_error, lambda y, p: np.abs(y - p).clip(0, 50).mean(), False),
        (AMOUNTS, metrics.mean_absolute_error, lambda y, p: np.where(abs(y - p) < 0.01, 0, abs(y - p)).mean(), False),
        (CLASSES, metrics.f1_score, partial(metrics.f1_score, zero_division=0), True),
        (CLASSES, metrics.f1_score, partial(metrics.f1_score, pos_label=0), False),
        (CLASSES, metrics.accuracy_score, metrics.balanced_accuracy_score, False),
        (CLASSES, metrics.roc_auc_score, partial(metrics.roc_auc_score, max_fpr=0.5), False),
    ],
)
def test_metrics_are_the_same_if_they_compute_the_same(labels, one, other, is_same):
    old = MetricFacts("one", 0.0, "min", tuple(sample_metric(one, labels)))
    new = MetricFacts("other", 0.0, "min", tuple(sample_metric(other, labels[::-1])))
    assert is_same_metric(old, new) == is_same


LOAD = "df = read()\ndf = df.dropna()\ny = df['cost']\nmodel = Ridge().fit(X, y)\n"


@pytest.mark.parametrize(
    ("aspect", "text", "place"),
    [
        ("labels", "df = read()\ndf['z'] = 1\ndf = df.dropna()\ndf['cost'] /= 2\ny = df['cost']\n", "job.py, line 4"),
        ("rows", "df = read()\ndf['z'] = 1\ndf = df.dropna(subset='a')\ny = df['cost']\n", "job.py, line 3"),
        ("rows", LOAD.replace("df = df.dropna()\n", "").replace("Ridge", "SVR"), "job.py, line 2 of v1, which is gone"),
        ("rows", "# a comment\n" + LOAD, ""),
    ],
)
def test_of_several_changed_lines_the_one_about_the_evaluation_is_named(aspect, text, place):
    facts = CodeFacts(label_names=("y", "cost"))
    old, new = ((BaseCode("v1", {1: code}, {}), facts) for code in (LOAD, text))
    assert find_changed_line(aspect, "job.py", old, new) == place


def test_a_fold_of_one_row_has_no_order_in_time():
    rows = np.arange(5)
    leave_one_out = SplitRows(AMOUNTS[rows], [], list(rows[:, None]))
    finder = SimpleNamespace(split=leave_one_out, scored=rows, folds=rows, cv_strategy=None)
    assert ProbedRows(finder, 4).times(rows) is None


def test_a_result_is_plain_data():
    run = scored(np.array(["no", "yes"])[CLASSES])._replace(
        stage=Stage.PROBED, metric=MetricFacts("f1", 0.5, "max", (None, 0.25)), failed=(failed("overlap", "Copies"),)
    )
    again, note = read_scored_run(run.to_bytes(("a note",)))
    assert (again.stage, again[4:], note) == (run.stage, run[4:], ("a note",))
    assert all(map(np.array_equal, again.test, run.test, strict=False))
    with_objects = run._replace(test=PredictedRows(np.array([print], object))).to_bytes()
    for data in (with_objects, pickle.dumps(run), b""):
        with pytest.raises(ValueError, match="not the predictions"):
            read_scored_run(data)


def test_the_process_of_a_base_can_send_no_object_but_a_refusal(tmp_path):
    class Call:
        def __reduce__(self):
            return os.mkdir, (str(tmp_path / "made"),)

    def receive(message):
        pipe = io.BytesIO()
        write_message(message, pipe)
        pipe.seek(0)
        return CellProcess(SimpleNamespace(stdout=pipe), tmp_path).receive(is_plain=True)

    import distributed  # noqa: F401  # it changes how exceptions are pickled

    assert receive(b"predictions") == b"predictions"
    with pytest.raises(Refused, match="line 3 fails; mend it"):
        receive(Refused("line 3 fails", fix="mend it"))
    with pytest.raises(Refused, match="mkdir"):
        receive(Call())
    assert not (tmp_path / "made").exists()
