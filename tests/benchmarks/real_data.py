"""What a person waits for with real tables, against the plain notebook, marimo, Hamilton's cache and raw Dask.

    python -m tests.benchmarks.real_data [rounds] [--write]

marimo and Hamilton are in the dependency group `bench`; without them their columns stay empty.
"""

from __future__ import annotations

import os

from tests.benchmarks import chain, cores, edits
from tests.benchmarks.page import command, machine

SMALL, LARGE = 2 * 10**6, 240 * 10**6  #: bytes of a frame
LONG_ROUNDS = 5  #: at most, of the chains


def edit_rows(rounds: int) -> list[str]:
    seconds = edits.medians((SMALL, LARGE), rounds)
    lines = []
    for what, node, goal in (("last", "fit", 1.5), ("middle", "features", 5)):
        for size in (SMALL, LARGE):
            times = [seconds.get((tool, size, node)) for tool in edits.TOOLS]
            against = (edits.Plain, SMALL, node) if size == SMALL else (edits.Ours, SMALL, node)
            ratio = seconds[edits.Ours, size, node] / seconds[against]
            judged = "x of plain | " if size == SMALL else f"x of ours with 2 MB | <= {goal}x"
            shown = " | ".join("" if one is None else f"{one:.3f} s" for one in times)
            lines.append(f"| edit the {what} node, {size // 10**6} MB | {shown} | {ratio:.2f}{judged} |")
    return lines


def table(rounds: int) -> str:
    load, few = os.getloadavg()[0], min(rounds, LONG_ROUNDS)
    lines = edit_rows(rounds)
    for row in (*cores.rows(rounds), *chain.rows(few)):
        times = f"{row.plain:.2f} s | {row.ours:.2f} s"
        lines.append(f"| {row.what} | {times} | | | {row.ratio:.2f}x | <= {row.goal:g}x |")
    head = [
        f"{machine(load)}; medians of {rounds} rounds, for the chains of {few}.",
        "",
        "| | plain | ours | marimo | Hamilton's cache | ratio | goal |",
        "| --- | --- | --- | --- | --- | --- | --- |",
    ]
    return "\n".join([*head, *lines])


if __name__ == "__main__":
    command("real_data", __doc__, table, 5)
