"""What each format reads from a response, and which requests the broker would forward. The shapes are the SDKs'."""

from __future__ import annotations

import json
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from hexdag_lab.model_calls.broker.rules import objection_to
from hexdag_lab.model_calls.formats import FORMATS, format_of
from hexdag_lab.model_calls.formats.format import ModelAnswer, TokenUsage
from hexdag_lab.model_calls.receipts import route_of
from hexdag_lab.model_calls.request import ModelRequest
from hexdag_lab.model_calls.response import ResponseReader, read_response
from tests.model_calls.providers import ANSWER, ARGUMENTS, CACHED, Json, reply_to

CHAT, RESPONSES, EMBEDDINGS = "/v1/chat/completions", "/v1/responses", "/v1/embeddings"
ANTHROPIC, OLLAMA = "/v1/messages", "/api/chat"
GEMINI, GEMINI_STREAM = "/v1beta/models/m:generateContent", "/v1beta/models/m:streamGenerateContent"
EVENTS = "text/event-stream"
HELLO = [{"role": "user", "content": "hello"}]
PLAIN: dict[str, Json] = {
    CHAT: {"model": "m", "messages": HELLO},
    RESPONSES: {"model": "m", "input": "hello"},
    EMBEDDINGS: {"model": "m", "input": "hello"},
    ANTHROPIC: {"model": "m", "messages": HELLO, "max_tokens": 9},
    GEMINI: {"contents": [{"parts": [{"text": "hello"}]}]},
    OLLAMA: {"model": "m", "messages": HELLO},
}


def answer_of(path: str, *events: object, end: bytes = b"") -> ModelAnswer:
    content = b"".join(f"data: {json.dumps(event)}\n\n".encode() for event in events)
    return read_response(format_of(path), 200, EVENTS, content + end).answer


def request_of(path: str, fields: Json) -> ModelRequest:
    request = ModelRequest.parse(f"http://127.0.0.1{path}", {}, json.dumps(PLAIN[path] | fields).encode())
    assert request is not None
    return request


# -- responses


@pytest.mark.parametrize("path", [CHAT, RESPONSES, ANTHROPIC, GEMINI_STREAM, OLLAMA])
@pytest.mark.parametrize("tools", [[], [{"name": "weather"}]], ids=["text", "tool"])
@pytest.mark.parametrize("size", [1, 7, 100_000])
def test_a_stream_is_read_in_chunks_of_any_size_and_ends_with_its_last_byte(path: str, tools: Any, size: int) -> None:
    body = {"model": "m", "stream": True, "tools": tools}
    turn, reply = reply_to(path, {**body, "stream_options": {"include_usage": True}})
    content = b"".join(reply.chunks)
    reader = ResponseReader(format_of(path), 200, reply.content_type, hides_usage=path == CHAT)
    passed = b""
    for start in range(0, len(content), size):
        assert not reader.has_ended
        passed += reader.feed(content[start : start + size])
    assert reader.has_ended == (path != GEMINI_STREAM)  # which has no last event
    assert passed == reader.content == b"".join(reply_to(path, body)[1].chunks)
    answer = reader.answer
    assert answer.usage == TokenUsage(turn.input_tokens, turn.output_tokens, CACHED * (path != OLLAMA))
    assert (answer.text, answer.is_complete) == ("" if tools else ANSWER, True)
    assert [json.loads(tool.arguments) for tool in answer.tools.values()] == [ARGUMENTS] * len(tools)


