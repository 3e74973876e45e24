"""What a checked file's record of a call concludes from the response."""

from __future__ import annotations

from fractions import Fraction

import pytest
from genai_prices import Usage, calc_price

from hexdag_lab.judge.plain_files.prompts.calls import RecordedCall, decode_calls, encode_calls
from tests.model_calls.billing import KEY
from tests.model_calls.receipts_kit import CHAT, CLAUDE, MESSAGES, RESPONSES, TIERED, chat, form_with, heard


def recorded(*arguments, **options):
    return RecordedCall.of(heard(*arguments, **options))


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


def test_a_files_older_answer_still_fits_the_order_that_it_was_given_for():
    first, second = (heard(chat(), response_format=form_with(order)) for order in ("ba", "ab"))
    stored = RecordedCall.of(first)._replace(digest=first.request.unordered_digest())
    (call,) = decode_calls(encode_calls([stored]))
    assert call.digest == first.request.digest() != second.request.digest()
