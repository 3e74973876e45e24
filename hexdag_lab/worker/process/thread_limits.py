"""`ThreadLimits`: gives the BLAS and OpenMP libraries of a process a node's share of the cores.

A limit is set on the node's own thread, because OpenMP has one for each thread. It is not changed while the node
computes: code that has sized its buffers for some threads must not get more.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from threadpoolctl import LibController, ThreadpoolController

ALL = 0  #: the share of a node that runs alone
_VARIABLES = {
    "openblas": ("OPENBLAS_NUM_THREADS", "GOTO_NUM_THREADS"),
    "mkl": ("MKL_NUM_THREADS",),
    "blis": ("BLIS_NUM_THREADS",),
    "flexiblas": ("FLEXIBLAS_NUM_THREADS", "OPENBLAS_NUM_THREADS", "MKL_NUM_THREADS", "BLIS_NUM_THREADS"),
}


def cores() -> int:
    """Return the number of cores that this process may use."""
    return len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1


class _Library(NamedTuple):
    """A loaded library, the variables that it reads in their order, and its threads without any limit."""

    controller: LibController
    variables: tuple[str, ...]
    most: int

    @classmethod
    def of(cls, controller: LibController) -> _Library:
        variables = (*_VARIABLES.get(controller.internal_api, ()), "OMP_NUM_THREADS")
        return cls(controller, variables, cores() if _asked(variables) else controller.num_threads or cores())

    def limit(self, share: int) -> None:
        threads = _asked(self.variables) or min(share or self.most, self.most)
        if self.controller.num_threads != threads:
            self.controller.set_num_threads(threads)
            with suppress(AttributeError):  # newer releases would ignore the limits that other threads set
                self.controller.clear_controlling_thread()


def _asked(variables: tuple[str, ...]) -> int:
    """The threads that the user has asked for; 0 if there is no such setting. OpenMP's variable may be a list."""
    for name in variables:
        if name in os.environ and (value := os.environ[name].partition(",")[0].strip()).isdecimal() and int(value):
            return int(value)
    return 0


def _size_of_libraries() -> bytes:
    """The size of this process's shared libraries, as Linux writes it; empty on other systems."""
    try:
        return Path("/proc/self/status").read_bytes().partition(b"VmLib:")[2].partition(b"\n")[0]
    except OSError:
        return b""


class ThreadLimits:
    """The thread limits of this process. `share` returns the threads that a node may use now, or `ALL`."""

    def __init__(self, share: Callable[[], int]) -> None:
        self.share = share
        self._libraries: dict[str, _Library] = {}
        self._modules, self._code = 0, b""

    def find_libraries(self) -> None:
        """Look for new libraries if something was imported, which takes some milliseconds."""
        if len(sys.modules) != self._modules:
            self._find_new()

    def apply(self) -> None:
        """Set the limits of all libraries, before a node is called."""
        self.find_libraries()
        share = self.share()
        for library in self._libraries.values():
            library.limit(share)

    def apply_to_new(self) -> None:
        """Set the limits of the libraries that a node has just loaded. Limits that it has set for others stay."""
        for library in self._find_new():
            library.limit(self.share())

    def _find_new(self) -> list[_Library]:
        self._modules = len(sys.modules)
        before, self._code = self._code, _size_of_libraries()
        if before and before == self._code:  # only Python code is new
            return []
        try:
            loaded = ThreadpoolController().lib_controllers
        except OSError, ValueError, Warning:  # the node can run without limits
            return []
        new = {found.filepath: _Library.of(found) for found in loaded if found.filepath not in self._libraries}
        self._libraries = self._libraries | new  # other threads may be reading the old one
        return list(new.values())
