"""Stopping a running experiment, and discarding one whose score cannot be trusted."""

from __future__ import annotations

from hexdag_lab.core.base.errors import NotAllowed, Refused
from hexdag_lab.core.base.limits import long_reason
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.runs.experiment import BASELINE, STOPPED, ExperimentRecord
from hexdag_lab.core.runs.run import Failure

from .columns import denied_in
from .ending import may_end
from .evolve_studies import study_of
from .experiments import CONTROL_FAILED, end_finished, halted, recall
from .progress import progress
from .ranking import excluded_with
from .state import StudyState


def stop(step: Step, m: ms.StopExperiment) -> None:
    """Stop an experiment, and the repeats that wait for its answer. One that has ended stays as it is."""
    if refused := _refused(step.state, m.by, m.experiment, "stop"):
        return step.reply(refused)
    end_finished(step)
    study = study_of(step.state)
    stopped = [id_ for id_ in study.queue if m.experiment in (id_, study.experiments[id_].same_as)]
    _stop_all(step, stopped, f"{m.by} stopped it")
    return step.reply(True)


def stop_halted(step: Step) -> None:
    """Once the unchanged code has failed, stop the experiments of `halted` agents, and the repeats of those."""
    if not study_of(step.state).control_failed:
        return
    end_finished(step)
    study = study_of(step.state)
    of_agents = {id_ for id_ in study.queue if halted(step.state, study.experiments[id_].by)}
    stopped = [id_ for id_ in study.queue if id_ in of_agents or study.experiments[id_].same_as in of_agents]
    _stop_all(step, stopped, CONTROL_FAILED)


def _stop_all(step: Step, stopped: list[str], why: str) -> None:
    study = study_of(step.state)
    recall(step, [study.evaluations[key] for key, payer in sorted(study.payers.items()) if payer in stopped])
    for id_ in stopped:
        outputs = progress(step.state, study.experiments[id_], study.terms.objective).outputs
        step.emit(ev.ExperimentEnded, experiment=id_, failure=Failure(STOPPED, why), outputs=outputs)


def discard(step: Step, m: ms.DiscardExperiment) -> None:
    """Strike out an experiment, so that neither it nor one that is built on it is the best."""
    study = study_of(step.state)
    if refused := _refused(step.state, m.by, m.experiment, "discard") or long_reason(m.reason):
        return step.reply(refused)
    if study.proposing in excluded_with(study, m.experiment):
        text = f"{study.proposing} is being proposed"
        return step.reply(Refused(text, rule="proposed", fix="wait for that proposal, and discard it then"))
    if not study.experiments[m.experiment].discarded:
        step.emit(ev.ExperimentDiscarded, experiment=m.experiment, by=m.by, reason=m.reason)
    return step.reply(True)


def why_excluded(study: StudyState, record: ExperimentRecord) -> str:
    """Return why an experiment cannot be the best; "" if it can."""
    if record.id not in study.excluded:
        return ""
    if record.discarded:
        return record.discarded
    if record.is_set_aside:
        return describe_flags(record)
    if columns := denied_in(study, record.id):
        return f"it uses {listed(columns)}, which is not known when the model predicts"
    return "it builds on an experiment that was discarded or set aside, or is the same as one"


def describe_flags(record: ExperimentRecord) -> str:
    """Return who objects to an experiment, and why; "" if nobody does."""
    return "; ".join(f"flagged by {by}: {reason}" for by, reason in record.flags.items())


def _refused(state: RunState, by: str, id_: str, verb: str) -> Refused | None:
    """Why `by` may not stop or discard an experiment, or None. People may do so with any, agents with their own."""
    if stranger := may_end(state, by):
        return stranger
    record, seat = study_of(state).experiments.get(id_), state.seats.get(by)
    if record is None or record.look or id_ == BASELINE:
        return Refused(f"{id_!r} is no experiment to {verb}", rule="unknown-experiment", fix='name one such as "e1"')
    if seat is not None and seat.human:
        return None
    if study_of(state).experiments[record.same_as or id_].by != by or record.by != by:
        text = f"{by} may not {verb} {id_}, which is not its own idea"
        return NotAllowed(text, rule="not-yours", fix=f"flag it, or ask {state.owner} to {verb} it")
    return None
