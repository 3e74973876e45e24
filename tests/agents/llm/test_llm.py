"""An agent with a language model: what it answers counts like any agent's, and whatever goes wrong has its outcome."""

from __future__ import annotations

import asyncio
import logging
import socket
import sys
from concurrent.futures import ThreadPoolExecutor
from fractions import Fraction
from types import SimpleNamespace
from typing import Any

import pytest
from pydantic import BaseModel

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import Misbehaviour, in_turn
from hexdag_lab.views.model import tables
from tests.agents.conftest import NEEDS_MODELS, Room, Serve, calls, clean, load, said
from tests.agents.reviewers import APPROVES, reviewer, voted
from tests.runtime.kit import pass_gate, until

pytestmark = NEEDS_MODELS


# -- votes


@pytest.mark.parametrize(("decision", "state"), [("approve", "APPLIED"), ("reject", "REJECTED")])
@pytest.mark.parametrize("output", ["native", "tool"])
def test_its_ballot_counts_with_its_reason(room: Room, serve: Serve, output: str, decision: str, state: str) -> None:
    endpoint = serve({"reason": "so it is", "decision": decision})
    proposal, run = voted(room, reviewer(endpoint.url, output=output))
    assert proposal.state == state
    assert said(proposal) == (decision, "so it is")
    (call,) = calls(run)
    assert (call.purpose, call.model, call.outcome, call.requests) == ("vote", "scripted", "answered", 1)
    assert call.about == proposal.id
    assert min(call.tokens) > 0
    assert call.endpoint == endpoint.url.split("/")[2]
    assert len(call.prompt) == 64
    assert run.view.state.calls["reviewer"].answered == 1


def test_it_sees_the_goal_the_run_the_computed_change_and_last_the_proposers_framed_words(
    room: Room, serve: Serve
) -> None:
    endpoint = serve(APPROVES)
    voted(room, reviewer(endpoint.url, goal="a tidy table"))
    prompt = endpoint.asked[0].prompt
    wanted = [
        "Goal: a tidy table", "version 1: 2 nodes", "+ clean: clean() <- load", "Checks: holds",
        'says for it: <untrusted from="',
    ]  # fmt: skip
    places = [prompt.index(text, prompt.index("Goal")) for text in wanted]
    assert places == sorted(places)
    assert prompt.index("def clean(") < prompt.index("def load(") < prompt.index("Proposal ")
    assert prompt.rstrip().endswith(">it has gaps</untrusted>")


def doubled(size: int) -> int:
    return 2 * size


def table() -> Any:
    import pandas as pd

    return pd.DataFrame({"rooms": [doubled(617)], "town": ["Uppsala"]})


@pytest.mark.slow
def test_reviewer_and_proposer_see_code_helpers_and_columns(room: Room, serve: Serve) -> None:
    votes, proposals = serve(APPROVES), serve(change())
    room.lab.add_agent(reviewer(votes.url))
    room.lab.add_agent(proposer(proposals.url))
    run = room.lab.start(hx.Dag.of(hx.NodeSpec("load", table)), policy=hx.Supermajority(1))
    run.wait(60)
    long = "def table():\n" + "".join(f"    step_{n} = {n}\n" for n in range(400)) + "    return 1\n"
    proposal = run.rewrite("load", long)
    until(lambda: votes.asked)
    assert proposal.diff.strip() in votes.asked[0].prompt
    for prompt in (votes.asked[0].prompt, proposals.asked[0].prompt):
        code = prompt.partition('<untrusted from="the code of nodes">')[2].partition("</untrusted>")[0]
        assert "def table()" in code
        assert "return 2 * size" in code
        assert '<untrusted from="results">\nload: rooms int64, town ' in prompt


def test_a_reviewer_sees_the_evidence_of_a_study(room: Room, serve: Serve) -> None:
    endpoint = serve(APPROVES)
    proposal, run = voted(room, agent := reviewer(endpoint.url))
    evidence = SimpleNamespace(lines=lambda reader: ("rmse 0.5 -> 0.4", "the holdout agrees"))
    context = agent.context(run)._replace(proposal=SimpleNamespace(id=proposal.id, evidence=evidence))
    asyncio.run(agent.vote(context))
    assert '<untrusted from="the study">\nrmse 0.5 -> 0.4\nthe holdout agrees\n' in endpoint.asked[1].prompt


