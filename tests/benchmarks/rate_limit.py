"""A map against a provider that allows 20 calls a second: 600 items, 100 at once, with answers of 200 ms.

python -m tests.benchmarks.rate_limit [ITEMS] [bucket] [window] [random]

It uses the default pool and the OpenAI SDK with its own retries. The server is local, and says `Retry-After: 1`.
The time runs from its first request to the end of the run. The least time is that of a client that knows all.

With "random", the provider has no limit, but refuses a tenth of the calls. The map is then compared with one that gets
no refusal. If each refusal asks for a second, the last items alone wait two or three, so that case runs 16 at once.
"""

from __future__ import annotations

import contextlib
import sys
import tempfile
import threading
import time
from http.server import ThreadingHTTPServer

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import Misbehaviour, ScriptedEndpoint
from tests.benchmarks.model_calls import clients
from tests.model_calls.limiters import Bucket, Flaky, SlidingWindow, least_seconds

RATE, AT_ONCE, LATENCY = 20, 100, 0.2
MAX_RATIO, MAX_REFUSALS = 1.3, 200
RANDOM_SHARE, MAX_SLOWDOWN = 0.1, 2.0
RANDOM_CASES = [(AT_ONCE, None), (16, None), (16, 1)]  # items at once, and `Retry-After`
LIMITERS = {"bucket": Bucket, "window": SlidingWindow}


class Provider:
    def __init__(self, limiter, retry_after=1):
        self.retry_after = retry_after
        self.limiter, self.lock = limiter, threading.Lock()
        self.began, self.refusals = None, 0

    def __call__(self, prompt):
        with self.lock:
            self.began = self.began or time.monotonic()
            if not self.limiter.take(time.monotonic() - self.began, 1):
                return Misbehaviour(text="yes", seconds=LATENCY)
            self.refusals += 1
        return Misbehaviour(429, b'{"error": {"message": "Rate limit reached"}}', retry_after=self.retry_after)


async def ask(number, url: str):
    import openai

    if url not in clients():
        clients()[url] = openai.AsyncOpenAI(base_url=url, api_key="none")
    await clients()[url].chat.completions.create(model="gpt-4o", messages=[{"role": "user", "content": str(number)}])


def run_map(lab, count, provider, at_once=AT_ONCE):
    """Return its seconds, and how many items are done."""
    node = hx.node(ask, each="numbers", concurrency=at_once)
    with ScriptedEndpoint(provider) as endpoint:
        run = lab.start(hx.Dag.of(node), inputs={"numbers": list(range(count)), "url": endpoint.url})
        with contextlib.suppress(hx.RunFailed):
            run.wait()
        return time.monotonic() - provider.began, run.nodes["ask"].items.done


def measure_random(lab, count, at_once, retry_after):
    plain, _ = run_map(lab, count, Provider(Flaky(0)), at_once)
    provider = Provider(Flaky(RANDOM_SHARE), retry_after)
    seconds, done = run_map(lab, count, provider, at_once)
    case = f"random, {at_once} at once, Retry-After {retry_after}"
    print(f"{case}: {done} of {count} done, {provider.refusals} refusals, {seconds / plain:.2f} times as long")
    return done == count and seconds <= MAX_SLOWDOWN * plain


def measure(lab, count, name):
    if name == "random":
        run_map(lab, AT_ONCE, Provider(Flaky(0)))  # the SDK's first calls are slow
        met = [measure_random(lab, count, *case) for case in RANDOM_CASES]
        return all(met)
    provider = Provider(LIMITERS[name](RATE, 1))
    seconds, done = run_map(lab, count, provider)
    ratio = seconds / least_seconds(LIMITERS[name](RATE, 1), [1] * count, AT_ONCE, LATENCY)
    print(f"{name}: {done} of {count} done, {provider.refusals} refusals, {ratio:.2f} times the least time")
    return done == count and ratio <= MAX_RATIO and provider.refusals < MAX_REFUSALS


def main(count="600", *names):
    ThreadingHTTPServer.request_queue_size = 2 * AT_ONCE
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder), hx.Lab() as lab:
        met = [measure(lab, int(count), name) for name in names or [*LIMITERS, "random"]]
    return 0 if all(met) else 1


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
