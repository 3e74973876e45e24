"""What a new user gets wrong in the options of an `LLMAgent`, and the advice that follows."""

import inspect
import pickle
import re

import pytest

import hexdag_lab as hx
from tests.agents.conftest import NEEDS_MODELS
from tests.agents.strict_provider import Say, StrictProvider
from tests.agents.writers import writer, written

pytestmark = NEEDS_MODELS

HAIKU = "anthropic:claude-haiku-4-5"
URL = "http://127.0.0.1:9/v1"


@pytest.mark.parametrize(
    ("option", "ours"), [("max_tokens", "answer_tokens="), ("api_key", "key="), ("base_url", "url=")]
)
def test_an_option_of_the_sdks_gets_the_name_of_ours_and_its_value_is_not_repeated(option, ours):
    with pytest.raises(TypeError, match=f"no option {option}; .* {ours}") as raised:
        hx.LLMAgent("critic", model="qwen", url=URL, **{option: "made-up"})
    assert "made-up" not in str(raised.value)


def test_that_advice_leaves_the_signature_copies_and_subclasses_as_they_are():
    class Short(hx.LLMAgent):
        def __init__(self, name, max_tokens):
            hx.LLMAgent.__init__(self, name, model="qwen", url=URL, answer_tokens=max_tokens)

    assert Short("critic", max_tokens=500).answer_tokens == 500
    assert list(inspect.signature(hx.LLMAgent).parameters)[:2] == ["id", "model"]
    assert pickle.loads(pickle.dumps(hx.LLMAgent("critic", model="qwen", url=URL))).model == "qwen"


@pytest.mark.parametrize(
    ("options", "advice"),
    [
        ({"model": "antropic:claude-sonnet-5-6"}, "use 'anthropic:claude-sonnet-5-6'"),
        ({"model": "llama3:8b"}, "use 'ollama:llama3:8b'"),
        ({"model": HAIKU, "key": "sk-ant-made-up"}, "key='ANTHROPIC_API_KEY'"),
        ({"model": "ollama:qwen3:8b"}, "usually to http://127.0.0.1:11434/v1"),
        ({"model": HAIKU, "settings": {"thinking": "hgih"}}, "'high', 'xhigh', 'max', True or False, not 'hgih'"),
    ],
)
def test_the_advice_fits_the_provider(options, advice, monkeypatch):
    monkeypatch.delenv("OLLAMA_BASE_URL", raising=False)
    with pytest.raises(hx.SchemaError, match=re.escape(advice)):
        hx.LLMAgent("critic", **options)


@pytest.mark.filterwarnings("error")
def test_a_providers_prefix_beside_url_gets_a_warning_and_a_servers_own_name_gets_none():
    with pytest.warns(UserWarning, match="did you mean 'gpt-4o'") as caught:
        hx.LLMAgent("critic", model="openai:gpt-4o", url=URL)
    assert caught[0].filename == __file__
    hx.LLMAgent("critic", model="mistral:7b", url=URL)


@pytest.mark.slow
def test_an_effort_that_does_not_fit_the_answer_gets_a_warning_whose_advice_works(lab):
    options = {"model": HAIKU, "settings": {"thinking": "high"}}
    with StrictProvider(lambda asked: Say("The report.")) as provider:
        with pytest.warns(UserWarning, match="so it thinks less; set answer_tokens=20384"):
            writer(**options)
        written(lab, writer(**options, answer_tokens=20384))
    assert provider.asked[-1].body["thinking"]["budget_tokens"] == 16384


@pytest.mark.slow
def test_an_answer_without_room_for_any_thinking_is_asked_for_without_it(lab):
    with StrictProvider(lambda asked: Say("The report.")) as provider:
        with pytest.warns(UserWarning, match="so it does not think"):
            agent = writer(model=HAIKU, settings={"thinking": "high"}, answer_tokens=1000)
        written(lab, agent)
    (asked,) = provider.asked
    assert (asked.limit, asked.body.get("thinking")) == (1000, None)
