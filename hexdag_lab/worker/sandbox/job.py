"""What a worker and the child of an attempt send each other."""

from __future__ import annotations

import os
from collections.abc import Iterable, Mapping
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import NamedTuple

from hexdag_lab.core.runs.attempt import Task
from hexdag_lab.core.runs.settings import AssignedSetting
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.serialization import stored
from hexdag_lab.serialization.memory import Sealed, sealed_in
from hexdag_lab.serialization.original import Original
from hexdag_lab.worker.results.recent import Recent

from .access import ReadablePaths
from .limits import default_memory

SMALL = 2048  #: bytes; a larger result, preview or output goes to the blob store
#: A reply begins with the sizes of its parts: the `ChildReport` as JSON, the preview, the output, the `Numbers` of
#: a score as plain data, and the result.
SIZES = "!5Q"
#: Files in the folder of an attempt, which it has open: the log of its `observer`, and the traceback of a crash.
REQUESTS, CRASH = "requests", "crash"


class Job(NamedTuple):
    """An attempt for a child. It is pickled, which is safe in this direction only.

    Attributes:
        task: The task, with the bytes of its inputs inline, except those that are `shared`.
        code: The node's code.
        modules: The text of the owner's modules, by relative path.
        environment: Variables to set. Without a sandbox, they replace all others.
        path: The owner's `sys.path`.
        settings: Those of libraries, as in `Surroundings`.
        readable: The files that it can read; None without a sandbox.
        home: The owner's home folder.
        threads: Its share of the cores, as in `ThreadLimits`.
        shared: The large inputs.
        has_broker: Whether its calls of models go to a broker.
        has_query_broker: Whether its door leads to a `QueryBroker` instead.
        stand_ins: The variables that let the clients of those models be built, without the keys.
    """

    task: Task
    code: bytes
    modules: Mapping[str, str]
    environment: Mapping[str, str]
    path: tuple[str, ...]
    settings: Mapping[str, Mapping[str, bytes]]
    readable: ReadablePaths | None
    home: str
    threads: int
    shared: tuple[SharedInput, ...] = ()
    has_broker: bool = False
    has_query_broker: bool = False
    stand_ins: Mapping[str, str] = {}
    assigned: tuple[AssignedSetting, ...] = ()


class PlainResult(NamedTuple):
    """What a node in a child returns if it has written its result as plain data itself."""

    data: bytes


# -- Hands large inputs to a child without a copy: the worker keeps them in sealed memory, which the child maps.
# The child opens that memory through /proc before it is confined. Nobody can change it, and the worker unpickles
# nothing.


SMALLEST = 4 * 2**20  #: bytes; a smaller input is sent faster than it is sealed


class SharedInput(NamedTuple):
    """An input whose buffers are in a sealed file of the worker: each with its offset and its size."""

    kept: ValueRef
    data: bytes
    path: str
    buffers: tuple[tuple[int, int], ...]


@cache
def _own_recent() -> Recent:
    return Recent(default_memory() / 4)


def sealed_input(ref: ValueRef | None, fetch: stored.ReadBlob, recent: Recent | None) -> Original | None:
    """Return a large stored value in sealed memory; None if it is small, or if there is no such memory or no room."""
    if ref is None or ref.inline is not None or not ref.parts or ref.size < SMALLEST or not Path("/proc").is_dir():
        return None
    recent = recent or _own_recent()
    if recent.get(ref) is None and recent.add(ref, stored.fetched(ref, fetch)):
        recent.tend()
    original = recent.get(ref)
    return original if original and original.buffers and isinstance(original.buffers[0], Sealed) else None


def shared(ref: ValueRef, original: Original) -> SharedInput | None:
    """Return how a child finds a sealed value while `original` lives; None if /proc would not lead it there."""
    number = original.buffers[0].file.number
    path = Path(f"/proc/{os.getpid()}/fd/{number}")
    with suppress(OSError):
        if path.parent.stat().st_uid == os.getuid() and os.path.samestat(path.stat(), os.fstat(number)):
            return SharedInput(ref, original.data, str(path), tuple(buffer[1:] for buffer in original.buffers))
    return None


class SharedInputs(Recent):
    """In the child: the inputs that the worker has shared. Make it before the child is confined."""

    def __init__(self, inputs: Iterable[SharedInput]) -> None:
        super().__init__(0)
        self._originals = {
            given.kept.blobs: Original(given.kept.codec, given.data, sealed_in(given.path, given.buffers))
            for given in inputs
        }

    def get(self, ref: ValueRef) -> Original | None:
        """Return a shared input."""
        return self._originals.get(ref.blobs)
