"""`improve --with` and `--detach`, and the commands that steer a study."""

import shlex

import pytest

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ScriptedEndpoint, ToolCall, in_turn
from tests.agents.conftest import NEEDS_MODELS
from tests.agents.test_command_agent import all_ended, stand_in
from tests.cli.conftest import until
from tests.lab.study.conftest import DAG, slope

pytestmark = pytest.mark.slow

IMPROVE = ("improve", "fit", "loss", "--may-change", "predict", "--holdout", "final", "--pool", "inline")


@pytest.fixture
def ready(shell, monkeypatch):
    monkeypatch.chdir(shell.home)
    with hx.Lab(pool="inline") as lab:
        lab.start(DAG, run_id="fit").wait(30)
    return shell


@pytest.mark.parametrize(
    ("options", "missing"),
    [
        ("--with ./absent.sh", "needs the program ./absent.sh"),
        ("--with codex", "needs the program codex"),
        ("--cost 5", "--cost is for a model"),
        pytest.param("--with openai:some-model", "OPENAI_API_KEY", marks=NEEDS_MODELS),
        pytest.param("--with qwen --url http://127.0.0.1:9/v1 --key ABSENT_KEY", "ABSENT_KEY", marks=NEEDS_MODELS),
    ],
)
def test_what_an_agent_lacks_is_named_before_anything_runs(shell, options, missing):
    shell.environment.pop("OPENAI_API_KEY", None)
    shell.environment["PATH"] = str(shell.home)
    assert missing in shell("improve", "model.py", *options.split(), code=2)
    assert not (shell.home / ".hexdag").exists()


@NEEDS_MODELS
def test_a_detached_study_goes_on_without_its_terminal_and_the_morning_shows_its_evidence(ready):
    back, script = [], in_turn(ToolCall("experiment", slope(3.0)), ToolCall("finish_study"))
    with ScriptedEndpoint(lambda prompt: script(prompt) if back else "") as endpoint:
        try:
            said = ready.elsewhere(*IMPROVE, "--with", "scripted", "--url", endpoint.url, "--detach")
            assert "hexdag-lab experiments fit --follow" in said
            back.append(True)
            ready.shows("proposal fit/s1 is OPEN", "experiments", "fit")
            morning = ready.on_terminal("attach", "fit")
            morning.wait_for("Verdict: better")
        finally:
            ready.run("down")


def test_killing_the_leader_loses_no_experiment_and_leaves_no_process(ready):
    log = ready.home / "starts"
    leader = ready.start(*IMPROVE, "--with", shlex.join(stand_in(log, "stays")))
    ready.shows("start 1", "experiments", "fit")
    ready.shows("best of 1", "experiments", "fit")
    leader.kill()
    until(lambda: all_ended(log))
    said = ready.elsewhere("attach", "fit", "--pool", "inline")
    assert "best of 2" in said
    until(lambda: all_ended(log))


def test_a_study_is_extended_and_a_winner_discarded_from_the_terminal(ready):
    inline = ("--pool", "inline")
    ready(*IMPROVE, "--experiments", "1", "--no-wait")
    ready("submit", "fit", "--param", "predict.slope=3.0", *inline)
    assert "the best is baseline" in ready("discard", "fit", "e1", "--reason", "a leak", *inline)
    assert "may make 3 experiments" in ready("extend-study", "fit", "--experiments", "2", *inline)
    ready("submit", "fit", "--param", "predict.slope=2.0", *inline)
    assert "(same as e2)" in ready("submit", "fit", "--param", "predict.slope=2.0", *inline)
    assert "discarded: a leak" in " ".join(ready("experiments", "fit", "e1").split())
    assert "e2 by" in ready("finish-study", "fit", "simplest", *inline)
