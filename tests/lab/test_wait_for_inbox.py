"""`Run.wait_for_inbox` returns when only a person can move the run, or when that has ended."""

from __future__ import annotations

from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

import hexdag_lab as hx
from hexdag_lab.lab.waiting import POLL_INTERVAL
from tests.lab import gates
from tests.lab.conftest import held, load, report, until

PATIENCE = 30


@hx.tool(approve=lambda amount: amount > 50)
def refund(amount: int) -> str:
    return f"paid {amount}"


@hx.node(each="amounts")
def solve(amount: int) -> str:
    from tests.lab import gates

    if amount == 99:
        gates.pass_through("item")
    return str(refund(amount))


@hx.node
def twice() -> list[str]:
    return [str(refund(60)), str(refund(70))]


@hx.node
def ask() -> Any:
    return hx.context().question("Which region?")


def write(words: int) -> str:
    return f"{words} words"


def amounts_in(inbox: list[Any]) -> list[int]:
    return sorted(proposal.step.arguments["amount"] for proposal in inbox)


def inbox_after(gate: str, run: hx.Run) -> list[Any]:
    """Check that the wait lasts while somebody is at a gate, and return what it gives once that is open."""
    gates.reached(gate)
    with pytest.raises(TimeoutError):
        run.wait_for_inbox(0)
    with ThreadPoolExecutor() as threads:
        waiting = threads.submit(run.wait_for_inbox, PATIENCE)
        gates.open_gate(gate)
        return waiting.result()


def after_gate(gate: str, answer: Callable[[], Any]) -> Callable[..., Any]:
    def respond(*_: Any) -> Any:
        gates.pass_through(gate)
        return answer()

    return respond


def test_it_waits_until_each_item_of_a_map_has_ended_or_asks(lab: hx.Lab) -> None:
    run = lab.start(hx.Dag.of(solve), {"amounts": [60, 10, 99]})
    until(run.inbox)
    assert amounts_in(inbox_after("item", run)) == [60, 99]
    assert run.items("solve").results() == {1: "paid 10"}


def test_after_a_vote_on_one_item_that_item_has_gone_on(lab: hx.Lab) -> None:
    run = lab.start(hx.Dag.of(solve), {"amounts": list(range(60, 70))})
    for left in range(10, 0, -1):
        inbox = run.wait_for_inbox(PATIENCE)
        assert len(inbox) == left
        assert len(run.items("solve").results()) == 10 - left
        inbox[0].vote("dana", "approve")
    assert run.wait_for_inbox(PATIENCE) == []
    assert run.status == "SUCCEEDED"


def test_after_a_vote_it_returns_the_next_call_of_the_same_node(lab: hx.Lab) -> None:
    run = lab.start(hx.Dag.of(twice))
    run.wait_for_inbox(PATIENCE)[0].vote("dana", "reject")
    assert amounts_in(run.wait_for_inbox(PATIENCE)) == [70]


@pytest.mark.parametrize("answer", [lambda: True, lambda: 1 / 0], ids=["votes", "fails"])
def test_it_waits_for_an_agent_that_votes(lab: hx.Lab, dag: hx.Dag, answer: Callable[[], Any]) -> None:
    lab.add_agent(hx.Agent("scout"))
    lab.add_agent(hx.Agent("critic", vote=after_gate("vote", answer)))
    run = lab.start(dag, policy=hx.OwnerDecides())
    run.wait(PATIENCE)
    proposal = run.propose(hx.Changeset.on(run.dag).add_node(report), by="scout")
    assert inbox_after("vote", run) == [proposal]
    proposal.vote("dana", "approve")
    assert run.wait_for_inbox(PATIENCE) == []
    assert run.nodes["report"].state == "SUCCEEDED"


def test_it_prints_nothing_about_a_rejection_that_does_not_decide(
    lab: hx.Lab, slow_dag: hx.Dag, capsys: pytest.CaptureFixture[str]
) -> None:
    lab.add_agent(hx.Agent("scout", role="executor"))
    lab.add_agent(hx.Agent("critic", vote=lambda context: False))
    run = lab.start(slow_dag, policy=hx.HumanApproval())
    proposal = run.propose(hx.Changeset.on(run.dag).add_node(report), by="scout")
    until(lambda: proposal.tally.ballots)
    with pytest.raises(TimeoutError):
        run.wait_for_inbox(2 * POLL_INTERVAL)
    assert capsys.readouterr().err == ""
    with pytest.raises(TimeoutError):
        run.wait(10 * POLL_INTERVAL)
    assert "does not decide" in capsys.readouterr().err


