"""Errors of nodes as data, with a traceback of the user's own lines."""

from __future__ import annotations

import linecache
import os
import re
import time
import traceback
from contextlib import suppress
from dataclasses import replace
from inspect import ismemberdescriptor
from itertools import groupby, zip_longest
from pathlib import Path
from pickle import PicklingError
from types import TracebackType
from typing import Any

from hexdag_lab.core.base.errors import CallRejected, HexdagError, NoRetry, SchemaError
from hexdag_lab.core.base.field_types import encodable
from hexdag_lab.core.base.secrets import masked_known, masked_text
from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.dag.code.own_code import PACKAGE_FOLDERS, is_library_file
from hexdag_lab.core.dag.code.secrets import masked, masked_code
from hexdag_lab.core.dag.options import name_of_error
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.runs.run import Failure
from hexdag_lab.model_calls.pacing import limits as rate_limits
from hexdag_lab.pickling.ship import stored_line
from hexdag_lab.serialization import preview as previewing

from .error_secrets import secrets_near

MAX_MESSAGE, MAX_TRACE = 10_000, 20_000  #: characters
MAX_DETAILS, MAX_DETAIL = 20, 2000  #: notes or attributes that are kept of an error, and characters of each
MAX_CAUSES = 5  #: chained exceptions that are shown


class ExplainedFailure(Exception):
    """Ends an attempt with a failure that is described already."""

    def __init__(self, failure: Failure) -> None:
        self.failure = failure
        super().__init__(failure)


class ItemsFailed(ExplainedFailure):
    """Ends the attempt of a map, with the failure that names its failed items."""


def failure_of(error: BaseException) -> Failure:
    """An exception as data, with the traceback of the user's own lines."""
    if isinstance(error, ExplainedFailure):
        return error.failure
    final = isinstance(error, NoRetry | CallRejected)  # a retry would get the same no
    if isinstance(error, NoRetry) and error.error is not None:
        error = error.error if error.error.__traceback__ else error.error.with_traceback(error.__traceback__)
    try:
        trace = _trace(error)
    except Exception:  # reading sources runs import loaders, which may be the user's code
        trace = ""
    types = tuple([name_of_error(kind) for kind in type(error).__mro__[:-1]])
    kind, wait = type(error).__name__, _retry_after(error)
    failure = Failure(kind, _with_fix(error), encodable(trace[-MAX_TRACE:]), types, final, wait)
    with suppress(Exception):  # attributes may be the user's properties
        notes = getattr(error, "__notes__", ())[:MAX_DETAILS]
        failure = replace(
            failure, notes=tuple(encodable(without_secrets(str(note), error)[:MAX_DETAIL]) for note in notes)
        )
        failure = replace(failure, attributes=_attributes(error))
    return failure


def _with_fix(error: BaseException) -> str:
    """The text of an error, and the fix where that text gives no clue."""
    text = message_of(error)
    if isinstance(error, PicklingError) and re.search("attribute lookup|not found as|not the same object", text):
        return f"{text}; in a node, pickle cannot find your code by name, so use joblib.Parallel or cloudpickle"
    if isinstance(error, TypeError) and _has_awaited_receive(error):
        return f"{text}; call receive() without await, also in an async stage"
    if server := _unreachable_server(error):
        return f"{text} (no answer from {server}; check that address, and that its server runs)"
    return text


def _has_awaited_receive(error: TypeError) -> bool:
    """Python's own message names only the type of the reply, and comes only once that has arrived."""
    if not re.search("in 'await' expression|can't be awaited", message_of(error)):
        return False
    lines = [frame.line or "" for frame in traceback.extract_tb(error.__traceback__)]
    return any(re.search(r"await .*\.receive\(", line) for line in lines[-1:])


def _unreachable_server(error: Any) -> str:
    """The SDKs of models only say "Connection error.". The rest of the address is left out, since it may hold a key."""
    if any(kind.__name__ == "APIConnectionError" for kind in type(error).__mro__):
        with suppress(Exception):  # the error may be of any library
            cause = error.__cause__  # LiteLLM makes up the request of its own error
            if type(cause).__name__.startswith("Connect"):
                return str(cause.request.url.netloc.decode())
    return ""


