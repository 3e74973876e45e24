"""The end of a study: its limits, its proposal, and the results that are no longer needed."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from hexdag_lab.core.base.errors import NotAllowed, Refused
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.wording import listed, number, span
from hexdag_lab.core.dag.changeset import Handling
from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.execution.pruning import has_pruned_inputs
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.runs.experiment import BASELINE, CONTROL, STOPPED, Evaluation, ExperimentRecord
from hexdag_lab.core.runs.run import Failure, NodeState, RunStatus
from hexdag_lab.core.studies.terms import MARK, THE_STUDY, describe_count, parent_of
from hexdag_lab.core.votes.agent import Role

from .columns import denied_in
from .evolve_studies import study_of
from .experiments import advance, barred, end_finished, take_back
from .finding import evidence_of
from .fits import Fits, compared_fits, complete_fits
from .money import why_out_of_money
from .opening import DATA_PRUNED, START_ANEW
from .progress import progress
from .requests import answer_of, room_to_answer
from .smaller import refuse_rebuilt, submit_rebuilt
from .untidied import choose_untidied, is_broken_by_tidying


def end_study(step: Step, m: ms.EndStudy) -> None:
    """Stop a study, and propose one of its experiments if that is asked for."""
    if refused := may_end(step.state, m.by):
        return step.reply(refused)
    end_finished(step)
    if m.rebuilt:
        return _propose_smaller(step, m)
    study = study_of(step.state)
    chosen = study.best if m.propose == "best" else m.propose
    if m.if_better and chosen == study.best:
        chosen = study.unproposed_best
    if chosen and (unfit := _unproposable(step.state, chosen, m)):
        return step.reply(unfit)
    if not study.ended:
        _end(step, m.why or f"{m.by} {'finished' if chosen else 'stopped'} it", "" if m.if_better else m.by)
    if chosen and not study.proposing:
        if step.state.resting:
            step.emit(ev.RunWoken)
        step.emit(ev.ExperimentChosen, experiment=chosen, by="" if m.if_better else m.by)
    return step.reply(True)


def _propose_smaller(step: Step, m: ms.EndStudy) -> None:
    """Proposes an experiment rebuilt without some parts, and replies with its id. No agent searches again."""
    if has_pruned_inputs(step.state):
        return step.reply(Refused(DATA_PRUNED, rule="study", fix=START_ANEW))
    if refused := refuse_rebuilt(step.state, m):
        return step.reply(refused)
    if not study_of(step.state).ended:
        _end(step, f"{m.by} finished it", m.by)
    if step.state.resting:
        step.emit(ev.RunWoken)
    chosen = submit_rebuilt(step, m)
    step.emit(ev.ExperimentChosen, experiment=chosen, by=m.by)
    return step.reply(chosen)


def may_end(state: RunState, by: str) -> NotAllowed | None:
    """Return why somebody may not stop a study or propose from it; None if they may."""
    seat = state.seats.get(by)
    return None if seat is not None and seat.human and seat.role is Role.ORCHESTRATOR else barred(state, by)


def _unproposable(state: RunState, id_: str, m: ms.EndStudy) -> Refused | None:
    """Why the experiment `id_` cannot be proposed; None if it can."""
    study = study_of(state)
    seat = state.seats.get(m.by)
    found = study.experiments.get(id_)
    if found is None or found.look:
        return Refused(f"there is no experiment {id_!r} in this study", rule="unknown-experiment", fix="name one by id")
    if has_pruned_inputs(state):
        return Refused(DATA_PRUNED, rule="study", fix=START_ANEW)
    if found.change.empty:
        baseline = number(study.terms.baseline.mean)
        text = f"no experiment beats the baseline's {baseline}" if id_ == study.best else f"{id_} changes nothing"
        return Refused(text, rule="nothing-better", fix="name an experiment to propose it anyway, or stop the study")
    if found.state is not NodeState.SUCCEEDED:
        return Refused(f"{id_} is {found.state}, so it has no score", rule="no-score", fix="name one that has a score")
    if found.is_set_aside:
        fix = f"name another one, or have {state.owner} unflag it"
        return Refused(f"{id_} is set aside by its flags", rule="discarded", fix=fix)
    if columns := denied_in(study, id_):
        text = f"{id_} uses {listed(columns)}, which {state.owner} does not know when predicting"
        fix = f"search again without it, or have {state.owner} answer yes for it"
        return Refused(text, rule="columns", fix=fix)
    if id_ in study.excluded:
        text = f"{id_} was discarded, or builds on one that no longer counts"
        return Refused(text, rule="discarded", fix="name another one")
    if study.proposing not in ("", id_):
        return Refused(f"{study.proposing} is being proposed", rule="proposed", fix="wait for that proposal")
    # An agent gets one correction. With more, it could climb the holdout.
    may_correct = m.is_correction and len(study.proposed) == study.proposed_before + 1
    if study.ended and not (study.proposing or may_correct or (seat is not None and seat.human)):
        return Refused(f"this study has ended: {study.ended}", rule="study-over", fix="leave the rest to a person")
    return None


def _end(step: Step, why: str, by: str = "") -> None:
    take_back(step, from_pool=True, but=CONTROL)  # a verdict needs it
    for id_ in study_of(step.state).queue:
        step.emit(ev.ExperimentEnded, experiment=id_, failure=Failure(STOPPED, f"the study ended first: {why}"))
    step.emit(ev.StudyEnded, why=why, by=by)


def watch_limits(step: Step) -> None:
    """End a study at its limits, and propose its best experiment if that beats the baseline."""
    study = study_of(step.state)
    if study.ended:
        return
    if study.full and not study.queue:
        _end(step, f"it has made its {describe_count(study.terms.experiments)}")
    elif study.left and not study.queue and (study.finished | study.gone).issuperset(study.terms.agents):
        _end(step, "all its agents have left")
    elif step.at >= study.deadline:
        end_finished(step)
        _end(step, f"its {span(study.terms.seconds)} are over")
    elif why := why_out_of_money(step.state):
        end_finished(step)
        _end(step, why)
    else:
        return
    if best := study_of(step.state).unproposed_best:
        step.emit(ev.ExperimentChosen, experiment=best)


def extend(step: Step, m: ms.ExtendStudy) -> None:
    """Raise a study's limits, and open it again if it has ended. A verdict that is being computed is given up."""
    if m.proposal not in study_of(step.state).extensions:
        _wake(step)
        step.emit(ev.StudyExtended, approval=m.proposal, extension=m.extension)


