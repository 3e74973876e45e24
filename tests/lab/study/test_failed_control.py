"""Paid agents stop when the unchanged code fails. The user's own go on."""

import os
import sys

import pytest

import hexdag_lab as hx
from tests.lab.study.conftest import DAG, improved, slope


def needs_a_variable(features, slope: float = 1.0):
    return [float(os.environ["DEGREE"]) * slope * value for value in features]


@pytest.mark.slow
def test_a_failed_control_starts_no_assistant_and_ends_the_wait(monkeypatch, tmp_path):
    monkeypatch.setenv("DEGREE", "1")
    log = tmp_path / "starts"
    assistant = hx.CommandAgent("mine", [sys.executable, "-c", f"open({str(log)!r}, 'w')"])
    asked_late = []

    def experiment(study):
        asked_late.append(study.state.control_failed)
        return slope(len(asked_late) + 1.0)

    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        run = lab.start(DAG.replace_node("predict", hx.NodeSpec("predict", needs_a_variable)))
        run.wait(30)
        study = improved(
            run, agents=[assistant, hx.Agent("bot", role="executor", capabilities={"llm"}, experiment=experiment)]
        )
        assert study.wait(60) is None
        assert study.state.control_failed
    assert not log.exists()
    assert sum(asked_late) <= 1  # one call may have begun just before


@pytest.mark.slow
def test_an_agent_of_the_users_is_still_asked_and_scored(monkeypatch):
    monkeypatch.setenv("DEGREE", "1")

    def experiment(study):
        study.control.wait(60)
        code = f"def predict(features):\n    return [{len(study.state.experiments)} * value for value in features]"
        return study.submit(code={"predict": code})

    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        run = lab.start(DAG.replace_node("predict", hx.NodeSpec("predict", needs_a_variable)))
        run.wait(30)
        study = improved(run, agents=[hx.Agent("bot", role="executor", experiment=experiment)], experiments=2)
        study.wait(60)
        assert study.state.control_failed
        assert [record.score is not None for record in study.state.in_order()] == [True, True]
