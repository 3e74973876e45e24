"""The process in which the owner's cells run outside a sandbox, and the way to it.

It gets a function with its arguments, and answers with pickles: progress, results, or a refusal.
"""

from __future__ import annotations

import os
import pickle
import signal
import subprocess
import sys
import tempfile
import threading
import traceback
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import IO, Any, NamedTuple

from ..core.base.errors import Refused
from ..core.base.safe_text import safe
from ..worker.sandbox.confine import command

INSIDE = "HEXDAG_RUNS_CELLS"  #: the variable that tells `hx.improve` that its own file is being run
LAST_LINES = 12  #: of the cells' output, which a refusal shows
Sender = Callable[[object], None]


class CellProgress(NamedTuple):
    """How far the cells have come, and what runs now."""

    done: int
    total: int
    now: str


class CellProcess:
    """A running child. `cell_process` starts one."""

    def __init__(self, process: subprocess.Popen[bytes], output: Path) -> None:
        self._process, self._output, self._now = process, output, "its first cell"

    def receive(self, report: Callable[[CellProgress], None] = lambda progress: None) -> Any:
        """Return its next result. Raises `Refused` if it refuses, or dies."""
        assert self._process.stdout is not None
        while True:
            try:
                message = pickle.load(self._process.stdout)
            except (EOFError, pickle.UnpicklingError):
                text = f"the process that runs the cells ended with code {self._process.wait()} in {self._now}"
                message = Refused(text, rule="cell-fails", fix="check that the file runs, and that the memory suffices")
            if isinstance(message, Refused):
                lines = self._output.read_bytes()[-4000:].decode(errors="replace").splitlines()[-LAST_LINES:]
                if lines and message.rule == "cell-fails":
                    message.add_note(safe("\n".join(["The last lines of its output:", *lines])))
                raise message
            if not isinstance(message, CellProgress):
                return message
            self._now = message.now
            report(message)


@contextmanager
def cell_process(directory: str, work: Callable[..., None], *arguments: Any) -> Iterator[CellProcess]:
    """Call `work(send, *arguments)` in a new process. It ends with this block, with all processes that it started."""
    with tempfile.TemporaryDirectory(prefix="hexdag-cells-", ignore_cleanup_errors=True) as folder:
        output = Path(folder, "output")
        variables = {INSIDE: "1", "TMPDIR": folder, "MPLBACKEND": "agg", "PLOTLY_RENDERER": "json"}
        with output.open("wb") as log:
            process = subprocess.Popen(
                command(__name__, "main"),
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=log,
                cwd=directory,
                env={**os.environ, **variables, "PYTHONDONTWRITEBYTECODE": "1"},
                start_new_session=True,
            )
        assert process.stdin is not None
        assert process.stdout is not None
        try:
            with suppress(BrokenPipeError):  # `receive` says so
                pickle.dump((work, arguments), process.stdin, protocol=5)
                process.stdin.flush()
            yield CellProcess(process, output)
        finally:
            with suppress(ProcessLookupError, PermissionError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()
            process.stdout.close()
            with suppress(BrokenPipeError):
                process.stdin.close()


def main() -> None:
    """Do the work that arrives on the standard input. The cells get no input, and print to the log."""
    requests, answers = os.fdopen(os.dup(0), "rb"), os.fdopen(os.dup(1), "wb")
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    os.dup2(2, 1)
    sys.stdout = os.fdopen(1, "w", 1, "utf-8", "replace", closefd=False)
    work, arguments = pickle.load(requests)
    watch = threading.Thread(target=_end_with_parent, args=(requests,), daemon=True)
    watch.start()

    def send(message: object) -> None:
        pickle.dump(message, answers, protocol=5)
        answers.flush()

    try:
        work(send, *arguments)
    except Refused as refused:
        send(refused)
    except BaseException:
        traceback.print_exc()
        os._exit(1)
    os._exit(0)


def _end_with_parent(requests: IO[bytes]) -> None:
    os.read(requests.fileno(), 1)
    os.killpg(0, signal.SIGKILL)
