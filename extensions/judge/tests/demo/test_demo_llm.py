"""The demo with a language model: its code runs only in a sandbox, and reaches the run only with a person's yes."""

from __future__ import annotations

import re
from typing import Any

import pytest

import hexdag_lab as hx
from extensions.judge.tests.demo.notebook_demo import FILE, FIXED, INLINE, MODEL_CELL, without_a_sandbox
from hexdag_lab.testing.endpoint import Misbehaviour, ScriptedEndpoint, ToolCall
from hexdag_lab.worker.sandbox.confine import obstacle
from tests.agents import local_model
from tests.agents.conftest import NEEDS_MODELS
from tests.cli.conftest import Shell, shell
from tests.demo.terminals import reader, words
from tests.depth import deep

__all__ = ["shell"]  # the fixture
pytestmark = [NEEDS_MODELS, pytest.mark.process, pytest.mark.slow, pytest.mark.timeout(300)]
confines = pytest.mark.skipif(bool(obstacle()), reason="this machine cannot confine")
FOREST = """from sklearn.ensemble import RandomForestRegressor

predictions = RandomForestRegressor(20, random_state=0).fit(X_train, y_train).predict(X_test)
mean_absolute_error(y_test, predictions)
"""
LEAK = """from importlib.resources import files

original = pd.read_csv(files("hexdag_lab") / "demo/datasets/housing.csv.xz")
predictions = original.loc[y_test.index, "median_house_value"].to_numpy()
mean_absolute_error(y_test, predictions)
"""


@pytest.fixture(autouse=True)
def fixed_at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    """No model takes part in the check and its fix, which `test_demo.py` covers."""
    from extensions.judge.tests.demo.shortened import fix_at_once  # it imports all of the demo

    monkeypatch.setattr("hexdag_lab.judge.cli.demo_story.check_and_fix", fix_at_once)


def one_experiment(cell: str = FOREST) -> ScriptedEndpoint:
    """A model that makes one experiment, and has no other idea."""
    ideas = [ToolCall("experiment", {"cells": {str(MODEL_CELL): cell}, "reason": "my idea"})]

    def script(prompt: str) -> Any:
        return ideas.pop() if ideas else ToolCall("finish_study", {})

    return ScriptedEndpoint(script)


@confines
def test_yes_does_not_approve_a_models_code_and_the_printed_commands_do(shell: Shell) -> None:
    with one_experiment() as endpoint:
        text = shell(*INLINE, "--yes", "--llm", endpoint.url, "--model", "scripted")
    assert "e1 by modeller" in text
    assert "+predictions = RandomForestRegressor(20," in text
    assert (shell.home / FILE).read_text() == FIXED
    commands = [line.split()[1:] for line in text.splitlines() if line.startswith("  hexdag-lab ")]
    for command in commands:
        shell(*command, *(INLINE[2:] if command[0] == "attach" else ()))
    assert "RandomForestRegressor(20," in (shell.home / FILE).read_text()


@deep
@confines
def test_the_reviewers_reject_a_perfect_score_that_is_a_leak(shell: Shell) -> None:
    with one_experiment(LEAK) as endpoint:
        text = words(shell(*INLINE, "--llm", endpoint.url, "--model", "scripted"))
    assert "Verdict: unchecked" in text
    assert re.search("(Statistician 0.9|Auditor 0.7) reject", text)  # either one ends the vote
    assert "Not approved" in text
    assert "You decide" not in text
    assert (shell.home / FILE).read_text() == FIXED


@deep
@confines
def test_a_model_that_refuses_the_key_is_named_and_nothing_changes(shell: Shell) -> None:
    with ScriptedEndpoint(lambda prompt: Misbehaviour(status=401)) as endpoint:
        text = words(shell(*INLINE, "--llm", endpoint.url, "--model", "scripted"))
    assert "modeller has failed: " in text
    assert "nothing is proposed" in text


@deep
def test_without_a_sandbox_the_tuner_works_in_place_of_a_model(shell: Shell, monkeypatch: pytest.MonkeyPatch) -> None:
    without_a_sandbox(monkeypatch)
    monkeypatch.setattr("hexdag_lab.judge.cli.demo_study.EXPERIMENTS", 1)
    monkeypatch.setattr("hexdag_lab.judge.cli.demo_study.default_agents", lambda seed: [hx.Tuner()])
    with one_experiment() as endpoint:
        text = words(shell(*INLINE, "--llm", endpoint.url, "--model", "scripted"))
        assert not endpoint.asked
    assert "scripted is not asked, because its code could not be confined here" in text
    assert "No sandbox, because no Landlock here" in text
    assert "The change is pulled into your file" in text


@confines
@pytest.mark.local_llm
@pytest.mark.timeout(1200)
@pytest.mark.skipif(bool(local_model.missing()), reason=local_model.missing() or "installed")
def test_the_demo_runs_with_a_small_real_model(shell: Shell) -> None:
    with local_model.served() as url:
        shell(*INLINE, "--llm", url, "--model", local_model.MODEL)
    with reader(shell) as lab:
        assert any(event.kind == "AgentCalled" for event in lab.open_run("run-1").events())
