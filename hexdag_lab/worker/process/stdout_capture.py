"""Captures the output of nodes, and sends it to the lab as notes, with a limit on the number of lines.

While attempts run in a process, its `sys.stdout` and `sys.stderr` are replaced. The new streams find the current
attempt in a ContextVar, so the output of nodes on several threads does not mix. Coroutines and `asyncio.to_thread`
inherit the variable. Plain threads, other processes and C code do not, so their output is not captured.

The output of a node is also written to the original stream, so that a terminal or a worker's log is complete. Only in a
notebook it is not, because it would appear twice.
"""

from __future__ import annotations

import os
import re
import sys
import threading
import time
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from itertools import groupby
from typing import Any, NamedTuple

INTERVAL = 0.2  #: seconds between two notes with the output of an attempt; the first is sent at once
MAX_LINES = 40  #: lines in a note; if there are more, the last ones are kept
MAX_LENGTH = 1000  #: characters of a line
EDGE = 10_000  #: characters that are kept at the start and at the end of a long text
STREAMS = ("stdout", "stderr")
_MOVES = re.compile(r"(\n|\r|\x1b\[A)")

Tee = Callable[[str, str], None]


class Output(NamedTuple):
    """Lines of one stream, after `left_out` lines that were dropped. `passing`: the line is not complete, or will be
    overwritten, as in a progress bar."""

    text: str
    stream: str
    left_out: int = 0
    passing: bool = False


class Printed:
    """The output of one attempt. `tell(output)` gets its lines in order, and `copy(stream, text)` each write."""

    def __init__(self, tell: Callable[[Output], None], copy: Tee | None = None) -> None:
        self._tell, self._copy = tell, copy
        self._lines: deque[tuple[str, str]] = deque()
        self._left_out = 0
        self._open: dict[str, StreamText] = {}  # the incomplete lines; filled on the first write
        self._unsent: set[str] = set()  # the streams whose incomplete line has changed
        self._lock = threading.RLock()  # `tell` may print
        self._next = 0.0
        self._timer: threading.Timer | None = None
        self._process = os.getpid()
        self._closed = False

    @property
    def listens(self) -> bool:
        """Whether the attempt still runs, in this process. A forked child cannot send notes."""
        return not self._closed and os.getpid() == self._process

    def write(self, stream: str, text: str) -> None:
        """Add text, and send it now or soon."""
        if self._copy is not None:
            self._copy(stream, text)
        with self._lock:
            if not self._open:
                self._open = {name: StreamText(name) for name in STREAMS}
            if "\n" not in text:  # `print` writes each argument separately
                self._open[stream].add(text)
                if text:
                    self._unsent.add(stream)
                if self._timer is None:
                    self._flush_or_schedule()
                return
            parts = text.rsplit("\n", MAX_LINES)
            if "\n" in parts[0]:  # more lines than one note can have
                self._left_out += len(self._lines) + parts.pop(0).count("\n") + 1
                self._lines.clear()
                self._open[stream] = StreamText(stream)
            for number, part in enumerate(parts):
                if number:
                    self._end_line(stream)
                self._open[stream].add(part)
            if parts[-1]:
                self._unsent.add(stream)
            self._flush_or_schedule()

    def _end_line(self, stream: str) -> None:
        self._lines.append((stream, self._open[stream].as_line()))
        self._unsent.discard(stream)
        self._open[stream] = StreamText(stream)
        if len(self._lines) > MAX_LINES:
            self._lines.popleft()
            self._left_out += 1

    def _flush_or_schedule(self) -> None:
        wait = self._next - time.monotonic()
        if wait <= 0 and self._lines:
            self.flush()
        elif self._timer is None:
            self._timer = threading.Timer(max(wait, INTERVAL / 2), self.flush)
            self._timer.daemon = True
            self._timer.start()

    def flush(self) -> None:
        """Send all collected lines."""
        with self._lock:
            if not self._open:
                return
            if self._timer is not None:
                self._timer.cancel()
                self._timer = None
            lines, self._lines = self._lines, deque()
            left_out, self._left_out = self._left_out, 0
            self._next = time.monotonic() + INTERVAL
            for stream, group in groupby(lines, key=lambda line: line[0]):
                self._send(Output("\n".join(text for _, text in group), stream, left_out))
                left_out = 0
            for stream, line in self._open.items():
                if stream in self._unsent:
                    self._unsent.remove(stream)
                    self._send(Output(line.as_line(), stream, left_out, passing=True))
                    left_out = 0

    def _send(self, output: Output) -> None:
        with suppress(Exception):  # an error here, as on a worker that shuts down, must not fail the node
            self._tell(output)

    def before(self, say: Callable[[Any], None]) -> Callable[[Any], None]:
        """A `say` that first sends the output that was printed before the message."""

        def say_in_order(message: Any) -> None:
            with self._lock:
                self.flush()
                say(message)

        return say_in_order

    def close(self) -> None:
        """Call at the end of the attempt: sends the remaining output. Later output is not captured."""
        # An incomplete line must not wait for the next attempt. Not under the lock: a progress display has its own.
        for name in self._open:
            with suppress(Exception):
                getattr(sys, name).flush()
        with self._lock:
            self._closed = True
            for stream, line in self._open.items():
                if line.as_line():
                    self._end_line(stream)
            self.flush()


