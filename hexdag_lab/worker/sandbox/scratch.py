"""`Scratch`: runs an agent's code on the inputs of its node, each time in a new confined process.

This process never runs that code, and never unpickles what comes back. It reads only plain data.
"""

from __future__ import annotations

import json
from base64 import b64decode
from collections.abc import Mapping
from hashlib import sha256
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.wiring import MANY
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.runs.attempt import Input, Task
from hexdag_lab.core.runs.run import Failure
from hexdag_lab.core.runs.sandbox import Confined
from hexdag_lab.core.runs.value import DATA_CODECS, ValueRef
from hexdag_lab.pickling.ship import pack
from hexdag_lab.serialization import stored
from hexdag_lab.serialization.picture import Picture
from hexdag_lab.worker.services import WorkerServices

from .attempt import execute_confined
from .scratch_child import call_function, run_cell


class SandboxFault(HexdagError):
    """The machine could not run an agent's code. That is not the code's fault, so its model is not told."""


class Outcome(NamedTuple):
    """What one run of an agent's code has printed, drawn, returned or raised."""

    printed: str
    plots: tuple[Picture, ...]
    value: Any
    error: str  #: empty if it has ended well
    seconds: float


class Scratch:
    """The sandbox of one attempt. `values` are the inputs that the code may get, by name."""

    def __init__(self, task: Task, services: WorkerServices, values: Mapping[str, Any]) -> None:
        assert task.computation is not None
        self._task, self._computation = task, task.computation
        self._blobs: dict[str, bytes] = {}  # what is only needed here stays out of the lab's store
        self._lab_fetch = services.fetch
        self._services = services._replace(keep=self._keep, fetch=self._fetch)
        self._inputs = {name: self._reference_to(name, value) for name, value in values.items()}

    def run_cell(self, source: str) -> Outcome:
        """Run a text like a notebook's cell, with the inputs as its variables."""
        return self._run(NodeSpec("python", run_cell, params={"source": source}), self._inputs)

    def call_function(self, source: str, name: str, parameters: tuple[str, ...]) -> Outcome:
        """Call the function that a text defines, with the inputs that it has parameters for."""
        inputs = {parameter: self._inputs[parameter] for parameter in parameters if parameter in self._inputs}
        return self._run(NodeSpec("python", call_function, params={"source": source, "name": name}), inputs)

    def _reference_to(self, name: str, value: Any) -> ValueRef:
        for given in self._task.inputs:
            given_name = given.up if given.param == MANY else given.param
            if given_name == name and given.kept is not None and given.kept.where != "pool":
                return given.kept
        return stored.keep(value, self._keep)

    def _keep(self, data: bytes) -> str:
        digest = sha256(data).hexdigest()
        self._blobs[digest] = data
        return digest

    def _fetch(self, digest: str) -> bytes:
        return self._blobs[digest] if digest in self._blobs else self._lab_fetch(digest)

    def _run(self, spec: NodeSpec, inputs: Mapping[str, ValueRef]) -> Outcome:
        code = pack(spec)
        reports: list[Any] = []
        task = self._confined_task(spec, code, inputs)
        execute_confined(task, code, reports.append, self._services, wanted=self._is_wanted)
        return self._outcome_of(reports[-1])

    def _confined_task(self, spec: NodeSpec, code: bytes, inputs: Mapping[str, ValueRef]) -> Task:
        own = self._task
        return Task(
            run=own.run,
            node=own.node,
            fence=own.fence,
            attempt=own.attempt,
            version=own.version,
            sees=own.sees,
            code=sha256(code).hexdigest(),
            params=spec.data,
            inputs=tuple(Input(MANY, name, 0, reference) for name, reference in inputs.items()),
            collector="inputs",
            timeout=self._computation.seconds,
            site=own.site,
            confined=Confined(own.run, self._computation.sandbox, preload=("pandas",), plain=True),
        )

    def _is_wanted(self) -> bool:
        withdrawal = self._services.withdrawal
        return withdrawal is None or not withdrawal.is_requested

    def _outcome_of(self, end: ms.Message) -> Outcome:
        if isinstance(end, ms.Succeeded):
            printed, plots = self._output_of(end.output)
            return Outcome(printed, plots, self._read(end.result), "", end.seconds)
        if not isinstance(end, ms.Failed):
            raise SandboxFault("the sandbox was stopped before the code had ended")
        if end.failure.retry_after is not None:
            raise SandboxFault(end.failure.message)
        printed, plots = self._output_of(end.failure.output)
        return Outcome(printed, plots, None, _error_text(end.failure), end.seconds)

    def _read(self, reference: ValueRef) -> Any:
        if reference.codec not in DATA_CODECS:  # the child may claim any codec, and a pickle can run code
            raise SandboxFault("the sandbox has sent a result that is not plain data")
        return stored.read(reference, self._fetch)

    def _output_of(self, reference: ValueRef | None) -> tuple[str, tuple[Picture, ...]]:
        items = [] if reference is None else json.loads(reference.inline or self._fetch(reference.sha256))
        printed = "".join(item.get("text") or "" for item in items)
        images = (item.get("data", {}).get("image/png") for item in items)
        return printed, tuple(Picture(b64decode(image)) for image in images if image)


def _error_text(failure: Failure) -> str:
    """An error with the frames of the agent's own code."""
    frames = [line for line in failure.trace.splitlines() if line.startswith('  File "<code>"')]
    return "\n".join([*frames, str(failure)])
