"""Asks for an answer's other readings and for the preview of a decision, and returns them as `Assumption`s."""

from __future__ import annotations

import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from math import inf
from typing import Any, Protocol

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.trials.reading_queue import request_id
from hexdag_lab.core.machine.trials.readings import (
    AssumptionReadings,
    Options,
    can_read,
    error_of,
    kept_reading,
    preview_plan,
    readings_of,
)
from hexdag_lab.core.machine.trials.record import TrialPlan
from hexdag_lab.core.runs.failure import OPTION_FAILED
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.runtime.publish.run_view import RunView

from .connection.connection import Connection
from .results import awaited_result
from .waiting import await_preview

NO_LEADER = "No process leads this run now, so nothing can be computed."
NOT_RUN = "Refused: a node with effects=True or exclusive= does not run beside its run"
RETRY_AFTER = 60.0  #: seconds after which a screen asks again for a reading that a worker or a server has failed
LEADER_CHECK = 1.0  #: seconds between two looks whether the leader is still there


class ReadRun(Protocol):
    """What this module needs of a `Run`."""

    id: str
    _connection: Connection

    @property
    def state(self) -> RunState: ...

    @property
    def view(self) -> RunView: ...


@dataclass(frozen=True)
class Assumption:
    """A doubt that an answer has settled by itself, with the result of each way to settle it.

    Attributes:
        question: What is in doubt.
        option: The option in force.
        options: All options.
        decided: Whether a person has chosen the option in force.
        results: The answer's value for each option, also for the one in force.
        errors: The type and message of the error, for each option that has no result.

    Example:
        >>> run.assumptions("lost")["returned"].results
        {'counts': 174, 'does not count': 121}
    """

    question: str
    option: str
    options: tuple[str, ...]
    decided: bool
    results: dict[str, Any] = field(repr=False)  # its tables would bury the names that `decide` needs
    errors: dict[str, str]


def assumptions_of_node(run: ReadRun, node: str, timeout: float | None) -> dict[str, Assumption]:
    """Wait for a node and for its other readings, and return its assumptions by name."""
    deadline = inf if timeout is None else time.monotonic() + timeout
    connection = run._connection
    while True:
        awaited_result(connection, run.id, node, None if timeout is None else max(0.0, deadline - time.monotonic()))
        record = run.state.nodes.get(node)
        state = _awaited(connection, run.id, partial(_all_plans, node), deadline)
        if can_read(state, node) or state.nodes.get(node) is record:  # or else it runs again, and has no result now
            return {name: _assumption(run, state, node, each) for name, each in readings_of(state, node).items()}


def _assumption(run: ReadRun, state: RunState, node: str, readings: AssumptionReadings) -> Assumption:
    written = readings.assumption
    results, errors = {}, {}
    for option in written.options:
        tried = readings.tried.get(option)
        if option not in readings.plans:
            results[option] = run.view.in_state(state).result(node)
        elif tried is not None and tried.result is not None:
            results[option] = run._connection.shipping.read(tried.result, f"the result of {node} with {option!r}")
        else:
            errors[option] = NOT_RUN if tried is None else error_of(tried)
    return Assumption(written.question, written.option, written.options, readings.is_decided, results, errors)


def await_readings(run: ReadRun, node: str) -> None:
    """Wait for all other readings of a node, with their previews. Without a leader, those that are kept must do."""
    connection = run._connection
    if not _all_plans(node, run.state) or not connection.has_leader(run.id):
        return
    with suppress(HexdagError):
        state = _awaited(connection, run.id, partial(_all_plans, node), inf)
        for plan in _all_plans(node, state):
            await_preview(connection.feed(run.id), partial(_preview_in, plan))


def _preview_in(plan: TrialPlan, state: RunState) -> ValueRef | None:
    trial = kept_reading(state, plan)
    return None if trial is None else trial.nodes[plan.nodes[0]].preview


def _all_plans(node: str, state: RunState) -> list[TrialPlan]:
    found = readings_of(state, node) if can_read(state, node) else {}
    return [plan for readings in found.values() for plan in readings.plans.values()]


def request_readings(run: ReadRun, node: str, name: str | None = None) -> str:
    """Start the readings of one assumption, or else those that need no click. Returns why they cannot run, or ""."""
    state = run.state
    found = readings_of(state, node) if can_read(state, node) else {}
    wanted = [each for key, each in found.items() if key == name or (name is None and not each.waits_for_click)]
    return _request(run, state, [plan for readings in wanted for plan in readings.plans.values()])


def request_preview(run: ReadRun, options: Options) -> str:
    """Start the preview of a decision. Returns why it cannot run, or ""."""
    state = run.state
    plan, _ = preview_plan(state, options)
    return _request(run, state, [plan] if plan.nodes else [])


def _request(run: ReadRun, state: RunState, plans: list[TrialPlan]) -> str:
    since = time.time() - RETRY_AFTER
    if not (unfinished := [plan for plan in plans if not _has_ended(state, plan, since)]):
        return ""
    try:
        if not run._connection.has_leader(run.id):  # a look at a screen starts no leader
            return NO_LEADER
        _send(run._connection, state, [plan for plan in unfinished if not _is_under_way(state, plan)])
    except (HexdagError, TimeoutError) as error:
        return str(error)
    return ""


def _awaited(
    connection: Connection, run_id: str, plans_in: Callable[[RunState], list[TrialPlan]], deadline: float
) -> RunState:
    """Return the first state that has all readings. They are asked for again if the code, data or leader change."""
    feed = connection.feed(run_id)
    since = feed.state.at
    while True:
        state = feed.state
        unfinished = [plan for plan in plans_in(state) if not _has_ended(state, plan, since)]
        if not unfinished:
            return state
        if time.monotonic() >= deadline:
            raise TimeoutError(f"the other readings of {unfinished[0].nodes[0]} still run, and will be kept")
        is_led = connection.has_leader(run_id)  # if not, the command brings a leader, or says how to get one
        _send(connection, state, [plan for plan in unfinished if not (is_led and _is_under_way(state, plan))])
        with suppress(TimeoutError):
            feed.wait(partial(_is_later, state), min(LEADER_CHECK, max(0.0, deadline - time.monotonic())))


def _is_later(earlier: RunState, state: RunState) -> bool:
    return state.trials is not earlier.trials


def _has_ended(state: RunState, plan: TrialPlan, since: float) -> bool:
    """A failure that is not the code's own, such as a lost worker, counts only if it is recent."""
    trial = kept_reading(state, plan)
    if trial is None or not trial.over:
        return False
    failures = [tried.failure for tried in trial.nodes.values() if tried.result is None]
    is_final = not failures or any(failure and failure.kind == OPTION_FAILED for failure in failures)
    return is_final or trial.at >= since


def _is_under_way(state: RunState, plan: TrialPlan) -> bool:
    trial = kept_reading(state, plan)
    return trial is not None and not trial.over


def _send(connection: Connection, state: RunState, plans: list[TrialPlan]) -> None:
    if plans:
        connection.surroundings.update(state.run)  # with the logins of databases
    for plan in plans:
        connection.command(state.run, ms.TryOut(time.time(), request_id(state, plan), by="", plan=plan))
