"""The answers are model-written: each by a model that saw only its request. `goals.py` says how to get new ones."""

from pathlib import Path
from runpy import run_path

import pytest

import hexdag_lab as hx
from tests.agents.conftest import NEEDS_MODELS

from .goals import GOALS, play, saved_answers

ANSWERS = Path(__file__).with_name("model_written")


@NEEDS_MODELS
@pytest.mark.slow
@pytest.mark.parametrize("name", GOALS)
def test_a_model_written_plan_meets_its_goal_and_runs_as_a_module_without_the_planner(name, tmp_path):
    played = play(GOALS[name], saved_answers(ANSWERS, name))
    assert played.is_met
    assert played.unanswered is None
    assert played.corrections <= 1

    assert "dag = hx.Dag.of(" in played.code
    (tmp_path / "planned.py").write_text(played.code, "utf-8")
    module = run_path(str(tmp_path / "planned.py"))
    with hx.Lab(pool="inline", store="memory://") as lab:
        assert GOALS[name].result in lab.start(module["dag"], module.get("inputs")).wait(30).values()