_CACHE = {"cached_tokens": 60, "cache_write_tokens": 30}
_CLAUDES = {"input_tokens": 10, "cache_read_input_tokens": 60, "cache_creation_input_tokens": 30, "output_tokens": 1}
_STARTED = {"type": "message_start", "message": {"usage": _CLAUDES}}
_GEMINIS = {"promptTokenCount": 90, "toolUsePromptTokenCount": 10, "candidatesTokenCount": 4, "thoughtsTokenCount": 5}
USAGES = {
    "cache": (
        CHAT,
        [{"usage": {"prompt_tokens": 100, "completion_tokens": 9, "prompt_tokens_details": _CACHE}}],
        (100, 9, 60, 30),
    ),
    "thinking only in the total": (
        CHAT,
        [{"usage": {"prompt_tokens": 100, "completion_tokens": 4, "total_tokens": 109}}],
        (100, 9),
    ),
    "embeddings with only a total": (EMBEDDINGS, [{"usage": {"total_tokens": 100}}], (100, 0)),
    "cache of responses": (
        RESPONSES,
        [{"usage": {"input_tokens": 100, "output_tokens": 9, "input_tokens_details": _CACHE}}],
        (100, 9, 60, 30),
    ),
    "cache beside the input": (
        ANTHROPIC,
        [_STARTED, {"type": "message_delta", "usage": {"input_tokens": None, "output_tokens": 9}}],
        (100, 9, 60, 30),
    ),
    "a later count replaces the first": (
        ANTHROPIC,
        [_STARTED, {"type": "message_delta", "usage": {**_CLAUDES, "input_tokens": 20, "output_tokens": 9}}],
        (110, 9, 60, 30),
    ),
    "cache for an hour": (
        ANTHROPIC,
        [{"usage": {**_CLAUDES, "cache_creation": {"ephemeral_1h_input_tokens": 20, "ephemeral_5m_input_tokens": 10}}}],
        (100, 1, 60, 30, 20),
    ),
    "thoughts": (GEMINI, [{"usageMetadata": {**_GEMINIS, "cachedContentTokenCount": 60}}], (100, 9, 60)),
    "a prompt that is all cached": (OLLAMA, [{"done": True, "eval_count": 9}], (0, 9)),
}


@pytest.mark.parametrize("name", USAGES)
def test_usage(name: str) -> None:
    path, events, counts = USAGES[name]
    assert answer_of(path, *events).usage == TokenUsage(*counts)


@pytest.mark.parametrize(
    ("path", "event"),
    [
        (CHAT, {"choices": [{"finish_reason": "length"}]}),
        (
            RESPONSES,
            {"type": "response.incomplete", "response": {"incomplete_details": {"reason": "max_output_tokens"}}},
        ),
        (ANTHROPIC, {"type": "message_delta", "delta": {"stop_reason": "max_tokens"}}),
        (GEMINI, {"candidates": [{"finishReason": "MAX_TOKENS"}]}),
        (OLLAMA, {"done": True, "done_reason": "length"}),
    ],
)
def test_an_answer_at_its_token_limit_is_cut_and_complete(path: str, event: Json) -> None:
    answer = answer_of(path, event)
    assert (answer.is_cut, answer.is_complete) == (True, True)


@pytest.mark.parametrize(
    ("path", "end"),
    [
        (CHAT, b'data: {"error": {"message": "busy", "type": "server_error"}}\n\n'),
        (RESPONSES, b'event: error\ndata: {"type": "error", "code": null, "message": "busy"}\n\n'),
        (RESPONSES, b'data: {"type": "response.failed", "response": {"error": {"message": "busy"}}}\n\n'),
        (ANTHROPIC, b'event: error\ndata: {"type": "error", "error": {"type": "overloaded_error", "message": "busy"}}'),
        (GEMINI, b'{\n  "error": {\n    "code": 503,\n    "message": "busy"\n  }\n}\n'),
        (OLLAMA, b'{"error": "busy"}\n'),
    ],
)
def test_an_error_inside_a_stream_is_read(path: str, end: bytes) -> None:
    assert answer_of(path, end=end).error == "busy"


def _delta(*calls: Json) -> Json:
    return {"choices": [{"delta": {"tool_calls": list(calls)}}]}


def _piece(index: int, arguments: str, name: str = "") -> Json:
    return {"index": index, "function": {"name": name, "arguments": arguments}}


@pytest.mark.parametrize(
    ("path", "events"),
    [
        (CHAT, [_delta(_piece(0, "{", "a"), _piece(1, "{", "b")), _delta(_piece(1, "}"), _piece(0, "}"))]),
        (CHAT, [_delta(_piece(0, "{}", "a")), _delta(_piece(0, "{}", "b"))]),
        (CHAT, [_delta({"custom": {"name": "a", "input": "{}"}}, {"function": {"name": "b", "arguments": {}}})]),
        (
            CHAT,
            [
                {"choices": [{"delta": {"function_call": {"name": "a", "arguments": "{}"}}}]},
                _delta(_piece(1, "{}", "b")),
            ],
        ),
        (RESPONSES, [{"output": [{"type": "custom_tool_call", "name": name, "input": "{}"} for name in "ab"]}]),
    ],
    ids=["interleaved", "one index for all", "custom", "the older form", "custom in responses"],
)
def test_tool_calls_are_kept_apart(path: str, events: list[Json]) -> None:
    assert list(map(str, answer_of(path, *events).tools.values())) == ["a({})", "b({})"]


