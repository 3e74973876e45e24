"""Reads the stacks of threads."""

import sys
from types import FrameType


def innermost_frames() -> dict[int, FrameType]:
    """Return the running frame of each thread, by the thread's id."""
    return sys._current_frames()


def stack_from(innermost: FrameType | None) -> list[FrameType]:
    """Return a frame and its callers, the innermost first."""
    frames = []
    frame = innermost
    while frame is not None:
        frames.append(frame)
        frame = frame.f_back
    return frames
