"""Do runs take longer than in the last release? The same graphs in both, in turns.

    python -m tests.benchmarks.since [rounds]

The source of the release comes from git, and runs with the packages that are installed now. Each side has one lab with
two workers on SQLite, which stays open; graphs have 1,000 no-op nodes. A round runs a graph once on each side, in an
order that is drawn anew. The first result is that of one node in a new process, from before its first import.
"""

from __future__ import annotations

import os
import random
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from functools import partial
from io import BytesIO
from pathlib import Path
from zipfile import ZipFile

from tests.benchmarks.page import command, machine

RELEASE, NODES = "003adf1c", 1_000
ROOT = Path(__file__).parents[2]
GRAPHS = {"wide": "beside each other", "layered": "in layers of 100", "chain": "in a chain"}
#: runs a graph for each line that it reads, and prints the seconds
SIDE = """
import sys, tempfile, time
import hexdag_lab as hx
from tests.benchmarks import overhead

if __name__ == "__main__":
    graph = getattr(overhead, sys.argv[1])
    with tempfile.TemporaryDirectory() as home, hx.Lab(store=f"sqlite:///{home}/lab.db", workers=2) as lab:
        lab.start(graph(int(sys.argv[2]))).wait(600)
        print(hx.__file__, flush=True)
        for _ in sys.stdin:
            began = time.perf_counter()
            lab.start(graph(int(sys.argv[2]))).wait(600)
            print(time.perf_counter() - began, flush=True)
"""
FIRST_RESULT = """
import tempfile, time
began = time.perf_counter()
import hexdag_lab as hx

@hx.node
def one():
    return 1

if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as home, hx.Lab(store=f"sqlite:///{home}/lab.db", workers=2) as lab:
        assert lab.start(hx.Dag.of(one)).wait(600)["one"] == 1
        print(time.perf_counter() - began, hx.__file__)
"""


class Side:
    """A process that runs one graph again and again with the source of a folder."""

    def __init__(self, source: Path, script: Path, graph: str) -> None:
        self._process = subprocess.Popen(
            [sys.executable, "-P", script, graph, str(NODES)], cwd=source, stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, text=True, env={**os.environ, "PYTHONPATH": str(source)},
        )  # fmt: skip
        loaded = self._line()
        assert Path(loaded).is_relative_to(source), f"{loaded} is not the source in {source}"

    def _line(self) -> str:
        assert self._process.stdout is not None
        return self._process.stdout.readline().strip()

    def seconds(self) -> float:
        """The time of one run."""
        print(file=self._process.stdin, flush=True)
        return float(self._line())

    def close(self) -> None:
        self._process.communicate()


def compared(release: Path, script: Path, graph: str, rounds: int) -> str:
    """The row of one graph."""
    with ExitStack() as stack:
        sides = [Side(source, script, graph) for source in (release, ROOT)]
        for side in sides:
            stack.callback(side.close)
        return row(f"{NODES:,} nodes {GRAPHS[graph]}", [side.seconds for side in sides], rounds)


def first_result(source: Path, script: Path) -> float:
    environment = {**os.environ, "PYTHONPATH": str(source)}
    environment.pop("PYTHONDONTWRITEBYTECODE", None)
    output = subprocess.check_output([sys.executable, "-P", script], cwd=script.parent, env=environment, text=True)
    seconds, loaded = output.strip().split(maxsplit=1)
    assert Path(loaded).is_relative_to(source), f"{loaded} is not the source in {source}"
    return float(seconds)


def first_results(release: Path, script: Path, rounds: int) -> str:
    sides = [partial(first_result, source, script) for source in (release, ROOT)]
    for side in sides:
        side()  # compiles its source
    return row("the first result", sides, rounds)


def row(what: str, sides: Sequence[Callable[[], float]], rounds: int) -> str:
    found: list[list[float]] = [[], []]
    for _ in range(rounds):
        for place in random.sample((0, 1), 2):
            found[place].append(sides[place]())
    then, now = map(statistics.median, found)
    ratios = sorted(new / old for old, new in zip(*found, strict=True))
    ratio = f"{statistics.median(ratios):.2f}x [{ratios[0]:.2f}-{ratios[-1]:.2f}]"
    return f"| {what} | {then:.2f} | {now:.2f} | {ratio} | <= 1.05x |"


def unpack(commit: str, folder: Path) -> None:
    """Write the files of a commit into a folder."""
    packed = subprocess.run(["git", "archive", "--format=zip", commit], cwd=ROOT, capture_output=True, check=True)
    with ZipFile(BytesIO(packed.stdout)) as files:
        files.extractall(folder)


def table(rounds: int) -> str:
    load = os.getloadavg()[0]
    with tempfile.TemporaryDirectory() as home:
        release, script = Path(home).resolve() / "release", Path(home) / "side.py"
        unpack(RELEASE, release)
        script.write_text(SIDE)
        rows = [compared(release, script, graph, rounds) for graph in GRAPHS]
        script.write_text(FIRST_RESULT)
        rows.append(first_results(release, script, rounds))
    head = [
        "| graph | last release, s | now, s | ratio [of a round] | target |",
        "| --- " * 5 + "|",
    ]
    return "\n".join([f"{machine(load)}, {rounds} rounds.", "", *head, *rows])


if __name__ == "__main__":
    command(None, __doc__ or "", table, 30)
