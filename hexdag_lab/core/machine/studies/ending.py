"""The end of a study: the holdout, the evidence, the proposal, and the results that are no longer needed."""

from __future__ import annotations

from dataclasses import replace
from typing import NamedTuple

from ...base.errors import NotAllowed, Refused
from ...base.frozen import FrozenDict
from ...dag.changeset import Handling
from ...runs.experiment import BASELINE, Evaluation, ExperimentRecord
from ...runs.run import Failure, NodeState, RunStatus
from ...runs.sandbox import Measure
from ...votes.agent import Role
from ...votes.evidence import Evidence, Gain, HoldoutVerdict
from ...votes.study import MARK, StudyTerms, number, parent_of, span
from .. import effects as ef
from .. import events as ev
from .. import messages as ms
from ..state import RunState
from ..step import Step
from .evolve_studies import study_of
from .experiments import barred, end_finished, mismatch, start, take_back
from .progress import measure_of, progress
from .scope import holdout_counts
from .seeds import only_seeds
from .state import StudyState

THE_STUDY = "study"  #: the proposer, if people wrote all the experiments; they may then vote on it


def end_study(step: Step, m: ms.EndStudy) -> None:
    """Stop a study, and propose one of its experiments if that is asked for."""
    if refused := may_end(step.state, m.by):
        return step.reply(refused)
    end_finished(step)
    study = study_of(step.state)
    chosen = study.best if m.propose == "best" else m.propose
    if m.if_better and chosen == BASELINE:
        chosen = ""
    if chosen and (unfit := _unproposable(step.state, chosen, m.by)):
        return step.reply(unfit)
    if not study.ended:
        _end(step, m.why or f"{m.by} {'finished' if chosen else 'stopped'} it", m.by)
    if chosen and not study.proposing:
        if step.state.resting:
            step.emit(ev.RunWoken)
        step.emit(ev.ExperimentChosen, experiment=chosen, by=m.by)
    return step.reply(True)


def may_end(state: RunState, by: str) -> NotAllowed | None:
    """Return why somebody may not stop a study or propose from it; None if they may."""
    seat = state.seats.get(by)
    return None if seat is not None and seat.human and seat.role is Role.ORCHESTRATOR else barred(state, by)


def _unproposable(state: RunState, id_: str, by: str) -> Refused | None:
    study, seat = study_of(state), state.seats.get(by)
    found = study.experiments.get(id_)
    if found is None or found.look:
        return Refused(f"there is no experiment {id_!r} in this study", rule="unknown-experiment", fix="name one by id")
    if found.change.empty:
        baseline = number(study.terms.baseline.mean)
        text = f"no experiment beats the baseline's {baseline}" if id_ == study.best else f"{id_} changes nothing"
        return Refused(text, rule="nothing-better", fix="name an experiment to propose it anyway, or stop the study")
    if found.state is not NodeState.SUCCEEDED:
        return Refused(f"{id_} is {found.state}, so it has no score", rule="no-score", fix="name one that has a score")
    if study.proposing not in ("", id_):
        return Refused(f"{study.proposing} is being proposed", rule="proposed", fix="wait for that proposal")
    if study.ended and not study.proposing and not (seat is not None and seat.human):  # it could climb the holdout
        return Refused(f"this study has ended: {study.ended}", rule="study-over", fix="leave the rest to a person")
    return None


def _end(step: Step, why: str, by: str = "") -> None:
    take_back(step, from_pool=True)
    for id_ in study_of(step.state).queue:
        step.emit(ev.ExperimentEnded, experiment=id_, failure=Failure("Stopped", f"the study ended first: {why}"))
    step.emit(ev.StudyEnded, why=why, by=by)


def watch_limits(step: Step) -> None:
    """End a study at its limits, and propose its best experiment if that beats the baseline."""
    study = study_of(step.state)
    if study.ended:
        return
    if study.full and not study.queue:
        _end(step, f"it has made its {study.terms.experiments:,} experiments")
    elif step.at >= study.deadline:
        end_finished(step)
        _end(step, f"its {span(study.terms.seconds)} are over")
    else:
        return
    if (best := study_of(step.state).best) != BASELINE:
        step.emit(ev.ExperimentChosen, experiment=best)


class _Holdout(NamedTuple):
    """The holdout's scores, as far as they could be computed, and why one is missing."""

    before: Measure | None = None
    after: Measure | None = None
    why: str = ""


def conclude(step: Step) -> None:
    """Compute the holdout of the chosen experiment, propose that, and let the study rest."""
    study = study_of(step.state)
    if study.proposing:
        chosen = study.experiments[study.proposing]
        if (holdout := _holdout(step, chosen)) is None:
            return
        _propose(step, chosen, holdout)
    take_back(step, from_pool=True)
    _drop_losers(step)
    step.emit(ev.RunFinished, status=RunStatus.SUCCEEDED)


def _holdout(step: Step, chosen: ExperimentRecord) -> _Holdout | None:
    """Start what the holdout lacks. None until it is computed, first for the baseline and then for the experiment."""
    study, found = study_of(step.state), _Holdout()
    node = study.terms.holdout_node
    for experiment in (study.experiments[BASELINE], chosen) if node else ():
        now = progress(step.state, experiment, node)
        if now.failed is not None:
            whose = "the baseline" if experiment.id == BASELINE else experiment.id
            return found._replace(why=f"The holdout failed for {whose}, in {now.failed.node}: {now.failed.failure}")
        if node not in now.records:
            start(step, experiment, now, None if found.before is None else found.before.values)
            return None
        measure = measure_of(step.state, now, node)
        found = found._replace(before=measure) if experiment.id == BASELINE else found._replace(after=measure)
    if found.before is not None and (why := mismatch(node, found.before, found.after)):
        return _Holdout(found.before, None, f"The holdout cannot be compared: {why}.")
    return found


