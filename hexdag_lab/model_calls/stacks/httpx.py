"""Hooks httpx and httpx2. Each client's own transport is wrapped, because LiteLLM and others bring theirs."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator
from contextlib import AbstractContextManager, nullcontext
from functools import partial, wraps
from typing import Any

from hexdag_lab.model_calls.exchange import (
    CONTENT_HEADERS,
    AsyncResponse,
    BlockingResponse,
    TappedCall,
    exchange,
    exchange_async,
)
from hexdag_lab.model_calls.formats import format_of, format_of_retrieval
from hexdag_lab.model_calls.outgoing import Dropped, Outgoing, Watcher, sending, when_watched
from hexdag_lab.model_calls.recorder import Recorder, current_recorder, recording

from .uncounted import note_if_paid, paid_endpoint

_IN_PROCESS = ("MockTransport", "ASGITransport", "WSGITransport")


def hook_httpx(httpx: Any) -> None:
    streams = _stream_classes(httpx)
    for client in (httpx.Client, httpx.AsyncClient):
        client._transport_for_url = _tapping(client._transport_for_url, partial(_TappedTransport, httpx, streams))


def _tapping(transport_for_url: Any, tapped: Any) -> Any:
    """Wrap httpx's choice of a transport, so that a request that may cost money goes through the recorder."""

    @wraps(transport_for_url)
    def find_transport(client: Any, url: Any) -> Any:
        transport = transport_for_url(client, url)
        recorder = current_recorder()
        is_tapped = isinstance(transport, _TappedTransport)  # httpx2 can stand in for httpx, and is then hooked twice
        if recorder is None or is_tapped or not _may_cost(url):
            return transport
        return tapped(transport, recorder)

    return find_transport


def _may_cost(url: Any) -> bool:
    if format_of(url.path) or paid_endpoint(url.host, url.path):
        return True
    return any(format_of_retrieval(method, url.path) for method in ("GET", "POST"))


class _TappedTransport:
    def __init__(self, httpx: Any, streams: tuple[Any, Any], transport: Any, recorder: Recorder) -> None:
        self._httpx, self._transport, self._recorder = httpx, transport, recorder
        self._blocking_stream, self._async_stream = streams

    def handle_request(self, request: Any) -> Any:
        def send(content: bytes | None) -> BlockingResponse:
            with recording(None):  # a transport may send through another client
                got = self._transport.handle_request(self._with_content(request, content))
            return BlockingResponse(got.status_code, got.headers, got.iter_bytes(), got.close, got)

        call = self._begin(request, request.read()) if self._may_be_call(request) else None
        call = call or self._begin_retrieval(request)
        if call is None:
            with self._passing(request):
                return self._transport.handle_request(request)
        response = exchange(call, send)
        return self._as_httpx(response, self._blocking_stream(response))

    async def handle_async_request(self, request: Any) -> Any:
        async def send(content: bytes | None) -> AsyncResponse:
            with recording(None):
                got = await self._transport.handle_async_request(self._with_content(request, content))
            return AsyncResponse(got.status_code, got.headers, got.aiter_bytes(), got.aclose, got)

        call = self._begin(request, await request.aread()) if self._may_be_call(request) else None
        call = call or self._begin_retrieval(request)
        if call is None:
            with self._passing(request):
                return await self._transport.handle_async_request(request)
        response = await exchange_async(call, send)
        return self._as_httpx(response, self._async_stream(response))

    def _passing(self, request: Any) -> AbstractContextManager[None]:
        """Return the block in which to send a request that is not read."""
        if type(self._transport).__name__ in _IN_PROCESS:
            return nullcontext()
        note_if_paid(request.method, str(request.url))
        return recording(None)

    def _may_be_call(self, request: Any) -> bool:
        """Whether this POST may be a model call. A streamed body must say it is JSON: an upload may be of any size."""
        is_readable = isinstance(request.stream, self._httpx.ByteStream)
        return request.method == "POST" and (is_readable or "json" in request.headers.get("content-type", ""))

    def _begin(self, request: Any, content: bytes) -> TappedCall | None:
        is_in_process = type(self._transport).__name__ in _IN_PROCESS
        return TappedCall.begin(self._recorder, str(request.url), request.headers, content, is_in_process=is_in_process)

    def _begin_retrieval(self, request: Any) -> TappedCall | None:
        return TappedCall.begin_retrieval(self._recorder, request.method, str(request.url), request.headers)

    def _with_content(self, request: Any, content: bytes | None) -> Any:
        if content is None:
            return request
        headers = request.headers.copy()
        for name in CONTENT_HEADERS:
            headers.pop(name, None)
        return self._httpx.Request("POST", request.url, headers=headers, content=content, extensions=request.extensions)

    def _as_httpx(self, response: BlockingResponse | AsyncResponse, stream: Any) -> Any:
        original = response.original
        if original is None:
            return self._httpx.Response(response.status, headers=response.headers, stream=stream)
        passed = self._httpx.Response(response.status, stream=stream, extensions=original.extensions)
        # The chunks are decompressed already. A response keeps its first decoder, so it gets that before the headers.
        if hasattr(passed, "_get_content_decoder"):
            passed._get_content_decoder()
        else:
            original.headers.pop("content-encoding", None)
        passed.headers = original.headers
        return passed


def _stream_classes(httpx: Any) -> tuple[Any, Any]:
    class BlockingStream(httpx.SyncByteStream):  # type: ignore[misc]
        def __init__(self, response: BlockingResponse) -> None:
            self._response = response

        def __iter__(self) -> Iterator[bytes]:
            return self._response.chunks

        def close(self) -> None:
            self._response.close()

    class AsyncStream(httpx.AsyncByteStream):  # type: ignore[misc]
        def __init__(self, response: AsyncResponse) -> None:
            self._response = response

        def __aiter__(self) -> AsyncIterator[bytes]:
            return self._response.chunks

        async def aclose(self) -> None:
            await self._response.close()

    return BlockingStream, AsyncStream


def watch_httpx(httpx: Any) -> None:
    """Each redirect passes these methods too."""

    def outgoing(request: Any) -> Outgoing:
        body = request.read() if isinstance(request.stream, httpx.ByteStream) else None
        return Outgoing.of("httpx", request.method, request.url, request.headers, body)

    @when_watched(httpx.Client, "_send_single_request")
    def send(watcher: Watcher, real: Any, client: Any, request: Any) -> Any:
        sent = outgoing(request)
        if sent.needs_body:
            sent.body = request.read()
        try:
            with sending(watcher, sent):
                response = real(client, request)
        except Dropped:
            return httpx.Response(200, json={}, request=request)
        sent.status = response.status_code
        return response

    @when_watched(httpx.AsyncClient, "_send_single_request")
    async def send_async(watcher: Watcher, real: Any, client: Any, request: Any) -> Any:
        sent = outgoing(request)
        if sent.needs_body:
            sent.body = await request.aread()
        try:
            with sending(watcher, sent):
                response = await real(client, request)
        except Dropped:
            return httpx.Response(200, json={}, request=request)
        sent.status = response.status_code
        return response
