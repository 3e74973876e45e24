"""`Recorder`: decides what happens to the calls of some code. It is found through the context of the calling thread."""

from __future__ import annotations

import json
import sys
import threading
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import AbstractContextManager, contextmanager
from contextvars import ContextVar
from functools import cache, partial, wraps
from types import ModuleType
from typing import Any, Literal, NamedTuple, Protocol, TypeVar, runtime_checkable
from weakref import WeakKeyDictionary

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.field_types import brief
from hexdag_lab.support.import_hooks import on_import

from . import speakers
from .event_stream import EVENT_STREAM, frames_of, is_stored_form
from .request import ModelRequest
from .response import ResponseReader

T = TypeVar("T")

OUT_OF_MONEY = 402
#: "unreachable": the server never had the request. "lost": it may have, and the answer did not come whole.
Fault = Literal["", "unreachable", "lost"]


class RetriesStopped(BaseException):
    """Ends a loop that keeps retrying a refused call. A BaseException, so that `except Exception` does not catch it."""


class CallEnd(NamedTuple):
    """How a call has ended.

    Attributes:
        response: None if there was none.
        cause: The class of the error that has caused the `fault`. Its message may hold a key.
    """

    response: ResponseReader | None
    fault: Fault = ""
    cause: str = ""

    @property
    def is_plain_answer(self) -> bool:
        """Whether a whole answer has come, so that there is no failure to explain."""
        response = self.response
        if response is None or self.fault or response.has_error:
            return False
        return response.is_readable and (response.answer.is_complete or not response.is_stream)


class MadeResponse(NamedTuple):
    """A response that does not come from the client's own connection.

    Attributes:
        next_chunk: Returns the next bytes, and empty ones at the end.
    """

    status: int
    headers: dict[str, str]
    next_chunk: Callable[[], Future[bytes]]

    @classmethod
    def of(cls, status: int, content_type: str, content: bytes) -> MadeResponse:
        if content_type == EVENT_STREAM and is_stored_form(content):
            content = frames_of(content)
        chunks = iter([content])
        return cls(status, {"content-type": content_type}, lambda: done_future(next(chunks, b"")))

    @classmethod
    def refusal(cls, request: ModelRequest, status: int, why: str) -> MadeResponse:
        """Return an error that no SDK retries. An exception would be retried, and would lose its reason."""
        body = request.format.error_body(status, f"hexdag_lab has not sent this call: {why}")
        response = cls.of(status, "application/json", json.dumps(body).encode())
        return response._replace(headers={**response.headers, "x-should-retry": "false"})


class CallHandle(Protocol):
    """One call in the hands of a recorder. Any thread may use it."""

    @property
    def decision(self) -> Future[MadeResponse | None]:
        """The response to return in place of sending the request; None to send it."""

    def show(self, response: ResponseReader) -> None:
        """More of a stream has come."""

    def end(self, end: CallEnd | None) -> Future[None]:
        """Record the end of the call; None if the client has not sent it. The caller waits before it has its answer."""


class Recorder(Protocol):
    def begin(self, request: ModelRequest) -> CallHandle | None:
        """Take a call; None leaves it alone."""

    def complain(self, text: str) -> None:
        """Tell the user that a call could not be recorded."""

    @property
    def refusal(self) -> str:
        """Why a call was refused for lack of money. Nothing that the code does afterwards may be kept."""

    def of_item(self, item: Any, item_id: str, failures: int) -> Recorder:
        """Return the recorder for one try of an item of a map, which has this key and this identity."""


@runtime_checkable
class TakesBills(Protocol):
    """A recorder whose calls count when their usage comes with a later request."""

    def begin_retrieval(self, request: ModelRequest) -> CallHandle | None:
        """Take a request for the response of an earlier call. It has no body, and is always sent."""


def done_future[T](value: T) -> Future[T]:
    """Return a future that has its result."""
    future = Future[T]()
    future.set_result(value)
    return future


class _Scope(NamedTuple):
    """Whom some code works for. `steps` belongs to the worker, and has the node or the item.

    A thread or a job keeps the `speaker` that its starter was given, and a job also that one's `agent`."""

    recorder: Recorder | None = None
    steps: object = None
    speaker: str = ""
    agent: str = ""


_NO_SCOPE = _Scope()
_current = ContextVar[_Scope]("hexdag_lab_scope")
_speaker = ContextVar("hexdag_lab_speaker", default="")
_of_threads = WeakKeyDictionary[threading.Thread, _Scope]()


def _current_scope() -> _Scope:
    return _current.get(None) or _of_threads.get(threading.current_thread(), _NO_SCOPE)


def current_recorder() -> Recorder | None:
    return _current_scope().recorder


def current_steps() -> object:
    return _current_scope().steps


