"""How the events of a study change the state: a part of `evolve`."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Any

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.persistent.overlay import LayeredMap
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.evidence.study_note import StudyNote
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.experiment import BASELINE, Evaluation, ExperimentRecord
from hexdag_lab.core.runs.run import NodeState

from .ranking import beats_best, rank_again, update_excluded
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
    graphs = LayeredMap({state.dag.digest.hex(): BASELINE})
    study = StudyState(e.terms, e.opening, e.by, e.at, LayeredMap({BASELINE: baseline}), graphs=graphs)
    study = study._replace(planners=e.planners)
    is_automatic = bool(e.terms.agents) and all(is_built_in(state, name) for name in e.terms.agents)
    return state._replace(study=study._replace(notes=e.terms.earlier_notes, is_automatic=is_automatic))


def is_built_in(state: RunState, name: str) -> bool:
    """Return whether a member is a built-in agent."""
    return name in state.seats and state.seats[name].no_foreign_code


def _submitted(state: RunState, e: ev.ExperimentSubmitted) -> RunState:
    """Adds a submitted experiment to the study's queue. A look, which gets no score, goes to the front."""
    study, new = study_of(state), e.experiment
    study = study._replace(experiments=study.experiments.set(new.id, new))
    if new.look:  # somebody waits for it
        study = study._replace(looks=study.looks + 1, queue=(new.id, *study.queue))
    else:
        study = _counted(study, new, state.dag.apply(new.change).digest.hex())
        if study.tried == 1 and study.control is not None:
            study = _start_clock(study, e.at)
        if not (new.origin or is_built_in(state, new.by)):
            study = study._replace(is_automatic=False)
    if e.proof is not None:  # a signature is used once
        state = state._replace(counters=FrozenDict({**state.counters, new.by: e.proof.counter}))
    study = study._replace(
        errors=study.errors.without([new.by]), paused=study.paused.without([new.by]), finished=study.finished - {new.by}
    )
    return state._replace(study=study)


def _start_clock(study: StudyState, at: float) -> StudyState:
    """The end of the control starts it too, so that a study without any experiment still ends."""
    if not study.terms.counts_from_first_experiment:
        return study
    return study._replace(began_at=at, dormant=0.0)


def _counted(study: StudyState, new: ExperimentRecord, graph: str) -> StudyState:
    """Queues and counts a new experiment, and notes whether it repeats an earlier one. `graph` is a digest."""
    study = study._replace(tried=study.tried + 1, queue=(*study.queue, new.id))
    if {new.parent, new.same_as} & study.excluded:
        study = study._replace(excluded=study.excluded | {new.id})
    if new.origin:
        return study._replace(rebuilt=study.rebuilt + 1)
    streak = study.streaks.get(new.by, 0) + 1 if new.same_as else 0
    study = study._replace(streaks=FrozenDict({**study.streaks, new.by: streak}))
    if new.same_as:
        return study._replace(repeated=study.repeated + 1)
    return study._replace(graphs=study.graphs.set(graph, new.id).set(new.code_key or graph, new.id))


def _evaluation_changed(study: StudyState, e: ev.EvaluationChanged) -> StudyState:
    """Stores an evaluation's new state. When it ends, its seconds count for the experiment that started it."""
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
        outages=_outages_after(study, new),
    )


def _evaluation_placed(study: StudyState, e: ev.EvaluationPlaced) -> StudyState:
    record = study.experiments[e.experiment]
    placed = replace(record, workers=FrozenDict({**record.workers, e.evaluated: e.worker}))
    return study._replace(experiments=study.experiments.set(record.id, placed))


def _outages_after(study: StudyState, evaluation: Evaluation) -> FrozenDict[str]:
    if evaluation.state is NodeState.RUNNING:
        return study.outages
    if evaluation.state is NodeState.READY and evaluation.failure is not None:
        return FrozenDict({**study.outages, evaluation.key: str(evaluation.failure)})
    return study.outages.without([evaluation.key])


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
        early_stop=e.early_stop,
    )
    place = study.queue.index(ended.id)
    study = study._replace(
        experiments=study.experiments.set(ended.id, ended), queue=study.queue[:place] + study.queue[place + 1 :]
    )
    if ended.libraries or study.experiments[study.best].libraries:
        return rank_again(study)
    return study._replace(best=ended.id) if beats_best(study, ended) else study


def _discarded(study: StudyState, e: ev.ExperimentDiscarded) -> StudyState:
    discarded = replace(study.experiments[e.experiment], discarded=e.reason or f"{e.by} discarded it")
    return _rank_with(study, discarded)


def _add_flag(study: StudyState, e: ev.ExperimentFlagged) -> StudyState:
    record = study.experiments[e.experiment]
    flags = FrozenDict({**record.flags, e.by: e.reason})
    counts = FrozenDict({**study.flag_counts, e.by: study.flag_counts.get(e.by, 0) + 1})
    return _rank_with(study._replace(flag_counts=counts), replace(record, flags=flags, is_set_aside=e.is_set_aside))


def _remove_flag(study: StudyState, e: ev.ExperimentUnflagged) -> StudyState:
    record = replace(study.experiments[e.experiment], is_set_aside=e.is_set_aside)
    if e.overrules:
        overruled = FrozenDict({**record.overruled, **record.flags})
        return _rank_with(study, replace(record, flags=FrozenDict(), overruled=overruled, is_cleared=True))
    return _rank_with(study, replace(record, flags=record.flags.without([e.by])))


