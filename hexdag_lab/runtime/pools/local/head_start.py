"""Starts the forking process of a cluster before its lab: while a program imports `Lab`, or a command runs a file.

It takes most of a second, and a worker can import its libraries only afterwards. This module must stay quick to import.
"""

from __future__ import annotations

import ast
import atexit
import linecache
import sys
import threading
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from types import FrameType
from typing import NamedTuple

from hexdag_lab.runtime.temporary_folders import remove_folder

from .processes import FORKS, Processes, child_environment, cluster_folder

LIFETIME = 10.0  #: seconds after which the process is ended if no cluster has taken it
_OTHER_POOLS = {"pool", "regions", "controller", "leader", None}  #: arguments of `Lab`; None stands for `**options`


class _Waiting(NamedTuple):
    processes: Processes
    inherited: tuple[Path, dict[str, str]] | None
    expiry: threading.Timer | None = None


_waiting: list[_Waiting] = []  # at most one; `pop` gives it to only one thread


@contextmanager
def importing_lab(caller: FrameType | None = None) -> Iterator[None]:
    """Start the forking process for `take`, if the caller is about to open a lab with workers of its own."""
    processes = None
    try:
        if FORKS and not _waiting and _expects_own_cluster(caller):
            with suppress(OSError):  # the cluster tries again, and reports the error
                processes = Processes(cluster_folder())
                processes.prepare()
        yield
    finally:
        if processes is not None:
            expiry = threading.Timer(LIFETIME, _discard)
            expiry.name, expiry.daemon = "hexdag-head-start", True
            _waiting.append(_Waiting(processes, _inherited(), expiry))  # only now, because the import sets a variable
            atexit.register(_discard)
            expiry.start()


@contextmanager
def expecting_lab(preload: Sequence[str]) -> Iterator[None]:
    """Start the forking process for a lab that may open in this block. It imports some modules once for all workers."""
    if FORKS and not _waiting:
        with suppress(OSError):  # the cluster tries again, and reports the error
            processes = Processes(cluster_folder(), preload)
            _waiting.append(_Waiting(processes, _inherited()))
            processes.prepare()
    try:
        yield
    finally:
        _discard()


def take() -> Processes | None:
    """Return the waiting processes, unless the working directory, the variables or `sys.path` have changed since."""
    try:
        waiting = _waiting.pop()
    except IndexError:
        return None
    if waiting.expiry is not None:
        waiting.expiry.cancel()
    if waiting.inherited == _inherited():
        return waiting.processes
    _end(waiting.processes)
    return None


def _expects_own_cluster(caller: FrameType | None) -> bool:
    if "ipykernel" in sys.modules:
        return opens_own_cluster(running_cell())
    if caller is None or caller.f_globals.get("__name__") != "__main__":
        return False
    # Only this very line counts, because a script may fork, or run for long, between its imports and its lab.
    script = "".join(linecache.getlines(caller.f_code.co_filename))
    return opens_own_cluster(script, line=caller.f_lineno)


def running_cell() -> str:
    """Return the code of the notebook's latest cell; empty in other programs."""
    cells = vars(sys.modules["__main__"]).get("_ih")
    return str(cells[-1]) if type(cells) is list and cells else ""


def opens_own_cluster(source: str, *, line: int | None = None) -> bool:
    """Whether some code, or one line of it, calls `Lab` with the default pool."""
    with suppress(SyntaxError, ValueError, RecursionError):
        return any(
            isinstance(call, ast.Call)
            and ast.unparse(call.func).rpartition(".")[2] == "Lab"
            and line in (None, call.lineno)
            and not call.args
            and _OTHER_POOLS.isdisjoint(keyword.arg for keyword in call.keywords)
            for call in ast.walk(ast.parse(source))
        )
    return False


def _inherited() -> tuple[Path, dict[str, str]] | None:
    with suppress(OSError):  # the working directory is gone
        return Path.cwd(), child_environment()
    return None


def _discard() -> None:
    if (processes := take()) is not None:
        _end(processes)


def _end(processes: Processes) -> None:
    processes.close()
    remove_folder(processes.directory)
