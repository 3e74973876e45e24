"""How long 50 async nodes take that wait a second each, on a default `Lab()`. The target is under 3 s.

python -m tests.benchmarks.async_nodes [rounds]

The first run includes the start of the lab and its workers. The figure that counts is the median of the later runs.
"""

from __future__ import annotations

import asyncio
import contextlib
import statistics
import sys
import tempfile
import time

import hexdag_lab as hx

NODES, SECONDS, TARGET, ROUNDS = 50, 1.0, 3.0, 5


@hx.node
async def waits(number: int = 0) -> tuple[float, float]:
    began = time.time()
    await asyncio.sleep(SECONDS)
    return began, time.time()


def run_once(lab: hx.Lab) -> int:
    """Return the most nodes that have waited at once."""
    spans = list(lab.start(hx.Dag.of(*waits.sweep(number=range(NODES)))).wait(120).values())
    return max(sum(began <= moment < end for began, end in spans) for moment, _ in spans)


def main(rounds: int = ROUNDS) -> int:
    times = []
    began = time.perf_counter()
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder), hx.Lab() as lab:
        for name in ("with the start of the lab", *(f"run {number + 2}" for number in range(rounds))):
            most = run_once(lab)
            times.append(time.perf_counter() - began)
            print(f"{name}: {times[-1]:.2f} s, {most} at once")
            began = time.perf_counter()
    median = statistics.median(times[1:])
    print(f"{NODES} async nodes that wait {SECONDS:g} s: {median:.2f} s; the target is under {TARGET:g} s")
    return int(median >= TARGET)


if __name__ == "__main__":
    sys.exit(main(*map(int, sys.argv[1:])))
