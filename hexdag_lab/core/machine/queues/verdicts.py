"""Decides the verdicts on a queue's changes. The rule is in `core.evidence.change_outcome`."""

from __future__ import annotations

from dataclasses import replace

from hexdag_lab.core.evidence.change_outcome import MIN_EARLIER, ChangeOutcome
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step

from .change_watch import ChangeWatch
from .state import QueueState
from .table import queue_of
from .watches import is_worse_version


def record_verdicts(step: Step, before: QueueState) -> None:
    """Journals each verdict in the commit of the event that decides it, so a restart can neither lose nor repeat it."""
    queue = queue_of(step.state)
    if step.state.resting or (queue.watches is before.watches and queue.tests is before.tests):
        return
    for watch in queue.watches:
        if (outcome := due_outcome(step.state, watch, step.at)) is not None:
            kind = ev.ChangeWentWrong if outcome.verdict == "worse" else ev.OutcomeRecorded
            step.emit(kind, proposal=outcome.proposal, version=outcome.version, outcome=outcome)


def due_outcome(state: RunState, watch: ChangeWatch, at: float) -> ChangeOutcome | None:
    """Return the verdict that a change is to get now; None if it has one, or it is too early."""
    if watch.outcome.verdict != "watching":
        return None
    queue = queue_of(state)
    version = watch.outcome.version
    verdict = watch.verdict(queue.tests, is_replaced=version < state.version)
    if verdict == "watching":
        return None
    outcome = replace(watch.count_cases(queue.tests), verdict=verdict, at=at)
    if verdict == "held":
        return replace(outcome, teaches_trust=watch.counts_overruled and not _has_bad_rating(queue, version))
    if verdict == "unclear":
        return outcome
    if watch.earlier_cases < MIN_EARLIER or is_worse_version(queue, version - 1):
        return replace(outcome, also_suspect=version - 1)
    return replace(outcome, teaches_trust=True)


def _has_bad_rating(queue: QueueState, version: int) -> bool:
    bad = (queue.case(key) for key, rating in queue.ratings.items() if rating.value == "bad")
    return any(case is not None and case.facts.version == version for case in bad)
