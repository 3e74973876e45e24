"""Refuses the HTTP requests of a dry run that may write. Those of other code in the process pass untouched."""

from __future__ import annotations

import io
import re
import sys
import threading
import traceback
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from functools import partial, wraps
from typing import Any
from urllib.parse import urlsplit

from hexdag_lab.core.base.errors import NotAllowed
from hexdag_lab.model_calls.formats import format_of
from hexdag_lab.model_calls.request import ModelRequest
from hexdag_lab.model_calls.stacks.requests import as_bytes, buffer_request
from hexdag_lab.support.import_hooks import on_import

from .bound_call import BoundCall
from .dry_listing import HeldCall, dry_scope, is_dry_child, list_call, parent_allows, tell_parent

WRITING_METHODS = ("POST", "PUT", "PATCH", "DELETE")
#: The packages that send the traces of a whole process from one thread, whichever node has happened to start it.
_EXPORTERS = ("agents.tracing.", "langfuse.", "langsmith.", "logfire.", "opentelemetry.sdk.", "posthog.")
_PLAIN_SEGMENT = re.compile(r"[\w.-]{0,15}")  #: of a path; a longer one may be a webhook's secret

has_served_real_run = threading.Event()  #: set once this process has run an attempt of one
_is_reading = ContextVar("hexdag_lab_is_reading", default=False)


@contextmanager
def reading(call: BoundCall) -> Iterator[None]:
    """Let a tool without a scope of its own, as in a child process, send any request if it is read-only."""
    token = _is_reading.set(bool(call.options.read_only))
    try:
        yield
    finally:
        _is_reading.reset(token)


def _is_guarded(method: str, url: str) -> bool:
    if method.upper() not in WRITING_METHODS or _is_reading.get():
        return False
    scope = dry_scope()
    if scope is None:
        return is_dry_child() and not parent_allows(url)
    dry_run = scope.attempt.task.dry_run
    assert dry_run is not None
    if scope.is_read_only or dry_run.allows(url):
        return False
    return not (has_served_real_run.is_set() and _is_exporter())  # its batch may hold the traces of that run


def _is_exporter() -> bool:
    """Only the function with which the thread has begun counts, because tracers also wrap the user's code."""
    modules = [frame.f_globals.get("__name__") for frame, _ in traceback.walk_stack(None)]
    first = next((name for name in reversed(modules) if name not in ("threading", "ipykernel.ipkernel")), "")
    return f"{first}.".startswith(_EXPORTERS)


def _has_model_path(method: str, url: str) -> bool:
    return method == "POST" and format_of(urlsplit(url).path) is not None


def _hold_back(method: str, url: str, empty_response: Callable[[], Any]) -> Any:
    """Raise the refusal. An exporter gets an empty response instead, because an error could end its thread."""
    parts = urlsplit(url)
    scope = dry_scope()
    host = parts.netloc.rpartition("@")[2]
    if scope is not None and _is_exporter():
        scope.attempt.warn_once(f'a dry run sends no traces to {host}; to send them, start it with allow=["{host}"]')
        return empty_response()
    path = "/".join(each if _PLAIN_SEGMENT.fullmatch(each) else "…" for each in parts.path.split("/"))
    name = f"{method.upper()} {host}{path}"
    allowing = f'start a dry run with allow=["{host}"] (--allow in a terminal)'
    if scope is not None and scope.attempt.task.is_in_test:
        allowing = f'give lab.queue allow=["{host}"]'
    fix = (
        "if it changes something, send it from a function with @hx.tool. If it only reads, use "
        f"@hx.tool(read_only=True), or {allowing}"
    )
    error = NotAllowed(f"{name} was refused, because this is a dry run", rule="dry-run", fix=fix)
    refused = HeldCall("refused", name, error=str(error))
    if scope is None:
        tell_parent(refused)
        raise error
    scope.attempt.warn_once(f"this dry run has refused a request to {host}; {fix}")
    scope.stand_ins.refusal = str(error)
    if not scope.root.is_over:
        list_call(scope, refused)
    raise error


def guard_requests() -> None:
    on_import("httpx", _hook_httpx)
    on_import("httpx2", _hook_httpx)
    on_import("requests.sessions", _hook_requests)


def _hook_httpx(httpx: Any) -> None:
    """Each redirect passes these methods too."""
    real_send, real_send_async = httpx.Client._send_single_request, httpx.AsyncClient._send_single_request

    @wraps(real_send)
    def send(client: Any, request: Any) -> Any:
        method = request.method
        url = str(request.url)
        if not _is_guarded(method, url):
            return real_send(client, request)
        if _has_model_path(method, url) and ModelRequest.parse(url, {}, request.read()):
            return real_send(client, request)
        return _hold_back(method, url, partial(httpx.Response, 200, json={}, request=request))

    @wraps(real_send_async)
    async def send_async(client: Any, request: Any) -> Any:
        method = request.method
        url = str(request.url)
        if not _is_guarded(method, url):
            return await real_send_async(client, request)
        if _has_model_path(method, url) and ModelRequest.parse(url, {}, await request.aread()):
            return await real_send_async(client, request)
        return _hold_back(method, url, partial(httpx.Response, 200, json={}, request=request))

    httpx.Client._send_single_request, httpx.AsyncClient._send_single_request = send, send_async


def _hook_requests(sessions: Any) -> None:
    real_send = sessions.Session.send

    @wraps(real_send)
    def send(session: Any, request: Any, **options: Any) -> Any:
        method = request.method or ""
        url = request.url
        if not _is_guarded(method, url):
            return real_send(session, request, **options)
        if _has_model_path(method, url) and request.body:
            request = buffer_request(request)
            if ModelRequest.parse(url, {}, as_bytes(request.body)):
                return real_send(session, request, **options)
        return _hold_back(method, url, _empty_response)

    sessions.Session.send = send


def _empty_response() -> Any:
    response = sys.modules["requests"].Response()
    response.status_code = 200
    response.raw = io.BytesIO(b"{}")
    return response
