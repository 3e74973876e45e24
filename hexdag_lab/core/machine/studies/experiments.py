"""Decisions about experiments: which are accepted, which evaluations start, and what their reports mean."""

from __future__ import annotations

from dataclasses import replace

from hexdag_lab.core.base.errors import AlreadyDecided, DagError, NotAllowed, Refused
from hexdag_lab.core.base.limits import long_reason
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.proposals import signatures
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.runs.change_summary import unfit_summary
from hexdag_lab.core.runs.early_stop import EarlyStop
from hexdag_lab.core.runs.experiment import BASELINE, STOPPED, Evaluation, ExperimentRecord
from hexdag_lab.core.runs.run import Failure, NodeState
from hexdag_lab.core.runs.sandbox import Measure
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.core.votes.agent import Role

from .columns import refuse_denied
from .evolve_studies import is_built_in, study_of
from .pacing import describe_stop, early_stop_of, with_limits
from .progress import Progress, measure_of, mismatch, parents_values, progress, start
from .repeats import code_key
from .scope import leak, overstep
from .simplest import changed_lines

MOST_LOST = 2  #: attempts of one evaluation that may end without an answer before it fails
LOOKS_EACH = 10  #: looks at the data for each experiment that a study may make
OVER_BUDGET = "OverBudget"
#: failures that say nothing about the code, so that an equal experiment runs again
_PASSING = frozenset({"AttemptLost", "OSError", "StoreUnavailable", "StoreAway", STOPPED, OVER_BUDGET})
MOST_REPEATS, MOST_REPEATS_OF_FUNCTION = 10, 100  #: in a row, after which an agent is done
CONTROL_FAILED = "the unchanged code has failed"


def barred(state: RunState, by: str) -> NotAllowed | None:
    """Return why somebody may not work in a study; None if they may."""
    study, seat = study_of(state), state.seats.get(by)
    allowed = dict.fromkeys((*study.terms.agents, study.opener, state.owner))
    if by not in allowed:
        text = f"{by!r} is not one of this study's agents, which are {listed(list(allowed))}"
        return NotAllowed(text, rule="stranger", fix=f"ask {state.owner} to invite {by} into it")
    if (seat is None and by in study.gone) or (seat is not None and seat.role is Role.OBSERVER):
        text = f"{by} may no longer propose changes to this run"
        return NotAllowed(text, rule="observer", fix=f"ask {state.owner} for an invitation")
    return None


def halted(state: RunState, by: str) -> Refused | None:
    """Return why a built-in agent or a paid model spends nothing more on a study; None if it may, as all others do."""
    seat = state.seats.get(by)
    if seat is None or seat.experiments is None or not study_of(state).control_failed:
        return None
    if not (seat.no_foreign_code or "llm" in seat.capabilities):  # its idea may work where the unchanged code does not
        return None
    fix = f"stop; only {state.owner} can fix that, and open the study again"
    return Refused(f"{CONTROL_FAILED}, so {by} makes no experiments", rule="control-failed", fix=fix)


def closed(state: RunState, look: bool) -> AlreadyDecided | None:
    """Return why a study takes no more experiments, or no more looks; None if it does."""
    study = study_of(state)
    most = LOOKS_EACH * max(study.terms.experiments, 10)
    if study.ended:
        why = f"has ended: {study.ended}"
    elif study.looks >= most if look else study.full:
        why = f"has used all {most:,} inspections" if look else f"has used all {study.terms.experiments:,} experiments"
    else:
        return None
    return AlreadyDecided(
        f"study {state.run} {why}", rule="study-over", fix=f"{state.owner} can extend it, or open another one"
    )


