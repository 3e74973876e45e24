"""`CallOrder`: keeps the calls in one answer of a model in order, although its framework starts them side by side.

    save("draft.txt", …)     runs
    count_words("draft.txt") waits for save, as it needs no vote
    publish("draft.txt")     opens its request at once. After a yes, it waits only for save

The worker knows what comes before what. Only the lab knows whether a call has run in an earlier attempt, so the lab
decides what is skipped: see `core.machine.steps.skipped_calls`.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterator
from concurrent.futures import Future, InvalidStateError
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from functools import partial
from typing import Any

from hexdag_lab.core.runs.steps import CallReadiness, StepIntent, StepOutcome, Wake
from hexdag_lab.support.step_handles import AnyStepHandle, Decision, StepHandle

from .scope import StepScope

WaitFor = Callable[[Future[None]], Awaitable[None]]
"""Waits in the way that suits a sync or an async tool."""

#: The fields of an intent that depend on the tool's signature or code, and by which the lab recognises a call.
_NAMING_FIELDS = (
    *("key", "identity", "number", "digest", "arguments", "code", "fixed_code", "settings", "params", "shared_inputs"),
    *("subject", "steady_subject", "injected", "injected_ids"),
)

_current: ContextVar[CallTurn | None] = ContextVar("hexdag_lab_turn", default=None)


class CallNotRun(Exception):
    """The lab has not let a call begin. The message tells the model why."""


class CallOrder:
    """The calls of one answer in the pass `scope`, which has made this many `looks` at its notes."""

    def __init__(self, scope: StepScope, looks: int) -> None:
        self.scope, self.looks = scope, looks
        self.turns: list[CallTurn] = []
        self.is_halted = False

    def add(self) -> CallTurn:
        turn = CallTurn(self, tuple(self.turns))
        self.turns.append(turn)
        return turn

    def add_invalid_action(self) -> None:
        """An action whose arguments have never reached its tool counts as one that has raised."""
        turn = self.add()
        turn.is_action, turn.outcome = True, StepOutcome("raised")
        turn.end()

    def halt(self) -> None:
        """Let no further call begin, not even one that waits for its vote."""
        self.is_halted = True
        announced = tuple(turn.handle.id for turn in self.turns if turn.handle is not None)
        if self.scope.calls is not None:
            self.scope.calls.attempt.put(Wake(announced))

    def close(self) -> None:
        """Leave the keys of the skipped calls to later answers. Any sooner, a call of this one could take them."""
        for turn in self.turns:
            if turn.is_skipped and turn.handle is not None:
                turn.handle.tracker.free_count(turn.handle.intent.identity, turn.handle.intent.number)
        self.turns = []


class CallTurn:
    """The place of one call among the `earlier` ones of its answer."""

    def __init__(self, order: CallOrder, earlier: tuple[CallTurn, ...]) -> None:
        self.order, self._earlier = order, earlier
        self.is_action: bool | None = None  # unknown until the tool is called, since `read_only=` may be a function
        self.handle: StepHandle | None = None
        self.outcome: StepOutcome | None = None
        self.settled_as: StepIntent | None = None  # its step under an earlier version of the agent
        self.is_replay = self.is_skipped = False
        self.ended = Future[None]()
        self._begun = Future[None]()
        self._waits_for: CallTurn | None = None
        self._placeholder: AnyStepHandle | None = None

    @property
    def has_result(self) -> bool:
        return self.outcome is not None and self.outcome.state == "done"

    @contextmanager
    def taken(self) -> Iterator[None]:
        """Call the tool in this block."""
        calls = self.order.scope.calls
        if calls is not None:
            # Without a step under way, the node would count as waiting before all its requests are open.
            self._placeholder = AnyStepHandle(calls)
        token = _current.set(self)
        try:
            yield
        finally:
            _current.reset(token)
            self.end()

    def end(self) -> None:
        self._remove_placeholder()
        for future in (self._begun, self.ended):
            _set(future)

    # -- for `Invocation`

    async def wait_to_begin(self, wait: WaitFor) -> None:
        """Equal calls are numbered as they begin, and each must get the same number in a replay."""
        for turn in self._earlier:
            await self._wait_for(turn._begun, wait)

    def begin(self, *, is_action: bool) -> None:
        self.is_action = is_action
        _set(self._begun)

    async def wait_for_actions(self, wait: WaitFor) -> bool:
        """Wait until the actions before it have ended, which may take as long as their votes. Return if it has any."""
        actions = [turn for turn in self._earlier if turn.is_action]
        for turn in actions:
            if not turn.ended.done():
                self._waits_for = turn
                self._remove_placeholder()
                await self._wait_for(turn.ended, wait)
        self._waits_for = None
        return bool(actions)

    def announce(self, *, needs_vote: bool, **fields: Any) -> StepHandle:
        """Like `StepScope.announce`, with what the lab needs to know of its turn."""
        if self.settled_as is not None:
            fields |= {name: getattr(self.settled_as, name) for name in _NAMING_FIELDS}
        state = partial(self._state, needs_vote=needs_vote)
        self.handle = self.order.scope.announce(looks=self.order.looks, turn=state, needs_vote=needs_vote, **fields)
        if self.order.is_halted:  # `halt` may have missed this handle
            self.order.halt()
        self._remove_placeholder()
        return self.handle

    def _state(self, *, needs_vote: bool) -> CallReadiness:
        """Say what the earlier calls mean for this one now. It is called on the reporting thread."""
        if not needs_vote and self.is_action and any(turn._has_failed for turn in self._earlier):
            return "after_failure"
        if self.order.is_halted:
            return "halted"
        if needs_vote and any(turn._is_busy for turn in self._earlier):
            return "early"
        return ""

    @property
    def _has_failed(self) -> bool:
        return bool(self.is_action) and self.outcome is not None and not self.has_result

    @property
    def _is_busy(self) -> bool:
        """Whether it is an action that is running or free to run."""
        if not self.is_action or self.ended.done():
            return False
        if (awaited := self._waits_for) is not None:
            return awaited.ended.done()
        return self.handle is None or self.handle.wait_kind() != "people"

    async def _wait_for(self, future: Future[None], wait: WaitFor) -> None:
        if future.done():
            return
        calls = self.order.scope.calls
        if calls is None:  # a sandbox
            await wait(future)
            return
        # A sync tool lends its thread while it waits in place, or waiting calls would use up the threads of all tasks.
        decision = Decision[None](calls.attempt.link.wait_in_place)
        decision.delay()
        future.add_done_callback(lambda _: decision.set_result(None))
        await wait(decision)

    def _remove_placeholder(self) -> None:
        placeholder, self._placeholder = self._placeholder, None
        calls = self.order.scope.calls
        if placeholder is not None and calls is not None:
            placeholder.close()
            if len(self.order.turns) > 1:
                calls.attempt.look_at_waits()


def _set(future: Future[None]) -> None:
    with suppress(InvalidStateError):  # a cancelled caller ends its turn while the thread of its tool goes on
        future.set_result(None)


def turn_in(scope: StepScope) -> CallTurn | None:
    """Return the turn of the call that this pass is making; None for other code, and for a call inside that tool."""
    turn = _current.get()
    return turn if turn is not None and turn.order.scope is scope else None
