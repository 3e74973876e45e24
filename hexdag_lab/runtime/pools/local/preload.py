"""`Preloader`: imports the notebook's libraries in a worker while it has nothing to do.

Python can hand out half-imported modules when two threads import at once. So an attempt waits for the import that is
under way, unless that hangs, and no other import begins until the worker is idle again.
"""

from __future__ import annotations

import gc
import os
import pickle
import sys
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path

from hexdag_lab.core.dag.code.own_code import package_of
from hexdag_lab.worker.process.stacks import frames_of, starved
from hexdag_lab.worker.process.system_memory import Memory
from hexdag_lab.worker.surroundings.process import set_environment
from hexdag_lab.worker.surroundings.settings import BACKEND

from .libraries import FILE, Wanted
from .processes import Child

INTERVAL = 0.2  #: seconds between two looks for more libraries, and for which a worker must have been idle
EAGER_INTERVAL, EAGER_SECONDS = 0.02, 3.0  #: a new worker looks more often, because *Run all* does not pause
PATIENCE = 2.0  #: seconds without progress after which an import counts as hanging
MAX_LOOKS = 30  #: at an import that computes without reaching a new module, after which it does too
HEAD_START = 3.0  #: seconds
SPARE = 0.25  #: share of the memory that must be free
_MARK = "importing-"
_DISPLAYS = ("DISPLAY", "WAYLAND_DISPLAY")


class Preloader:
    """Attempts enter it as a context. `own_environment`: whether they get the variables of their notebook.

    Unless it is the `first`, it leaves the cores to the kernel and the first worker while the list is new."""

    def __init__(self, folder: Path, memory: Memory, *, own_environment: bool, first: bool) -> None:
        self._delay = 0.0 if first else HEAD_START
        self._folder, self._memory, self._own_environment = folder, memory, own_environment
        self._tried: set[str] = set()
        self._changed = threading.Condition()
        self._running, self._idle_since = 0, -INTERVAL
        self._unused = True  # no node has run here
        self._importing: ExitStack | None = None  # undoes what was changed for the import
        self._thread = threading.Thread(target=self._main, name="hexdag-preload", daemon=True)
        self._outputs = {1, sys.stderr.fileno()}

    def __enter__(self) -> None:
        with self._changed:
            self._running += 1
            self._wait_for_import()
            self._unused = False

    def _wait_for_import(self) -> None:
        """On a busy machine, one large module takes seconds. It is not hanging as long as its stack changes."""
        looks = 0
        while self._importing is not None:
            modules = len(sys.modules)
            position = self._position()
            if self._changed.wait(PATIENCE) or len(sys.modules) != modules:
                looks = 0
                continue
            looks += 1
            if self._position() == position or looks >= MAX_LOOKS:
                self._end_import()

    def _position(self) -> object:
        """Return what changes while the import computes, or waits for a processor."""
        return [(frame.f_code, frame.f_lasti) for frame in frames_of(self._thread)], starved(self._thread)

    def __exit__(self, *_: object) -> None:
        with self._changed:
            self._running -= 1
            self._idle_since = time.monotonic()

    def start(self) -> None:
        """Begin to import in the background."""
        self._thread.start()

    def _main(self) -> None:
        eager_until = time.monotonic() + EAGER_SECONDS
        while True:
            with suppress(OSError):  # there is no list yet
                file = self._folder / FILE
                if abs(time.time() - file.stat().st_mtime) >= self._delay:
                    self._import_all(pickle.loads(file.read_bytes()))
            time.sleep(EAGER_INTERVAL if time.monotonic() < eager_until else INTERVAL)

    def _import_all(self, wanted: Wanted) -> None:
        """Imports the wanted libraries one by one, ignoring errors, for as long as that is allowed."""
        steps: dict[str, Callable[[], None]] = {"IPython shell": _prepare_cells} if wanted.in_notebook else {}
        steps |= {name: partial(_import, name, file) for name, file in wanted.modules.items()}
        for name, step in steps.items():
            if name in self._tried or name in sys.modules:
                continue
            if not self._begin_import(name, wanted.environment):
                return
            self._tried.add(name)
            with suppress(BaseException):  # a node that needs the library gets the error
                if package_of(name) not in self._deadly():
                    step()
            with self._changed:
                if self._unused:  # later, the garbage may hold large arrays
                    gc.freeze()  # or the first node would wait for a collection of all the library's objects
                self._end_import()

    def _begin_import(self, name: str, environment: Mapping[str, str]) -> bool:
        """Prepare this process for an import, if it is idle and there is memory to spare."""
        if not self._is_idle() or (room := self._memory.room()).free < SPARE * room.limit:
            return False
        with self._changed, ExitStack() as undo:
            if not self._is_idle():
                return False
            mark = self._folder / f"{_MARK}{os.getpid()}"
            mark.write_text(package_of(name), "utf-8")
            undo.callback(mark.unlink, missing_ok=True)
            undo.callback(set_environment, before := dict(os.environ))
            variables = {**(environment if self._own_environment else before), "MPLBACKEND": BACKEND}
            set_environment({key: value for key, value in variables.items() if key not in _DISPLAYS})
            for descriptor in self._outputs:
                undo.enter_context(_into_log(descriptor))
            self._importing = undo.pop_all()
        return True

    def _is_idle(self) -> bool:
        return not self._running and time.monotonic() - self._idle_since >= INTERVAL

    def _end_import(self) -> None:
        undo, self._importing = self._importing, None
        self._changed.notify_all()
        if undo is not None:
            undo.close()

    def _deadly(self) -> set[str]:
        """The packages that workers were importing when they died."""
        marks = self._folder.glob(f"{_MARK}*")
        return {mark.read_text("utf-8") for mark in marks if not Child(int(mark.name.removeprefix(_MARK)), 0.0).alive}


def _import(name: str, file: str) -> None:
    """Import a module, unless its name means another one here, such as a file of the user's."""
    if (spec := find_spec(package_of(name))) is not None and str(spec.origin) == file:
        import_module(name)


def _prepare_cells() -> None:
    """Starts the worker's IPython shell. This comes first, because some libraries look for one at their import."""
    from hexdag_lab.worker.cell.shell import prepare

    prepare()


@contextmanager
def _into_log(descriptor: int) -> Iterator[None]:
    """Redirect an output to the worker's log. A library that keeps `sys.stdout` can still print to it later."""
    kept = os.dup(descriptor)
    os.dup2(2, descriptor)
    try:
        yield
    finally:
        with suppress(OSError, ValueError):  # the library has closed them
            sys.stdout.flush()
            sys.stderr.flush()
        os.dup2(kept, descriptor)
        os.close(kept)
