"""Prints the demo's steps, and waits before a line that the user has not read would scroll off the screen."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from math import ceil

from rich.console import Console
from rich.live import Live
from rich.text import Text

from hexdag_lab.core.machine.state import RunState
from hexdag_lab.lab import Run
from hexdag_lab.views.render import terminal

from .follow import FRAME
from .questions import typed_answer

PROMPT = "Press Enter to go on. "
PROMPT_ROWS = 2  #: for that prompt or a question, and for the row to which pressing Enter leads


class DemoPager:
    """Counts the rows since the user's last answer. Unless it `waits`, it only prints."""

    def __init__(self, console: Console, *, waits: bool) -> None:
        self.console = console
        self._waits = waits
        self._unread_rows = 0

    @contextmanager
    def step(self, title: str = "") -> Iterator[Console]:
        """Show what the block prints, below a heading. A paragraph is divided only if it is higher than the screen."""
        with self.console.capture() as captured:
            if title:
                self.console.print(f"\n{title}", style="bold", soft_wrap=True)
            yield self.console
        for paragraph in _paragraphs(captured.get().splitlines()):
            self.make_room(sum(map(self._count_rows, paragraph)))
            for line in paragraph:
                self.make_room(self._count_rows(line))
                print(line, file=self.console.file, flush=True)
                self._unread_rows += self._count_rows(line)

    def heading(self, title: str) -> None:
        """Show the heading of a step whose lines come one by one."""
        with self.step(title):
            pass

    def follow(self, run: Run, is_reached: Callable[[RunState], bool]) -> RunState:
        """Draw the waves until the run reaches some state, and return that."""
        console = self.console
        with ExitStack() as stack:
            live = Live(console=console, auto_refresh=False, transient=True)
            if console.is_terminal:
                self.make_room(terminal.height_of(terminal.wave_lines(run.state), console.width))
                stack.enter_context(live)
            while not is_reached(state := run.state):
                if console.is_terminal:
                    live.update(terminal.wave_lines(state), refresh=True)
                time.sleep(FRAME)
        return state

    def mark_as_read(self) -> None:
        """Note that the user has answered a question, or has had time to read."""
        self._unread_rows = 0

    def _count_rows(self, line: str) -> int:
        return max(1, ceil(Text.from_ansi(line).cell_len / self.console.width))

    def make_room(self, rows: int) -> None:
        """Wait for the user, if further rows would push unread ones off the screen."""
        room = self.console.height - PROMPT_ROWS - self._unread_rows
        if self._waits and self._unread_rows and rows > room:
            typed_answer(PROMPT)
            self.mark_as_read()


def _paragraphs(lines: list[str]) -> list[list[str]]:
    """Group `lines` into paragraphs."""
    # An empty line or a cell's diff begins a paragraph. A single line, such as a heading, stays with what follows.
    paragraphs: list[list[str]] = [[]]
    for line in lines:
        text = Text.from_ansi(line).plain
        is_beginning = not text or text.startswith("--- ")
        if is_beginning and sum(map(bool, paragraphs[-1])) > 1:
            paragraphs.append([])
        paragraphs[-1].append(line)
    return paragraphs
