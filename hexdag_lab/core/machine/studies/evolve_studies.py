"""How the events of a study change the state: a part of `evolve`."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Any

from ...base.frozen import FrozenDict
from ...base.persistent.overlay import Overlay
from ...dag.changeset import Changeset
from ...runs.experiment import BASELINE, ExperimentRecord
from ...runs.run import NodeState
from .. import events as ev
from ..state import RunState
from .state import StudyState


def _opened(state: RunState, e: ev.StudyOpened) -> RunState:
    baseline = ExperimentRecord(
        BASELINE,
        e.by,
        Changeset(state.dag.digest),
        at=e.at,
        state=NodeState.SUCCEEDED,
        score=e.terms.baseline.mean,
        seconds=e.terms.baseline_seconds,
        metrics=e.terms.baseline.metrics,
    )
    return state._replace(study=StudyState(e.terms, e.opening, e.by, e.at, Overlay({BASELINE: baseline})))


def _submitted(state: RunState, e: ev.ExperimentSubmitted) -> RunState:
    study, new = study_of(state), e.experiment
    study = study._replace(experiments=study.experiments.set(new.id, new))
    if new.look:  # somebody waits for it
        study = study._replace(looks=study.looks + 1, queue=(new.id, *study.queue))
    else:
        study = study._replace(tried=study.tried + 1, queue=(*study.queue, new.id))
    if e.proof is not None:  # a signature is used once
        state = state._replace(counters=FrozenDict({**state.counters, new.by: e.proof.counter}))
    return state._replace(study=study._replace(errors=_other_errors(study, new.by), finished=study.finished - {new.by}))


def _other_errors(study: StudyState, agent: str) -> FrozenDict[str]:
    return FrozenDict({name: why for name, why in study.errors.items() if name != agent})


def _evaluation_changed(study: StudyState, e: ev.EvaluationChanged) -> StudyState:
    new = e.evaluation
    running = {fence: key for fence, key in study.running.items() if key != new.key}
    payers, experiments = dict(study.payers), study.experiments
    payer = experiments.get(payers.pop(new.key, ""))
    if new.state is NodeState.RUNNING:
        running[str(new.fence)], payers[new.key] = new.key, e.experiment
    elif payer is not None and payer.state is NodeState.RUNNING:
        experiments = experiments.set(payer.id, replace(payer, seconds=payer.seconds + new.seconds))
    return study._replace(
        experiments=experiments,
        evaluations=study.evaluations.set(new.key, new),
        running=FrozenDict(running),
        payers=FrozenDict(payers),
    )


def _experiment_ended(study: StudyState, e: ev.ExperimentEnded) -> StudyState:
    ended = replace(
        study.experiments[e.experiment],
        state=NodeState.SUCCEEDED if e.failure is None else NodeState.FAILED,
        score=e.score,
        node=e.failed,
        failure=e.failure,
        preview=e.preview,
        outputs=e.outputs,
        metrics=e.metrics,
        noise=e.noise,
    )
    top = study.experiments[study.best].score
    leads = e.score is not None and top is not None and study.terms.gain(top, e.score) > 0
    place = study.queue.index(ended.id)
    return study._replace(
        experiments=study.experiments.set(ended.id, ended),
        queue=study.queue[:place] + study.queue[place + 1 :],
        best=ended.id if leads else study.best,
    )


def _control_ended(study: StudyState, e: ev.ControlEnded) -> StudyState:
    return study._replace(control=e.control, control_at=e.at)


def _experimenter_failed(study: StudyState, e: ev.ExperimenterFailed) -> StudyState:
    return study._replace(errors=FrozenDict({**study.errors, e.agent: e.why}))


def _experimenter_finished(study: StudyState, e: ev.ExperimenterFinished) -> StudyState:
    errors = FrozenDict({**study.errors, e.agent: e.why}) if e.why else _other_errors(study, e.agent)
    return study._replace(errors=errors, finished=study.finished | {e.agent})


def _ended(study: StudyState, e: ev.StudyEnded) -> StudyState:
    return study._replace(ended=e.why, ended_at=e.at)


def _chosen(study: StudyState, e: ev.ExperimentChosen) -> StudyState:
    return study._replace(proposing=e.experiment)


def _proposed(study: StudyState, e: ev.ExperimentProposed) -> StudyState:
    return study._replace(proposing="", proposed=(*study.proposed, (e.experiment, e.id)))


def _dropped(study: StudyState, e: ev.EvaluationsDropped) -> StudyState:
    return study._replace(evaluations=Overlay({key: study.evaluations[key] for key in e.kept}))


def without_agent(state: RunState, agent: str) -> RunState:
    """An agent that has lost its seat may not continue in a study as a guest."""
    study = state.study
    return state if study is None else state._replace(study=study._replace(gone=study.gone | {agent}))


def study_of(state: RunState) -> StudyState:
    """Return the study of a run that is known to be one."""
    assert state.study is not None
    return state.study


def _of_study(change: Callable[[StudyState, Any], StudyState]) -> Callable[[RunState, Any], RunState]:
    return lambda state, event: state._replace(study=change(study_of(state), event))


STUDIES: dict[type, Callable[[RunState, Any], RunState]] = {
    ev.StudyOpened: _opened,
    ev.StudyAttached: lambda state, event: state,
    ev.ExperimentSubmitted: _submitted,
    ev.EvaluationChanged: _of_study(_evaluation_changed),
    ev.ExperimentEnded: _of_study(_experiment_ended),
    ev.ControlEnded: _of_study(_control_ended),
    ev.ExperimenterFailed: _of_study(_experimenter_failed),
    ev.ExperimenterFinished: _of_study(_experimenter_finished),
    ev.StudyEnded: _of_study(_ended),
    ev.ExperimentChosen: _of_study(_chosen),
    ev.ExperimentProposed: _of_study(_proposed),
    ev.EvaluationsDropped: _of_study(_dropped),
}
