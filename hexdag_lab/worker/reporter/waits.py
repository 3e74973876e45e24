"""`AttemptWaits`: the part of an attempt's reports that is about tools and questions, and the steps that wait in place.

It works on the reporting thread of `AttemptCalls`. A parked step costs nothing until the lab wakes it.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from concurrent.futures import Future
from dataclasses import replace
from functools import partial
from typing import NamedTuple, Protocol

from hexdag_lab.core.runs.steps import NO_STEPS, StepEnd, StepGrant, StepOutcome, StepPlace, StepReport, Wake
from hexdag_lab.support.step_handles import AnyStepHandle, StepHandle, StepTracker, WaitReason

from .replay_order import ReplayOrder

REMIND_INTERVAL = 5.0  #: seconds between two questions whether a `Wake` was lost
QUIET_SECONDS = 0.3  #: without a new step, after which the tasks of a scope are taken to have repeated all they will
MAX_HOLD = 10.0  #: seconds after which a scope counts as quiet although it is not


class ToolEnded(NamedTuple):
    """A tool has run. `recorded` gets why the lab has not journaled that; empty if it has."""

    handle: StepHandle
    outcome: StepOutcome
    recorded: Future[str]


class Abandoned(NamedTuple):
    """The caller of a step has gone, and nothing has run."""

    handle: StepHandle


StepNews = StepHandle | ToolEnded | Abandoned | StepPlace | Wake
"""A place is that of a pass that has ended."""


class MapWaits(Protocol):
    """What a map knows of the waits of its items."""

    def is_idle(self) -> bool:
        """Whether all items that run wait, and no other can start."""

    def note_resumed(self) -> None:
        """Called when the run has resumed."""


class AttemptWaits:
    """The waits of one attempt. `node` is the pass of its node.

    Attributes:
        of_map: None unless the attempt runs the items of a map.
        idle: The items whose steps all wait, and for what.
        on_idle: Called when `is_idle` changes, which is whether all work of the attempt waits.
        why_stopped: Any thread may set it. No step starts afterwards, and the requests stay open.
    """

    def __init__(self, node: StepTracker) -> None:
        self._node = node
        self.order = ReplayOrder()
        self.of_map: MapWaits | None = None
        self.on_idle: Callable[[bool], None] = lambda is_idle: None
        self.why_stopped = ""
        self.is_idle = self._is_known_as_idle = False
        self.parked: dict[str, AnyStepHandle] = {}
        self._woken: dict[str, StepHandle] = {}  # they wait for room in their map
        self._held: dict[str, StepHandle] = {}  # they are announced again
        self._announced: list[StepHandle] = []
        self.idle: dict[StepTracker, WaitReason] = {}
        self._moved_at: dict[StepTracker, float] = {}  # of the passes that have a held step
        self._reminded_at = time.monotonic()
        self._is_reminding = False

    @property
    def is_urgent(self) -> bool:
        """Whether there is something to look at soon, even without news."""
        return bool(self._held or self._woken)

    @property
    def has_news(self) -> bool:
        return self.is_idle != self._is_known_as_idle

    def park(self, handle: AnyStepHandle, kind: WaitReason) -> None:
        handle.set_wait(kind)
        self.parked[handle.id] = handle

    def unpark(self, handle: AnyStepHandle) -> None:
        handle.set_wait("")
        for handles in (self.parked, self._woken, self._held):
            handles.pop(handle.id, None)

    def hear(self, news: Sequence[object]) -> list[AnyStepHandle]:
        """Call this first for each report. Return the calls that are to ask for their money again."""
        now = time.monotonic()
        wakes = [each for each in news if isinstance(each, Wake)]
        for wake in wakes:
            self._is_known_as_idle = False
            woken = map(self.parked.get, wake.steps)
            self._woken |= {handle.id: handle for handle in woken if isinstance(handle, StepHandle)}
        for each in news if self._moved_at else ():
            if isinstance(each, AnyStepHandle) and each.tracker in self._moved_at:
                self._moved_at[each.tracker] = now
        has_resumed = any(wake.has_resumed for wake in wakes)
        if has_resumed and self.of_map is not None:
            self.of_map.note_resumed()
        self._is_reminding = now - self._reminded_at >= REMIND_INTERVAL
        if self._is_reminding:
            self._reminded_at = now
        if not (has_resumed or self._is_reminding or self.why_stopped):
            return []
        return [handle for handle in self.parked.values() if handle.waits_for == "money"]

    def report(self, news: Sequence[object]) -> StepReport:
        """Return what there is to say. `follow` or `fail` has to come next."""
        abandoned = [each.handle for each in news if isinstance(each, Abandoned)]
        dropped = tuple(handle.id for handle in abandoned if not (self.why_stopped and handle.has_request))
        for handle in abandoned:
            self._decide(handle, StepGrant("refuse", why="the node or item that has started it has ended"))
        new = [each for each in news if isinstance(each, StepHandle) and not each.decision.done()]
        self._announced = self._take_ready() + new
        if self.why_stopped:
            self._decide_all(StepGrant("stop", why=self.why_stopped))
        for handle in self._announced:
            if handle.turn is not None and (turn := handle.turn()) != handle.intent.turn:
                handle.intent = replace(handle.intent, turn=turn)
        self.look()
        waiting = (id_ for id_, handle in self.parked.items() if handle.waits_for == "people")
        report = StepReport(
            intents=tuple(handle.intent for handle in self._announced),
            ends=tuple(StepEnd(each.handle.id, each.outcome) for each in news if isinstance(each, ToolEnded)),
            dropped=dropped,
            waiting=tuple(waiting) if self._is_reminding else (),
            ended_passes=tuple(each for each in news if isinstance(each, StepPlace)),
        )
        return NO_STEPS if report == NO_STEPS else report

    @property
    def announced(self) -> Sequence[StepHandle]:
        """Those in the report that is under way."""
        return self._announced

    def with_idle(self, report: StepReport) -> StepReport:
        """Complete a report that is sent."""
        self._is_known_as_idle = self.is_idle
        return replace(report, is_idle=True) if self.is_idle else report

    def _take_ready(self) -> list[StepHandle]:
        ready = [handle for handle in self._held.values() if self.why_stopped or not _is_early(handle)]
        for handle in self._woken.values():
            listener = handle.tracker.root.listener
            if listener is None or listener.may_go_on():
                ready.append(handle)
        for handle in ready:
            self.unpark(handle)
        return ready

    def follow(self, grants: Sequence[StepGrant], news: Sequence[object]) -> None:
        """Acts on the lab's answers to the announced steps: parks each, holds it back, or decides it."""
        announced, self._announced = self._announced, []
        for handle, grant in zip(announced, grants, strict=True):
            if grant.kind == "park":
                if handle.intent.kind == "question" and not handle.has_request:
                    handle.tracker.root.questions.append(handle)
                handle.has_request = True
                handle.decision.delay()
                self.park(handle, "people")
            elif grant.kind == "again":
                self._hold(handle)
            elif grant.kind == "replay":
                handle.has_request = False
                self.order.deliver(handle, handle.intent.key, grant.arrival, partial(self._decide, handle, grant))
            else:
                handle.has_request &= grant.kind == "stop"
                self._decide(handle, grant)
        if not self._held:
            self._moved_at.clear()
        for each in news:
            if isinstance(each, ToolEnded):
                self.order.deliver_new(each.handle, each.handle.intent.key, partial(_release_tools, [each], ""))

    def _hold(self, handle: StepHandle) -> None:
        now = time.monotonic()
        handle.held_at = handle.held_at or now
        moved_at = max(handle.held_at, self._moved_at.setdefault(handle.tracker, now), handle.tracker.moved_at)
        if handle.tracker in self.order.held:  # that result may lead to the missing step
            moved_at = now
        if now - moved_at >= QUIET_SECONDS or now - handle.held_at >= MAX_HOLD:
            handle.intent = replace(handle.intent, is_quiet=True, arguments=handle.arguments)
        handle.decision.delay()
        self._held[handle.id] = handle

    def fail(self, why: str, news: Sequence[object]) -> None:
        """Refuses all announced steps, as the lab has not answered. Unlike a model call, no tool goes on alone."""
        handles = [*self._announced, *(each for each in news if isinstance(each, StepHandle))]
        self._announced = []
        for handle in handles:
            self._decide(handle, StepGrant("refuse", why=why))
        _release_tools(news, why)

    def _decide_all(self, grant: StepGrant) -> None:
        """Answers all undecided steps with `grant`, except read-only calls inside a running action."""
        handles = [*self._announced, *(each for each in self.parked.values() if isinstance(each, StepHandle))]
        self._announced = [each for each in handles if each.tracker.is_in_action and each.intent.kind == "read_only"]
        for handle in handles:
            if handle not in self._announced:
                self._decide(handle, grant)

    def _decide(self, handle: StepHandle, grant: StepGrant) -> None:
        self.unpark(handle)
        if not handle.decision.done():
            handle.decision.set_result(grant)

    def look(self) -> None:
        """Tell the items and the attempt whose waits have begun or ended."""
        if not (self.parked or self.idle):
            return
        roots = {handle.tracker.root for handle in self.parked.values()}
        moved = [root for root in roots.union(self.idle) if root.has_moved]  # a hundred others may wait for days
        before = self.idle
        idle = dict(self.idle)
        for root in moved:
            root.has_moved = False
            idle.pop(root, None)
            if root in roots and (kind := root.wait_kind()):
                idle[root] = kind
        self.idle = idle
        for root in moved:
            if before.get(root) != self.idle.get(root):
                root.note_wait(self.idle.get(root, ""))
        is_idle = self._node in self.idle if self.of_map is None else self.of_map.is_idle()
        if is_idle != self.is_idle and not self.why_stopped:
            self.is_idle = is_idle
            self.on_idle(is_idle)


def _is_early(handle: StepHandle) -> bool:
    """Whether an approved call waits for an earlier action, so that the lab would only hold it back again."""
    return handle.turn is not None and handle.turn() == "early"


def _release_tools(news: Sequence[object], why_not: str) -> None:
    for each in news:
        if isinstance(each, ToolEnded) and not each.recorded.done():
            each.recorded.set_result(why_not)
