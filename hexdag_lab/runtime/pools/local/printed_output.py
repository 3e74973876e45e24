"""`Echo` prints the output of nodes on the lab's own workers in the process that has started them.

The workers write to two files, and a thread copies from there. So the output is complete, and nodes do not wait for a
slow terminal. In a notebook nothing is copied, because the cell that shows the run also shows the output.
"""

from __future__ import annotations

import codecs
import sys
import threading
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from ....worker.process.stdout_capture import STREAMS, shown

END_TIMEOUT = 2.0  #: seconds to wait at the end for a terminal that blocks
CHUNK = 1 << 16  #: bytes that are copied at a time


class Echo:
    """Prints the output of one cluster, whose files are in `folder`."""

    def __init__(self, folder: Path) -> None:
        self._files = [folder / name for name in STREAMS]
        self._news = threading.Event()
        self._ended = False
        self._thread = threading.Thread(target=self._main, name="hexdag-echo", daemon=True)
        for file in self._files:
            file.touch(0o600)
        self._thread.start()

    def wake(self) -> None:
        """Copy new output, if any."""
        self._news.set()

    def end(self) -> None:
        """Copy the rest of the output, and stop."""
        self._ended = True
        self._news.set()
        self._thread.join(END_TIMEOUT)

    def _main(self) -> None:
        copies = [_copied(file, name) for file, name in zip(self._files, STREAMS, strict=True)]
        ended = False
        while not ended:
            self._news.wait()
            self._news.clear()
            ended = self._ended
            for copy in copies:
                next(copy)


def _copied(file: Path, name: str) -> Iterator[None]:
    """Prints all new text of a file at each step."""
    decoder = codecs.getincrementaldecoder("utf-8")("replace")
    with file.open("rb") as there:
        while True:
            while data := there.read(CHUNK):
                _print(name, decoder.decode(data))
            yield


def _print(name: str, text: str) -> None:
    stream = getattr(sys, name)
    if not shown(stream):
        return
    with suppress(OSError, ValueError):  # the stream is closed
        try:
            stream.write(text)
        except UnicodeEncodeError:
            stream.write(text.encode(stream.encoding, "backslashreplace").decode(stream.encoding))
        stream.flush()
