"""The tools of agents as commands."""

import io
import json
from contextlib import nullcontext

import pytest

import hexdag_lab as hx
from hexdag_lab.cli.commands import tools
from tests.lab.study.conftest import DAG, improved

PREDICT = "def predict(features, factor: float = 1.0):\n    return [factor * value for value in features]\n"


@pytest.fixture
def watched_lab(shell, monkeypatch):
    monkeypatch.chdir(shell.home)
    with hx.Lab(pool="inline", owner="dana") as lab:
        lab.start(DAG, run_id="fit").wait(30)
        monkeypatch.setattr(tools, "watched", lambda store: nullcontext(lab))  # the commands run in this process
        yield lab


@pytest.mark.slow
def test_an_invited_assistant_works_through_a_study_in_a_shell(shell, watched_lab):
    invitation = watched_lab.invite("claude", None)
    study = improved(watched_lab.open_run("fit"))
    (shell.home / "predict.py").write_text(PREDICT)
    assert "\ndef predict(" in shell("study", "fit")
    assert "[1.0, 2.0]" in shell("inspect", "--code", "def look(rows): return rows[:2]")
    said = shell("experiment", "--code", "predict=predict.py", "--params", "predict.factor=3", "--json")
    assert json.loads(said)["experiments"][0]["score"] == 0
    assert study.best.by == "claude"
    assert "NODE.NAME=VALUE" in shell("experiment", "--params", "factor=3", code=2)
    assert "may not change loss" in shell("experiment", "--remove", "loss", code=2)
    assert "Verdict: better" in json.loads(shell("tool", "finish-study", "--json"))["evidence"]
    invitation.withdraw()
    assert "revoked" in shell("study", "--agent", "claude", code=2)


@pytest.mark.slow
def test_code_that_was_written_for_an_earlier_version_is_a_conflict(shell, watched_lab):
    watched_lab.invite("claude", None)
    read = json.loads(shell("tool", "source", "--node", "predict", "--json"))["version"]
    watched_lab.open_run("fit").rewrite("predict", PREDICT).wait(30)
    watched_lab.open_run("fit").wait(30)
    words = ("tool", "propose_code", "--node", "predict", "--source", PREDICT.replace("1.0", "3.0"), "--reason", "3")
    assert "read the current code" in shell(*words, "--base", str(read), code=2)
    assert "accepted: true" in shell(*words, "--base", str(read + 1))


@pytest.mark.slow
@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_files_and_stdin_may_have_a_byte_order_mark(shell, watched_lab, monkeypatch, encoding):
    watched_lab.invite("claude", None)
    study = improved(watched_lab.open_run("fit"))
    (shell.home / "predict.py").write_text(PREDICT.replace("1.0", "3.0"), encoding, newline="\r\n")
    shell("experiment", "--code", "predict=predict.py")
    assert study.best.score == 0
    monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(PREDICT.encode(encoding))))
    assert tools._text("-") == PREDICT
    key = shell.home / "my.key"
    key.write_text("ab" * 32)
    public = shell("key", "my.key")
    key.write_text("ab" * 32 + "\r\n", encoding)
    assert shell("key", "my.key") == public


@pytest.mark.slow
def test_a_project_with_byte_order_marks_runs_and_is_pulled_and_one_in_utf_16_gets_advice(shell):
    script = "import hexdag_lab as hx\nfrom marked_steps import word\n\ndag = hx.Dag.of(word)\n"
    (shell.home / "marked_steps.py").write_text('def word():\n    return "Größe"\n', "utf-8-sig")
    (shell.home / "marked.py").write_text(script, "utf-16")
    assert "save it as UTF-8" in shell("run", "marked.py", "--pool", "inline", code=2)
    (shell.home / "marked.py").write_text(script, "utf-8-sig")
    assert "word = 'Größe'" in shell.elsewhere("run", "marked.py", "--pool", "inline")
    with hx.Lab(pool="inline", store=f"sqlite:///{shell.home}/.hexdag/lab.db") as lab:
        run = lab.attach("run-1")
        run.rewrite("word", 'def word():\n    return "Maß"\n').wait(30)
        assert run.wait(30)["word"] == "Maß"
    shell("pull", "run-1", "marked.py")
    assert (shell.home / "marked_steps.py").read_text("utf-8") == '\ufeffdef word():\n    return "Maß"\n'