def submit(step: Step, m: ms.SubmitExperiment) -> None:
    """Accept an experiment or a look, if its author and its change are within the study's terms."""
    state, study = step.state, study_of(step.state)
    refused = barred(state, m.by) or closed(state, bool(m.look)) or halted(state, m.by)
    refused = refused or long_reason(m.reason) or unfit_summary(m.summary)
    refused = refused or (signatures.why_invalid(state, m, step.at) if m.by in state.seats else None)
    refused = refused or _unfit_authors(state, m) or unfit_change(state, m) or refuse_denied(state, m)
    if refused is not None:
        return step.reply(refused)
    if m.by in study.left and m.by != state.owner:
        fix = f"stop, or ask {state.owner} for a new invitation"
        return step.reply(NotAllowed(f"{m.by} has left this study", rule="left", fix=fix))
    key = "" if m.look else code_key(state.dag.apply(m.change), (*study.terms.may_change, *m.change.added))
    same_as = "" if m.look else _original(state, m, key)
    if same_as and (why := _repeats_itself(state, m.by)):
        return step.reply(Refused(f"{m.by} is done, because {why}", rule="repeats", fix="try something new, or stop"))
    id_ = f"look{study.looks + 1}" if m.look else f"e{study.tried + 1}"
    lines = None if m.look else changed_lines(state, m.change)
    new = ExperimentRecord(id_, m.by, m.change, m.parent, m.reason, step.at, m.look, same_as=same_as, lines=lines)
    libraries = () if m.look else study.terms.subject.unlisted_libraries(state.dag, state.dag.apply(m.change))
    new = _with_handicaps(state, replace(new, code_key=key, summary=m.summary, libraries=libraries, authors=m.authors))
    step.emit(ev.ExperimentSubmitted, experiment=new, proof=m.proof)
    _answer_from_record(step, new)
    if same_as and (why := _repeats_itself(step.state, m.by)):
        step.emit(ev.ExperimenterFinished, agent=m.by, why=why)
    return step.reply(id_)


def _unfit_authors(state: RunState, m: ms.SubmitExperiment) -> NotAllowed | None:
    """Refuses an experiment that names other authors, unless the owner submits it."""
    # An agent must not pass its code off as somebody else's.
    if not m.authors or m.by == state.owner:
        return None
    return NotAllowed(f"only {state.owner} may name other authors", rule="authors", fix="leave them out")


def _with_handicaps(state: RunState, new: ExperimentRecord) -> ExperimentRecord:
    """Notes how much a built-in agent's experiment complicates the code. Unlike others, it has only the score."""
    # A person or a language model may have reasons for a larger change.
    study = study_of(state)
    if new.look or not is_built_in(state, new.by):
        return new
    if study.terms.experiments == 1:  # it is not the luckiest of several, so the test rows alone judge it
        return new
    parent = study.experiments[new.parent]
    graphs = state.dag.apply(parent.change), state.dag.apply(new.change)
    return replace(
        with_limits(study, new),
        replaces_model=parent.replaces_model or study.terms.subject.replaces_model(*graphs),
        adds_lines=0 < (parent.lines or 0) < (new.lines or 0),
    )


def _original(state: RunState, m: ms.SubmitExperiment, key: str) -> str:
    """The earlier experiment that has the answer for a change, or will have it; "" if there is none."""
    study = study_of(state)
    id_ = study.graphs.get(state.dag.apply(m.change).digest.hex()) or study.graphs.get(key)
    if id_ is None:
        return BASELINE if key == code_key(state.dag, study.terms.may_change) else ""
    original = study.experiments[id_]
    if original.time_limit is not None and original.state is NodeState.RUNNING and not is_built_in(state, m.by):
        return ""  # that one may be stopped early, and this one may not
    if original.early_stop is not None and original.early_stop.cause == "lost" and is_built_in(state, m.by):
        return id_
    failure = original.failure
    return "" if failure is not None and failure.kind in _PASSING else id_


def _repeats_itself(state: RunState, agent: str) -> str:
    """Say that an agent has repeated too many experiments in a row; "" if it has not, or is a person."""
    seat = state.seats.get(agent)
    if seat is not None and seat.human:
        return ""
    is_function = seat is not None and seat.experiments is not None and "llm" not in seat.capabilities
    most = MOST_REPEATS_OF_FUNCTION if is_function else MOST_REPEATS
    return f"it repeated {most} earlier experiments in a row" if study_of(state).streaks.get(agent, 0) >= most else ""


def _answer_from_record(step: Step, new: ExperimentRecord) -> None:
    """End a new experiment at once if its answer is known, so that it does not wait for a worker."""
    known = progress(step.state, new, _target(step.state, new))
    failed = known.failed
    if failed is not None and failed.failure is not None and failed.failure.kind in _PASSING:
        step.emit(ev.EvaluationChanged, evaluation=Evaluation(failed.key, failed.node, NodeState.READY))
    else:
        _end_if_done(step, new, known)


