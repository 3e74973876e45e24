"""A request is replayed although its client has given the tool calls random ids, as magentic does."""

import json

from hexdag_lab.model_calls.request import ModelRequest


def digest_of(called, answered):
    calls = [{"id": call_id, "function": {"name": f"tool{number}"}} for number, call_id in enumerate(called)]
    results = [{"role": "tool", "tool_call_id": call_id, "content": "done"} for call_id in answered]
    body = {"model": "gpt-4o", "messages": [{"role": "assistant", "tool_calls": calls}, *results]}
    return ModelRequest.parse("http://127.0.0.1/v1/chat/completions", {}, json.dumps(body).encode()).digest()


def test_random_ids_only_tell_which_result_belongs_to_which_call():
    first, second = ["0a1b2c3d4", "123456789"], ["ffe001234", "9c9c9c9c9"]
    assert digest_of(first, first) == digest_of(second, second)
    assert digest_of(first, first) != digest_of(first, reversed(first))


def test_a_providers_ids_count_as_in_earlier_recordings():
    assert digest_of(["call_a"], ["call_a"]) != digest_of(["call_b"], ["call_b"])
