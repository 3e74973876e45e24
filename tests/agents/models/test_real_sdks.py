"""The providers' own SDKs send an agent's requests to a server that refuses what their documents refuse."""

import json

import pytest
from pydantic import BaseModel

import hexdag_lab as hx
from tests.agents.conftest import NEEDS_MODELS
from tests.agents.strict_provider import Fail, Say, StrictProvider
from tests.agents.writers import (
    APPROVAL,
    CLAUDE,
    GEMINI,
    GPT,
    PLAN,
    decided,
    in_order,
    limits,
    planned,
    search,
    team_member,
    writer,
    written,
)

pytestmark = NEEDS_MODELS

GPT_IN_CHAT = GPT.replace("openai:", "openai-chat:")
QWEN = "ollama:qwen3:8b"


class Page[T](BaseModel):
    rows: list[T]


def page() -> Page[str]:
    """List the makers."""


def pair() -> tuple[str, float]:
    """Name a maker and its price."""


def run_team(lab, model, **options):
    lab.add_agent(hx.LLMAgent("planner", model=model, plans=True, votes=False, **options))
    lab.add_agent(hx.LLMAgent("critic", model=model, **options))
    lab.add_agent(writer(model, tools=[search], **options))
    return lab.start(goal="Compare heat pumps", policy=hx.Majority(), budget=5).wait(90)["write"]


@pytest.mark.parametrize("model", [GPT, GPT_IN_CHAT, CLAUDE, "anthropic:claude-haiku-4-5", GEMINI])
def test_a_plan_a_vote_and_a_task_with_tools_take_four_requests(lab, model):
    with StrictProvider(team_member) as provider:
        assert run_team(lab, model) == "The report."
    assert [asked.status for asked in provider.asked] == [200] * 4
    assert "Nibe costs $9,000" in provider.asked[-1].text


@pytest.mark.filterwarnings("error::pydantic_ai.exceptions.UnsupportedSettingWarning")
@pytest.mark.parametrize(
    ("model", "settings", "effort"),
    [
        (GPT, {"thinking": "low"}, '"effort": "low"'),
        (CLAUDE, {"thinking": "low"}, '"effort": "low"'),
        (GEMINI, {"thinking": "low"}, '"thinking_level": "low"'),
        (QWEN, {"thinking": "low"}, '"reasoning_effort": "low"'),
    ],
)
def test_the_manuals_first_agents_send_their_effort_of_reasoning(lab, model, settings, effort):
    with StrictProvider(team_member) as provider:
        assert run_team(lab, model, settings=settings, price=(1, 1)) == "The report."
    assert [effort in json.dumps(asked.body).lower() for asked in provider.asked] == [True] * 4


@pytest.mark.parametrize("model", [GPT, CLAUDE, GEMINI])
def test_a_plan_and_a_turn_with_tools_are_well_formed_when_they_are_asked_for_again(lab, model):
    def script(asked):
        answer = team_member(asked)
        answer.thinking = 5000 if asked.results or "You plan" in asked.text else 50
        return answer

    with StrictProvider(script) as provider:
        assert run_team(lab, model) == "The report."
    assert (limits(provider), provider.refusals) == ([4000, 25_000, 4000, 4000, 4000, 25_000], [])


@pytest.mark.parametrize("model", [GPT, CLAUDE, GEMINI])
def test_a_wrong_vote_is_corrected_in_a_request_that_is_well_formed(lab, model):
    with StrictProvider(in_order(Say({"reason": "hm", "decision": "perhaps"}), Say(APPROVAL))) as provider:
        assert decided(lab, hx.LLMAgent("critic", model=model)).state == "APPLIED"
    assert [asked.status for asked in provider.asked] == [200, 200]


@pytest.mark.parametrize(
    "refusal",
    [
        Fail(400, "gemma3:latest does not support tools"),
        Fail(400, 'tool_choice="required" requires --tool-call-parser to be set'),
        Fail(404, "No endpoints found that support tool use"),
        Fail(500, "tools param requires --jinja flag"),
    ],
)
def test_a_model_that_takes_no_tools_plans_and_votes_without_them(lab, refusal):
    with StrictProvider(lambda asked: refusal if asked.tools else team_member(asked)) as provider:
        assert planned(lab, hx.LLMAgent("planner", model="ollama:gemma3", plans=True, votes=False)) == "The report."
        assert decided(lab, hx.LLMAgent("critic", model="ollama:gemma3", trust=1)).state == "APPLIED"
    assert [asked.status for asked in provider.asked[:3]] == [refusal.status, 200, 200]


def test_a_plan_whose_schema_gemini_cannot_force_is_asked_for_as_text(lab):
    too_large = Fail(400, "The specified schema produces a constraint that has too many states for serving.")
    with StrictProvider(lambda asked: too_large if asked.forced else Say(PLAN)) as provider:
        assert planned(lab, hx.LLMAgent("planner", model=GEMINI, plans=True, votes=False)) == "The report."
    assert [asked.status for asked in provider.asked] == [400, 200]


@pytest.mark.parametrize("is_behind_gateway", [False, True])
def test_tools_keep_their_own_names_although_the_provider_gets_others(lab, is_behind_gateway):
    names = ["web.search", "web_search", "search_" * 12]
    tools = [hx.tool(search.__wrapped__, read_only=True, name=name) for name in names]

    def script(asked):
        return Say("The report.") if asked.results else Say(calls=[(name, {"query": "a"}) for name in asked.tools])

    with StrictProvider(script) as provider:
        agent = writer("gpt-4o", url=provider.url, tools=tools) if is_behind_gateway else writer(tools=tools)
        assert written(lab, agent, run_id="pumps") == "The report."
    assert len(provider.refusals) == is_behind_gateway
    assert {step.name for step in lab.open_run("pumps").steps("write") if step.kind == "tool"} == set(names)


@pytest.mark.parametrize("model", [GPT, CLAUDE, GEMINI])
@pytest.mark.parametrize("does", ["Writes reports", ""])
@pytest.mark.parametrize(
    ("node", "answer", "result"),
    [(page, {"rows": ["Nibe"]}, {"rows": ["Nibe"]}), (pair, {"response": ["Nibe", 9]}, ("Nibe", 9.0))],
)
def test_a_node_may_return_a_generic_model_or_a_tuple(lab, model, does, node, answer, result):
    with StrictProvider(lambda asked: Say(answer)) as provider:
        lab.add_agent(writer(model, does=does))
        value = lab.start(hx.Dag.of(hx.NodeSpec("list", node, agent="writer"))).wait(90)["list"]
    assert (dict(value) if node is page else value, provider.refusals) == (result, [])