def _attributes(error: BaseException) -> tuple[tuple[str, str], ...]:
    """The public attributes of an error that are small and plain, as literals. Readers never unpickle a failure."""
    slots = [name for kind in type(error).__mro__ for name, member in vars(kind).items() if ismemberdescriptor(member)]
    found = []
    for name in dict.fromkeys(("args", *slots, *vars(error))):
        value = getattr(error, name, None)
        if (
            name.isidentifier()
            and not name.startswith("_")
            and previewing.is_plain(value)
            and len(repr(value)) <= MAX_DETAIL
        ):
            found.append((name, repr(_masked_attribute(value, error))))
    return tuple(found[:MAX_DETAILS])


def _masked_attribute(value: Any, error: BaseException) -> Any:
    if type(value) is tuple:
        return tuple(_masked_attribute(item, error) for item in value)
    if isinstance(value, str):
        return without_secrets(value, error)
    if isinstance(value, dict | list | set | bytes):  # such as the body of a response that quotes the key
        value = _without_known(value, secrets_near(error))
    return masked("", value)


def _without_known(value: Any, secrets: list[str]) -> Any:
    if isinstance(value, str):
        return masked_known(value, secrets)
    if isinstance(value, bytes):
        return masked_known(value.decode("latin-1"), secrets).encode("latin-1")
    if type(value) is dict:
        return dict(_without_known(item, secrets) for item in value.items())
    if type(value) in (list, set, tuple):
        return type(value)(_without_known(item, secrets) for item in value)
    return value


def without_secrets(text: str, error: BaseException) -> str:
    """Return a text of an error without secrets, also where nothing in it names them."""
    return masked_text(masked_known(text, secrets_near(error)))


def message_of(error: BaseException) -> str:
    """The text of an error, without secrets, and short enough for the journal. It never raises."""
    try:
        text = without_secrets(str(error)[: 2 * MAX_MESSAGE], error)  # a cut secret is not found
        return encodable(text[:MAX_MESSAGE])
    except Exception as broken:  # __str__ may be the user's code
        return f"(str() of this error raised {type(broken).__name__})"


def substitute(message: Any, error: Exception) -> ms.Message | None:
    """The report to use instead of a message that cannot be sent, decided or journaled; None if there is none.

    Without it, the run would wait forever for the end of an attempt or for an agent's reply."""
    now, why = time.time(), f"could not be recorded: {message_of(error)}"
    match message:
        case ms.Succeeded() | ms.Failed() | ms.Skipped() | ms.Suspended() | ms.Checkpointed():
            failure = failure_of(SchemaError(f"the report of this attempt ({type(message).__name__}) {why}"))
            return ms.Failed(now, message.node, message.fence, 0.0, failure)
        case ms.CallsReported():
            is_of_map = getattr(message.report, "of_map", None) is not None  # the report itself may be the bad value
            what = "the report of this map" if is_of_map else "a call of a model"
            failure = failure_of(SchemaError(f"{what} {why}"))
            return ms.Failed(now, message.node, message.fence, 0.0, failure)
        case ms.CastBallot(via=str("rule")):
            return ms.VoterAbsent(now, message.proposal, message.by, f"its ballot {why}")
        case ms.VoterAbsent() | ms.AnswererAbsent():
            return replace(message, at=now, why=f"its error {why}")
        case ms.HooksReturned() | ms.Replied():
            return replace(message, at=now, failure=f"its error {why}")
    return None


def _retry_after(error: BaseException) -> float | None:
    """The seconds that a server has asked to wait: the header `Retry-After` of the response that an HTTP library puts
    into its error, or an attribute `retry_after` of the error or of what caused it."""
    cause: BaseException | None = error
    for _ in range(MAX_CAUSES):
        if cause is None:
            break
        with suppress(Exception):  # the error may be of any library
            for part in (cause, getattr(cause, "response", None)):
                headers = getattr(part, "headers", None)
                said = getattr(part, "retry_after", None) if headers is None else headers.get("Retry-After")
                if said is not None and (seconds := rate_limits.read_wait(str(said).strip(), time.time())):
                    return seconds
        cause = cause.__cause__
    return None


def _trace(error: BaseException, causes: int = MAX_CAUSES) -> str:
    """The user's lines, the outermost first, after those of the errors that caused this one."""
    frames = [frame for frame in _frames(error.__traceback__) if not _ours(frame.filename)]
    text = _formatted(frames)
    cause = error.__cause__ or (None if error.__suppress_context__ else error.__context__)
    if cause is None or not causes or isinstance(error, HexdagError):  # the message of a HexdagError includes its cause
        return text
    earlier = _trace(cause, causes - 1)
    return f"{earlier}{type(cause).__name__}: {message_of(cause)}\n\nand then:\n{text}" if earlier else text


