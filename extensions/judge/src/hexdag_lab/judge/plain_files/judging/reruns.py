"""`Reruns`: runs variants of a file that has run once, in the sandbox and on the recorded reads."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.runs.sandbox import Sandbox
from hexdag_lab.judge.plain_files.facts.recorded_run import RecordedRun
from hexdag_lab.judge.plain_files.facts.result import CheckOutcome
from hexdag_lab.judge.plain_files.facts.variant import Variant
from hexdag_lab.judge.plain_files.running.confinement.child import CellProcess, cell_process
from hexdag_lab.judge.plain_files.running.confinement.isolation import isolate, seen_from
from hexdag_lab.judge.plain_files.running.execution.file_imports import file_imports
from hexdag_lab.worker.sandbox.confine import obstacle

from .later_process import run_again

MAX_ALLOWED_FILES = 200  #: of more, such as images, their folders are allowed instead


class Reruns:
    """The further runs of one file. `sandbox` is what the user allows its code; None if none is needed."""

    def __init__(self, recorded: RecordedRun, sandbox: Sandbox | None) -> None:
        self.recorded = recorded
        self._may_go_unconfined = sandbox is None
        self._running: set[CellProcess] = set()
        allowed = seen_from(recorded.request.directory, sandbox) or Sandbox()
        # Whatever the user allows experiments, these runs are of the whole file, which may upload its results.
        self._sandbox = replace(allowed, read=(*allowed.read, *readable_inputs(recorded.inputs)), network=False)

    @property
    def obstacle(self) -> str:
        """Why nothing may run until the user agrees; empty if it may."""
        return "" if self._may_go_unconfined else obstacle().partition(";")[0]  # its advice is for studies

    @property
    def is_confined(self) -> bool:
        """Whether this machine has a sandbox for them."""
        return not obstacle()

    def allow_unconfined(self) -> None:
        """Note the user's consent. Then only Python's own calls are kept from the real files and the network."""
        self._may_go_unconfined = True

    def run(self, variant: Variant) -> CheckOutcome:
        """Run a variant, and check it. Raises `Refused` if it fails, or with the rule "sandbox" if it may not run."""
        with self.start(run_again, variant) as process:
            result: CheckOutcome = process.receive()
        return result

    @contextmanager
    def start(
        self,
        work: Callable[..., None],
        variant: Variant,
        *arguments: Any,
        files: Sequence[str] = (),
        wrap_enter: Callable[..., object] | None = None,
    ) -> Iterator[CellProcess]:
        """Call `work(send, isolation, recorded, variant, *arguments)` in the sandbox. It may also read `files`.

        `wrap_enter(enter, scratch)` enters the sandbox in place of `enter(scratch)`, and gives the `isolation`."""
        request = self.recorded.request
        if self.obstacle:
            text = f"{request.file.name} would have to run again, and there is no sandbox: {self.obstacle}"
            raise Refused(text, rule="sandbox", fix="use Linux with Landlock, or agree to a run without a sandbox")
        cells = request.file.texts if variant.cells is None else variant.cells
        code = "\n".join([*cells.values(), *self.recorded.module_texts.values(), *variant.modules.values()])
        sandbox = replace(self._sandbox, read=(*self._sandbox.read, *readable_inputs(files)))
        enter: Callable[[Path], object]
        enter = partial(isolate, sandbox, request.directory, "\n".join([code, *request.args]), not obstacle())
        if wrap_enter is not None:
            enter = partial(wrap_enter, enter)
        modules = {**self.recorded.module_texts, **variant.modules}.values()
        imports = file_imports(request.file._replace(texts=cells), Path(request.path).parent, modules)
        with cell_process(enter, work, self.recorded, variant, *arguments, imports=imports) as process:
            self._running.add(process)
            try:
                yield process
            finally:
                self._running.remove(process)

    def stop(self) -> None:
        """End the runs that other threads wait for."""
        for process in list(self._running):
            process.kill()


def readable_inputs(inputs: Sequence[str]) -> list[str]:
    """Return the files that the first run has opened, or their folders if many. Not every read can be recorded."""
    paths = [path for path in inputs if "\n" not in path and Path(path).is_file()]
    if len(paths) <= MAX_ALLOWED_FILES:
        return paths
    return sorted({str(Path(path).parent) for path in paths})
