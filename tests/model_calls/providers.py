"""`Providers`: a server on 127.0.0.1 that answers as OpenAI, Anthropic, Gemini and Ollama do, and counts tokens.

A request that offers tools gets a call of the first, and any other gets `ANSWER`. The shapes follow the types of each
provider's SDK. No provider's code is used here, and none of the lab's.
"""

from __future__ import annotations

import gzip
import json
import socket
import threading
import zlib
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any, NamedTuple

Json = dict[str, Any]

PIECES = ("It", " rains", " in", " Tromsø", " ☔")
ANSWER = "".join(PIECES)
ARGUMENTS = {"city": "Tromsø"}
ARGUMENT_PIECES = ('{"city"', ': "Trom', 'sø"}')
VECTOR = [0.5, 0.25]
CACHED, THOUGHT = 2, 3  #: tokens among those of each prompt, and of each answer
_TOOL_RESULTS = (b'"tool"', b"function_call_output", b"tool_result", b"functionResponse", b"function_response")


class Turn(NamedTuple):
    """What the model is asked, and what it says: `ANSWER`, or a call of the `tool`."""

    path: str
    body: Json
    tool: str
    input_tokens: int
    output_tokens: int

    @property
    def model(self) -> str:
        return self.body.get("model") or self.path.rpartition("/")[2].partition(":")[0]

    @property
    def id(self) -> str:
        return f"{self.input_tokens:06}"


@dataclass
class Reply:
    """A response. A test may change it before it is sent.

    Attributes:
        chunks: With `is_stream`, each is sent by itself. `HANG` and `HANG_UP` may stand among them.
    """

    chunks: list[bytes]
    content_type: str = "application/json"
    status: int = 200
    headers: list[tuple[str, str]] = field(default_factory=list)
    is_stream: bool = False
    is_compressed: bool = False

    @classmethod
    def of(cls, body: object, status: int = 200) -> Reply:
        return cls([_dump(body).encode()], status=status)


HANG = b"<hang>"  #: nothing more is sent until `Providers.go_on` is set
HANG_UP = b"<hang up>"


class Received(NamedTuple):
    """A request as it has arrived. `port` tells its connection, and `turn` is None if it asks no model."""

    target: str
    headers: list[tuple[str, str]]
    content: bytes
    port: int
    turn: Turn | None


def _dump(value: object) -> str:
    return json.dumps(value, ensure_ascii=False).encode(errors="backslashreplace").decode()


def _events(events: Iterable[Json], *, end: str = "\n\n", last: str = "") -> Reply:
    chunks = [(f"event: {each['type']}\n" if "type" in each else "") + f"data: {_dump(each)}{end}" for each in events]
    return Reply(
        [each.encode() for each in [*chunks, last] if each], "text/event-stream; charset=utf-8", is_stream=True
    )


# -- OpenAI


def _openai_usage(turn: Turn) -> Json:
    return {
        "prompt_tokens": turn.input_tokens,
        "completion_tokens": turn.output_tokens,
        "total_tokens": turn.input_tokens + turn.output_tokens,
        "prompt_tokens_details": {"cached_tokens": CACHED},
        "completion_tokens_details": {"reasoning_tokens": THOUGHT},
    }


def _openai_reply(turn: Turn, kinds: tuple[str, str], whole: Json, pieces: list[Json]) -> Reply:
    head = {"id": f"chatcmpl-{turn.id}", "created": 1, "model": turn.model}
    if not turn.body.get("stream"):
        return Reply.of({**head, "object": kinds[0], "choices": [{"index": 0, **whole}], "usage": _openai_usage(turn)})
    events: list[Json] = [{"choices": [{"index": 0, "finish_reason": None, **piece}]} for piece in pieces]
    if (turn.body.get("stream_options") or {}).get("include_usage"):
        events.append({"choices": [], "usage": _openai_usage(turn)})
    return _events(({**head, "object": kinds[1], **event} for event in events), last="data: [DONE]\n\n")