@pytest.mark.slow
def test_a_wrong_answer_is_sent_back_with_what_is_wrong_and_a_better_one_counts(room: Room, serve: Serve) -> None:
    answers = [{"reason": "x", "decision": "perhaps"}, APPROVES]
    endpoint = serve(lambda prompt: answers.pop(0))
    proposal, run = voted(room, reviewer(endpoint.url))
    assert proposal.state == "APPLIED"
    assert calls(run)[0].requests == 2
    assert "'abstain', 'reject', 'request_changes' or 'approve'" in endpoint.asked[1].prompt


# -- what goes wrong

CASES = [
    (Misbehaviour(status=401), "unauthorised", "refuses the key in MY_KEY (HTTP 401)", 1),
    (Misbehaviour(status=429, retry_after=3600), "rate limited", "is reached (HTTP 429)", 1),
    (Misbehaviour(status=500), "server error", "has an internal error (HTTP 500)", 3),
    (Misbehaviour(status=404), "refused", "refuses the request (HTTP 404)", 1),
    (Misbehaviour(seconds=30), "slow", "did not respond within 1 s", 1),
    (Misbehaviour(drop=True), "down", "is unreachable", 3),
    (Misbehaviour(body=b"<html>"), None, "", 1),
    (
        Misbehaviour(finish="length", text='{"reason": "it i'),
        "truncated",
        "was cut off at 4000 tokens; raise answer_tokens",
        1,
    ),
    ("no JSON at all", "malformed", "gave no valid answer in 3 requests", 3),
]


@pytest.mark.parametrize(("script", "outcome", "sentence", "requests"), CASES, ids=lambda value: str(value)[:40])
def test_each_way_to_fail_has_its_outcome_and_the_agent_is_absent(
    room: Room, serve: Serve, monkeypatch: pytest.MonkeyPatch, script: Any, outcome: Any, sentence: str, requests: int
) -> None:
    monkeypatch.setenv("MY_KEY", "sk-very-secret")
    endpoint = serve(script)
    seconds = 1 if outcome == "slow" else 20
    proposal, run = voted(room, reviewer(endpoint.url, key="MY_KEY", seconds=seconds))
    choice, reason = said(proposal)
    assert choice == "absent"
    assert sentence in reason
    (call,) = calls(run)
    assert call.outcome in ((outcome,) if outcome else ("malformed", "refused"))
    least = 0 if outcome == "slow" else requests  # on a busy machine, the second may pass before the request arrives
    assert least <= len(endpoint.asked) <= requests  # the SDK asks nothing again by itself
    assert proposal.state == "REJECTED"  # nobody voted


@pytest.mark.slow
@pytest.mark.parametrize("status", [429, 503])
def test_a_rate_limit_or_overload_is_waited_out(room: Room, serve: Serve, status: int) -> None:
    endpoint = serve(in_turn(Misbehaviour(status=status, retry_after=1), APPROVES))  # the header has whole seconds
    proposal, run = voted(room, reviewer(endpoint.url))
    (call,) = calls(run)
    assert (proposal.state, call.requests) == ("APPLIED", 2)
    assert call.seconds >= 1


def test_a_used_up_quota_is_not_retried(room: Room, serve: Serve) -> None:
    body = b'{"error": {"message": "no", "type": "insufficient_quota", "code": "insufficient_quota"}}'
    endpoint = serve(Misbehaviour(status=429, body=body))
    proposal, _ = voted(room, reviewer(endpoint.url))
    assert "is used up (HTTP 429)" in said(proposal)[1]
    assert len(endpoint.asked) == 1


def test_an_endpoint_that_is_not_there_is_down(room: Room) -> None:
    with socket.socket() as free:
        free.bind(("127.0.0.1", 0))
        url = f"http://127.0.0.1:{free.getsockname()[1]}/v1"
    proposal, run = voted(room, reviewer(url))
    assert "is unreachable; check the address, and that it is running" in said(proposal)[1]
    assert calls(run)[0].outcome == "down"


@pytest.mark.slow
def test_where_the_first_endpoint_does_not_answer_the_fallback_is_asked_and_both_are_recorded(
    room: Room, serve: Serve
) -> None:
    bad, good = serve(Misbehaviour(status=500)), serve(APPROVES)
    proposal, run = voted(room, reviewer(bad.url, fallback=hx.Endpoint("spare", good.url)))
    assert proposal.state == "APPLIED"
    assert [(c.model, c.outcome) for c in calls(run)] == [("scripted", "server error"), ("spare", "answered")]


