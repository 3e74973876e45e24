"""How the result or the exception of a tool is stored, and read again."""

from __future__ import annotations

import errno
import sys
from collections.abc import Callable, Iterator
from contextlib import suppress
from http import HTTPStatus
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import HexdagError, SchemaError
from hexdag_lab.core.base.wording import shortened
from hexdag_lab.core.runs.steps import StepOutcome
from hexdag_lab.core.runs.value import DATA_CODECS, ValueRef
from hexdag_lab.model_calls.exchange import is_unreachable
from hexdag_lab.serialization import values
from hexdag_lab.serialization.shown_fields import WRITTEN_AS_TEXT, with_fields
from hexdag_lab.serialization.value_text import value_text
from hexdag_lab.worker.error_secrets import secrets_near
from hexdag_lab.worker.failures import failure_of

from .result_forms import flagged_error

MAX_INLINE = 8 * 1024  #: bytes of a result in the journal; the leader keeps those in memory
MAX_ERROR = 500  #: characters of an exception in the journal
MAX_PREVIEW = 1000  #: characters
MIN_SECRET = 12  #: characters; a shorter one may be a word that a pickle needs, such as "postgres"
MAX_CAUSES = 10  #: of an exception that are looked at

#: Parts of the names of errors after which a request may or may not have arrived.
_LOST = ("Timeout", "TimedOut", "DeadlineExceeded", "ConnectionError", "ConnectionClosed", "Disconnected")
_LOST_NAMES = ("ChunkedEncodingError", "IncompleteRead", "ReadError", "RemoteProtocolError", "WriteError")
#: Parts of the names of other errors that a client raises in place of a response.
_NO_RESPONSE = ("Connect", "NetworkError", "ProxyError", "SSLError", "gaierror")
_NO_ROUTE = (errno.ENETDOWN, errno.ENETUNREACH, errno.EHOSTDOWN, errno.EHOSTUNREACH)
_REFUSALS = (HTTPStatus.UNAUTHORIZED, HTTPStatus.FORBIDDEN, HTTPStatus.TOO_MANY_REQUESTS)
_STATUS_FIELDS = ("status_code", "status", "http_status", "code")
#: With these, LangGraph and pydantic-ai pause a tool before it acts, and call it again later.
_PAUSES = ("ApprovalRequired", "CallDeferred", "GraphInterrupt")


class ToolError(Exception):
    """Stands in the record for an error that a tool has flagged in its result. Nobody raises it."""


class ToolEnding(NamedTuple):
    """What the caller of a tool gets."""

    value: Any = None
    error: BaseException | None = None
    rejection: str = ""  #: the voters' reasons, if `value` only tells of those

    def result(self) -> Any:
        if self.error is not None:
            raise self.error
        return self.value

    @property
    def is_pause(self) -> bool:
        return self.error is not None and any(name in _PAUSES for name in _class_names(self.error))

    @property
    def is_interrupted(self) -> bool:
        return self.error is not None and not isinstance(self.error, Exception)

    @property
    def has_lost_its_answer(self) -> bool:
        return self.error is not None and _is_lost(self.error)


def _is_lost(error: BaseException, depth: int = 0) -> bool:
    """A tool often raises an error of its own while it handles a timeout, and a task group wraps one."""
    causes = list(_causes(error))
    if any(is_unreachable(cause) or isinstance(cause, ConnectionRefusedError) for cause in causes):
        return False
    names = [name for cause in causes for name in _class_names(cause)]
    if any(name in _LOST_NAMES or any(part in name for part in _LOST) for name in names):
        return True
    first = causes[-1]
    inner = first.exceptions if isinstance(first, BaseExceptionGroup) else [first.__context__]
    of_caller = sys.exception()  # it may call the tool while it handles a timeout of something else
    own = (each for each in inner if each is not None and each is not of_caller)
    return depth < MAX_CAUSES and any(_is_lost(each, depth + 1) for each in own)


def is_unavailable(error: BaseException, depth: int = 0) -> bool:
    """Whether an error shows that a source could not be asked. Any other, such as a 404, may be the source's answer."""
    if (status := _status_of(error)) is not None:
        return status in _REFUSALS or status >= HTTPStatus.INTERNAL_SERVER_ERROR
    if isinstance(error, PermissionError) or (isinstance(error, OSError) and error.errno in _NO_ROUTE):
        return True
    names = _class_names(error)
    if any(name in _LOST_NAMES or any(part in name for part in (*_LOST, *_NO_RESPONSE)) for name in names):
        return True
    inner_errors = [error.__cause__ or error.__context__, vars(error).get("reason")]
    if isinstance(error, BaseExceptionGroup):
        inner_errors += error.exceptions
    causes = (each for each in inner_errors if isinstance(each, BaseException))
    return depth < MAX_CAUSES and any(is_unavailable(cause, depth + 1) for cause in causes)


