"""What `test_receipts.py` shares with the tests of the judge."""

from __future__ import annotations

import json

from hexdag_lab.model_calls.listener import HeardCall
from hexdag_lab.model_calls.recorder import CallEnd
from hexdag_lab.model_calls.request import ModelRequest
from hexdag_lab.model_calls.response import read_response
from tests.model_calls.billing import KEY, body_of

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


def chat(content="Hi", finish="stop", usage=(), **fields):
    choice = {"message": {"content": content}, "finish_reason": finish}
    return {"choices": [choice], "usage": {"prompt_tokens": 1000, "completion_tokens": 100, **dict(usage)}, **fields}


def form_with(order):
    return {"type": "json_schema", "json_schema": {"schema": {"properties": {name: {} for name in order}}}}
