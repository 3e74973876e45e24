"""The notebook demo as a user meets it: in a pipe, on a terminal, interrupted, repeated, and without a sandbox."""

from __future__ import annotations

import re
import signal
import subprocess
import sys
from contextlib import chdir
from pathlib import Path

import pytest

import hexdag_lab as hx
from extensions.judge.tests.demo.notebook_demo import FILE, FIRST, FIXED, INLINE, ME, MODEL_CELL, SCALE_CELL
from hexdag_lab.judge.cli.demo_project import new_notebook
from hexdag_lab.judge.file_changes.pulling.changed_cells import read_cells
from hexdag_lab.worker.sandbox.confine import obstacle
from tests.cli.conftest import COMMAND, Shell, shell, until
from tests.demo.terminals import read_on, reader, words
from tests.depth import deep

__all__ = ["shell"]  # the fixture
QUESTION = "Approve and write it into homes.ipynb? [y/n]"
SHORTENED = [sys.executable, "-m", "extensions.judge.tests.demo.shortened"]
pytestmark = pytest.mark.timeout(300)


def score_of(cells: dict[int, str], folder: Path) -> float:
    """What the notebook's last line gives."""
    names: dict[str, object] = {}
    with chdir(folder):
        exec("\n".join(cells.values()), names)
    return float(eval(cells[MODEL_CELL].splitlines()[-1], names))


@pytest.mark.slow
@pytest.mark.dask
def test_without_a_terminal_the_demo_tells_the_whole_story_and_leaves_git_clean(shell: Shell) -> None:
    subprocess.run(["git", "init", "-q"], cwd=shell.home, check=True)
    text = shell("demo", "notebook", "--seed", "4")
    assert re.findall(r"^(\d\.) ", text, re.M) == ["1.", "2.", "3.", "4.", "5.", "6.", "7."]
    for said in (
        "MinMaxScaler is fitted again on the test rows",
        "+X_test = scaler.transform(X_test)",
        "Score cell 6 mean_absolute_error(y_test, predictions) = 5",
        "e1 by tuner:",
        "Verdict: better",
        "Statistician 0.9 approve 600 test rows confirm the gain",
        "Auditor 0.7 approve",
        "the demo approves for you",
        "homes.ipynb: 3 versions",
        "hexdag-lab serve",
        "jupyter-lab hexdag-demo/original.ipynb",
    ):
        assert said in words(text)
    cells = read_cells(shell.home / FILE)
    assert "SEED = 4" in cells[4]
    assert "LinearRegression(" not in cells[MODEL_CELL]
    assert "scaler.transform(X_test)" in cells[SCALE_CELL]
    assert "has all changes" in shell("pull", "run-1", FILE, "--check")
    folder = (shell.home / FILE).parent
    first = read_cells(folder / "original.ipynb")
    fixed = first | {SCALE_CELL: cells[SCALE_CELL]}
    scores = [score_of(version, folder) for version in (first, fixed, cells)]
    assert f"{scores[0]:,.0f} now, {scores[1]:,.0f} with the fix" in text
    with reader(shell) as lab:
        run = lab.open_run("run-1")
        evidence = run.studies[0].proposal.evidence
        assert len(run.results()) >= 10
        assert (set(evidence.authors), evidence.confined) == ({"features", "tuner"}, not obstacle())
        history = hx.history(shell.home / FILE, lab=lab)
        assert [version.value for version in history] == pytest.approx(scores)
        assert (history[1].by, history[2].verdict) == ("check", "better")
    status = subprocess.run(["git", "status", "--porcelain"], cwd=shell.home, capture_output=True, check=True)
    assert status.stdout == b""


