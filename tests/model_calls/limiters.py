"""Kinds of rate limiter, and a map that is paced against one on a simulated clock.

A limiter's `take(now, cost)` returns 0 if it accepts a call, and else the seconds until it would.
"""

from __future__ import annotations

import heapq
import itertools
import math
import random
from collections import deque
from typing import NamedTuple

from hexdag_lab.core.runs.pacing import RateRefusal
from hexdag_lab.model_calls.pacing.queue import QueuedCall, SendQueue
from hexdag_lab.model_calls.pacing.rule import ModelPace

TICK = 1e-6


class Bucket:
    def __init__(self, limit, seconds):
        self.limit, self.seconds, self.level, self.at = limit, seconds, limit, 0.0

    def take(self, now, cost):
        rate = self.limit / self.seconds
        self.level, self.at = min(self.limit, self.level + (now - self.at) * rate), now
        if self.level < cost:
            return (cost - self.level) / rate + TICK
        self.level -= cost
        return 0


class FixedWindow:
    def __init__(self, limit, seconds):
        self.limit, self.seconds, self.window, self.used = limit, seconds, 0, 0

    def take(self, now, cost):
        if now // self.seconds != self.window:
            self.window, self.used = now // self.seconds, 0
        if self.used + cost > self.limit:
            return self.seconds - now % self.seconds + TICK
        self.used += cost
        return 0


class SlidingWindow:
    """If `seconds` is the time of an answer, this limits the calls at once."""

    def __init__(self, limit, seconds):
        self.limit, self.seconds, self.taken, self.used = limit, seconds, deque(), 0

    def take(self, now, cost):
        while self.taken and self.taken[0][0] <= now:
            self.used -= self.taken.popleft()[1]
        excess = self.used + cost - self.limit
        if excess <= 0:
            self.taken.append((now + self.seconds, cost))
            self.used += cost
            return 0
        for until, freed in self.taken:
            excess -= freed
            if excess <= 0:
                return until - now + TICK
        return self.seconds


class Changing:
    """Multiplies the limit by a factor after some calls."""

    def __init__(self, limiter, calls, factor):
        self.limiter, self.left, self.factor = limiter, calls, factor

    def take(self, now, cost):
        if wait := self.limiter.take(now, cost):
            return wait
        self.left -= 1
        if self.left == 0:
            self.limiter.limit *= self.factor
        return 0


class Flaky:
    """Refuses a share of the calls, whatever their rate."""

    def __init__(self, share, seed=0):
        self.share, self.random = share, random.Random(seed)

    def take(self, now, cost):
        return 0.1 if self.random.random() < self.share else 0


class Picky:
    """Always refuses the calls of size 0."""

    def take(self, now, cost):
        return 0 if cost else 0.1


HINTS = {"none": lambda wait: None, "rounded": math.ceil, "exact": lambda wait: wait}


def least_seconds(limiter, sizes, at_once=100, latency=0.2):
    """The time of a client that knows the limiter."""
    now, ends = 0.0, deque([0.0] * at_once)
    for size in sizes:
        now = max(now, ends.popleft())
        while wait := limiter.take(now, size):
            now += wait
        ends.append(now + latency)
    return now + latency


class Outcome(NamedTuple):
    seconds: float
    refusals: int
    failed: int


class SimulatedMap:
    def __init__(self, limiter, sizes, *, hint="none", at_once=100, workers=1, latency=0.2, seed=0, lag=0.02):
        self.lag = lag  # seconds of each way, at most
        self.limiter, self.todo, self.hint, self.latency = limiter, deque(sizes), HINTS[hint], latency
        self.has_tokens = max(sizes) > 1
        self.queues = [SendQueue(("host", "model")) for _ in range(workers)]
        self.numbers = {queue: itertools.count() for queue in self.queues}
        self.events, self.order, self.random = [], itertools.count(), random.Random(seed)
        self.now, self.answered_at, self.pace = 0.0, -math.inf, None
        self.refusals = self.failed = 0
        for number in range(at_once):
            self.start_item(self.queues[number % workers])

    def after(self, seconds, *call):
        heapq.heappush(self.events, (self.now + seconds, next(self.order), call))

    def start_item(self, queue):
        if self.todo:
            call = QueuedCall(self.todo.popleft())
            if self.pace is None or not self.pace.holds_new_calls:
                self.send(queue, call)
            else:
                queue.calls.append(call)

    def send(self, queue, call):
        call.number = next(self.numbers[queue])
        self.after(self.random.uniform(self.lag / 4, self.lag), self.arrive, queue, call)

    def arrive(self, queue, call):
        if wait := self.limiter.take(self.now, call.size):
            self.after(self.lag, self.refuse, queue, call, wait)
        else:
            self.after(self.latency, self.answer, queue, self.now - self.lag)

    def answer(self, queue, sent_at):
        queue.last_accepted = sent_at
        self.answered_at = self.now
        self.start_item(queue)

    def refuse(self, queue, call, wait):
        self.refusals += 1
        self.pace = self.pace or ModelPace(self.now)
        refusal = RateRefusal(self.hint(wait), is_for_tokens=self.has_tokens, seconds=1.75 * self.lag)
        if queue.note_refusal(call, refusal, self.now):
            queue.calls.append(call)
        else:
            self.fail(queue)

    def fail(self, queue):
        self.failed += 1
        self.start_item(queue)

    def serve(self, queue):
        for call in queue.take_due(self.now):
            self.send(queue, call)
        if (request := queue.request(self.now)) is not None:
            slots = self.pace.answer(request, self.now, self.answered_at)
            queue.follow(slots, self.now)
            while slots.rate is None and queue.calls:
                call = queue.calls.pop()
                self.fail(queue) if call.refusals else self.send(queue, call)

    def run(self):
        while (busy := [queue for queue in self.queues if not queue.is_empty]) or self.events:
            queue = min(busy, key=SendQueue.next_time, default=None)
            if queue is None or (self.events and self.events[0][0] <= queue.next_time()):
                at, _, (function, *arguments) = heapq.heappop(self.events)
                self.now = max(self.now, at)
                function(*arguments)
            else:
                self.now = max(self.now, queue.next_time()) + TICK
                self.serve(queue)
        return Outcome(self.now, self.refusals, self.failed)
