"""What happens if a timeout in the user's code, such as `asyncio.wait_for`, runs out while the lab makes it wait.

The lab cannot stop that clock. Where the code would fail of it, it runs again without the wait. Code that catches the
timeout may have meant it, so it goes on, and only gets a warning.

Around a question, an item, an optional node and a node with `on_error` do not start again for the answer.
"""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager

from hexdag_lab.core.base.errors import NoRetry
from hexdag_lab.model_calls.exchange import wait
from hexdag_lab.support.step_handles import StepHandle
from hexdag_lab.worker.reporter.attempt_calls import CallScope

from .scope import AttemptSuspended, StepScope

MIN_WAITED_SHARE = 0.1  #: of a pass; a shorter wait that is over is not blamed for a timeout
_HTTP_CLIENTS = ("httpx", "httpcore", "aiohttp")  #: their timeouts begin after the lab's wait
_LIMIT_THE_WORK = "To limit only the work, use @hx.node(timeout=…)"


def is_own_timeout(error: BaseException | None, seen: frozenset[int] = frozenset()) -> bool:
    """asyncio, anyio and futures raise a bare `TimeoutError`. That of a socket or of `timeout=` has a message."""
    if not isinstance(error, Exception) or id(error) in seen:
        return False
    if isinstance(error, NoRetry) or type(error).__module__.startswith(_HTTP_CLIENTS):
        return False
    if isinstance(error, TimeoutError) and not error.args:
        return True
    causes = [error.__cause__ or error.__context__]
    if isinstance(error, ExceptionGroup):
        causes += error.exceptions
    return any(is_own_timeout(cause, seen | {id(error)}) for cause in causes)


def _has_waited_long(calls: CallScope) -> bool:
    return calls.waited() > MIN_WAITED_SHARE * (time.monotonic() - calls.began)


def _goes_on(scope: StepScope, calls: CallScope) -> bool:
    """Whether nothing but the user's code has ended a pass."""
    return scope.attempt.signal is None and scope.error is None and not calls.refusal


# -- questions


@contextmanager
def outlasting_timeouts(scope: StepScope) -> Iterator[None]:
    """If a node fails of its own timeout during a question, wait for the answer all the same, and start it again."""
    try:
        yield
    except Exception as error:
        has_timed_out = is_own_timeout(error)
        if has_timed_out:
            _wait_for_answers(scope)
        warn_of_questions(scope, has_timed_out=has_timed_out)
        raise
    warn_of_questions(scope, has_timed_out=False)


def _unanswered_questions(calls: CallScope) -> list[StepHandle]:
    return [handle for handle in calls.questions if handle.has_request]


def _wait_for_answers(scope: StepScope) -> None:
    """Raise `AttemptSuspended` once they have come. Return if there is no question that the lab keeps open."""
    calls = scope.calls
    if calls is None or not calls.attempt.may_wait or not _goes_on(scope, calls):
        return
    # The lab renews a question only in the scope that has asked it, and that of a tool has ended.
    intents = [handle.intent for handle in _unanswered_questions(calls) if handle.tracker is calls]
    handles = [scope.announce(kind="question", name=old.name, ask=old.ask, renews=old.id) for old in intents]
    is_answered = False
    for handle in handles:
        grant = wait(handle.decision)
        scope.close(handle)
        if grant.kind == "stop":
            scope.obey(grant, "the question has no answer")
        is_answered |= grant.question is not None
    if is_answered:
        why = "a timeout in its code ran out during a question"
        scope.attempt.log(f"{scope.attempt.task.node} starts again with the answer, because {why}. {_LIMIT_THE_WORK}")
        scope.attempt.signal = scope.attempt.signal or AttemptSuspended("", gave_up=why)
        raise scope.attempt.signal


def warn_of_questions(scope: StepScope, *, has_timed_out: bool) -> None:
    """Warn if a pass has ended as it did because a person took too long for its own timeout."""
    calls = scope.calls
    if calls is None or not calls.questions or not _goes_on(scope, calls):
        return
    if _unanswered_questions(calls) or (has_timed_out and _has_waited_long(calls)):
        scope.attempt.warn_once(
            f"node {scope.attempt.task.node!r} gave up on a question or on the work around it. A timeout in its code, "
            f"such as asyncio.wait_for, also counts the time that a person takes to answer. {_LIMIT_THE_WORK}; "
            "to limit the person, use question(…, seconds=…, default=…)"
        )


# -- rate limits


def needs_unpaced_pass(scope: StepScope, *, has_timed_out: bool) -> bool:
    """Whether an item is to run again and get its refusals at once. Warn if the pace has hurt it, and it cannot."""
    calls = scope.calls
    if calls is None or not calls.was_paced or not _goes_on(scope, calls):
        return False
    has_left_a_call = calls.has_left_pace or calls.is_paced
    is_due_to_pace = has_timed_out and (has_left_a_call or _has_waited_long(calls))
    if is_due_to_pace and not _may_repeat_effects(scope, calls):
        calls.why_ended = "its item has started again"  # a thread may still wait with the call
        return True
    if is_due_to_pace or has_left_a_call:
        scope.attempt.warn_once(
            f"an item of {scope.attempt.task.node!r} gave up on a call that the lab held back for the provider's rate "
            "limit. A timeout in its code, such as asyncio.wait_for, also counts that wait, and can run out before "
            f"the 429 reaches your fallback. {_LIMIT_THE_WORK}"
        )
    return False


def _may_repeat_effects(scope: StepScope, calls: CallScope) -> bool:
    """Marked tools are replayed. But a model may have asked for tools although none is marked."""
    attempt = scope.attempt
    return attempt.task.effects or (calls.attempt.may_have_acted and not attempt.tool_codes)
