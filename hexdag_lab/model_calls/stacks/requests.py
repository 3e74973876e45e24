"""Hooks the library requests."""

from __future__ import annotations

import io
from collections.abc import Iterator
from functools import wraps
from http.client import responses
from importlib import import_module
from typing import Any
from urllib.parse import urlsplit

from hexdag_lab.model_calls.exchange import CONTENT_HEADERS, BlockingResponse, TappedCall, exchange
from hexdag_lab.model_calls.formats import format_of, format_of_retrieval
from hexdag_lab.model_calls.outgoing import Dropped, Outgoing, Watcher, as_bytes, as_text, when_watched
from hexdag_lab.model_calls.recorder import current_recorder, recording

CHUNK_BYTES = 65_536
SMALL_CHUNK_BYTES = 512  #: as in `iter_lines`, for a urllib3 that waits until a chunk is full


def hook_requests(adapters: Any) -> None:
    """Route the model calls of requests through the current recorder."""
    real_send = adapters.HTTPAdapter.send

    @wraps(real_send)
    def send(adapter: Any, request: Any, *args: Any, **kwargs: Any) -> Any:
        def send_content(content: bytes | None) -> BlockingResponse:
            with recording(None):
                got = real_send(adapter, _with_content(buffered, content), *args, **kwargs)
            return BlockingResponse(got.status_code, got.headers, chunks_of(got.raw), got.raw.close, got)

        recorder = current_recorder()
        if recorder is None:
            return real_send(adapter, request, *args, **kwargs)
        buffered = request
        call = None
        if _may_be_call(request):
            buffered = buffer_request(request)
            call = TappedCall.begin(recorder, request.url, headers_of(request), as_bytes(buffered.body))
        elif format_of_retrieval(request.method, urlsplit(request.url).path):
            call = TappedCall.begin_retrieval(recorder, request.method, request.url, headers_of(request))
        if call is None:
            return real_send(adapter, buffered, *args, **kwargs)
        response = exchange(call, send_content)
        if response.original is None:
            return adapter.build_response(request, RawResponse(response))
        original = response.original
        original.raw = RawResponse(response, original.raw)
        original.request = request
        return original

    adapters.HTTPAdapter.send = send


def watch_requests(sessions: Any) -> None:
    """It only asks the watcher, so that a refusal is not wrapped. `http.client` notes each try of the request."""

    @when_watched(sessions.Session, "send")
    def send(watcher: Watcher, real: Any, session: Any, request: Any, **options: Any) -> Any:
        sent = Outgoing.of("requests", request.method or "", request.url, request.headers, request.body)
        if sent.needs_body and request.body:
            request = buffer_request(request)
            sent.body = as_bytes(request.body)
        try:
            watcher.admit(sent)
        except Dropped:
            return _empty_response()
        return real(session, request, **options)


def _empty_response() -> Any:
    response = import_module("requests").Response()
    response.status_code = 200
    response.raw = io.BytesIO(b"{}")
    return response


def _may_be_call(request: Any) -> bool:
    """Whether this POST may be a model call. A streamed body must say it is JSON: an upload may be of any size."""
    if request.method != "POST" or not request.body or format_of(urlsplit(request.url).path) is None:
        return False
    return isinstance(request.body, str | bytes) or "json" in as_text(request.headers.get("content-type", ""))


def buffer_request(request: Any) -> Any:
    """Return the request with its body in memory. The user's own keeps its file, which a redirect rewinds."""
    body = request.body
    if isinstance(body, str | bytes | bytearray | memoryview):
        return request
    copy = request.copy()
    copy.body = as_bytes(body.read()) if hasattr(body, "read") else b"".join(map(as_bytes, body))
    return copy


def headers_of(request: Any) -> dict[str, str]:
    return {name: as_text(value) for name, value in request.headers.items()}


def _with_content(request: Any, content: bytes | None) -> Any:
    if content is None:
        return request
    copy = request.copy()
    copy.body = content
    for name in CONTENT_HEADERS:
        copy.headers.pop(name, None)
    copy.headers["Content-Length"] = str(len(content))
    return copy


def chunks_of(raw: Any) -> Iterator[bytes]:
    if raw.chunked or not hasattr(raw, "read1"):
        yield from raw.stream(CHUNK_BYTES if raw.chunked else SMALL_CHUNK_BYTES, decode_content=True)
    else:
        yield from iter(lambda: raw.read1(CHUNK_BYTES, decode_content=True), b"")


class RawResponse(io.RawIOBase):
    """As much of urllib3's response as requests, botocore and their users need."""

    def __init__(self, response: BlockingResponse, original: Any = None) -> None:
        self.status, self.headers = response.status, response.headers
        self.reason = responses.get(response.status, "")
        self._response, self._original = response, original
        self._original_response = getattr(original, "_original_response", None)  # requests reads the cookies there
        self.version = getattr(original, "version", 11)
        self.retries = getattr(original, "retries", None)
        self._unread = io.BytesIO()

    def readable(self) -> bool:
        return True

    def stream(self, amt: int | None = None, decode_content: bool | None = None) -> Iterator[bytes]:
        return iter(lambda: self._take(amt), b"")

    def read(self, amt: int | None = None, decode_content: bool | None = None) -> bytes:
        return b"".join(self.stream()) if amt is None or amt < 0 else self._take(amt)

    def readinto(self, buffer: Any) -> int:
        data = self._take(len(buffer))
        buffer[: len(data)] = data
        return len(data)

    def _take(self, most: int | None) -> bytes:
        if (data := self._unread.read(most)) or most == 0:
            return data
        self._unread = io.BytesIO(next(self._response.chunks, b""))
        return self._unread.read(most)

    def close(self) -> None:
        if not self.closed:
            super().close()
            self._response.close()

    def __del__(self) -> None:
        """Closing waits for the lab, which the garbage collector must not do."""

    def release_conn(self) -> None:
        if self._original is not None:
            self._original.release_conn()
