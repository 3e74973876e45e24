"""Carries one call between a client, its recorder and the server: `exchange` for blocking code, `exchange_async` else.

Whatever goes wrong in here, the user's call goes on. It raises only what it would raise without us.
"""

from __future__ import annotations

import asyncio
import threading
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Mapping
from concurrent.futures import Future
from contextlib import closing, contextmanager, suppress
from functools import partial
from queue import Empty, SimpleQueue
from typing import Any, NamedTuple
from urllib.parse import urlsplit

from hexdag_lab.support.step_handles import Decision

from .failures import BUSY
from .formats import format_of_retrieval
from .pacing.pacer import PaceableHandle, PacedCall
from .recorder import CallEnd, CallHandle, MadeResponse, Recorder, TakesBills, done_future
from .request import ModelRequest
from .response import ResponseReader

POLL_INTERVAL = 0.1  #: seconds; a node's timeout cannot interrupt a thread that waits without end
#: They describe the user's content, and not the one that also asks for the usage.
CONTENT_HEADERS = ("content-encoding", "content-length", "transfer-encoding")
_RECORDED = done_future(None)
_REJECTED = (400, 422)
#: Errors before any byte is sent, by the names of their classes in httpx, requests, botocore and urllib3.
_UNSENT = """ConnectError ConnectTimeout ConnectTimeoutError InvalidHeader InvalidProxyURL InvalidSchema InvalidURL
LocalProtocolError NameResolutionError NewConnectionError PoolTimeout ProxyError SSLCertVerificationError
UnicodeEncodeError UnsupportedProtocol ClientConnectorError ClientConnectorDNSError EndpointConnectionError
ProxyConnectionError"""
_UNREACHABLE = frozenset({*_UNSENT.split(), "ResponseError"})  # the last: urllib3 has retried after error statuses
_without_usage: set[tuple[str, str]] = set()  # addresses and models that reject `stream_options`
#: Each gets the calls that are not replayed, and may raise to keep one from its provider.
before_sending: list[Callable[[ModelRequest], None]] = []


class BlockingResponse(NamedTuple):
    """A response whose `chunks` are decompressed. `original` is the library's own object, if it was sent."""

    status: int
    headers: Mapping[str, str]
    chunks: Iterator[bytes]
    close: Callable[[], object]
    original: Any = None


class AsyncResponse(NamedTuple):
    """Like `BlockingResponse`."""

    status: int
    headers: Mapping[str, str]
    chunks: AsyncIterator[bytes]
    close: Callable[[], Awaitable[object]]
    original: Any = None


