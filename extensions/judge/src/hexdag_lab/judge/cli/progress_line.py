"""Shows what a long command is doing, in a line of the standard error that disappears afterwards."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import AbstractContextManager

from rich.console import Group
from rich.live import Live
from rich.spinner import Spinner
from rich.text import Text

from hexdag_lab.cli.output import screen
from hexdag_lab.core.base.safe_text import safe_line


class ProgressLine(AbstractContextManager["ProgressLine"]):
    """A spinner with the current step, from the first step to the end of this block. A pipe gets nothing."""

    def __init__(self) -> None:
        self.console = screen(stderr=True)
        self._spinner = Spinner("dots", style="status.spinner")
        self._live = Live(self._spinner, console=self.console, transient=True)

    def show(self, step: str) -> None:
        """Show a step in place of the last one."""
        if not self.console.is_interactive:
            return
        self._spinner.update(text=Text(safe_line(step)))  # in a string, "cell [b]" would be markup
        self._live.start(refresh=True)

    def show_above(self, rows: Sequence[Text]) -> None:
        """Show some rows above the step. They disappear with it."""
        self._live.update(Group(*rows, self._spinner), refresh=self._live.is_started)

    def hide(self) -> None:
        """Remove the line until the next step. It would overwrite a question."""
        self._live.stop()

    def __exit__(self, *_: object) -> None:
        self.hide()
