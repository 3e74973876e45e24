"""`ModelPace`: how fast calls go to one model. It slows down at refusals, and speeds up between them."""

from __future__ import annotations

from collections import deque
from dataclasses import replace
from math import inf
from random import Random
from typing import NamedTuple

from hexdag_lab.core.runs.pacing import NO_SLOT, RateRefusal, SendSlots, SlotRequest

FIRST_RATE, MIN_RATE, MAX_RATE = 16.0, 1 / 60, 5000.0  #: calls a second
CUT, DEEPEST_CUT = 0.85, 0.4  #: what a refusal leaves of the rate
LATE_CUT = 0.95  #: the same, for a call that was sent before the latest cut
QUICK_REFUSAL = 0.1  #: seconds; if refusals take longer to come, the rate grows more slowly
HEADROOM = 1.2  #: how far the rate may stay above what has lately got through
MEMORY = 0.7  #: the weight that this measurement keeps at each refusal
GROWTH, GROWTH_IN_SECOND = (
    0.01,
    0.3,
)  #: of the rate; the first at each call. With `CUT`, about one call in 15 is refused
CALM_CALLS = 25  #: without a refusal, after which the limit seems far away, and the rate grows faster
MAX_GROWTH, MAX_GROWTH_IN_SECOND = 0.1, 1.5  #: the second gives refusals the time to come back
MIN_PAUSE, MAX_PAUSE = 0.02, 4.0  #: seconds after a refusal that names none
ROUNDED_WAIT = 1.0  #: seconds; a `Retry-After` cannot say less
HORIZON = 0.05  #: seconds for which slots are handed out ahead
WINDOW = 61.0  #: seconds after which a limit by the minute has room again
SHORT_PATIENCE = 4.0  #: seconds of refusals, for a provider that has not answered lately either
FORGET_AFTER = 120.0  #: seconds without a refusal
SIZE_MEMORY = 50  #: calls over which their size is averaged
NOISE_RUNS = 3  #: runs of accepted calls that make one measurement of the throughput
NOISE_FALL = 0.82  #: a throughput that falls below this twice in a row follows our own rate, and no limit
NOISE_MARGIN, MAX_NOISE, NOISE_MEMORY = 2.0, 0.6, 0.5
MAX_EXCUSED = 5.0  #: refusals in a row


class _Run(NamedTuple):
    """The calls between two cuts."""

    rate: float
    accepted: int
    refused: int
    seconds: float


class _Noise:
    """A busy provider refuses a share of all calls, however slowly they come. Cuts for these would end in a crawl."""

    def __init__(self) -> None:
        self._runs = deque[_Run](maxlen=3 * NOISE_RUNS)
        self._share = self._credit = 0.0
        self._counted = 0

    def excuses(self, calls: int) -> bool:
        """Whether a refusal is within that share, after this many calls in all."""
        self._credit = min(MAX_EXCUSED, self._credit + self._share * (calls - self._counted))
        self._counted = calls
        if self._credit < 1:
            return False
        self._credit -= 1
        return True

    def learn(self, run: _Run) -> float | None:
        """Return the rate to go back to, if slowing down has not helped."""
        self._share *= NOISE_MEMORY  # more were refused than chance explains
        self._runs.append(run)
        runs = list(self._runs)
        if len(runs) != self._runs.maxlen:
            return None
        early, middle, late = (_throughput(runs[at : at + NOISE_RUNS]) for at in range(0, len(runs), NOISE_RUNS))
        if middle > NOISE_FALL * early or late > NOISE_FALL * middle:
            return None
        if late < DEEPEST_CUT * run.rate:  # the rate is still on its way down to a real limit
            return None
        share = sum(each.refused for each in runs) / sum(each.refused + each.accepted for each in runs)
        self._share = min(MAX_NOISE, NOISE_MARGIN * share)
        self._credit = MAX_EXCUSED
        self._runs.clear()
        return runs[0].rate


def _throughput(runs: list[_Run]) -> float:
    return sum(run.accepted for run in runs) / sum(run.seconds for run in runs)


