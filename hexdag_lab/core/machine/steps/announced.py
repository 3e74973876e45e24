"""`AnnouncedStep`: what the decisions about tool calls and about questions have in common."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Any

from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.proposals.apply_proposal import MOVED, end
from hexdag_lab.core.machine.questions.questions import open_question
from hexdag_lab.core.machine.queues.table import version_at
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.runs.injected_fields import changing_warning
from hexdag_lab.core.runs.question import Ask
from hexdag_lab.core.runs.steps import StepGrant, StepIntent

from .passes import ScopePass
from .record import StepEntry, StepState

PARK = StepGrant("park")
AGAIN = StepGrant("again")
REPLACED = StepGrant("stop", why="its attempt was replaced")
ONLY_REPLAY = StepGrant("refuse", why="its node has finished, and the pool only computes that result again")


class AnnouncedStep(ABC):
    """A step that a running attempt has announced."""

    def __init__(self, step: Step, node: str, intent: StepIntent, worker: str = "") -> None:
        self.step, self.node, self.intent, self.worker = step, node, intent, worker
        self.current = ScopePass.at(step.state, node, intent.place, step.at)
        self.why_dropped = "its code has taken other steps since"  #: the requests of earlier passes

    @abstractmethod
    def decide(self) -> StepGrant:
        """Journal what the step does, and return its grant."""

    @property
    def may_only_replay(self) -> bool:
        """Whether the node has its result, and the pool only computes that again."""
        return not self.intent.place.stage and not self.step.state.nodes[self.node].submitted

    def record(self, state: StepState, **fields: Any) -> StepGrant:
        """Journal what the step does, and return the grant for that."""
        intent = replace(
            self.intent,
            gone_items=(),
            renames=(),
            is_quiet=False,
            editable="",
            has_edited=False,
            unfit_correction="",
            turn="",
        )
        version = version_at(self.step.state, intent.place)
        replaced = self.current.request(intent.key)
        self.step.emit(
            ev.StepReached, node=self.node, version=version, step=intent, state=state, worker=self.worker, **fields
        )
        if replaced is not None and replaced.request in self.step.state.open:
            withdraw_unawaited(self.step, [replaced.request])
        return grant_for(self.step.state, self.step.state.steps.entries[intent.id])

    def wait_for(self, request: str) -> StepGrant:
        """Let the step wait for a request that is open already."""
        if self.step.state.steps.waits.get(self.intent.id) == request:
            return PARK
        return self.record("waiting", request=request)

    def hold_back(self, *, is_in_doubt: bool, keeps: str = "") -> StepGrant | None:
        """Call this before people are asked. Return a grant if they are not to be asked yet.

        Tasks of a scope repeat their steps in any order. So a step that is missing now may come in a moment.
        `keeps` is the open request that this step will wait for."""
        if self.may_only_replay:
            return ONLY_REPLAY
        unclaimed = self.current.unclaimed() + self.current.unclaimed_inside(self.intent.key)
        unclaimed = [entry for entry in unclaimed if entry.request != keeps]
        if (is_in_doubt or unclaimed) and not self.intent.is_quiet:
            return AGAIN
        drop(self.step, self.node, unclaimed, self.why_dropped)
        return None

    def open_question(self, ask: Ask) -> str:
        """Open a question under an id that no other has had, and return that id."""
        id_ = f"{self.step.state.run}/{self.node}.q{self.step.state.seq + 1}"
        open_question(self.step, self.node, id_, ask)
        return id_


def grant_for(state: RunState, entry: StepEntry) -> StepGrant:
    """Return the grant for a step that is in the journal."""
    if entry.state == "waiting":
        return PARK
    if entry.state == "running":
        intent = entry.intent
        why = changing_warning(intent.name, intent.changing_fields) if intent.changing_fields else ""
        repeated = state.steps.entries[entry.repeats].outcome if entry.repeats else None
        grant = StepGrant("run", repeated, call=entry.call, why=why, correction=intent.correction)
        is_approved = intent.needs_vote or entry.request in state.proposals
        return grant._replace(is_approved=is_approved, changed_fields=intent.changed_fields)
    if entry.state in ("dropped", "unknown"):
        return StepGrant("refuse", why="the lab has given this step up")
    if entry.intent.kind == "question":
        return StepGrant("replay", question=state.questions[entry.request])
    arrival = state.steps.arrival(entry.node, entry.intent.place, entry.key)
    return StepGrant("replay", entry.outcome, correction=entry.intent.correction, arrival=arrival)


def is_decided(state: RunState, request: str) -> bool:
    if request in state.questions:
        return bool(state.questions[request].by)
    return state.proposals[request].terminal


def withdraw_unawaited(step: Step, ids: Iterable[str]) -> None:
    """Withdraw those of some open votes on calls for which no step waits."""
    for id_ in ids:
        if id_ not in step.state.steps.awaited:
            end(step, ev.ProposalWithdrawn, id_, "a newer step has replaced its call", MOVED)


def drop(step: Step, node: str, entries: Sequence[StepEntry], why: str, *, is_skipped: bool = False) -> None:
    """Give up some steps of a node. Their questions are closed by that, and their proposals are withdrawn."""
    if not entries:
        return
    ids = tuple(entry.id for entry in entries)
    step.emit(ev.StepsDropped, node=node, version=step.state.version, steps=ids, why=why, is_skipped=is_skipped)
    for entry in entries:
        if entry.request in step.state.open:
            end(step, ev.ProposalWithdrawn, entry.request, why, MOVED)
