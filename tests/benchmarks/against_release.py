"""A thousand empty nodes on this checkout and on an earlier one, in turns.

    python -m tests.benchmarks.against_release CHECKOUT [--rounds 21] [--write]

Two runs of `overhead` can differ by more than two releases do. So each checkout keeps a warm lab in a process of its
own, and they run the same graph one after the other. A busy moment of the machine then meets both.
"""

import argparse
import os
import statistics
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

from tests.benchmarks.page import machine, publish

ROOT = Path(__file__).parents[2]
SHAPES = ("wide", "layered")

# It runs in the other checkout too, so it uses only what `overhead` has there.
RUNNER = """
import sys
from contextlib import ExitStack
from tests.benchmarks import overhead

with ExitStack() as stack:
    lab = overhead.Bed(stack).plain
    print("ready", flush=True)
    for shape in sys.stdin:
        dag = getattr(overhead, shape.strip())(1000)
        print(overhead.ours(lab, dag)(0), flush=True)
"""


def start_runner(checkout, stack):
    command = [sys.executable, "-c", RUNNER]
    env = os.environ | {"PYTHONPATH": str(checkout)}
    runner = subprocess.Popen(command, cwd=checkout, env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    stack.enter_context(runner)
    assert runner.stdout.readline() == "ready\n"
    return runner


def time_graph(runner, shape):
    print(shape, file=runner.stdin, flush=True)
    return float(runner.stdout.readline())


def measure(shape, runners, rounds):
    """Return the table's row for one shape of graph."""
    seconds = {runner: [] for runner in runners}
    for number in range(rounds):
        for runner in runners if number % 2 else reversed(runners):
            seconds[runner].append(time_graph(runner, shape))
    now, before = seconds.values()
    ratios = [ours / theirs for ours, theirs in zip(now, before, strict=True)]
    low, median, high = statistics.quantiles(ratios)
    times = f"{statistics.median(now):.2f} s | {statistics.median(before):.2f} s"
    return f"| {shape} | {times} | {median:.2f}x [{low:.2f}-{high:.2f}] |"


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("checkout", type=Path)
    parser.add_argument("--rounds", type=int, default=21)
    parser.add_argument("--write", action="store_true", help="put the table into README.md")
    options = parser.parse_args()
    load = os.getloadavg()[0]
    with ExitStack() as stack:
        runners = [start_runner(checkout, stack) for checkout in (ROOT, options.checkout.resolve())]
        rows = [measure(shape, runners, options.rounds) for shape in SHAPES]
    head = ["| 1,000 nodes | now | before | ratio of a round [quartiles] |", "| --- | --- | --- | --- |"]
    text = "\n".join([f"{machine(load)}, {options.rounds} rounds.", "", *head, *rows])
    print(text)
    if options.write:
        publish("against_release", text)


if __name__ == "__main__":
    main()
