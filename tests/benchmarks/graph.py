"""What the graph costs in a browser: its first drawing beside that of 0.9, and one change in a large and a small graph.

    python -m tests.benchmarks.graph [ROUNDS] [--write]

Each graph has 25 waves, and a dashboard in a process of its own. The sides take turns. Needs Debian's chromium.
"""

from __future__ import annotations

import os
import shutil
import subprocess
import tempfile
import time
from contextlib import chdir
from io import BytesIO
from pathlib import Path
from statistics import median
from unittest.mock import patch
from zipfile import ZipFile

import psutil

from . import page as manual
from .views import ROOT, Bench, chromium, connected, drawn, process

CANVAS = "003adf1c"  #: 0.9, the last release that drew on a canvas
FLOOD = "tests.benchmarks.flood"
WATCHED = 3  #: seconds of a hundred changes each


def unpack(commit: str, folder: Path) -> None:
    """Write the files of a commit into a folder."""
    packed = subprocess.run(["git", "archive", "--format=zip", commit], cwd=ROOT, capture_output=True, check=True)
    with ZipFile(BytesIO(packed.stdout)) as files:
        files.extractall(folder)


def seconds_to_draw(bench: Bench, address: str, nodes: int) -> float:
    page = bench.page()
    began = time.perf_counter()
    page.goto(address, wait_until="commit")
    drawn(page, nodes)
    page.evaluate("new Promise((done) => requestAnimationFrame(() => setTimeout(done)))")
    seconds = time.perf_counter() - began
    page.context.close()
    return seconds


def first_drawing(bench: Bench, release: Path, nodes: int, rounds: int, *, unlike: bool) -> str:
    with (
        patch.dict(os.environ, {"FLOOD_UNLIKE": "1"} if unlike else {}),
        process(FLOOD, str(nodes), "1", source=release) as (_, old),
        process(FLOOD, str(nodes), "1") as (_, new),
    ):
        pairs = [[seconds_to_draw(bench, address, nodes) for address in (old, new)] for _ in range(rounds + 1)]
    then, now = (median(side) for side in zip(*pairs[1:], strict=True))
    what = f"first drawing of {nodes:,} {'unlike' if unlike else 'like'} nodes, now and in 0.9"
    return f"| {what} | {now:.2f} s | {then:.2f} s | {now / then:.2f} | 1 |"


def cost_of_changes(bench: Bench, nodes: int) -> tuple[float, float, float]:
    """Return the bytes, the server's CPU milliseconds and the page's for each change."""
    with process(FLOOD, str(nodes), "100") as (child, address):
        page = bench.page()
        sizes: list[int] = []
        page.on("websocket", lambda socket: socket.on("framereceived", lambda frame: sizes.append(len(frame))))
        page.goto(address)
        drawn(page, nodes)
        connected(page)
        session = page.context.new_cdp_session(page)
        session.send("Performance.enable", {"timeDomain": "threadTicks"})

        def totals() -> tuple[float, float, float]:
            metrics = {each["name"]: each["value"] for each in session.send("Performance.getMetrics")["metrics"]}
            return sum(sizes), sum(psutil.Process(child.pid).cpu_times()[:2]) * 1000, metrics["TaskDuration"] * 1000

        page.wait_for_timeout(1000)
        before = totals()
        page.wait_for_timeout(WATCHED * 1000)
        size, server, browser = ((end - start) / (100 * WATCHED) for start, end in zip(before, totals(), strict=True))
        page.context.close()
    return size, server, browser


def one_change(bench: Bench, rounds: int) -> list[str]:
    pairs = [(cost_of_changes(bench, 5000), cost_of_changes(bench, 50)) for _ in range(rounds)]
    rows = []
    for k, (what, unit) in enumerate(
        [("bytes", "{:.0f} B"), ("server's time", "{:.2f} ms"), ("page's time", "{:.2f} ms")]
    ):
        large, small = (median(costs[k] for costs in side) for side in zip(*pairs, strict=True))
        figures = f"{unit.format(large)} | {unit.format(small)} | {large / small:.2f}"
        rows.append(f"| {what} for one change of state, at 5,000 and at 50 nodes | {figures} | 2 |")
    return rows


def table(rounds: int) -> str:
    load = os.getloadavg()[0]
    with tempfile.TemporaryDirectory() as home, chromium() as browser:
        release = Path(home) / "release"
        unpack(CANVAS, release)
        shutil.copy(ROOT / "tests/benchmarks/flood.py", release / "tests/benchmarks")
        bench = Bench(browser)
        with chdir(home):
            sizes = [(nodes, unlike) for unlike in (False, True) for nodes in (500, 5000)]
            rows = [first_drawing(bench, release, nodes, rounds, unlike=unlike) for nodes, unlike in sizes]
            rows += one_change(bench, min(rounds, 3))
    head = ["| what | first | second | ratio | goal |", "| --- " * 5 + "|"]
    return "\n".join([f"{manual.machine(load)}, medians of {rounds} rounds.", "", *head, *rows])


if __name__ == "__main__":
    manual.command("graph", __doc__ or "", table, 7)
