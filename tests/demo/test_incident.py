"""The default demo's story, held against its run and against what the model's server has seen."""

import json
import re
import signal

import pytest

import hexdag_lab as hx
from hexdag_lab.demo import outage, revenue
from hexdag_lab.testing.endpoint import ScriptedEndpoint
from hexdag_lab.worker.sandbox.confine import obstacle
from tests.cli.conftest import shell
from tests.demo.terminals import read_on, reader, words

__all__ = ["shell"]  # the fixture
INLINE = ("demo", "--pool", "inline")
FIRST_QUESTION = "Roll back, as the sre proposes? [y/n]"
SECOND_QUESTION = "Add an index, as the dba proposes? [y/n]"
pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]


@pytest.mark.dask
def test_the_team_meets_its_goal_and_pays_for_nothing_twice_although_a_worker_dies(shell, monkeypatch):
    with ScriptedEndpoint(outage.answer) as server:
        monkeypatch.setattr("hexdag_lab.cli.demo_incident.ScriptedEndpoint", lambda script: server)
        text = words(shell("demo"))
    requests = [json.dumps(request.body) for request in server.asked]
    assert len(requests) == len(set(requests)) == 8
    assert "has killed the worker of database_diagnose" in text
    assert "replayed 1 answer" in text
    assert re.search(r"To see all this in the dashboard: \S*hexdag-lab serve$", text)
    with reader(shell) as lab:
        run = lab.open_run("run-1")
        states = {proposal.title: proposal.state for proposal in run.proposals.values()}
        assert states.pop("Add an index") == "CONFLICTED"
        assert set(states.values()) == {hx.ProposalState.APPLIED}
        assert (run.status, run.goal_check.met) == ("SUCCEEDED", True)
        assert (run.result("remedy"), run.result("plan_b")) == ("roll back", "add an index")


def test_a_person_with_the_name_of_an_agent_still_decides(shell):
    text = words(shell(*INLINE, "--owner", "dba"))
    assert text.count("approves for you") == 1
    assert "The goal is met in v8" in text


def test_with_threads_nothing_is_killed_and_a_second_demo_tells_the_same_story(shell):
    for arguments in ((), ("--run-id", "show", "--owner", "dana", "--yes")):
        text = words(shell(*INLINE, *arguments))
        assert "leaves this part out" in text
        assert text.count("approves for you") == 1
        assert "The goal is met in v8" in text
    with reader(shell) as lab:
        assert len(lab.open_run("show").results()) > 9


@pytest.mark.process
@pytest.mark.parametrize(("answer", "remedy"), [("y", "We add an index."), ("n", "We wait and see.")])
def test_after_a_no_the_user_is_asked_about_the_rival(shell, answer, remedy):
    shell.environment["COLUMNS"] = "80"
    demo = shell.on_terminal(*INLINE, "--no-serve", lines=25)
    assert "1.1 of 2.9 say yes" in read_on(demo, FIRST_QUESTION)[-1]  # on the page that asks
    demo.type("n\n")
    read_on(demo, SECOND_QUESTION)
    demo.type(f"{answer}\n")
    assert remedy in words("".join(read_on(demo, "More demos")))
    assert demo.end() == 0


@pytest.mark.process
def test_ctrl_c_leaves_nothing_to_decide(shell):
    demo = shell.on_terminal(*INLINE, "--no-serve", lines=25)
    read_on(demo, FIRST_QUESTION)
    demo.child.send_signal(signal.SIGINT)
    assert demo.end() == 130
    assert "Traceback" not in demo.shown
    assert "no open proposals" in shell("inbox")


@pytest.mark.process
@pytest.mark.skipif(bool(obstacle()), reason="this machine has no sandbox")
def test_a_check_sends_an_answer_back_and_new_data_and_a_decision_need_no_model(shell, monkeypatch):
    server = revenue.start_server()
    monkeypatch.setattr(revenue, "start_server", lambda: server)
    text = words(shell(*INLINE, "--owner", "reviewer"))
    assert "both models are scripted" in text
    assert 'off by 500. reviewer sends it back: "Order 2 has two refunds' in text
    assert "Answer 2 returns 850 in place of 1,350: def revenue(" in text
    assert "+ refunds =" in text
    assert text.count("off by 0. reviewer approves") == 2
    assert f"March: revenue 850, customers 3, after {len(server.asked)} model calls." in text
    assert "April: revenue 910, customers 2, after 0 model calls." in text
    assert "revenue moves from 850 to 550. customers moves from 3 to 2. That took 0 model calls." in text
    with reader(shell) as lab:
        march = lab.open_run("march-1")
        answers = [answer for proposal in march.proposals.values() if (answer := proposal.proposed_answer)]
        assert sorted(answer.review.approvers for answer in answers) == [(), ("reviewer",), ("reviewer",)]
        assert all(f"{answer.result:,}" in answer.words for answer in answers)
        assert (march.result("revenue"), march.result("customers")) == (550, 2)
        april = revenue.APRIL["orders"]["amount"].sum() - revenue.APRIL["refunds"]["refund"].sum()
        assert lab.open_run("april-1").result("revenue") == april


@pytest.mark.parametrize(
    ("obstacle_text", "reason"),
    [
        ("this is Darwin; pass sandbox=False", "this is Darwin."),
        ("", "an agent with a language model needs the extra llm"),
    ],
)
def test_without_a_sandbox_or_the_extra_the_demo_leaves_the_answer_out_and_says_why(
    shell, monkeypatch, obstacle_text, reason
):
    monkeypatch.setattr("hexdag_lab.cli.demo_answer.obstacle", lambda: obstacle_text)
    monkeypatch.setattr("hexdag_lab.agents.models.config.find_spec", lambda package: None)
    text = words(shell(*INLINE))
    assert f"checks it The demo leaves this part out, because {reason}" in text
    assert "More demos" in text
    with reader(shell) as lab:
        assert [run.id for run in lab.runs()] == ["run-1"]
