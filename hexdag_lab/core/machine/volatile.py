"""Answers that rest on something whose changes cannot be watched, such as the clock.

Like a spreadsheet's `NOW()`, such a *volatile* answer is never known to be up to date, so its cell always runs it.
"""

from __future__ import annotations

from hexdag_lab.core.dag.code.proposed_text.clock import reads_clock
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.runs.computation import Computation
from hexdag_lab.core.runs.run import SETTLED

from .state import RunState


def is_volatile(spec: NodeSpec) -> bool:
    """Whether a node's answer may give another result for the same inputs and files."""
    return spec.answer is not None and reads_clock(spec.answer.source)


def is_being_renewed(state: RunState, name: str) -> bool:
    """Whether a volatile answer runs again, so that it is not known yet if the results below it still fit."""
    record = state.nodes.get(name)
    is_running_again = record is not None and record.had_result and record.state not in SETTLED
    return is_running_again and is_volatile(state.dag.nodes[name])


def asked_at(state: RunState, name: str) -> float:
    """Return the time of the version that has given a node its present task. A replay of that task gets the same."""
    digest, first = state.dag.nodes[name].digest, state.versions[-1]
    for version in reversed(state.versions[:-1]):
        spec = version.dag.nodes.get(name)
        if spec is None or spec.digest != digest or version.nodes[name].state in SETTLED:
            break
        first = version
    return first.at


def moment_of_try(computation: Computation, code: str) -> list[float]:
    """Return what else identifies a try that may read files or the clock, so that a later task does not replay it."""
    may_read_files = computation.sandbox is None or bool(computation.sandbox.read)
    return [computation.asked_at] if may_read_files or reads_clock(code) else []