class TappedCall:
    """What is known of a call. It does no I/O.

    Attributes:
        with_usage: The content to send in place of the user's, if any.
    """

    def __init__(self, request: ModelRequest, recorder: Recorder, handle: CallHandle, with_usage: bytes | None) -> None:
        self.request, self.handle, self.with_usage = request, handle, with_usage
        self.paced = handle.paced if isinstance(handle, PaceableHandle) else None
        self._recorder = recorder
        self._response: ResponseReader | None = None
        self._has_ended = False

    @classmethod
    def begin(
        cls, recorder: Recorder, url: str, headers: Mapping[str, str], content: bytes, *, is_in_process: bool = False
    ) -> TappedCall | None:
        """Return the call that a POST makes; None if it is to be sent untouched."""
        try:
            request = ModelRequest.parse(url, headers, content, is_in_process=is_in_process)
            if request is None:
                return None
            with_usage = None if (request.address, request.model) in _without_usage else request.content_with_usage()
            handle = recorder.begin(request)
            return None if handle is None else cls(request, recorder, handle, with_usage)
        except Exception as error:
            recorder.complain(f"a call of a model was sent, but not recorded ({type(error).__name__})")
            return None

    @classmethod
    def begin_retrieval(
        cls, recorder: Recorder, method: str, url: str, headers: Mapping[str, str]
    ) -> TappedCall | None:
        """Return the call that fetches or cancels an earlier response; None for any other request."""
        api_format = format_of_retrieval(method, urlsplit(url).path)
        if api_format is None or not isinstance(recorder, TakesBills):
            return None
        lowered = {name.lower(): value for name, value in headers.items()}
        request = ModelRequest(api_format, url, lowered, b"", {})
        handle = recorder.begin_retrieval(request)
        return None if handle is None else cls(request, recorder, handle, None)

    def admit(self) -> None:
        for check in before_sending:
            check(self.request)

    def may_reject_usage(self, status: int) -> bool:
        """Whether the request has to be sent again as the user wrote it."""
        return self.with_usage is not None and status in _REJECTED

    def sent_as_written(self, status: int) -> None:
        self.with_usage = None
        if status < 300:
            _without_usage.add((self.request.address, self.request.model))

    def open(self, status: int, headers: Mapping[str, str]) -> None:
        content_type = headers.get("content-type", "")
        hides_usage = self.with_usage is not None
        self._response = ResponseReader(self.request.format, status, content_type, hides_usage=hides_usage)

    def feed(self, chunk: bytes) -> tuple[bytes, Future[None] | None]:
        """Return what the caller gets of a chunk, and what to wait for first. An SDK hangs up after the last event."""
        assert self._response is not None
        if self._has_ended:
            return chunk, None
        shown = self._response.feed(chunk)
        if self._response.has_ended:
            rest, recorded = self.finish()
            return shown + rest, recorded
        if self._response.is_stream:
            with suppress(Exception):  # it is only a glimpse
                self.handle.show(self._response)
        return shown, None

    def finish(self) -> tuple[bytes, Future[None]]:
        """The response has ended. Return what was held back, and what to wait for."""
        rest = self._read_rest()
        return rest, self._end(CallEnd(self._response))

    def abort(self, error: BaseException | None) -> Future[None]:
        """The connection has failed, or the caller has gone."""
        if self._has_ended:
            return _RECORDED
        cause = "" if error is None or isinstance(error, GeneratorExit) else type(error).__name__
        if self._response is None:
            return self._end(CallEnd(None, "unreachable" if is_unreachable(error) else "lost", cause))
        self._read_rest()
        is_whole = self._response.answer.is_complete or not self._response.is_ok
        return self._end(CallEnd(self._response, "" if is_whole else "lost", cause))

    def withdraw(self) -> Future[None]:
        """The provider has not accepted the call, and will not get it any more."""
        self._has_ended = True
        return self.handle.end(None)

    def _read_rest(self) -> bytes:
        return b"" if self._response is None or self._has_ended else self._response.finish()

    def _end(self, end: CallEnd) -> Future[None]:
        if self._has_ended:
            return _RECORDED
        self._has_ended = True
        if end.response is not None and (bug := end.response.bug):
            self._recorder.complain(f"an answer of a model could not be recorded ({bug})")
            end = end._replace(fault="lost", cause=bug)
        return self.handle.end(end)


def is_unreachable(error: BaseException | None) -> bool:
    """requests wraps urllib3's `MaxRetryError`, whose reason may also be a timeout after the request was sent."""
    reason = getattr(_first_argument(error), "reason", None)
    return any(type(each).__name__ in _UNREACHABLE for each in (error, reason, _first_argument(reason)))


def _first_argument(error: object) -> object:
    return error.args[0] if isinstance(error, BaseException) and error.args else None


# -- blocking


def wait[T](future: Future[T]) -> T:
    """Block until the recorder answers. It wakes regularly, so that the thread can be interrupted."""
    decision = future if isinstance(future, Decision) else None
    if decision is None and future.done():
        return future.result()
    woken: SimpleQueue[None] = SimpleQueue()
    future.add_done_callback(lambda _: woken.put(None))
    if decision is not None:
        decision.on_delay = partial(woken.put, None)
    while not (decision is not None and decision.is_delayed):
        with suppress(Empty):
            woken.get(timeout=POLL_INTERVAL)
        if future.done():
            break
    if decision is not None and decision.is_delayed:
        decision.wait_in_place(decision)
    return future.result()


