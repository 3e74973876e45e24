"""`CpuWatch`: notices a map that would be faster on several workers."""

from __future__ import annotations

import time

WINDOW = 2.0  #: seconds over which it measures, and that have to be left
BUSY = 0.75  #: cores; with less, its items mostly wait
PARALLEL = 1.5  #: cores; with more, a library uses the others already


class CpuWatch:
    """Watches a map that has `count` items to run."""

    def __init__(self, count: int) -> None:
        self._left = self._left_before = count
        self._began: tuple[float, float] | None = None

    def is_short_after_item(self) -> bool:
        """Counts a finished item. Returns whether the map is bound by one core, with enough left to spread it."""
        self._left -= 1
        now = time.monotonic()
        if self._began is not None and now - self._began[0] < WINDOW:
            return False
        cpu, ended = time.process_time(), self._left_before - self._left
        began, self._began, self._left_before = self._began, (now, cpu), self._left
        if began is None:  # the first item has paid for the imports
            return False
        seconds = now - began[0]
        return BUSY <= (cpu - began[1]) / seconds < PARALLEL and self._left * seconds / ended >= WINDOW
