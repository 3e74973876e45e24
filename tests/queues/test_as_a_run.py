"""A queue has what a run has: agents, earned trust, notices, HTTP and the tools of an assistant."""

from __future__ import annotations

from contextlib import closing

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.assistants.tools.toolbox import Toolbox
from hexdag_lab.core.machine.explain.dry_runs import repeat_notices
from hexdag_lab.lab.admin.storage_admin import audit
from hexdag_lab.testing.endpoint import ScriptedEndpoint
from tests.agents.conftest import NEEDS_MODELS
from tests.queues.walking import ME, PATIENCE, lines, open_desk, refund, reply, settle, solve, states
from tests.runtime.hook_server import hooks
from tests.runtime.kit import until
from tests.views.api_client import Door


@pytest.fixture
def book(tmp_path):
    return str(tmp_path / "book")


@pytest.fixture
def lab_options(tmp_path):
    return {"store": tmp_path / "lab.db", "owner": ME}


@hx.node(each="solve")
def survey(outcome: str) -> str:
    raise ValueError("the form is gone")


@hx.node(each="tickets")
def ask_first(amount: int, book: str) -> str:
    return refund(book, hx.context().question("To whom?"), amount)


def test_agents_fix_a_failed_case_by_a_vote(lab, book):
    def watch(event, context):
        if event.kind == "CaseEnded" and event.state == "failed":
            return context.change().remove_node(event.stage).because(context.run.cases[event.key].error)
        return None

    lab.add_agent(hx.Agent("watcher", role="orchestrator", on_event=watch))
    lab.add_agent(hx.Agent("critic", vote=lambda context: "form is gone" in context.proposal.reason))
    desk = open_desk(lab, book, solve, survey, policy=hx.Majority())
    desk.add({"A": 1})
    desk.feed.wait(lambda state: state.version == 2, PATIENCE)
    desk.retry()
    desk.wait(PATIENCE)
    assert (desk.versions[1].by, states(desk), lines(book, "refund")) == ("watcher", {"A": "done"}, ["refund A 1"])
    assert audit(lab.address, "desk").findings == ()


@NEEDS_MODELS
@pytest.mark.slow
def test_a_model_proposes_one_fix_for_many_failed_cases(lab, book):
    fix = {"reason": "it is gone", "steps": [{"do": "remove_node", "name": "survey"}]}
    with ScriptedEndpoint(fix) as model:
        options = {"role": "orchestrator", "proposes": {"NodeFailed:survey"}, "votes": False}
        lab.add_agent(hx.LLMAgent("medic", model="scripted", url=model.url, **options))
        desk = open_desk(lab, book, solve, survey)
        desk.add(dict.fromkeys("ABCDE", 1))
        settle(desk)
        desk.feed.wait(lambda state: state.hooks.get("medic", 0) >= state.hookable, PATIENCE)
        (question,) = model.asked
    assert "the form is gone" in question.prompt
    assert [list(proposal.changeset.removed) for proposal in desk.inbox()] == [["survey"]]


def test_an_agent_that_would_hold_a_stage_is_named(lab, book):
    open_desk(lab, book)
    lab.add_agent(hx.Agent("other", on_event=lambda event, context: None, holds={"NodeSucceeded:fit"}))
    with pytest.warns(UserWarning, match="of scout do not apply to solve in the queue desk"):
        lab.add_agent(hx.Agent("scout", on_event=lambda event, context: None, holds={"NodeSucceeded:solve"}))
    with pytest.warns(UserWarning, match="of scout do not apply to solve in the queue later"):
        open_desk(lab, book, name="later")


def test_a_reviewer_earns_trust_and_loses_it_over_a_done_case(lab, book):
    lab.add_agent(hx.Agent("reviewer", vote=lambda context: context.proposal.step.arguments["amount"] < 900))
    desk = open_desk(lab, book, tool_policy=hx.EarnedTrust(risk=0.7, spot_checks=0))
    desk.add(dict.fromkeys("ABC", 500))
    for call in desk.wait_for_inbox(PATIENCE):
        call.vote(ME, "approve")
    until(lambda: any(credit.is_trusted for credit in lab.tool_trust()))

    desk.add({"trusted": 500})
    desk.wait(PATIENCE)
    desk.proposal("desk/t4").judge(False)
    desk.add({"doubted": 500})
    assert [call.step.item for call in desk.wait_for_inbox(PATIENCE)] == ["doubted"]
    assert len(lines(book, "refund")) == 4


