"""`hexdag-lab run --run-id "night-{date}"` can be started as often as a schedule likes: nothing runs twice."""

from __future__ import annotations

from datetime import datetime

import pytest

from hexdag_lab.cli.commands.run import dated

PIPELINE = """
from pathlib import Path
import hexdag_lab as hx

@hx.node
def load():
    with Path("ran").open("a") as file:
        file.write("load ")
    return 3

@hx.node
def fit(load):
    with Path("ran").open("a") as file:
        file.write("fit ")
    if not Path("data").exists():
        raise OSError("no data yet")
    return load * 2

dag = hx.Dag.of(load, fit)
"""


@pytest.fixture
def night(shell):
    """Runs the pipeline of the night; `ran()`: which nodes have run so far."""
    (shell.home / "night.py").write_text(PIPELINE)

    def run(*more, code=0):
        return shell("run", "night.py:dag", "--pool", "inline", "--run-id", "night-{date}", *more, code=code)

    run.ran = lambda: (shell.home / "ran").read_text().split()
    run.data = shell.home / "data"
    return run


def test_a_second_start_shows_what_there_is_and_runs_nothing(night):
    night.data.touch()
    today = datetime.now().astimezone().strftime("%Y-%m-%d")
    assert f"run night-{today} in" in night()
    assert f"run night-{today} has already succeeded" in night()
    assert night.ran() == ["load", "fit"]


@pytest.mark.slow
def test_one_that_has_failed_says_so_each_time_and_is_retried_only_if_that_is_wanted(night):
    assert "no data yet" in night(code=1)
    assert "no data yet" in night(code=1)
    assert night.ran() == ["load", "fit"]
    night.data.touch()
    assert "fit = 6" in night("--retry")
    assert night.ran() == ["load", "fit", "fit"]
    assert "has already succeeded" in night("--retry")


def test_other_braces_are_refused():
    assert dated("plain") == "plain"
    assert len(dated("h-{date}-{hour}-{minute}")) == len("h-2026-05-01-12-30")
    with pytest.raises(ValueError, match=r"--run-id can have \{date\}, \{hour\}, \{minute\}"):
        dated("night-{day}")
