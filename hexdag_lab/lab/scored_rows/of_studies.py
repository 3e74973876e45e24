"""The rows of a study's fits: for its wrong rows, and for the texts that the evidence in the journal lacks."""

from __future__ import annotations

from dataclasses import replace
from typing import Any
from weakref import WeakKeyDictionary

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.evidence.evidence import Evidence
from hexdag_lab.core.evidence.row_changes import RowChanges, row_changes
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.studies.evolve_studies import study_of
from hexdag_lab.core.machine.studies.fits import compared_fits
from hexdag_lab.core.machine.studies.progress import Progress, measure_of, progress
from hexdag_lab.core.runs.experiment import BASELINE
from hexdag_lab.core.studies.terms import parent_of
from hexdag_lab.lab.connection.connection import Connection
from hexdag_lab.runtime.publish.run_view import RunView
from hexdag_lab.scores.score import Score

from .changes import changed_rows, why_withheld
from .reading import read_or_none
from .tracing import ScoredGraph, TracedRows

# A screen asks again with each update. The key is the study, and the number of its proposal.
_known: WeakKeyDictionary[Connection, dict[tuple[str, int], RowChanges]] = WeakKeyDictionary()


def rows_of_fit(connection: Connection, state: RunState, fit: Progress) -> TracedRows | None:
    """Return the rows that a fit has scored; None if its score is gone, or has no marks."""
    terms = study_of(state).terms
    measure = measure_of(state, fit)
    score = read_or_none(None if measure is None else measure.values, connection.shipping.read)
    if not isinstance(score, Score) or score.by_row is None:
        return None
    run = connection.feed(parent_of(state.run)).state
    records = run.nodes if run.version == terms.version else run.versions[terms.version - 1].nodes

    def read(name: str) -> Any:
        rec = fit.records.get(name) or (state.nodes[name] if name in terms.basis else records.get(name))
        return read_or_none(state.inputs.get(name) if rec is None else rec.result, connection.shipping.read)

    callers = {name for name, rec in records.items() if rec.calls.calls}.union(terms.calls.row_callers)
    makers = [name for name in (callers & fit.dag.above(fit.target) or terms.may_change) if name in fit.dag]
    return TracedRows(ScoredGraph(score, fit.target, fit.dag, state.inputs, makers, read))


def why_withheld_in(connection: Connection, state: RunState, node: str) -> str:
    """Say why nobody is shown the texts of the rows that a node of a study scores; "" if they may be."""
    run = parent_of(state.run)
    view = RunView(connection.feed(run).state, connection.client.reader(run))
    version = view.version(study_of(state).terms.version)
    records = view.state.nodes if version.number == view.state.version else version.nodes
    return why_withheld(view, version.dag, records, node)


def with_row_texts(connection: Connection, evidence: Evidence) -> Evidence:
    """Return the evidence of a study's proposal with the texts of its changed rows, as far as they can be read."""
    known = _known.setdefault(connection, {})
    key = evidence.study, evidence.looks
    if key not in known and (found := _find_changes(connection, evidence)) is not None:
        known[key] = found
    return replace(evidence, row_changes=known.get(key, evidence.row_changes))


def _find_changes(connection: Connection, evidence: Evidence) -> RowChanges | None:
    """The rows that the chosen experiment predicts differently from the baseline, read from their fits."""
    state = _state_of(connection, evidence)
    stored = evidence.row_changes
    if state is None or stored is None:
        return None
    study = study_of(state)
    chosen = study.experiments[evidence.experiment]
    if not study.terms.holdout:
        fits = [progress(state, side, study.terms.objective) for side in (study.experiments[BASELINE], chosen)]
    elif stored.compared:
        sides = compared_fits(state, chosen, is_one_pass=evidence.is_one_pass, repeats=evidence.repeats)
        fits = [side.progress for side in sides]
    else:
        return stored
    before, after = (rows_of_fit(connection, state, fit) for fit in fits)
    if before is None or after is None:
        return stored
    best = evidence.holdout_best or evidence.best
    rows = changed_rows(before, after, best, has_texts=not why_withheld_in(connection, state, fits[0].target))
    return row_changes(rows, after.score.rows, before=stored.before, after=stored.after)


def _state_of(connection: Connection, evidence: Evidence) -> RunState | None:
    """Return the state of a study once it has this proposal. A run can be imported without its studies."""
    feed = connection.feed(evidence.study)
    if not feed.state.started:
        try:
            connection.read(evidence.study)
        except HexdagError:
            return None
    state = connection.feed(evidence.study).state
    return state if state.study is not None and len(state.study.proposed) >= evidence.looks else None
