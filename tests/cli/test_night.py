"""`improve --with` and `--detach`, and the commands that steer a study."""

import shlex
import threading

import pytest

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ScriptedEndpoint, ToolCall, in_turn
from tests.agents.assistants.stand_ins import all_ended, stand_in
from tests.agents.conftest import NEEDS_MODELS
from tests.cli.conftest import until
from tests.lab.study.conftest import DAG, improved, slope

pytestmark = pytest.mark.slow

IMPROVE = ("improve", "fit", "loss", "--may-change", "predict", "--holdout", "final", "--pool", "inline")


@pytest.fixture
def ready(shell, monkeypatch):
    monkeypatch.chdir(shell.home)
    with hx.Lab(pool="inline") as lab:
        lab.start(DAG, run_id="fit").wait(30)
    return shell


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


def test_only_the_service_starts_the_command_of_a_detached_study(ready, monkeypatch):
    started_here = threading.Event()
    monkeypatch.setattr(
        "hexdag_lab.agents.assistants.command.starts.CommandStarts.run", lambda self: started_here.set()
    )
    try:
        ready(*IMPROVE, "--with", shlex.join(stand_in(ready.home / "starts", "works")), "--detach")
        ready.shows("start 1", "experiments", "fit")
    finally:
        ready.run("down")
    assert not started_here.is_set()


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
    assert "(e2 gains" in ready("finish-study", "fit", "simplest", *inline)


@pytest.fixture
def proposed(ready):
    with hx.Lab(pool="inline") as lab:
        study = improved(lab.attach("fit"))
        study.submit(**slope(2.0), reason="a steeper line may fit the rows better").wait(30)
        study.submit(**slope(3.0)).wait(30)
        study.propose()
    return ready


def test_the_morning_asks_its_question_on_a_screen_that_is_lower_than_the_card(proposed):
    morning = proposed.on_terminal("attach", "fit", "--pool", "inline", lines=14)
    morning.wait_for("approve? [y]es", timeout=40)
    morning.wait_for("fit/s1 · OPEN")
    morning.type("y\n")
    assert morning.end() == 0


def test_the_refusal_of_a_runner_up_names_a_command_that_makes_way_for_it(proposed):
    runner_up = ("finish-study", "fit", "e1", "--pool", "inline")
    assert "hexdag-lab vote fit/s1 reject" in proposed(*runner_up, code=2)
    proposed("vote", "fit/s1", "reject")
    assert "(e1 gains" in proposed(*runner_up)


def test_a_narrow_ledger_puts_the_reason_below_the_figures(proposed):
    proposed.environment["COLUMNS"] = "80"
    assert "\n    predict: a steeper line may fit the rows better" in proposed("experiments", "fit")


@NEEDS_MODELS
def test_a_cost_limit_is_refused_for_a_command_unless_it_is_a_models_as_in_release_0_3(shell):
    improve = ("improve", "absent.py", "--with", "true", "--cost", "5")
    assert "cannot limit true; use --seconds" in shell(*improve, code=2)
    with ScriptedEndpoint(lambda prompt: "") as endpoint:
        improve = ("improve", "absent.py", "--with", "true {prompt}", "--cost", "5", "--url", endpoint.url)
        assert "limits the models, but cannot limit true" in shell(*improve, "--with", "gpt-4o", code=2)


def test_a_team_is_steered_from_the_terminal(ready):
    inline = ("--pool", "inline")
    with hx.Lab(pool="inline") as lab:
        lab.invite("cy", None)
        improved(lab.attach("fit"), agents=[]).submit(**slope(3.0)).wait(30)
    assert 'lab.invite("zed", None)' in ready("invite", "fit", "zed", *inline, code=2)
    assert "name one of fit" in ready("note", "fit.ipynb", "hello", *inline, code=2)
    assert "cy has joined" in ready("invite", "fit", "cy", *inline)
    ready("note", "fit", "three fits", "--by", "cy", *inline)
    assert "e1 is set aside" in ready("flag", "fit", "e1", "--reason", "a leak", *inline)
    assert "the best is e1" in ready("unflag", "fit", "e1", *inline)
    ready("leave-study", "fit", "--by", "cy", *inline)
    with hx.Lab(pool="inline") as lab:
        assert "- cy: three fits" in lab.attach("fit").studies[-1].proposal.to_markdown()
