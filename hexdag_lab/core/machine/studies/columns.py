"""Finds the experiments that start to use a column of the user's table, and keeps out those that use a denied one.

A column is *denied* once the owner has answered that it is not known at the time of prediction.
"""

from __future__ import annotations

import re
from collections.abc import Sequence

from hexdag_lab.core.base.errors import NotAllowed, Refused
from hexdag_lab.core.dag.cells import CELLS
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.regions import regions_in
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.runs.change_summary import FeatureChange, ModelChange
from hexdag_lab.core.runs.experiment import ExperimentRecord
from hexdag_lab.core.votes.agent import Role

from .evolve_studies import study_of
from .ranking import users_of
from .state import StudyState

_Experiment = ExperimentRecord | ms.SubmitExperiment


def decide_column(step: Step, m: ms.DecideColumn) -> None:
    """Record a person's answer. After a no, the experiments that use the column cannot be the best or be proposed."""
    state = step.state
    seat = state.seats.get(m.by)
    if seat is None or not seat.human or seat.role is not Role.ORCHESTRATOR:
        refused = NotAllowed(f"{m.by} may not answer for this file", rule="columns", fix=f"ask {state.owner}")
        return step.reply(refused)
    users = () if m.is_known else _find_users(state, m)
    step.emit(ev.ColumnDecided, by=m.by, column=m.column, is_known=m.is_known, experiments=users)
    return step.reply(True)


def _find_users(state: RunState, m: ms.DecideColumn) -> tuple[str, ...]:
    """Return the experiments that bring the column in, in the order of their submission."""
    study = study_of(state)
    users = {*m.experiments, *study.denied.get(m.column, ())}
    # For the steps of the latest proposal, the message has what was measured. For the others, their code has to tell.
    measured: set[str] = set()
    if study.proposed:
        latest, _ = study.proposed[-1]
        measured = {record.id for record in study.lineage(latest)}
    for record in study.in_order():
        if record.id not in measured and _brings_in(state, record, m.column):
            users.add(record.id)
    return tuple(record.id for record in study.in_order() if record.id in users)


def refuse_denied(state: RunState, m: ms.SubmitExperiment) -> Refused | None:
    """Return the refusal of an experiment that brings in a denied column; None for any other."""
    if m.look:  # it is never proposed
        return None
    for column in sorted(study_of(state).denied):
        if _brings_in(state, m, column):
            text = f"this change uses {column!r}, which {state.owner} does not know when predicting"
            return Refused(text, rule="columns", fix=f"leave it out, or have {state.owner} answer yes for it")
    return None


def denied_in(study: StudyState, experiment: str) -> list[str]:
    """Return the denied columns that an experiment uses."""
    return [column for column in sorted(study.denied) if experiment in users_of(study, column)]


def _brings_in(state: RunState, experiment: _Experiment, column: str) -> bool:
    if experiment.summary is not None and column in experiment.summary.columns:
        return True
    return not _lists_all_columns(experiment) and _count_new_mentions(state, experiment, column) > 0


def _lists_all_columns(experiment: _Experiment) -> bool:
    """Whether its summary has all its columns, as those of the built-in agents do."""
    return isinstance(experiment.summary, FeatureChange | ModelChange)


def columns_by_step(state: RunState, chosen: ExperimentRecord, new_columns: Sequence[str]) -> dict[str, list[str]]:
    """Return which of the newly used columns each step brings in, unless a built-in agent has recorded that."""
    lineage = study_of(state).lineage(chosen.id)
    written = [record for record in lineage if not _lists_all_columns(record)]
    recorded = {column for record in lineage if record.summary is not None for column in record.summary.columns}
    columns: dict[str, list[str]] = {record.id: [] for record in written}
    for column in new_columns:
        # It is added to the features, or taken from the dropped columns.
        users = [record for record in written if _count_new_mentions(state, record, column) != 0]
        if not users and column not in recorded:  # code such as select_dtypes() names no column
            users = written
        for record in users:
            columns[record.id].append(column)
    return columns


def _count_new_mentions(state: RunState, experiment: _Experiment, column: str) -> int:
    """Return how much more often an experiment's code names a column than its parent's; negative if less often."""
    parent = study_of(state).experiments[experiment.parent]
    return _count_mentions(state, experiment.change, column) - _count_mentions(state, parent.change, column)


def _count_mentions(state: RunState, change: Changeset, column: str) -> int:
    name = re.escape(column)
    pattern = rf"""["']{name}["']|\.{name}\b(?!\()"""  # df["size"] or df.size, but not the method .size()
    texts = regions_in(state.dag.apply(change).nodes.get(CELLS)).values()
    return sum(len(re.findall(pattern, text)) for text in texts)