def _chat(turn: Turn) -> Reply:
    message: Json = {"role": "assistant", "content": ANSWER, "refusal": None, "annotations": []}
    deltas: list[Json] = [{"content": piece} for piece in PIECES]
    if turn.tool:
        call = {"id": f"call_{turn.id}", "type": "function"}
        function = {"name": turn.tool, "arguments": "".join(ARGUMENT_PIECES)}
        message |= {"content": None, "tool_calls": [{**call, "function": function}]}
        calls = [{**call, "function": {"name": turn.tool, "arguments": ""}}]
        calls += [{"function": {"arguments": piece}} for piece in ARGUMENT_PIECES]
        deltas = [{"tool_calls": [{"index": 0, **each}]} for each in calls]
    end = {"finish_reason": "tool_calls" if turn.tool else "stop"}
    pieces = [*({"delta": delta} for delta in [{"role": "assistant", "content": ""}, *deltas]), {"delta": {}, **end}]
    return _openai_reply(turn, ("chat.completion", "chat.completion.chunk"), {"message": message, **end}, pieces)


def _completion(turn: Turn) -> Reply:
    pieces = [*({"text": piece} for piece in PIECES), {"text": "", "finish_reason": "stop"}]
    return _openai_reply(turn, ("text_completion",) * 2, {"text": ANSWER, "finish_reason": "stop"}, pieces)


def _embeddings(turn: Turn) -> Reply:
    usage = {"prompt_tokens": turn.input_tokens, "total_tokens": turn.input_tokens}
    data = [{"object": "embedding", "index": 0, "embedding": VECTOR}]
    return Reply.of({"object": "list", "model": turn.model, "data": data, "usage": usage})


def _response(turn: Turn) -> Reply:
    thought = {"type": "reasoning", "id": f"rs_{turn.id}", "summary": [], "encrypted_content": "c2VhbGVk"}
    if turn.tool:
        item = {"type": "function_call", "id": f"fc_{turn.id}", "call_id": f"call_{turn.id}", "name": turn.tool}
        begun, item = {**item, "arguments": ""}, {**item, "arguments": "".join(ARGUMENT_PIECES)}
        middle = [{"type": "response.function_call_arguments.delta", "delta": each} for each in ARGUMENT_PIECES]
    else:
        part = {"type": "output_text", "text": ANSWER, "annotations": []}
        item = {"type": "message", "id": f"msg_{turn.id}", "role": "assistant"}
        begun, item = {**item, "content": []}, {**item, "content": [part]}
        middle = [{"type": "response.content_part.added", "part": {**part, "text": ""}}]
        middle += [{"type": "response.output_text.delta", "delta": each, "logprobs": []} for each in PIECES]
    item["status"] = "completed"
    usage = {
        "input_tokens": turn.input_tokens,
        "output_tokens": turn.output_tokens,
        "total_tokens": turn.input_tokens + turn.output_tokens,
        "input_tokens_details": {"cached_tokens": CACHED, "cache_write_tokens": 0},
        "output_tokens_details": {"reasoning_tokens": THOUGHT},
    }
    head = {"id": f"resp_{turn.id}", "object": "response", "created_at": 1, "model": turn.model, "error": None}
    head |= {"parallel_tool_calls": True, "tool_choice": "auto", "tools": []}
    whole = {**head, "status": "completed", "output": [thought, item], "usage": usage}
    if not turn.body.get("stream"):
        return Reply.of(whole)
    events = [
        {"type": "response.created", "response": {**head, "status": "in_progress", "output": []}},
        {"type": "response.output_item.added", "output_index": 0, "item": thought},
        {"type": "response.output_item.done", "output_index": 0, "item": thought},
        {"type": "response.output_item.added", "output_index": 1, "item": begun},
        *({**each, "item_id": item["id"], "output_index": 1, "content_index": 0} for each in middle),
        {"type": "response.output_item.done", "output_index": 1, "item": item},
        {"type": "response.completed", "response": whole},
    ]
    return _events({**event, "sequence_number": number} for number, event in enumerate(events))


# -- the others


