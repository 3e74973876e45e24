"""Decides a call of `ctx.receive`: it gets what it has got before, the next message or a silence, or it listens.

The row of a case has one list for all its stages, `receives`. Each pass reads that list from the first entry that no
finished stage has read, so a restart or a retry gets the same messages in the same order, also with other code.
"""

from __future__ import annotations

from dataclasses import replace
from math import ceil

from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.queues.groups import has_passed, waiting_messages
from hexdag_lab.core.machine.queues.table import queue_of
from hexdag_lab.core.runs.cases import NO_GROUPS, CaseRecord
from hexdag_lab.core.runs.steps import StepGrant

from .announced import PARK, AnnouncedStep
from .tool_calls import outcome_with


class AnnouncedReceive(AnnouncedStep):
    """A call of `ctx.receive` in a queue."""

    def decide(self) -> StepGrant:
        """Answers `ctx.receive` with its recorded result, the next message or a timeout, or makes it wait."""
        state = self.step.state
        if state.queue is None or not state.queue.terms.group or not self.intent.place.stage:
            return StepGrant("refuse", why=NO_GROUPS)
        case = state.queue.cases[self.intent.place.item]
        position = case.receives_read + self.intent.number
        known = case.receive_at(position)
        if known.step:
            self.intent = replace(self.intent, key=state.steps.entries[known.step].key, message=known.message)
            return self.record("done", replays=known.step)
        if (message := next(waiting_messages(state.queue, case), None)) is not None:
            return self._take(case, position, message)
        seconds = self.intent.seconds
        if seconds is None and not case.group:
            problem = f"case {case.key!r} is in no group, so no message can come"
            return StepGrant("refuse", why=f"{problem}; give it a {state.queue.terms.group!r}, or give receive seconds")
        due = None if seconds is None else ceil(((known.called_at or self.step.at) + seconds) * 1000)
        if seconds == 0 or has_passed(state, due, self.step.at):
            return self._take(case, position, message=None)
        if all(listener.step != self.intent.id for listener in case.listeners):
            self.step.emit(ev.CaseListens, key=case.key, position=position, step=self.intent.id, due=due)
        return PARK

    def _take(self, case: CaseRecord, position: int, message: CaseRecord | None) -> StepGrant:
        """Give the step a message, or with None a silence."""
        key = "" if message is None else message.key
        self.step.emit(ev.CaseReceived, key=case.key, position=position, step=self.intent.id, message=key)
        self.intent = replace(self.intent, key=f"receive {self.intent.id}", message=key)
        outcome = outcome_with(None)
        if message is not None:
            outcome = replace(outcome, value=message.value)
        waited = self.step.at - queue_of(self.step.state).cases[case.key].receives[position].called_at
        return self.record("done", outcome=replace(outcome, seconds=round(waited, 3)))
