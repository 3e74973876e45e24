"""A study runs a planner again: it sees the graph that it saw, and gets the decision that it got."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import pytest
from pydantic import BaseModel

import hexdag_lab as hx
from hexdag_lab.core.base.serial import dumps, loads
from hexdag_lab.core.machine.studies.planners import planners_of

pytestmark = pytest.mark.slow


class Style(BaseModel):
    words: int = 1


def prompt(text: str = "short", readers: int = 2, factor: int = 1, words: int = 1) -> dict[str, Any]:
    return {"text": text, "readers": readers, "factor": factor, "words": words}


def plan(prompt: dict[str, Any]) -> str:
    ctx, factor = hx.context(), prompt["factor"]

    def read(plan: str, style: Style) -> int:
        return len(plan) * factor * style.words

    change = hx.Changeset.on(ctx.dag)
    for number in range(prompt["readers"]):
        reader = hx.NodeSpec(f"read_{number}", read, params={"style": Style(words=prompt["words"])})
        change = change.add_node(reader).add_edge(reader.name, "quality")
    assert ctx.wait_for(ctx.propose(change, "read them")) == "APPLIED"
    return str(prompt["text"])


def quality(plan: str, **notes: int) -> int:
    return sum(notes.values()) + len(hx.context().dag)


def final(plan: str, answer: str = "a default") -> int:
    return len(plan)


@pytest.fixture(scope="module")
def run(pool: str) -> Iterator[hx.Run]:
    nodes = [hx.NodeSpec(fn.__name__, fn) for fn in (prompt, plan, quality)]
    dag = hx.Dag.of(*nodes, hx.NodeSpec("final", final, params={"answer": "withheld"}))
    with hx.Lab(pool=pool, store="memory://", owner="dana", policy=hx.Majority()) as lab:
        lab.add_agent(hx.Agent("reviewer", vote=lambda context: "approve"))
        started = lab.start(dag)
        assert started.wait(60)["quality"] == 2 * 5 + 6
        yield started


@pytest.fixture(scope="module")
def study(run: hx.Run) -> Iterator[Any]:
    opened = run.improve("quality", may_change=["prompt"], best="max", holdout="final")
    opened.opening.wait(60)
    yield opened
    opened.stop()


def tried(study: Any, **params: Any) -> Any:
    experiment = study.submit(params={"prompt": params}, base="baseline")
    experiment.wait(120)
    return experiment


def test_the_same_proposal_returns_as_applied_and_each_node_sees_the_graph_that_it_saw(study: Any) -> None:
    experiment = tried(study, text="much longer")
    assert (experiment.error, experiment.score) == (None, 2 * 11 + 6)


@pytest.mark.parametrize("params", [{"readers": 3}, {"factor": 2}, {"words": 2}], ids=["nodes", "closure", "parameter"])
def test_any_other_proposal_fails_its_experiment_and_points_to_each(study: Any, params: dict[str, int]) -> None:
    error = tried(study, **params).error
    assert "plan proposes a change" in error
    assert "each=" in error


def test_the_graphs_have_no_code_and_nothing_of_the_holdout(run: hx.Run, study: Any) -> None:
    state = run.view.state
    planners = planners_of(state, next(p.opens for p in state.proposals.values() if p.opens))
    assert {name: planner.version for name, planner in planners.nodes.items()} == {"plan": 1, "quality": 2}
    specs = [spec for graph in planners.graphs for spec in graph.nodes.values()]
    assert {(spec.fn, spec.blob, spec.source) for spec in specs} == {(None, None, None)}
    assert [text for text in (b"withheld", b"a default") if text in dumps(planners)] == []
    assert loads(dumps(planners)).past_of("quality").graph.version == 2
