"""How long does a history of 200 versions take to open, and how much room does it need?

    python -m extensions.judge.tests.benchmarks.history [versions]

The notebook has 40 cells and a module. Each version changes one argument, and has a check with the predictions for
2,000 test rows. Opening reads the store anew, and prints every row. The goal is 1 s.
"""

from __future__ import annotations

import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import chdir
from pathlib import Path

import hexdag_lab as hx
from extensions.judge.tests.file_changes.history.files import check_of, record, write
from hexdag_lab.judge.file_changes.histories import history_lab

GOAL = 1.0  #: seconds
ROUNDS = 5
PREDICTION_BYTES = 2000 * 8
FEATURES = [
    f"df['x{number}'] = (df['a'] * {number}).clip(0, 100)\nprint(df['x{number}'].mean())" for number in range(38)
]


def fill(file: Path, versions: int) -> None:
    """Record versions as checks would, without running them."""
    write(file.with_name("steps.py"), "".join(f"def step_{n}(df):\n    return df + {n}\n\n\n" for n in range(100)))
    with history_lab() as lab:
        for number in range(1, versions + 1):
            history = record(lab, file, ["import steps", *FEATURES, f"model = fit(df, depth={number})"])
            results = {f"predictions of {number}": os.urandom(PREDICTION_BYTES)}
            history.record_check(number, check_of(number / versions, "unclear"), results)


def median_seconds(work: Callable[[], object]) -> float:
    """Return the median time of a call."""
    times = []
    for _ in range(ROUNDS):
        start = time.perf_counter()
        work()
        times.append(time.perf_counter() - start)
    return statistics.median(times)


def main(versions: int = 200) -> int:
    """Print the figures. Return 1 if opening misses its goal."""
    with tempfile.TemporaryDirectory() as folder, chdir(folder):
        file = Path("churn.ipynb")
        fill(file, versions)
        opening = median_seconds(lambda: str(hx.history(file)))
        one_diff = median_seconds(lambda: hx.history(file)[-1].diff)
        words = [sys.executable, "-m", "hexdag_lab", "history", file.name]
        command = median_seconds(lambda: subprocess.run(words, check=True, capture_output=True))
        stored = sum(path.stat().st_size for path in Path(".hexdag").rglob("*") if path.is_file())
    print(f"{versions} versions")
    print(f"open and print       {opening:6.3f} s (goal: {GOAL:g} s)")
    print(f"open, and one diff   {one_diff:6.3f} s")
    print(f"the command          {command:6.3f} s, with the start of Python")
    print(
        f"room for a version   {stored / versions / 1000:6.1f} kB, of which {PREDICTION_BYTES / 1000:g} are predictions"
    )
    return int(opening > GOAL)


if __name__ == "__main__":
    sys.exit(main(*map(int, sys.argv[1:])))
