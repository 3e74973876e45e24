"""What does a try add to its own code, and what does an answer cost when new data arrives?

python -m tests.benchmarks.answers [ROWS] [--write]
"""

from __future__ import annotations

import os
import resource
import statistics
import subprocess
import sys
import time

import numpy as np
import pandas as pd
import psutil

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ScriptedEndpoint, ToolCall, in_turn
from tests.benchmarks.page import command, machine
from tests.benchmarks.studies import apart

TRIES, MONTHS, MONTH_ROWS = 20, 12, 100_000
EMPTY_TRY = ToolCall("run_python", {"code": "len(sales)"})
ANSWER = "def answer(sales):\n    return sales.groupby('region').units.sum()\n"


def sales_of(rows: int, seed: int = 0) -> pd.DataFrame:
    random = np.random.default_rng(seed)
    return pd.DataFrame(
        {
            "day": np.datetime64("2026-01-01", "s") + random.integers(0, 365 * 86_400, rows),
            "region": random.choice(["north", "south", "east", "west"], rows),
            "units": random.integers(1, 20, rows),
            "price": random.random(rows),
        }
    )


def cpu_seconds() -> float:
    """Those of this process and of all below it, also of the children that the fork server has reaped."""
    processes = [psutil.Process(), *psutil.Process().children(recursive=True)]
    return sum(sum(process.cpu_times()[:4]) for process in processes)


def python_with_pandas() -> float:
    """The median CPU seconds of starting Python and importing pandas."""
    seconds = []
    for _ in range(5):
        before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
        subprocess.run([sys.executable, "-c", "import pandas"], check=True)
        seconds.append(sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before)
    return statistics.median(seconds)


def seconds_of_tries(rows: int) -> tuple[float, float]:
    """The CPU seconds of a task's first try, and the mean of its later ones. Their own code takes no time.

    Each is measured from one request of the model to the next, and so includes the journal and the model's client.
    """
    marks = []

    def model(prompt: str) -> ToolCall | str:
        marks.append(cpu_seconds())
        return EMPTY_TRY if len(marks) <= TRIES + 1 else "Done."

    with ScriptedEndpoint(model, fresh_ids=True) as server, hx.Lab(pool="inline") as lab:
        lab.add_agent(hx.LLMAgent("analyst", model="scripted", url=server.url, python=True))
        for count in (10, rows):  # the first task starts the fork server
            marks.clear()
            lab.start(goal="How many rows?", inputs={"sales": sales_of(count)}).wait(600)
    return marks[1] - marks[0], (marks[TRIES + 1] - marks[1]) / TRIES


def monthly_tables(rows: int) -> tuple[int, float, float]:
    """The model calls after the first month, and the median seconds of a month: in the lab, and by a plain call."""
    tables = [sales_of(rows, month) for month in range(MONTHS)]
    variables: dict = {}
    exec(ANSWER, variables)
    in_lab, by_call = [], []
    with (
        ScriptedEndpoint(in_turn(ToolCall("run_python", {"code": ANSWER}), "See the table.")) as server,
        hx.Lab() as lab,
    ):
        lab.add_agent(hx.LLMAgent("analyst", model="scripted", url=server.url, python=True))
        run = lab.start(goal="How many units in each region?", inputs={"sales": tables[0]})
        run.wait(600)
        first_calls = len(server.asked)
        for sales in tables[1:]:
            began = time.perf_counter()
            expected = variables["answer"](sales)
            by_call.append(time.perf_counter() - began)
            began = time.perf_counter()
            result = run.fork(inputs={"sales": sales}).wait(600)["answer"]
            in_lab.append(time.perf_counter() - began)
            assert result.equals(expected)
        return len(server.asked) - first_calls, statistics.median(in_lab), statistics.median(by_call)


def table(rows: int) -> str:
    load = os.getloadavg()[0]
    start = python_with_pandas()
    lines = [
        f"| CPU time of | a first try | each later one | against starting Python with pandas, {start:.2f} s | goal |",
        "| --- | --- | --- | --- | --- |",
    ]
    for count in (1000, rows):
        first, later = apart(seconds_of_tries, count)
        lines.append(f"| {count:,} rows | {first:.3f} s | {later:.3f} s | {later / start:.2f}x | 0.5x |")
    month_rows = min(rows, MONTH_ROWS)
    calls, in_lab, by_call = apart(monthly_tables, month_rows)
    lines += [
        "",
        "| twelve monthly tables | model calls after the first | a month in the lab | the plain function | goal |",
        "| --- | --- | --- | --- | --- |",
        f"| {month_rows:,} rows each | {calls} | {in_lab:.3f} s | {by_call:.3f} s | no call |",
    ]
    return "\n".join([f"{machine(load)}.", "", *lines])


if __name__ == "__main__":
    command("answers", __doc__ or "", table, 5_000_000, what="rows")
