"""`wait_in_place`: how sync code waits for people or money."""

from __future__ import annotations

from concurrent import futures
from concurrent.futures import Future
from typing import Any

from ..process.shared_loop import off_the_loop

POLL_INTERVAL = 0.25  #: seconds; a thread that waits without end cannot be interrupted


def wait_in_place(decision: Future[Any]) -> None:
    """Block until a step is decided. If this raises, the step is abandoned."""
    with off_the_loop():
        while not decision.done():
            futures.wait([decision], POLL_INTERVAL)
