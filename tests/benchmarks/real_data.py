"""What a person waits for with real tables, against the plain notebook and raw Dask.

    python -m tests.benchmarks.real_data [rounds]

The methods are in `cores` and `chain`.
"""

from __future__ import annotations

import os

from tests.benchmarks import chain, cores
from tests.benchmarks.page import command, machine


def table(rounds: int) -> str:
    load = os.getloadavg()[0]
    rows = [
        f"| {row.what} | {row.plain:.2f} s | {row.ours:.2f} s | {row.ratio:.2f}x | <= {row.goal:g}x |"
        for row in (*cores.starts(rounds), chain.row(rounds))
    ]
    head = ["| | plain | ours | ratio | goal |", "| --- | --- | --- | --- | --- |"]
    return "\n".join([f"{machine(load)}; medians of {rounds} rounds.", "", *head, *rows])


if __name__ == "__main__":
    command(None, __doc__, table, 3)