@contextmanager
def speaker(name: str) -> Iterator[None]:
    """Name the agent that makes the model calls and tool calls of a `with` block, and of its tasks and threads.

    The agents of most frameworks need none, since the lab shows their own names. This one takes their place. A name is
    only shown: it decides nothing, and a call under another name is replayed all the same. Outside a node it does
    nothing.

    Raises:
        SchemaError: If the name is not a text, or is empty.

    Example:
        >>> with hx.speaker("billing"):
        ...     answer = client.chat.completions.create(model="gpt-4o", messages=messages)
    """
    given: object = name  # a user may pass anything
    if not isinstance(given, str) or not given.strip():
        raise SchemaError(f'hx.speaker takes a name, as in `with hx.speaker("billing"):`, not {brief(name)}')
    token = _speaker.set("" if _current_scope() == _NO_SCOPE else name)
    try:
        yield
    finally:
        _speaker.reset(token)


def current_speaker(askers: Sequence[str] = ()) -> str:
    """Return the name of the agent that the calling code works for; empty if none is known.

    For a tool, `askers` are the agents whose models have asked for it. A framework may run it in another's name."""
    if given := _given_speaker():
        return given
    agent = "" if sys.modules.keys().isdisjoint(speakers.FRAMEWORKS) else speakers.running_agent()
    agent = agent or _of_threads.get(threading.current_thread(), _NO_SCOPE).agent
    return agent if agent in askers or not askers else askers[-1]


def _given_speaker() -> str:
    return _speaker.get() or _of_threads.get(threading.current_thread(), _NO_SCOPE).speaker


def _scope_of_job() -> _Scope:
    return _current_scope()._replace(speaker=_given_speaker(), agent=current_speaker())


@contextmanager
def in_scope(recorder: Recorder | None, steps: object) -> Iterator[None]:
    """Give a scope the steps of this block, and of the tasks, threads and jobs that it starts."""
    token = _current.set(_Scope(recorder, steps))
    try:
        yield
    finally:
        _current.reset(token)


def recording(recorder: Recorder | None) -> AbstractContextManager[None]:
    """Like `in_scope`, for the calls of models alone."""
    return in_scope(recorder, current_steps())


def detached() -> AbstractContextManager[None]:
    """Start threads in this block that will work for other scopes too."""
    return in_scope(None, None)


def has_own_scope() -> bool:
    """Whether the calling code was given a scope, and has not just inherited one with its thread."""
    return _current.get(None) is not None


def work_for(recorder: Recorder | None, steps: object) -> None:
    """Replace the scope that the calling thread has inherited."""
    _of_threads[threading.current_thread()] = _Scope(recorder, steps)


def start_recording(recorder: Recorder) -> None:
    """Give a recorder the calls of the present context from now on."""
    _current.set(_Scope(recorder, current_steps()))


@cache
def follow_threads() -> None:
    """Let a new thread, and a job of a thread pool, work for whoever has started it."""
    start = threading.Thread.start
    submit: Callable[..., Future[Any]] = ThreadPoolExecutor.submit

    @wraps(start)
    def start_in_scope(self: threading.Thread) -> None:
        if (scope := _current_scope()) != _NO_SCOPE:
            _of_threads[self] = scope._replace(speaker=_given_speaker(), agent="")  # it may outlive that agent
        start(self)

    @wraps(submit)
    def submit_in_scope(self: ThreadPoolExecutor, fn: Any, /, *args: Any, **kwargs: Any) -> Future[Any]:
        if _current_scope() == _NO_SCOPE:
            return submit(self, fn, *args, **kwargs)
        scope = _scope_of_job()
        with detached():
            return submit(self, _run_job, scope, fn, *args, **kwargs)

    threading.Thread.start = start_in_scope  # type: ignore[method-assign]
    ThreadPoolExecutor.submit = submit_in_scope  # type: ignore[assignment]
    on_import("multiprocessing.pool", _follow_thread_pool)


def _follow_thread_pool(module: ModuleType) -> None:
    """Patch multiprocessing's `ThreadPool`, so that a job's calls count for the code that submitted it."""

    def following(method: Callable[..., T]) -> Callable[..., T]:
        @wraps(method)
        def submit_in_scope(self: object, func: Callable[..., Any], *args: Any, **kwargs: Any) -> T:
            return method(self, partial(_run_job, _scope_of_job(), func), *args, **kwargs)

        return submit_in_scope

    for name in ("apply_async", "_map_async", "imap", "imap_unordered"):
        setattr(module.ThreadPool, name, following(getattr(module.ThreadPool, name)))


def _run_job[T](scope: _Scope, fn: Callable[..., T], /, *args: Any, **kwargs: Any) -> T:
    thread = threading.current_thread()
    _of_threads[thread] = scope  # the job may switch to an empty context
    try:
        with in_scope(scope.recorder, scope.steps):
            return fn(*args, **kwargs)
    finally:
        _of_threads.pop(thread, None)
