"""Warns before an ordinary run starts work in which an earlier run has acted."""

from __future__ import annotations

import json
import warnings
from collections.abc import Mapping

from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine.explain.dry_runs import USE_A_DRY_RUN, inputs_digest
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.ports import Store
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.runtime.journal.journal import values_of

from .connection.connection import Connection
from .kernel import in_kernel
from .run_index import MAX_EARLIER_RUNS, run_ids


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
