"""Reads lines while the screen is redrawn. The terminal does not echo or buffer them, so the screen can show them."""

from __future__ import annotations

import os
import select
import sys
import time
from contextlib import suppress
from types import TracebackType
from typing import Any

with suppress(ImportError):  # on Windows, the commands must get far enough to name WSL
    import termios


class Keyboard:
    """A context in which `read()` returns typed lines; Ctrl-C still interrupts. `line` is the incomplete line."""

    def __init__(self) -> None:
        self.line = ""
        self._ended = False
        self._before: list[Any] | None = None

    def __enter__(self) -> Keyboard:
        self._fd = sys.stdin.fileno()
        self._before = termios.tcgetattr(self._fd)
        modes = termios.tcgetattr(self._fd)
        modes[3] &= ~(termios.ICANON | termios.ECHO)
        termios.tcsetattr(self._fd, termios.TCSADRAIN, modes)
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        assert self._before is not None
        termios.tcsetattr(self._fd, termios.TCSADRAIN, self._before)

    def read(self, seconds: float) -> str | None:
        """The next complete line, or None after so many seconds. Empty lines are ignored."""
        if self._ended or not select.select([self._fd], [], [], seconds)[0]:
            time.sleep(seconds if self._ended else 0)
            return None
        for character in self._typed():
            if character in "\r\n":
                line, self.line = self.line.strip(), ""
                if line:
                    return line
            elif character in "\x7f\b":
                self.line = self.line[:-1]
            elif character.isprintable():
                self.line += character
        return None

    def _typed(self) -> str:
        try:
            data = os.read(self._fd, 1024)
        except OSError:  # the terminal has been closed
            data = b""
        self._ended = not data
        return data.decode("utf-8", "replace")

    def forget(self) -> None:
        """Drop what was typed before the question."""
        self.line = ""
        termios.tcflush(self._fd, termios.TCIFLUSH)