def _anthropic(turn: Turn) -> Reply:
    block: Json = {"type": "text", "text": ANSWER}
    begun, deltas = {**block, "text": ""}, [{"type": "text_delta", "text": piece} for piece in PIECES]
    if turn.tool:
        block = {"type": "tool_use", "id": f"toolu_{turn.id}", "name": turn.tool, "input": ARGUMENTS}
        block["caller"] = {"type": "direct"}
        begun = {**block, "input": {}}
        deltas = [{"type": "input_json_delta", "partial_json": piece} for piece in ("", *ARGUMENT_PIECES)]
    head = {"id": f"msg_{turn.id}", "type": "message", "role": "assistant", "model": turn.model}
    end = {"stop_reason": "tool_use" if turn.tool else "end_turn", "stop_sequence": None}
    usage = {"input_tokens": turn.input_tokens - CACHED, "cache_read_input_tokens": CACHED}
    usage["cache_creation_input_tokens"] = 0
    if not turn.body.get("stream"):
        return Reply.of({**head, **end, "content": [block], "usage": {**usage, "output_tokens": turn.output_tokens}})
    start = {**head, "content": [], "stop_reason": None, "usage": {**usage, "output_tokens": 1}}
    return _events(
        [
            {"type": "message_start", "message": start},
            {"type": "content_block_start", "index": 0, "content_block": begun},
            {"type": "ping"},
            *({"type": "content_block_delta", "index": 0, "delta": delta} for delta in deltas),
            {"type": "content_block_stop", "index": 0},
            {"type": "message_delta", "delta": end, "usage": {"output_tokens": turn.output_tokens}},
            {"type": "message_stop"},
        ]
    )


def _gemini(turn: Turn) -> Reply:
    def response(part: Json, *, is_last: bool) -> Json:
        candidate: Json = {"index": 0, "content": {"role": "model", "parts": [part]}}
        usage = {"promptTokenCount": turn.input_tokens, "totalTokenCount": turn.input_tokens}
        if is_last:
            candidate["finishReason"] = "STOP"
            usage |= {"candidatesTokenCount": turn.output_tokens - THOUGHT, "thoughtsTokenCount": THOUGHT}
            usage |= {"cachedContentTokenCount": CACHED, "totalTokenCount": turn.input_tokens + turn.output_tokens}
        return {"candidates": [candidate], "usageMetadata": usage, "modelVersion": turn.model, "responseId": turn.id}

    call = {"functionCall": {"name": turn.tool, "args": ARGUMENTS, "id": turn.id}, "thoughtSignature": "c2VhbGVk"}
    if ":stream" not in turn.path:
        return Reply.of(response(call if turn.tool else {"text": ANSWER}, is_last=True))
    parts = [call] if turn.tool else [{"text": piece} for piece in PIECES]
    return _events((response(part, is_last=part is parts[-1]) for part in parts), end="\r\n\r\n")


def _gemini_embeddings(turn: Turn) -> Reply:
    return Reply.of({"embeddings": [{"values": VECTOR}], "usageMetadata": {"promptTokenCount": turn.input_tokens}})


def _ollama(turn: Turn) -> Reply:
    def line(text: str, *, has_tool: bool = False) -> Json:
        message: Json = {"role": "assistant", "content": text}
        if has_tool:
            message["tool_calls"] = [{"function": {"name": turn.tool, "arguments": ARGUMENTS}}]
        said = {"message": message} if turn.path.endswith("/chat") else {"response": text}
        return {"model": turn.model, "created_at": "2026-01-01T00:00:00Z", **said, "done": False}

    end = {"done": True, "done_reason": "stop", "prompt_eval_count": turn.input_tokens}
    end["eval_count"] = turn.output_tokens
    whole = line("", has_tool=True) if turn.tool else line(ANSWER)
    if not turn.body.get("stream", True):
        return Reply.of(whole | end)
    lines = [*([whole] if turn.tool else map(line, PIECES)), line("") | end]
    return Reply([f"{_dump(each)}\n".encode() for each in lines], "application/x-ndjson", is_stream=True)


def _ollama_embeddings(turn: Turn) -> Reply:
    return Reply.of({"model": turn.model, "embeddings": [VECTOR], "prompt_eval_count": turn.input_tokens})


_ENDPOINTS: dict[tuple[str, ...], Callable[[Turn], Reply]] = {
    ("/chat/completions",): _chat,
    ("/completions",): _completion,
    ("/embeddings",): _embeddings,
    ("/responses",): _response,
    ("/messages", "awPredict"): _anthropic,
    ("enerateContent",): _gemini,
    (":batchEmbedContents",): _gemini_embeddings,
    ("/api/chat", "/api/generate"): _ollama,
    ("/api/embed",): _ollama_embeddings,
}


def _endpoint_of(path: str) -> Callable[[Turn], Reply] | None:
    return next((answer for endings, answer in _ENDPOINTS.items() if path.endswith(endings)), None)


