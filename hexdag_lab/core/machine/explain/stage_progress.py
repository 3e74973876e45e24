"""The progress of a queue's stage, for readers of nodes. A stage's own record says nothing about it."""

from __future__ import annotations

from typing import get_args

from hexdag_lab.core.machine.queues.table import queue_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.cases import CaseRecord, CaseState
from hexdag_lab.core.runs.run import NodeState


def case_counts(state: RunState, stage: str = "") -> dict[str, int]:
    """Count the cases in each state that has any, in one stage or in all."""
    queue = queue_of(state)
    return {name: count for name in get_args(CaseState) if (count := queue.count(name, stage))}


def describe_counts(state: RunState, stage: str = "") -> str:
    return ", ".join(f"{count:,} {name}" for name, count in case_counts(state, stage).items()) or "none yet"


def failed_cases(state: RunState, stage: str) -> list[CaseRecord]:
    """Return the cases that have failed in a stage, the newest first."""
    queue = queue_of(state)
    if not queue.count("failed", stage):
        return []
    failed = (case for case in queue.cases.values() if case.state == "failed" and case.stage == stage)
    return sorted(failed, key=lambda case: -case.number)


def stage_state(state: RunState, stage: str) -> NodeState:
    """A stage never settles, since further cases may come."""
    queue = queue_of(state)
    if queue.count("running", stage):
        return NodeState.RUNNING
    is_suspended = queue.count("asking", stage) or queue.count("listening", stage)
    return NodeState.SUSPENDED if is_suspended else NodeState.WAITING
