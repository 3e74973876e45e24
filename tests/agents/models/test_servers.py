"""An agent's requests suit deployments, reasoning models and compatible servers."""

from __future__ import annotations

import json

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.models.config import Endpoint, Mind
from hexdag_lab.testing.endpoint import Misbehaviour, in_turn
from tests.agents.conftest import NEEDS_MODELS, calls, clean
from tests.agents.models.short_conversation import CALL, converse
from tests.agents.reviewers import APPROVES, reviewer, voted
from tests.model_calls.providers import ANSWER, Providers, Reply

pytestmark = NEEDS_MODELS


def refusal(message, status=400):
    return Misbehaviour(status, json.dumps({"error": {"message": message}}).encode())


def reasoning_deployment(body):
    if "max_completion_tokens" not in body or "max_tokens" in body:
        return refusal("Unsupported parameter: 'max_tokens'. Use 'max_completion_tokens' instead.")
    return "temperature" in body and refusal("Unsupported value: 'temperature' does not support 0 with this model.")


def without_schemas(body):
    is_in_prompt = body["response_format"]["type"] == "json_object" and '"properties"' in str(body["messages"])
    return not is_in_prompt and refusal("This response_format type is unavailable now")


def free_plan(body):
    return body["max_tokens"] > 1000 and refusal("Request too large on tokens per minute", 413)


@pytest.mark.parametrize("server", [reasoning_deployment, without_schemas, free_plan])
def test_it_learns_once_what_a_server_refuses_and_its_recording_plays(serve, server, tmp_path):
    endpoint = serve(lambda prompt: server(endpoint.asked[-1].body) or APPROVES)
    tape = tmp_path / "tape.jsonl"
    for options, is_first in (({"record": tape}, True), ({}, False), ({"rehearse": tape}, False)):
        with hx.Lab(pool="inline", store="memory://", policy=hx.Majority()) as lab:
            lab.add_agent(reviewer(endpoint.url, **options))
            run = lab.start(hx.Dag.of())
            run.wait(30)
            assert run.propose(run.dag.add_node(hx.NodeSpec("one", lambda: 1))).wait(30) == "APPLIED"
            assert (calls(run)[0].requests > 1) == is_first


@pytest.mark.parametrize("status", [500, 408, 200])
def test_one_failure_of_the_provider_loses_no_vote_and_costs_nothing(room, serve, status):
    endpoint = serve(in_turn(refusal("The upstream provider is down", status), APPROVES))
    proposal, run = voted(room, reviewer(endpoint.url))
    assert (proposal.state, calls(run)[0].is_estimate) == ("APPLIED", False)


def test_a_gateway_gets_the_tools_of_a_reasoning_model_in_a_chat(serve):
    endpoint = serve(in_turn(CALL, "done"))
    assert converse(Mind((Endpoint("gpt-6.1-terra", endpoint.url),))) == ("answered", 2, "done")


def test_tools_go_to_the_responses_api_if_the_server_says_so():
    with Providers() as server:
        server.faults.append(lambda reply: Reply.of({"error": {"message": "Please use /v1/responses instead."}}, 400))
        assert converse(Mind((Endpoint("prod", f"{server.url}/v1"),))).text == ANSWER
    assert [each.target for each in server.received] == ["/v1/chat/completions", "/v1/responses", "/v1/responses"]


def test_a_deployment_is_priced_and_limited_by_the_model_that_answers(room, serve):
    choice = {"index": 0, "finish_reason": "stop", "message": {"role": "assistant", "content": json.dumps(APPROVES)}}
    usage = {"prompt_tokens": 10, "completion_tokens": 4000, "total_tokens": 4010}
    said = {
        "id": "1",
        "object": "chat.completion",
        "created": 1,
        "model": "gpt-4o",
        "choices": [choice],
        "usage": usage,
    }
    endpoint = serve(Misbehaviour(body=json.dumps(said).encode()))
    room.lab.add_agent(reviewer(endpoint.url, model="prod", cost=0.05))
    run = room.start()
    for name in "ab":
        run.propose(hx.Changeset.on(run.dag).add_node(hx.NodeSpec(name, clean))).wait(60)
    room.end(run)
    assert [call.outcome for call in calls(run)] == ["answered", "over its limit"]


@pytest.mark.parametrize(("cost", "is_charged"), [(1, False), (0, True)])
def test_a_local_voter_takes_no_dollars_from_a_budget_in_other_units(serve, cost, is_charged):
    with hx.Lab(pool="inline", store="memory://", policy=hx.Majority()) as lab:
        lab.add_agent(reviewer(serve(APPROVES).url, model="mistral-large-latest"))
        run = lab.start(hx.Dag.of(hx.NodeSpec("train", lambda: 1, cost=cost)), budget=2)
        run.wait(30)
        assert run.propose(run.dag.add_node(hx.NodeSpec("tune", lambda train: 2, cost=cost))).wait(30) == "APPLIED"
        assert bool(calls(run)[0].cost) == is_charged
