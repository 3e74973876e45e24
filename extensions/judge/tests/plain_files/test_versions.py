"""`hx.check` records versions, and runs nothing whose result still holds."""

import json
from functools import partial

import pytest

import hexdag_lab as hx
from extensions.judge.tests.plain_files.checked_cells import HONEST, REFITTED
from extensions.judge.tests.plain_files.samples import (
    LOAD,
    MODEL,
    NEIGHBOURS,
    notebook_text,
    write_notebook,
    write_rows,
)
from hexdag_lab.judge.plain_files.check import CheckOptions, CheckScreen, check_request
from hexdag_lab.judge.plain_files.judging import first_stage
from hexdag_lab.judge.plain_files.source.reading import file_request

pytestmark = [pytest.mark.slow, pytest.mark.process]


@pytest.fixture
def lab_options(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return {}


@pytest.fixture
def first_runs(monkeypatch):
    runs = []
    receive = first_stage._receive_checks
    monkeypatch.setattr(first_stage, "_receive_checks", lambda *given: runs.append(1) or receive(*given))
    return runs


def test_an_unchanged_file_gets_its_last_report_and_runs_only_for_its_fix(tmp_path, lab, first_runs):
    file = write_notebook(tmp_path, REFITTED)
    first = hx.check(file, lab=lab)
    again = hx.check(file, lab=lab)
    assert (str(again), again.to_dict(), again.waves) == (str(first), first.to_dict(), first.waves)
    assert len(first_runs) == 1
    assert "scaler.transform(X_test)" in str(again.propose(again.problems[0]).diff)


def test_the_terminal_fits_no_error_analysis_and_a_report_in_python_still_has_one(tmp_path, lab, first_runs):
    file = write_notebook(tmp_path, HONEST)
    in_terminal = partial(check_request, file_request(file, None, None), lab, CheckOptions(finds_errors=False))
    assert in_terminal(CheckScreen()).errors is None
    assert hx.check(file, lab=lab).errors.is_of_training_rows
    in_terminal(CheckScreen())
    assert len(first_runs) == 2


def run_all(file, first, printed):
    """Save a notebook with other execution counts, and with what its last cell prints."""
    notebook = json.loads(file.read_text())
    for count, cell in enumerate(notebook["cells"], first):
        cell.update(execution_count=count, metadata={"ExecuteTime": first})
        cell["outputs"][0]["text"] = [f"it took {first}.5 s\n"]
    notebook["cells"][-1]["outputs"][0]["text"].append(printed)
    file.write_text(json.dumps(notebook))


def test_run_all_runs_nothing_and_findings_get_the_new_execution_counts(tmp_path, lab, first_runs):
    file = write_notebook(tmp_path, REFITTED)
    first = hx.check(file, lab=lab)
    run_all(file, 11, f"accuracy {first.value}\n")
    first = hx.check(file, lab=lab)
    runs = len(first_runs)
    run_all(file, 21, f"accuracy {first.value}\n")
    again = hx.check(file, lab=lab)
    assert len(first_runs) == runs
    assert (first.problems[0].prompt, again.problems[0].prompt, again.fixable[0].prompt) == (14, 24, 24)
    assert "[14]" not in str(again)


def test_a_saved_score_that_no_run_gives_is_still_found_and_its_warning_goes_with_it(tmp_path, lab):
    file = write_notebook(tmp_path, HONEST)
    value = hx.check(file, lab=lab).value
    for printed, is_warned in ((0.99, True), (value, False)):
        run_all(file, 1, f"accuracy {printed}\n")
        assert ("repeatable" in [finding.check for finding in hx.check(file, lab=lab).problems]) == is_warned


def test_an_interrupt_leaves_the_findings_and_both_scores(tmp_path, lab, monkeypatch, capsys):
    def interrupt(*_args, **_keywords):
        raise KeyboardInterrupt

    file = write_notebook(tmp_path, HONEST)
    before = hx.check(file, lab=lab).value
    file.write_text(notebook_text([*REFITTED[:-1], NEIGHBOURS]))
    monkeypatch.setattr(first_stage, "CheckedFile", interrupt)
    with pytest.raises(KeyboardInterrupt):
        hx.check(file, lab=lab)
    headline, problem, *_ = capsys.readouterr().out.splitlines()
    assert headline.startswith("First answer, not confirmed: accuracy_score 0.")
    assert headline.endswith(f"on 160 rows; v1 had {before:.3f}")
    assert problem.endswith("[refitted_on_test]")


def test_new_rows_a_variable_or_a_comment_that_silences_make_a_new_run_but_no_version(
    tmp_path, lab, first_runs, monkeypatch
):
    cells = [LOAD + '\nimport os\ndf = df.head(int(os.environ["ROWS"]))', *HONEST[1:]]
    file = write_notebook(tmp_path, cells)
    monkeypatch.setenv("ROWS", "400")
    values = [hx.check(file, lab=lab).value]
    write_rows(tmp_path, seed=1)
    values.append(hx.check(file, lab=lab).value)
    monkeypatch.setenv("ROWS", "333")
    values.append(hx.check(file, lab=lab).value)
    assert len(set(values)) == 3
    file.write_text(notebook_text([*cells[:-1], MODEL + "  # hexdag: ignore[enough_rows]"]))
    assert hx.check(file, lab=lab).evidence is None
    assert (len(first_runs), len(hx.history(file, lab=lab))) == (4, 1)


def test_a_file_that_reads_what_cannot_be_watched_always_runs(tmp_path, lab):
    file = write_notebook(tmp_path, [*HONEST, "day = !date"])
    assert hx.check(file, lab=lab).result.sources is None


def test_an_edit_that_fails_makes_no_version_so_the_next_is_compared_with_one_that_ran(tmp_path, lab):
    file = write_notebook(tmp_path, HONEST)
    before = hx.check(file, lab=lab).value
    file.write_text(notebook_text([*HONEST[:-1], "1 / 0", MODEL]))
    with pytest.raises(hx.Refused, match="ZeroDivisionError"):
        hx.check(file, lab=lab)
    file.write_text(notebook_text([*HONEST[:-1], NEIGHBOURS]))
    report = hx.check(file, lab=lab)
    assert (report.evidence.verdict, report.evidence.holdout_before) == ("better", before)
    assert [(version.number, version.verdict) for version in hx.history(file, lab=lab)] == [(1, None), (2, "better")]

    study = hx.improve(file, lab=lab, agents=[], folds=1)
    study.stop()
    assert (study.plan.edit.verdict, study.plan.edit.before) == ("better", before)
    assert f"better than v1: {before:.3f}" in str(study.plan)


def test_a_lab_that_cannot_be_written_costs_only_the_history(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    file = write_notebook(tmp_path, HONEST)
    (tmp_path / ".hexdag").write_text("no folder")
    report = hx.check(file)
    assert report.value is not None
    assert "not kept in the file's history" in str(report)
