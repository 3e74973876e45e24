"""`Cell`: records an attempt's output for a notebook, sends it while the attempt runs, and stores it at the end.

Nothing here changes the outcome of the attempt. IPython is only imported for a run that has cells.
"""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from contextvars import copy_context
from typing import Any

from ...core.runs.attempt import Task
from ...core.runs.value import Kept
from ..context import Note, Say
from ..results import values
from ..stdout_capture import Printed, Tee
from ..timeout import call_with_timeout
from . import figures
from .recording import Recording, current

REPR_SECONDS = 5.0  #: for a result to describe itself
LIVE_INTERVAL = 0.3  #: seconds between two notes with the displays, at least
LIVE_SIZE = 500_000  #: characters of such a note
LIVE_RATE = 200_000  #: characters per second
SMALL = 2048  #: bytes; more output goes to the blob store
_log = logging.getLogger(__name__)

Keep = Callable[[bytes], str]


class NoCell:
    """Stands in for `Cell` in a run that no notebook has defined, and records nothing."""

    copy: Tee | None = None

    def recording(self, printed: Printed) -> AbstractContextManager[None]:
        """Do nothing."""
        return nullcontext()

    def show_result(self, value: Any, preview: object) -> None:
        """Do nothing."""

    def kept(self, keep: Keep | None) -> Kept | None:
        """Return None."""
        return None


class Cell:
    """The output of one attempt. Create it before the node's code is loaded."""

    def __init__(self, task: Task, say: Say) -> None:
        self._task, self._say = task, say
        self._recording = Recording(self._send_soon)
        self.copy: Tee | None = self._recording.write
        self._printed: Printed | None = None  # while the attempt runs
        self._timer: threading.Timer | None = None
        self._pause = LIVE_INTERVAL
        try:
            from .shell import prepare

            prepare()
        except Exception as error:  # prints are still recorded
            _log.warning("the displays of %s cannot be recorded: %r", task.node, error)

    @contextmanager
    def recording(self, printed: Printed) -> Iterator[None]:
        """Record the displays of this context. Figures that are open at its end are shown, as in a cell."""
        self._printed, token = printed, current.set(self._recording)
        try:
            yield
        finally:
            self._printed = None
            if self._timer is not None:
                self._timer.cancel()
            self._close_figures(show=True)
            current.reset(token)

    def _close_figures(self, *, show: bool, but: Any = None) -> None:
        for figure in figures.open_figures(self._recording):
            if show and figure is not but:
                figures.show(figure, self._recording)
            figures.close(figure)

    def show_result(self, value: Any, preview: object) -> None:
        """Add the returned value as Jupyter shows it, unless the node has a `preview` option."""
        recording, figure = self._recording, figures.figure_of(value)
        self._close_figures(show=preview is None, but=figure)  # an open figure may be part of a hidden result
        recording.note_left_out()
        if preview is not None or value is None:
            return
        recording.at_result = True
        if figure is None:
            self._display(value)
        elif figures.was_shown(figure, recording):
            recording.display({})
        else:
            figures.show(figure, recording)

    def _display(self, value: Any) -> None:
        from IPython.display import display

        run = copy_context().run
        try:
            call_with_timeout(REPR_SECONDS, lambda _: run(display, value), lambda: "")
        except TimeoutError:
            self._recording.write("stderr", f"the result is not shown: its repr takes more than {REPR_SECONDS:g} s\n")
        except BaseException as error:  # a `__repr__` may even raise SystemExit
            self._recording.write("stderr", f"the result is not shown: its repr raised {type(error).__name__}\n")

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

    def kept(self, keep: Keep | None) -> Kept | None:
        """Store the output with `keep`, or inline. Returns None if there is none, or it cannot be stored."""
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
