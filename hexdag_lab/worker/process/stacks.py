"""What another thread of this process is doing: read from its stack, and from the system."""

from __future__ import annotations

import sys
import threading
from pathlib import Path
from traceback import walk_stack
from types import FrameType

from ...core.dag.code.own_code import is_library_file

_PACKAGE = str(Path(__file__).parents[2])


def frames_of(thread: threading.Thread) -> list[FrameType]:
    """Return the frames of a thread, the innermost first."""
    innermost = sys._current_frames().get(thread.ident or 0)
    return [] if innermost is None else [frame for frame, _ in walk_stack(innermost)]


def is_importing(frames: list[FrameType]) -> bool:
    """Return whether a stack is inside an import."""
    return any(frame.f_code.co_filename.startswith("<frozen importlib") for frame in frames)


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
    except (OSError, ValueError, IndexError):
        return 0.0
