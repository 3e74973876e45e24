"""Records the calls that a notebook's own cells make, so that a check scores the answers that the user has seen."""

from __future__ import annotations

from typing import Any

from hexdag_lab.lab.kernel import in_kernel
from hexdag_lab.model_calls import tap
from hexdag_lab.model_calls.listener import CallListener, HeardCall
from hexdag_lab.model_calls.recorder import start_recording

from .calls import RecordedAnswers, RecordedCall

MAX_REQUESTS = 50_000  #: of more, the oldest are forgotten


class _KernelCalls(CallListener):
    """Never replays. A cell that runs again replaces the answers to its requests."""

    def __init__(self) -> None:
        super().__init__()
        self.answers: dict[str, list[RecordedCall]] = {}
        self.is_recording = False
        self._of_cell: set[str] = set()

    def begin_cell(self, *_: object) -> None:
        self.is_recording = True
        self._of_cell = set()
        start_recording(self)  # a kernel may run each cell in another context

    def note(self, heard: HeardCall) -> None:
        """Record a successful call. It replaces the answers that earlier cells got for the same request."""
        call = RecordedCall.of(heard)
        if call.has_failed:
            return
        if call.digest not in self._of_cell:
            self._of_cell.add(call.digest)
            self.answers.pop(call.digest, None)
        self.answers.setdefault(call.digest, []).append(call)
        if len(self.answers) > MAX_REQUESTS:
            del self.answers[next(iter(self.answers))]


_calls = _KernelCalls()


def record_calls_of(shell: Any) -> None:
    """Record the calls of an IPython shell from now on."""
    tap.install()
    if _calls.begin_cell not in shell.events.callbacks["pre_run_cell"]:
        shell.events.register("pre_run_cell", _calls.begin_cell)
    _calls.begin_cell()


def is_unrecorded_kernel() -> bool:
    """Return whether this is a kernel whose own calls a check has to send again."""
    return in_kernel() and not _calls.is_recording


def take_answers() -> RecordedAnswers:
    """Return the answers that the kernel has got since this was last called."""
    answers = _calls.answers
    _calls.answers = {}
    return answers
