"""Whether a queue's disk and processes grow with its polls, and with its cases. Nothing calls `gc`.

python -m tests.benchmarks.growth [polls] [cases] [--polls 5000] [--tickets 200] [--cases 20000] [--few 2000]

Each part runs in a new process and folder, on SQLite and the default pool with one worker. The disk is the lab's whole
folder while it runs, without SQLite's log, which is shown by itself: it is reused, and does not grow. Memory is the
slope of each process's RSS over the second half.

polls  The source returns tickets of 1 kB, of which one differs each time. The store keeps the latest 2,000 to 12,000
       rows uncompressed, so the disk is also given for whole cycles, from the first compaction to the last.
cases  A case has 1 kB of text, two stages and one action. One in 20 is approved, and one in 50 fails.
"""

import argparse
import os
import statistics
import time
import warnings
from itertools import pairwise
from pathlib import Path
from random import Random
from typing import NamedTuple

import psutil

import hexdag_lab as hx
from tests.benchmarks.studies import apart

MAX_POLL_BYTES = 1000
MAX_SLOPE = 200  #: bytes of memory for each poll or case that count as no growth; RSS moves in steps
MAX_DISK_RATIO = 1.1
SAMPLES = 50
PATIENCE = 600


class Sample(NamedTuple):
    count: int
    disk: int
    log: int
    segments: int
    memory: dict[str, int]


@hx.node(name="tickets")
def polled(count):
    found = {f"T{n}": {"text": Random(n).randbytes(500).hex(), "number": 1, "viewed": ""} for n in range(count)}
    found["T0"]["viewed"] = str(time.time())
    return found


@hx.tool(approve=lambda number: number % 20 == 0)
def refund(number: int) -> str:
    return "paid"


@hx.node(each="tickets")
def triage(ticket):
    if ticket["number"] % 50 == 49:
        raise ValueError("no such order")
    return ticket["number"]


@hx.node(each="triage")
def solve(number):
    return refund(number)


def processes():
    this = psutil.Process()
    named = {child.name(): child for child in this.children(recursive=True)}
    return {"leader": this, "worker": named["dask-worker"], "scheduler": named["dask-scheduler"]}


def sample(lab, count):
    sizes = {path.name: _size(path) for path in Path(".hexdag").rglob("*")}
    log = sizes.pop("lab.db-wal", 0)
    archive = lab._connection.run(lab._connection.store.get("archive/desk"))
    memory = {name: process.memory_info().rss for name, process in processes().items()}
    return Sample(count, sum(sizes.values()), log, archive.rev if archive else 0, memory)


def _size(path):
    try:
        return path.stat().st_size if path.is_file() else 0
    except FileNotFoundError:  # a replaced snapshot
        return 0


def cpu_seconds():
    return sum(sum(process.cpu_times()[:2]) for process in processes().values())


def report_memory(samples, what):
    """Print the memory of each process, and return its slope."""
    later, slopes = samples[len(samples) // 2 :], {}
    for name in later[0].memory:
        sizes = [each.memory[name] for each in later]
        slopes[name] = statistics.linear_regression([each.count for each in later], sizes).slope
        print(f"{name}: {sizes[0] / 1e6:.1f} to {sizes[-1] / 1e6:.1f} MB, {slopes[name]:,.0f} bytes for each {what}")
    return slopes


def polls(options):
    with hx.Lab(workers=1) as lab:
        desk = lab.queue("desk", hx.Dag.of(polled, triage, solve), inputs={"count": options.tickets})
        desk.wait(PATIENCE)
        samples, cpu = [sample(lab, 0)], cpu_seconds()
        for count in range(1, options.polls + 1):
            ended = desk.state.queue.polls.ended
            desk.poll()
            desk.feed.wait(lambda state, ended=ended: state.queue.polls.ended > ended, PATIENCE)
            if count % max(1, options.polls // SAMPLES) == 0:
                samples.append(sample(lab, count))
        cpu = cpu_seconds() - cpu
    first, last = samples[0], samples[-1]
    each = (last.disk - first.disk) / last.count
    print(
        f"{last.count:,} polls of {options.tickets} tickets: {cpu:.0f} s of CPU time, a log of {last.log / 1e6:.1f} MB"
    )
    print(f"disk: {each:,.0f} bytes for each poll")
    compacted = [now for before, now in pairwise(samples) if now.segments != before.segments]
    if len(compacted) > 1:
        lasting = (compacted[-1].disk - compacted[0].disk) / (compacted[-1].count - compacted[0].count)
        print(f"from the first compaction to the last: {lasting:,.0f} bytes for each poll")
    slopes = report_memory(samples, "poll")
    return each <= MAX_POLL_BYTES and max(slopes.values()) <= MAX_SLOPE


def cases(options):
    warnings.filterwarnings("ignore", "queue desk has")
    step = max(1, min(options.few, options.cases // SAMPLES))
    with hx.Lab(workers=1) as lab:
        desk = lab.queue("desk", hx.Dag.of(triage, solve))
        samples = []
        for start in range(0, options.cases, step):
            desk.add({f"T{n}": {"text": os.urandom(500).hex(), "number": n} for n in range(start, start + step)})
            while requests := desk.wait_for_inbox(PATIENCE):
                for request in requests:
                    request.vote(lab.owner.id, "approve")
            samples.append(sample(lab, start + step))
        cpu = cpu_seconds()
    few, many = next(each for each in samples if each.count >= options.few), samples[-1]
    print(f"{many.count:,} cases: {cpu:.0f} s of CPU time, a log of {many.log / 1e6:.1f} MB")
    for each in (few, many):
        print(f"disk at {each.count:,}: {each.disk / each.count:,.0f} bytes for each case")
    slopes = report_memory(samples, "case")
    return many.disk / many.count <= MAX_DISK_RATIO * few.disk / few.count and slopes["worker"] <= MAX_SLOPE


def run(name, options):
    if not PARTS[name](options):
        print(f"{name}: the goal is missed")


PARTS = {"polls": polls, "cases": cases}


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("parts", nargs="*", default=list(PARTS))
    parser.add_argument("--polls", type=int, default=5000)
    parser.add_argument("--tickets", type=int, default=200)
    parser.add_argument("--cases", type=int, default=20_000)
    parser.add_argument("--few", type=int, default=2000, help="the number of cases to compare with")
    options = parser.parse_args()
    for name in options.parts:
        apart(run, name, options)


if __name__ == "__main__":
    main()
