"""How long does a server's query take from the sandbox, against `pd.read_sql` in the user's own process?

python -m tests.benchmarks.queries [ROWS] [--write]
"""

from __future__ import annotations

import os
import statistics
import time

import pandas as pd
import sqlalchemy

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ScriptedEndpoint, ToolCall, in_turn
from tests.benchmarks.page import command, machine
from tests.postgres import DRIVERS, running_postgres

ROUNDS = 5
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


def seconds_from_sandbox(engine: sqlalchemy.Engine) -> float:
    model = in_turn(ToolCall("run_python", {"code": ANSWER}), "These are the times.")
    with ScriptedEndpoint(model) as server, hx.Lab(store="memory://") as lab:
        lab.add_agent(hx.LLMAgent("analyst", model="scripted", url=server.url, python=True))
        return float(statistics.median(lab.start(goal="How long?", inputs={"shop": engine}).wait(600)["answer"]))


def seconds_of_read_sql(engine: sqlalchemy.Engine) -> float:
    seconds = []
    for _ in range(ROUNDS):
        start = time.perf_counter()
        pd.read_sql(QUERY, engine)
        seconds.append(time.perf_counter() - start)
    return statistics.median(seconds)


def table(rows: int) -> str:
    load = os.getloadavg()[0]
    lines = [f"| {rows:,} rows of five columns | from the sandbox | `pd.read_sql` | ratio | goal |", "| --- " * 5 + "|"]
    with running_postgres() as postgres:
        database = postgres.new_database(SALES.format(rows=rows))
        for driver in DRIVERS:
            engine = sqlalchemy.create_engine(postgres.url(database, driver=driver))
            plain, confined = seconds_of_read_sql(engine), seconds_from_sandbox(engine)
            lines.append(f"| {driver} | {confined:.2f} s | {plain:.2f} s | {confined / plain:.2f}x | 1.5x |")
    return "\n".join([f"{machine(load)}.", "", *lines])


if __name__ == "__main__":
    command("queries", __doc__ or "", table, 500_000, what="rows")