def _column_decided(study: StudyState, e: ev.ColumnDecided) -> StudyState:
    if e.is_known:
        study = study._replace(allowed=study.allowed | {e.column}, denied=study.denied.without([e.column]))
    else:
        denied = FrozenDict({**study.denied, e.column: e.experiments})
        study = study._replace(allowed=study.allowed - {e.column}, denied=denied)
    return update_excluded(study)


def _uses_counted(study: StudyState, e: ev.UsesCounted) -> StudyState:
    return study._replace(later_uses=e.uses)


def _note_written(study: StudyState, e: ev.NoteWritten) -> StudyState:
    return study._replace(notes=(*study.notes, StudyNote(e.by, e.text, study.terms.id)))


def _left(study: StudyState, e: ev.ExperimenterLeft) -> StudyState:
    errors = study.errors.without([e.agent])
    return study._replace(
        left=study.left | {e.agent}, finished=study.finished | {e.agent}, errors=errors, paused_at=e.at
    )


def _rank_with(study: StudyState, changed: ExperimentRecord) -> StudyState:
    """Replace a record, and work out again which experiments are excluded, and which is the best."""
    return update_excluded(study._replace(experiments=study.experiments.set(changed.id, changed)))


def _control_ended(study: StudyState, e: ev.ControlEnded) -> StudyState:
    return _start_clock(study._replace(control=e.control, control_at=e.at), e.at)


def _experimenter_failed(study: StudyState, e: ev.ExperimenterFailed) -> StudyState:
    return study._replace(errors=FrozenDict({**study.errors, e.agent: e.why}))


def _experimenter_finished(study: StudyState, e: ev.ExperimenterFinished) -> StudyState:
    errors = FrozenDict({**study.errors, e.agent: e.why}) if e.why else study.errors.without([e.agent])
    return study._replace(errors=errors, finished=study.finished | {e.agent}, paused_at=e.at)


def _experimenter_paused(study: StudyState, e: ev.ExperimenterPaused) -> StudyState:
    return study._replace(paused=FrozenDict({**study.paused, e.agent: e.why}), paused_at=e.at)


def _extended(study: StudyState, e: ev.StudyExtended) -> StudyState:
    """Adds an extension to the study's limits, and reopens the study if it had ended."""
    if e.extension.agents:
        study = study._replace(is_automatic=False)
    if e.extension.agents and not study.ended:  # an invitation does not call back the others
        return study._replace(
            terms=e.extension.added_to(study.terms),
            extensions=(*study.extensions, e.approval),
            finished=study.finished.difference(e.extension.agents),
            left=study.left.difference(e.extension.agents),
        )
    dormant = 0.0 if study.ended_at is None else max(0.0, e.at - min(study.ended_at, study.deadline))
    return study._replace(
        terms=e.extension.added_to(study.terms),
        extensions=(*study.extensions, e.approval),
        dormant=study.dormant + dormant,
        proposed_before=len(study.proposed),
        tried_before=study.tried if study.ended and not study.proposing else study.tried_before,
        requests=study.requests if e.request is None else (*study.requests, e.request),
        ended="",
        ended_at=None,
        proposing="",
        finished=frozenset(),
        left=frozenset(),
        paused=FrozenDict(),
        streaks=FrozenDict(),
    )


def _record_cost(study: StudyState, e: ev.ExperimenterCharged) -> StudyState:
    return study._replace(charged=FrozenDict({**study.charged, e.agent: e.total}))


def _slept(study: StudyState, e: ev.StudySlept) -> StudyState:
    return study._replace(dormant=study.dormant + e.seconds)


def _ended(study: StudyState, e: ev.StudyEnded) -> StudyState:
    return study._replace(ended=e.why, ended_at=e.at, ended_by=e.by, proposing="")


def _chosen(study: StudyState, e: ev.ExperimentChosen) -> StudyState:
    return study._replace(proposing=e.experiment, chooser=e.by)


def _proposed(study: StudyState, e: ev.ExperimentProposed) -> StudyState:
    return study._replace(proposing="", proposed=(*study.proposed, (e.experiment, e.id)))


def _dropped(study: StudyState, e: ev.EvaluationsDropped) -> StudyState:
    return study._replace(evaluations=LayeredMap({key: study.evaluations[key] for key in e.kept}))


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
    ev.ExperimenterCharged: _of_study(_record_cost),
    ev.StudySlept: _of_study(_slept),
    ev.ExperimentSubmitted: _submitted,
    ev.EvaluationChanged: _of_study(_evaluation_changed),
    ev.EvaluationPlaced: _of_study(_evaluation_placed),
    ev.ExperimentEnded: _of_study(_experiment_ended),
    ev.ControlEnded: _of_study(_control_ended),
    ev.ExperimenterFailed: _of_study(_experimenter_failed),
    ev.ExperimenterFinished: _of_study(_experimenter_finished),
    ev.ExperimenterPaused: _of_study(_experimenter_paused),
    ev.ExperimentDiscarded: _of_study(_discarded),
    ev.ColumnDecided: _of_study(_column_decided),
    ev.UsesCounted: _of_study(_uses_counted),
    ev.NoteWritten: _of_study(_note_written),
    ev.ExperimentFlagged: _of_study(_add_flag),
    ev.ExperimentUnflagged: _of_study(_remove_flag),
    ev.ExperimenterLeft: _of_study(_left),
    ev.StudyExtended: _of_study(_extended),
    ev.StudyEnded: _of_study(_ended),
    ev.ExperimentChosen: _of_study(_chosen),
    ev.ExperimentProposed: _of_study(_proposed),
    ev.EvaluationsDropped: _of_study(_dropped),
}