def revise(step: Step, m: ms.ReviseFinding) -> None:
    """Open a study again for the requests for changes that are new to it, and say so to its run."""
    for request in m.requests:
        if request not in study_of(step.state).requests:
            _wake(step)
            room = room_to_answer(study_of(step.state), step.at)
            step.emit(ev.StudyExtended, approval=request.proposal, extension=room, request=request)
    _answer_requests(step)


def _wake(step: Step) -> None:
    if step.state.resting:
        step.emit(ev.RunWoken)
    elif study_of(step.state).proposing:
        take_back(step, from_pool=True, but=CONTROL)


def _answer_requests(step: Step) -> None:
    study = study_of(step.state)
    if study.was_asked:
        answer = ms.AnswerRequest(step.at, study.requests[-1].proposal, answer_of(step.state))
        step.act(ef.Send(parent_of(step.state.run), answer))


def end_after_decision(step: Step, m: ms.FindingDecided) -> None:
    """End a reopened study if its proposal was applied, or was rejected while the study only revised it."""
    study = study_of(step.state)
    is_reopened = bool(study.extensions) and len(study.proposed) == study.proposed_before
    is_latest = bool(study.proposed) and study.proposed[-1][1] == m.proposal
    if step.state.resting or not is_reopened or not is_latest:
        return
    if m.applied or study.extensions[-1] == m.proposal:
        end_finished(step)
        _end(step, f"its proposal {m.proposal} was {'approved' if m.applied else 'rejected'}")


