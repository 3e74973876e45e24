"""Warns before an ordinary run starts work in which an earlier run has acted, or for which one has planned."""

from __future__ import annotations

import json
import warnings
from collections.abc import Mapping
from contextlib import suppress

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.serial import loads
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine.events import RunStarted
from hexdag_lab.core.machine.explain.dry_runs import USE_A_DRY_RUN, inputs_digest
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.ports import Store
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.runtime.journal.journal import values_of

from .connection.connection import Connection
from .kernel import current_shell, in_kernel
from .run_index import MAX_EARLIER_RUNS, run_ids

MAX_EARLIER_GOALS = 20  #: runs whose goals are compared with that of a new one


def warn_of_same_goal(connection: Connection, goal: str, inputs: Mapping[str, ValueRef], *, is_dry_run: bool) -> None:
    """Name the latest run that an earlier lab has started for the same job, as before *Restart and run all*."""
    for start in connection.run(_starts_by_earlier_labs(connection)):
        is_same_kind = (start.dry_run is not None) == is_dry_run  # a real run after a dry one repeats nothing
        if is_same_kind and start.goal == goal and inputs_digest(start.inputs) == inputs_digest(inputs):
            text = f"{start.run} has the same goal and inputs, and this new run will do and pay for that work again"
            call = f"lab.live({start.run!r}, goal=…)" if current_shell() else f"lab.attach({start.run!r})"
            fix = f"To go on with {start.run}, call {call} instead"
            warnings.warn(f"{text}. {fix}; to repeat it on purpose, pass a run_id=", stacklevel=3)
            return


async def _starts_by_earlier_labs(connection: Connection) -> list[RunStarted]:
    """The first events of the latest runs that this lab has not started, the newest first."""
    runs = (await run_ids(connection.store))[-MAX_EARLIER_GOALS:]
    starts = []
    for run in reversed(runs):
        with suppress(SchemaError, OSError):  # an old run that is damaged must not fail the new one
            if run not in connection.started_runs and (row := await connection.journal.row(run, 1)):
                starts.append(loads(row.data))
    return [start for start in starts if isinstance(start, RunStarted)]


def warn_of_repeats(connection: Connection, dag: Dag, inputs: Mapping[str, ValueRef]) -> None:
    """It goes by nodes and inputs, because a model rewords each action."""
    if text := connection.run(_repeated_work(connection.store, dag, inputs, is_interactive=in_kernel())):
        warnings.warn_explicit(f"{text}. {USE_A_DRY_RUN}", UserWarning, "a new run", 0)


async def _repeated_work(store: Store, dag: Dag, inputs: Mapping[str, ValueRef], *, is_interactive: bool) -> str:
    """A warning if nodes of `dag` have acted on the same inputs in a recent run, or else ""."""
    runs = (await run_ids(store))[-MAX_EARLIER_RUNS:][::-1]
    summaries = await values_of(store, [store_schema.summary(run) for run in runs])
    for run, summary in zip(runs, summaries, strict=True):
        acted = summary and json.loads(summary.data).get("acted")
        if not acted or acted["inputs"] != inputs_digest(inputs):
            continue
        nodes = [name for name in acted["nodes"] if name in dag]
        if not nodes:
            continue
        # An unchanged program that fetches its own cases is a recurring job, which most likely has new ones.
        if not inputs and not is_interactive and acted["graph"] == dag.digest.hex():
            return ""
        return f"{listed(nodes, most=5)} already acted in {run}, and will act again, even on the same items"
    return ""
