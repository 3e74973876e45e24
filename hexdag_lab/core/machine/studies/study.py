"""The meaning of messages in a study's own run. Its graph is the baseline, and none of its nodes ever runs."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Any

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.execution.attempts import pool_changed
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.machine.steps.inheritance import inherit
from hexdag_lab.core.studies.terms import parent_of
from hexdag_lab.core.votes.agent import Seat

from . import columns, ending, experiments, file_data, holdout_uses, intervening, money, team
from .control import advance_control
from .evolve_studies import study_of

LONGEST_ERROR = 2000  #: characters
_OF_MEMBERS: dict[type, Callable[[Step, Any], None]] = {
    ms.StopExperiment: intervening.stop,
    ms.DiscardExperiment: intervening.discard,
    ms.DecideColumn: columns.decide_column,
    ms.CountUses: holdout_uses.learn_uses,
    ms.WriteNote: team.write_note,
    ms.FlagExperiment: team.flag,
    ms.UnflagExperiment: team.unflag,
    ms.LeaveStudy: team.leave,
}


def start(step: Step, m: ms.StartStudy) -> None:
    """Begin the journal of a study whose opening was approved."""
    if step.state.started:
        return
    run = m.run
    step.emit(
        ev.RunStarted,
        run=run.run,
        dag=run.dag,
        inputs=run.inputs,
        policy=run.policy,
        seats=tuple(map(_silent, run.seats)),
        owner=run.owner,
        by=run.by,
        done=run.done,
        known=run.known,
        models=run.models,
        dry_run=run.dry_run,
    )
    step.emit(ev.StudyOpened, terms=m.terms, opening=m.opening, by=run.by, planners=m.planners)
    inherit(step, run.inherited)


def _silent(seat: Seat) -> Seat:
    """Agents hear of a study only through their `experiment` function."""
    return replace(seat, votes=None, hooks=None, answers=None)


def decide(step: Step, m: ms.Message) -> None:
    """Decide a message for a study."""
    match m:
        case ms.SubmitExperiment():
            ending.watch_limits(step)
            experiments.submit(step, m)
        case ms.EndStudy():
            ending.end_study(step, m)
        case ms.ExtendStudy() | ms.ReviseFinding() | ms.FindingDecided():
            _run_reports(step, m)
        case _ if type(m) in _OF_MEMBERS:
            _OF_MEMBERS[type(m)](step, m)
        case ms.Started() if m.is_remote:
            experiments.note_worker(step, m)
        case ms.Succeeded() | ms.Failed() | ms.Skipped() | ms.Lost() | ms.Unbegun() | ms.Suspended():
            experiments.report(step, m)
        case ms.CallsReported():
            money.on_report(step, m)
        case ms.Dispatch() if not step.state.resting:
            advance_control(step)
            intervening.stop_halted(step)
            experiments.advance(step)
            ending.watch_limits(step)
            if study_of(step.state).ended:
                ending.conclude(step)
        case ms.Tick() | ms.Slept():
            _time_passes(step, m)
        case ms.Prune() if m.study_data:
            file_data.prune(step, m)
        case ms.PoolChanged():
            pool_changed(step, m)
        case ms.ExperimenterAbsent() | ms.ExperimenterDone() | ms.ExperimenterIdle():
            _agent_reports(step, m)
        case _ if isinstance(m, ms.COMMANDS):
            _command(step, m)


def _time_passes(step: Step, m: ms.Tick | ms.Slept) -> None:
    if isinstance(m, ms.Slept) and m.seconds > 0 and not study_of(step.state).ended:
        step.emit(ev.StudySlept, seconds=m.seconds)
    ending.watch_limits(step)


def _run_reports(step: Step, m: ms.ExtendStudy | ms.ReviseFinding | ms.FindingDecided) -> None:
    """Handles what the parent run sends to its study: an extension, a request for changes or a decision."""
    match m:
        case ms.ExtendStudy():
            ending.extend(step, m)
            _update_seats(step, m.seats)
        case ms.ReviseFinding():
            ending.revise(step, m)
            _update_seats(step, m.seats)
        case ms.FindingDecided():
            ending.end_after_decision(step, m)


def _update_seats(step: Step, seats: tuple[Seat, ...]) -> None:
    """Give a reopened study the members of its run. It has not heard who came and left while it rested."""
    if step.state.resting or not seats:
        return
    for name in sorted(step.state.seats.keys() - {seat.id for seat in seats}):
        step.emit(ev.SeatLeft, agent=name, by=step.state.owner)
    for seat in map(_silent, seats):
        if step.state.seats.get(seat.id) != seat:
            step.emit(ev.SeatTaken, seat=seat)


def _agent_reports(step: Step, m: ms.ExperimenterAbsent | ms.ExperimenterDone | ms.ExperimenterIdle) -> None:
    """Records that an experimenting agent has failed, has finished or is idle."""
    study, why = study_of(step.state), m.why[:LONGEST_ERROR]
    if isinstance(m, ms.ExperimenterAbsent):
        step.emit(ev.ExperimenterFailed, agent=m.agent, why=why)
        return step.reply(True)
    refused = experiments.barred(step.state, m.agent)
    if refused is not None or study.ended:
        return step.reply(refused or True)
    if isinstance(m, ms.ExperimenterDone):
        step.emit(ev.ExperimenterFinished, agent=m.agent, why=why)
    elif study.paused.get(m.agent) != why:
        step.emit(ev.ExperimenterPaused, agent=m.agent, why=why)
    return step.reply(True)


def _take_seat(step: Step, seat: Seat) -> None:
    if step.state.seats.get(seat.id) != _silent(seat) and not step.state.resting:
        step.emit(ev.SeatTaken, seat=_silent(seat))


def _command(step: Step, m: ms.Message) -> None:
    """Handles the general commands that a study takes: attach, charge, join and leave. Refuses any other."""
    state = step.state
    match m:
        case ms.Attach():
            experiments.take_back(step, from_pool=False)
            if not state.resting:
                step.emit(ev.StudyAttached, by=m.by)
            for seat in m.seats:  # they have joined its run before it was loaded
                _take_seat(step, seat)
        case ms.ChargeExperimenter():
            step.emit(ev.ExperimenterCharged, agent=m.agent, total=m.total)
        case ms.Join():
            _take_seat(step, m.seat)
        case ms.Leave():
            if m.agent != state.owner and not state.resting:
                step.emit(ev.SeatLeft, agent=m.agent, by=m.by)
        case _:
            text = f"{state.run} is a study of the run {parent_of(state.run)}"
            return step.reply(Refused(text, rule="study", fix="see run.studies"))
    return step.reply(True)