def _status_of(error: BaseException) -> int | None:
    """Return the HTTP status of an error. Each library has it in another field, of the error or of its response."""
    with suppress(Exception):  # these may be properties of any class
        response = getattr(error, "response", None)
        if isinstance(response, dict):  # botocore
            return int(response["ResponseMetadata"]["HTTPStatusCode"])
        fields = (getattr(part, name, None) for part in (error, response) for name in _STATUS_FIELDS)
        return next((field for field in fields if isinstance(field, int) and 400 <= field < 600), None)
    return None


def _class_names(error: BaseException) -> list[str]:
    return [kind.__name__ for kind in type(error).__mro__]


def _causes(error: BaseException | None) -> Iterator[BaseException]:
    """SDKs wrap the errors of their connections. urllib has them as a `reason`."""
    for _ in range(MAX_CAUSES):
        if not isinstance(error, BaseException):
            return
        yield error
        error = error.__cause__ or vars(error).get("reason")


def error_line(error: BaseException) -> str:
    return shortened(str(failure_of(error)), MAX_ERROR)


def outcome_of(ending: ToolEnding, seconds: float, store: Callable[[bytes], ValueRef] | None) -> StepOutcome:
    """Return what the journal gets of a known outcome. It never raises, because the tool has run.

    Without a `store`, no value and no message is kept."""
    value, why_not = None, ""
    try:
        if store is not None:
            value = _kept(ending, store)
    except Exception as error:  # pickling runs the code of any class, and a blob store may be full
        why_not = error_line(error)
    if (flagged := flagged_error(ending.value)) is not None:
        line = ToolError.__name__ if store is None else error_line(ToolError(flagged))
        return StepOutcome("raised", value, line, seconds)
    if ending.error is None:
        if value is not None and not isinstance(ending.value, WRITTEN_AS_TEXT):  # its preview says all, and its type
            value = with_fields(value, ending.value)
        return StepOutcome("done", value, why_not, seconds, _preview(ending.value, value))
    line = type(ending.error).__name__ if store is None else error_line(ending.error)
    return StepOutcome("raised", value, line, seconds, is_unavailable=is_unavailable(ending.error))


def _preview(value: Any, ref: ValueRef | None) -> str:
    if ref is None or ref.fields or (ref.inline is not None and ref.codec in DATA_CODECS):
        return ""
    return value_text(value[:MAX_PREVIEW] if isinstance(value, bytes) else value, MAX_PREVIEW)


def _kept(ending: ToolEnding, store: Callable[[bytes], ValueRef]) -> ValueRef:
    codec, data = values.serialize(ending.value) if ending.error is None else _written_error(ending.error)
    if len(data) <= MAX_INLINE:
        return values.kept(codec, data)
    return store(data)._replace(codec=codec)


def ending_of(outcome: StepOutcome, fetch: Callable[[ValueRef], bytes]) -> ToolEnding | None:
    """Return a recorded outcome; None if it cannot be read."""
    kept = outcome.value
    assert kept is not None
    try:
        value = values.decode(kept, fetch(kept) if kept.inline is None else kept.inline)
    except HexdagError, OSError:
        return None
    if outcome.state != "raised" or flagged_error(value) is not None:  # its caller has got that as a result
        return ToolEnding(value)
    if not isinstance(value, BaseException):  # a person has said that it failed
        value = HexdagError(value)
    return ToolEnding(error=value)


# -- exceptions


def _written_error(error: BaseException) -> tuple[str, bytes]:
    """The error of an HTTP client holds its request, with the key. Stars of the same length keep the pickle whole."""
    codec, data = values.serialize(_storable(error))
    for secret in (each.encode(errors="replace") for each in secrets_near(error) if len(each) >= MIN_SECRET):
        data = data.replace(secret, b"*" * len(secret))
    return codec, data


def _storable(error: BaseException) -> object:
    """Many exceptions cannot be unpickled, because their `__init__` takes other arguments than their `args`."""
    with suppress(SchemaError):
        if str(_copy(error)) == str(error):
            return error
    fields = {name: value for name, value in vars(error).items() if _can_copy(value)}
    args = tuple(each if _can_copy(each) else str(each) for each in error.args)
    kind = next(kind for kind in type(error).__mro__ if issubclass(kind, BaseException) and _can_copy(kind))
    return _Parts(kind, args, fields)


class _Parts(NamedTuple):
    kind: type[BaseException]
    args: tuple[Any, ...]
    fields: dict[str, Any]

    def __reduce__(self) -> tuple[Any, ...]:
        return rebuild_error, tuple(self)


def rebuild_error(kind: type[BaseException], args: tuple[Any, ...], fields: dict[str, Any]) -> BaseException:
    """Make an exception without its `__init__`. Stored pickles name this function."""
    error = kind.__new__(kind)
    error.args = args
    vars(error).update(fields)
    return error


def _copy(value: Any) -> Any:
    return values.deserialize(*values.serialize(value))


def _can_copy(value: Any) -> bool:
    try:
        _copy(value)
    except SchemaError:
        return False
    return True