def test_it_does_not_wait_for_an_agent_that_the_lab_cannot_ask(lab: hx.Lab, dag: hx.Dag) -> None:
    lab.add_agent(hx.Agent("outsider"))
    run = lab.start(dag, policy=hx.Unanimous())
    proposal = run.propose(hx.Changeset.on(run.dag).add_node(report))
    assert run.wait_for_inbox(PATIENCE) == [proposal]


def test_it_returns_a_question_once_an_unrelated_node_has_ended(lab: hx.Lab) -> None:
    run = lab.start(hx.Dag.of(ask, load, held))
    until(run.inbox)
    (question,) = inbox_after("held", run)
    assert run.nodes["held"].state == "SUCCEEDED"
    question.answer("dana", "north")
    assert run.wait_for_inbox(PATIENCE) == []
    assert run.result("ask") == "north"


def test_it_waits_for_a_trial(lab: hx.Lab, dag: hx.Dag) -> None:
    lab.add_agent(hx.Agent("scout"))
    run = lab.start(dag)
    run.wait(PATIENCE)
    proposal = run.propose(hx.Changeset.on(run.dag).add_node(held), by="scout")
    proposal.try_out()
    assert inbox_after("held", run) == [proposal]


def test_it_does_not_wait_for_a_wave_that_cannot_begin(lab: hx.Lab, dag: hx.Dag) -> None:
    run = lab.start(hx.Dag.of(twice, *dag.nodes.values()), schedule="waves")
    assert amounts_in(run.wait_for_inbox(PATIENCE)) == [60]


def test_it_does_not_wait_for_a_node_whose_place_is_taken_by_one_that_asks(lab: hx.Lab) -> None:
    nodes = [hx.NodeSpec(name, lambda: refund(60), concurrency=1) for name in ("a", "b")]
    run = lab.start(hx.Dag.of(*nodes))
    assert amounts_in(run.wait_for_inbox(PATIENCE)) == [60]


def test_it_waits_for_a_plan_and_for_its_revision(lab: hx.Lab) -> None:
    def plan(turn: Any, context: Any) -> hx.Changeset:
        gates.pass_through(turn.occasion)
        return context.change().add_node(hx.NodeSpec("write", write, params={"words": len(turn.occasion)}))

    lab.add_agent(hx.Agent("planner", plans=True, reply=plan))
    run = lab.start(goal="Write a report")
    (first,) = inbox_after("plan", run)
    first.vote("dana", "request_changes", "longer")
    (second,) = inbox_after("revision", run)
    assert second.in_reply_to == first.id


def test_a_pause_at_the_budget_counts(lab: hx.Lab) -> None:
    nodes = [hx.NodeSpec(name, write, params={"words": 1}, cost=2) for name in ("a", "b")]
    run = lab.start(hx.Dag.of(*nodes), budget=3)
    (request,) = run.wait_for_inbox(PATIENCE)
    assert (run.status, request.id) == ("PAUSED", f"{run.id}/budget-1")
    request.vote("dana", "reject")
    assert run.wait_for_inbox(PATIENCE) == []
    run.raise_budget(cost=1)
    assert run.wait_for_inbox(PATIENCE) == []
    assert run.status == "SUCCEEDED"


def test_a_run_that_fails_has_an_empty_inbox(lab: hx.Lab) -> None:
    run = lab.start(hx.Dag.of(hx.NodeSpec("broken", lambda: 1 / 0)))
    assert run.wait_for_inbox(PATIENCE) == []
    assert run.status == "FAILED"


def test_a_wait_that_is_too_short_raises_the_builtin_timeout(running: hx.Run) -> None:
    with pytest.raises(TimeoutError, match=f"run {running.id} continues"):
        running.wait_for_inbox(0.05)


@pytest.mark.parametrize("how", ["attach", "open_run"])
def test_it_works_where_another_process_leads(labs: tuple[hx.Lab, hx.Lab], how: str) -> None:
    leader, follower = labs
    run = getattr(follower, how)(leader.start(hx.Dag.of(twice)).id)
    for amount in (60, 70):
        inbox = run.wait_for_inbox(PATIENCE)
        assert amounts_in(inbox) == [amount]
        inbox[0].vote("dana", "approve")
    assert run.wait_for_inbox(PATIENCE) == []
    assert run.result("twice") == ["paid 60", "paid 70"]


def test_a_run_that_is_continued_asks_again_what_it_has_asked(url: str) -> None:
    with hx.Lab(pool="inline", store=url, owner="dana") as lab:
        first = lab.start(hx.Dag.of(twice))
        (asked,) = [proposal.id for proposal in first.wait_for_inbox(PATIENCE)]
    with hx.Lab(pool="inline", store=url, owner="dana") as lab:
        run = lab.attach(first.id)
        (proposal,) = run.wait_for_inbox(PATIENCE)
        assert proposal.id == asked
        proposal.vote("dana", "approve")
        assert amounts_in(run.wait_for_inbox(PATIENCE)) == [70]
