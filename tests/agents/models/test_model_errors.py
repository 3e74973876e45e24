"""The error of a model has the provider's reason without keys, and advice that works."""

import re
from dataclasses import fields

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.models.config import ContextFull, Endpoint, Mind
from tests.agents.conftest import NEEDS_MODELS
from tests.agents.models.short_conversation import converse
from tests.agents.strict_provider import KEY, Fail, Say, StrictProvider
from tests.agents.writers import CLAUDE, GEMINI, GPT, REPORT, search, writer, written

pytestmark = NEEDS_MODELS


@pytest.mark.parametrize("model", [GPT, CLAUDE, GEMINI])
@pytest.mark.parametrize("status", [400, 401, 403])
def test_an_error_has_the_reason_and_no_key(lab, model, status):
    other_key = "sk-proj-" + "Ab3dE6gH9" * 5
    reason = f"Your organization must be verified for {KEY} or {other_key},\nor made-****6789"
    with StrictProvider(lambda asked: Fail(status, reason)):
        lab.add_agent(writer(model))
        run = lab.start(REPORT)
        with pytest.raises(hx.RunFailed) as failed:
            run.wait(90)
    assert '"Your organization must be verified for <hidden> or <hidden>, or <hidden>"' in str(failed.value)
    assert KEY not in repr(run.events())


def test_a_key_in_the_settings_is_in_no_error_and_a_long_reason_is_shortened(lab):
    with StrictProvider(lambda asked: Fail(400, "who is opensesame1? " + "no " * 10**4)):
        agent = writer(settings={"extra_headers": {"x-api-key": "opensesame1"}})
        with pytest.raises(hx.RunFailed, match=r"try it without settings=.*who is <hidden>\? no no") as failed:
            written(lab, agent)
    assert "opensesame1" not in repr([agent, agent.mind])
    assert len(str(failed.value)) < 1000


@pytest.mark.parametrize(
    ("refusal", "advice"),
    [
        (Fail(404, "model not found"), "check the name in model="),
        (Fail(400, "gemma3:latest does not support tools"), "choose a model that can call tools"),
    ],
)
def test_a_refusal_that_no_other_request_mends_is_sent_once_and_has_advice(lab, refusal, advice):
    with StrictProvider(lambda asked: refusal) as provider, pytest.raises(hx.RunFailed, match=advice):
        written(lab, writer("ollama:gemma3", tools=[search]))
    assert len(provider.asked) == 1


@pytest.mark.parametrize(
    ("status", "reason"),
    [
        (400, "Your input exceeds the context window of this model."),
        (400, "This model's maximum context length is 4096 tokens. However, you requested 9000 tokens"),
        (400, "prompt is too long: 210000 tokens > 200000 maximum"),
        (400, "input length and `max_tokens` exceed context limit: 199900 + 800 > 200000"),
        (400, "The input token count (1200000) exceeds the maximum number of tokens allowed (1048576)."),
        (400, "Input is too long for requested model."),
        (400, "the request exceeds the available context size, try increasing it"),
        (500, "Context size has been exceeded."),
        (400, "The decoder prompt (length 5000) is longer than the maximum model length of 4096."),
        (400, "This model's maximum prompt length is 131072 but the request contains 200000 tokens."),
        (400, "Invalid 'messages[3].content': string too long."),
        (422, "Input validation error: `inputs` tokens + `max_new_tokens` must be <= 4096."),
        (413, "Request Entity Too Large"),
        (429, "Request too large for gpt-4o on tokens per min (TPM): Limit 30000, Requested 45000."),
    ],
)
def test_each_providers_words_for_a_full_context_are_understood(status, reason):
    refusal = Fail(status, reason)
    with StrictProvider(lambda asked: refusal) as provider, pytest.raises(ContextFull, match=re.escape(reason)):
        converse(Mind((Endpoint("small", provider.url),)))
    assert [asked.limit for asked in provider.asked] == [4000, 800]


@pytest.mark.parametrize(
    ("name", "advice"),
    [
        ("gpt-5", "openai:gpt-5"),
        ("claude-sonnet-5-6", CLAUDE),
        ("anthropic/claude-sonnet-5-6", CLAUDE),
        ("gemini-3.8-flash", GEMINI),
        ("gemini/gemini-3.8-flash", GEMINI),
        ("google-gla:gemini-3.8-flash", GEMINI),
        ("qwen3:8b", "ollama:qwen3:8b"),
        ("ollama/qwen3:8b", "ollama:qwen3:8b"),
        ("meta-llama/Llama-4", GPT),
    ],
)
def test_a_name_in_a_wrong_form_gets_advice_that_works(name, advice):
    with StrictProvider(lambda asked: Say("")):
        with pytest.raises(hx.SchemaError, match=re.escape(f"{advice!r}, or add url=")):
            hx.LLMAgent("critic", model=name)
        assert hx.LLMAgent("critic", model=advice).model == advice


def test_only_the_name_and_the_model_go_by_position():
    url = "http://127.0.0.1:9/v1"
    assert hx.LLMAgent("critic", "qwen", url=url, role="executor").model == "qwen"
    with pytest.raises(TypeError, match="positional"):
        hx.LLMAgent("critic", "qwen", "executor", url=url)


def test_the_options_of_any_agent_have_the_same_defaults_with_a_model():
    defaults = {option.name: option.default for option in fields(hx.LLMAgent)}
    assert [option.name for option in fields(hx.Agent) if option.default != defaults[option.name]] == ["catalogued"]


@pytest.mark.parametrize("option", ["model", "fallback"])
def test_a_ready_model_of_pydantic_ai_is_refused_with_the_way_to_pass_its_settings(option):
    from pydantic_ai.models.test import TestModel

    with pytest.raises(hx.SchemaError, match=r"not a ready TestModel.*settings="):
        hx.LLMAgent("critic", **{"model": GPT, option: TestModel()})
