"""A smaller proposal: the parts that stay are measured again in the study that has ended, outside its limits."""

from __future__ import annotations

from hexdag_lab.core.base.errors import NotAllowed, Refused
from hexdag_lab.core.base.limits import long_reason
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.runs.change_summary import unfit_summary
from hexdag_lab.core.runs.experiment import ExperimentRecord

from .evolve_studies import study_of
from .experiments import barred, unfit_change
from .ranking import struck_out
from .simplest import changed_lines


def refuse_rebuilt(state: RunState, m: ms.EndStudy) -> Refused | None:
    """Return why the steps of a smaller proposal are not measured; None if they are."""
    study = study_of(state)
    seat = state.seats.get(m.by)
    if seat is None or not seat.human:  # an agent could climb the test rows with it
        return NotAllowed("only a person may leave out parts", rule="parts", fix=f"ask {state.owner}")
    if refused_person := barred(state, m.by):
        return refused_person
    if study.proposing:
        return Refused(f"{study.proposing} is being proposed", rule="proposed", fix="wait for that proposal")
    struck = struck_out(study)  # one that only builds on a denied column may well be repeated without it
    for rebuilt in m.rebuilt:
        if rebuilt.origin not in study.experiments or rebuilt.origin in struck or rebuilt.change.empty:
            text = f"{rebuilt.origin} no longer counts, or changes nothing without the other parts"
            return Refused(text, rule="parts", fix="leave it out too")
        submitted = ms.SubmitExperiment(m.at, m.by, rebuilt.change, m.propose)
        if refused := unfit_change(state, submitted) or long_reason(rebuilt.reason) or unfit_summary(rebuilt.summary):
            return refused
    return None


def submit_rebuilt(step: Step, m: ms.EndStudy) -> str:
    """Submit each step on top of the one before it, so that each has a gain of its own. Return the last one's id."""
    parent = m.propose
    for rebuilt in m.rebuilt:
        state = step.state
        study = study_of(state)
        record = ExperimentRecord(
            f"e{study.tried + 1}",
            m.by,
            rebuilt.change,
            parent,
            rebuilt.reason,
            step.at,
            lines=changed_lines(state, rebuilt.change),
            summary=rebuilt.summary,
            libraries=study.terms.subject.unlisted_libraries(state.dag, state.dag.apply(rebuilt.change)),
            origin=study.experiments[rebuilt.origin].origin or rebuilt.origin,
        )
        step.emit(ev.ExperimentSubmitted, experiment=record)
        parent = record.id
    return parent
