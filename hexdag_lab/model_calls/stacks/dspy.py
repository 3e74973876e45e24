"""Hooks the HTTP client that DSPy brings, which works on bare sockets."""

from __future__ import annotations

from dataclasses import replace
from functools import wraps
from http.client import responses
from typing import Any

from hexdag_lab.model_calls.exchange import (
    CONTENT_HEADERS,
    AsyncResponse,
    BlockingResponse,
    TappedCall,
    exchange,
    exchange_async,
)
from hexdag_lab.model_calls.outgoing import Outgoing, Watcher, sending, when_watched
from hexdag_lab.model_calls.recorder import current_recorder


def hook_dspy(transports: Any) -> None:
    """Route DSPy's model calls through the current recorder."""
    real_stream = transports.StdlibTransport.stream
    real_stream_async = transports.StdlibAsyncTransport._do_stream

    @wraps(real_stream)
    def stream(transport: Any, request: Any) -> Any:
        def send(content: bytes | None) -> BlockingResponse:
            got = real_stream(transport, _with_content(request, content))
            return BlockingResponse(got.status, _by_name(got.headers), iter(got), got.close, got)

        if (call := _begin(request)) is None:
            return real_stream(transport, request)
        return _as_dspy(transports.TransportResponse, exchange(call, send))

    @wraps(real_stream_async)
    async def stream_async(transport: Any, request: Any) -> Any:
        async def send(content: bytes | None) -> AsyncResponse:
            got = await real_stream_async(transport, _with_content(request, content))
            return AsyncResponse(got.status, _by_name(got.headers), aiter(got), got.aclose, got)

        if (call := _begin(request)) is None:
            return await real_stream_async(transport, request)
        return _as_dspy(transports.AsyncTransportResponse, await exchange_async(call, send))

    transports.StdlibTransport.stream = stream
    transports.StdlibAsyncTransport._do_stream = stream_async


def watch_dspy(transports: Any) -> None:
    @when_watched(transports.StdlibTransport, "stream")
    def stream(watcher: Watcher, real: Any, transport: Any, request: Any) -> Any:
        sent = _outgoing(request)
        with sending(watcher, sent):
            response = real(transport, request)
        sent.status = response.status
        return response

    @when_watched(transports.StdlibAsyncTransport, "_do_stream")
    async def stream_async(watcher: Watcher, real: Any, transport: Any, request: Any) -> Any:
        sent = _outgoing(request)
        with sending(watcher, sent):
            response = await real(transport, request)
        sent.status = response.status
        return response


def _outgoing(request: Any) -> Outgoing:
    return Outgoing.of("dspy", request.method, request.url, dict(request.headers), request.body)


def _begin(request: Any) -> TappedCall | None:
    recorder = current_recorder()
    if recorder is None or request.method != "POST":
        return None
    return TappedCall.begin(recorder, request.url, _by_name(request.headers), request.body)


def _by_name(headers: list[tuple[str, str]]) -> dict[str, str]:
    return {name.lower(): value for name, value in headers}


def _with_content(request: Any, content: bytes | None) -> Any:
    if content is None:
        return request
    headers = [(name, value) for name, value in request.headers if name.lower() not in CONTENT_HEADERS]
    return replace(request, headers=headers, body=content)


def _as_dspy(response_class: Any, response: BlockingResponse | AsyncResponse) -> Any:
    return response_class(
        status=response.status,
        reason=responses.get(response.status, ""),
        headers=list(response.headers.items()) if response.original is None else response.original.headers,
        http_version="HTTP/1.1",
        chunks=response.chunks,
        release=lambda is_consumed: response.close(),
    )
