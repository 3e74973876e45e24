"""The forms of votes and plans, as providers get them and as the lab checks them."""

import json

import pytest
from pydantic import BaseModel

import hexdag_lab as hx
from hexdag_lab.agents.models.recordings import Tape
from hexdag_lab.agents.prompts.compact_schema import compact
from hexdag_lab.agents.prompts.forms import MAX_REASON, BallotAnswer, WordsAnswer, change_form
from tests.agents.conftest import NEEDS_MODELS, clean, load, said
from tests.agents.strict_provider import Say, StrictProvider
from tests.agents.task_plans import add, add_planner, plan

PATIENCE = 60


@pytest.fixture
def lab_options():
    return {"policy": hx.Majority(), "catalog": hx.Catalog(clean)}


@pytest.fixture
def lab_agents():
    return [hx.Agent("writer", does="Writes", run=lambda inputs: "a report")]


def test_the_schema_of_a_vote_is_the_one_in_the_keys_of_recordings():
    assert BallotAnswer.model_json_schema()["properties"] == {
        "reason": {"description": "why, in a sentence or two", "maxLength": 400, "title": "Reason", "type": "string"},
        "decision": {
            "enum": ["abstain", "reject", "request_changes", "approve"],
            "title": "Decision",
            "type": "string",
        },
    }


@NEEDS_MODELS
def test_a_no_with_a_long_reason_counts_at_once(lab, serve):
    critic = serve({"reason": "It would fail. " * 100, "decision": "reject"})
    lab.add_agent(hx.LLMAgent("critic", model="scripted", url=critic.url))
    run = lab.start(hx.Dag.of(load))
    proposal = run.propose(run.dag.add_node(clean))
    assert proposal.wait(PATIENCE) == "REJECTED"
    choice, reason = said(proposal, "critic")
    assert (choice, len(reason), reason[-1], len(critic.asked)) == ("reject", 400, "…", 1)


@pytest.mark.parametrize("form", [WordsAnswer, change_form(hx.Catalog(clean).operations, ["load"])])
def test_the_long_reason_of_a_change_is_shortened_too(form):
    assert len(form.model_validate({"reason": "Because. " * 500, "steps": []}).reason) == MAX_REASON


@NEEDS_MODELS
@pytest.mark.slow
@pytest.mark.parametrize("model", ["openai:gpt-6.1-terra", "anthropic:claude-sonnet-5-6", "google:gemini-3.8-flash"])
def test_a_providers_model_gets_no_list_of_names_and_is_told_them_after_a_wrong_one(lab, model):
    answers = iter([add("writer", "report", "Write", after=["salse"]), add("writer", "new1", "Write", after=["sales"])])
    with StrictProvider(lambda asked: Say(plan(next(answers)))) as provider:
        lab.add_agent(hx.LLMAgent("planner", model=model, plans=True, votes=False))
        lab.add_agent(hx.Agent("reviewer", vote=lambda context: True))
        assert lab.start(goal="Write", inputs={"sales": [1]}).wait(PATIENCE) == {"write": "a report"}
    first, second = provider.asked
    assert not provider.refusals
    assert "new60" not in json.dumps(first.body)
    assert "use sales, or new1, new2 and so on up to new60" in second.text


class Filter(BaseModel):
    column: str
    inner: "Filter | None" = None  # noqa: UP037


class Query(BaseModel):
    where: Filter
    limit: int | None = 10


def query(where, limit):
    return []


def test_the_compact_schema_keeps_every_step_and_the_users_own_models():
    operations = (hx.Operation(query, params=Query),)
    schema = compact(change_form(operations, ["load"], plans=True).model_json_schema())
    steps = {
        verb: step
        for step in schema["properties"]["steps"]["items"]["anyOf"]
        for verb in step["properties"]["do"]["enum"]
    }
    assert set(steps) == {"add query", "remove_node", "rerun", "add_edge", "remove_edge", "set_param", "set_input"}
    assert steps["add query"]["properties"]["params"]["properties"] == {
        "where": {"$ref": "#/$defs/Filter"},
        "limit": {"default": 10, "anyOf": [{"type": "integer"}, {"type": "null"}]},
    }
    assert list(schema["$defs"]) == ["Filter"]
    assert "load" not in json.dumps(schema)


@NEEDS_MODELS
def test_a_model_at_a_url_gets_the_list_of_names(lab, serve):
    planner = add_planner(lab, serve, plan(add("writer", "new1", "Write")))
    lab.start(goal="Write").wait(PATIENCE)
    assert "new60" in json.dumps(planner.asked[0].body["response_format"])


@pytest.mark.parametrize("feedback", ["tool-return {}", "<pyai:validation_errors>\n{}\n</pyai:validation_errors>"])
def test_a_corrected_plan_plays_although_its_schema_and_its_errors_had_other_names(feedback, tmp_path):
    def key(form, message):
        errors = json.dumps([{"type": "literal_error", "msg": message}])
        return f"model m\nform {form * 64}\nGoal: Write\nOperations: writer\n{feedback.format(errors)}"

    tape = Tape(tmp_path / "tape.jsonl")
    tape.record(key("a", "Input should be 'new1' or 'new2'"), b"the correction")
    assert tape.play(key("b", "use sales, or new1")) == b"the correction"
