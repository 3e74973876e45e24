"""IPython's shell, as it runs the magics of the cells: without a screen, a profile or a history."""

from __future__ import annotations

import io
import re
import shutil
import subprocess
import sys
import tempfile
import traceback
from contextlib import redirect_stderr
from functools import cache
from pathlib import Path
from typing import Any

from IPython.core.interactiveshell import InteractiveShell
from IPython.utils.text import SList
from traitlets.config import Config

from hexdag_lab.worker.cell.shell import support_old_matplotlib

from .magic_rules import PROGRAMS, RULES


def shell_for(names: dict[str, Any]) -> CellShell:
    """Return the shell of this process, at work in a namespace."""
    shell: Any = _start_shell()
    shell.user_module = _MainModule(names)
    shell.user_ns = names
    shell.ns_table.update(user_global=names, user_local=names)
    return _start_shell()


@cache
def _start_shell() -> CellShell:
    """Create the IPython shell that runs the magics, with a temporary profile."""
    support_old_matplotlib()
    # It starts in a namespace of its own, so `In`, `Out` and `exit` never get into the pickles of the user's variables.
    profile = tempfile.mkdtemp(prefix="ipython-")  # goes with the temporary folder of this process
    # A process has only one shell, and that of an attempt already has one, which records what is displayed.
    recorder = InteractiveShell.instance() if InteractiveShell.initialized() else None
    if recorder is not None:
        recorder.clear_instance()
    shell = CellShell.instance(ipython_dir=profile, config=Config({"HistoryManager": {"enabled": False}}))
    if recorder is not None:
        shell.display_pub = recorder.display_pub
        shell.display_formatter = recorder.display_formatter
    return shell


class _MainModule:
    def __init__(self, names: dict[str, Any]) -> None:
        self.__dict__ = names


class CellShell(InteractiveShell):
    """Applies the rules itself, because `%run` and aliases call it directly."""

    def init_sys_modules(self) -> None:
        """Leave the main module as it is."""

    def init_virtualenv(self) -> None:
        """Leave the import path as it is."""

    def enable_gui(self, gui: object = None) -> None:
        """Open no windows."""

    def enable_matplotlib(self, gui: object = None) -> tuple[None, str]:
        """Keep the backend, also after `%pylab`."""
        return None, "agg"

    def showtraceback(self, *_: Any, **__: Any) -> None:
        """Let the statement fail, where `%run` would only print the error."""
        if error := sys.exception():
            raise error

    def var_expand(self, cmd: str, *_: Any, **__: Any) -> str:
        """Fill in `{name}` and `$name` from the cells' frame, however many of ours lie between."""
        frames = (frame for frame, _line in traceback.walk_stack(sys._getframe()))
        depths = (depth for depth, frame in enumerate(frames) if frame.f_globals is self.user_ns)
        return str(super().var_expand(cmd, next(depths, 0)))  # type: ignore[no-untyped-call]

    def system(self, cmd: str) -> None:
        """Run a shell line."""
        print(self.getoutput(cmd, split=False), end="")

    def getoutput(self, cmd: str, split: bool = True, depth: int = 0) -> Any:
        """Run a shell line, and return what it prints. As in Jupyter, it may fail."""
        command = self.var_expand(cmd)
        output = ""
        if RULES.runs_command(command):
            arguments = [shutil.which("bash") or "sh", "-c", command]
            process = subprocess.run(arguments, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
            output = process.stdout.decode(errors="replace")
            self.user_ns["_exit_code"] = process.returncode
            if process.returncode:
                _check(output)
        return SList(output.splitlines()) if split else output

    def run_line_magic(self, magic_name: str, line: str, _stack_depth: int = 1) -> Any:
        """Run a line magic."""
        if not self._runs(magic_name, line, "line"):
            return None
        self.user_ns["_dh"] = [Path.cwd()]  # `%cd` needs it, but it must not stay among the user's variables
        try:
            return super().run_line_magic(magic_name, line, _stack_depth + 1)
        except ModuleNotFoundError:
            if magic_name not in ("load_ext", "reload_ext"):
                raise
            return RULES.pass_over(f"%{magic_name} {line}", "it is not installed")
        finally:
            self.user_ns.pop("_dh", None)

    def run_cell_magic(self, magic_name: str, line: str, cell: str) -> Any:
        """Run a cell magic."""
        if not self._runs(magic_name, line, "cell"):
            return None
        if not PROGRAMS.fullmatch(magic_name):
            return super().run_cell_magic(magic_name, line, cell)  # type: ignore[no-untyped-call]
        if re.search(r"sh\b", f"{magic_name} {line}"):
            cell = _without_installs(cell)
        errors = io.StringIO()
        try:
            with redirect_stderr(errors):
                return super().run_cell_magic(magic_name, line, cell)  # type: ignore[no-untyped-call]
        except subprocess.CalledProcessError as error:
            last_line = errors.getvalue().strip().rpartition("\n")[2]
            raise ChildProcessError(f"%%{magic_name} ended with code {error.returncode}. {last_line}") from None
        finally:
            sys.stderr.write(errors.getvalue())
            _check(errors.getvalue())  # a script goes on after a line that fails

    def _runs(self, name: str, line: str, kind: str) -> bool:
        """Whether a magic may run and exists here. An unknown one is noted as skipped."""
        if not RULES.runs_magic(name, line):
            return False
        if self.find_magic(name, kind) is None:  # type: ignore[no-untyped-call]  # the user's own profile may define it
            mark = "%" if kind == "line" else "%%"
            RULES.pass_over(mark + name, "IPython has no such magic here")
            return False
        return True


def _check(output: str) -> None:
    if output and RULES.check_output is not None:
        RULES.check_output(output)


def _without_installs(script: str) -> str:
    lines = re.split(r"(?<!\\)\n", script)
    return "\n".join(line if RULES.runs_command(line) else ":" for line in lines)
