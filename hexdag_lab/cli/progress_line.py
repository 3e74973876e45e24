"""Shows what a long command is doing, in a line of the standard error that disappears afterwards."""

from __future__ import annotations

from contextlib import AbstractContextManager

from rich.text import Text

from ..core.base.safe_text import safe_line
from .output import screen


class ProgressLine(AbstractContextManager["ProgressLine"]):
    """A spinner with the current step, from the first step to the end of this block. A pipe gets nothing."""

    def __init__(self) -> None:
        self._console = screen(stderr=True)
        self._status = self._console.status("")

    def show(self, step: str) -> None:
        """Show a step in place of the last one."""
        if not self._console.is_interactive:
            return
        self._status.update(Text(safe_line(step)))  # in a string, "cell [b]" would be markup
        self._status.start()

    def hide(self) -> None:
        """Remove the line until the next step. It would overwrite a question."""
        self._status.stop()

    def __exit__(self, *_: object) -> None:
        self.hide()