def overwritten(text: str) -> str:
    """Apply the cursor movements with which progress bars redraw themselves. A last "\\r" stays for what follows."""
    if "\r" not in text:
        return text
    lines, row, returned = [""], 0, False
    for part in _MOVES.split(text):
        if part == "\n":
            row, returned = row + 1, True
            lines += [""] * (row == len(lines))
        elif part == "\r":
            returned = True
        elif part == "\x1b[A":
            row = max(0, row - 1)
        elif part:
            lines[row], returned = part if returned else lines[row] + part, False
    return "\n".join(lines) + "\r" * text.endswith("\r")


class StreamText:
    """The output of a stream, as a terminal shows it. Of a long text, only the start and the end are kept."""

    def __init__(self, stream: str) -> None:
        self.stream = stream
        self.in_line = False  #: whether the last line is incomplete
        self._head, self._left_out = "", 0
        self._parts: list[str] = []
        self._size = 0

    def add(self, text: str) -> None:
        self.in_line = not text.endswith("\n")
        self._parts.append(text)
        self._size += len(text)
        if self._size > 8 * EDGE:
            self._compact()

    def _compact(self) -> None:
        text = overwritten("".join(self._parts))
        if not self._head and len(text) > 2 * EDGE:
            end = text.rfind("\n", 0, EDGE) + 1 or EDGE
            self._head, text = text[:end], text[end:]
        if self._head and len(text) > EDGE:
            start = text.find("\n", len(text) - EDGE, -1) + 1 or len(text) - EDGE
            self._left_out, text = self._left_out + start, text[start:]
        self._parts, self._size = [text], len(text)

    def kept(self) -> tuple[str, int, str]:
        """Return the start, the number of characters that are left out after it, and the rest."""
        text = overwritten("".join(self._parts)).rstrip("\r")
        if len(text) > (EDGE if self._head else 2 * EDGE):
            self._compact()
            text = self._parts[0].rstrip("\r")
        return self._head, self._left_out, text

    def as_line(self) -> str:
        """Return a text without line ends, cut to `MAX_LENGTH`."""
        head, left_out, tail = self.kept()
        line = head + tail
        more = len(line) + left_out - MAX_LENGTH
        return f"{line[:MAX_LENGTH]}… ({more:,} more characters)" if more > 0 else line


# -- replacing the streams


_printed: ContextVar[Printed | None] = ContextVar("hexdag_lab_printed", default=None)


def shown(stream: Any) -> bool:
    """Whether the output of nodes is also written to a stream. Not in a notebook, which shows it with the run."""
    return stream is not None and not type(stream).__module__.startswith("ipykernel.")


class _Stream:
    """Replaces a standard stream while attempts run. Except for `write`, it behaves like the original one."""

    #: A progress display puts a proxy in front of a stream, which passes this on. A second capture would loop with it.
    hexdag_lab_captures = True

    def __init__(self, name: str, stream: Any) -> None:
        self._name, self.original = name, stream
        self._shown = shown(stream)

    def write(self, text: str) -> int:
        printed = _printed.get()
        if printed is None or not printed.listens:
            return self.original.write(text) if self.original is not None else len(text)
        if self._shown:
            self.original.write(text)
        printed.write(self._name, text)
        return len(text)

    def writelines(self, lines: Any) -> None:
        for line in lines:
            self.write(line)

    def flush(self) -> None:
        if self.original is not None:
            self.original.flush()

    def __getattr__(self, name: str) -> Any:
        return getattr(self.original, name)

    @property  # type: ignore[misc]
    def __class__(self) -> type:
        """rich looks for its proxy with `isinstance`. If it adds a second one, the two call each other for ever."""
        return type(self.original) if hasattr(self.original, "rich_proxied_file") else _Stream


_running = 0
_running_lock = threading.Lock()
#: The latest replacements, kept alive. Up to CPython 3.13, `print` holds no reference to its stream, and crashes if the
#: stream is deleted during the call: when the last attempt ends, or when other code replaces the stream.
_replacements: deque[_Stream] = deque(maxlen=64)


@contextmanager
def printing(tell: Callable[[Output], None], copy: Tee | None = None) -> Iterator[Printed]:
    """Capture the output of the current context."""
    printed = Printed(tell, copy)
    _replace_streams()
    before = _printed.set(printed)
    try:
        yield printed
    finally:
        _printed.reset(before)
        printed.close()
        _restore_streams()


def _replace_streams() -> None:
    """Replace the standard streams, unless another attempt has done so."""
    global _running
    with _running_lock:
        _running += 1
        for name in STREAMS:
            stream = getattr(sys, name)
            if getattr(stream, "hexdag_lab_captures", None) is not True:
                _replacements.append(_Stream(name, stream))
                setattr(sys, name, _replacements[-1])


def _restore_streams() -> None:
    """Restore the standard streams after the last attempt, unless other code has replaced them since."""
    global _running
    with _running_lock:
        _running -= 1
        for name in STREAMS:
            stream = getattr(sys, name)
            if not _running and isinstance(stream, _Stream):
                setattr(sys, name, stream.original)
