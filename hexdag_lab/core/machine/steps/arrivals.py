"""Notes in which order the results of steps that run side by side have come, so that a replay can keep to it.

The order is read from the events, so old journals have it too. Steps that simply follow each other get no `Arrival`.
"""

from __future__ import annotations

from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.steps import Arrival, StepPlace

from .record import LatestResult, ScopeRecord

MAX_SEARCHED = 16  #: of the latest steps of a pass, for one that is under way


def has_open_steps(state: RunState, scope: ScopeRecord, place: StepPlace, *, besides: str = "") -> bool:
    """Whether any model call or tool call of a pass is under way."""
    entries = filter(None, map(state.steps.entries.get, scope.progress.steps[-MAX_SEARCHED:]))
    if any(entry.state in ("waiting", "running") and entry.id != besides for entry in entries):
        return True
    places = filter(None, (call.place for call in state.ledger.open.values()))
    return any(other.scope == place.scope and other == place for other in places)


def note_result(scope: ScopeRecord, key: str, at: float, seconds: float, *, has_rivals: bool) -> ScopeRecord:
    """A step has got a new result, after it has worked for some `seconds`. `has_rivals`: others are under way."""
    latest = scope.progress.latest
    is_race = has_rivals or latest.has_rivals or at - seconds < latest.at
    arrivals = scope.arrivals
    if latest.key and latest.key != key and (is_race or latest.may_have_rivals):
        arrivals = arrivals.set(key, Arrival(latest.key, at, seconds if is_race else 0.0, is_race))
    elif key in arrivals:
        arrivals = arrivals.delete(key)
    progress = scope.progress._replace(latest=LatestResult(key, at, has_rivals, may_have_rivals=is_race))
    return scope._replace(arrivals=arrivals, progress=progress)


def note_replay(scope: ScopeRecord, key: str, *, has_rivals: bool) -> ScopeRecord:
    """Replays are journaled as they are asked for, and so keep the time of their first result."""
    arrival = scope.arrivals.get(key)
    at = 0.0 if arrival is None else arrival.at
    if at < scope.progress.latest.at:
        return scope
    # A replay takes no time, so it may end before a step that runs beside it has begun.
    latest = LatestResult(key, at, has_rivals, may_have_rivals=True)
    return scope._replace(progress=scope.progress._replace(latest=latest))
