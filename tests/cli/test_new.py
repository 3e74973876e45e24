"""`hexdag-lab new`: the project that it makes works as it stands."""

from __future__ import annotations

import re
import subprocess
import sys

import pytest

from hexdag_lab.cli.template.pipeline import load
from tests.cli.conftest import Shell, shell, until

__all__ = ["shell"]  # the fixture
FILES = {
    ".gitignore",
    "README.md",
    "agents.py",
    "measurements.csv",
    "notebook.ipynb",
    "pipeline.py",
    "test_pipeline.py",
}


def python(shell: Shell, *arguments: str) -> str:
    done = subprocess.run(
        [sys.executable, *arguments], cwd=shell.home, env=shell.environment, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.mark.slow
def test_it_makes_a_project_that_bears_its_name_and_whose_tests_pass(shell: Shell) -> None:
    assert "created weather" in shell("new", "weather")
    shell.home /= "weather"
    assert {path.name for path in shell.home.iterdir()} == FILES
    assert (shell.home / "README.md").read_text().startswith("# weather\n")
    assert not any("NAME" in path.read_text() for path in shell.home.iterdir())
    assert "2 passed" in python(shell, "-m", "pytest", "-q")


@pytest.mark.slow
def test_its_graph_runs_from_the_command_line(shell: Shell) -> None:
    shell("new", "weather")
    shell.home /= "weather"
    text = shell("run", "pipeline.py:dag", "--pool", "inline")
    assert re.search(r"summary = \{'count': 239, ", text), text


@pytest.mark.slow
def test_a_desk_passes_its_tests_and_its_notebook_pays_once_and_proposes_an_edit(shell: Shell) -> None:
    shell("new", "shop", "--template", "desk")
    shell.home /= "shop"
    assert "2 passed" in python(shell, "-m", "pytest", "-q")
    run_all = ("-m", "jupyter", "execute", "notebook.ipynb")
    python(shell, *run_all)
    code = shell.home / "desk.py"
    code.write_text(code.read_text().replace("MAX_DAYS = 365", "MAX_DAYS = 30"))
    python(shell, *run_all)
    assert sorted((shell.home / "ledger.txt").read_text().splitlines()) == ["A-17 40", "B-31 45"]
    assert "MAX_DAYS = 30" in shell("inbox")


def test_a_directory_with_something_in_it_is_left_alone(shell: Shell) -> None:
    (shell.home / "weather").mkdir()
    (shell.home / "weather" / "mine.txt").write_text("mine")
    assert "already exists and is not empty" in shell("new", "weather", code=2)
    assert [path.name for path in (shell.home / "weather").iterdir()] == ["mine.txt"]


@pytest.mark.slow
def test_its_notebook_runs_to_the_end_once_its_owner_approves_elsewhere(shell: Shell) -> None:
    shell("new", "weather")
    shell.home /= "weather"
    command = [sys.executable, "-m", "jupyter", "nbconvert", "--execute", "--to", "notebook", "--inplace"]
    notebook = subprocess.Popen([*command, "notebook.ipynb"], cwd=shell.home, env=shell.environment)
    try:
        shell.shows("hexdag-lab vote notebook/curious-", "inbox")
        proposal = re.search(r"notebook/curious-\d+", shell("inbox"))
        assert proposal
        assert "APPLIED" in shell("vote", proposal[0], "approve")
        until(lambda: notebook.poll() is not None, 60)
        assert notebook.returncode == 0
    finally:
        notebook.kill()
        notebook.wait()
    saved = (shell.home / "notebook.ipynb").read_text()
    assert "'count': 239" in saved
    assert "['clean', 'load', 'summary', 'swing', 'tails']" in saved


@pytest.mark.parametrize(
    "saved",
    [
        b"hour;value\n0;19.74\n1;-2",
        b"hour;value\r\n0;19,74\r\n1;-2\r\n;\r\n",
        b"\xef\xbb\xbfValue,hour\n19.74,0\n-2,1\n\n",
        b'"hour"\t"value"\n"0"\t"19.74"\n"1"\t"-2"',
        b"Gr\xf6\xdfe, value\r0, 1.974E+01\r1, -2\r",
    ],
)
def test_its_load_reads_a_file_as_spreadsheets_save_it(saved, tmp_path):
    (tmp_path / "m.csv").write_bytes(saved)
    assert load(str(tmp_path / "m.csv")) == [19.74, -2]


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("hour,value\n0,19,74", "line 2"),
        ('hour,value\n0,1\n1,"1,974"', "line 3"),
        ("hour;value\n0;1.974", "without thousands separators"),
        ("hour,value\n", "no rows"),
        ("hour,value\n0,", "line 2"),
        ("0,19.74", "no column 'value'"),
        ("", "no column 'value'"),
    ],
)
def test_its_load_refuses_what_it_could_misread(text, words, tmp_path):
    (tmp_path / "m.csv").write_text(text)
    with pytest.raises(ValueError, match=words):
        load(str(tmp_path / "m.csv"))
