"""A process in which the owner's unchanged cells run, and the way to it.

It enters its surroundings, calls a function, and answers with pickles: progress, results, or a refusal.
"""

from __future__ import annotations

import copyreg
import os
import pickle
import signal
import subprocess
import sys
import tempfile
import threading
import traceback
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import IO, Any, NamedTuple

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.safe_text import safe
from hexdag_lab.core.base.speedups import in_bulk
from hexdag_lab.runtime.temporary_folders import CELLS_PREFIX, owned, remove_abandoned_cells, remove_folder
from hexdag_lab.support.new_interpreter import INSIDE as INSIDE
from hexdag_lab.support.new_interpreter import command

from .preloading import Imports, run_prologue
from .warm_parent import HEADLESS, Fork, warm_parent

LAST_LINES = 12  #: of the cells' output, which a refusal shows
MAX_OUTPUT_BYTES = 2**20
Sender = Callable[[object], None]
_NO_IMPORTS = Imports()


class CellProgress(NamedTuple):
    """How far the cells have come, and what runs now. In the first run, `position` is its cell, or a script's line."""

    done: int
    total: int
    now: str
    position: int | None = None


class FailedCell(Exception):
    """The refusal of a cell that fails, and the number of bytes that were printed up to that failure."""

    def __init__(self, refused: Refused, printed: int) -> None:
        super().__init__(refused, printed)
        self.refused = refused
        self.printed = printed


class _PlainUnpickler(pickle.Unpickler):
    """Code in the sandbox can write to the pipe, and must not get this process to call anything."""

    def find_class(self, module: str, name: str) -> Any:
        if module == Refused.__module__ and name in ("Refused", "_rebuild_refused"):
            return Refused if name == "Refused" else _plain_refusal
        raise Refused(f"the code has sent {module}.{name} in place of its predictions", rule="cell-fails")


def _plain_refusal(_kind: object, message: object, rule: object, fix: object) -> Refused:
    return Refused(str(message), rule=str(rule), fix=str(fix))


class CellProcess:
    """A running child. `cell_process` starts one."""

    def __init__(self, process: subprocess.Popen[bytes] | Fork, output: Path) -> None:
        self._process, self._output, self._now = process, output, "its first cell"
        self.folder = output.parent  # it is removed with the process
        self.temporary = self.folder / "scratch" / "tmp"

    def output(self, end: int | None = None) -> str:
        """Return the end of what the cells and their programs have printed, or of its first `end` bytes."""
        with self._output.open("rb") as file:
            end = file.seek(0, os.SEEK_END) if end is None else end
            start = file.seek(max(0, end - MAX_OUTPUT_BYTES))
            return file.read(end - start).decode(errors="replace")

    def kill(self) -> None:
        """End it from another thread, whose `receive` then raises `Refused`."""
        self._process.kill()

    def _quote_output(self, refused: Refused, end: int | None) -> None:
        if lines := self.output(end)[-4000:].splitlines()[-LAST_LINES:]:
            refused.add_note(safe("\n".join(["The last lines of its output:", *lines])))

    def receive(self, report: Callable[[CellProgress], None] = lambda progress: None, *, is_plain: bool = False) -> Any:
        """Return its next result. Raises `Refused` if it refuses, or dies. `is_plain`: accept no objects."""
        assert self._process.stdout is not None
        unpickler = _PlainUnpickler if is_plain else pickle.Unpickler
        while True:
            try:
                message = unpickler(self._process.stdout).load()
            except EOFError, pickle.UnpicklingError:
                text = f"the process that runs the cells ended with code {self._process.wait()} in {self._now}"
                message = Refused(text, rule="cell-fails", fix="check that the file runs, and that the memory suffices")
                self._quote_output(message, None)
            if isinstance(message, FailedCell):
                self._quote_output(message.refused, message.printed)
                raise message.refused
            if isinstance(message, Refused):
                raise message
            if not isinstance(message, CellProgress):
                return message
            self._now = message.now
            report(message)