def exchange(call: TappedCall, send: Callable[[bytes | None], BlockingResponse]) -> BlockingResponse:
    """Return the response for the caller. `send` sends the user's request, with other content if it is given some."""
    try:
        made = wait(call.handle.decision)
        if made is None:
            call.admit()
    except BaseException:
        call.handle.end(None)
        raise
    if made is not None:
        return _blocking(made, call.handle)
    if call.paced is not None:
        send = partial(_send_paced, call, call.paced, send)
    try:
        response = send(call.with_usage)
        if call.may_reject_usage(response.status):
            response.close()
            response = send(None)
            call.sent_as_written(response.status)
    except BaseException as error:
        _wait_unless_interrupted(call.abort(error), error)
        raise
    call.open(response.status, response.headers)

    def close() -> None:
        recorded = call.abort(None)
        response.close()
        wait(recorded)

    return response._replace(chunks=_pass_on(call, response.chunks), close=close)


def _send_paced(
    call: TappedCall, paced: PacedCall, send: Callable[[bytes | None], BlockingResponse], content: bytes | None
) -> BlockingResponse:
    """Send the call of a map when the pace allows it, and again while it is refused for the rate."""
    held = paced.wait_to_send()
    refused = None
    while held is not None or refused is None:
        try:
            order = "send" if held is None else wait(held)
        except BaseException:
            call.withdraw()
            raise
        if isinstance(order, MadeResponse):
            wait(call.withdraw())
            return _blocking(order, call.handle)._replace(close=lambda: None)
        if order == "give up" and refused is not None:
            break
        paced.note_sent()
        response = send(content)
        if response.status not in BUSY:
            return response
        body = b""
        with closing(response), suppress(Exception):  # its status says enough
            body = b"".join(response.chunks)
        refused = response._replace(chunks=iter([body]), close=lambda: None)
        held = paced.wait_to_resend(response.status, response.headers, body)
    return refused


def _blocking(made: MadeResponse, handle: CallHandle) -> BlockingResponse:
    chunks = iter(lambda: wait(made.next_chunk()), b"")
    return BlockingResponse(made.status, made.headers, chunks, lambda: handle.end(None))


def _pass_on(call: TappedCall, chunks: Iterator[bytes]) -> Iterator[bytes]:
    """Hand a response's chunks to the client, and record the call before the client sees its end."""
    try:
        for chunk in chunks:
            shown, recorded = call.feed(chunk)
            if recorded is not None:
                wait(recorded)
            if shown:
                yield shown
    except BaseException as error:
        _wait_unless_interrupted(call.abort(error), error)
        raise
    rest, recorded = call.finish()
    wait(recorded)
    if rest:
        yield rest


def _wait_unless_interrupted(recorded: Future[None], error: BaseException) -> None:
    if isinstance(error, Exception):
        wait(recorded)


# -- async


async def wait_async[T](future: Future[T]) -> T:
    if future.done():
        return future.result()
    try:
        loop = asyncio.get_running_loop()
    except RuntimeError:  # trio
        return wait(future)
    woken = loop.create_future()  # its own, so that a cancelled caller does not cancel the recorder's future
    future.add_done_callback(lambda _: _wake_soon(woken))
    await woken
    return future.result()


class _Wakeups(threading.local):
    """The tasks that this thread has yet to wake, by their loops; None outside of `waking_together`."""

    by_loop: dict[asyncio.AbstractEventLoop, list[asyncio.Future[None]]] | None = None


_wakeups = _Wakeups()


