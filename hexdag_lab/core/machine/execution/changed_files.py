"""Marks the results whose files have changed. A mark starts nothing, and does not wake a run."""

from __future__ import annotations

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.runs.run import NodeState


def new_marks(state: RunState, m: ms.MarkFiles) -> FrozenDict[str]:
    """The marks that differ from the state's. Those of results that were replaced since the comparison drop out."""
    found = {}
    for name, fence, version, why in m.marks:
        rec = state.nodes.get(name)
        if rec is None or rec.state is not NodeState.SUCCEEDED or rec.files is None:
            continue
        if (rec.fence, rec.version) == (fence, version) and rec.changed_file != why:
            found[name] = why
    return FrozenDict(found)


def mark_files(step: Step, m: ms.MarkFiles) -> None:
    """Journal the marks, unless the run is finished."""
    if not step.state.finished and (marks := new_marks(step.state, m)):
        step.emit(ev.FilesMarked, why=marks)
    step.reply(True)