def conclude(step: Step) -> None:
    """Run the fits that a verdict on the chosen experiment needs, propose it, and let the study rest."""
    study = study_of(step.state)
    if study.queue:  # the steps of a smaller proposal, or an untidied copy, are still measured
        return
    if study.proposing and study.experiments[study.proposing].score is None:  # they have failed
        step.emit(ev.ExperimentChosen, experiment="")
    elif study.proposing:
        chosen = study.experiments[study.proposing]
        if (fits := complete_fits(step, chosen)) is None:
            return
        if is_broken_by_tidying(step.state, chosen):
            choose_untidied(step, chosen)
            advance(step)
            conclude(step)
            return
        message = finding_for(step.state, chosen, fits, step.at)
        step.emit(ev.ExperimentProposed, experiment=chosen.id, id=message.id)
        step.act(ef.Send(parent_of(step.state.run), message))
    _answer_requests(step)
    take_back(step, from_pool=True)
    _drop_losers(step)
    step.emit(ev.RunFinished, status=RunStatus.SUCCEEDED)


def finding_for(state: RunState, chosen: ExperimentRecord, fits: Fits, at: float) -> ms.ProposeFinding:
    """Return the message that proposes an experiment to the study's run."""
    study = study_of(state)
    id_ = state.run.replace(MARK, "/") + (f".{len(study.proposed) + 1}" if study.proposed else "")
    handling = {name: Handling("restart", "rerun") for name in chosen.change.touches if name in state.dag}
    handling |= dict.fromkeys(chosen.change.removed, Handling("restart", "keep"))
    authors = [study.author_of(record) for record in study.lineage(chosen.id)]
    authors = [name for name in authors if not (name in state.seats and state.seats[name].human)]
    adopted = _evaluations(state, chosen) if fits.adoptable else []
    adopted = [one for one in adopted if not one.used_dry_run]  # or its action would never run
    return ms.ProposeFinding(
        at=at,
        id=id_,
        changeset=replace(chosen.change, handling=FrozenDict(handling)),
        by=authors[-1] if authors else THE_STUDY,
        evidence=evidence_of(state, chosen, fits),
        made=tuple(replace(one, measure=None, fingerprint=None) for one in adopted if one.result is not None),
        chosen_by=study.chooser,
    )


def _evaluations(state: RunState, experiment: ExperimentRecord) -> list[Evaluation]:
    """The evaluations of an experiment that have succeeded or were skipped."""
    terms = study_of(state).terms
    checks = terms.subject.holdout.checks
    found = {
        one.key: one
        for judge in filter(None, (terms.objective, terms.holdout_node, checks))
        for one in progress(state, experiment, judge).done.values()
    }
    return list(found.values())


def _drop_losers(step: Step) -> None:
    """Discards the stored results of experiments other than the baseline, the best and the proposed ones."""
    study = study_of(step.state)
    winners = dict.fromkeys((BASELINE, study.best, *(id_ for id_, _ in study.proposed)))
    kept = {one.key: one for id_ in winners for one in _evaluations(step.state, study.experiments[id_])}
    kept |= {one.key: one for one in _behind_changed_rows(step.state)}
    blobs = {name for one in study.evaluations.values() for name in _blobs(one)}
    blobs -= {name for one in kept.values() for name in _blobs(one)}
    blobs -= {one.preview.sha256 for one in study.experiments.values() if one.preview is not None}
    if len(kept) < len(study.evaluations):
        step.emit(ev.EvaluationsDropped, kept=tuple(sorted(kept)), blobs=tuple(sorted(blobs)))
    if blobs:
        step.act(ef.Discard(tuple(sorted(blobs))))


def _behind_changed_rows(state: RunState) -> Iterator[Evaluation]:
    """Yield the evaluations in which the owner's screens find the texts of the proposals' changed rows."""
    study = study_of(state)
    if not study.terms.calls.are_made:
        return
    for id_, _ in study.proposed:
        for is_one_pass, repeats in ((True, 1), (False, study.terms.repeats)):
            for fit in compared_fits(state, study.experiments[id_], is_one_pass=is_one_pass, repeats=repeats):
                yield from fit.progress.done.values()


def _blobs(evaluation: Evaluation) -> list[str]:
    """The blobs that a study gives up with an evaluation. Outputs always stay."""
    stored = (evaluation.result, evaluation.preview, evaluation.measure.values if evaluation.measure else None)
    return [name for kept in stored if kept is not None for name in kept.blobs]