def drop_library_frames(error: BaseException | None, causes: int = MAX_CAUSES) -> None:
    """Leave only the user's frames in the tracebacks of a reported error and its causes.

    The others lead to a task that refers to the error again, and that cycle would keep the node's inputs in memory.
    `secrets_near` needs the user's frames, in case another attempt raises the same error."""
    if error is None or causes < 0:
        return
    own_trace = None
    for frame, line in reversed(list(traceback.walk_tb(error.__traceback__))):
        if not is_library_file(frame.f_code.co_filename):
            own_trace = TracebackType(own_trace, frame, frame.f_lasti, line or 0)
    BaseException.with_traceback(error, own_trace)  # an assignment would fail for a frozen dataclass
    members = error.exceptions if isinstance(error, BaseExceptionGroup) else ()
    for cause in (error.__cause__, error.__context__, *members):
        drop_library_frames(cause, causes - 1)


def _frames(tb: TracebackType | None) -> list[traceback.FrameSummary]:
    """Return the frames of a traceback. A function from a cell that this process lacks gets its stored lines."""
    frames = []
    for summary, (frame, number) in zip(traceback.extract_tb(tb), traceback.walk_tb(tb), strict=False):
        if not summary.line and (line := stored_line(frame.f_code, number)):
            frames.append(traceback.FrameSummary(summary.filename, number, summary.name, line=line))
        else:
            frames.append(summary)
    return frames


def _formatted(frames: list[traceback.FrameSummary]) -> str:
    """Return frames as Python prints them, without the secrets in their source."""
    lines = "".join(traceback.format_list(frames)).splitlines(keepends=True)
    return "".join(masked_code(line) if line.startswith("    ") else line for line in lines)


def with_sources(trace: str) -> str:
    """A trace with missing source lines added, such as those of a notebook, which only this process has."""
    lines = trace.splitlines(keepends=True)
    found = []
    for line, following in zip_longest(lines, lines[1:], fillvalue=""):
        found.append(line)
        frame = FRAME.fullmatch(line.rstrip("\n"))
        if frame is not None and not following.startswith("    "):
            source = masked_code(linecache.getline(frame[1], int(frame[2])).strip())
            found += [f"    {source}\n"] if source else []
    return "".join(found)


def shortened(trace: str) -> str:
    """A trace with only the last of consecutive frames in installed packages, so that the user's lines stand out."""
    parts = []
    for installed, group in groupby(frames_in(trace), key=_is_in_library):
        frames = list(group)
        if installed and len(frames) > 2:
            frames = [f"  [{counted(len(frames) - 1, 'frame')} in libraries]\n", frames[-1]]
        parts += frames
    return "".join(parts)


def last_own_line(trace: str) -> str:
    """The source of the last frame of a trace that is not in an installed package; empty if there is none."""
    own = [frame.splitlines() for frame in frames_in(trace) if FRAME.match(frame) and not _is_in_library(frame)]
    return next((lines[1].strip() for lines in reversed(own) if len(lines) > 1), "")


def frames_in(trace: str) -> list[str]:
    """The parts of a trace: each frame with its source, and each line between frames."""
    return [part for part in re.split(r"(?m)^(?!    )", trace) if part]


def user_frames(tb: TracebackType | None) -> str:
    """A traceback of this process as a trace, without the frames of this package and of IPython."""
    own = [f"{folder}{os.sep}" for folder in (*PACKAGE_FOLDERS, f"{os.sep}IPython")]
    frames = [frame for frame in traceback.extract_tb(tb) if not any(part in frame.filename for part in own)]
    return _formatted(frames)


FRAME = re.compile(r'  File "(.+)", line (\d+), in (.+)')
_CYTHON = (".pxd", ".pxi", ".pyx")  #: their paths are relative, so they do not show that they are installed


def _is_in_library(frame: str) -> bool:
    place = FRAME.match(frame)
    return place is not None and (is_library_file(place[1]) or place[1].endswith(_CYTHON))


def _ours(filename: str) -> bool:
    return filename.startswith(_HERE) or filename.endswith(_ASYNCIO)


_OWN_PARTS = ("worker", "scores", "serialization", "core", "judge/plain_files")
_HERE = tuple(f"{Path(folder, part)}{os.sep}" for folder in PACKAGE_FOLDERS for part in _OWN_PARTS)
_ASYNCIO = ("asyncio/runners.py", "asyncio/base_events.py")
