"""`Cell`: records an attempt's output for a notebook, sends it while the attempt runs, and stores it at the end.

Nothing here changes the outcome of the attempt. IPython is only imported for a run that has cells.
"""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from typing import Any

from hexdag_lab.core.runs.attempt import Task
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.serialization import values
from hexdag_lab.support.open_figures import close
from hexdag_lab.support.stopped import Stopped
from hexdag_lab.worker.context import Note, SendMessage
from hexdag_lab.worker.process.stdout_capture import Printed, Tee

from . import figures
from .recording import Recording, current

LIVE_INTERVAL = 0.3  #: seconds between two notes with the displays, at least
LIVE_SIZE = 500_000  #: characters of such a note
LIVE_RATE = 200_000  #: characters per second
SMALL = 2048  #: bytes; more output goes to the blob store
_log = logging.getLogger(__name__)

Keep = Callable[[bytes], str]


class NoCell:
    """Stands in for `Cell` in a run that no notebook has defined, and records nothing.

    `output` is what a sandbox has recorded in its place."""

    copy: Tee | None = None

    def __init__(self, output: ValueRef | None = None) -> None:
        self._output = output

    def recording(self, printed: Printed) -> AbstractContextManager[None]:
        """Do nothing."""
        return nullcontext()

    def expect_result(self, value: Any, *, hidden: bool) -> bool:
        """Return False."""
        return False

    def show_result(self, value: Any) -> None:
        """Do nothing."""

    def close_figures(self) -> None:
        """Do nothing."""

    def kept(self, keep: Keep | None, *, final: bool = True) -> ValueRef | None:
        """Return the output that it was given."""
        return self._output


class Cell:
    """The output of one attempt. Create it before the node's code is loaded."""

    def __init__(self, task: Task, send: SendMessage) -> None:
        self._task, self._say = task, send
        self._recording = Recording(self._send_soon)
        self.copy: Tee | None = self._recording.write
        self._printed: Printed | None = None  # while the attempt runs
        self._timer: threading.Timer | None = None
        self._pause = LIVE_INTERVAL
        self._returned = False
        try:
            from .shell import prepare

            prepare()
        except Exception as error:  # prints are still recorded
            _log.warning("the displays of %s cannot be recorded: %r", task.node, error)

    @contextmanager
    def recording(self, printed: Printed) -> Iterator[None]:
        """Record the displays of this context. If the node raises, its open figures are shown, as in a cell."""
        self._printed, token = printed, current.set(self._recording)
        try:
            yield
        finally:
            self._printed = None
            if self._timer is not None:
                self._timer.cancel()
            if not self._returned:
                self.close_figures(show=True)
            current.reset(token)

    def close_figures(self, *, show: bool = False, but: Any = None) -> None:
        """Close the figures that the attempt has left open. With `show`, add them first, except for `but`."""
        for figure in figures.open_figures(self._recording):
            if show and figure is not but:
                figures.show(figure, self._recording)
            close(figure)

    def expect_result(self, value: Any, *, hidden: bool) -> bool:
        """End the node's own output. Returns whether there is a result to show."""
        self._returned = True
        self.close_figures(show=not hidden, but=figures.figure_of(value))  # a figure may be part of a hidden result
        self._recording.note_left_out()
        return not hidden and value is not None and self._task.confined is None  # a study shows the preview

    def show_result(self, value: Any) -> None:
        """Add the returned value as Jupyter shows it, however long that takes."""
        from IPython.display import display

        recording, figure = self._recording, figures.figure_of(value)
        recording.at_result = True
        try:
            if figure is None:
                display(value)
            elif figures.was_shown(figure, recording):
                recording.display({})
            else:
                figures.show(figure, recording)
        except Stopped:
            raise
        except BaseException as error:  # a `__repr__` may even raise SystemExit
            recording.write("stderr", f"the result is not shown: its repr raised {type(error).__name__}\n")

    def _send_soon(self) -> None:
        if self._timer is None and self._printed is not None and not self._recording.at_result:
            self._timer = threading.Timer(self._pause, self._send)
            self._timer.daemon = True
            self._timer.start()

    def _send(self) -> None:
        printed, task, self._timer = self._printed, self._task, None
        if printed is not None:
            with suppress(Exception):  # as on a worker that shuts down
                printed.flush()  # a cell adds the lines that come after this note
                output = self._recording.json(LIVE_SIZE)
                self._pause = max(LIVE_INTERVAL, len(output) / LIVE_RATE)
                self._say(Note(time.time(), task.node, task.fence, attempt=task.attempt, output=output))

    def kept(self, keep: Keep | None, *, final: bool = True) -> ValueRef | None:
        """Store the output with `keep`, or inline. Returns None if there is none, or it cannot be stored."""
        if final:
            self._recording.close()
        data = self._recording.json(None if keep else values.INLINE).encode()
        if data == b"[]":
            return None
        kept = values.kept("json", data)
        if kept.size <= SMALL or keep is None:
            return kept
        try:
            keep(data)
        except Exception as error:  # a result is worth more than its output
            _log.warning("the output of %s cannot be stored: %s", self._task.node, error)
            return None
        return kept._replace(inline=None, where="blob")
