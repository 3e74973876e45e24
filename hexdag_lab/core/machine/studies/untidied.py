"""Proposes a change without its tidying, if the tidying breaks the user's file.

When a built-in agent replaces the user's model, *tidying* updates what refers to the old one: `ridge = Ridge()` becomes
`forest = RandomForestRegressor()`, and later cells get the new name. The folds run without these edits, so a mistake in
them first shows in the checks before a proposal. The study then proposes the same change with the original names, and
the proposal lists what still refers to the old model.
"""

from __future__ import annotations

from dataclasses import replace

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.cells import CELLS
from hexdag_lab.core.dag.regions import tidying_in, with_tidying
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.runs.experiment import ExperimentRecord

from .evolve_studies import study_of
from .file_checks import checks_progress, file_checks
from .simplest import changed_lines


def is_broken_by_tidying(state: RunState, chosen: ExperimentRecord) -> bool:
    """Return whether the tidying of an experiment breaks the file. The experiment's checks must have ended."""
    checks = checks_progress(state, chosen)
    tidying = tidying_in(chosen.change.new_specs.get(CELLS))
    if checks is None or not tidying.edits:
        return False
    if checks.failed is None:
        return file_checks(state, chosen).is_broken_by_tidying
    # The same code has worked on the folds without the tidying, so that is the likely cause of a failure.
    # A timeout is an exception: another try would only make the user wait for the time limit again.
    failure = checks.failed.failure
    return failure is not None and failure.kind != "TimeoutError"


def choose_untidied(step: Step, chosen: ExperimentRecord) -> None:
    """Submit a copy of an experiment without its tidying, and choose the copy for the proposal."""
    study = study_of(step.state)
    spec = chosen.change.new_specs[CELLS]
    untidied = with_tidying(spec, tidying_in(spec).undo())
    node = replace(chosen.change.nodes[CELLS], new=untidied)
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
        origin=chosen.origin or chosen.id,  # with an origin, it does not count towards the study's limits
    )
    step.emit(ev.ExperimentSubmitted, experiment=record)
    step.emit(ev.ExperimentChosen, experiment=record.id, by=study.chooser)
