"""How events change a run's readings: a part of `evolve`. `reading_queue` decides these events."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Any

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.run import NodeState, Trial, Tried

from .evolve_record import with_record
from .record import TrialRecord


def _asked(state: RunState, event: ev.ReadingAsked) -> RunState:
    waiting = FrozenDict(dict.fromkeys(event.plan.nodes, Tried(NodeState.WAITING, 0)))
    trial = Trial("", event.at, b"", sample=False, number=event.seq, nodes=waiting)
    record = TrialRecord(event.plan, Changeset.on(state.dag), state.version, was_resting=False)
    state = with_record(state, event.trial, record)
    return state._replace(trials=state.trials.updated({event.trial: trial}), readings=(*state.readings, event.trial))


def _moved(state: RunState, event: ev.ReadingMoved) -> RunState:
    trial = state.trials[event.trial]
    trial = replace(trial, nodes=trial.nodes.updated({event.node: event.tried}))
    readings = tuple(id_ for id_ in state.readings if id_ != event.trial or not trial.over)
    return state._replace(trials=state.trials.updated({event.trial: trial}), readings=readings)


READINGS: dict[type, Callable[[RunState, Any], RunState]] = {ev.ReadingAsked: _asked, ev.ReadingMoved: _moved}
