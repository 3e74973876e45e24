"""Tells whether an action that has raised may have acted all the same."""

from __future__ import annotations

import re
import sys
from collections.abc import Iterator, Sequence
from dataclasses import replace

from hexdag_lab.core.runs.steps import StepOutcome
from hexdag_lab.model_calls.formats import format_of

from .outcomes import MAX_CAUSES, ToolEnding
from .scope import StepScope
from .sent_requests import MAIL, READING_METHODS, SentRequest

#: The server, or the one behind a gateway, may have done the work. 520 and 524 are Cloudflare's 502 and 504.
UNCERTAIN_STATUSES = frozenset({500, 502, 504, 520, 524})
_LOGIN = re.compile(r"/(token|access_?token|authenticate|login)/?$", re.IGNORECASE)  #: such a POST does no work
_STATUS_ATTRIBUTES = ("status_code", "status", "http_status", "code")
_CUT_ANSWERS = frozenset({"ClientPayloadError", "ContentTooShortError", "IncompleteReadError"})
#: Database drivers have one class for all faults of a connection, so only the message tells them apart.
_DATABASE_ERRORS = frozenset({"DatabaseError", "InterfaceError", "OperationalError", "PostgresError"})
_LOST_CONNECTION = re.compile(
    r"closed the connection|lost connection|connection (is |was |has been )(lost|closed in|closed un)|link failure"
    r"|consuming input|could not receive data|terminating connection|EOF detected|end-of-file|network error",
    re.IGNORECASE,
)
_NEVER_CONNECTED = re.compile(r"connection (failed|to server at)|(can't|could not) connect", re.IGNORECASE)


def with_doubt(outcome: StepOutcome, ending: ToolEnding, inside: StepScope) -> StepOutcome:
    """Return the outcome of an action with what is unknown about it. `inside` is the pass in which it ran."""
    if ending.error is None:
        return outcome
    errors = list(_errors_behind(ending.error))
    if any(error is inner for error in errors for inner in inside.action_errors):
        errors = []  # the inner action is asked about when it is repeated
    elif ending.has_lost_its_answer:
        return replace(outcome, state="unknown")
    requests = inside.requests or []
    writes = [each for each in requests if each.method not in READING_METHODS and not _LOGIN.search(each.path)]
    if inside.calls is not None and inside.calls.has_called_model:
        writes = [each for each in writes if format_of(each.path) is None]
    return replace(outcome, doubt=_why_by_writes(writes) or _why_by_errors(errors, requests))


def _why_by_errors(errors: Sequence[BaseException], requests: Sequence[SentRequest]) -> str:
    """For clients whose requests the lab does not see."""
    seen = {each.status for each in requests}
    for cause in errors:
        names = {kind.__name__ for kind in type(cause).__mro__}
        if (status := _status_of(cause)) in UNCERTAIN_STATUSES - seen:
            return f"the server answered with HTTP {status}"
        if names & _CUT_ANSWERS and not requests:
            return "the server's answer was cut off"
        if names & _DATABASE_ERRORS and _LOST_CONNECTION.search(str(cause)) and not _NEVER_CONNECTED.search(str(cause)):
            return "it lost its connection to the database"
    return ""


def _why_by_writes(writes: Sequence[SentRequest]) -> str:
    for write in writes:  # an SDK's own retry may be refused after its first try was taken
        if write.status in UNCERTAIN_STATUSES:
            return f"the server answered with HTTP {write.status}"
        if write.may_have_arrived and not write.status:
            return "its request got no answer"
    if not writes or not 200 <= writes[-1].status <= 303:  # an earlier success may only have fetched a token
        return ""
    if writes[-1].method == MAIL:
        return "the server had accepted its mail"
    return "the server had accepted its request"


def _status_of(error: BaseException) -> int:
    response = getattr(error, "response", None)
    statuses = [getattr(holder, name, None) for holder in (error, response) for name in _STATUS_ATTRIBUTES]
    if isinstance(response, dict):  # boto3
        statuses.append(response.get("ResponseMetadata", {}).get("HTTPStatusCode"))
    return next((int(each) for each in statuses if isinstance(each, int)), 0)


def _errors_behind(error: BaseException | None, depth: int = 0) -> Iterator[BaseException]:
    """Yield an error of a tool, and those that it wraps. One that the caller is handling is not the tool's."""
    if error is None or depth > MAX_CAUSES or (depth and error is sys.exception()):
        return
    yield error
    inner = error.exceptions if isinstance(error, BaseExceptionGroup) else [error.__cause__ or error.__context__]
    for each in inner:
        yield from _errors_behind(each, depth + 1)
