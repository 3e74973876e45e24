"""A class for each kind of attempt: who decides its reports, and when it has ended."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Mapping

from hexdag_lab.core.runs.attempt_kind import AttemptKind
from hexdag_lab.core.runs.model_calls import CallSource
from hexdag_lab.core.runs.run import NodeState

from . import messages as ms
from .case_tests import reports as job_reports
from .execution import shards
from .queues import reports as case_reports
from .queues import walkers
from .queues.table import queue_of
from .state import RunState
from .step import Step
from .trials import trial_steps, trials


class AttemptRules(ABC):
    """The rules for the attempts of one `AttemptKind`."""

    @abstractmethod
    def route(self, step: Step, message: ms.Message) -> ms.Message | None:
        """Decide what a message means for its attempt. Return what it means for the run, if anything."""

    @abstractmethod
    def has_ended(self, state: RunState, source: CallSource) -> bool:
        """Whether the attempt that has made a model call can no longer report it."""


class _Node(AttemptRules):
    def route(self, step: Step, message: ms.Message) -> ms.Message | None:
        return shards.route(step, message)

    def has_ended(self, state: RunState, source: CallSource) -> bool:
        rec = state.nodes.get(source.node)
        if rec is None or not rec.submitted:
            return True
        if rec.spread is not None and not rec.runs_on(source.worker):
            return True
        return (rec.fence, rec.started) != (source.fence, source.start)


class _Walker(AttemptRules):
    def route(self, step: Step, message: ms.Message) -> ms.Message | None:
        if step.state.queue is None or isinstance(message, ms.COMMANDS):  # a user can give any name for a node
            return message
        if isinstance(message, ms.CallsReported):
            case_reports.on_report(step, message)
        else:
            walkers.on_message(step, message)
        return None

    def has_ended(self, state: RunState, source: CallSource) -> bool:
        return str(source.fence) not in queue_of(state).walkers


class _Trial(AttemptRules):
    def route(self, step: Step, message: ms.Message) -> None:
        if isinstance(message, ms.CallsReported):
            trial_steps.on_report(step, message)
        else:
            trials.report(step, message)

    def has_ended(self, state: RunState, source: CallSource) -> bool:
        tried = (each for trial in state.trials.values() for each in trial.nodes.values())
        return not any(each.fence == source.fence and each.state is NodeState.RUNNING for each in tried)


class _TestJob(AttemptRules):
    def route(self, step: Step, message: ms.Message) -> None:
        job_reports.on_message(step, message, getattr(message, "fence", 0))

    def has_ended(self, state: RunState, source: CallSource) -> bool:
        return state.case_tests.with_job(source.fence) is None


RULES: Mapping[AttemptKind, AttemptRules] = {
    AttemptKind.NODE: _Node(),
    AttemptKind.WALKER: _Walker(),
    AttemptKind.TRIAL: _Trial(),
    AttemptKind.TEST_NODE: _TestJob(),
    AttemptKind.TEST_WALKER: _TestJob(),
}


def rules_for(message: ms.Message) -> AttemptRules:
    """Return the rules of the attempt that a message is about. Those of a node pass all other messages on."""
    kind = AttemptKind.of(getattr(message, "node", ""), getattr(message, "fence", 0))
    return RULES[kind]
