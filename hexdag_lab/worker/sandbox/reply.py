"""Reads what has come back from a child. The child may have written any bytes, so only their meaning is taken."""

from __future__ import annotations

import builtins
import re
import signal
import struct
from contextlib import suppress
from dataclasses import replace
from hashlib import sha256
from itertools import accumulate, pairwise, zip_longest
from pathlib import Path
from typing import Annotated, Literal, NamedTuple

from pydantic import Field, FiniteFloat

from hexdag_lab.core.base.safe_text import safe
from hexdag_lab.core.base.wording import size
from hexdag_lab.core.dag.code.own_code import PACKAGE_FOLDERS, is_library_file
from hexdag_lab.core.runs.early_stop import StopCause
from hexdag_lab.core.runs.files import StampKind
from hexdag_lab.core.runs.run import Failure
from hexdag_lab.core.runs.sandbox import GB, Sandbox
from hexdag_lab.worker.failures import FRAME, MAX_DETAIL, MAX_DETAILS, MAX_MESSAGE, MAX_TRACE

from . import limits
from .displays import Checked, SafeText
from .exchange import Exchanged
from .job import SIZES

MOST_REPORT = 1_000_000  #: bytes
_FULL = "the disk is full; free some space for the lab's blobs and the worker's temporary folder"
_TOO_LARGE = f"a file in the sandbox has at most {limits.MOST_FILE // GB} GB; write less"
_CRASHED_IN = re.compile(r'  File "(.{1,500})", line (\d{1,9}) in (.{1,200})')
_Figure = Annotated[float, Field(gt=-1e18, lt=1e18)]  # the journal takes numbers below 2**63


class ChildReport(Checked):
    """How a child says that its attempt has ended.

    `message` is the reason of a failure or of a skip. `fingerprint` is that of its result, or of its score.
    `stamps` are those of the files that it has read; None if they were not watched.
    `first_fold` has the fields of a `FirstFoldResult`, if that is why it has failed.
    """

    end: Literal["succeeded", "failed", "skipped"]
    seconds: float = Field(ge=0)
    codec: Literal["json", "plain", "pickle"] = "pickle"
    fingerprint: tuple[Annotated[str, Field(pattern="^[0-9a-f]{64}$")], FiniteFloat] | None = None
    kind: Annotated[SafeText, Field(max_length=MAX_DETAIL)] = ""
    message: SafeText = ""
    trace: SafeText = ""
    types: tuple[str, ...] = ()
    notes: tuple[SafeText, ...] = ()
    stamps: tuple[tuple[SafeText, SafeText, SafeText, StampKind, int], ...] | None = None
    first_fold: tuple[StopCause, _Figure | None, _Figure] | None = None
    used_dry_run: bool = False

    def failure(self, sandbox: Sandbox | None) -> Failure:
        """Return its failure, with the fix if a limit is the cause."""
        message = self.message[:MAX_MESSAGE]
        if self.kind == "SystemExit":
            message = f"the code called exit({message}); return a value or raise an error instead"
        elif self.kind == "MemoryError" or "MemoryError" in self.types:
            message = f"{message or 'the machine has not enough memory'}; use less memory"
        elif sandbox is not None and "File too large" in message:
            message = f"{message}; {_TOO_LARGE}"
        return with_disk_hint(
            Failure(
                kind=" ".join(self.kind.split())[:100] or "Exception",
                message=message,
                trace=_closed(self.trace[-MAX_TRACE:]),
                types=tuple(name for name in dict.fromkeys(self.types) if name in vars(builtins)),
                notes=tuple(note[:MAX_DETAIL] for note in self.notes[:MAX_DETAILS]),
            )
        )


def with_disk_hint(failure: Failure) -> Failure:
    """Add the fix to a failure that a full disk has caused."""
    full = any(words in failure.message for words in ("No space left", "quota exceeded", "No usable temporary"))
    return replace(failure, message=f"{failure.message}; {_FULL}") if full else failure


def _closed(trace: str) -> str:
    """Give each frame a line of source. Otherwise the lab would add one from whatever file the frame names."""
    lines = trace.splitlines()
    closed = []
    for line, following in zip_longest(lines, lines[1:], fillvalue=""):
        closed += [line, "    …"] if FRAME.fullmatch(line) and not following.startswith("    ") else [line]
    return "".join(f"{line}\n" for line in closed)


