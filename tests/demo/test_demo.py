"""The demo as a user meets it: in a pipe, on a terminal, interrupted, repeated, and without a sandbox."""

from __future__ import annotations

import getpass
import re
import signal
import subprocess
from pathlib import Path

import pytest

import hexdag_lab as hx
from hexdag_lab import demo
from hexdag_lab.demo.project import new_pipeline
from hexdag_lab.worker.sandbox.confine import obstacle
from tests.cli.conftest import Shell, shell

__all__ = ["shell"]  # the fixture
ME = getpass.getuser()
FIRST = Path(demo.__file__).with_name("pipeline.py").read_text("utf-8")
FILE = "hexdag-demo/pipeline.py"
INLINE = ("demo", "--pool", "inline")
pytestmark = pytest.mark.timeout(300)


def words(text: str) -> str:
    """A text without its line breaks and alignment."""
    return " ".join(text.split())


def reader(shell: Shell) -> hx.Lab:
    return hx.Lab(store=f"sqlite:///{shell.home}/.hexdag/lab.db", leader=False)


def without_a_sandbox(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("hexdag_lab.runtime.pools.inline.obstacle", lambda: "no Landlock here; pass sandbox=False")


@pytest.mark.slow
@pytest.mark.dask
def test_without_a_terminal_the_demo_tells_the_whole_story_and_leaves_git_clean(shell: Shell) -> None:
    subprocess.run(["git", "init", "-q"], cwd=shell.home, check=True)
    text = shell("demo", "--seed", "4")
    assert re.findall(r"^\d\.", text, re.M) == ["1.", "2.", "3.", "4.", "5.", "6."]
    for said in (
        "A pipeline runs on Dask",
        "replayed from a recording",
        "Engineer Train on the validation labels too refused Not run: examples may not take valid_labels",
        "Control: the unchanged code gives the run's results again",
        "Verdict better",
        "Statistician 0.9 approve",
        "Minimalist 0.4 reject",
        "1.6 of 2.0 is a majority",
        "the demo approves its own recording for you",
    ):
        assert said in words(text)
    assert "+    model = SVC(C=C, gamma=0.3)" in text.partition("6. ")[2]
    assert "model = SVC(C=C, gamma=0.3)" in (shell.home / FILE).read_text()
    assert "has all changes" in shell("pull", "run-1", FILE, "--check")
    with reader(shell) as lab:
        run = lab.attached("run-1")
        (study,) = run.studies
        evidence = study.proposal.evidence
        assert {one.by for one in study.experiments if one.score is not None} == {"Modeller", "Engineer"}
        assert evidence.confined == (not obstacle())
        assert f"Holdout {evidence.holdout_before:.1f} % → {run.result('test_error'):.1f} %" in words(text)
    status = subprocess.run(["git", "status", "--porcelain"], cwd=shell.home, capture_output=True, check=True)
    assert status.stdout == b""


@pytest.mark.slow
@pytest.mark.process
def test_a_no_on_the_terminal_leaves_run_and_file_as_they_are(shell: Shell) -> None:
    terminal = shell.on_terminal(*INLINE, "--no-serve")
    terminal.type("y\n")  # before the diff was shown
    terminal.wait_for("Approve?")
    assert "+    model = SVC(C=C, gamma=0.3)" in terminal.shown
    terminal.type("perhaps\n")
    terminal.wait_for("perhaps\r\n   Approve?")
    terminal.type("no too clever\n")
    assert terminal.end() == 0
    assert "Not approved" in terminal.shown
    assert (shell.home / FILE).read_text() == FIRST
    with reader(shell) as lab:
        run = lab.attached("run-1")
        (mine,) = [ballot for ballot in run.proposal("run-1/s1").tally.ballots if ballot.voter == ME]
        assert (mine.choice, mine.reason, mine.via, len(run.versions)) == ("reject", "too clever", "terminal", 1)


@pytest.mark.slow
@pytest.mark.process
def test_ctrl_c_leaves_no_study_open_and_the_next_demo_starts_afresh(shell: Shell) -> None:
    first = shell.on_terminal(*INLINE, "--no-serve")
    first.wait_for("Modeller")
    first.child.send_signal(signal.SIGINT)
    assert first.end() == 130
    assert "Traceback" not in first.shown
    assert "is open" not in shell("runs")
    second = shell.on_terminal(*INLINE, "--no-serve")
    second.wait_for("Approve?")
    second.type("y\n")
    assert second.end() == 0
    assert (shell.home / FILE).read_text() == FIRST
    assert "SVC" in (shell.home / "hexdag-demo-2/pipeline.py").read_text()


@pytest.mark.slow
@pytest.mark.process
def test_without_a_sandbox_the_recording_runs_and_the_demo_says_so(
    shell: Shell, monkeypatch: pytest.MonkeyPatch
) -> None:
    without_a_sandbox(monkeypatch)
    text = words(shell(*INLINE))
    assert "No sandbox: no Landlock here. The recording is part of this package" in text
    assert "in a sandbox" not in text
    assert "SVC" in (shell.home / FILE).read_text()
    assert "run-1" in shell(*INLINE, "--run-id", "run-1", code=2)
    assert not (shell.home / "hexdag-demo-2").exists()


@pytest.mark.slow  # it imports scikit-learn
@pytest.mark.parametrize(
    ("arguments", "error"),
    [
        (("--seed", "-1"), "--seed must be 0 or more"),
        (("--model", "llama"), "--model needs a provider"),
        (("--llm", "127.0.0.1:1"), "url must point to an OpenAI-compatible server"),
    ],
)
def test_a_bad_option_is_named_before_anything_starts(shell: Shell, arguments: tuple[str, ...], error: str) -> None:
    assert error in shell("demo", *arguments, code=2)
    assert list(shell.home.iterdir()) == []


def test_the_pipeline_never_goes_into_a_folder_that_exists(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    Path("hexdag-demo").mkdir()
    Path(FILE).write_text("mine")
    Path("hexdag-demo-2").write_text("mine too")
    assert new_pipeline() == Path("hexdag-demo-3/pipeline.py")
    assert Path("hexdag-demo-3/pipeline.py").read_text() == FIRST
    assert [file.read_text() for file in Path("hexdag-demo").iterdir()] == ["mine"]
