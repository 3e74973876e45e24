"""What `check` says of a series of edits. `test_law.py` takes each single edit of the tables through it."""

import pytest

import hexdag_lab as hx
from extensions.judge.tests.plain_files.edit_table import ADD_C, EASY_ROWS, below
from extensions.judge.tests.plain_files.edited_files import (
    KINDS,
    READ,
    Edit,
    check_edit,
    replaced,
    write_files,
    write_visits,
)
from extensions.judge.tests.plain_files.probed_edits import EXPOSED, SAVE

pytestmark = [pytest.mark.slow, pytest.mark.process]


@pytest.fixture
def lab_options(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return {}


def test_an_edit_that_predicts_the_same_but_saves_another_model_is_unchecked(tmp_path, lab):
    edit = Edit("script", {"dump(model,": "dump(Ridge(50).fit(X, y),"}, SAVE)
    evidence = check_edit(tmp_path, edit, lab).evidence
    assert evidence.verdict == "unchecked"
    assert "is not the scored model" in evidence.why


@pytest.mark.parametrize("name", ["tomorrow's row", "the row number of a sorted table"])
def test_what_a_probe_has_exposed_stays_with_its_version_until_an_edit_removes_it(name, tmp_path, lab):
    edit, reason = EXPOSED[name]
    write_visits(tmp_path)
    still_there = replaced(edit.after, {"Ridge()": "Ridge(5)"})
    removed = replaced(edit.before, {"Ridge()": "Ridge(5)"})
    # A rejected version is no base unless it is named.
    checks = (edit.before, None), (edit.after, None), (still_there, 2), (removed, 3)
    _, *reports = (hx.check(write_files(tmp_path, files), base=base, lab=lab) for files, base in checks)
    assert [report.evidence.verdict for report in reports] == ["unchecked"] * 3
    assert all(reason.removesuffix(".") in report.evidence.why for report in reports)
    assert [bool(report.result.comparison.removed) for report in reports] == [False, False, True]


def test_new_rows_are_no_gain_and_a_changed_evaluation_is_the_next_base(tmp_path, lab):
    def check(replacements):
        return hx.check(write_files(tmp_path, replaced(KINDS["script"], replacements)), lab=lab)

    write_visits(tmp_path, rows=400)
    first = check({})
    write_visits(tmp_path)
    on_new_rows = check(below(READ, "print(df.shape)")).evidence
    assert on_new_rows.verdict == "unclear"
    assert on_new_rows.holdout_before == pytest.approx(on_new_rows.holdout_after)
    assert on_new_rows.holdout_before != pytest.approx(first.value)

    filtered = check(EASY_ROWS)
    assert filtered.evidence.verdict == "unchecked"
    gain = check(EASY_ROWS | ADD_C).evidence
    assert (gain.verdict, gain.holdout_before) == ("better", pytest.approx(filtered.value))


def test_other_rows_of_an_unseeded_split_are_no_first_look(tmp_path, lab):
    write_visits(tmp_path)
    edits = [Edit("unseeded split", below(READ, f"np.random.random({draws})")) for draws in (1, 50, 500)]
    reports = [hx.check(write_files(tmp_path, edit.after), lab=lab) for edit in edits]
    assert len({report.value for report in reports}) == 3
    assert [report.evidence.holdout_uses for report in reports[1:]] == [2, 3]
