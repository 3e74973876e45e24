"""Does an experiment cost more in a long study than in a short one?

    python -m tests.benchmarks.long_study [EXPERIMENTS]

Each experiment has two empty nodes. The short study has a tenth as many, and each study has a process of its own.
"""

from __future__ import annotations

import os
import time
from pathlib import Path
from typing import NamedTuple

import psutil

import hexdag_lab as hx
from tests.benchmarks.page import command, machine
from tests.benchmarks.studies import apart


class Cost(NamedTuple):
    """The mean seconds, and the bytes of memory and of disk, of one experiment."""

    seconds: float
    memory: float
    disk: float


@hx.node
def guess(value: int = 0):
    return value


@hx.node
def loss(guess):
    return guess


def cost_of_each(count: int) -> Cost:
    with hx.Lab() as lab:
        run = lab.start(hx.Dag.of(guess, loss))
        run.wait(60)
        study = run.improve("loss", may_change=["guess"], experiments=count + 10)
        for experiment in [study.submit(params={"guess": {"value": -value}}) for value in range(1, 7)]:
            experiment.wait(60)  # both workers start their sandboxes
        memory, began = psutil.Process().memory_info().rss, time.perf_counter()
        for value in range(1, count + 1):
            assert study.submit(code={"guess": f"def guess():\n    return {value}\n"}).wait(60).score == value
        seconds = time.perf_counter() - began
        memory = psutil.Process().memory_info().rss - memory
    disk = sum(file.stat().st_size for file in Path().rglob("*") if file.is_file() and "-wal" not in file.name)
    return Cost(seconds / count, memory / count, disk / count)


def row(count: int) -> str:
    cost = apart(cost_of_each, count)
    return f"| {count:,} experiments | {cost.seconds:.2f} s | {cost.memory / 1000:.0f} kB | {cost.disk / 1000:.0f} kB |"


def table(count: int) -> str:
    load = os.getloadavg()[0]
    rows = [row(count // 10), row(count)]
    head = ["| each empty one of | time | memory | disk |", "| --- | --- | --- | --- |"]
    return "\n".join([f"{machine(load)}.", "", *head, *rows])


if __name__ == "__main__":
    command(None, __doc__, table, 300, what="experiments")
