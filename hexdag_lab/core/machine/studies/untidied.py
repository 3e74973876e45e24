"""If tidying breaks her file, the study proposes the change with her own names, and lists what is stale."""

from __future__ import annotations

from dataclasses import replace

from ...base.frozen import FrozenDict
from ...dag.cells import CELLS
from ...dag.regions import tidying_in, with_tidying
from ...runs.experiment import ExperimentRecord
from .. import events as ev
from ..state import RunState
from ..step import Step
from .evolve_studies import study_of
from .file_checks import checks_progress, file_checks
from .simplest import changed_lines


def is_broken_by_tidying(state: RunState, chosen: ExperimentRecord) -> bool:
    """Return whether an experiment whose checks have ended fails because it is tidied."""
    checks = checks_progress(state, chosen)
    if checks is None or not tidying_in(chosen.change.new_specs.get(CELLS)).edits:
        return False
    if checks.failed is None:
        return file_checks(state, chosen).is_broken_by_tidying
    # The folds have run without the tidying. A second wait for the time limit would not help her.
    return checks.failed.failure is not None and checks.failed.failure.kind != "TimeoutError"


def choose_untidied(step: Step, chosen: ExperimentRecord) -> None:
    """Submit the same change without its tidying, outside the study's limits, and choose that."""
    study = study_of(step.state)
    spec = chosen.change.new_specs[CELLS]
    node = replace(chosen.change.nodes[CELLS], new=with_tidying(spec, tidying_in(spec).undo()))
    change = replace(chosen.change, nodes=FrozenDict({CELLS: node}))
    record = ExperimentRecord(
        f"e{study.tried + 1}",
        chosen.by,
        change,
        chosen.parent,
        chosen.reason,
        step.at,
        lines=changed_lines(step.state, change),
        summary=chosen.summary,
        libraries=chosen.libraries,
        origin=chosen.origin or chosen.id,
    )
    step.emit(ev.ExperimentSubmitted, experiment=record)
    step.emit(ev.ExperimentChosen, experiment=record.id, by=study.chooser)
