"""A map that computes, on two workers, beside Dask's `client.map`.

python -m tests.benchmarks.spread [items] [rounds]

Each item uses 50 ms of CPU time. The ways take turns, after a short round to warm up. The lab journals each item.
"""

from __future__ import annotations

import contextlib
import statistics
import sys
import tempfile
import time

import psutil
from distributed import Client

import hexdag_lab as hx

ITEMS, SECONDS, WORKERS, ROUNDS = 400, 0.05, 2, 3
MAX_OF_SUM, MAX_OF_DASK = 0.6, 1.15


def compute(number: int) -> int:
    end = time.thread_time() + SECONDS
    while time.thread_time() < end:
        sum(range(1000))
    return number


def cpu_seconds() -> float:
    this = psutil.Process()
    return sum(sum(one.cpu_times()[:2]) for one in (this, *this.children(recursive=True)))


def main(count: int = ITEMS, rounds: int = ROUNDS) -> int:
    dag = hx.Dag.of(hx.node(each="numbers", workers=WORKERS)(compute))
    with (
        Client(n_workers=WORKERS, threads_per_worker=1, host="127.0.0.1", dashboard_address="127.0.0.1:0") as client,
        tempfile.TemporaryDirectory() as folder,
        contextlib.chdir(folder),
        hx.Lab(workers=WORKERS) as lab,
    ):
        ways = {
            "`client.map`": lambda numbers: client.gather(client.map(compute, numbers, pure=False)),
            "a map with `workers=2`": lambda numbers: lab.start(dag, inputs={"numbers": numbers}).wait(600)["compute"],
        }
        walls, cpus = {name: [] for name in ways}, {name: [] for name in ways}
        for size in (20, *[count] * rounds):
            for name, way in ways.items():
                began, cpu_before = time.perf_counter(), cpu_seconds()
                assert way(list(range(size))) == list(range(size))
                walls[name].append(time.perf_counter() - began)
                cpus[name].append(cpu_seconds() - cpu_before)
    wall, cpu = ([statistics.median(times[1:]) for times in found.values()] for found in (walls, cpus))
    total = count * SECONDS
    print("| way | seconds | against the items' sum | against Dask | CPU time against the sum |")
    print("| --- | --- | --- | --- | --- |")
    for name, seconds, used in zip(ways, wall, cpu, strict=True):
        print(f"| {name} | {seconds:.1f} | {seconds / total:.2f}x | {seconds / wall[0]:.2f}x | {used / total:.2f}x |")
    return int(wall[1] > min(MAX_OF_SUM * total, MAX_OF_DASK * wall[0]))


if __name__ == "__main__":
    sys.exit(main(*map(int, sys.argv[1:])))
