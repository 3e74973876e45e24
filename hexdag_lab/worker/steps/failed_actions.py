"""Tells whether an action that has raised may have acted all the same."""

from __future__ import annotations

import re
import sys
from collections.abc import Iterator, Sequence
from dataclasses import replace
from http import HTTPStatus

from hexdag_lab.core.runs.steps import StepOutcome
from hexdag_lab.model_calls.outgoing import MAIL, Outgoing

from .outcomes import MAX_CAUSES, ToolEnding
from .result_forms import is_mcp_error
from .scope import StepScope
from .sent_requests import SentRequests, key_of

#: The server, or the one behind a gateway, may have done the work. 520 and 524 are Cloudflare's 502 and 504.
UNCERTAIN_STATUSES = frozenset({500, 502, 504, 520, 524})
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
    if outcome.state == "done":
        return outcome
    errors = list(_errors_behind(ending.error))
    if any(error is inner for error in errors for inner in inside.action_errors):
        errors = []  # the inner action is asked about when it is repeated
    elif ending.has_lost_its_answer:
        return replace(outcome, state="unknown")
    sent = inside.requests or SentRequests()
    by_errors = _why_by_errors(errors, sent.all)
    writes = sent.writes
    if ending.error is None:  # its result flags the error, and an MCP server sends such a result with HTTP 200
        writes = [write for write in writes if not _is_accepted(write)]
    outcome = replace(outcome, doubt=_why_by_writes(writes) or by_errors)
    if outcome.doubt and not by_errors and _is_repeatable(sent):
        keys = {key_of(write) for write in sent.writes} - {""}
        return replace(outcome, is_repeatable=True, request_keys=tuple(sorted(keys)))
    accepted = list(filter(_is_accepted, sent.additive_writes))
    if accepted and ending.error is not None and not outcome.doubt:
        return _after_accepted_writes(outcome, accepted)
    # If an inner action was flagged, the question is about that one.
    if outcome.doubt or inside.flagged_calls or inside.has_idempotent_hint:
        return outcome
    return replace(outcome, is_flagged=any(map(is_mcp_error, [ending.value, *errors])))


def _after_accepted_writes(outcome: StepOutcome, accepted: Sequence[Outgoing]) -> StepOutcome:
    """Return the outcome of a try that has done a part of its work, such as a refund whose notice was refused."""
    outcome = replace(outcome, doubt=f"{accepted[0].host} had accepted one of its earlier requests")
    keys = set(map(key_of, accepted))
    if "" in keys:
        return outcome
    return replace(outcome, is_repeatable=True, request_keys=tuple(sorted(keys)))


def _is_repeatable(sent: SentRequests) -> bool:
    has_server_failed = any(request.status >= 500 for request in sent.all)
    return has_server_failed and all(map(key_of, sent.additive_writes))


def after_repeat(outcome: StepOutcome, repeated: StepOutcome, *, is_stopped: bool) -> StepOutcome:
    """Return the outcome of a try that has repeated another unasked. Only a success ends the doubt about that."""
    if is_stopped:
        doubt = f"{repeated.doubt}, and the repeat would not send the same Idempotency-Key"
        return replace(repeated, state="unknown", doubt=doubt, is_repeatable=False, request_keys=())
    if outcome.state != "raised" or (outcome.doubt and not outcome.is_repeatable):
        return outcome
    keys = tuple(sorted({*repeated.request_keys, *outcome.request_keys}))
    return replace(outcome, doubt=outcome.doubt or repeated.doubt, is_repeatable=True, request_keys=keys)


def with_refusal(outcome: StepOutcome, ending: ToolEnding, inside: StepScope) -> StepOutcome:
    """Return the outcome of an action with the facts that can give its next try a new idempotency key."""
    sent = inside.requests or SentRequests()
    may_have_acted = outcome.doubt or outcome.is_flagged or any(map(_is_accepted, sent.writes))
    if outcome.state != "raised" or ending.error is None or may_have_acted:
        return outcome
    statuses = {write.status for write in sent.writes}
    statuses.update(map(_status_of, _errors_behind(ending.error)))
    return replace(outcome, wrote_nothing=True, is_declined=HTTPStatus.PAYMENT_REQUIRED in statuses)


def _is_accepted(write: Outgoing) -> bool:
    return 200 <= write.status <= 303


def _why_by_errors(errors: Sequence[BaseException], requests: Sequence[Outgoing]) -> str:
    """Why a failed action may have acted, judging by its exceptions, for clients whose requests the lab misses."""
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


def _why_by_writes(writes: Sequence[Outgoing]) -> str:
    """Why a failed action may have acted, judging by the writes that it sent; empty if nothing suggests so."""
    for write in writes:  # an SDK's own retry may be refused after its first try was taken
        if write.status in UNCERTAIN_STATUSES:
            return f"the server answered with HTTP {write.status}"
        if write.may_have_arrived and not write.status:
            return "its request got no answer"
    if not writes or not _is_accepted(writes[-1]):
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