def test_an_agent_answers_the_questions_of_cases(lab, book):
    @hx.node(each="tickets")
    def pay(amount, book):
        return refund(book, hx.context().question("To whom?", to="clerk"), amount)

    lab.add_agent(hx.Agent("clerk", answer=lambda question: f"owner-of-{question.item}"))
    desk = open_desk(lab, book, pay)
    desk.add({"A": 1, "B": 2})
    desk.wait(PATIENCE)
    assert sorted(lines(book)) == ["refund owner-of-A 1", "refund owner-of-B 2"]


@pytest.mark.slow
@pytest.mark.process
def test_a_program_is_told_of_a_case_and_decides_it_over_http(lab, book, tmp_path, monkeypatch):
    monkeypatch.setenv("HOOK_SECRET", "a-made-up-secret-of-this-test-hook")
    desk = open_desk(lab, book, ask_first)
    with hooks() as server, closing(Door(tmp_path, ME)) as door, door.client(ME) as http:
        lab.notify(hx.Webhook(server.url, "HOOK_SECRET"))
        desk.add({"A": 500})
        (question,) = until(lambda: http.get("/api/state").json()["questions"])
        until(lambda: question["id"] in str(server.told))
        http.post("/api/answer", json={"question": question["id"], "value": "Ann"}).raise_for_status()
        (card,) = until(lambda: http.get("/api/state").json()["inbox"])
        until(lambda: card["id"] in str(server.told))
        http.post("/api/vote", json={"proposal": card["id"], "choice": "approve"}).raise_for_status()
        desk.wait(PATIENCE)
    assert (question["item"], card["step"]["item"], lines(book)) == ("A", "A", ["refund Ann 500"])


def test_an_assistant_retries_cases_if_it_may_steer(lab, book):
    lab.add_agent(hx.Agent("guest", role="executor"))
    lab.add_agent(hx.Agent("boss", role="orchestrator"))
    desk = open_desk(lab, book, solve, survey)
    desk.add({"A": 1})
    settle(desk)
    assert not Toolbox(lab, "guest").retry("try again")["accepted"]
    assert "1 failed case" in Toolbox(lab, "boss").retry("try again")["text"]
    assert "result: not available for a stage" in Toolbox(lab, "guest").node("solve", ["result"])["text"]


def test_a_change_of_a_stage_that_has_acted_warns_of_no_repeat(lab, book):
    desk = open_desk(lab, book, solve, reply)
    desk.add({"A": 1, "asks": 500})
    desk.wait_for_inbox(PATIENCE)
    proposal = desk.set_params("reply", {"greeting": "dear"})
    assert proposal.effect.verbs() == {}
    proposal.vote(ME, "approve")
    assert proposal.wait(PATIENCE) == "APPLIED"
    assert not list(repeat_notices(desk.state, desk.events()))


def test_completion_hides_what_a_queue_always_refuses(lab, book):
    desk = open_desk(lab, book)
    calls = {
        "follow": desk.follow,
        "fork": desk.fork,
        "improve": lambda: desk.improve("solve", may_change=["solve"]),
        "try_out": lambda: desk.try_out(solve),
        "compare": lambda: desk.compare(1, 1),
        "steer": lambda: desk.steer("solve", "Be brief"),
        "remove_notes": lambda: desk.remove_notes("solve"),
    }
    run = lab.start(hx.Dag.of(hx.NodeSpec("one", lambda: 1)))
    assert {name for name in set(dir(run)) - set(dir(desk)) if not name.startswith("_")} == set(calls)
    for name, call in calls.items():
        with pytest.raises(hx.Refused, match=f"{name} is not available"):
            call()