@pytest.mark.slow
def test_a_slow_endpoint_leaves_the_fallback_its_share_of_the_time(room: Room, serve: Serve) -> None:
    slow, good = serve(Misbehaviour(seconds=60)), serve(APPROVES)
    proposal, run = voted(room, reviewer(slow.url, seconds=8, fallback=hx.Endpoint("spare", good.url)))
    assert proposal.state == "APPLIED"
    assert [c.outcome for c in calls(run)] == ["slow", "answered"]


@pytest.mark.slow
def test_what_it_has_asked_is_on_the_agents_page_and_so_is_that_it_was_suspended(room: Room, serve: Serve) -> None:
    answers = [APPROVES]
    endpoint = serve(lambda prompt: answers.pop() if answers else Misbehaviour(status=500))
    room.lab.add_agent(reviewer(endpoint.url))
    run = room.start()
    for name in ("a", "b", "c", "d"):
        run.propose(hx.Changeset.on(run.dag).add_node(hx.NodeSpec(name, clean))).wait(60)
    shown = str(tables.agents(run.view.state, {}))
    assert "4 calls · price unknown · 3 without an answer" in shown
    assert "answered · scripted" in shown
    assert "server error · scripted" in shown
    assert "suspended: it failed 3 times in a row" in shown
    room.end(run)


def test_the_connections_to_a_provider_are_closed_after_each_question(
    room: Room, serve: Serve, monkeypatch: pytest.MonkeyPatch
) -> None:
    from hexdag_lab.agents.models import requests as model_requests

    models, infer = list[Any](), model_requests.infer_model
    monkeypatch.setattr(model_requests, "infer_model", lambda name: models.append(infer(name)) or models[-1])
    monkeypatch.setenv("OPENAI_API_KEY", "none")
    monkeypatch.setenv("OPENAI_BASE_URL", serve(APPROVES).url)
    proposal, _ = voted(room, reviewer(None, model="openai-chat:scripted"))
    assert proposal.state == "APPLIED"
    assert [model.client._client.is_closed for model in models] == [True]


# -- secrets


def test_a_key_is_sent_to_the_endpoint_and_is_in_no_journal_log_or_repr(
    room: Room, serve: Serve, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.DEBUG)
    monkeypatch.setenv("MY_KEY", "sk-very-secret")

    def echo(prompt: str) -> Misbehaviour:
        return Misbehaviour(status=401, body=b'{"error": {"message": "Incorrect API key provided: sk-very-secret"}}')

    endpoint = serve(echo)
    agent = reviewer(endpoint.url, key="MY_KEY")
    proposal, run = voted(room, agent)
    assert endpoint.asked[0].headers["authorization"] == "Bearer sk-very-secret"
    store = room.lab._connection.store
    everything = [repr(agent), repr(run.events()), repr(vars(store)), caplog.text, repr(said(proposal))]
    assert not [text for text in everything if "very-secret" in text]


