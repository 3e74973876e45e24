"""How long does a server's query take from the sandbox, against `pd.read_sql`, and how much does the kernel grow?

python -m tests.benchmarks.queries [ROWS] [--write]
"""

from __future__ import annotations

import os
import statistics
import time
from concurrent.futures import ProcessPoolExecutor
from multiprocessing import get_context

import pandas as pd
import psutil
import sqlalchemy

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ScriptedEndpoint, ToolCall, in_turn
from tests.benchmarks.page import command, machine
from tests.postgres import DRIVERS, running_postgres

ROUNDS = 5
SAMPLE_SECONDS = 0.02
SALES = """
create table sales as select id, timestamp '2026-01-01' + id * interval '1 minute' as sold_at,
    (array['north', 'south', 'east', 'west'])[id % 4 + 1] as region, id % 20 as units,
    round((random() * 100)::numeric, 2) as price
from generate_series(1, {rows}) id
"""
QUERY = "select * from sales"
ANSWER = f"""import timeit
def answer(shop):
    return timeit.repeat(lambda: shop.query({QUERY!r}), "import gc; gc.enable()", number=1, repeat={ROUNDS})
"""


def from_sandbox(url: str) -> tuple[float, float]:
    """Return the seconds of a query, and the megabytes by which this process has grown at most."""
    model = in_turn(ToolCall("run_python", {"code": ANSWER}), "These are the times.")
    process = psutil.Process()
    with ScriptedEndpoint(model) as server, hx.Lab(store="memory://") as lab:
        lab.add_agent(hx.LLMAgent("analyst", model="scripted", url=server.url, python=True))
        run = lab.start(goal="How long?", inputs={"shop": sqlalchemy.create_engine(url)})
        while not server.asked:  # by then the lab has started, and has read the schema
            time.sleep(SAMPLE_SECONDS)
        before = peak = process.memory_info().rss
        while run.status == "RUNNING":
            peak = max(peak, process.memory_info().rss)
            time.sleep(SAMPLE_SECONDS)
        return float(statistics.median(run.wait(600)["answer"])), (peak - before) / 1e6


def seconds_of_read_sql(url: str) -> float:
    engine = sqlalchemy.create_engine(url)
    seconds = []
    for _ in range(ROUNDS):
        start = time.perf_counter()
        pd.read_sql(QUERY, engine)
        seconds.append(time.perf_counter() - start)
    return statistics.median(seconds)


def table(rows: int) -> str:
    load = os.getloadavg()[0]
    heading = (
        "| rows of five columns | driver | from the sandbox | `pd.read_sql` | ratio | the kernel grows by | goal |"
    )
    lines = [heading, "| --- " * 7 + "|"]
    # Each figure has a new process, since memory that an earlier one has freed would hide the growth.
    with running_postgres() as postgres, ProcessPoolExecutor(1, get_context("spawn"), max_tasks_per_child=1) as pool:
        for count in (rows, 2 * rows):
            database = postgres.new_database(SALES.format(rows=count))
            for driver in DRIVERS:
                url = postgres.url(database, driver=driver)
                plain = pool.submit(seconds_of_read_sql, url).result()
                confined, growth = pool.submit(from_sandbox, url).result()
                figures = f"{confined:.2f} s | {plain:.2f} s | {confined / plain:.2f}x | {growth:.0f} MB"
                lines.append(f"| {count:,} | {driver} | {figures} | 1.3x, 60 MB |")
    return "\n".join([f"{machine(load)}.", "", *lines])


if __name__ == "__main__":
    command("queries", __doc__ or "", table, 500_000, what="rows")