_NAMES = """arguments args candidates choices content contents delta function functionCall id images index input item
message messages name output parts requests response role text tool_calls tools type usage usageMetadata"""
_KINDS = "content_block_delta content_block_start function_call message message_start namespace response.completed"
_LEAVES = st.sampled_from([None, True, -1, 1e300, float("nan"), "", "\udc80", *_KINDS.split()])
_ANYTHING = st.recursive(
    _LEAVES, lambda inner: st.lists(inner, max_size=2) | st.dictionaries(st.sampled_from(_NAMES.split()), inner)
)


@pytest.mark.slow
@given(st.dictionaries(st.sampled_from(_NAMES.split()), _ANYTHING))
def test_no_format_relies_on_the_type_of_a_field(body: Json) -> None:
    for api_format in FORMATS:
        api_format.read(body, answer := ModelAnswer())
        json.dumps([api_format.messages(body), answer.text], ensure_ascii=False).encode()
        assert api_format.token_limit(body) >= 0
        list(api_format.referred_ids(body))
        api_format.is_function_tool(body)


# -- what the broker forwards

URL, INLINE = "https://example.invalid/a.png", "data:image/png;base64,AAAA"
#: A tool's arguments and results may have any names.
DATA = {"type": "url", "url": URL, "file_id": "file-1"}


def said(*parts: Json, field: str = "messages") -> Json:
    return {field: [{"role": "user", "content": list(parts)}]}


def shown(*parts: Json) -> Json:
    return {"contents": [{"role": "user", "parts": list(parts)}]}


