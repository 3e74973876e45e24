"""An agent with `holds=` in a real lab: the next node gets what the agent adds."""

from __future__ import annotations

import threading
from functools import partial
from typing import Any

import pytest

import hexdag_lab as hx
from hexdag_lab.views.model.finding import finding_line
from tests.agents.conftest import NEEDS_MODELS, Serve
from tests.runtime.kit import until


def research() -> str:
    return "a long finding. " * 300 + "It is complex."


def deeper(research: str) -> str:
    """Look deeper."""
    return "deep"


def report(research: str, **more: str) -> list[str]:
    return list(more.values())


DAG = hx.Dag.of(hx.NodeSpec("research", research), hx.NodeSpec("report", report))


def adds_deeper(event: Any, context: Any) -> Any:
    if event.kind == "NodeSucceeded" and event.node == "research":
        return context.change().add_node(deeper).add_edge("deeper", "report")
    return None


@pytest.mark.slow
def test_the_next_node_waits_for_the_agent_and_for_the_persons_vote(pool: Any) -> None:
    with hx.Lab(pool=pool, store="memory://", owner="dana", policy=hx.OwnerDecides()) as lab:
        lab.add_agent(hx.Agent("scout", role="executor", on_event=adds_deeper, holds=True))
        run = lab.start(DAG)
        (proposal,) = until(lab.inbox)
        until(lambda: proposal.id in run.why("report"))
        assert finding_line(run.view, "report")["text"] == "waits for the vote on a change that scout has proposed"
        proposal.vote("dana", "approve")
        assert run.wait(60)["report"] == ["deep"]


@pytest.mark.slow
def test_a_new_leader_goes_on_holding(tmp_path: Any) -> None:
    options = {"pool": "inline", "store": f"sqlite:///{tmp_path}/lab.db", "owner": "dana"}
    with hx.Lab(policy=hx.OwnerDecides(), **options) as lab:
        lab.add_agent(hx.Agent("scout", role="executor", on_event=adds_deeper, holds=True))
        lab.start(DAG, run_id="r")
        until(lab.inbox)
    with hx.Lab(**options) as lab:
        run = lab.attach("r")
        assert run.why("report").startswith("held after research by scout")
        lab.inbox()[0].vote("dana", "approve")
        assert run.wait(60)["report"] == ["deep"]


@pytest.mark.parametrize("trouble", ["raises", "hangs"])
def test_the_owner_is_asked_if_an_agent_holds_and_then_dies_and_can_ask_it_again(trouble: str) -> None:
    released, is_mended = threading.Event(), threading.Event()

    def dies(event: Any, context: Any) -> Any:
        if is_mended.is_set():
            return adds_deeper(event, context)
        if event.kind == "NodeSucceeded" and event.node == "research":
            if trouble == "hangs":
                released.wait()
            raise SystemError("it is gone")
        return None

    with hx.Lab(pool="inline", store="memory://") as lab:
        scout = partial(hx.Agent, "scout", on_event=dies, holds="NodeSucceeded:research")
        lab.add_agent(scout(seconds=0.5))
        run = lab.start(DAG)
        try:
            (question,) = run.wait_for_inbox(20)
        finally:
            released.set()
        with pytest.raises(TimeoutError, match=f"scout could not check research.*hexdag-lab answer {question.id}"):
            run.wait(0)
        is_mended.set()
        lab.add_agent(scout(seconds=60))
        (proposal,) = run.wait_for_inbox(20)
        proposal.vote(lab.owner, "approve")
        assert run.wait(20)["report"] == ["deep"]


@NEEDS_MODELS
def test_a_model_reads_the_findings_and_the_report_has_its_deeper_analysis(serve: Serve) -> None:
    steps = [
        {"do": "add deeper", "name": "new1", "after": ["research"]},
        {"do": "add_edge", "up": "new1", "down": "report"},
    ]
    endpoint = serve(lambda prompt: {"reason": "so it is", "steps": steps * (research() in prompt)})
    with hx.Lab(pool="inline", store="memory://", catalog=hx.Catalog(deeper), policy=hx.Majority()) as lab:
        model = {"model": "scripted", "url": endpoint.url, "role": "executor", "votes": False}
        lab.add_agent(
            hx.LLMAgent("scout", proposes={"NodeSucceeded:research"}, reads={"research"}, holds=True, **model)
        )
        lab.add_agent(hx.Agent("critic", vote=lambda context: "approve"))
        run = lab.start(DAG)
        assert run.wait(120)["report"] == ["deep"]
        assert [event.node for event in run.events() if event.kind == "HoldBegan"] == ["research"]


@pytest.mark.parametrize(
    ("options", "sentence"),
    [
        ({"holds": True}, "holds needs on_event"),
        ({"holds": {"research"}, "on_event": print}, "events about nodes such as .* not 'research'"),
        ({"holds": "RunFinished", "on_event": print}, "events about nodes"),
        ({"holds": 1, "on_event": print}, "holds must be True"),
    ],
)
def test_a_hold_that_could_never_begin_is_refused(options: dict[str, Any], sentence: str) -> None:
    with pytest.raises(ValueError, match=sentence):
        hx.Agent("scout", **options)


@NEEDS_MODELS
@pytest.mark.parametrize("proposes", [(), {"RunFinished"}])
def test_so_is_that_of_a_model(proposes: Any) -> None:
    with pytest.raises(hx.SchemaError, match="holds needs an event about a node"):
        hx.LLMAgent("scout", model="scripted", url="http://127.0.0.1:9/v1", proposes=proposes, holds=True)