@contextmanager
def waking_together() -> Iterator[None]:
    """Wake each loop once, at the end of this block. At each wake, this thread would lose Python's lock to it."""
    _wakeups.by_loop = {}
    try:
        yield
    finally:
        by_loop, _wakeups.by_loop = _wakeups.by_loop, None
        for waiting in by_loop.values():
            _wake_all(waiting)


def _wake_soon(woken: asyncio.Future[None]) -> None:
    if _wakeups.by_loop is None:
        _wake_all([woken])
    else:
        _wakeups.by_loop.setdefault(woken.get_loop(), []).append(woken)


def _wake_all(waiting: list[asyncio.Future[None]]) -> None:
    def wake() -> None:
        for woken in waiting:
            if not woken.done():
                woken.set_result(None)

    with suppress(RuntimeError):  # the loop is closed, so its callers have gone
        waiting[0].get_loop().call_soon_threadsafe(wake)


async def exchange_async(call: TappedCall, send: Callable[[bytes | None], Awaitable[AsyncResponse]]) -> AsyncResponse:
    """Like `exchange`."""
    try:
        made = await wait_async(call.handle.decision)
        if made is None:
            call.admit()
    except BaseException:
        call.handle.end(None)
        raise
    if made is not None:
        return _async(made, call.handle)
    if call.paced is not None:
        send = partial(_send_paced_async, call, call.paced, send)
    try:
        response = await send(call.with_usage)
        if call.may_reject_usage(response.status):
            await response.close()
            response = await send(None)
            call.sent_as_written(response.status)
    except BaseException as error:
        await _await_unless_cancelled(call.abort(error), error)
        raise
    call.open(response.status, response.headers)

    async def close() -> None:
        recorded = call.abort(None)
        await response.close()
        await wait_async(recorded)

    return response._replace(chunks=_pass_on_async(call, response.chunks), close=close)


async def _send_paced_async(
    call: TappedCall, paced: PacedCall, send: Callable[[bytes | None], Awaitable[AsyncResponse]], content: bytes | None
) -> AsyncResponse:
    """Send the request when the pacer allows it, and again while the server is busy, until the pacer gives up."""
    held = paced.wait_to_send()
    refused = None
    while held is not None or refused is None:
        try:
            order = "send" if held is None else await wait_async(held)
        except BaseException:
            call.withdraw()
            raise
        if isinstance(order, MadeResponse):
            await wait_async(call.withdraw())
            return _async(order, call.handle)._replace(close=_stay_closed)
        if order == "give up" and refused is not None:
            break
        paced.note_sent()
        response = await send(content)
        if response.status not in BUSY:
            return response
        body = b""
        try:
            with suppress(Exception):
                body = b"".join([chunk async for chunk in response.chunks])
        finally:
            await response.close()
        refused = response._replace(chunks=_one_chunk(body), close=_stay_closed)
        held = paced.wait_to_resend(response.status, response.headers, body)
    return refused


async def _one_chunk(content: bytes) -> AsyncIterator[bytes]:
    yield content


async def _stay_closed() -> None:
    pass


def _async(made: MadeResponse, handle: CallHandle) -> AsyncResponse:
    async def chunks() -> AsyncIterator[bytes]:
        while chunk := await wait_async(made.next_chunk()):
            yield chunk

    async def close() -> None:
        handle.end(None)

    return AsyncResponse(made.status, made.headers, chunks(), close)


async def _pass_on_async(call: TappedCall, chunks: AsyncIterator[bytes]) -> AsyncIterator[bytes]:
    try:
        async for chunk in chunks:
            shown, recorded = call.feed(chunk)
            if recorded is not None:
                await wait_async(recorded)
            if shown:
                yield shown
    except BaseException as error:
        await _await_unless_cancelled(call.abort(error), error)
        raise
    rest, recorded = call.finish()
    await wait_async(recorded)
    if rest:
        yield rest


async def _await_unless_cancelled(recorded: Future[None], error: BaseException) -> None:
    if isinstance(error, Exception):
        await wait_async(recorded)
