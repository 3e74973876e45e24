"""What a worker and the child of an attempt send each other."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from ...core.runs.attempt import Task
from .access import Readable
from .shared_inputs import SharedInput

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
    """

    task: Task
    code: bytes
    modules: Mapping[str, str]
    environment: Mapping[str, str]
    path: tuple[str, ...]
    settings: Mapping[str, Mapping[str, bytes]]
    readable: Readable | None
    home: str
    threads: int
    shared: tuple[SharedInput, ...] = ()
