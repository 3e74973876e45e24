"""Reads the stacks of other threads without crashing Python 3.11.

There, making a frame object can start the garbage collector. If a finalizer then lets the other thread go on, Python
follows a frame that is gone.
"""

from __future__ import annotations

import gc
import operator
import sys
from collections.abc import Callable
from functools import partial
from types import FrameType
from typing import Any, TypeVar, cast

T = TypeVar("T")


def innermost_frames() -> dict[int, FrameType]:
    """Return the running frame of each thread, by the thread's id."""
    return _without_collection(sys._current_frames)


def stack_from(innermost: FrameType | None) -> list[FrameType]:
    """Return a frame and its callers, the innermost first."""
    frames = []
    frame = innermost
    while frame is not None:
        frames.append(frame)
        frame = _without_collection(partial(getattr, frame, "f_back"))
    return frames


def _without_collection(read: Callable[[], T]) -> T:
    # `map` makes its calls without bytecode between them, so no other thread can enable the collector too early.
    steps: list[Callable[[], Any]] = [gc.isenabled, gc.disable, read]
    results: list[Any] = []
    try:
        results.extend(map(operator.call, steps))
    finally:
        was_enabled = results[:1] == [True]
        if was_enabled:
            gc.enable()
    return cast(T, results[-1])
