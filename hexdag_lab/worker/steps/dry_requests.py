"""Refuses the requests of a dry run or a test that may write. Those of other code in the process pass untouched."""

from __future__ import annotations

import threading
import traceback
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import NoReturn

from hexdag_lab.core.base.errors import NotAllowed
from hexdag_lab.model_calls import tap
from hexdag_lab.model_calls.exchange import before_sending
from hexdag_lab.model_calls.outgoing import MAIL, Dropped, Outgoing, watcher_finders
from hexdag_lab.model_calls.request import ModelRequest

from . import bound_call, handed_work
from .dry_listing import GuardTerms, HeldCall, dry_scope, is_dry_child, list_call, parent_terms, tell_parent, terms_of
from .scope import StepScope

#: The calls of models through these can be replayed, and then nothing happens at the provider.
_TAPPED_LIBRARIES = ("httpx", "requests", "dspy")
#: The packages that send the traces of a whole process from one thread, whichever node has happened to start it.
_EXPORTERS = (
    "agents.tracing.",
    "langfuse.",
    "langsmith.",
    "logfire.",
    "opentelemetry.sdk.",
    "posthog.",
    "sentry_sdk.",
)

has_served_real_run = threading.Event()  #: set once this process has run an attempt of one
_is_reading = ContextVar("hexdag_lab_is_reading", default=False)


@contextmanager
def reading(call: bound_call.BoundCall) -> Iterator[None]:
    """Let a tool without a scope of its own, as in a child process, send any request if it is read-only."""
    token = _is_reading.set(bool(call.options.read_only))
    try:
        yield
    finally:
        _is_reading.reset(token)


def guard_requests() -> None:
    watcher_finders.insert(0, _current_guard)
    before_sending.append(_admit_model_call)
    tap.watch()


def _current_guard() -> _Guard | None:
    if _is_reading.get():
        return None
    if (scope := dry_scope()) is not None:
        return None if scope.is_read_only else _Guard(scope)
    return _Guard(None) if is_dry_child() else None


def _admit_model_call(call: ModelRequest) -> None:
    if (guard := _current_guard()) is not None:
        guard.admit_model_call(call)


class _Guard:
    """The `Watcher` of a dry scope, or without one, of a child process."""

    def __init__(self, scope: StepScope | None) -> None:
        self._scope = scope

    @property
    def _terms(self) -> GuardTerms:
        return parent_terms() if self._scope is None else terms_of(self._scope)

    def note(self, request: Outgoing) -> None:
        pass

    def admit(self, request: Outgoing) -> None:
        """Lets a request pass, or refuses it by raising."""
        if (call := request.model_request) is not None:
            if self._scope is None or request.library not in _TAPPED_LIBRARIES:
                self.admit_model_call(call)
            return
        if not request.may_write or self._terms.allows(request.url):
            return
        host = request.host
        if self._scope is not None and _is_exporter():
            # After a real run, the batch may hold the traces of that.
            if not has_served_real_run.is_set():
                self._warn(f'a dry run sends no traces to {host}; to send them, start it with allow=["{host}"]')
                raise Dropped(f"a dry run sends no traces to {host}")
            return
        what = f"mail through {host}" if request.method == MAIL else f"a request to {host}"
        self._refuse(request.name, what, self._fix_for(host))

    def admit_model_call(self, call: ModelRequest) -> None:
        """Guards a model call with which the provider may act. `allow=` opens an MCP server, never a conversation."""
        # The conversation may be a customer's.
        for server in call.format.remote_servers(call.body):
            host = Outgoing("", "POST", server.url).host
            if self._terms.allows(server.url):
                continue
            name = f"tools of the MCP server {server.name or host}"
            fix = "the provider runs them, so they cannot be marked; call the server from your own code"
            if host:
                fix += f", or if they only read, {self._allowing(host)}"
            self._refuse_model_call(f"lets the provider run the {name}", fix)
        if call.format.writes_conversation(call.body) and not self._terms.is_read_only:
            fix = "send the earlier messages with the call, or use previous_response_id="
            self._refuse_model_call("adds to a stored conversation", fix)

    def _refuse_model_call(self, effect: str, fix: str) -> NoReturn:
        what = f"a model call that {effect}"
        self._refuse(what, what, fix)

    def _allowing(self, host: str) -> str:
        if self._terms.is_test:
            return f'give lab.queue allow=["{host}"]'
        return f'start a dry run with allow=["{host}"] (--allow in a terminal)'

    def _fix_for(self, host: str) -> str:
        return (
            "if it changes something, send it from a function with @hx.tool. If it only reads, use "
            f"@hx.tool(read_only=True), or {self._allowing(host)}"
        )

    def _warn(self, text: str) -> None:
        if self._scope is not None:
            self._scope.attempt.warn_once(text)

    def _refuse(self, name: str, what: str, fix: str) -> NoReturn:
        scope = self._scope
        error = NotAllowed(f"{name} was refused, because this is a dry run", rule="dry-run", fix=fix)
        refused = HeldCall("refused", name, error=str(error))
        if scope is None:
            tell_parent(refused)
            raise error
        self._warn(f"this dry run has refused {what}; {fix}")
        scope.stand_ins.refusal = str(error)
        if (work := handed_work.work_of(scope)) is not None:
            work.playback.give_up(f"{name} was refused, because it may write; {fix}")
        if not scope.root.is_over:
            list_call(scope, refused)
        raise error


def _is_exporter() -> bool:
    """Whether this thread exports traces. Only its first function counts, since tracers also wrap the user's code."""
    modules = [frame.f_globals.get("__name__") for frame, _ in traceback.walk_stack(None)]
    first = next((name for name in reversed(modules) if name not in ("threading", "ipykernel.ipkernel")), "")
    return f"{first}.".startswith(_EXPORTERS)
