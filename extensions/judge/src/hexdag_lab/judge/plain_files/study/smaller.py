"""Builds the steps of a proposal again, without some of its parts."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from hexdag_lab.core.base.errors import DagError, Refused
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.cells import CELLS
from hexdag_lab.core.dag.regions import RegionKey, RegionTexts, edited_regions, regions_in
from hexdag_lab.core.evidence.proposed_parts import ProposedPart
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.studies.evolve_studies import study_of
from hexdag_lab.core.runs.change_summary import ChangeSummary, FeatureChange, ModelChange
from hexdag_lab.core.runs.experiment import BASELINE, ExperimentRecord, RebuiltStep
from hexdag_lab.judge.built_in_agents.kept_step import KeptStep
from hexdag_lab.judge.built_in_agents.listing import BUILT_IN_AGENTS
from hexdag_lab.judge.file_changes.experiments.cell_changes import cell_change
from hexdag_lab.judge.file_changes.pulling.region_merge import carry_over
from hexdag_lab.lab.connection.connection import Connection
from hexdag_lab.lab.study.experiment import Experiment
from hexdag_lab.lab.study.study import DEPENDS


class SmallerChange(NamedTuple):
    """The last experiment that stays as it is, and the steps on top of it."""

    base: str
    steps: tuple[RebuiltStep, ...]


def rebuild(connection: Connection, state: RunState, proposed: str, gone: Sequence[ProposedPart]) -> SmallerChange:
    """Return the experiment `proposed` without some parts. Raises `Refused` if another part depends on them."""
    study = study_of(state)
    plan = study.terms.plan
    assert plan is not None
    lineage = study.lineage(proposed)
    touched = {id_ for part in gone for id_ in part.experiments}
    first = next(index for index, record in enumerate(lineage) if record.id in touched)
    base = lineage[first].parent
    regions: RegionTexts = _regions(state, base)
    steps: list[RebuiltStep] = []
    for record in lineage[first:]:
        summary, reason = record.summary, record.reason
        new: RegionTexts | None = None
        if isinstance(summary, FeatureChange):
            names = {part.feature for part in gone if record.id in part.experiments}
            summary = FeatureChange(tuple(feature for feature in summary.features if feature.name not in names))
            if not summary.features:
                continue
            reason = f"Add {listed([feature.name for feature in summary.features])}"
            new = _write_again(_kept_step(connection, state, record, summary), regions)
        elif record.id in touched:
            continue
        if new is None and summary == record.summary:
            new = _merge_edits(state, record, regions)
        if new is None and isinstance(summary, ModelChange):  # a step that is gone may have wrapped the model's line
            new = _write_again(_kept_step(connection, state, record, summary), regions)
        if new is None:
            text = f"{reason or record.id!r} depends on {listed([repr(part.title) for part in gone])}"
            raise Refused(text, rule="parts", fix=DEPENDS)
        if new == regions:
            continue
        regions = new
        like = state.dag.apply(record.change).nodes[CELLS]
        try:
            change = cell_change(state, plan, BASELINE, *_split(regions), like=like)
        except DagError as error:
            raise Refused(str(error), rule="parts", fix=DEPENDS) from error
        steps.append(RebuiltStep(record.id, change, reason, summary))
    return SmallerChange(base, tuple(steps))


def _regions(state: RunState, experiment: str) -> dict[RegionKey, str]:
    return regions_in(state.dag.apply(study_of(state).experiments[experiment].change).nodes[CELLS])


def _split(regions: RegionTexts) -> tuple[dict[int, str], dict[str, str]]:
    cells = {key: text for key, text in regions.items() if isinstance(key, int)}
    files = {key: text for key, text in regions.items() if isinstance(key, str)}
    return cells, files


def _merge_edits(state: RunState, record: ExperimentRecord, regions: RegionTexts) -> RegionTexts | None:
    """Return the regions with the edits of one experiment; None if these touch lines that are gone."""
    parent = study_of(state).experiments[record.parent]
    old = state.dag.apply(parent.change).nodes[CELLS]
    new = state.dag.apply(record.change).nodes[CELLS]
    cells, files, conflicts = carry_over(edited_regions(old, new), *_split(regions))
    merged = dict(regions)
    merged.update(cells.items())
    merged.update(files.items())
    return None if conflicts else merged


def _kept_step(connection: Connection, state: RunState, record: ExperimentRecord, summary: ChangeSummary) -> KeptStep:
    study = study_of(state)
    assert study.terms.plan is not None
    origin = study.experiments[record.origin or record.id]
    looks = (study.experiments[f"look{number}"] for number in range(study.looks, 0, -1))
    look = next((look for look in looks if look.by == origin.by and look.at <= origin.at), None)
    search = None if look is None else Experiment(connection, state.run, look.id)
    user_code, before, after = (_regions(state, id_) for id_ in (BASELINE, record.parent, record.id))
    return KeptStep(summary, study.terms.plan, user_code, before, after, search)


def _write_again(step: KeptStep, regions: RegionTexts) -> RegionTexts | None:
    """Return `regions` with the change of a step, from the first built-in agent that can write it; else None."""
    for kind in BUILT_IN_AGENTS:
        if (written := kind().write_again(step, regions)) is not None:
            return written
    return None
