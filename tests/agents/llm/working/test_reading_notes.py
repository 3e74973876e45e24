"""An `LLMAgent` looks at its notes before each call and after its answer."""

import os

import pytest

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ToolCall
from tests.agents.conftest import NEEDS_MODELS
from tests.agents.llm.working.tool_users import Offer, buyer, researcher, searching, shop, started
from tests.runtime.kit import executions, open_gate, pass_gate, until

pytestmark = NEEDS_MODELS


@pytest.fixture
def lab_options(pool):
    return {"pool": pool}


def with_euros(prompt):
    answer = buyer(prompt)
    return "It costs 8,000 euros." if isinstance(answer, str) and "in euros" in prompt else answer


def held_at(word, gate, script):
    """A script that answers a prompt with this word only when the gate is open."""

    def held(prompt):
        if word in prompt:
            pass_gate(gate)
        return script(prompt)

    return held


def noted(endpoint):
    return [request.prompt.count("in euros") for request in endpoint.asked]


@pytest.mark.parametrize(
    ("word", "asked", "expected"),
    [("found", 2, [0, 0, 1, 1]), ("shipped", 4, [0, 0, 0, 0, 1])],
    ids=["before its next call", "after its answer"],
)
def test_an_agent_at_work_goes_on_and_reads_a_note(lab, serve, tmp_path, word, asked, expected):
    endpoint = serve(held_at(word, tmp_path / "gate", with_euros))
    run = started(lab, researcher(endpoint, shop(tmp_path)))
    until(lambda: len(endpoint.asked) == asked)
    run.steer("order", "in euros")
    open_gate(tmp_path / "gate")
    assert run.wait(60)["order"] == "It costs 8,000 euros."
    assert (noted(endpoint), run.state.nodes["order"].started) == (expected, 1)
    assert "in euros" not in endpoint.asked[-1].prompt.rpartition("</untrusted>")[0].rpartition("<untrusted")[2]
    assert f"read at step {2 * asked + (word == 'found')}" in str(run.story("order"))


def test_a_finished_agent_pays_one_call_for_each_note_also_beyond_its_calls(lab, serve, tmp_path):
    endpoint = serve(with_euros)
    run = started(lab, researcher(endpoint, shop(tmp_path), calls=4))
    run.wait(60)
    for text in ("in euros", "be brief"):
        run.steer("order", text)
        assert run.wait(60)["order"] == "It costs 8,000 euros."
    assert noted(endpoint) == [0, 0, 0, 0, 1, 1]
    assert executions(tmp_path / "witness") == {"search": 1, "order": 1}


@pytest.mark.slow
def test_a_late_note_makes_no_more_events_than_an_early_one(lab, serve, tmp_path):
    endpoint = serve(with_euros)
    run = started(lab, researcher(endpoint, shop(tmp_path)))
    run.wait(60)
    events = []
    for number in range(9):
        before = run.state.seq
        run.steer("order", f"in euros, {number}")
        assert run.wait(60)["order"] == "It costs 8,000 euros."
        events.append(run.state.seq - before)
    assert events[-1] <= events[4] + 2  # the end of a call may share a report with the next look, or not
    assert (noted(endpoint)[-1], len(endpoint.asked), run.state.nodes["order"].calls.calls) == (9, 13, 13)
    assert executions(tmp_path / "witness") == {"search": 1, "order": 1}


def test_a_note_ends_a_loop_that_has_used_up_its_calls(lab, serve, tmp_path):
    endpoint = serve(lambda prompt: "Nothing." if "Stop" in prompt else searching(prompt))
    run = started(lab, researcher(endpoint, shop(tmp_path), calls=3))
    with pytest.raises(hx.RunFailed):
        run.wait(60)
    run.steer("order", "Stop")
    assert (run.wait(60)["order"], len(endpoint.asked)) == ("Nothing.", 4)


