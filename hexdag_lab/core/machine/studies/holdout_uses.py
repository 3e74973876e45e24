"""How often the holdout of a study has been used, and how strict that makes the interval of its next proposal."""

from __future__ import annotations

from hexdag_lab.core.evidence.verdict_rule import FIRST_USES, confidence_for
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.runs.experiment import BASELINE, ExperimentRecord

from .evolve_studies import study_of
from .file_checks import file_checks


def learn_uses(step: Step, m: ms.CountUses) -> None:
    """Take over a higher count. Nobody can make the rule milder in this way."""
    known = study_of(step.state).uses
    if known is not None and m.uses.test_rows == known.test_rows and m.uses.count > known.count:
        step.emit(ev.UsesCounted, uses=m.uses)
    return step.reply(True)


def count_uses(state: RunState, chosen: ExperimentRecord) -> int:
    """Return the uses of the holdout that a study knows of, with that by the chosen experiment."""
    study = study_of(state)
    holdout = study.terms.subject.holdout
    proposed = {chosen.id, *(id_ for id_, _ in study.proposed)}
    if not study.terms.holdout:
        return holdout.earlier_uses
    if study.uses is None:
        return len({BASELINE, *proposed}) + holdout.earlier_uses
    predictions = {file_checks(state, study.experiments[id_]).predictions or id_ for id_ in proposed}
    return max(FIRST_USES, study.uses.count + len(predictions.difference(study.uses.predictions)))


def uses_for_rule(state: RunState, chosen: ExperimentRecord) -> int:
    """Return the uses that the verdict allows for. Without a file's history, it allows only for earlier proposals."""
    if study_of(state).uses is None:
        return FIRST_USES
    return count_uses(state, chosen)


def confidence_of_proposal(state: RunState, chosen: ExperimentRecord) -> float:
    """Return the level of the interval on the holdout, once the checks of the experiment have ended."""
    folds = file_checks(state, chosen).folds
    return confidence_for(uses_for_rule(state, chosen), folds, earlier_proposals=len(study_of(state).proposed))
