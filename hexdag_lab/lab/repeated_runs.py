"""Notices that an ordinary run starts work in which an earlier run has acted, or for which one has planned."""

from __future__ import annotations

import json
import warnings
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.serial import loads
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine.events import RunStarted
from hexdag_lab.core.machine.explain.dry_runs import USE_A_DRY_RUN, inputs_digest
from hexdag_lab.core.machine.steps.inheritance import actions_of_failed_runs
from hexdag_lab.core.machine.steps.record import FailedRunAction
from hexdag_lab.core.runs.run import RunStatus
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.ports import Store
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.runtime.journal.journal import values_of

from .connection.connection import Connection
from .kernel import current_shell, in_kernel
from .run_index import GOING_ON, MAX_EARLIER_RUNS, is_led_by, run_ids

MAX_EARLIER_GOALS = 20  #: runs whose goals are compared with that of a new one
MAX_FAILED_RUNS = 5  #: in a row, whose journals are read when a run starts


def warn_of_same_goal(connection: Connection, goal: str, inputs: Mapping[str, ValueRef], *, is_dry_run: bool) -> None:
    """Name the latest run that an earlier lab has started for the same job, as before *Restart and run all*."""
    for start in connection.run(_starts_by_earlier_labs(connection)):
        is_same_kind = (start.dry_run is not None) == is_dry_run  # a real run after a dry one repeats nothing
        if is_same_kind and start.goal == goal and inputs_digest(start.inputs) == inputs_digest(inputs):
            # A script that repeats a finished job is a recurring one, such as a nightly report.
            if current_shell() is None and connection.run(_has_succeeded(connection.store, start.run)):
                return
            text = f"{start.run} has the same goal and inputs, and this new run will do and pay for that work again"
            call = f"lab.live({start.run!r}, goal=…)" if current_shell() else f"lab.attach({start.run!r})"
            fix = f"To go on with {start.run}, call {call} instead"
            warnings.warn(f"{text}. {fix}; to repeat it on purpose, pass a run_id=", stacklevel=3)
            return


async def _has_succeeded(store: Store, run: str) -> bool:
    summary = await store.get(store_schema.summary(run))
    return summary is not None and json.loads(summary.data)["status"] == RunStatus.SUCCEEDED


async def _starts_by_earlier_labs(connection: Connection) -> list[RunStarted]:
    """The first events of the latest runs that this lab has not started, the newest first."""
    runs = (await run_ids(connection.store))[-MAX_EARLIER_GOALS:]
    starts = []
    for run in reversed(runs):
        with suppress(SchemaError, OSError):  # an old run that is damaged must not fail the new one
            if run not in connection.started_runs and (row := await connection.journal.row(run, 1)):
                starts.append(loads(row.data))
    return [start for start in starts if isinstance(start, RunStarted)]


def check_for_repeats(connection: Connection, dag: Dag, inputs: Mapping[str, ValueRef]) -> tuple[FailedRunAction, ...]:
    """Return the actions of the runs that have failed on these inputs, since the last one that has not.

    If there are none, warn if that last one has acted."""
    holder = connection.run(connection.store.holder(store_schema.LEADER))
    failed_states = []
    for run, summary in connection.run(_runs_that_acted(connection.store, inputs)):
        if _is_given_up(summary, holder):
            with suppress(SchemaError, OSError):  # an old run that is damaged must not fail the new one
                state, _ = connection.run(connection.journal.state(run))
                failed_states.append(state)
        elif nodes := [name for name in summary["acted"]["nodes"] if name in dag]:
            # An unchanged program that fetches its own cases is a recurring job, which most likely has new ones.
            is_recurring = not inputs and not in_kernel() and summary["acted"]["graph"] == dag.digest.hex()
            if not (failed_states or is_recurring):
                text = f"{listed(nodes, most=5)} already acted in {run}, and will act again, even on the same items"
                warnings.warn_explicit(f"{text}. {USE_A_DRY_RUN}", UserWarning, "a new run", 0)
            break
        if len(failed_states) == MAX_FAILED_RUNS:
            break
    return actions_of_failed_runs(failed_states[::-1])


async def _runs_that_acted(store: Store, inputs: Mapping[str, ValueRef]) -> list[tuple[str, dict[str, Any]]]:
    """The recent runs that have acted on these inputs, with their summaries, the newest first."""
    runs = (await run_ids(store))[-MAX_EARLIER_RUNS:][::-1]
    values = await values_of(store, [store_schema.summary(run) for run in runs])
    summaries = {run: json.loads(value.data) for run, value in zip(runs, values, strict=True) if value}
    digest = inputs_digest(inputs)
    return [(run, summary) for run, summary in summaries.items() if summary.get("acted", {}).get("inputs") == digest]


def _is_given_up(summary: Mapping[str, Any], holder: str | None) -> bool:
    """Whether a run has failed, was cancelled, or has lost its program half way. A queue is never over."""
    if "cases" in summary or summary["status"] == RunStatus.SUCCEEDED:
        return False
    return summary["status"] not in GOING_ON or not is_led_by(holder, summary)
