"""A stream that fails is booked, whatever the model was writing at that moment."""

import json

import pytest

import hexdag_lab as hx
from hexdag_lab.model_calls.receipts import receipt_for
from hexdag_lab.model_calls.recorder import CallEnd
from hexdag_lab.model_calls.request import ModelRequest
from hexdag_lab.model_calls.response import read_response

PIECE = "x" * 500
RESPONSES, CHAT, MESSAGES = "/v1/responses", "/v1/chat/completions", "/v1/messages"
GEMINI, BEDROCK = "/v1beta/models/invented:streamGenerateContent", "/model/invented/converse-stream"
DELTAS = """output_text function_call_arguments custom_tool_call_input reasoning_text reasoning_summary_text
mcp_call_arguments code_interpreter_call_code audio"""


def chat(index=0, **delta):
    return CHAT, {"choices": [{"index": index, "delta": delta}]}


def gemini(index=0, **part):
    return GEMINI, {"candidates": [{"index": index, "content": {"parts": [part]}}]}


EVENTS = [
    *((RESPONSES, {"type": f"response.{kind}.delta", "output_index": 0, "delta": PIECE}) for kind in DELTAS.split()),
    (RESPONSES, {"type": "response.output_item.done", "item": {"type": "reasoning", "encrypted_content": PIECE}}),
    chat(tool_calls=[{"index": 0, "function": {"arguments": PIECE}}]),
    chat(reasoning_content=PIECE),
    chat(reasoning_details=[{"type": "reasoning.encrypted", "data": PIECE}]),
    chat(thinking_blocks=[{"type": "thinking", "thinking": PIECE}]),
    chat(audio={"transcript": PIECE}),
    chat(index=1, content=PIECE),
    (MESSAGES, {"type": "content_block_delta", "delta": {"thinking": PIECE}}),
    (MESSAGES, {"type": "content_block_delta", "delta": {"partial_json": PIECE}}),
    (MESSAGES, {"type": "content_block_start", "content_block": {"type": "redacted_thinking", "data": PIECE}}),
    gemini(text=PIECE, thought=True),
    gemini(functionCall={"partialArgs": [{"stringValue": PIECE}]}),
    gemini(executableCode={"code": PIECE}),
    gemini(index=1, text=PIECE),
    (BEDROCK, {"contentBlockDelta": {"delta": {"toolUse": {"input": PIECE}}}}),
    (BEDROCK, {"contentBlockDelta": {"delta": {"reasoningContent": {"redactedContent": PIECE}}}}),
    ("/api/chat", {"message": {"thinking": PIECE}}),
]


def streamed(path, *events):
    body = {"model": "invented", "input": "Hi", "messages": [], "contents": []}
    request = ModelRequest.parse(f"http://127.0.0.1{path}", {}, json.dumps(body).encode())
    content = "".join(f"data: {json.dumps(event)}\n\n" for event in events).encode()
    return request, read_response(request.format, 200, "text/event-stream", content)


def price_after(path, *events):
    """An output token costs 1, and the prompt a little."""
    request, response = streamed(path, *events, {"error": {"message": "It has failed"}})
    return receipt_for("", request, CallEnd(response), hx.Models(prices={"invented": (1, 10**6)}), 0.0).price


@pytest.mark.parametrize(("path", "event"), EVENTS, ids=lambda value: str(value).replace(PIECE, "")[:90])
def test_the_estimate_covers_what_has_come_before_the_error(path, event):
    assert len(PIECE) <= price_after(path, event) < 2 * len(PIECE)


def test_hidden_thinking_is_work_too_but_an_error_alone_is_free():
    assert price_after(RESPONSES, {"type": "response.output_item.added", "item": {"type": "reasoning"}}) > 0
    assert price_after(RESPONSES, {"type": "response.created", "response": {"id": "resp_1"}}) == 0


def test_the_last_event_of_a_whole_stream_does_not_double_its_calls_and_thoughts():
    call = {"type": "function_call", "name": "add", "call_id": "1", "arguments": "{}"}
    thinking = {"type": "reasoning", "summary": [{"text": "Hm."}]}
    _, response = streamed(
        RESPONSES,
        {"type": "response.reasoning_summary_text.delta", "output_index": 0, "delta": "Hm."},
        {"type": "response.output_item.added", "output_index": 1, "item": {**call, "arguments": ""}},
        {"type": "response.function_call_arguments.delta", "output_index": 1, "delta": "{}"},
        {"type": "response.completed", "response": {"output": [thinking, call]}},
    )
    assert response.answer.shown_output == "Hm.add({})"