def _copy_answer(step: Step, repeat: ExperimentRecord) -> bool:
    """End a repeat whose original has ended, but shares no results: they were deleted, or its layout differs."""
    original = study_of(step.state).experiments.get(repeat.same_as)
    if original is None or original.state is NodeState.RUNNING:
        return False
    step.emit(
        ev.ExperimentEnded,
        experiment=repeat.id,
        score=original.score,
        failed=original.node,
        failure=original.failure,
        preview=original.preview,
        outputs=original.outputs,
        metrics=original.metrics,
        noise=original.noise if original.parent == repeat.parent else None,
        early_stop=original.early_stop,
    )
    return True


def unfit_change(state: RunState, m: ms.SubmitExperiment) -> Refused | None:
    """Return why a change is outside the study's terms; None if it is within them."""
    study = study_of(state)
    parent = study.experiments.get(m.parent)
    if parent is None or parent.look:
        fix = 'use "best", "baseline" or the id of an experiment, such as "e1"'
        return Refused(f"there is no experiment {m.parent!r} in this study", rule="unknown-experiment", fix=fix)
    looks = study.terms.subject.look_nodes(m.change)
    if m.change.base != state.dag.digest or (m.look and m.look not in looks):
        return Refused("this change is not based on the study's baseline", rule="stale-base", fix="submit it again")
    try:
        return overstep(study.terms, state.dag, state.inputs, m.change, m.look) or leak(
            study.terms, state.dag, m.change
        )
    except DagError as error:
        return Refused(str(error), rule="may-change", fix="submit a change that gives a valid graph")


def _target(state: RunState, experiment: ExperimentRecord) -> str:
    return experiment.look or study_of(state).terms.objective


def advance(step: Step) -> None:
    """End the experiments that are done, and start the next evaluations of the first ones in the queue.

    Only a few more experiments than there are workers are looked at, so a long queue costs nothing."""
    place = 0
    while place < min(len(queue := study_of(step.state).queue), 2 * max(1, step.state.slots)):
        experiment = study_of(step.state).experiments[queue[place]]
        found = progress(step.state, experiment, _target(step.state, experiment))
        if not _end_if_done(step, experiment, found):
            if not experiment.same_as:  # a repeat waits for its original
                start(step, experiment, found)
            place += 1


def end_finished(step: Step) -> None:
    """End all experiments that are done, so that the end of the study does not stop one whose score has arrived."""
    for id_ in study_of(step.state).queue:
        experiment = study_of(step.state).experiments[id_]
        _end_if_done(step, experiment, progress(step.state, experiment, _target(step.state, experiment)))


def _end_if_done(step: Step, experiment: ExperimentRecord, found: Progress) -> bool:
    """Ends an experiment with its score, preview or failure, if that is known by now. Returns whether it has ended."""
    if not found.ended:
        return _copy_answer(step, experiment)
    target, failed, measure = found.target, found.failed, measure_of(step.state, found)
    ended: dict[str, object] = {"experiment": experiment.id, "outputs": found.outputs}
    if failed is not None:
        step.emit(ev.ExperimentEnded, **ended, failed=failed.node, failure=failed.failure)
    elif experiment.look:
        step.emit(ev.ExperimentEnded, **ended, preview=found.done[target].preview)
    elif why := mismatch(target, study_of(step.state).terms.baseline, measure):
        step.emit(ev.ExperimentEnded, **ended, failed=target, failure=Failure("ScoreMismatch", why))
    else:
        assert measure is not None
        preview = found.done[target].preview if target in found.done else None
        noise = _noise(measure, parents_values(step.state, experiment))
        step.emit(
            ev.ExperimentEnded, **ended, score=measure.mean, preview=preview, metrics=measure.metrics, noise=noise
        )
    return True


def _noise(measure: Measure, parent: ValueRef | None) -> float | None:
    """Return the standard error of a gain. A shared evaluation may have been compared with another parent."""
    if parent is None or measure.values is None:
        return None
    if measure.values.sha256 == parent.sha256:
        return 0.0
    return measure.noise if measure.against == parent.sha256 else None


