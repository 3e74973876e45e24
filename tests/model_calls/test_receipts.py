"""What the lab concludes from a response: whose failure it is, what it has cost, and what was said."""

from __future__ import annotations

import json
from fractions import Fraction

import pytest
from genai_prices import Usage, calc_price

import hexdag_lab as hx
from hexdag_lab.core.runs.model_calls import CallReceipt, CallSource
from hexdag_lab.judge.plain_files.prompts.calls import RecordedCall, decode_calls, encode_calls
from hexdag_lab.model_calls.listener import HeardCall
from hexdag_lab.model_calls.receipts import receipt_for, reservation_for
from hexdag_lab.model_calls.recorder import CallEnd
from hexdag_lab.model_calls.request import ModelRequest
from hexdag_lab.model_calls.response import read_response
from hexdag_lab.runtime.publish.tracing import _gen_ai_attributes
from tests.model_calls.billing import KEY, ask, body_of

CHAT, MESSAGES, RESPONSES = "/v1/chat/completions", "/v1/messages", "/v1/responses"
CLAUDE, TIERED = "claude-sonnet-4-6", "gpt-6.1-terra"


def heard(said, status=200, path=CHAT, model="gpt-4o", key=KEY, **options):
    """A list is a stream."""
    content = json.dumps(body_of("Hello", model, input="Hello", **options)).encode()
    request = ModelRequest.parse(f"http://127.0.0.1:9{path}", {"Authorization": f"Bearer {key}"}, content)
    kind, text = "application/json", json.dumps(said)
    if isinstance(said, list):
        kind, text = "text/event-stream", "".join(f"data: {json.dumps(event)}\n\n" for event in said)
    return HeardCall(request, CallEnd(read_response(request.format, status, kind, text.encode())), 0.0, 0.0)


def recorded(*arguments, **options):
    return RecordedCall.of(heard(*arguments, **options))


def chat(content="Hi", finish="stop", usage=(), **fields):
    choice = {"message": {"content": content}, "finish_reason": finish}
    return {"choices": [choice], "usage": {"prompt_tokens": 1000, "completion_tokens": 100, **dict(usage)}, **fields}


def error(message="No", **fields):
    return {"error": {"message": message, **fields}}


def listed(model, **tier):
    return Fraction(calc_price(Usage(input_tokens=1000, output_tokens=100), model, price_context=tier).total_price)


@pytest.mark.parametrize(
    ("status", "said", "is_of_provider"),
    [
        *((status, error(), True) for status in (401, 402, 403, 408, 429, 500, 529)),
        *((status, error(), False) for status in (400, 404, 413, 422)),
        (400, error("Your credit balance is too low", type="invalid_request_error"), True),
        (400, error("Cannot read 'Is this about billing or credit?'"), False),
        (403, error("Your input was flagged"), False),
        (200, error(code=502), True),
        (200, error(code=400), False),
        (200, [error(type="overloaded_error")], True),
        (200, [error(type="invalid_request_error")], False),
        (200, chat("", "error"), True),
        (200, chat("Half", "insufficient_system_resource"), True),
        (200, [{"choices": [{"delta": {"content": "Half"}}]}], True),
        (200, "A proxy's page", True),
    ],
)
def test_one_rule_says_for_graphs_and_files_whether_the_provider_has_failed(status, said, is_of_provider):
    call = recorded(said, status)
    assert call.has_failed
    assert call.is_transient == call.receipt.is_transient == is_of_provider


def test_a_stream_with_nothing_but_an_error_is_free_although_its_sdk_hangs_up():
    call = heard([{"type": "error", **error(type="overloaded_error")}], path=MESSAGES, model=CLAUDE)
    assert RecordedCall.of(call._replace(end=call.end._replace(fault="lost"))).receipt.price == 0


OWN_KEY_AT_GATEWAY = {"cost": 0.01, "is_byok": True, "cost_details": {"upstream_inference_cost": 0.2}}


@pytest.mark.parametrize(
    ("asked", "said", "price"),
    [
        ("gpt-4o", chat(usage={"cost": 0.016}), Fraction("0.016")),
        ("gpt-4o", chat(usage={"cost": 0}), 0),
        ("gpt-4o", chat(usage=OWN_KEY_AT_GATEWAY), Fraction("0.21")),
        *(("gpt-4o", chat(usage={"cost": odd}), listed("gpt-4o")) for odd in (-1, "free", True, float("nan"))),
        ("gpt-4o-mini", chat(model="gpt-4o"), listed("gpt-4o")),
        ("gpt-4o", chat(model="an-internal-name"), listed("gpt-4o")),
        (TIERED, chat(service_tier="flex"), listed(TIERED, service_tier="flex")),
    ],
)
def test_a_price_follows_the_response(asked, said, price):
    assert recorded(said, model=asked).receipt.price == price


