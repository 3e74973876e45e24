"""`Outbox`: sends the messages of a worker to the lab, in order and without blocking an attempt.

The first note after a pause is sent at once. Later ones are collected for a few milliseconds, and consecutive notes of
one attempt are merged into one message. Above a rate limit, notes are dropped and counted.
"""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Callable, Iterator
from dataclasses import replace
from itertools import groupby
from typing import Any

from hexdag_lab.core.base.serial import dumps
from hexdag_lab.core.machine.messages import Started
from hexdag_lab.core.runs.attempt import AttemptId
from hexdag_lab.worker.context import Note, Notes
from hexdag_lab.worker.failures import substitute

BATCH_WINDOW = 0.005  #: seconds for which messages that are not urgent are collected
RATE = 50_000.0  #: the rate limit: notes per second of one lab in one process
BURST = 25_000.0  #: notes that may be sent at once before the rate limit applies

SendReports = Callable[[list[tuple[str, bytes]]], None]
_log = logging.getLogger(__name__)


class Outbox:
    """One for each lab in a process. `send` takes rows of (run, message); `later(seconds, flush)` is a timer."""

    def __init__(self, send: SendReports, later: Callable[[float, Callable[[], None]], None]) -> None:
        self._send, self._later = send, later
        self._out: list[tuple[str, Any]] = []
        self._left_out: dict[AttemptId, int] = {}
        self._room, self._seen, self._sent = BURST, time.monotonic(), 0.0
        self._due = False
        self._lock = threading.Lock()

    def say(self, run: str, message: Any, hurry: bool = True) -> None:
        """Send a message. Without `hurry` it may wait for others. Thread-safe."""
        now = time.monotonic()
        with self._lock:
            if isinstance(message, Note):
                if not self._has_room(now):
                    self._leave_out((run, message.node, message.fence), 1 + message.left_out)
                    return
                missing = self._left_out.pop((run, message.node, message.fence), 0) if self._left_out else 0
                message = replace(message, left_out=message.left_out + missing) if missing else message
            self._out.append((run, message))
            wait = 0.0
            if isinstance(message, Started) or not hurry:
                wait = BATCH_WINDOW  # if the attempt is short, both its start and its end go in one message
            elif isinstance(message, Note):
                wait = self._sent + BATCH_WINDOW - now
            if wait > 0 and self._due:
                return
            self._due = self._due or wait > 0
        if wait > 0:
            self._later(wait, self._flush_due)
        else:
            self.flush()

    def expect(self) -> None:
        """Schedule a flush, so that the messages of a task that is about to start do not each need one."""
        with self._lock:
            if self._due:
                return
            self._due = True
        self._later(BATCH_WINDOW, self._flush_due)

    def _has_room(self, now: float) -> bool:
        self._room = min(BURST, self._room + (now - self._seen) * RATE)
        self._seen = now
        if self._room < 1:
            return False
        self._room -= 1
        return True

    def _leave_out(self, attempt: AttemptId, count: int) -> None:
        self._left_out[attempt] = self._left_out.get(attempt, 0) + count

    def _flush_due(self) -> None:
        self._due = False
        self.flush()

    def flush(self) -> None:
        """Send all collected messages in order."""
        with self._lock:
            out, self._out = self._out, []
            if out:
                self._sent = time.monotonic()
                self._send(list(_packed(out)))

    def ended(self, run: str, node: str, fence: int, hurry: bool = True) -> None:
        """Call at the end of an attempt: reports how many of its notes were dropped."""
        missing = self._left_out.pop((run, node, fence), 0)
        if missing:
            with self._lock:
                self._out.append((run, Note(time.time(), node, fence, left_out=missing)))
        if hurry:
            self.flush()


def _packed(out: list[tuple[str, Any]]) -> Iterator[tuple[str, bytes]]:
    """The encoded messages in order; consecutive notes of one attempt are merged."""
    for key, group in groupby(out, key=_attempt_of_note):
        found = list(group)
        if key is None or len(found) == 1:
            for run, message in found:
                yield from _encoded(run, message)
        else:
            yield from _encoded(found[0][0], Notes.of([note for _, note in found]))


def _encoded(run: str, message: Any) -> Iterator[tuple[str, bytes]]:
    """A message that cannot be encoded must not take the others of its batch with it."""
    try:
        yield run, dumps(message)
    except Exception as error:
        _log.warning("run %s: cannot send a %s: %s", run, type(message).__name__, error)
        if (other := substitute(message, error)) is not None:
            yield run, dumps(other)


def _attempt_of_note(row: tuple[str, Any]) -> Any:
    """The attempt of a note; None for other messages."""
    run, message = row
    return (run, message.node, message.fence, message.attempt) if isinstance(message, Note) else None
