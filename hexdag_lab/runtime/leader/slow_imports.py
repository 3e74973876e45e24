"""Loads jsonschema in a thread of its own, before the controller needs it.

Beside Jupyter, that import takes seconds, in which the controller would renew no lease and answer nobody. Few labs
need it, so it begins when a request opens whose answer has to be checked against a schema.
"""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from importlib import import_module

from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.corrections import editable_arguments
from hexdag_lab.core.proposals.value_check import needs_jsonschema

from .inbox import InboxItem


def _has_schema(state: RunState, request: str) -> bool:
    """Whether jsonschema checks the answer to a question, or a correction of a call."""
    if (question := state.questions.get(request)) is not None:
        return bool(question.ask.form)
    proposal = state.proposals.get(request)
    if proposal is None or proposal.call is None:
        return False
    try:
        return any(map(needs_jsonschema, editable_arguments(proposal.call).values()))
    except ValueError, TypeError, AttributeError:  # nothing that a node sends may stop the controller
        return False


class SchemaImport:
    """Holds back the messages that come too early. `put_back` returns them to the inbox."""

    def __init__(
        self, states: Callable[[], Mapping[str, RunState]], put_back: Callable[[list[InboxItem]], None]
    ) -> None:
        self._states, self._put_back = states, put_back
        self._has_begun = self._has_ended = False
        self._held: list[InboxItem] = []

    def prepare(self, state: RunState, events: Iterable[ev.AnyEvent]) -> None:
        """Begin if some events have opened such a request."""
        if not self._has_begun and any(_has_schema(state, request) for request in _requests_among(events)):
            self._begin()

    def let_through(self, items: list[InboxItem]) -> list[InboxItem]:
        """Return the items that can be decided now."""
        if self._has_ended:
            return items
        ready = []
        for item in items:
            # The store's inbox is acknowledged by its offset, so no later command may overtake one that is held.
            is_behind = item.offset and any(held.offset for held in self._held)
            if is_behind or self._needs_it(item):
                self._held.append(item)
                self._begin()
            else:
                ready.append(item)
        return ready

    def _needs_it(self, item: InboxItem) -> bool:
        match item.message:
            case ms.CastBallot(proposal=str(request), arguments=arguments) if arguments:
                return _has_schema(self._states().get(item.run, RunState()), request)
            case ms.AnswerQuestion(question=str(request)):
                return _has_schema(self._states().get(item.run, RunState()), request)
        return False

    def _begin(self) -> None:
        if not self._has_begun:
            self._has_begun = True
            loop = asyncio.get_running_loop()
            threading.Thread(target=self._load, args=(loop,), name="hexdag-lab import", daemon=True).start()

    def _load(self, loop: asyncio.AbstractEventLoop) -> None:
        with suppress(Exception):  # the sender of the message gets that error
            import_module("jsonschema")
        with suppress(RuntimeError):  # the lab has closed meanwhile
            loop.call_soon_threadsafe(self._release)

    def _release(self) -> None:
        self._has_ended = True
        self._put_back(self._held)
        self._held = []


def _requests_among(events: Iterable[ev.AnyEvent]) -> Iterable[str]:
    for event in events:
        if isinstance(event, ev.QuestionAsked):
            yield event.question
        elif isinstance(event, ev.StepReached) and event.state == "waiting":
            yield event.request