def _turn_of(path: str, content: bytes) -> Turn | None:
    try:
        body = json.loads(content)
    except ValueError:
        return None
    if not isinstance(body, dict) or _endpoint_of(path) is None:
        return None
    has_result = any(mark in content for mark in _TOOL_RESULTS)
    tool = "" if has_result or not body.get("tools") else _name_of(body["tools"][0])
    prompt = {name: value for name, value in body.items() if name != "stream_options"}
    output_tokens = 0 if "embed" in path.lower() else THOUGHT + len(ARGUMENT_PIECES if tool else PIECES)
    return Turn(path, body, tool, CACHED + len(json.dumps(prompt)) // 4, output_tokens)


def _name_of(tool: Json) -> str:
    declarations = tool.get("functionDeclarations") or tool.get("function_declarations")
    return (declarations[0] if declarations else tool.get("function", tool))["name"]


def reply_to(path: str, body: Json) -> tuple[Turn, Reply]:
    """Return what the server would answer, without a server."""
    turn, endpoint = _turn_of(path, json.dumps(body).encode()), _endpoint_of(path)
    assert turn is not None
    assert endpoint is not None
    return turn, endpoint(turn)


# -- HTTP


class Providers(ThreadingHTTPServer):
    """Use it in a `with` block.

    Attributes:
        faults: Each gets the next reply, and changes it or returns another.
    """

    request_queue_size = 128

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.received: list[Received] = []
        self.faults = deque[Callable[[Reply], Reply | None]]()
        self.go_on = threading.Event()
        self.connections: set[socket.socket] = set()

    @property
    def turns(self) -> list[Turn]:
        return [each.turn for each in self.received if each.turn is not None]

    def __enter__(self) -> Providers:
        threading.Thread(target=self.serve_forever, args=(0.005,), daemon=True).start()
        return self

    def __exit__(self, *error: object) -> None:
        self.go_on.set()
        self.shutdown()
        for connection in list(self.connections):  # clients keep them open
            with suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)
        self.server_close()


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Providers

    def handle(self) -> None:
        self.server.connections.add(self.connection)
        with suppress(ConnectionError):  # the client has gone
            super().handle()
        self.server.connections.discard(self.connection)

    def do_POST(self) -> None:
        path, content = self.path.partition("?")[0], b"".join(self._read_content())
        turn = _turn_of(path, gzip.decompress(content) if self.headers["content-encoding"] else content)
        self.server.received.append(Received(self.path, self.headers.items(), content, self.client_address[1], turn))
        endpoint = _endpoint_of(path)
        reply = endpoint(turn) if endpoint and turn else Reply.of({"error": "no such model call"}, 404)
        if self.server.faults:
            reply = self.server.faults.popleft()(reply) or reply
        self._send(reply)

    def do_GET(self) -> None:
        self.do_POST()

    def _read_content(self) -> Iterator[bytes]:
        if not self.headers["transfer-encoding"]:
            yield self.rfile.read(int(self.headers["content-length"] or 0))
            return
        while size := int(self.rfile.readline(), 16):
            yield self.rfile.read(size)
            self.rfile.readline()
        self.rfile.readline()

    def _send(self, reply: Reply) -> None:
        if reply.chunks and not self._may_go_on(reply.chunks[0]):
            return
        chunks = _compress(reply.chunks) if reply.is_compressed else reply.chunks
        self.send_response_only(reply.status)
        self.send_header("Content-Type", reply.content_type)
        for name, value in reply.headers:
            self.send_header(name, value)
        if reply.is_compressed:
            self.send_header("Content-Encoding", "gzip")
        if reply.is_stream:
            self.send_header("Transfer-Encoding", "chunked")
        else:
            self.send_header("Content-Length", str(sum(map(len, chunks))))
        self.end_headers()
        for chunk in chunks:
            if not self._may_go_on(chunk):
                return
            if chunk != HANG:
                self.wfile.write(b"%x\r\n%b\r\n" % (len(chunk), chunk) if reply.is_stream else chunk)
        if reply.is_stream:
            self.wfile.write(b"0\r\n\r\n")

    def _may_go_on(self, chunk: bytes) -> bool:
        if chunk == HANG:
            self.server.go_on.wait()
        if chunk == HANG_UP:
            self.close_connection = True
        return chunk != HANG_UP

    def log_message(self, *_: object) -> None:
        pass


def _compress(chunks: list[bytes]) -> list[bytes]:
    packer = zlib.compressobj(wbits=31)
    packed = [each if each == HANG else packer.compress(each) + packer.flush(zlib.Z_SYNC_FLUSH) for each in chunks]
    return [*packed, packer.flush()]
