"""What `get_ipython()` gives to the cells. It starts IPython for the first magic that has to run."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from .magic_rules import RULES

if TYPE_CHECKING:
    from .shell import CellShell


class LazyShell:
    """Stands for IPython's shell, whose import would slow down each experiment.

    Attributes:
        names: The cells' namespace.
    """

    def __init__(self) -> None:
        self.names: dict[str, Any] = {}

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_") or name in ("kernel", "config"):  # libraries ask these to detect Jupyter
            raise AttributeError(name)
        return getattr(self._start(), name)

    def __reduce__(self) -> str:
        return "SHELL"  # the cells may keep it in a variable

    def system(self, command: str) -> None:
        """Run a shell line."""
        if RULES.runs_command(command):
            self._start().system(command)

    def getoutput(self, command: str) -> Any:
        """Run a shell line, and return the lines that it prints."""
        if not RULES.runs_command(command):
            return []
        return self._start().getoutput(command)

    def run_line_magic(self, name: str, line: str) -> Any:
        """Run `%name line`."""
        if not RULES.runs_magic(name, line):
            return None
        return self._start().run_line_magic(name, line, _stack_depth=2)  # `%timeit` takes its caller's variables

    def magic(self, line: str) -> Any:
        """Run a line magic as older scripts of nbconvert call it."""
        name, _, rest = line.removeprefix("%").partition(" ")
        return self.run_line_magic(name, rest)

    def run_cell_magic(self, name: str, line: str, cell: str) -> Any:
        """Run a cell that begins with `%%name line`."""
        if not RULES.runs_magic(name, line):
            return None
        return self._start().run_cell_magic(name, line, cell)

    def _start(self) -> CellShell:
        from .shell import shell_for

        return shell_for(self.names)


SHELL = LazyShell()
