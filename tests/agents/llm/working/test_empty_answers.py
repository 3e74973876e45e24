"""Blank text, thoughts alone, a filtered answer and a call that is only written down are no result of a node."""

import pytest

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import Misbehaviour, ToolCall, in_turn
from tests.agents.conftest import NEEDS_MODELS
from tests.agents.llm.working.tool_users import Offer, researcher, shop, started

pytestmark = NEEDS_MODELS

FILTERED = Misbehaviour(text="The price is", finish="content_filter")
NOTHING = {
    "empty": "",
    "blank": " \n\u200b\n",
    "thoughts": "<think>\nI can answer.\n</think>\n\n",
    "other tags": "<thinking>I can answer.</thinking>",
    "only their end": "I can answer.\n</think>\n",
    "filtered": FILTERED,
    "filtered whole": Misbehaviour(finish="content_filter"),
}
WRITTEN_CALL = '<tool_call>\n{"name": "search", "arguments": {"query": "Aero"}}\n</tool_call>'


def price():
    """Name the price."""


def offer() -> Offer:
    """Name the price."""


def maybe_offer() -> Offer | None:
    """Name the price."""


def asking(lab, endpoint, function, **options):
    agent = hx.LLMAgent("clerk", model="scripted", url=endpoint.url, votes=False, **options)
    return started(lab, agent, hx.Dag.of(hx.NodeSpec("price", function, agent="clerk")))


@pytest.mark.parametrize("does", ["", "Finds prices"], ids=["one question", "conversation"])
@pytest.mark.parametrize("nothing", NOTHING.values(), ids=NOTHING)
def test_after_an_answer_with_nothing_in_it_the_model_is_asked_again(lab, serve, nothing, does):
    endpoint = serve(in_turn(nothing, "9,000"))
    assert asking(lab, endpoint, price, does=does).wait(60)["price"] == "9,000"
    assert len(endpoint.asked) == 2


@pytest.mark.parametrize("does", ["", "Finds prices"], ids=["one question", "conversation"])
@pytest.mark.parametrize("blank", ["", "\n"])
def test_the_model_is_told_why_and_not_by_a_system_message(lab, serve, does, blank):
    endpoint = serve(in_turn(blank, "9,000"))
    asking(lab, endpoint, price, does=does).wait(60)
    first, second = (request.body["messages"] for request in endpoint.asked)
    assert second[:-1] == first
    assert second[-1]["role"] == "user"
    assert second[-1]["content"].startswith("Your last answer was blank")


@pytest.mark.parametrize("does", ["", "Finds prices"], ids=["one question", "conversation"])
def test_a_filtered_answer_is_no_result_although_it_fits_the_schema(lab, serve, does):
    endpoint = serve(in_turn(Misbehaviour(text='{"price": 1}', finish="content_filter"), {"price": 9}))
    assert asking(lab, endpoint, offer, does=does).wait(60)["price"] == Offer(price=9)


def test_a_filtered_answer_does_not_count_as_none(lab, serve):
    with pytest.raises(hx.RunFailed, match="stopped by a filter"):
        asking(lab, serve(FILTERED), maybe_offer).wait(60)


def test_a_model_that_writes_its_call_as_text_is_told_so(serve, tmp_path, pool):
    endpoint = serve(in_turn(WRITTEN_CALL, ToolCall("search", {"query": "Aero"}), "9,000"))
    with hx.Lab(pool=pool, store="memory://") as lab:
        assert started(lab, researcher(endpoint, shop(tmp_path))).wait(120)["order"] == "9,000"
    _, second, third = (request.body["messages"] for request in endpoint.asked)
    assert "Your last answer was a tool call written as text" in second[-1]["content"]
    assert third[: len(second)] == second


@pytest.mark.parametrize(
    ("text", "is_call"),
    [
        (WRITTEN_CALL, True),
        (WRITTEN_CALL * 2, True),
        ('{"name": "search", "parameters": {"query": "a"}}', True),
        ('```json\n{"type": "function", "function": {"name": "search", "arguments": "{}"}}\n```', True),
        ('[TOOL_CALLS][{"name": "search", "arguments": {}}]', True),
        ('[TOOL_CALLS]search[ARGS]{"query": "a"}', True),
        ('<|python_tag|>[search(query="a")]', True),
        ('search(query="a")', True),
        ('```tool_code\nprint(default_api.search(query="a"))\n```', True),
        ("<tool_call><function=search>\n<parameter=query>a</parameter>\n</function></tool_call>", True),
        ('<function_calls><invoke name="search"></invoke></function_calls>', True),
        ("search", False),
        ('{"name": "search", "price": 3}', False),
        ('{"name": "weather", "arguments": {"query": "search"}}', False),
        ('re.search("a", text)', False),
        (f"The model should send this: {WRITTEN_CALL}", False),
        ('search(query="a") has found nothing.', False),
        ("search" + "(" * 5000, False),
    ],
    ids=lambda value: str(value)[:30],
)
def test_only_a_text_with_nothing_but_calls_of_its_own_tools_is_a_written_call(text, is_call):
    from hexdag_lab.agents.llm.working.empty_answers import is_written_call

    assert is_written_call(text, {"search"}) is is_call


@pytest.mark.parametrize(
    ("nothing", "error"),
    [
        ("\n", "blank; raise retries"),
        (NOTHING["thoughts"], "only thoughts; raise retries"),
        (FILTERED, "stopped by a filter; reword the task"),
        (WRITTEN_CALL, "a tool call written as text; turn on the server's parser"),
    ],
)
def test_after_its_retries_the_error_says_what_the_model_gave(lab, serve, tmp_path, nothing, error):
    endpoint = serve(nothing)
    with pytest.raises(hx.RunFailed, match=f"no result in 2 answers, and the last was {error}"):
        started(lab, researcher(endpoint, shop(tmp_path), retries=1)).wait(60)
    assert len(endpoint.asked) == 2


def test_a_retry_of_the_failed_node_asks_the_model_and_does_not_replay_the_failure(lab, serve, tmp_path):
    endpoint = serve(in_turn("\n", "\n", "\n", "9,000"))
    run = started(lab, researcher(endpoint, shop(tmp_path)))
    with pytest.raises(hx.RunFailed, match="no result in 3 answers"):
        run.wait(60)
    run.retry("order")
    assert run.wait(60)["order"] == "9,000"


@pytest.mark.parametrize("does", ["", "Finds prices"], ids=["one question", "conversation"])
def test_the_fallback_is_asked_when_the_first_model_has_used_its_retries(lab, serve, does):
    fallback = hx.Endpoint("other", serve("9,000").url)
    assert asking(lab, serve("\n"), price, does=does, fallback=fallback).wait(60)["price"] == "9,000"


@pytest.mark.parametrize("does", ["", "Finds prices"], ids=["one question", "conversation"])
def test_a_recording_has_the_words_of_0_10_after_an_answer_without_any_text(lab, serve, does, tmp_path):
    tape = tmp_path / "tape.jsonl"
    asking(lab, serve(in_turn("", "9,000")), price, does=does, record=tape).wait(60)
    assert "Please return text" in tape.read_text()
    assert "Your last answer" not in tape.read_text()
