"""A chain of large frames that stay in a worker's memory, beside raw Dask. `real_data` publishes the row.

Each node makes a new one of the one before, and the node in the middle fails once, after its work. Ours is
`durable=False`; raw Dask is one graph with every node a future, since a run can be asked for each of its results. One
worker, so that nothing is copied between processes; a cluster for each chain, both sides in turns, medians. Memory is
the most that the worker's process had over what it has when idle.
"""

from __future__ import annotations

import os
import statistics
import tempfile
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
import pandas as pd
import psutil
from distributed import Client

import hexdag_lab as hx
from tests.benchmarks.cores import Row
from tests.runtime.pools.own_client import client_of

COLUMNS = 8


def frame(size: int) -> Any:
    return pd.DataFrame(np.ones((size // 8 // COLUMNS, COLUMNS)), columns=list("abcdefgh"), copy=False)


def more(table: Any) -> Any:
    return table + 1.0


def more_at_last(table: Any, marker: str) -> Any:
    """Fails the first time, after its work."""
    made = table + 1.0
    try:
        Path(marker).unlink()
    except FileNotFoundError:
        return made
    raise OSError("once more")


class Chain(NamedTuple):
    """So many tables of so many bytes each. `marker`: a file that is there until the node in the middle has failed."""

    first: Callable[[int], Any]
    size: int
    count: int
    marker: str


def ours(lab: hx.Lab, client: Client | None, chain: Chain) -> float:
    specs = [hx.NodeSpec("t0", chain.first, params={"size": chain.size}, durable=False)]
    for number in range(1, chain.count):
        fails = number == chain.count // 2
        fn, params = (more_at_last, {"marker": chain.marker}) if fails else (more, {})
        spec = hx.NodeSpec(f"t{number}", fn, params=params, durable=False, retries=int(fails), backoff=0)
        specs.append(spec.after(f"t{number - 1}"))
    dag = hx.Dag.of(*specs)
    began = time.perf_counter()
    lab.start(dag).feed.until(lambda state: state.over).result(600)
    return time.perf_counter() - began


def raw(lab: hx.Lab, client: Client, chain: Chain) -> float:
    name = f"{chain.first.__name__}_{chain.size}"
    graph: dict[str, Any] = {f"first-{name}-0": (chain.first, chain.size)}
    for number in range(1, chain.count):
        above = [*graph][-1]
        fails = number == chain.count // 2
        graph[f"more-{name}-{number}"] = (more_at_last, above, chain.marker) if fails else (more, above)
    began = time.perf_counter()
    futures = client.get(graph, list(graph), sync=False, retries=1)
    for future in futures:
        future.exception()  # wait for it, and leave it there
    seconds = time.perf_counter() - began
    for future in futures:
        future.release()
    return seconds


def peak(process: psutil.Process, work: Callable[[], float]) -> tuple[float, int]:
    """What `work` gives, and the most bytes that a process had meanwhile, over what it had before."""
    before, most, done = process.memory_info().rss, [0], threading.Event()

    def look() -> None:
        while not done.wait(0.005):
            most[0] = max(most[0], process.memory_info().rss)

    looking = threading.Thread(target=look)
    looking.start()
    try:
        value = work()
    finally:
        done.set()
        looking.join()
    return value, most[0] - before


def measured(way: Callable[..., float], first: Callable[[int], Any], size: int, count: int) -> tuple[float, int]:
    """One chain on a cluster of its own, that has just come up and done a small one both ways."""
    with tempfile.TemporaryDirectory() as home, hx.Lab(store=f"sqlite:///{Path(home) / 'lab.db'}", workers=1) as lab:
        marker = Path(home) / "marker"
        small = Chain(first, 2**20, 3, str(marker))
        ours(lab, None, small)
        with client_of(lab) as client:
            worker = psutil.Process(next(iter(client.run(os.getpid).values())))
            raw(lab, client, small)
            marker.touch()
            np.ones((count + 3) * size // 8)  # a virtual machine is several times slower on memory that was long unused
            found = peak(worker, lambda: way(lab, client, Chain(first, size, count, str(marker))))
            assert not marker.exists(), "no node has failed"
            return found


def row(rounds: int, size: int = 2**29, count: int = 6) -> Row:
    """Measure both sides."""
    samples: dict[Callable[..., float], list[tuple[float, int]]] = {raw: [], ours: []}
    for number in range(rounds):
        for way in (raw, ours) if number % 2 else (ours, raw):
            samples[way].append(measured(way, frame, size, count))
    raw_seconds, raw_memory = map(statistics.median, zip(*samples[raw], strict=True))
    seconds, memory = map(statistics.median, zip(*samples[ours], strict=True))
    what = f"chain of {count} frames of {size / 2**30:g} GiB against raw Dask, in {memory / raw_memory:.2f}x its memory"
    return Row(what, raw_seconds, seconds, goal=1.25)
