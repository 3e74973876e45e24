"""`Background`: a call on its own thread, timed without the time that it waits for a processor."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable
from contextlib import suppress
from contextvars import copy_context
from pathlib import Path

from ..timeout import RunningCall, Stopped

SHORTEST_WAIT = 0.01  #: seconds


class Background:
    """Starts `call` in a copy of the current context. The call must handle its own errors."""

    def __init__(self, call: Callable[[RunningCall], None]) -> None:
        self._running, self._began = RunningCall(), time.monotonic()
        self._thread = threading.Thread(target=copy_context().run, args=(self._run, call), name="hexdag-preview")
        self._thread.daemon = True
        self._thread.start()

    def _run(self, call: Callable[[RunningCall], None]) -> None:
        with suppress(Stopped):
            call(self._running)

    def ends_within(self, seconds: float) -> bool:
        """Wait until the call has ended, or has had `seconds` since its start. Returns whether it has ended."""
        left = seconds - (time.monotonic() - self._began)
        while True:
            self._thread.join(max(left, SHORTEST_WAIT))
            if not self._thread.is_alive():
                return True
            left = seconds - (time.monotonic() - self._began - starved(self._thread))
            if left <= 0:
                return not self._thread.is_alive()

    def stop(self) -> None:
        """Interrupt the call at its next line of Python, without waiting for that."""
        if self._thread.is_alive():
            self._running.stop(self._thread)


def starved(thread: threading.Thread) -> float:
    """Return the seconds for which a thread has waited for a processor. Only Linux counts them; elsewhere, 0."""
    try:
        return int(Path(f"/proc/self/task/{thread.native_id}/schedstat").read_bytes().split()[1]) / 1e9
    except (OSError, ValueError, IndexError):
        return 0.0
