"""The size of an experiment, and the smallest one that is about as good as the best."""

from __future__ import annotations

from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.machine.explain.diffs import change_diff
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.experiment import BASELINE, ExperimentRecord

from .evolve_studies import study_of


def changed_lines(state: RunState, change: Changeset) -> int:
    """Return how many lines a change adds to a study's baseline, or removes from it."""
    lines = change_diff(state, Changeset(state.dag.digest), change, ("", "")).text.split("\n")
    return sum(line.startswith(("+", "-")) and not line.startswith(("+++ ", "--- ")) for line in lines)


def lines_of(state: RunState, record: ExperimentRecord) -> int:
    """Return the changed lines of an experiment. Release 0.2 has not recorded them."""
    return changed_lines(state, record.change) if record.lines is None else record.lines


def simplest_within(state: RunState, noise: float | None) -> ExperimentRecord:
    """Return the smallest experiment that beats the baseline, and is at most `noise` behind the best.

    Of equally small ones, it is the better one."""
    study = study_of(state)
    terms, best = study.terms, study.experiments[study.best]
    if best.id == BASELINE or best.score is None:
        return best
    ranks = {}
    for record in study.in_order():
        if record.score is None or record.id in study.excluded or terms.gain(terms.baseline.mean, record.score) <= 0:
            continue
        if record.libraries and not best.libraries:  # a further library makes nothing simpler
            continue
        behind = terms.gain(record.score, best.score)
        if behind <= (noise or 0.0):
            ranks[record.id] = (lines_of(state, record), behind, record.id != best.id)
    return study.experiments[min(ranks, key=ranks.__getitem__)]
