"""The research demo as a user meets it: in a pipe, on a terminal, in the dashboard, and with a live model."""

import asyncio
import getpass
import re

import httpx
import pytest

import hexdag_lab as hx
from hexdag_lab.demo import recording, research, team
from hexdag_lab.testing.endpoint import Misbehaviour, ScriptedEndpoint
from tests.cli.conftest import shell
from tests.demo.record_answers import ask_everything
from tests.demo.terminals import read_on, reader, words

__all__ = ["shell"]  # the fixture
ME = getpass.getuser()
INLINE = ("demo", "research", "--pool", "inline", "--no-serve")
QUESTION = "Add this node? [y/n]"
pytestmark = pytest.mark.timeout(300)


def live_model():
    recorded = recording.recorded_answers()

    def answer(prompt):
        if prompt in recorded:
            return recorded[prompt]
        if "You vote" in prompt:
            return {"reason": "the model has voted", "decision": "approve"}
        if "advise_1" in prompt:
            return {"reason": "it has its advice", "steps": []}
        add = {"do": "add advise", "name": "new1", "after": ["research"], "params": {}}
        return {"reason": "the model wants it", "steps": [add, {"do": "add_edge", "up": "new1", "down": "report"}]}

    return ScriptedEndpoint(answer)


def test_each_prompt_of_the_graph_has_a_recorded_answer_and_no_other_has():
    with recording.start_replay_server() as server:
        asyncio.run(ask_everything(hx.Endpoint(recording.WRITER, server.url)))
        other = httpx.post(server.url, json={"messages": [{"role": "user", "content": "Hello"}]})
    assert len(server.asked) > 6
    assert (other.status_code, other.json()["error"]["message"]) == (404, recording.NOT_RECORDED)


@pytest.mark.slow
@pytest.mark.dask
def test_without_a_terminal_it_prints_the_address_first_and_tells_the_whole_story(shell):
    text = shell("demo", "research")
    assert re.match(r"Dashboard: http://127\.0\.0\.1:\d+/\?token=", text)
    for said in ("recorded answers", "are scripted", "critic 0.8 approve", "treasurer 0.3 reject", "Verdict: better"):
        assert said in words(text)
    with reader(shell) as lab:
        run = lab.open_run("run-1")
        assert [version.by for version in run.versions] == [ME, "scout", ME]
        assert run.nodes["research"].items.total == len(run.result("plan")) > 1
        assert "Advice: " in run.result("report")
        recorded = recording.recorded_answers()
        assert len(run.calls) > 600
        assert all(call.answer == recorded[call.messages[0]["content"]] for call in run.calls)
        assert run.compare(2, 3).evidence.holdout_before == pytest.approx(245 / 300)


@pytest.mark.slow
def test_with_the_trust_swapped_the_same_votes_reject_the_step(shell, monkeypatch):
    monkeypatch.setattr(team, "TRUST", {"critic": 0.3, "treasurer": 0.8})
    text = shell(*INLINE, "--yes", "--store", "memory://")
    assert "The graph stays as it is" in text
    assert "approves for you" not in text
    assert "\nAdvice: " not in text


@pytest.mark.slow
@pytest.mark.process
def test_on_a_small_terminal_the_user_rejects_the_step_and_still_gets_the_verdict(shell):
    shell.environment["COLUMNS"] = "80"
    terminal = shell.on_terminal(*INLINE, "--run-id", "show", lines=25)
    assert "Say what the bank should do" in words("".join(read_on(terminal, QUESTION)))
    terminal.type("no too dear\n")
    assert "Verdict: better" in "".join(read_on(terminal, "demo notebook"))
    assert terminal.end() == 0
    with reader(shell) as lab:
        assert "advise" not in lab.open_run("show").dag
    assert "show" in shell(*INLINE, "--run-id", "show", code=2)


@pytest.mark.slow
def test_a_model_can_be_named_by_its_provider(monkeypatch):
    with ScriptedEndpoint(" Change_PIN\n") as server:
        monkeypatch.setenv("OPENAI_BASE_URL", server.url)
        monkeypatch.setenv("OPENAI_API_KEY", "none")
        assert asyncio.run(research.read("A new PIN, please", hx.Endpoint("openai-chat:small"))) == "change_pin"


@pytest.mark.slow
def test_a_live_model_answers_proposes_and_votes(shell):
    with live_model() as server:
        text = words(shell(*INLINE, "--llm", server.url, "--model", "small"))
    for said in ("because the model wants it", "critic 0.8 approve the model has voted", "Verdict: better"):
        assert said in text
    assert "recorded answers" not in text
    assert {request.body["model"] for request in server.asked} == {"small"}


@pytest.mark.slow
def test_a_server_that_refuses_is_named_before_the_rows_are_sent(shell):
    with ScriptedEndpoint(Misbehaviour(status=401)) as server:
        text = shell(*INLINE, "--llm", server.url, code=2)
    assert "HTTP 401" in text
    assert len(server.asked) == 1


@pytest.mark.slow
def test_a_live_demo_ends_at_its_budget(shell, monkeypatch):
    monkeypatch.setattr("hexdag_lab.cli.demo_research.BUDGET", 0.045)
    with live_model() as server:
        text = shell(*INLINE, "--yes", "--llm", server.url, "--model", "gpt-4o", code=2)
    assert "try a cheaper --model" in text
    assert len(server.asked) < len(research.texts())
