"""`hexdag-lab check`."""

import json
import shlex

import pytest

import hexdag_lab as hx
from extensions.judge.tests.plain_files.checked_cells import REFITTED
from extensions.judge.tests.plain_files.samples import notebook_text, script_text, write_notebook, write_rows
from hexdag_lab.judge.plain_files.reporting.report_text import diff_fold


@pytest.mark.slow
@pytest.mark.process
def test_without_a_terminal_a_fix_is_written_only_by_the_commands_that_it_prints(shell):
    file = write_notebook(shell.home, REFITTED)
    before = file.read_bytes()
    done = shell.run("check", file.name, "--json", "--fix")
    data = json.loads(done.stdout)
    of_edit = ["verdict", "keep", "go_back_to", "total"]
    assert (done.returncode, list(data)) == (
        1,
        ["label", "value", "interval", "findings", "errors", "seconds", *of_edit],
    )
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


def test_a_refusal_is_in_the_markdown_too(shell):
    (shell.home / "job.py").write_text("a = 1")
    done = shell.run("check", "job.py", "--markdown", "--base", "<b>old.py")
    assert done.returncode == 2
    assert done.stdout.startswith("## job.py could not be checked\n\nthere is no file &lt;b&gt;old.py")
    assert "there is no file <b>old.py" in done.stderr


def test_a_diff_is_cut_to_the_bytes_that_are_left():
    fold = diff_fold("The code", ["+größe = 1"] * 1000, 1306)
    assert fold.count("größe") == 100
    assert fold.endswith("```\n\nThe diff is too long to show whole: these are 100 of its 1,000 lines.\n\n</details>")
    assert "too long" not in diff_fold("The code", ["+größe = 1"] * 100, 1306)


def interrupt(*_args, **_keywords):
    raise KeyboardInterrupt


@pytest.mark.parametrize(
    ("words", "rest"),
    [
        ("check job.py", ""),
        ("check job.py --fix", "; no fix was written"),
        ("improve job.py", "; job.py is unchanged"),
        ("history job.py", ""),
    ],
)
def test_an_interrupt_ends_with_one_line(shell, monkeypatch, words, rest):
    (shell.home / "job.py").write_text("a = 1")
    monkeypatch.setattr("hexdag_lab.judge.plain_files.running.confinement.child.start_process", interrupt)
    monkeypatch.setattr("hexdag_lab.judge.cli.file_history.history_of", interrupt)
    done = shell.run(*words.split())
    assert (done.returncode, done.stderr.strip()) == (130, f"hexdag-lab: interrupted{rest}")


@pytest.mark.parametrize("call", [hx.check, hx.improve, hx.history])
def test_ipython_shows_an_interrupt_as_one_line(tmp_path, monkeypatch, call):
    (tmp_path / "job.py").write_text("a = 1")
    monkeypatch.setattr("hexdag_lab.judge.plain_files.running.confinement.child.start_process", interrupt)
    monkeypatch.setattr("hexdag_lab.judge.plain_files.history.open_history", interrupt)
    with hx.Lab(pool="inline", store="memory://") as lab, pytest.raises(KeyboardInterrupt) as raised:
        call(tmp_path / "job.py", lab=lab)
    assert raised.value._render_traceback_() == ["Interrupted."]
