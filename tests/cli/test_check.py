"""`hexdag-lab check`."""

import json
import shlex

import pytest

from tests.plain_files.samples import notebook_text, script_text, write_notebook, write_rows
from tests.plain_files.test_check import REFITTED


@pytest.mark.slow
@pytest.mark.process
def test_without_a_terminal_a_fix_is_written_only_by_the_commands_that_it_prints(shell):
    file = write_notebook(shell.home, REFITTED)
    before = file.read_bytes()
    done = shell.run("check", file.name, "--json", "--fix")
    data = json.loads(done.stdout)
    assert (done.returncode, list(data)) == (1, ["label", "value", "interval", "findings", "verdict"])
    assert (data["label"], data["findings"][0]["check"], data["verdict"]) == ("label", "refitted_on_test", None)
    assert file.read_bytes() == before
    assert "circle.ipynb/p1" in shell("inbox")
    for line in done.stderr.splitlines()[-2:]:
        shell(*shlex.split(line)[1:])
    assert "fit_transform" not in file.read_text()
    assert "circle.ipynb" in shell("runs")
    assert "with the fix" in shell("audit", "circle.ipynb")


@pytest.mark.slow
@pytest.mark.process
def test_the_command_for_the_fix_keeps_her_store(shell):
    file = write_notebook(shell.home, REFITTED)
    done = shell.run("check", file.name, "--markdown", "--store", "sqlite:///mine.db")
    assert "hexdag-lab check circle.ipynb --fix --store sqlite:///mine.db" in done.stdout


@pytest.mark.slow
@pytest.mark.process
def test_at_a_terminal_it_shows_the_diff_and_both_scores_and_asks(shell):
    write_rows(shell.home)
    file = shell.home / "circle.py"
    file.write_text(script_text(["import sys\nassert sys.argv[1:] == ['--json']", *REFITTED]))
    terminal = shell.on_terminal("check", "circle.py", "--fix", "--", "--json")
    terminal.wait_for("[y/N]")
    assert all(part in terminal.shown for part in ("+X_train, X_test =", "with the fix"))
    assert "fit_transform" in file.read_text()
    terminal.type("y\n")
    assert terminal.end() == 0
    assert "fit_transform" not in file.read_text()


@pytest.mark.parametrize(
    ("name", "text"),
    [("a.R", "x <- 1"), ("a.ipynb", "{"), ("a.ipynb", "[]"), ("a.ipynb", notebook_text(["x <- 1"], "R"))],
)
def test_a_file_that_is_no_python_ends_with_2_and_prints_no_json(shell, name, text):
    (shell.home / name).write_text(text)
    done = shell.run("check", name, "--json")
    assert (done.returncode, done.stdout) == (2, "")
    assert name in done.stderr


def test_a_missing_file_is_looked_for_in_the_project(shell):
    (shell.home / "notebooks").mkdir()
    (shell.home / "notebooks" / "churn.ipynb").touch()
    assert "notebooks/churn.ipynb" in shell("check", "churn.ipynb", code=2)
