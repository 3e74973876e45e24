"""What it costs a followed notebook to find out that nothing has changed.

python -m tests.benchmarks.sync
"""

import contextlib
import io
import os
import statistics
import tempfile
import time
from pathlib import Path

from IPython.core.interactiveshell import InteractiveShell

from tests.benchmarks.page import machine

NODES, FILES_EACH, ROUNDS = 200, 5, 21
FIRST = """
import numpy as np
import hexdag_lab as hx
lab = hx.Lab(pool="inline")
run = lab.live("large")
SCALE = 2
def total(names):
    return np.sum([int(open(name).read()) for name in names]) * SCALE
"""
NODE = """
@hx.node
def step_{n}({up}):
    rows = [f"{{i}}.txt" for i in range({first}, {last})]
    return int(total(rows))
"""


def seconds(work):
    began = time.perf_counter()
    work()
    return time.perf_counter() - began


def measured():
    """The median seconds of a sync, and of one `os.stat` of each file."""
    files = [Path(f"{number}.txt") for number in range(NODES * FILES_EACH)]
    for file in files:
        file.write_text("1")
    shell = InteractiveShell.instance()
    cells = [
        NODE.format(n=n, up=f"step_{n // 2}" if n else "", first=n * FILES_EACH, last=(n + 1) * FILES_EACH)
        for n in range(NODES)
    ]
    for cell in (FIRST, *cells, "run.wait(120);"):
        shell.run_cell(cell, store_history=True).raise_error()
    with shell.user_ns["lab"]:
        run = shell.user_ns["run"]
        assert sum(len(node.files) for node in run.nodes.values()) == len(files)
        turns = [(seconds(lambda: run.status), seconds(lambda: [f.stat() for f in files])) for _ in range(ROUNDS)]
        assert not run.outdated
    return [statistics.median(times) for times in zip(*turns, strict=True)]


def main():
    load = os.getloadavg()[0]
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder), contextlib.redirect_stdout(io.StringIO()):
        sync, stats = measured()
    row = f"| {sync * 1e3:.0f} ms | {stats * 1e3:.1f} ms | {sync / stats:.0f}x |"
    text = f"{machine(load)}, median of {ROUNDS} rounds.\n\n| sync | `os.stat` | ratio |\n| --- | --- | --- |\n{row}"
    print(text)


if __name__ == "__main__":
    main()
