"""A revert that comes after other changes says what is stale, and a fork says what it leaves behind."""

from __future__ import annotations

import warnings
from collections.abc import Callable
from typing import Any

import pytest

import hexdag_lab as hx
from tests.lab.conftest import until


def alert(level: int = 1) -> int:
    return level


def report(alert: int, style: str = "short", **findings: str) -> list[Any]:
    return [alert, style, *sorted(findings)]


def feed(run: hx.Run, name: str) -> None:
    change = hx.Changeset.on(run.dag).add_node(hx.NodeSpec(name, lambda: "seen")).add_edge(name, "report")
    run.propose(change.replace_node("report", run.dag.nodes["report"], finished="rerun"))


def settle(run: hx.Run) -> None:
    until(lambda: all(node.state == "SUCCEEDED" for node in run.nodes.values()))


MEANWHILE: dict[str, tuple[Callable[[hx.Run], object], list[str]]] = {
    "a further input": (lambda run: feed(run, "traces"), ["report"]),
    "another upstream result": (lambda run: run.set_params("alert", {"level": 2}), ["report"]),
    "a result set by hand": (lambda run: run.set_result("alert", 7), ["report"]),
    "other parameters": (lambda run: run.set_params("report", {"style": "long"}), ["report"]),
    "an unrelated node": (lambda run: run.propose(run.dag.add_node(hx.NodeSpec("other", lambda alert: 0))), []),
    "nothing": (lambda run: None, []),
}


@pytest.mark.parametrize("meanwhile", MEANWHILE)
def test_a_restored_result_is_stale_if_its_node_now_has_other_inputs(lab: hx.Lab, meanwhile: str) -> None:
    lab.add_agent(hx.HumanAgent("marie"))
    run = lab.start(hx.Dag.of(alert, report))
    run.wait(30)
    feed(run, "logs")
    run.wait(30)
    revert = run.revert(to=1, by="marie")
    change, stale = MEANWHILE[meanwhile]
    change(run)
    settle(run)
    while revert.state == "OPEN":
        revert.vote("dana", "approve")
    assert (revert.state, list(run.stale)) == ("APPLIED", stale)
    assert run.at(run.seq).state.nodes["report"].stale == run.state.nodes["report"].stale


def watch(event: Any, context: Any) -> hx.Changeset | None:
    if event.kind != "NodeSucceeded" or event.node != "alert":
        return None
    change = context.change().add_node(hx.NodeSpec("logs", lambda: "seen")).add_edge("logs", "report")
    return change.because("the alert is unclear", title="Read the logs")


def test_a_fork_names_the_holds_and_proposals_that_it_leaves_behind(lab: hx.Lab) -> None:
    lab.add_agent(hx.Agent("scout", role="executor", on_event=watch, holds=True))
    run = lab.start(hx.Dag.of(alert, report))
    [proposal] = run.wait_for_inbox(30)
    assert proposal.title == "Read the logs"
    with pytest.warns(UserWarning, match=f"proposal {proposal.id} by scout, and the hold of scout below alert"):
        run.fork()

    proposal.vote("dana", "approve")
    run.wait(30)
    with warnings.catch_warnings():
        warnings.simplefilter("error")
        assert run.fork().wait(30)["report"] == [1, "short", "logs"]


@hx.tool(approve=True)
def refund(amount: int) -> str:
    return "paid"


def test_in_a_fork_and_in_its_fork_a_call_that_a_person_has_rejected_goes_to_a_person(lab: hx.Lab) -> None:
    def solve(limit: int) -> str:
        return str(hx.tool(refund.__wrapped__, approve=lambda amount: amount > limit)(900))

    run = lab.start(hx.Dag.of(solve), inputs={"limit": 50})
    [call] = run.wait_for_inbox(30)
    call.vote("dana", "reject", "fraud")
    run.wait(30)
    fork = run.fork().fork(inputs={"limit": 1000})
    [call] = fork.wait_for_inbox(30)
    shown = fork.state.proposals[call.id].call
    assert (shown.earlier_no, bool(shown.needs_person)) == (f"dana said no: fraud (in run {run.id})", True)
    call.vote("dana", "approve")
    assert fork.wait(30)["solve"] == "paid"
    assert not fork.fork().state.steps.inherited_noes
