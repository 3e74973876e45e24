"""Looks up how the changes of a queue have turned out. Nothing here reads the row of a case."""

from __future__ import annotations

from dataclasses import replace

from hexdag_lab.core.evidence.change_outcome import ChangeOutcome
from hexdag_lab.core.machine.state import RunState

from .state import QueueState
from .table import queue_of


def is_worse_version(queue: QueueState, version: int) -> bool:
    outcome = queue.outcomes.get(str(version))
    return outcome is not None and outcome.verdict == "worse"


def is_watched(queue: QueueState, version: int) -> bool:
    """Whether a version has a verdict, or will get one. Those that release 0.8 has made do not."""
    return str(version) in queue.outcomes or any(watch.outcome.version == version for watch in queue.watches)


def outcome_of(state: RunState, version: int | None) -> ChangeOutcome | None:
    """Return how the change that has made a version has turned out so far; None if nobody has watched it."""
    if state.queue is None:
        return None
    watch = next((watch for watch in state.queue.watches if watch.outcome.version == version), None)
    if watch is None:
        return state.queue.outcomes.get(str(version))
    outcome = watch.count_cases(state.queue.tests)
    if outcome.verdict == "watching" and state.finished:  # no further case will come
        return replace(outcome, verdict="unclear")
    return outcome


def worse_now(state: RunState) -> ChangeOutcome | None:
    """Return the outcome of the newest version, if that is "worse"."""
    if state.queue is None or not is_worse_version(state.queue, state.version):
        return None
    return outcome_of(state, state.version)


def revert_target(state: RunState, outcome: ChangeOutcome) -> int:
    """Return the last version before all the changes that a verdict names, which is not "worse" itself."""
    version = max(1, (outcome.also_suspect or outcome.version) - 1)
    while is_worse_version(queue_of(state), version):
        version -= 1
    return version


def cases_gone_wrong(state: RunState) -> tuple[str, ...]:
    """Return the keys of the cases that make the newest version "worse", if it is, the newest first."""
    outcome = worse_now(state)
    return () if outcome is None else outcome.wrong_cases[::-1]