FORWARDED = [
    (CHAT, {"temperature": 0, "seed": 1, "max_completion_tokens": 9, "response_format": {"type": "json_object"}}),
    (CHAT, {"tools": [{"type": "function"}, {"type": "custom"}], "tool_choice": "required"}),
    (CHAT, {"functions": [{"name": "f"}], "function_call": "auto"}),
    (CHAT, said({"type": "image_url", "image_url": {"url": INLINE}}, {"type": "file", "file": {"file_data": INLINE}})),
    (CHAT, said({"type": "text", "text": URL, "cache_control": {"type": "ephemeral"}})),
    (CHAT, {"messages": [{"role": "assistant", "audio": None, "reasoning_details": [{"type": "reasoning.text"}]}]}),
    (RESPONSES, {"reasoning": {"effort": "low", "summary": "auto"}, "text": {"verbosity": "low"}, "top_logprobs": 1}),
    (RESPONSES, {"tools": [{"type": "custom"}, {"type": "namespace", "tools": [{"type": "function"}]}]}),
    (RESPONSES, {"previous_response_id": "given", "input": [{"type": "custom_tool_call_output", "output": "rain"}]}),
    (RESPONSES, {"input": [{"type": "function_call", "id": "given", "caller": {"type": "direct"}, "arguments": URL}]}),
    (RESPONSES, said({"type": "input_image", "image_url": INLINE, "file_id": None}, field="input")),
    (EMBEDDINGS, {"input": [[1, 2], [3]], "dimensions": 8, "encoding_format": "base64"}),
    (ANTHROPIC, {"thinking": {"type": "adaptive"}, "system": "Be brief.", "cache_control": {"type": "ephemeral"}}),
    (ANTHROPIC, {"tools": [{"name": "f"}, {"type": "custom"}], **said({"type": "tool_use", "input": DATA})}),
    (ANTHROPIC, said({"type": "image", "source": {"type": "base64", "data": "AAAA"}}, {"type": "thinking"})),
    (ANTHROPIC, said({"type": "text", "text": "rain", "citations": [{"type": "char_location"}]})),
    (GEMINI, {"generationConfig": {"topP": 1, "max_output_tokens": 9}, "toolConfig": {"functionCallingConfig": {}}}),
    (GEMINI, {"generation_config": {"top_k": 1}, "tools": [{"function_declarations": []}]}),
    (GEMINI, shown({"functionCall": {"args": DATA}}, {"functionResponse": {"response": DATA}})),
    (GEMINI, shown({"inlineData": {"mimeType": "image/png", "data": "AAAA"}})),
    (OLLAMA, {"options": {"temperature": 0, "num_predict": 9}, "format": "json", "tools": [{"function": {}}]}),
    (OLLAMA, {"messages": [{"images": ["AAAA"], "tool_calls": [{"function": {"arguments": DATA}}]}]}),
]
#: These are refused even if the run's own calls have had them.
REFUSED = [
    (CHAT, said({"type": "image_url", "image_url": {"url": URL}})),
    (CHAT, said({"type": "image_url", "image_url": URL})),
    (CHAT, said({"type": "video_url", "video_url": {"url": URL}})),
    (CHAT, said({"type": "input_audio", "input_audio": {"data": URL}})),
    (CHAT, said({"type": "file", "file": {"file_id": "file-1"}})),
    (CHAT, said({"type": "file", "file": {"file_data": URL}})),
    (CHAT, {"messages": [{"role": "assistant", "audio": {"id": "audio-1"}}]}),
    (CHAT, {"web_search_options": {}}),
    (CHAT, {"plugins": [{"id": "web"}]}),
    (CHAT, {"data_sources": [{"type": "azure_search"}]}),
    (CHAT, {"tools": [{"type": "browser_search"}]}),
    *((RESPONSES, {"tools": [{"type": kind}]}) for kind in ("web_search", "file_search", "mcp", "code_interpreter")),
    (RESPONSES, {"tools": [{"type": "namespace", "tools": [{"type": "mcp"}]}]}),
    (RESPONSES, {"previous_response_id": "another"}),
    (RESPONSES, {"conversation": {"id": "another"}}),
    (RESPONSES, {"prompt": {"id": "another"}}),
    (RESPONSES, {"input": [{"id": "another"}]}),
    (RESPONSES, {"input": [{"type": "mcp_approval_response", "approve": True}]}),
    (RESPONSES, said({"type": "input_file", "file_url": URL}, field="input")),
    (RESPONSES, {"input": [{"type": "function_call_output", "output": [{"type": "input_image", "image_url": URL}]}]}),
    (EMBEDDINGS, {"input": [{"image": URL}]}),
    *((ANTHROPIC, {"tools": [{"type": kind}]}) for kind in ("web_fetch_20250910", "code_execution_20250825")),
    (ANTHROPIC, {"mcp_servers": [{"type": "url", "url": URL}]}),
    (ANTHROPIC, {"container": "another"}),
    (ANTHROPIC, {"thread": {"id": "another"}}),
    (ANTHROPIC, said({"type": "document", "source": {"type": "file", "file_id": "file-1"}})),
    (ANTHROPIC, said({"type": "tool_result", "content": [{"type": "image", "source": {"type": "url", "url": URL}}]})),
    *((GEMINI, {"tools": [{name: {}, "functionDeclarations": []}]}) for name in ("urlContext", "google_search")),
    (GEMINI, {"cachedContent": "cachedContents/1"}),
    (GEMINI, shown({"file_data": {"file_uri": URL}})),
    (GEMINI, shown({"functionResponse": {"response": {}, "parts": [{"fileData": {"fileUri": URL}}]}})),
]
#: These are forwarded only if the run's own calls have had them.
ONLY_AS_IN_THE_RUN = [
    (CHAT, {"store": True}),
    (CHAT, {"service_tier": "priority"}),
    (RESPONSES, {"background": True}),
    (RESPONSES, {"reasoning": {"mode": "pro"}}),
    (ANTHROPIC, {"speed": "fast"}),
    (GEMINI, {"toolConfig": {"retrievalConfig": {}}}),
    (GEMINI, {"generationConfig": {"responseModalities": ["IMAGE"]}}),
    (OLLAMA, {"options": {"num_ctx": 10**6}}),
]


def objection(path: str, fields: Json, *, of_run: Json) -> str:
    return objection_to(request_of(path, fields), route_of(request_of(path, of_run)), {"given"})


@pytest.mark.parametrize(("path", "fields"), FORWARDED)
def test_inline_content_sampling_options_and_function_tools_are_forwarded(path: str, fields: Json) -> None:
    assert objection(path, fields, of_run={}) == ""


@pytest.mark.parametrize(("path", "fields"), REFUSED)
def test_what_makes_a_provider_fetch_run_or_recall_something_is_refused(path: str, fields: Json) -> None:
    assert objection(path, fields, of_run=fields)


@pytest.mark.parametrize(("path", "fields"), ONLY_AS_IN_THE_RUN)
def test_other_options_must_be_the_runs(path: str, fields: Json) -> None:
    assert objection(path, fields, of_run={})
    assert objection(path, fields, of_run=fields) == ""
