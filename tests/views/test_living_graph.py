"""What screens say of a graph that its own nodes change, and how much work the first page of a large one is."""

from __future__ import annotations

import sys
from collections.abc import Callable
from typing import Any

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.prompts.context import proposal_text
from hexdag_lab.views.model import run_panel
from hexdag_lab.views.model.boxes.pictures import run_picture
from hexdag_lab.views.model.decision import decision
from hexdag_lab.views.render.svg import run_svg
from tests.runtime.kit import until


def step(number: int = 0) -> int:
    return number


def crosscheck() -> None:
    context = hx.context()
    context.propose(context.dag.add_node(hx.NodeSpec("dig", step).after("crosscheck")), reason="sources differ")


@pytest.fixture
def lab_agents() -> list[hx.Agent]:
    return [hx.Agent("scout", role="executor", caps=hx.Caps(nodes=10_000))]


@pytest.mark.parametrize(("agent", "byline"), [(None, "crosscheck"), ("scout", "scout (node crosscheck)")])
def test_a_nodes_proposal_names_that_node_before_and_after_the_vote(lab: hx.Lab, agent: str, byline: str) -> None:
    run = lab.start(hx.Dag.of(hx.NodeSpec("crosscheck", crosscheck, agent=agent)))
    until(lab.inbox)
    (proposal,) = run.proposals.values()
    state = run.feed.state
    prompt = proposal_text(state.proposals[proposal.id], state)
    assert f" by {byline}," in prompt
    assert decision(state, state.proposals[proposal.id], state.at)["by"] == byline

    proposal.vote("dana", "approve")
    run.wait(20)
    history = run_panel.history(run.feed.state, run.events(), {}, "")
    assert (history["versions"][0]["by"], history["versions"][0]["votes"]) == (byline, "dana approve")
    assert "executor" not in f"{prompt} {proposal!r} {history} {run.story('dig')}"


def test_the_picture_of_a_run_labels_its_waves(lab: hx.Lab) -> None:
    run = lab.start(hx.Dag.of(hx.NodeSpec("first", step), hx.NodeSpec("second", step).after("first")))
    picture = run_svg(run.feed.state)
    assert [f">Wave {number}<" in picture for number in (1, 2, 3)] == [True, True, False]


def calls_in(work: Callable[[], object]) -> int:
    """Count the calls that some work makes, and the steps of its generators."""
    calls = 0

    def count(frame: Any, event: str, arg: Any) -> None:
        nonlocal calls
        calls += event == "call"

    sys.setprofile(count)
    try:
        work()
    finally:
        sys.setprofile(None)
    return calls


def sweep(prefix: str, nodes: int) -> list[hx.NodeSpec]:
    return [hx.NodeSpec(f"{prefix}{number}", step, params={"number": number}).after("root") for number in range(nodes)]


def calls_for_a_page(lab: hx.Lab, nodes: int, proposed: int) -> int:
    run = lab.start(hx.Dag.of(hx.NodeSpec("root", step), *sweep("old", nodes)))
    run.wait(60)
    change = hx.Changeset.on(run.dag)
    for spec in sweep("new", proposed):
        change = change.add_node(spec)
    proposal = run.propose(change, by="scout")
    state = run.feed.state._replace(defined_in=__file__)
    assert proposal.state == "OPEN"
    return calls_in(lambda: (decision(state, state.proposals[proposal.id], state.at), run_picture(state)))


@pytest.mark.slow
def test_the_page_of_a_large_run_with_an_open_proposal_takes_few_steps_for_each_node(lab: hx.Lab) -> None:
    assert calls_for_a_page(lab, nodes=1000, proposed=1) < 200 * 1000, "a merge into her file takes 5,000 for each"


@pytest.mark.slow
def test_the_work_for_a_page_grows_no_faster_than_the_proposal(lab: hx.Lab) -> None:
    small, large = (calls_for_a_page(lab, nodes=1, proposed=proposed) for proposed in (200, 800))
    assert large < 4.5 * small
