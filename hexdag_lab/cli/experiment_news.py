"""Chooses the experiments that stay on a terminal. A hundred lines would push the plan and the gains off the screen."""

from __future__ import annotations

from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.machine.studies.state import StudyState
from hexdag_lab.core.runs.experiment import ExperimentRecord


class ExperimentNews:
    """Is asked once about each experiment that has ended, and counts those that it leaves out."""

    def __init__(self, *, keeps_all: bool) -> None:
        self._keeps_all = keeps_all
        self._failure_kinds = set[str]()
        self._left_out = 0
        self._failed = 0

    def keeps(self, study: StudyState, record: ExperimentRecord) -> bool:
        """Return whether it is the best so far, was submitted by hand, or is the first to fail in its way."""
        failure = None if record.is_cut_short else record.failure
        is_new_failure = failure is not None and failure.kind not in self._failure_kinds
        if failure is not None:
            self._failure_kinds.add(failure.kind)
        if self._keeps_all or is_new_failure or record.id == study.best or record.by not in study.terms.agents:
            return True
        self._left_out += 1
        self._failed += failure is not None
        return False

    def describe_others(self) -> str:
        """Return "37 other experiments, of which 2 failed"; "" if none was left out."""
        if not self._left_out:
            return ""
        others = counted(self._left_out, "other experiment")
        return f"{others}, of which {self._failed} failed" if self._failed else others