@pytest.mark.slow
@pytest.mark.process
def test_on_a_small_terminal_she_takes_the_fix_rejects_the_change_and_opens_the_dashboard(shell: Shell) -> None:
    browser, opened = shell.home / "browser", shell.home / "opened"
    browser.write_text('#!/bin/sh\n{ echo "$1"; cat "${1#file://}"; } >page && mv page opened\n')
    browser.chmod(0o755)
    shell.environment["BROWSER"] = str(browser)
    shell.environment["COLUMNS"] = "80"
    shell.command = [*SHORTENED, "one-experiment"]
    terminal = shell.on_terminal(*INLINE, lines=25)
    terminal.type("n\n")  # before the diff was shown
    read_on(terminal, QUESTION)
    terminal.type("y\n")
    pages = read_on(terminal, QUESTION)
    assert "-model = LinearRegression()" in "".join(pages)
    pages[0] = pages[0][pages[0].index("4. The best") :]  # the experiments come one by one
    assert max(page.count("\n") for page in pages) < 25
    terminal.type("perhaps\n")
    terminal.wait_for(f"perhaps\r\n{QUESTION}")
    terminal.type("no too clever\n")
    assert "Not approved" in "".join(read_on(terminal, "Open the dashboard"))
    terminal.type("y\n")
    until(opened.exists)
    argument, page = opened.read_text().splitlines()
    assert "token" not in argument
    assert re.search(r"url=http://127\.0\.0\.1:\d+/\?token=", page)
    terminal.type("\n")
    assert terminal.end() == 0
    assert (shell.home / FILE).read_text() == FIXED
    with reader(shell) as lab:
        run = lab.open_run("run-1")
        (mine,) = [ballot for ballot in run.proposal("run-1/s1").tally.ballots if ballot.voter == ME]
        assert (mine.choice, mine.reason, mine.via, len(run.versions)) == ("reject", "too clever", "terminal", 1)


@pytest.mark.slow
@pytest.mark.process
def test_ctrl_c_leaves_no_study_open_and_the_next_demo_stops_without_its_fix(shell: Shell) -> None:
    shell.command = [*SHORTENED, "no-check"]
    first = shell.on_terminal(*INLINE, "--yes")
    first.wait_for("unchanged code gives", 200)
    first.child.send_signal(signal.SIGINT)
    assert first.end() == 130
    assert "Traceback" not in first.shown
    assert "is open" not in shell("runs")
    assert "run-1" in shell(*INLINE, "--run-id", "run-1", code=2)
    shell.command = COMMAND
    second = shell.on_terminal(*INLINE, "--no-serve")
    read_on(second, QUESTION)
    second.type("n\n")
    assert second.end() == 0
    assert "No agent starts" in second.shown
    assert (shell.home / FILE).read_text() == FIXED
    assert (shell.home / "hexdag-demo-2/homes.ipynb").read_text() == FIRST


@deep
@pytest.mark.slow
@pytest.mark.process
@pytest.mark.timeout(900)
def test_after_a_request_for_changes_the_demo_asks_about_the_next_proposal(shell: Shell) -> None:
    terminal = shell.on_terminal(*INLINE, "--no-serve")
    read_on(terminal, QUESTION)
    terminal.type("y\n")
    read_on(terminal, QUESTION)
    shell("vote", "run-1/s1", "request_changes", "--reason", "take the shorter one")
    shell.shows("is open", "runs")
    shell("finish-study", "run-1", "e1")
    assert "These test rows have scored 3 versions" in "".join(read_on(terminal, QUESTION))
    terminal.type("y\n")
    read_on(terminal, "original.ipynb")
    assert terminal.end() == 0
    cells = read_cells(shell.home / FILE)
    assert "LinearRegression(" not in cells[MODEL_CELL]
    assert cells[3] == read_cells(shell.home / "hexdag-demo/original.ipynb")[3]  # without the features


@pytest.mark.slow  # it imports scikit-learn
@pytest.mark.parametrize(
    ("arguments", "error"),
    [
        (("notebook", "--seed", "-1"), "--seed must be 0 or more"),
        (("notebook", "--seed", str(2**32)), "below 4294967296"),
        (("research", "--seed", "1"), "leave out --seed"),
        (("--model", "openai:gpt-4o"), "run `hexdag-lab demo research`"),
        (("desk", "--seed", "1"), "leave out --seed"),
        (("desk", "--model", "openai:gpt-4o"), "the desk demo is scripted"),
        (("research", "--model", "llama"), "--model needs a provider"),
        (("research", "--llm", "127.0.0.1:1"), "url must point to an OpenAI-compatible server"),
    ],
)
def test_a_bad_option_is_named_before_anything_starts(shell: Shell, arguments: tuple[str, ...], error: str) -> None:
    assert error in shell("demo", *arguments, code=2)
    assert list(shell.home.iterdir()) == []


def test_the_notebook_is_an_ordinary_one() -> None:
    import nbformat

    nbformat.validate(nbformat.reads(FIRST, 4))
    assert "hexdag" not in FIRST


def test_the_notebook_never_goes_into_a_folder_that_exists(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    Path("hexdag-demo").mkdir()
    Path(FILE).write_text("mine")
    Path("hexdag-demo-2").write_text("mine too")
    assert new_notebook() == Path("hexdag-demo-3/homes.ipynb")
    assert Path("hexdag-demo-3/homes.ipynb").read_text() == FIRST
    assert [file.read_text() for file in Path("hexdag-demo").iterdir()] == ["mine"]
