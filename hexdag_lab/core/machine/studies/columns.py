"""Which experiments use a column that the owner's code does not, and what follows if she does not know it in time."""

from __future__ import annotations

import re
from collections.abc import Sequence

from ...base.errors import NotAllowed, Refused
from ...dag.cells import CELLS
from ...dag.changeset import Changeset
from ...dag.regions import regions_in
from ...runs.change_summary import FeatureChange, ModelChange
from ...runs.experiment import ExperimentRecord
from ...votes.agent import Role
from .. import events as ev
from .. import messages as ms
from ..state import RunState
from ..step import Step
from .evolve_studies import study_of, users_of
from .state import StudyState


def decide_column(step: Step, m: ms.DecideColumn) -> None:
    """Record a person's answer. After a no, the experiments that use the column cannot be the best or be proposed."""
    state = step.state
    study = study_of(state)
    seat = state.seats.get(m.by)
    if seat is None or not seat.human or seat.role is not Role.ORCHESTRATOR:
        refused = NotAllowed(f"{m.by} may not answer for this file", rule="columns", fix=f"ask {state.owner}")
        return step.reply(refused)
    users: tuple[str, ...] = ()
    if not m.is_known:
        # The columns of the latest proposal were measured. For the others, their code has to tell.
        measured = {record.id for record in study.lineage(study.proposed[-1][0])} if study.proposed else set()
        others = (record for record in study.in_order() if record.id not in measured)
        found = {record.id for record in others if _brings_in(state, record, m.column)}
        found |= {*m.experiments, *study.denied.get(m.column, ())}
        users = tuple(record.id for record in study.in_order() if record.id in found)
    step.emit(ev.ColumnDecided, by=m.by, column=m.column, is_known=m.is_known, experiments=users)
    return step.reply(True)


def refuse_denied(state: RunState, m: ms.SubmitExperiment) -> Refused | None:
    """Return why an experiment is refused for a column that she does not know; None if it adds none."""
    for column in () if m.look else sorted(study_of(state).denied):
        if _brings_in(state, m, column):
            text = f"this change uses {column!r}, which {state.owner} does not know when predicting"
            return Refused(text, rule="columns", fix=f"leave it out, or have {state.owner} answer yes for it")
    return None


def denied_in(study: StudyState, experiment: str) -> list[str]:
    """Return the denied columns that an experiment uses."""
    return [column for column in sorted(study.denied) if experiment in users_of(study, column)]


def _brings_in(state: RunState, step: ExperimentRecord | ms.SubmitExperiment, column: str) -> bool:
    if step.summary is not None and column in step.summary.columns:
        return True
    return not _is_recorded(step) and _more_mentions(state, step, column) > 0


def _is_recorded(step: ExperimentRecord | ms.SubmitExperiment) -> bool:
    """Whether its summary has all its columns, as those of the built-in agents do."""
    return isinstance(step.summary, FeatureChange | ModelChange)


def columns_by_step(state: RunState, chosen: ExperimentRecord, new_columns: Sequence[str]) -> dict[str, list[str]]:
    """Return which of the newly used columns each step brings in, unless a built-in agent has recorded that."""
    lineage = study_of(state).lineage(chosen.id)
    written = [record for record in lineage if not _is_recorded(record)]
    recorded = {column for record in lineage if record.summary is not None for column in record.summary.columns}
    columns: dict[str, list[str]] = {record.id: [] for record in written}
    for column in new_columns:
        # It is added to her features, or taken from what she drops.
        users = [record for record in written if _more_mentions(state, record, column) != 0]
        if not users and column not in recorded:  # code such as select_dtypes() names no column
            users = written
        for record in users:
            columns[record.id].append(column)
    return columns


def _more_mentions(state: RunState, step: ExperimentRecord | ms.SubmitExperiment, column: str) -> int:
    parent = study_of(state).experiments[step.parent]
    return _mentions(state, step.change, column) - _mentions(state, parent.change, column)


def _mentions(state: RunState, change: Changeset, column: str) -> int:
    name = re.escape(column)
    pattern = rf"""["']{name}["']|\.{name}\b"""
    texts = regions_in(state.dag.apply(change).nodes.get(CELLS)).values()
    return sum(len(re.findall(pattern, text)) for text in texts)
