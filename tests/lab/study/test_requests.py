"""Requests for changes and late reviewers, through a lab. Their rules are in tests/core/machine/test_requests.py."""

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.assistants.tools.toolbox import Toolbox
from hexdag_lab.lab.admin.storage_admin import audit
from hexdag_lab.runtime.notices.notices import as_message, notices
from tests.agents.assistants.tools.answers import caller
from tests.lab.study.conftest import DAG, improved, slope

pytestmark = pytest.mark.slow


def obliging(study):
    wanted = [2.0, *(float(request.text) for request in study.requests)]
    return slope(wanted[-1]) if len(study.experiments) < len(wanted) else None


def test_the_owner_answers_with_a_worse_revision_and_goes_back_in_one_step(study, capsys):
    study.submit(**slope(2.5)).wait(30)
    first = study.propose()
    assert "has reopened" in first.vote("dana", "request_changes", "a round number").text
    rounder = study.submit(**slope(2.0)).wait(30)
    assert (study.propose(), first.state, study.open) == (first, "OPEN", False)
    assert 'study.propose("e2") proposes it instead' in capsys.readouterr().out
    second = study.propose(rounder)
    assert (first.state, second.in_reply_to, second.proposer) == ("SUPERSEDED", first.id, "dana")
    third = study.propose("e1")
    third.vote("dana", "approve")
    assert (second.state, third.state, study.run.wait(30)["loss"][0]) == ("SUPERSEDED", "APPLIED", 0.5)


def test_an_assistant_gets_the_request_through_its_tools_while_the_holdout_is_hidden(lab, study):
    claude = caller(Toolbox(lab, "claude"))
    claude("experiment", **slope(2.0))
    first = claude("finish_study")["proposal"]
    lab.vote(first, "dana", "request_changes", "try 3")
    outcome = claude("outcome", proposal=first)
    assert ("call `study`" in outcome["next"], "Holdout final" in outcome["evidence"]) == (True, False)
    assert "has asked for changes" in claude("experiment", **slope(2.5))["review"]
    assert "try 3" in claude("study")["requests"][0]
    assert "review" not in claude("experiment", **slope(3.0))
    assert "the holdout was seen" in claude("finish_study")["evidence"]


@pytest.mark.parametrize("is_attached", [True, False])
def test_a_function_answers_after_a_restart_also_if_nobody_led_at_the_vote(tmp_path, is_attached):
    store, agent = f"sqlite:///{tmp_path}/lab.db", hx.Agent("up", "executor", experiment=obliging)
    with hx.Lab(pool="inline", store=store, owner="dana") as lab:
        run = lab.start(DAG, run_id="fit")
        run.wait(30)
        improved(run, agents=[agent], experiments=1, seconds=100.1).wait(30)
    with hx.Lab(pool="inline", store=store, owner="dana") as lab:
        run = lab.attach("fit") if is_attached else lab.open_run("fit")
        assert run.proposal("fit/s1").vote("dana", "request_changes", "3").waits is not is_attached
        lab.add_agent(agent)
        second = lab.attach("fit").studies[0].wait(30)
        assert (second.in_reply_to, second.by, second.evidence.after) == ("fit/s1", "up", 0)
    assert not audit(store, "fit").findings


def test_a_late_reviewer_is_told_who_proposes_and_can_decide(lab):
    lab.add_agent(hx.HumanAgent("sam"))
    run = lab.start(DAG, run_id="fit", policy="pair")
    run.wait(30)
    study = improved(run)
    study.opening.vote("sam", "approve")
    study.submit(**slope(3.0)).wait(30)
    proposal = study.propose()
    lab.add_agent(hx.HumanAgent("marie"))
    (notice,) = (notice for notice in notices(run.state, 0.0) if notice.body["person"] == "marie")
    assert as_message(notice.body)[1].startswith("dana proposes: change predict")
    proposal.vote("marie", "approve")
    assert proposal.state == "APPLIED"
