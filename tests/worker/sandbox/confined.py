"""One confined attempt of a function: its task, and what was reported."""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping
from hashlib import sha256
from pathlib import Path
from typing import Any, NamedTuple

import psutil
import pytest

import hexdag_lab as hx
from hexdag_lab.core.base.field_types import checked
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.runs.attempt import Input, Task
from hexdag_lab.core.runs.run import Failure
from hexdag_lab.core.runs.sandbox import Confined
from hexdag_lab.core.runs.surroundings import Surroundings
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.pickling.ship import pack
from hexdag_lab.serialization import values
from hexdag_lab.serialization.stored import read
from hexdag_lab.worker.context import Note
from hexdag_lab.worker.execute import WorkerServices
from hexdag_lab.worker.process.thread_limits import ThreadLimits
from hexdag_lab.worker.sandbox.attempt import execute_confined
from hexdag_lab.worker.sandbox.confine import obstacle
from tests.worker.attempts import Blobs

LIBRARIES = ("pandas", "sklearn.ensemble", "matplotlib")
#: The first attempt starts a server, which takes more than a second.
MARKS = [pytest.mark.slow, pytest.mark.skipif(bool(obstacle()), reason="this machine cannot confine")]


def task_of(fn: Any, ups: Mapping[str, Any] | None = None, **options: Any) -> tuple[Task, bytes]:
    """A task and its code. `ups` has values or `ValueRef`s. Options are fields of `Confined`, `Task` or `NodeSpec`."""
    own = {name: options.pop(name) for name in list(options) if name in Confined._fields}
    fields = {name: options.pop(name) for name in ("fence", "site", "timeout") if name in options}
    spec = hx.NodeSpec("n", fn, **options)
    code = pack(spec)
    inputs = [Input(up, up, 1, v if isinstance(v, ValueRef) else values.encode(v)) for up, v in (ups or {}).items()]
    task = Task(
        run="child",
        node="n",
        fence=-1,
        attempt=1,
        version=1,
        sees=1,
        code=f"{sha256(code).hexdigest()}.mac",
        params=FrozenDict(spec.params),
        inputs=tuple(inputs),
        timeout=60.0,
        positional=tuple(p.name for p in spec.code.params if p.kind == "positional"),
        collector=spec.code.collector,
        confined=Confined("study-1", hx.Sandbox())._replace(**own),
    )
    return task._replace(**fields), code


class Reported(NamedTuple):
    """The reports of an attempt, and its blobs."""

    said: list[Any]
    blobs: Blobs

    @property
    def succeeded(self) -> ms.Succeeded:
        assert isinstance(self.said[-1], ms.Succeeded), self.said
        return self.said[-1]

    @property
    def failure(self) -> Failure:
        reports = [message for message in self.said if not isinstance(message, Note)]  # without live output
        assert [type(message) for message in reports] == [ms.Started, ms.Failed], self.said
        return self.said[-1].failure

    @property
    def value(self) -> Any:
        return self.read(self.succeeded.result)

    def read(self, kept: ValueRef | None) -> Any:
        assert kept is not None
        return read(kept, self.blobs.get)


def confined(
    fn: Any,
    ups: Mapping[str, Any] | None = None,
    *,
    blobs: Blobs | None = None,
    around: Surroundings | None = None,
    wanted: Callable[[], bool] = lambda: True,
    threads: ThreadLimits | None = None,
    **options: Any,
) -> Reported:
    """Run a function as the node "n" of a study."""
    said, store = list[Any](), blobs or Blobs()
    world = WorkerServices("w0", store.get, store.put, lambda *_: hx.Dag.of(), lambda work: None, threads=threads)
    execute_confined(*task_of(fn, ups, **options), said.append, world, surroundings=around, wanted=wanted)
    return Reported(list(map(checked, said)), store)


def modules(texts: Mapping[str, str]) -> ValueRef:
    """The owner's modules, as a study has them."""
    return values.kept("json", json.dumps(texts).encode())


def write(folder: Path, texts: Mapping[str, str]) -> None:
    """Write files with their folders."""
    for name, text in texts.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)


def is_gone(pid: int) -> bool:
    """Whether a process has ended."""
    try:
        return psutil.Process(pid).status() == psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return True
