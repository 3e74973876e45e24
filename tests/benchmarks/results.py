"""What it costs to see results: previews on a worker, and tables and comparisons of a large run.

    python -m tests.benchmarks.results       about a minute

All figures are processor time, medians of several calls. The run has 10,000 nodes with a metric each.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from statistics import median
from typing import Any

import numpy as np
import pandas as pd

import hexdag_lab as hx
from hexdag_lab.serialization.preview import preview_of

NODES = 10_000


def seconds(act: Callable[[], Any], times: int) -> float:
    """Processor time of a call: that of the machine depends on what else runs."""
    found = []
    for _ in range(times):
        began = time.process_time()
        act()
        found.append(time.process_time() - began)
    return median(found)


def score(number: int) -> float:
    return number / NODES


def main() -> None:
    rng = np.random.default_rng(0)
    numbers = pd.DataFrame(rng.normal(size=(1_000_000, 5)), columns=list("abcde"))
    mixed = numbers.assign(name="x", day=pd.Timestamp("2026-01-01"), count=range(len(numbers)))
    rows = [
        ("preview of a number", seconds(lambda: preview_of(0.96), 2000), 0.0001),
        ("preview of a table, 1,000,000 x 5 numbers", seconds(lambda: preview_of(numbers), 30), 0.020),
        ("preview of a table, 1,000,000 x 8 of five types", seconds(lambda: preview_of(mixed), 30), 0.020),
    ]
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        run = lab.start(hx.Dag.of(*(hx.NodeSpec(f"n{k}", score, params={"number": k}) for k in range(NODES))))
        run.wait(600)
        run.propose(hx.Changeset.on(run.dag).replace_node("n7", hx.NodeSpec("n7", score, params={"number": 8}),
                                                          finished="rerun"))  # fmt: skip
        run.wait(600)
        rows.append((f"run.table(), {NODES:,} nodes", seconds(run.table, 3), 1.0))
        rows.append((f"run.compare(1, 2), {NODES:,} nodes", seconds(lambda: run.compare(1, 2), 3), 2.0))
    print("| | ms | at most |\n| --- | --- | --- |")
    for what, took, most in rows:
        print(f"| {what} | {took * 1000:.3g} | {most * 1000:g} |")


if __name__ == "__main__":
    main()