class ModelPace:
    """Create it at the first refusal. While chance explains the refusals, only the refused calls wait."""

    def __init__(self, now: float) -> None:
        self.rate = FIRST_RATE
        self._has_met_limit = False
        self._next_slot = 0
        self._probe = NO_SLOT  # the first slot after the latest cut. Refusals of earlier ones are old news
        self._sent_at = self._paused_until = self._refused_at = now
        self._stalled_at = now  # since when every call is refused
        self._failed_probes = 0
        self._probe_seconds = 0.0
        self._accepted = self._seconds = 0.0
        self._is_guessing = True  # whether the provider has not named the present pause
        self._gave_up_at = inf
        self._counts_tokens = False
        self._mean_size = 0.0
        self._noise = _Noise()
        self._random = Random(0)  # so that not always the same attempt is the first to ask again

    @property
    def has_given_up(self) -> bool:
        return self._gave_up_at < inf

    @property
    def holds_new_calls(self) -> bool:
        return self._has_met_limit and not self.has_given_up

    def is_over(self, now: float, answered_at: float) -> bool:
        """Whether to forget it, so that the next refusal starts afresh."""
        if self.has_given_up:
            return answered_at > self._gave_up_at or now - self._refused_at > WINDOW
        return now - self._paused_until > FORGET_AFTER

    def answer(self, request: SlotRequest, now: float, answered_at: float) -> SendSlots:
        """`answered_at` is when the model last answered anybody in the lab."""
        for refusal in request.refusals:
            self._note(refusal, now)
        if not self._has_met_limit:
            return SendSlots(MAX_RATE, (0.0,) * len(request.sizes), NO_SLOT)
        if request.refusals and not request.has_accepted_calls and self._is_hopeless(now, answered_at):
            self._gave_up_at = now
        if self.has_given_up:
            return SendSlots()
        is_probe = self._is_guessing and self._next_slot == self._probe
        stalled = now - self._stalled_at
        if now < self._paused_until or (is_probe and stalled < request.probe_wait):
            return SendSlots(self.rate, ask_in=max(0.0, self._paused_until - now), is_probe=is_probe, stalled=stalled)
        first = self._next_slot
        delays = self._hand_out(request.sizes, now)
        if request.sizes and not delays:
            due = self._due(request.sizes[0])
            return SendSlots(self.rate, ask_in=due - now - HORIZON * self._random.random())
        return SendSlots(self.rate, delays, first, is_probe=is_probe, stalled=stalled)

    def _is_hopeless(self, now: float, answered_at: float) -> bool:
        patience = WINDOW if self._stalled_at - answered_at < WINDOW else SHORT_PATIENCE
        return self._failed_probes > 0 and now - self._stalled_at >= patience and now - answered_at >= SHORT_PATIENCE

    def _note(self, refusal: RateRefusal, now: float) -> None:
        """React to a refusal: unless it looks like chance, lower the rate and pause."""
        self._refused_at = now
        if not self._has_met_limit:
            self._stalled_at = self._paused_until = now
            if refusal.is_scattered:
                return
            self._has_met_limit = True
        self._counts_tokens |= refusal.is_for_tokens
        if refusal.slot >= self._next_slot:  # it is from a pace that is forgotten
            refusal = replace(refusal, slot=NO_SLOT)
        may_be_chance = (refusal.wait or 0.0) <= ROUNDED_WAIT and refusal.slot > self._probe and not self._counts_tokens
        if may_be_chance and (refusal.is_singled_out or self._noise.excuses(self._next_slot)):
            return
        is_news = refusal.slot >= self._probe
        if is_news:
            self._cut(refusal, now)
        elif refusal.slot != NO_SLOT and self._seconds:  # many of these show that the rate was far too high
            self.rate = max(self.rate * LATE_CUT, min(self.rate, self._accepted / self._seconds))
        wait = refusal.wait or 0.0
        # While most calls get through, a second's rest for all would waste much of a limit by the second.
        if wait == ROUNDED_WAIT and self._next_slot and self._failed_probes < 3:
            wait = 0.0
        if is_news:
            self._is_guessing = not wait
        if is_news and not wait:
            doublings = min(self._failed_probes, 10)
            wait = min(MAX_PAUSE, max(MIN_PAUSE, 1 / self.rate) * 2**doublings)
        self._paused_until = max(self._paused_until, now + wait)

    def _cut(self, refusal: RateRefusal, now: float) -> None:
        """Lower the rate towards what the server has accepted since the last refusal."""
        accepted = refusal.slot - self._probe
        if refusal.slot == NO_SLOT:
            self.rate = refusal.rate or self.rate
        elif accepted:
            # The limit was reached at both ends of this time, so what got through in it shows the limit.
            self._accepted = self._accepted * MEMORY + accepted
            self._seconds = self._seconds * MEMORY + max(now - self._stalled_at, MIN_PAUSE)
            most = HEADROOM * self._accepted / self._seconds
            deepest = DEEPEST_CUT if self._failed_probes or not self._is_guessing else CUT  # else the pause was ours
            self.rate = max(self.rate * deepest, min(self.rate * CUT, most))
            run = _Run(self.rate, accepted, 1 + self._failed_probes, max(now - self._stalled_at, MIN_PAUSE))
            if not self._counts_tokens and (restored := self._noise.learn(run)) is not None:
                self.rate, self._accepted, self._seconds = restored, 0.0, 0.0
            self._stalled_at, self._failed_probes = now, 0
        else:
            self._failed_probes += 1
        self.rate = min(max(self.rate, MIN_RATE), MAX_RATE)
        self._probe = self._next_slot
        self._probe_seconds = min(refusal.seconds, ROUNDED_WAIT)
        self._sent_at = min(self._sent_at, now)

    def _hand_out(self, sizes: tuple[int, ...], now: float) -> tuple[float, ...]:
        """Give slots to calls of these sizes: the seconds until each may be sent. After a cut, one goes first."""
        if sizes and self._next_slot == self._probe:
            self._next_slot += 1
            self._sent_at = now
            if self._failed_probes:  # the next call would probably be refused too
                self._paused_until = now + 2 * self._probe_seconds
            return (0.0,)
        delays: list[float] = []
        for size in sizes:
            due = self._due(size)
            if due > now + HORIZON:
                break
            if due > now - HORIZON:  # else it is not the pace that holds calls up
                self._speed_up()
            self._sent_at = max(due, now - HORIZON)
            self._next_slot += 1
            self._mean_size += (size - self._mean_size) / (min(self._next_slot, SIZE_MEMORY) if self._mean_size else 1)
            delays.append(max(0.0, due - now))
        return tuple(delays)

    def _due(self, size: int) -> float:
        weight = size / self._mean_size if self._counts_tokens and self._mean_size else 1.0
        return self._sent_at + min(weight / self.rate, WINDOW)

    def _speed_up(self) -> None:
        growth = min(MAX_GROWTH, MAX_GROWTH_IN_SECOND / self.rate)  # until the limit is found
        if self._probe > 0:
            calm = (self._next_slot - self._probe) / max(CALM_CALLS, self.rate)
            growth = min(growth, min(GROWTH, GROWTH_IN_SECOND / self.rate) * max(1.0, calm))
        growth /= max(1.0, self._probe_seconds / QUICK_REFUSAL) ** 0.5
        self.rate = min(self.rate * (1 + growth), MAX_RATE)