class ChildReply(NamedTuple):
    """The parts of a reply. Only the report is checked yet."""

    report: ChildReport
    preview: bytes
    output: bytes
    numbers: bytes
    result: memoryview


def reply_of(got: Exchanged) -> ChildReply | None:
    """Return the reply of a child; None if it was stopped, or has sent anything but one whole reply."""
    if got.limit is None and got.code == 0:
        with suppress(struct.error, ValueError):
            ends = list(accumulate(struct.unpack_from(SIZES, got.reply), initial=struct.calcsize(SIZES)))
            report, *small, result = (memoryview(got.reply)[start:end] for start, end in pairwise(ends))
            if ends[-1] == len(got.reply) and len(report) <= MOST_REPORT:
                preview, output, numbers = map(bytes, small)
                return ChildReply(ChildReport.model_validate_json(bytes(report)), preview, output, numbers, result)
    return None


def failure_without_reply(got: Exchanged, seconds: float | None, memory: int, source: str) -> Failure:
    """Return why a child has not replied. `source` is the node's text, if it is one."""
    kind, what, fix = _reason(got, seconds, memory)
    trace = _trace_of_crash(got.crash, source) if got.limit is None and got.code and got.code < 0 else ""
    if own := [frame for frame in FRAME.finditer(trace) if not is_library_file(frame[1])]:
        what += f" in {own[-1][3]}, line {own[-1][2]} of {Path(own[-1][1]).name}"
    message = f"{what}; {fix}"
    return Failure(kind.__name__, message, _closed(trace), types=tuple(base.__name__ for base in kind.__mro__[:-1]))


def _trace_of_crash(dump: bytes, source: str) -> str:
    """The frames that `faulthandler` has written, as a trace."""
    lines, frames = source.splitlines(), []
    digest = sha256(source.encode()).hexdigest()[:12]
    for file, number, function in reversed(_CRASHED_IN.findall(safe(dump[:MAX_TRACE].decode(errors="replace")))):
        if not file.startswith((*PACKAGE_FOLDERS, "<string>")):
            frames.append(f'  File "{file}", line {number}, in {function}\n')
            if file.endswith(f" {digest}>") and 0 < int(number) <= len(lines):
                frames.append(f"    {lines[int(number) - 1].strip()}\n")
    return "".join(frames)


def _reason(got: Exchanged, seconds: float | None, memory: int) -> tuple[type[Exception], str, str]:
    """Return the kind of error, what has happened, and the fix."""
    match got.limit:
        case "time":
            return (
                TimeoutError,
                f"it was stopped after {seconds:g} s",
                "make it faster, or give the study a longer timeout=",
            )
        case "memory":
            text = f"it was stopped at {size(memory)} of memory"
            return MemoryError, text, "use less, or allow more with hx.Sandbox(memory=...)"
        case "processes":
            text = f"it started more than {limits.MOST_PROCESSES} processes or {limits.MOST_THREADS:,} threads"
            return RuntimeError, f"{text}, and was stopped", "start fewer"
        case "disk":
            text = f"its temporary folder grew beyond {limits.MOST_DISK // GB} GB or {limits.MOST_FILES:,} files"
            return OSError, f"{text}, and it was stopped", "write less"
        case "result":
            return RuntimeError, f"its result has more than {size(limits.MOST_RESULT)}", "return less data"
        case "printed":
            text = f"it printed more than {size(limits.MOST_PRINTED)}"
            return RuntimeError, f"{text}, and was stopped", "print less"
    if got.code is None:
        return RuntimeError, "the process that supervises the sandbox has died", "submit the experiment again"
    if got.code == -signal.SIGKILL:
        return RuntimeError, "its process was killed, perhaps because the machine ran out of memory", "use less memory"
    if got.code < 0:
        text = f"its process crashed ({signal.strsignal(-got.code)})"
        return RuntimeError, text, "check the calls of compiled libraries, and look for infinite recursion"
    if got.reply and not got.code:
        return (
            RuntimeError,
            "its process sent an answer that is not valid",
            "write only to file descriptors that the node opened",
        )
    text = f"its process exited with code {got.code} before the node returned"
    return RuntimeError, text, "return a value or raise an error instead"
