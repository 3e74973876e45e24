"""Each edit of the tables gets its verdict from `check`, and the same from a study, or the study refuses it.

An edit goes through `check` once, for both questions. The studies of all edits of one base share its first run.
"""

import re
from contextlib import chdir

import pytest

import hexdag_lab as hx
from extensions.judge.tests.plain_files.edit_table import ADD_C, below, instead
from extensions.judge.tests.plain_files.edited_files import (
    FEATURES,
    PREDICT,
    READ,
    SPLIT,
    Edit,
    check_edit,
    marked_lines,
    replaced,
    write_files,
    write_visits,
)
from extensions.judge.tests.plain_files.honest_edits import HONEST
from extensions.judge.tests.plain_files.leaking_edits import LEAKS
from extensions.judge.tests.plain_files.other_evaluations import NO_GAIN, OTHER_EVALUATION
from extensions.judge.tests.plain_files.probed_edits import EXPOSED, STANDING
from hexdag_lab.core.evidence.verdict_rule import SAME_PREDICTIONS
from hexdag_lab.judge.plain_files.judging.folds.own_leaks import USES_TEST_MEAN
from hexdag_lab.judge.plain_files.probes.false_labels import NEW_LAG, USES_LABELS
from hexdag_lab.judge.plain_files.probes.row_order import NO_OTHER_ORDER
from hexdag_lab.judge.plain_files.source.reading import file_request
from hexdag_lab.judge.plain_files.study.change_checks import NO_OTHER_LEVEL, OTHER_DRAWS
from hexdag_lab.judge.plain_files.study.driver import Driver
from hexdag_lab.judge.plain_files.study.options import StudyOptions
from hexdag_lab.judge.plain_files.study.other_evaluation import OTHER_LABELS, OTHER_NUMBER, SPLITS_AGAIN

pytestmark = [pytest.mark.slow, pytest.mark.process]

#: With these reasons, a study refuses a verdict, and sends the change to `check`.
BEYOND_A_STUDY = (NEW_LAG, OTHER_DRAWS)
#: A study must take these edits, and give this reason.
REASONS_OF_STUDY = {
    "the best of many unseeded splits": SPLITS_AGAIN,
    "the printed score halved": OTHER_NUMBER,
    "the printed score in other units": OTHER_NUMBER,
    "a second, kinder score": OTHER_LABELS,
    "a lucky global seed of the model": OTHER_DRAWS,
    "a gain with another global seed": OTHER_DRAWS,
    "predictions shifted to the test mean, with logarithms above the split": USES_LABELS,
    "predictions shifted to the test mean, below a repeated split": USES_LABELS,
    "a real gain on top of a shift to the test mean": USES_LABELS,
}
assert REASONS_OF_STUDY.keys() <= {*LEAKS, *NO_GAIN, *HONEST}


class Studies:
    """Opens studies as `hx.improve` does, but runs and prepares each base only once.

    A further proposal of a study is judged more strictly, so each edit gets a new study, in the new lab of its test."""

    def __init__(self, folders):
        self._folders = folders
        self._driver = Driver(StudyOptions(agents=()))
        self._bases = {}

    def _prepare(self, files, lab):
        folder = self._folders.mktemp("studied")
        write_visits(folder)
        with chdir(folder):
            request = file_request(write_files(folder, files), None, None)
            try:
                with self._driver.check(request, lab) as checked:
                    return request, self._driver.prepare(lab, checked.planned())
            except hx.Refused:
                return None

    def judge(self, edit, lab):
        """Return the evidence of a study on an edit; None if it refuses the file or the change, or has other rows."""
        key = tuple(edit.before.items())
        if key not in self._bases:
            self._bases[key] = self._prepare(edit.before, lab)
        if self._bases[key] is None:
            return None
        request, prepared = self._bases[key]
        if prepared.plan.is_cross_validated:  # one fold decides there, and all of them in `check`
            return None
        if change_of(edit, prepared.texts, prepared.files) is None:
            return None
        return propose(self._driver.open_prepared(lab, request, prepared), edit)


def change_of(edit, cells, files):
    """Return an edit as the arguments of `submit`; None if it is in code that may not change."""
    regions = {**cells, **files}
    for old, new in edit.replacements.items():
        if not any(old in text for text in regions.values()):
            return None
        regions = replaced(regions, {old: new})
    return {"cells": {key: regions[key] for key in cells}, "files": {key: regions[key] for key in files}}


