"""`AttemptPacer`: holds the calls of a map until the lab gives them a slot. It has a thread only while some wait.

A call comes here when it has its money and is no replay. However often it is sent, it stays one call.
"""

from __future__ import annotations

import logging
import threading
import time
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping
from concurrent.futures import Future
from contextlib import suppress
from dataclasses import replace
from functools import partial
from itertools import count
from queue import Empty, SimpleQueue
from typing import Literal, Protocol

from hexdag_lab.core.runs.model_calls import CallReport, Grants
from hexdag_lab.core.runs.pacing import PaceTarget, RateRefusal, SendSlots, SlotRequest
from hexdag_lab.model_calls.receipts import BYTES_IN_TOKEN, name_for_journal
from hexdag_lab.model_calls.recorder import OUT_OF_MONEY, MadeResponse, RetriesStopped, detached
from hexdag_lab.model_calls.request import ModelRequest
from hexdag_lab.model_calls.response import read_response
from hexdag_lab.support.step_handles import StepTracker

from . import limits as rate_limits
from .queue import MAX_SILENCE, QueuedCall, SendQueue

ACCEPTED_AFTER = 3.0  #: seconds without a refusal, after which the provider is taken to work on a call
IDLE_SECONDS = 1.0  #: after which the thread ends
_log = logging.getLogger(__name__)

SendOrder = Literal["send", "give up"] | MadeResponse
"""Ends a wait. After "give up" the caller gets the provider's last refusal."""


class PacedCall(QueuedCall):
    """One call of a map. Its caller uses the methods. `sent_at` is when it was last sent, on the monotonic clock."""

    def __init__(self, pacer: AttemptPacer, id_: str, request: ModelRequest, scope: StepTracker) -> None:
        super().__init__(size=0)
        self._pacer, self.request, self.scope = pacer, request, scope
        self.id = id_
        self.sent_at = 0.0
        self.order: Future[SendOrder] | None = None

    @property
    def target(self) -> PaceTarget:
        return self.request.host, name_for_journal(self.request.model, self.request)

    def wait_to_send(self) -> Future[SendOrder] | None:
        """Return None if its model is not paced."""
        if not self._pacer.targets or self.target not in self._pacer.targets or self.scope.root.skips_pace:
            return None
        self.size = _size_of(self.request)
        return self._pacer.hold(self, None)

    def note_sent(self) -> None:
        self.sent_at = time.monotonic()
        self.number = next(self._pacer.sent_counts[self.request.host, self.request.model])
        self._pacer.under_way.add(self)

    def wait_to_resend(self, status: int, headers: Mapping[str, str], content: bytes) -> Future[SendOrder] | None:
        """It has got a status in `BUSY`. Return None if the caller is to get that."""
        self._pacer.under_way.discard(self)
        if self.scope.root.skips_pace:
            return None
        self.size = _size_of(self.request)
        response = read_response(self.request.format, status, "", content)
        if (refusal := rate_limits.read_refusal(response, headers, self.size, time.time())) is None:
            return None
        return self._pacer.hold(self, replace(refusal, seconds=time.monotonic() - self.sent_at))

    def end(self) -> None:
        self._pacer.note_ended(self)
        if self.order is not None and not self.order.done():
            self.scope.root.has_left_pace = True
            self._pacer.drop(self)


class PaceableHandle:
    """A call's handle that has `paced` if its call belongs to a map."""

    paced: PacedCall | None = None


def _size_of(request: ModelRequest) -> int:
    """Estimate a request's tokens, with the answer's limit, which providers count before they have written it."""
    prompt = request.most_usage().input_tokens // BYTES_IN_TOKEN
    return max(1, prompt + request.format.token_limit(request.body, default=0))


class PacedAttempt(Protocol):
    @property
    def waits_in_place(self) -> bool:
        """Whether its items must not start again, because they may have acted."""

    def why_stopped(self, scope: StepTracker) -> str:
        """Return why a scope may send nothing any more; empty if it may."""