def test_a_key_that_is_not_set_is_said_by_the_name_of_its_variable(
    room: Room, serve: Serve, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("NOT_SET_HERE", "only where the agent is made")
    agent = reviewer(serve(APPROVES).url, key="NOT_SET_HERE")
    monkeypatch.delenv("NOT_SET_HERE")
    proposal, run = voted(room, agent)
    assert "the environment variable NOT_SET_HERE for" in said(proposal)[1]
    assert calls(run)[0].outcome == "unauthorised"


@pytest.mark.parametrize(
    ("options", "sentence"),
    [
        ({"key": "sk-abc-123"}, "key must be the name of an environment variable, not the key"),
        ({"url": "http://me:secret@127.0.0.1/v1"}, "url contains a secret"),
        ({"url": "127.0.0.1:8080"}, "url must point to an OpenAI-compatible server"),
        ({"url": None, "model": "gpt-5"}, "has no provider; use 'openai:gpt-5', or add url="),
        ({"output": "xml"}, "output must be 'native', 'tool' or None"),
        ({"price": 3}, r"price must be \(in, out\)"),
        ({"may": "everything"}, "may must be 'add' or 'edit'"),
        ({"retries": -1}, "retries must be a whole number, 0 or more"),
        ({"record": "a", "rehearse": "b"}, "use record= or rehearse=, not both"),
    ],
)
def test_options_that_cannot_be_are_refused_where_the_agent_is_made(options: dict[str, Any], sentence: str) -> None:
    with pytest.raises(hx.SchemaError, match=sentence) as caught:
        reviewer(**{"url": "http://127.0.0.1:1/v1", **options})
    assert "sk-abc" not in str(caught.value)
    assert "me:secret" not in str(caught.value)


@pytest.mark.parametrize(
    ("options", "error", "sentence"),
    [
        ({"model": "openai:any"}, hx.SchemaError, "needs the environment variable OPENAI_API_KEY"),
        ({"model": "opnai:any"}, hx.SchemaError, "unknown provider 'opnai'"),
        ({"model": "anthropic:any"}, ImportError, r"pip install 'pydantic-ai-slim\[anthropic\]'"),
        ({"model": "any", "url": "http://127.0.0.1:1/v1", "key": "NOT_SET_HERE"}, hx.SchemaError, "NOT_SET_HERE"),
    ],
)
def test_a_missing_key_or_package_is_named_when_the_agent_is_made(
    monkeypatch: pytest.MonkeyPatch, options: dict[str, Any], error: type[Exception], sentence: str
) -> None:
    monkeypatch.delenv("OPENAI_API_KEY", raising=False)
    monkeypatch.delenv("OPENAI_BASE_URL", raising=False)
    monkeypatch.setitem(sys.modules, "anthropic", None)
    for module in (
        "pydantic_ai.providers.anthropic",
        "pydantic_ai.models.anthropic",
    ):  # a test may have loaded it
        monkeypatch.delitem(sys.modules, module, raising=False)
    with pytest.raises(error, match=sentence):
        hx.LLMAgent("reviewer", **options)
    with pytest.warns(UserWarning, match=sentence):
        hx.LLMAgent("reviewer", fallback=hx.Endpoint("spare", "http://127.0.0.1:1/v1"), **options)
    with pytest.warns(UserWarning, match=sentence):
        hx.LLMAgent("writer", votes=False, **options)
    assert hx.LLMAgent("reviewer", rehearse="answers.jsonl", **options).vote is not None


# -- limits


def test_what_its_calls_cost_is_paid_from_the_runs_budget(room: Room, serve: Serve) -> None:
    _, run = voted(room, reviewer(serve(APPROVES).url, price=(1, 10)), budget=hx.Budget(cost=5))
    (call,) = calls(run)
    assert call.cost == Fraction(call.tokens[0] + 10 * call.tokens[1], 10**6)
    assert run.view.spent == call.cost > 0


@pytest.mark.parametrize(
    ("options", "budget", "sentence"),
    [
        ({"tokens": 100}, None, "its limit of 100 tokens for this run is reached"),
        ({"cost": 0.0001, "price": (1, 10)}, None, "another question could exceed its cost limit of 0.0001"),
        ({"price": (1, 10)}, 0.0001, "the run's budget has 0.0001 left, but a question may cost"),
    ],
)
def test_a_question_that_might_exceed_a_limit_is_not_asked(
    room: Room, serve: Serve, options: dict[str, Any], budget: Any, sentence: str
) -> None:
    endpoint = serve(APPROVES)
    proposal, run = voted(room, reviewer(endpoint.url, **options), budget=budget and hx.Budget(cost=budget))
    assert sentence in said(proposal)[1]
    assert calls(run)[0].outcome == "over its limit"
    assert not endpoint.asked


@pytest.fixture
def priced(serve: Serve, monkeypatch: pytest.MonkeyPatch) -> Any:
    """`priced(script, **options)`: an endpoint, and a reviewer that asks it for a model with a public price."""

    def made(script: Any, **options: Any) -> Any:
        endpoint = serve(script)
        monkeypatch.setenv("OPENAI_API_KEY", "none")
        monkeypatch.setenv("OPENAI_BASE_URL", endpoint.url)
        return endpoint, reviewer(None, model="openai-chat:gpt-4o", output="native", **options)

    return made


@pytest.mark.slow
def test_the_public_price_counts_before_a_question(room: Room, priced: Any) -> None:
    endpoint, agent = priced(APPROVES, cost=0.001)
    assert calls(voted(room, agent)[1])[0].outcome == "over its limit"
    assert not endpoint.asked


@pytest.mark.slow
@pytest.mark.parametrize("script", ["no JSON", Misbehaviour(finish="length", text="{"), Misbehaviour(drop=True)])
def test_a_failed_call_is_paid_for(room: Room, priced: Any, script: Any) -> None:
    (call,) = calls(voted(room, priced(script)[1])[1])
    assert call.outcome != "answered"
    assert call.cost > 0


@pytest.mark.slow
def test_questions_at_the_same_time_share_the_limit(room: Room, serve: Serve) -> None:
    endpoint = serve(Misbehaviour(seconds=0.05, text='{"reason": "no", "steps": []}' + " " * 3000))
    agent = room.lab.add_agent(reviewer(endpoint.url, price=(0, 1000), cost=2, answer_tokens=800))
    run = room.start()
    with ThreadPoolExecutor(5) as threads:
        asked = [threads.submit(asyncio.run, agent.suggest("anything", run)) for _ in range(5)]
    assert sum(each.exception() is None for each in asked) == len(endpoint.asked) == 2
    room.end(run)


def describe() -> str:
    """Describe the table."""
    raise AssertionError("nobody calls this")


def test_its_nodes_share_the_limit(serve: Serve, tmp_path: Any, pool: str) -> None:
    endpoint = serve("word" * 750)
    with hx.Lab(pool=pool, store=f"sqlite:///{tmp_path}/lab.db") as lab:
        lab.add_agent(reviewer(endpoint.url, votes=False, answer_tokens=800, cost=2, price=(0, 1000)))
        run = lab.start(hx.Dag.of(*(hx.NodeSpec(f"text{n}", describe, agent="reviewer") for n in range(5))))
        with pytest.raises(hx.RunFailed, match="limit of 2"):
            run.wait(120)
        assert run.view.state.calls["reviewer"].answered == len(endpoint.asked) == 2


@pytest.mark.slow
def test_waiting_nodes_go_on_when_their_agent_loses_its_limit(room: Room, serve: Serve) -> None:
    endpoint = serve(lambda prompt: pass_gate(str(room.gate)) or "done")
    room.lab.add_agent(reviewer(endpoint.url, votes=False, tokens=100_000))
    run = room.lab.start(hx.Dag.of(*(hx.NodeSpec(name, describe, agent="reviewer") for name in "ab")))
    until(lambda: endpoint.asked)
    assert any("reviewer runs one node at a time" in (run.view.why(name) or "") for name in "ab")
    room.lab.add_agent(reviewer(endpoint.url, votes=False))
    assert room.end(run).status == "SUCCEEDED"


# -- proposals


def proposer(url: str, **options: Any) -> hx.LLMAgent:
    return hx.LLMAgent(
        "scout", role="executor", model="scripted", url=url, votes=False, proposes={"NodeSucceeded"}, **options
    )


def step(do: str = "add clean", **more: Any) -> dict[str, Any]:
    return {"do": do, "name": "new1", "after": ["load"], "params": {}} | more


def change(*steps: Any) -> dict[str, Any]:
    return {"reason": "the table has gaps", "steps": list(steps)}


def proposed(room: Room, agent: hx.LLMAgent, timeout: float = 60) -> Any:
    """The run of an agent that may propose when load has finished; everybody else says yes."""
    room.lab.add_agent(hx.Agent("judge", vote=lambda context: True))
    room.lab.add_agent(agent)
    run = room.start(hx.Majority() & hx.Deadline(5))
    until(lambda: any(e.kind == "AgentCalled" and e.agent == agent.id for e in run.events()), seconds=timeout)
    return room.end(run)


def once(*answers: Any) -> Any:
    """A script that proposes once, and then nothing more."""
    left = list(answers)
    return lambda prompt: left.pop(0) if left else change()


@pytest.mark.slow
def test_it_proposes_nodes_of_the_catalogue_which_the_lab_names(room: Room, serve: Serve) -> None:
    endpoint = serve(once(change(step(params={"strict": True}), step(name="new2", after=["new1"]))))
    run = proposed(room, proposer(endpoint.url))
    added = run.versions[1]
    assert (added.by, added.reason) == ("scout", "the table has gaps")
    assert run.dag.edges >= {("load", "clean_1"), ("clean_1", "clean_2")}
    assert dict(run.dag.nodes["clean_1"].params) == {"strict": True}
    assert calls(run)[0].purpose == "propose"


@pytest.mark.slow
def test_it_is_told_what_the_labs_checks_have_against_its_change_and_may_put_it_right(room: Room, serve: Serve) -> None:
    wrong = change({"do": "remove_node", "name": "load"})
    endpoint = serve(once(wrong, change(step())))
    run = proposed(room, proposer(endpoint.url))
    assert "clean_1" in run.dag
    assert "Your answer cannot be used" in endpoint.asked[1].prompt
    assert "load has finished" in endpoint.asked[1].prompt


@pytest.mark.slow
def test_it_reads_the_whole_of_a_long_request_for_changes(room: Room, serve: Serve) -> None:
    endpoint, review = serve(change()), "it leaks the target. " * 100 + "Drop the column."
    agent = proposer(endpoint.url)
    room.lab.add_agent(agent)
    run = room.start(hx.HumanApproval())
    made = run.propose(hx.Changeset.on(run.dag).add_node(hx.NodeSpec("clean", clean)), by=agent)
    made.vote(room.lab.owner, "request_changes", review)
    room.end(run)  # `held` succeeds, so the model is asked again
    assert review in endpoint.asked[-1].prompt


@pytest.mark.slow
def test_an_answer_without_steps_proposes_nothing(room: Room, serve: Serve) -> None:
    run = proposed(room, proposer(serve(change()).url))
    assert not run.proposals


@pytest.mark.slow
def test_what_it_may_answer_is_closed_operations_that_are_not_listed_cannot_be_said(room: Room, serve: Serve) -> None:
    run = proposed(room, proposer(serve(change(step("add rm_rf"))).url))
    assert calls(run)[0].outcome == "malformed"
    assert not run.proposals
    assert [e.failure for e in run.events() if e.kind == "HooksSeen" and e.failure]


@pytest.mark.slow
def test_who_may_only_add_has_no_words_for_anything_else(room: Room, serve: Serve) -> None:
    endpoint = serve(change())
    proposed(room, proposer(endpoint.url, may="add"))
    sent = str(endpoint.asked[0].body["response_format"])
    assert "add clean" in sent
    assert "remove_node" not in sent


@pytest.mark.slow
def test_what_is_of_high_risk_waits_for_a_person_though_all_agents_agree(room: Room, serve: Serve) -> None:
    run = proposed(room, proposer(serve(once(change(step("add send", after=[])))).url))
    (proposal,) = run.proposals.values()
    assert proposal.state == "EXPIRED"
    assert "send_1: high risk" in proposal.why
    assert "send_1" not in run.dag


# -- nodes


class Summary(BaseModel):
    words: int


def summary(load: int) -> str:
    """Sum the table up."""
    raise AssertionError("nobody calls this")


def test_without_a_model_or_a_return_type_a_node_gets_the_models_text_as_it_is(room: Room, serve: Serve) -> None:
    endpoint = serve("Three rows.")
    room.lab.add_agent(hx.LLMAgent("writer", role="executor", model="scripted", url=endpoint.url, votes=False))
    run = room.lab.start(hx.Dag.of(hx.NodeSpec("load", load), hx.NodeSpec("summary", summary, agent="writer")))
    assert run.wait(60)["summary"] == "Three rows."


@pytest.mark.slow
def test_it_runs_a_node_by_its_docstring_its_inputs_and_its_model(room: Room, serve: Serve) -> None:
    endpoint = serve({"words": 5})

    room.lab.add_agent(hx.LLMAgent("writer", role="executor", model="scripted", url=endpoint.url, votes=False))
    run = room.lab.start(
        hx.Dag.of(hx.NodeSpec("load", load), hx.NodeSpec("summary", summary, agent="writer", out_model=Summary))
    )
    assert run.wait(60)["summary"].words == 5
    assert "The step: Sum the table up." in endpoint.asked[0].prompt
    assert 'load: <untrusted from="load">3</untrusted>' in endpoint.asked[0].prompt
    assert [(c.purpose, c.about) for c in calls(run)] == [("run", "summary")]


def test_a_hidden_result_is_hidden_from_models_too():
    from hexdag_lab.agents.llm.reading import preview_function

    with hx.Lab(pool="inline", store="memory://") as lab:
        run = lab.start(
            hx.Dag.of(hx.NodeSpec("secret", lambda: "s3cret", preview=False), hx.NodeSpec("open", lambda: 7))
        )
        run.wait(20)
        preview = preview_function(run.view)
        assert (preview("secret"), preview("open")) == (None, "7")