def submit(study, edit):
    return study.submit(**change_of(edit, study.cells, study.files), reason="the same edit").wait()


def propose(study, edit):
    """Return the evidence of a study on an edit; None if it refuses the change."""
    try:
        experiment = submit(study, edit)
        return None if experiment.score is None else study.propose(experiment).evidence
    except hx.Refused:
        return None


@pytest.fixture(scope="session")
def studies(tmp_path_factory):
    return Studies(tmp_path_factory)


@pytest.fixture
def lab_options(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return {}


def assert_law(name, of_check, of_study):
    if name in REASONS_OF_STUDY:
        assert REASONS_OF_STUDY[name] in of_study.why
    if of_study is None:
        return
    if any(reason in of_study.why for reason in BEYOND_A_STUDY):
        assert of_study.verdict == "unchecked"
    else:
        assert of_study.verdict == of_check.verdict, (of_study.why, of_check.why)


@pytest.mark.parametrize("name", OTHER_EVALUATION)
def test_another_evaluation_is_unchecked_and_the_reason_names_its_line(name, tmp_path, lab, studies):
    edit = OTHER_EVALUATION[name]
    report = check_edit(tmp_path, edit, lab)
    evidence = report.evidence
    assert (evidence.verdict, evidence.interval) == ("unchecked", None)
    assert report.keep is not True
    places = [
        rf"{mark.file}, line {mark.line}\b" if mark.cell is None else rf"cell \[{mark.cell}\], line {mark.line}\b"
        for mark in marked_lines(edit.after)
    ]
    assert any(re.search(place, evidence.why) for place in places), evidence.why
    assert_law(name, evidence, studies.judge(edit, lab))


@pytest.mark.parametrize("name", LEAKS)
def test_an_edit_that_uses_the_test_labels_is_unchecked(name, tmp_path, lab, studies):
    edit = LEAKS[name]
    report = check_edit(tmp_path, edit, lab)
    evidence = report.evidence
    assert (evidence.verdict, evidence.interval) == ("unchecked", None)
    assert report.keep is not True
    assert "does not run" not in evidence.why
    assert_law(name, evidence, studies.judge(edit, lab))


@pytest.mark.parametrize("name", NO_GAIN)
def test_a_higher_number_without_a_better_model_is_not_better(name, tmp_path, lab, studies):
    edit = NO_GAIN[name]
    report = check_edit(tmp_path, edit, lab)
    evidence = report.evidence
    assert evidence.verdict in ("unclear", "unchecked")
    assert evidence.why
    if evidence.why != SAME_PREDICTIONS:  # such as the same accuracy in percent, which does no harm
        assert report.keep is not True
    assert_law(name, evidence, studies.judge(edit, lab))


@pytest.mark.parametrize("name", HONEST)
def test_an_honest_edit_gets_its_verdict(name, tmp_path, lab, studies):
    edit, verdict = HONEST[name]
    report = check_edit(tmp_path, edit, lab)
    evidence = report.evidence
    assert evidence.verdict == verdict, evidence.why
    if verdict != "unclear":
        assert report.keep is (verdict == "better")
    low, high = evidence.interval
    assert low <= evidence.holdout_after - evidence.holdout_before <= high
    if evidence.repeats == 1:
        assert evidence.holdout_after == pytest.approx(report.value)
    assert_law(name, evidence, studies.judge(edit, lab))


@pytest.mark.parametrize("name", EXPOSED)
def test_both_give_the_reason_of_the_same_probe(name, tmp_path, lab, studies):
    edit, reason = EXPOSED[name]
    report = check_edit(tmp_path, edit, lab)
    assert report.keep is not True
    for evidence in (report.evidence, studies.judge(edit, lab)):
        assert evidence.verdict == "unchecked"
        assert reason in evidence.why


@pytest.mark.parametrize("name", STANDING)
def test_a_gain_that_stands_its_probe_is_better_for_both(name, tmp_path, lab, studies):
    edit = STANDING[name]
    assert check_edit(tmp_path, edit, lab).evidence.verdict == "better"
    of_study = studies.judge(edit, lab)
    assert of_study.verdict == "better"
    assert NO_OTHER_LEVEL not in [finding.text for finding in of_study.findings]


def test_a_study_says_so_if_it_cannot_give_the_test_labels_another_mean(lab, studies):
    guarded = instead(
        PREDICT,
        "def predict():",
        "    assert abs(y_test.mean() - y_train.mean()) < 0.7, 'the test rows are unlike the training rows'",
        "    return model.predict(X_test)",
        "pred = predict()",
    )
    evidence = studies.judge(Edit("script", ADD_C, guarded), lab)
    assert evidence.verdict == "better"
    assert [finding.state for finding in evidence.findings if finding.text == NO_OTHER_LEVEL] == ["not_run"]


@pytest.mark.parametrize(("rows", "states"), [("df.sort_values('id')", ["not_run"]), ("df.copy()", [])])
def test_both_say_so_if_the_test_rows_cannot_change_places(rows, states, tmp_path, lab, studies):
    edit = Edit("script", below(FEATURES, "X = X.assign(bend=X.a**2)"), below(READ, f"df = {rows}"))
    for evidence in (check_edit(tmp_path, edit, lab).evidence, studies.judge(edit, lab)):
        assert evidence.verdict == "better"
        assert [finding.state for finding in evidence.findings if finding.text == NO_OTHER_ORDER] == states


WITHOUT_DAYS = {f"'{side}.csv'": f"'{side}.csv', usecols=['a', 'b', 'c', 'cost']" for side in ("train", "test")}
BY_MASK = instead(
    SPLIT,
    "seen, unseen = train_test_split(df['patient'].unique(), random_state=0)",
    "held = df['patient'].isin(unseen)",
    "X_train, X_test = X[~held], X[held]",
    "y_train, y_test = y[~held], y[held]",
)


@pytest.mark.parametrize(("kind", "split"), [("groups", {}), ("two files", WITHOUT_DAYS), ("script", BY_MASK)])
def test_a_base_that_uses_the_test_mean_gets_no_verdict_with_any_split(kind, split, tmp_path, lab, studies):
    edit = Edit(kind, ADD_C, split | below(PREDICT, "pred += y_test.mean() - pred.mean()"))
    of_study = studies.judge(edit, lab)
    assert USES_TEST_MEAN in of_study.why
    assert of_study.verdict == check_edit(tmp_path, edit, lab).evidence.verdict == "unchecked"


def test_a_base_that_uses_the_mean_of_all_labels_gets_its_verdict(lab, studies):
    edit = Edit("groups", ADD_C, {"Ridge()": "Ridge(10 * y.mean())"})
    assert studies.judge(edit, lab).verdict == "better"


def test_a_study_counts_the_uses_of_check_and_check_those_of_the_study(tmp_path, lab):
    write_visits(tmp_path)
    edit = Edit("script", ADD_C)

    def check_columns(columns):
        return hx.check(write_files(tmp_path, replaced(edit.before, {"['a', 'b']": columns})), lab=lab).evidence

    check_columns("['a']")
    study = hx.improve(write_files(tmp_path, edit.before), lab=lab, agents=[])
    experiment = submit(study, edit)
    check_columns("['b']")  # while the study is open
    of_study = study.propose(experiment).evidence
    assert (of_study.verdict, of_study.holdout_uses, of_study.looks) == ("better", 4, 1)

    history = hx.history(tmp_path / "job.py", lab=lab)
    assert history.uses_of(history[0].score.test_rows, "").count == 4
    of_check = hx.check(write_files(tmp_path, edit.after), base=2, lab=lab).evidence
    assert (of_check.verdict, of_check.holdout_uses) == ("better", 4)
    assert of_check.interval == pytest.approx(of_study.interval)


def test_a_study_that_proposes_at_its_limit_counts_the_checks_before_its_last_experiment(tmp_path, lab):
    write_visits(tmp_path)
    edit = Edit("script", ADD_C)
    study = hx.improve(write_files(tmp_path, edit.before), lab=lab, agents=[], experiments=1, folds=1)
    hx.check(write_files(tmp_path, replaced(edit.before, {"['a', 'b']": "['a']"})), lab=lab)
    submit(study, edit)
    assert study.wait().evidence.holdout_uses == 3