def test_an_own_price_beats_what_the_response_says():
    call = heard(chat(model="gpt-4o", usage={"cost": 5}), model="prod")
    assert receipt_for("", call.request, call.end, hx.Models(prices={"prod": (1000, 0)}), 0.0).price == 1


def test_a_dearer_tier_reserves_more():
    requests = [heard({}, model=TIERED, service_tier=tier).request for tier in ("flex", "auto", "priority")]
    flex, standard, priority = (reservation_for(request, hx.Models()) for request in requests)
    assert flex == standard < priority / 1.5


def test_a_stated_cost_gives_rates_to_a_name_that_no_list_has():
    assert recorded(chat(usage={"cost": 0.011}), model="router").receipt.rates == (10, 10)


def test_a_compaction_and_an_advisor_are_counted_once():
    counts = {"input_tokens": 1000, "output_tokens": 100}
    steps = [{"type": "compaction"}, {"type": "advisor_message", "model": "claude-haiku-4-5"}, {"type": "message"}]
    events = [
        {"type": "message_start", "message": {"usage": {"cache_read_input_tokens": 900}}},
        {"type": "message_delta", "usage": {**counts, "iterations": [step | counts for step in steps]}},
    ]
    receipt = recorded(events, path=MESSAGES, model=CLAUDE).receipt
    assert (receipt.input_tokens, receipt.price) == (3000, 2 * listed(CLAUDE) + listed("claude-haiku-4-5"))


THOUGHT = {"type": "thinking", "thinking": [{"type": "text", "text": "Hm"}]}


@pytest.mark.parametrize(
    ("path", "said", "text", "thinking"),
    [
        (CHAT, chat([THOUGHT, {"type": "text", "text": "Hi"}]), "Hi", "Hm"),
        (CHAT, {"choices": [{"message": {"content": "Hi", "function_call": {"name": ""}}}]}, "Hi", ""),
        (MESSAGES, {"content": [{"type": "thinking", "thinking": "Hm"}]}, "", "Hm"),
        (RESPONSES, {"output": [{"type": "message", "content": [{"type": "output_text", "text": ""}]}]}, "", ""),
        (f"{RESPONSES}/compact", {"output": [{"type": "message", "role": "user", "content": "Hello"}]}, "", ""),
    ],
)
def test_an_answer_has_only_what_the_model_has_said(path, said, text, thinking):
    answer = recorded(said, path=path).texts.answer()
    assert (answer.text, answer.thinking, answer.tools) == (text, thinking, {})


@pytest.mark.parametrize(("key", "shown"), [("anything", "anything"), ("not-needed", "not-needed"), (KEY, "<hidden>")])
def test_a_stand_in_for_a_key_is_hidden_only_in_errors(key, shown):
    assert recorded(chat(key), key=key).answer() == shown
    assert recorded(error(key), 401, key=key).texts.answer().error == "<hidden>"


def form_with(order):
    return {"type": "json_schema", "json_schema": {"schema": {"properties": {name: {} for name in order}}}}


def test_each_order_of_a_schema_has_its_own_answer(inline_lab, model):
    @hx.node
    def classify(url: str, order: str = "ab", edit: int = 0):
        return ask(url, "Hello", response_format=form_with(order))

    run = inline_lab.start(hx.Dag.of(classify), inputs={"url": model.url})
    answers = [run.wait(30)["classify"]]
    for edit, order in enumerate(["ba", "ab", "ba"], 1):
        run.set_params("classify", {"order": order, "edit": edit}).wait(30)
        answers.append(run.wait(30)["classify"])
    assert answers == ["0", "1", "0", "1"]


def test_a_files_older_answer_still_fits_the_order_that_it_was_given_for():
    first, second = (heard(chat(), response_format=form_with(order)) for order in ("ba", "ab"))
    stored = RecordedCall.of(first)._replace(digest=first.request.unordered_digest())
    (call,) = decode_calls(encode_calls([stored]))
    assert call.digest == first.request.digest() != second.request.digest()


def test_a_span_names_the_provider_by_its_host():
    found = _gen_ai_attributes(CallReceipt("1", "llama", "api.groq.com:443"), CallSource())
    names = ("gen_ai.provider.name", "server.address", "server.port")
    assert [found[name] for name in names] == ["groq", "api.groq.com", 443]