@contextmanager
def cell_process(
    enter: Callable[[Path], object], work: Callable[..., None], *arguments: Any, imports: Imports = _NO_IMPORTS
) -> Iterator[CellProcess]:
    """Call `work(send, enter(scratch), *arguments)` in a new process. It ends with this block, with all its children.

    `enter` runs while the process has one thread, and gets a folder that is removed afterwards. `imports` are those of
    the code that it is to run."""
    remove_abandoned_cells()
    with ExitStack() as stack:
        folder = owned(tempfile.mkdtemp(prefix=CELLS_PREFIX)).resolve()
        stack.callback(remove_folder, folder)
        temporary = folder / "scratch" / "tmp"
        temporary.mkdir(parents=True)
        environment = {**os.environ, **HEADLESS, INSIDE: "1", "TMPDIR": str(temporary), "PYTHONDONTWRITEBYTECODE": "1"}
        with (folder / "output").open("w+b") as log:
            process = start_process(imports, environment, log)
        stack.callback(_end, process)
        assert process.stdin is not None
        with suppress(BrokenPipeError):  # `receive` says so
            pickle.dump((enter, temporary.parent, imports.prologue), process.stdin, protocol=5)
            pickle.dump((work, arguments), process.stdin, protocol=5)
            process.stdin.flush()
        del arguments  # they may hold the user's table
        yield CellProcess(process, folder / "output")


def start_process(imports: Imports, environment: dict[str, str], log: IO[bytes]) -> subprocess.Popen[bytes] | Fork:
    """Start a child in a session of its own, so that its children can be ended with it. If possible, it is a fork."""
    parent = None if imports.needs_cold_start else warm_parent()
    if parent is not None and (fork := parent.fork(imports, environment, log)) is not None:
        return fork
    arguments = command(__name__, "main")
    return subprocess.Popen(
        arguments, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, env=environment, start_new_session=True
    )


def _end(process: subprocess.Popen[bytes] | Fork) -> None:
    assert process.stdin is not None
    assert process.stdout is not None
    with suppress(ProcessLookupError, PermissionError):
        os.killpg(process.pid, signal.SIGKILL)
    process.wait()
    process.stdout.close()
    with suppress(BrokenPipeError):
        process.stdin.close()


def write_message(message: object, stream: IO[bytes]) -> None:
    """Write what `CellProcess.receive` reads."""
    pickler = pickle.Pickler(stream, protocol=5)
    # Once the user's code has imported Dask, a refusal would take its traceback along, and no longer be plain.
    pickler.dispatch_table = {kind: reduce for kind, reduce in copyreg.dispatch_table.items() if kind is not Refused}
    pickler.dump(message)
    stream.flush()


def main() -> None:
    """Do the work that arrives on the standard input. The cells get no input, and print to the log."""
    requests, answers = os.fdopen(os.dup(0), "rb"), os.fdopen(os.dup(1), "wb")
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    os.dup2(2, 1)
    sys.stdout = os.fdopen(1, "w", 1, "utf-8", "replace", closefd=False)

    def send(message: object) -> None:
        write_message(message, answers)

    try:
        enter, scratch, prologue = pickle.load(requests)
        surroundings = enter(scratch)
        in_bulk(run_prologue)(prologue)
        work, arguments = in_bulk(pickle.load)(requests)  # only now, because NumPy starts threads at its import
        threading.Thread(target=_end_with_parent, args=(requests,), daemon=True).start()
        work(send, surroundings, *arguments)
    except (Refused, FailedCell) as refused:
        send(refused)
    except BaseException:
        traceback.print_exc()
        os._exit(1)
    os._exit(0)


def printed_so_far() -> str:
    """In the child: return the end of what the cells have printed."""
    sys.stdout.flush()
    size = os.fstat(1).st_size
    return os.pread(1, MAX_OUTPUT_BYTES, max(0, size - MAX_OUTPUT_BYTES)).decode(errors="replace")


def _end_with_parent(requests: IO[bytes]) -> None:
    os.read(requests.fileno(), 1)
    os.killpg(0, signal.SIGKILL)
