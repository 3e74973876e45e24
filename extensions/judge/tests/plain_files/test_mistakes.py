"""Which failed findings keep an edit from its verdict, and when it counts as their removal."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

import hexdag_lab as hx
from extensions.judge.tests.plain_files.edit_table import ACCURACY, ADD_C, below
from extensions.judge.tests.plain_files.edited_files import (
    KINDS,
    SPLIT,
    Edit,
    check_edit,
    replaced,
    write_files,
    write_visits,
)
from hexdag_lab.core.evidence.file_check import MainScore
from hexdag_lab.core.evidence.finding import caution, failed, first_mistake
from hexdag_lab.judge.plain_files.judging.comparison.mistakes import explain_loss, fails_newly, find_mistakes
from hexdag_lab.judge.plain_files.judging.comparison.probed_edit import _first_failure
from hexdag_lab.judge.plain_files.judging.version_runs.scored_run import MetricFacts
from hexdag_lab.judge.plain_files.reporting.report_text import ReportText
from tests.depth import deep

SWAPPED = replace(failed("metric_arguments", "Swapped"), honest_value=0.8)
ASIDE = replace(SWAPPED, is_of_other_score=True)
COPIES = failed("overlap", "Copies")


def score_of(value):
    return MainScore("r2_score", value, "max", "model", "cost", 200, (value - 0.05, value + 0.05))


def test_only_a_mistake_in_the_compared_score_counts():
    assert find_mistakes([ASIDE, SWAPPED, COPIES], are_copies_left_out=False) == (SWAPPED, COPIES)
    assert find_mistakes([ASIDE, COPIES], are_copies_left_out=True) == ()


@pytest.mark.parametrize(
    ("old", "new", "is_new"),
    [([], [ASIDE], True), ([ASIDE], [ASIDE], False), ([ASIDE], [SWAPPED], True), ([SWAPPED], [ASIDE], False)],
)
def test_any_check_may_fail_newly(old, new, is_new):
    assert fails_newly(old, new) == is_new


@pytest.mark.parametrize(("value", "is_untrue"), [(0.8004, False), (0.801, True)])
def test_a_score_is_not_true_only_if_its_digits_would_differ(value, is_untrue):
    assert bool(first_mistake([SWAPPED], value)) == is_untrue
    headline = ReportText("job.py", score_of(value), [SWAPPED], (), (), 0).headline
    assert ("not true" in headline) == is_untrue
    assert "holds" not in headline


@pytest.mark.parametrize(
    ("value", "mistakes", "has_same_rows", "is_loss"),
    [
        (0.76, [SWAPPED], True, False),
        (0.74, [SWAPPED], True, True),
        (0.74, [SWAPPED], False, False),
        (0.2, [SWAPPED, COPIES], True, False),  # nobody knows what the second is worth
    ],
)
def test_a_fix_must_come_near_the_honest_score_of_its_base(value, mistakes, has_same_rows, is_loss):
    metric = MetricFacts("r2_score", value, "max")
    assert bool(explain_loss("v1", mistakes, metric, score_of(value), has_same_rows=has_same_rows)) == is_loss


@pytest.mark.parametrize(("runs", "state"), [([], "not_run"), ([False], "failed"), ([True], None)])
def test_a_leak_is_gone_only_if_a_probe_has_seen_that(runs, state):
    change = SimpleNamespace(
        exposure_of_base=failed("future_rows", "It looks ahead"),
        predict=lambda disturbance: [SimpleNamespace(is_stable=is_stable) for is_stable in runs],
    )
    assert getattr(_first_failure(change), "state", None) == state


def test_advice_that_changes_the_evaluation_names_its_exit_code():
    finding = caution("related_rows", "Patients repeat", "split by patient").changing_evaluation()
    assert finding.fix.count("ends with 3") == 1


# -- whole checks

AUC_OF_CLASSES = below(ACCURACY, "print(roc_auc_score(y_test, pred))")
REFIT = below(
    SPLIT,
    "from sklearn.preprocessing import MinMaxScaler",
    "scaler = MinMaxScaler()",
    "X_train = scaler.fit_transform(X_train)",
    "X_test = scaler.fit_transform(X_test)",
)
FIXED = {"fit_transform(X_test)": "transform(X_test)"}


@pytest.fixture
def lab_options(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write_visits(tmp_path)
    return {}


@pytest.mark.slow
@pytest.mark.process
class TestChecks:
    def test_a_loss_is_worse_although_it_deletes_a_slip_in_another_score(self, tmp_path, lab):
        edit = Edit(
            "classes", {"['a', 'b', 'c']": "['noise']", AUC_OF_CLASSES[ACCURACY]: ACCURACY}, ADD_C | AUC_OF_CLASSES
        )
        comparison = check_edit(tmp_path, edit, lab).result.comparison
        assert (comparison.evidence.verdict, comparison.removed) == ("worse", ())

    def test_a_fix_with_a_loss_is_no_removal_and_does_not_block_the_edits_after_it(self, tmp_path, lab):
        base = replaced(KINDS["script"], REFIT | ADD_C)
        ruined = replaced(base, FIXED | {"['a', 'b', 'c']": "['noise']"})
        _, second, third = (
            hx.check(write_files(tmp_path, files), lab=lab).result.comparison
            for files in (base, ruined, replaced(ruined, {"['noise']": "['b']"}))
        )
        assert (second.evidence.verdict, second.removed, second.go_back_to) == ("unchecked", (), 1)
        assert third.version == 2
        assert third.keep is not None

    @deep
    def test_what_the_mistake_of_a_named_base_is_worth_is_measured(self, tmp_path, lab):
        edit = Edit("script", FIXED | {"['a', 'b', 'c']": "['noise']"}, REFIT | ADD_C)
        comparison = check_edit(tmp_path, edit, lab).result.comparison
        assert (comparison.evidence.verdict, comparison.removed) == ("unchecked", ())