def note_worker(step: Step, m: ms.Started) -> None:
    """Record where an experiment runs."""
    study = study_of(step.state)
    key = study.running.get(str(m.fence), "")
    payer = study.experiments.get(study.payers.get(key, ""))
    if payer is not None and payer.state is NodeState.RUNNING and payer.workers.get(m.node, "") != m.worker:
        step.emit(ev.EvaluationPlaced, experiment=payer.id, evaluated=m.node, worker=m.worker)


def report(step: Step, m: ms.Succeeded | ms.Failed | ms.Skipped | ms.Lost | ms.Unbegun | ms.Suspended) -> None:
    """Record how an evaluation has ended. A report of an attempt that was taken back changes nothing."""
    study = study_of(step.state)
    if (key := study.running.get(str(m.fence))) is None:
        return
    old = study.evaluations[key]
    payer = study.experiments.get(study.payers[key])
    if isinstance(m, ms.Failed) and payer is not None and (stop := early_stop_of(study, payer, m)):
        _stop_early(step, payer, stop, replace(old, state=NodeState.READY, seconds=m.seconds))
        return
    match m:
        case ms.Succeeded():
            new = replace(old, state=NodeState.SUCCEEDED, seconds=m.seconds, result=m.result, measure=m.measure)
            new = replace(new, preview=m.preview, output=m.output, files=m.files, denied=m.denied, wrote=m.wrote)
            new = replace(new, fingerprint=m.fingerprint, used_dry_run=m.used_dry_run)
            step.act(ef.Forget(((m.node, m.fence),)))
        case ms.Failed() if m.failure.retry_after is not None:  # a fault of the machine; no code can send this
            new = replace(old, state=NodeState.READY, failure=replace(m.failure, output=None))
        case ms.Failed() if m.first_fold is not None:  # its candidate has ended meanwhile
            new = replace(old, state=NodeState.READY)
        case ms.Failed():
            failure = replace(m.failure, output=None)
            new = replace(old, state=NodeState.FAILED, seconds=m.seconds, failure=failure, output=m.failure.output)
            new = replace(new, denied=m.denied)
        case ms.Skipped():
            new = replace(old, state=NodeState.SKIPPED, seconds=m.seconds)
        case ms.Suspended() if m.lacks_money:
            new = replace(old, state=NodeState.FAILED, seconds=m.seconds, failure=Failure(OVER_BUDGET, m.lacks_money))
        case ms.Suspended():
            new = replace(old, state=NodeState.FAILED, failure=Failure("Suspended", "it waits for people or agents"))
        case ms.Lost() if old.lost >= MOST_LOST:
            new = replace(old, state=NodeState.FAILED, failure=Failure("AttemptLost", m.why))
        case _:
            new = replace(old, state=NodeState.READY, lost=old.lost + 1)
    step.emit(ev.EvaluationChanged, evaluation=new)


def _stop_early(step: Step, candidate: ExperimentRecord, stop: EarlyStop, evaluation: Evaluation) -> None:
    """Ends an unpromising experiment early. Its evaluation has no result, so the same code may still run in full."""
    step.emit(ev.EvaluationChanged, evaluation=evaluation)
    study = study_of(step.state)
    recall(step, [study.evaluations[key] for key, payer in sorted(study.payers.items()) if payer == candidate.id])
    failure = describe_stop(candidate, stop, study.terms)
    step.emit(ev.ExperimentEnded, experiment=candidate.id, failure=failure, early_stop=stop)


def take_back(step: Step, *, from_pool: bool, but: str = "") -> None:
    """Take back all running evaluations, `but` those of one experiment. Those that are still needed start again."""
    study = study_of(step.state)
    running = [study.evaluations[key] for key in study.running.values() if study.payers[key] != but]
    recall(step, running, from_pool=from_pool)


def recall(step: Step, running: list[Evaluation], *, from_pool: bool = True) -> None:
    """Take back these running evaluations."""
    if running and from_pool:
        step.act(ef.Recall(tuple((one.node, one.fence) for one in running)))
    for one in running:
        step.emit(ev.EvaluationChanged, evaluation=replace(one, state=NodeState.READY))
