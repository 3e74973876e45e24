"""`hexdag-lab history`, and what the other commands make of a history."""

import json
import os
import shlex
import shutil
import sqlite3
import sys
from contextlib import closing
from pathlib import Path

import pytest

import hexdag_lab as hx
from extensions.judge.tests.file_changes.history.files import check_of, record, write
from hexdag_lab.cli.main import main
from hexdag_lab.judge.file_changes.histories import history_lab
from hexdag_lab.judge.file_changes.history.text import history_lines

JOB = Path("my job.py")


@pytest.fixture(autouse=True)
def _in_project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("HEXDAG_STORE", raising=False)


@pytest.fixture
def run(capsys):
    def run(*words, code=0):
        assert main([str(word) for word in words]) == code
        out, err = capsys.readouterr()
        return out + err

    return run


def versions(count):
    with history_lab(owner="dana") as lab:
        history = record(lab, JOB, *(f"fit(depth={number})\n" for number in range(1, count + 1)))
        for number in range(1, count + 1):
            history.record_check(number, check_of(number / 100, "better" if number > 1 else None), {"key": b"rows"})
    return history


def test_a_row_has_who_the_score_the_verdict_and_the_title(run):
    versions(2)
    [row] = [line.split() for line in run("history", JOB).splitlines() if line.startswith("v2")]
    assert row[2:] == ["dana", "0.02", "better", "depth=2", "instead", "of", "1"]
    data = json.loads(run("history", JOB, "--json"))["versions"]
    assert [(one["number"], one["value"], one["verdict"]) for one in data] == [(1, 0.01, None), (2, 0.02, "better")]
    assert "+fit(depth=2)" in run("history", JOB, "--diff", "v2")
    assert json.loads(run("history", JOB, "--diff", 2, "--json"))["diff"] == hx.history(JOB)[1].diff


@pytest.mark.slow
def test_a_long_history_fits_a_small_terminal(run, monkeypatch):
    history = versions(30)
    history.record_check(30, check_of(12345.678, "unchecked", metric="another\x1b[2J" * 20), {})
    history.record_check(29, check_of(1e-9, "unchecked", metric="another\x1b[2J" * 20), {})
    monkeypatch.setattr(sys.stdout, "isatty", lambda: True)
    monkeypatch.setattr(shutil, "get_terminal_size", lambda *_, **__: os.terminal_size((80, 25)))
    lines = run("history", JOB).splitlines()
    assert len(lines) <= 23
    assert all(len(line) <= 80 and line.isprintable() for line in lines)
    assert "\nv1 " in run("history", JOB, "--all")


def test_the_plot_has_a_point_for_each_score_and_the_highest_on_top():
    lines = history_lines("job.py", list(versions(3)))
    points = [line.index("●") for line in lines if "●" in line]
    assert points == sorted(points, reverse=True)
    assert len(points) == 3


def test_a_long_name_does_not_cut_off_which_scores_are_better():
    lines = history_lines("a long name " * 5, list(versions(2)), width=80)
    assert lines[0].endswith("2 versions")
    assert lines[1].endswith("is better")


def test_the_advice_after_a_restore_works_as_it_is_printed(run):
    versions(2)
    lines = run("history", JOB, "--restore", 1).splitlines()
    assert (JOB.read_text(), hx.history(JOB)[-1].title) == ("fit(depth=1)\n", "Restore v1")
    for line in lines:
        if "hexdag-lab" in line:
            run(*shlex.split(line.partition("hexdag-lab")[2]))
    assert JOB.read_text() == Path("my job.v2.py").read_text() == "fit(depth=2)\n"


@pytest.mark.parametrize(
    ("words", "said"),
    [
        ((JOB, "--restore", 3), "1 to 2"),
        ((JOB, "--diff", 0), "1 to 2"),
        ((JOB, "--recover", 1), "no restore"),
        (("other.py",), "no file"),
        ((".",), "neither a notebook"),
        ((JOB, "--store", "sqlite:///other.db"), "no lab"),
    ],
)
def test_bad_input_is_named(run, words, said):
    versions(2)
    assert said in run("history", *words, code=2)


def test_before_the_first_check_it_says_how_to_begin_and_creates_no_store(run):
    assert "hexdag-lab check 'my job.py'" in run("history", write(JOB, "fit()"))
    assert not Path(".hexdag").exists()


def test_runs_and_du_name_the_history(run):
    versions(2)
    assert "hexdag-lab history 'my job.py'" in run("runs")
    assert "histories" in run("du")


def test_an_audit_finds_a_changed_row_a_missing_blob_and_an_old_copy(run):
    versions(2)
    shutil.copytree(".hexdag", "old")
    versions(3)
    assert "nothing was changed" in run("audit", JOB, "--save", "head.json")
    assert "saved head" in run("audit", JOB, "--head", "head.json", "--store", "sqlite:///old/lab.db", code=1)
    with closing(sqlite3.connect(".hexdag/lab.db")) as database, database:
        database.execute("UPDATE log SET data = CAST(replace(CAST(data AS TEXT), 'better', 'worse') AS BLOB)")
    shutil.rmtree(".hexdag/blobs")
    said = run("audit", JOB, code=1)
    assert "one was changed" in said
    assert "is missing" in said


def test_an_exported_history_goes_on_in_another_store(run):
    history = versions(2)
    run("export", JOB, "job.hexdag")
    Path(".hexdag").rename("old")
    run("import", "job.hexdag")
    assert "already" in run("import", "job.hexdag", code=2)
    shutil.copy("old/key", ".hexdag")
    assert "nothing was changed" in run("audit", JOB)
    again = hx.history(JOB)
    assert (again.to_dict(), again.result("key")) == (history.to_dict(), b"rows")
    assert again.restore(1).version.number == 3
