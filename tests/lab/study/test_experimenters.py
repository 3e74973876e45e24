"""`hx.Agent(experiment=fn)`."""

import pytest

import hexdag_lab as hx
from tests.lab.study.conftest import improved, slope


def trying(*values):
    ideas = [slope(value) | {"reason": f"slope {value}"} for value in values]
    return lambda study: ideas.pop(0) if ideas else None


@pytest.mark.slow
def test_several_agents_share_a_study_each_under_its_own_name(lab, run):
    lab.add_agent(hx.Agent("up", experiment=trying(2.0, 3.0)))
    study = improved(run, agents=["up", hx.Agent("down", experiment=trying(0.5, 0.0))], experiments=4)
    p = study.wait(30)
    assert sorted((e.by, e.reason) for e in study.experiments) == [
        ("down", "slope 0.0"),
        ("down", "slope 0.5"),
        ("up", "slope 2.0"),
        ("up", "slope 3.0"),
    ]
    assert (p.by, p.evidence.after) == ("up", 0)


@pytest.mark.slow
def test_an_agent_without_an_idea_is_asked_again_when_an_experiment_ends(lab, run):
    def climb(study):
        if any(e.state == "RUNNING" for e in study.experiments) or study.best.score == 0:
            return None
        return slope(len(study.experiments) + 2.0)

    lab.add_agent(hx.Agent("climber", experiment=climb))
    study = improved(run)
    assert study.wait(30).evidence.tried == 2
    assert study.status == "ended: its agents have no more ideas"


@pytest.mark.slow
def test_an_agent_that_keeps_failing_is_left_out_with_its_error(lab, run):
    calls = []

    def broken(study):
        calls.append(1)
        return {"code": {"loss": "def loss():\n    return 0"}}

    lab.add_agent(hx.Agent("broken", experiment=broken))
    lab.add_agent(hx.Agent("sound", experiment=trying(3.0)))
    study = improved(run)
    assert study.wait(30).by == "sound"
    assert "may not change loss" in study.errors["broken"]
    assert len(calls) == 5


@pytest.mark.slow
def test_an_agent_that_is_added_later_joins_the_study_that_names_it(lab, run):
    study = improved(run, agents=["late"], experiments=1)
    lab.add_agent(hx.Agent("late", experiment=trying(3.0)))
    assert study.wait(30).by == "late"