def test_a_note_replaces_a_call_that_waits_for_approval(lab, serve, tmp_path):
    def script(prompt):
        answer = buyer(prompt)
        return ToolCall("order", {"count": 5}) if answer == buyer("found") and "five" in prompt else answer

    endpoint = serve(script)
    search, order, track = shop(tmp_path)
    run = started(lab, researcher(endpoint, [search, hx.tool(order.__wrapped__, approve=True), track]))
    (old,) = run.wait_for_inbox(60)
    run.steer("order", "Order five")
    (new,) = until(lambda: [each for each in lab.inbox() if each.id != old.id])
    assert (new.step.arguments, len(lab.inbox())) == ({"count": 5}, 1)
    new.vote("dana", "approve")
    run.wait(60)
    assert (len(endpoint.asked), executions(tmp_path / "witness")) == (5, {"search": 1, "order": 1})


def test_a_typed_answer_is_corrected_and_a_recording_rehearses_that(serve, tmp_path):
    @hx.node(agent="researcher")
    def offer() -> Offer:
        """Find an offer."""

    endpoint = serve(lambda prompt: {"price": 8000 if "in euros" in prompt else 9000})
    for option in ("record", "rehearse"):
        with hx.Lab(pool="inline", store="memory://") as lab:
            agent = researcher(endpoint, shop(tmp_path), **{option: tmp_path / "tape.jsonl"})
            run = started(lab, agent, hx.Dag.of(offer))
            assert run.wait(60)["offer"].price == 9000
            run.steer("offer", "in euros")
            assert run.wait(60)["offer"].price == 8000
    assert noted(endpoint) == [0, 1]


@pytest.mark.slow
@pytest.mark.dask
def test_a_note_survives_a_killed_worker_and_nothing_is_paid_twice(serve, tmp_path):
    endpoint = serve(held_at("found", tmp_path / "gate", with_euros))
    with hx.Lab(store=f"sqlite:///{tmp_path}/lab.db", workers=1) as lab:
        run = started(lab, researcher(endpoint, shop(tmp_path, crash=lambda: os._exit(9))))
        until(lambda: len(endpoint.asked) == 2)
        run.steer("order", "in euros")
        open_gate(tmp_path / "gate")
        assert run.wait(200)["order"] == "It costs 8,000 euros."
        assert "read at step 5" in str(run.story("order"))
    assert (tmp_path / "crashed").exists()
    assert (noted(endpoint), executions(tmp_path / "witness")) == ([0, 0, 1, 1], {"search": 1, "order": 1})


@hx.node(agent="writer")
def report(topic) -> str:
    """Write a report."""


def writer(endpoint):
    return hx.LLMAgent("writer", model="scripted", url=endpoint.url, votes=False)


def test_an_agent_without_tools_pays_one_call_for_each_note(lab, serve, tmp_path):
    endpoint = serve(held_at("report", tmp_path / "gate", lambda prompt: f"{prompt.count('in euros')} notes"))
    run = started(lab, writer(endpoint), hx.Dag.of(report), inputs={"topic": "pumps"})
    until(lambda: endpoint.asked)
    run.steer("report", "in euros")
    open_gate(tmp_path / "gate")
    assert (run.wait(60)["report"], run.state.nodes["report"].started) == ("1 notes", 1)
    for count in (2, 3):
        run.steer("report", "in euros")
        assert run.wait(60)["report"] == f"{count} notes"
    assert noted(endpoint) == [0, 1, 2, 3]


def test_each_item_of_an_agents_map_gets_a_note(lab, serve):
    endpoint = serve(lambda prompt: "euros" if "in euros" in prompt else "dollars")
    spec = hx.Dag.of(report).nodes["report"].but(each="topic")
    run = started(lab, writer(endpoint), hx.Dag.of(spec), inputs={"topic": ["a", "b", "c"]})
    assert run.wait(60)["report"] == ["dollars"] * 3
    run.steer("report", "in euros")
    assert (run.wait(60)["report"], len(endpoint.asked)) == (["euros"] * 3, 6)