def _propose(step: Step, chosen: ExperimentRecord, holdout: _Holdout) -> None:
    state, study = step.state, study_of(step.state)
    id_ = state.run.replace(MARK, "/") + (f".{len(study.proposed) + 1}" if study.proposed else "")
    handling = {name: Handling("restart", "rerun") for name in chosen.change.touches if name in state.dag}
    handling |= dict.fromkeys(chosen.change.removed, Handling("restart", "keep"))
    authors = [one.by for one in study.lineage(chosen.id) if not (one.by in state.seats and state.seats[one.by].human)]
    message = ms.ProposeFinding(
        at=step.at,
        id=id_,
        changeset=replace(chosen.change, handling=FrozenDict(handling)),
        by=authors[-1] if authors else THE_STUDY,
        evidence=_evidence(state, chosen, holdout),
        made=tuple(replace(one, measure=None) for one in _evaluations(state, chosen) if one.result is not None),
    )
    step.emit(ev.ExperimentProposed, experiment=chosen.id, id=id_)
    step.act(ef.Send(parent_of(state.run), message))


def _evidence(state: RunState, chosen: ExperimentRecord, holdout: _Holdout) -> Evidence:
    study = study_of(state)
    terms, top = study.terms, study.experiments[study.best].score
    assert chosen.score is not None
    why = holdout.why or unchecked(state, terms, holdout.before)
    interval = None if why else _interval(holdout)
    verdict = verdict_of(terms, interval)
    if verdict == "better" and only_seeds(state.dag, chosen.change):
        verdict, why = "unclear", "Only a seed differs, and a lucky seed is no better method."
    return Evidence(
        study=terms.id,
        experiment=chosen.id,
        objective=terms.label,
        best=terms.best,
        before=terms.baseline.mean,
        after=chosen.score,
        tried=study.tried,
        steps=_steps(study, chosen),
        is_best=chosen.score == top,
        holdout=terms.holdout,
        holdout_before=None if holdout.before is None else holdout.before.mean,
        holdout_after=None if holdout.after is None else holdout.after.mean,
        holdout_uses=study.holdouts,
        interval=interval,
        verdict=verdict,
        why=why or ("" if interval else "The holdout gave no interval."),
        isolated=terms.isolated,
        confined=terms.sandbox is not None,
        cuts=terms.cuts,
    )


def _interval(holdout: _Holdout) -> tuple[float, float] | None:
    if holdout.after is None:
        return None
    return (0.0, 0.0) if holdout.after == holdout.before else holdout.after.interval  # one evaluation served both


def unchecked(state: RunState, terms: StudyTerms, baseline: Measure | None) -> str:
    """Return why a study's holdout can give no verdict, and the fix; else "". `baseline`: its score, if known."""
    node = terms.holdout_node
    if not node:
        return 'There is no holdout. Add a node that scores other data, and name it: holdout="final".'
    if not holdout_counts(state.dag, terms.may_change, node):
        return (
            f"The holdout {node} does not count, because changed code can read or influence all its inputs. "
            f"Let it take its labels from a node that is neither above nor below {' or '.join(terms.may_change)}."
        )
    if baseline is not None and (baseline.count or 0) < 2:
        fix = f'Let it return a loss for each row, or name the key that has them: holdout="{node}.KEY".'
        return f"The holdout {terms.holdout} gives one number, so there is no interval. {fix}"
    return ""


def verdict_of(terms: StudyTerms, interval: tuple[float, float] | None) -> HoldoutVerdict:
    """Return what an interval of after minus before shows."""
    if interval is None:
        return "unchecked"
    gains = [terms.gain(0.0, end) for end in interval]
    return "better" if min(gains) > 0 else "worse" if max(gains) < 0 else "unclear"


def _steps(study: StudyState, chosen: ExperimentRecord) -> tuple[Gain, ...]:
    found, last = [], study.terms.baseline.mean
    for one in study.lineage(chosen.id):
        gain = None if one.score is None else study.terms.gain(last, one.score)
        found.append(Gain(one.id, one.by, one.reason[:REASON], one.score, gain))
        last = last if one.score is None else one.score
    return tuple(found)


REASON = 300  #: characters of an experiment's reason in the evidence


def _evaluations(state: RunState, experiment: ExperimentRecord) -> list[Evaluation]:
    """The evaluations of an experiment that have succeeded or were skipped."""
    terms = study_of(state).terms
    found = {
        one.key: one
        for judge in filter(None, (terms.objective, terms.holdout_node))
        for one in progress(state, experiment, judge).done.values()
    }
    return list(found.values())


def _drop_losers(step: Step) -> None:
    study = study_of(step.state)
    winners = dict.fromkeys((BASELINE, study.best, *(id_ for id_, _ in study.proposed)))
    kept = {one.key: one for id_ in winners for one in _evaluations(step.state, study.experiments[id_])}
    blobs = {name for one in study.evaluations.values() for name in _blobs(one)}
    blobs -= {name for one in kept.values() for name in _blobs(one)}
    blobs -= {one.preview.sha256 for one in study.experiments.values() if one.preview is not None}
    if len(kept) < len(study.evaluations):
        step.emit(ev.EvaluationsDropped, kept=tuple(sorted(kept)), blobs=tuple(sorted(blobs)))
    if blobs:
        step.act(ef.Discard(tuple(sorted(blobs))))


def _blobs(evaluation: Evaluation) -> list[str]:
    """The blobs that only this study has: the sandbox marks their bytes with the study's id. Outputs always stay."""
    stored = (evaluation.result, evaluation.preview, evaluation.measure.values if evaluation.measure else None)
    return [name for kept in stored if kept is not None for name in kept.blobs]
