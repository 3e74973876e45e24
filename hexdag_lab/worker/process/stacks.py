"""What another thread of this process is doing: read from its stack, and from the system."""

from __future__ import annotations

import dis
import threading
from collections.abc import Iterator
from functools import lru_cache
from itertools import pairwise
from pathlib import Path
from types import CodeType, FrameType

from hexdag_lab.core.base.thread_frames import innermost_frames, stack_from
from hexdag_lab.core.dag.code.own_code import is_library_file

_PACKAGE = str(Path(__file__).parents[2])
_OF_WITH = ("__enter__", "__exit__", "__aenter__", "__aexit__")  #: an error in the first would leave a lock held
_LOCKING = ("acquire", "__enter__")


def frames_of(thread: threading.Thread) -> list[FrameType]:
    """Return the frames of a thread, the innermost first."""
    return stack_from(innermost_frames().get(thread.ident or 0))


def is_importing(frames: list[FrameType]) -> bool:
    """Return whether a stack is inside an import."""
    return any(frame.f_code.co_filename.startswith("<frozen importlib") for frame in frames)


def is_cleaning_up(frames: list[FrameType]) -> bool:
    """Return whether a stack is inside a `finally`, or at the start or the end of a `with`."""
    return any(frame.f_code.co_name in _OF_WITH or frame.f_lineno in finally_lines(frame.f_code) for frame in frames)


def is_taking_lock(frames: list[FrameType]) -> bool:
    """Return whether a stack is at the start of a `with`, or in an `acquire`, as of a lock or a semaphore."""
    if not frames:
        return False
    frame = frames[0]
    if frame.f_code.co_filename == threading.__file__:  # every other wait is made of a lock too
        return any(each.f_code.co_name in _LOCKING for each in frames[:2])
    # A lock is written in C, and has no frame.
    done = [each for each in dis.get_instructions(frame.f_code) if each.offset <= frame.f_lasti]
    in_line = [each for each in done if each.positions and each.positions.lineno == frame.f_lineno]
    return any(each.opname in ("BEFORE_WITH", "LOAD_SPECIAL") or each.argval == "acquire" for each in in_line)


@lru_cache(maxsize=256)
def finally_lines(code: CodeType) -> frozenset[int | None]:
    """Return the lines in the `finally` blocks of some code. It is read from the bytecode, as a worker has no source.

    Each such block has a copy that handles exceptions. Unlike an `except` or a `with`, it does not look at them."""
    instructions = list(dis.get_instructions(code))
    entries = dis.Bytecode(code).exception_entries  # type: ignore[attr-defined]  # since Python 3.11

    def handlers(offset: int) -> Iterator[int]:
        """Yield where an exception at this offset goes, the innermost place first."""
        for _ in entries:
            entry = next((entry for entry in entries if entry.start <= offset < entry.end), None)
            if entry is None:
                return
            offset = entry.target
            yield offset

    # By the place that handles the exceptions of a block, where the block starts.
    blocks = {
        next(handlers(first.offset), None): first.offset
        for first, second in pairwise(instructions)
        if first.opname == "PUSH_EXC_INFO" and second.opname not in ("POP_TOP", "WITH_EXCEPT_START")
    }
    for each in instructions:
        if each.opname in ("CHECK_EXC_MATCH", "CHECK_EG_MATCH"):
            blocks.pop(next(handlers(each.offset), None), None)

    def is_inside(offset: int) -> bool:
        way = [offset, *handlers(offset)]  # from the `try` of a block, it leads through the block's start
        return any(end in way[1:] and start not in way for end, start in blocks.items())

    return frozenset(
        each.positions.lineno for each in instructions if blocks and each.positions and is_inside(each.offset)
    )


def user_line(frames: list[FrameType]) -> str:
    """Return the innermost place in the user's code, as "line 7 of ask"; empty if there is none."""
    for frame in frames:
        file = frame.f_code.co_filename
        if not file.startswith((_PACKAGE, "<frozen ")) and not is_library_file(file):
            return f"line {frame.f_lineno} of {frame.f_code.co_name}"
    return ""


def starved(thread: threading.Thread) -> float:
    """Return the seconds for which a thread has waited for a processor. Only Linux counts them; elsewhere, 0."""
    try:
        return int(Path(f"/proc/self/task/{thread.native_id}/schedstat").read_bytes().split()[1]) / 1e9
    except OSError, ValueError, IndexError:
        return 0.0
