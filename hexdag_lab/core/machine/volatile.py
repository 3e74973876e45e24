"""Answers that rest on something whose changes cannot be watched, such as the clock or a database's server.

Like a spreadsheet's `NOW()`, such a *volatile* answer is never known to be up to date, so its cell always runs it.
"""

from __future__ import annotations

from collections.abc import Mapping

from hexdag_lab.core.dag.code.proposed_text.clock import reads_clock
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.runs.computation import Computation, rows_digest
from hexdag_lab.core.runs.inputs import servers_of, taken
from hexdag_lab.core.runs.run import SETTLED, NodeState
from hexdag_lab.core.runs.value import ValueRef

from .state import RunState, Version


def is_volatile(dag: Dag, name: str, inputs: Mapping[str, ValueRef]) -> bool:
    """Whether a node's answer may give another result for the same inputs and files."""
    answer = dag.nodes[name].answer
    if answer is None or not answer.source:
        return False
    return reads_clock(answer.source) or bool(servers_of(dag, name, inputs))


def is_being_renewed(state: RunState, name: str) -> bool:
    """Whether a volatile answer runs again, so that it is not known yet if the results below it still fit."""
    record = state.nodes.get(name)
    is_running_again = record is not None and record.had_result and record.state not in SETTLED
    return is_running_again and is_volatile(state.dag, name, state.inputs)


def has_same_result(state: RunState, version: Version, name: str) -> bool:
    """Whether a volatile answer has the result of an earlier version, perhaps with its rows in another order."""
    entry = state.dag.entries.get(name)
    now = state.nodes.get(name)
    then = version.nodes.get(name)
    if entry is None or not (now and now.result and then and then.result):
        return False
    if not is_volatile(state.dag, name, state.inputs):
        return False
    if now.result.sha256 and now.result.sha256 == then.result.sha256:
        return True
    rows = rows_digest(now.result, now.files)
    if not rows or rows != rows_digest(then.result, then.files) or then.stale:
        return False
    # With other code or data, the order may be just what has changed, as in a ranking.
    earlier = version.dag.entries[name]
    return (
        (earlier.spec.digest, earlier.wires) == (entry.spec.digest, entry.wires)
        and all(version.inputs.get(key) == state.inputs.get(key) for key in taken(entry, state.inputs))
        and all(version.nodes[wire.up].result == state.nodes[wire.up].result for wire in entry.wires)
    )


def has_failed_on_earlier_result(state: RunState, name: str) -> bool:
    """Whether a volatile answer directly above a node has given another result since that node has failed."""
    record = state.nodes.get(name)
    if record is None or record.state is not NodeState.FAILED:
        return False
    for version in state.versions[:-1]:
        then = version.nodes.get(name)
        if then is not None and (then.state, then.fence) == (record.state, record.fence):
            volatile = (up for up in state.dag.dependencies(name) if is_volatile(state.dag, up, state.inputs))
            return any(state.nodes[up].result and not has_same_result(state, version, up) for up in volatile)
    return False


def asked_at(state: RunState, name: str) -> float:
    """Return the time of the version that has given a node its present task. A replay of that task gets the same."""
    digest = state.dag.nodes[name].digest
    first = state.versions[-1]
    for version in reversed(state.versions[:-1]):
        spec = version.dag.nodes.get(name)
        if spec is None or spec.digest != digest or version.nodes[name].state in SETTLED:
            break
        first = version
    return first.at


def moment_of_try(computation: Computation, code: str) -> list[float]:
    """Return what else identifies a try that may read files, a server or the clock. No later task may replay it."""
    may_read_files = computation.sandbox is None or bool(computation.sandbox.read)
    return [computation.asked_at] if may_read_files or computation.has_server or reads_clock(code) else []
