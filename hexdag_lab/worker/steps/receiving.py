"""The worker's side of `ctx.receive`: it announces the step, waits in place, and reads the message.

With `where=`, each call looks at each message once, and again only after an edit or a retry of the case. The function
cannot be async.
"""

from __future__ import annotations

import inspect
import json
import threading
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from datetime import timedelta
from decimal import Decimal
from numbers import Real
from typing import Any

from hexdag_lab.core.base.errors import NotAllowed, SchemaError
from hexdag_lab.core.base.field_types import brief
from hexdag_lab.core.runs.cases import NO_GROUPS
from hexdag_lab.core.runs.steps import OfferedMessage
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.model_calls.exchange import wait
from hexdag_lab.pickling.pickler import Classes, made_of
from hexdag_lab.serialization import stored
from hexdag_lab.worker.process.jobs import WaitAbandoned, current_jobs
from hexdag_lab.worker.reporter.attempt_calls import LabLink

from .callers import caller_of, numbers_of
from .scope import StepScope
from .tool_code import read_code

MAX_DAYS = 3650
MAX_SILENCES = 10  #: in a dry run, where a loop of reminders would never end
RECEIVE = "receive"

MessageFilter = Callable[[Any], object]


def checked_seconds(seconds: object) -> float | None:
    """Return how long a call waits; None for no limit. Raises `SchemaError`."""
    if seconds is None:
        return None
    if isinstance(seconds, timedelta):
        seconds = seconds.total_seconds()
    if type(seconds) is bool or not isinstance(seconds, Real | Decimal) or seconds != seconds:
        raise SchemaError(f"receive takes a number of seconds or a timedelta, not {brief(seconds)}")
    longest = timedelta(days=MAX_DAYS).total_seconds()
    if seconds < -longest:
        return -longest
    if not seconds <= longest:
        raise SchemaError(f"receive waits for at most {MAX_DAYS:,} days; leave out seconds to wait without a limit")
    return float(seconds)


def checked_filter(where: object) -> MessageFilter | None:
    """Return a `where=` that can be called with a message. Raises `SchemaError`."""
    if where is None:
        return None
    if not callable(where) or inspect.iscoroutinefunction(where):
        example = 'where=lambda message: message["from"] == "manager"'
        raise SchemaError(f"where takes a function of a message that is not async, as in {example}; got {brief(where)}")
    return where


def receive(scope: StepScope, seconds: float | None, dry_run: Any, where: MessageFilter | None = None) -> Any:
    """Return the next message of the scope's case, or None after some seconds."""
    scope.raise_if_ended()
    if scope.outer is not None:  # a replay of the tool would skip the call, and so lose its message
        fix = "mark only the sending with @hx.tool, and call receive after it, in an unmarked function"
        scope.fail(NotAllowed(f"the tool {scope.tool} cannot call receive", rule="step", fix=fix))
    if scope.attempt.task.gets_no_messages:
        return _receive_at_once(scope, seconds, dry_run, where)
    calls = scope.calls
    if calls is None or calls.place is None or not calls.place.stage:
        scope.fail(NotAllowed(f"receive has no messages: {NO_GROUPS}", rule="step"))
    if scope.is_over:
        raise NotAllowed("a thread cannot receive after its stage has ended", rule="step", fix="join it first")

    if scope.attempt.task.effects:
        problem = f"{scope.attempt.task.node} has effects=True and calls receive, so its effects may happen twice"
        why = "a case that listens starts its stage again after a restart, or when many others listen"
        scope.warn(f"{problem}: {why}. Mark each effect with @hx.tool instead", topic="listens with effects")

    arguments = json.dumps({} if seconds is None else {"seconds": seconds})
    code = "" if where is None else read_code(where, with_data=False).digest
    caller = "" if where is None else caller_of(where, code)
    with _after_abandoned_calls(scope):
        # Calls side by side come in any order after a restart, and each must get its own message again.
        own_numbers = numbers_of(caller, scope.attempt.callers.copy()) if caller else []
        number = calls.take_count(RECEIVE, key_of=str, preferred=own_numbers)
        if caller:
            scope.attempt.callers[number] = caller
        handle = scope.announce(
            kind="receive", name=RECEIVE, number=number, seconds=seconds, arguments=arguments, where=code, caller=caller
        )
        try:
            while (grant := wait(handle.decision)).kind == "offer":
                assert where is not None
                answers = tuple(_answers_to(grant.messages, where, scope))
                handle = scope.announce_again(handle, answers=answers)
            scope.obey(grant, "receive has no messages")
            for job in current_jobs():  # or a message that has come at once would go to nobody
                job.confirm_caller()
        except BaseException:
            calls.free_count(RECEIVE, number)  # if it has got a message after all, the next call reads that
            scope.abandon(handle)
            raise
    scope.close(handle)
    calls.receives = max(calls.receives, number + 1)

    assert grant.outcome is not None
    value = grant.outcome.value
    assert value is not None
    return read_value(value, calls.attempt.link, scope.attempt.classes)


def _answers_to(
    messages: Iterable[OfferedMessage], where: MessageFilter, scope: StepScope
) -> Iterator[tuple[str, int, bool]]:
    """Yield what `where` says to each message, up to the first that it takes."""
    assert scope.calls is not None
    for message in messages:
        assert message.value is not None
        value = read_value(message.value, scope.calls.attempt.link, scope.attempt.classes)
        is_match = _is_match(value, where, scope)
        yield message.key, message.arrived_in, is_match
        if is_match:
            return


def _is_match(message: Any, where: MessageFilter, scope: StepScope) -> bool:
    try:
        answer = where(message)
        if inspect.iscoroutine(answer):  # it would be true for every message
            answer.close()
            scope.fail(SchemaError("where has returned a coroutine; give it a function that is not async"))
        return bool(answer)
    except Exception as error:  # the user's code, on a message of any shape
        scope.raise_if_ended()
        kind = type(error).__name__  # its text may quote the message
        if kind not in scope.filter_errors:
            scope.filter_errors.add(kind)
            problem = f"the where= of receive in {scope.label} has raised {kind}, so that message was passed over"
            scope.warn(f"{problem}. Let it return False for messages of other kinds", topic=f"where raised {kind}")
        return False


@contextmanager
def _after_abandoned_calls(scope: StepScope) -> Iterator[None]:
    """Waits for any `ctx.receive` whose caller has timed out to end, so that the next call takes its position."""
    # A thread needs a moment to notice that its caller has timed out.
    for has_ended, jobs in scope.receivers.copy().items():
        try:
            for job in jobs:
                job.confirm_caller()
        except WaitAbandoned:
            has_ended.wait()
    has_ended = threading.Event()
    scope.receivers[has_ended] = current_jobs()
    try:
        yield
    finally:
        del scope.receivers[has_ended]
        has_ended.set()


def _receive_at_once(scope: StepScope, seconds: float | None, dry_run: Any, where: MessageFilter | None) -> Any:
    scope.attempt.has_used_dry_run = True  # or a real run would take over a trial's result
    if dry_run is not None and not scope.has_dry_message and (where is None or _is_match(dry_run, where, scope)):
        scope.has_dry_message = True
        return dry_run
    scope.silences += 1
    if seconds is None or scope.silences >= MAX_SILENCES:
        scope.end_as_listening()
    return None


def read_value(ref: ValueRef, link: LabLink, classes: Classes) -> Any:
    """Return a value of another case, made of the classes of a stage's own code."""
    with made_of(classes):  # a large value has several blobs
        return stored.read_for_case(ref, lambda blob: link.fetch(ref._replace(sha256=blob)))
