"""`Withdrawal`: stops an attempt whose result nobody wants any more, and frees its slot.

The exception that stops it is raised only inside the user's call, only once, and never during its clean-up.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Protocol

from hexdag_lab.core.runs.attempt import Task
from hexdag_lab.support.stopped import Stopped

from .timeout import GRACE


class Stoppable(Protocol):
    def withdraw(self) -> None:
        """Stop its code, without waiting for that."""


class Withdrawal:
    """Lets any thread stop one attempt. `free_slot` is called if the attempt still runs `GRACE` seconds later.

    An attempt with side effects is never interrupted, because that could leave them half done. Nor is an action."""

    def __init__(self, task: Task, free_slot: Callable[[], None]) -> None:
        self._may_interrupt = not task.effects and task.confined is None  # the sandbox kills its process
        self._free_slot: Callable[[], None] | None = free_slot  # None once the attempt has ended
        self._running: Stoppable | None = None
        self._timer: threading.Timer | None = None
        self._lock = threading.Lock()
        self.is_requested = False
        self.on_request: Callable[[], None] | None = None
        self._is_interrupted = False
        self._actions = 0

    @property
    def has_interrupted(self) -> bool:
        """Whether the attempt was told to stop, so that an error is not its own."""
        return self._is_interrupted

    def watch(self, running: Stoppable) -> None:
        """Call this before each call of the user's code."""
        with self._lock:
            self._running = running
            if self.has_interrupted:
                running.withdraw()

    def request(self) -> None:
        """Stop the attempt, without waiting for that."""
        with self._lock:
            if self.is_requested or self._free_slot is None:
                return
            self.is_requested = True
            on_request = self.on_request
        if on_request is not None:
            on_request()
        if self._may_interrupt:
            self.interrupt()

    @contextmanager
    def postponed(self) -> Iterator[None]:
        """Let an action finish before the attempt is interrupted. Raises `Stopped` if it is too late to start one."""
        with self._lock:
            if self._is_interrupted:
                raise Stopped
            self._actions += 1
        try:
            yield
        finally:
            with self._lock:
                self._actions -= 1
                if self.has_interrupted and not self._actions and self._running is not None:
                    self._running.withdraw()

    def interrupt(self) -> None:
        """Stop the attempt's code once no action runs, also if it has side effects."""
        with self._lock:
            if self._is_interrupted or self._free_slot is None:
                return
            self._is_interrupted = True
            if self._running is not None and not self._actions:
                self._running.withdraw()
            self._timer = threading.Timer(GRACE, self._give_up)
            self._timer.daemon = True
            self._timer.start()

    def _give_up(self) -> None:
        with self._lock:
            if self._free_slot is not None:
                self._free_slot()

    def end(self) -> None:
        """Call this when the attempt has ended."""
        with self._lock:
            self._free_slot = self._running = self.on_request = None
            if self._timer is not None:
                self._timer.cancel()