class AttemptPacer:
    """Paces one attempt. Thread-safe. `targets` is what the lab paces, as of its latest reply."""

    def __init__(self, report: Callable[[CallReport], Grants | None], attempt: PacedAttempt) -> None:
        self._report, self._attempt = report, attempt
        self.targets: tuple[PaceTarget, ...] = ()
        self.under_way = set[PacedCall]()
        self.sent_counts = defaultdict[tuple[str, str], Iterator[int]](count)
        self._queues: dict[PaceTarget, SendQueue[PacedCall]] = {}
        self._changes = SimpleQueue[Callable[[], None]]()
        self._numbers = count(1)
        self._lock = threading.RLock()
        self._is_running = False

    def hold(self, call: PacedCall, refusal: RateRefusal | None) -> Future[SendOrder]:
        call.order = order = Future[SendOrder]()
        self._put(partial(self._add, call, refusal))
        return order

    def note_ended(self, call: PacedCall) -> None:
        if self._queues and call in self.under_way and (queue := self._queues.get(call.target)) is not None:
            queue.last_accepted = max(queue.last_accepted, call.sent_at)
        self.under_way.discard(call)

    def drop(self, call: PacedCall) -> None:
        self._put(partial(self._remove, call, "give up"))

    def _put(self, change: Callable[[], None]) -> None:
        with self._lock:
            self._changes.put(change)
            if self._is_running:
                return
            self._is_running = True
        with detached():
            threading.Thread(target=self._run, name="hexdag-pace", daemon=True).start()

    # -- on its own thread

    def _run(self) -> None:
        while self._take_changes():
            for queue in self._queues.values():
                if not queue.is_empty:
                    self._serve(queue)

    def _take_changes(self) -> bool:
        """Wait until there is something to do. Return False if this thread is to end."""
        now = time.monotonic()
        times = [queue.next_time() - now for queue in self._queues.values() if not queue.is_empty]
        with suppress(Empty):
            self._changes.get(timeout=max(0.0, min(times, default=IDLE_SECONDS)))()
            while not self._changes.empty():
                self._changes.get()()
            return True
        with self._lock:
            self._is_running = bool(times) or not self._changes.empty()
            return self._is_running

    def _add(self, call: PacedCall, refusal: RateRefusal | None) -> None:
        queue = self._queues.setdefault(call.target, SendQueue(call.target))
        queue.calls.append(call)
        call.scope.root.count_paced(1)
        if refusal is not None and not queue.note_refusal(call, refusal, time.monotonic()):
            self._remove(call, "give up")

    def _remove(self, call: PacedCall, order: SendOrder | RetriesStopped) -> None:
        queue = self._queues.get(call.target)
        if queue is not None and call in queue.calls:
            queue.calls.remove(call)
            _release(call, order)

    def _serve(self, queue: SendQueue[PacedCall]) -> None:
        """One round for one model: release the calls that are due, and ask the lab for slots for the others."""
        for call in list(queue.calls):
            if why := self._attempt.why_stopped(call.scope):
                self._remove(call, RetriesStopped(why))
        for call in queue.take_due(time.monotonic()):
            _release(call, "send")
        if (request := queue.request(time.monotonic())) is None:
            return
        # An action may outlive its attempt, so its calls must keep their reservations.
        queued = tuple("" if call.scope.is_in_action else call.id for call in queue.without_slot())
        slots = self._ask(replace(request, queued=queued, number=next(self._numbers)))
        for call in [call for call in queue.calls if call.id in slots.released]:
            self._refuse(call, "its attempt has lost touch with the lab")
        if slots.why_held:
            queue.follow(SendSlots(ask_in=MAX_SILENCE), time.monotonic())
            for call in [] if self._attempt.waits_in_place else list(queue.calls):
                self._refuse(call, slots.why_held)
            return
        queue.follow(slots, time.monotonic())
        if slots.rate is None:
            for call in list(queue.calls):
                self._remove(call, "give up" if call.refusals else "send")

    def _refuse(self, call: PacedCall, why: str) -> None:
        call.scope.refusal = call.scope.refusal or why
        self._remove(call, MadeResponse.refusal(call.request, OUT_OF_MONEY, why))

    def _ask(self, request: SlotRequest) -> SendSlots:
        """Ask the lab when the waiting calls may be sent. If it cannot answer, they are released."""
        if request.refusals:
            latest = time.monotonic() - ACCEPTED_AFTER - max(refusal.seconds for refusal in request.refusals)
            accepted = (call.target for call in self.under_way.copy() if call.sent_at < latest)
            request = replace(request, has_accepted_calls=(request.host, request.model) in accepted)
        try:
            grants = self._report(CallReport(pace=request))
        except Exception:  # the calls must not wait forever, and the lab takes the queued ones for unsent
            _log.debug("the lab has given no slots", exc_info=True)
            return SendSlots(released=request.queued)
        if grants is None:
            return SendSlots(why_held="the lab is closed")
        if grants.pace is None:
            return SendSlots()
        self.targets = grants.pace.targets
        return grants.pace.slots or SendSlots()


def _release(call: PacedCall, order: SendOrder | RetriesStopped) -> None:
    assert call.order is not None
    call.scope.root.count_paced(-1)
    if isinstance(order, RetriesStopped):
        call.order.set_exception(order)
    else:
        call.order.set_result(order)
