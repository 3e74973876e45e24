"""`SendQueue`: the calls of one attempt that wait for a slot at one model, and which goes next. It has no clock."""

from __future__ import annotations

from collections import deque
from dataclasses import dataclass, replace
from math import inf

from hexdag_lab.core.runs.pacing import NO_SLOT, PaceTarget, RateRefusal, SendSlots, SlotRequest

from . import scatter
from .rule import WINDOW

MAX_RESENDS = 5
FIRST_BACKOFF = 0.25  #: seconds that a refused call waits, if the provider names none
BACKOFF_FACTOR, TOKENS_BACKOFF_FACTOR = 2.0, 3.5  #: a large call may fit only into the next minute
#: By a call's refusals, how long nothing must have got through before it is a probe. So its tries outlast a minute.
PROBE_WAITS = (0.0, 0.0, 1.0, 5.0, 20.0, WINDOW)
MAX_OVERTAKEN = 2  #: refusals while others get through, after which the call itself may be the cause
OVERTAKEN_WITHIN = 2.0  #: seconds; a later call may have got through in the next window
MAX_CHANCE_WAIT = 2.0  #: seconds; a provider that asks for more means all calls
CHANCE_BACKOFF = 0.1  #: in place of `FIRST_BACKOFF`
MAX_ASKED = 64  #: slots at a time
MAX_SILENCE = 0.5  #: seconds between two requests, by which the attempt hears of a Stop


@dataclass(eq=False)
class QueuedCall:
    """A call that waits.

    Attributes:
        size: About its number of tokens.
        number: The place of its latest try among all that its attempt has sent to the model.
        overtaken: How many of its `refusals` have come although a call just after its previous try had got through.
        probe_wait: Its entry of `PROBE_WAITS`, if that applies.
    """

    size: int
    number: int = 0
    refusals: int = 0
    slot: int = NO_SLOT
    ready_at: float = 0.0
    probe_wait: float = 0.0
    overtaken: int = 0
    tried_at: float = inf


class SendQueue[Call: QueuedCall]:
    """Call `take_due` and `request` at `next_time`, and after each change. `follow` comes after each request."""

    def __init__(self, target: PaceTarget) -> None:
        self.target = target
        self.calls: list[Call] = []
        self._refusals: list[RateRefusal] = []
        self._booked = deque[tuple[float, int, Call]]()  # the time, the slot and the call
        self._scatter = scatter.RefusalScatter()
        self._asked: list[Call] = []
        self._ask_at = self._heard_at = self._stalled_at = 0.0
        self._is_probing = self._is_patient = self._counts_tokens = False
        self.last_accepted = -inf  #: when the latest call was sent that has ended without a refusal

    @property
    def is_empty(self) -> bool:
        return not (self.calls or self._refusals)

    def note_refusal(self, call: Call, refusal: RateRefusal, now: float) -> bool:
        """Return whether the call may be added again."""
        call.refusals += 1
        self._counts_tokens |= refusal.is_for_tokens
        call.overtaken += call.tried_at < self.last_accepted < call.tried_at + OVERTAKEN_WITHIN
        call.tried_at = now - refusal.seconds
        is_singled_out = call.overtaken >= MAX_OVERTAKEN and not refusal.is_for_tokens
        is_scattered = self._scatter.add(call.number, call.refusals) and not _names_limit(refusal)
        refusal = replace(refusal, slot=call.slot, is_singled_out=is_singled_out, is_scattered=is_scattered)
        self._refusals.append(refusal)
        if call.refusals > MAX_RESENDS:
            return False
        factor = TOKENS_BACKOFF_FACTOR if refusal.is_for_tokens else BACKOFF_FACTOR
        backoff = FIRST_BACKOFF
        if is_scattered and call.slot == NO_SLOT:
            backoff = CHANCE_BACKOFF
        call.ready_at = now + (refusal.wait or backoff * factor ** (call.refusals - 1))
        call.probe_wait = PROBE_WAITS[call.refusals] if refusal.wait is None else 0.0
        return True

    def request(self, now: float) -> SlotRequest | None:
        """Return what to ask the lab now, if anything."""
        # Calls that were refused amid accepted ones are no sign of a full window, so a map does not wait for them.
        self._is_patient = any(not call.overtaken for call in self.calls)
        refusals, self._refusals = tuple(self._refusals), []
        ready = [] if self._booked or refusals or now < self._ask_at else self._ready(now)
        if not (ready or refusals or now >= self._heard_at + MAX_SILENCE):
            return None
        self._asked = ready
        probe_wait = min((call.probe_wait for call in ready if self._is_patient), default=0.0)
        return SlotRequest(*self.target, tuple(call.size for call in ready), refusals, probe_wait=probe_wait)

    def without_slot(self) -> list[Call]:
        """Return the calls that have no slot, first those of the request that was just made."""
        listed = {*self._asked, *(call for _, _, call in self._booked)}
        return [*self._asked, *(call for call in self.calls if call not in listed)]

    def follow(self, slots: SendSlots, now: float) -> None:
        """Book the lab's answer: a time to send for each call that has got a slot, and when to ask again."""
        self._heard_at, self._ask_at = now, now + slots.ask_in
        if slots.ask_in:
            self._booked.clear()
        self._is_probing = slots.is_probe
        self._stalled_at = now - slots.stalled
        calls = self._ready(now) if slots.is_probe else self._asked
        for slot, (delay, call) in enumerate(zip(slots.delays, calls, strict=False), slots.first):
            self._booked.append((now + delay, NO_SLOT if slots.first == NO_SLOT else slot, call))
        self._is_probing &= not slots.delays

    def take_due(self, now: float) -> list[Call]:
        """Remove the calls that are to be sent now, and return them."""
        due = []
        while self._booked and self._booked[0][0] <= now and not self._refusals:
            _, slot, call = self._booked.popleft()
            if call in self.calls:  # else its caller has gone
                self.calls.remove(call)
                call.slot = slot
                due.append(call)
        return due

    def next_time(self) -> float:
        latest = self._heard_at + MAX_SILENCE
        if self._refusals:
            return 0.0
        if self._booked:
            return min(latest, self._booked[0][0])
        ready_at = min(map(self._ready_at, self.calls), default=latest)
        return min(latest, max(self._ask_at, ready_at))

    def _ready_at(self, call: Call) -> float:
        if self._is_probing and self._is_patient:
            return max(call.ready_at, self._stalled_at + call.probe_wait)
        return call.ready_at

    def _ready(self, now: float) -> list[Call]:
        """The calls that may go now, in turn. A probe often fails, so it takes the call with the most tries left."""
        ready = [call for call in self.calls if self._ready_at(call) <= now]
        if self._is_probing:
            ready.sort(key=lambda call: call.refusals)
        elif self._counts_tokens:  # small calls would take each bit of room that a large one waits for
            ready.sort(key=lambda call: -call.refusals)
        return ready[:MAX_ASKED]


def _names_limit(refusal: RateRefusal) -> bool:
    return refusal.is_for_tokens or refusal.rate is not None or (refusal.wait or 0.0) > MAX_CHANCE_WAIT
