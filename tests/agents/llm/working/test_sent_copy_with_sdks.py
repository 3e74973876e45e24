"""Cuts, pictures and empty answers, sent by the real SDKs to a server that refuses what their providers refuse."""

import json
import re
from io import BytesIO

import pytest

import hexdag_lab as hx
from tests.agents.conftest import NEEDS_MODELS
from tests.agents.llm.working.tool_users import started
from tests.agents.strict_provider import Fail, Say, StrictProvider

MODELS = ["openai:gpt-6.1-terra", "openai-chat:gpt-4o", "anthropic:claude-sonnet-5-6", "google:gemini-3.8-flash"]
REFUSALS = {
    "responses": Fail(400, "Your input exceeds the context window of this model.", "context_length_exceeded"),
    "chat": Fail(400, "This model's maximum context length is 128000 tokens.", "context_length_exceeded"),
    "anthropic": Fail(400, "prompt is too long: 250000 tokens > 200000 maximum"),
    "gemini": Fail(400, "The input token count (250000) exceeds the maximum number of tokens allowed (200000)."),
}

pytestmark = [NEEDS_MODELS, pytest.mark.slow, pytest.mark.parametrize("model", MODELS)]


def picture(shade):
    from PIL import Image

    file = BytesIO()
    Image.new("L", (20, 20), shade).save(file, "PNG")
    return hx.Picture(file.getvalue())


@hx.tool(read_only=True)
def fetch(size: int) -> str:
    """Return a page."""
    return "x" * size


@hx.tool(read_only=True)
def charts(first: int) -> object:
    """Draw five charts."""
    return {"charts": [picture(first + shade) for shade in range(5)]}


def pictures_in(asked):
    return len(re.findall("iVBORw0KGgo", json.dumps(asked.body)))  # how each PNG file begins in base64


def analyst(model, **options):
    return hx.LLMAgent("researcher", model=model, votes=False, **options)


def in_order(*answers, window=10**9):
    left = list(answers)
    return lambda asked: REFUSALS[asked.api] if len(asked.text) > window else left.pop(0)


@pytest.mark.filterwarnings("ignore:.*gets only a part of it")
def test_a_conversation_goes_on_after_a_cut_in_what_the_model_has_thought_about(lab, model):
    calls = [Say(calls=[("fetch", {"size": size})]) for size in (70_000, 50_000, 100, 200)]
    with StrictProvider(in_order(*calls, Say("Done."), window=100_000)) as provider:
        assert started(lab, analyst(model, tools=[fetch])).wait(120)["order"] == "Done."
    assert provider.refusals == []
    assert provider.asked[-1].text.count("This result was shortened") == 2


def test_the_pictures_of_tools_are_sent(lab, model):
    calls = [Say(calls=[("charts", {"first": first})]) for first in (0, 10)]
    with StrictProvider(in_order(*calls, Say(calls=[("fetch", {"size": 1})]), Say("Done."))) as provider:
        assert started(lab, analyst(model, tools=[fetch, charts])).wait(120)["order"] == "Done."
    assert provider.refusals == []
    assert [pictures_in(asked) for asked in provider.asked] == [0, 5, 10, 10]


@pytest.mark.parametrize("does", ["", "Looks"], ids=["one question", "conversation"])
def test_the_picture_of_an_upstream_node_is_sent(lab, model, does):
    def chart():
        return picture(0)

    def look(chart):
        """Describe the chart."""

    with StrictProvider(in_order(Say("Black."))) as provider:
        dag = hx.Dag.of(chart, hx.NodeSpec("look", look, agent="researcher"))
        assert started(lab, analyst(model, does=does), dag).wait(120)["look"] == "Black."
    assert provider.refusals == []
    assert [pictures_in(asked) for asked in provider.asked] == [1]


@pytest.mark.parametrize(
    "nothing",
    [Say("\n\n"), Say(), Say(refusal=True), Say("fetch(size=1)")],
    ids=["blank", "thoughts", "filtered", "written call"],
)
def test_the_model_is_asked_again_after_no_answer(lab, model, nothing):
    call = Say(calls=[("fetch", {"size": 1})])
    with StrictProvider(in_order(call, nothing, call, Say("Done."))) as provider:
        assert started(lab, analyst(model, tools=[fetch])).wait(120)["order"] == "Done."
    assert provider.refusals == []
