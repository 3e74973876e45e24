"""How long does `check FILE` take against plain runs, and how does it grow with the rows?

python -m extensions.judge.tests.benchmarks.check [rounds]
"""

from __future__ import annotations

import os
import statistics
import subprocess
import sys
import tempfile
import time
from contextlib import chdir, suppress
from pathlib import Path
from typing import NamedTuple

import psutil

from extensions.judge.tests.plain_files.samples import write_rows
from tests.benchmarks.page import command, machine

ROWS = 20_000
SAMPLING_SECONDS = 0.1

HONEST = """import pandas as pd
from sklearn.ensemble import RandomForestClassifier
from sklearn.metrics import accuracy_score
from sklearn.model_selection import train_test_split
from sklearn.preprocessing import StandardScaler

df = pd.read_csv("rows.csv")
X, y = df[["a", "b", "c"]], df["label"]
X_train, X_test, y_train, y_test = train_test_split(X, y, random_state=0)
scaler = StandardScaler()
X_train = scaler.fit_transform(X_train)
X_test = scaler.transform(X_test)
model = RandomForestClassifier(50, max_depth=8, random_state=0).fit(X_train, y_train)
print(accuracy_score(y_test, model.predict(X_test)))
"""
#: Each of its two mistakes costs a further run.
MISTAKEN = HONEST.replace("scaler.transform", "scaler.fit_transform").replace("8, random_state=0", "8")


class Cost(NamedTuple):
    """`megabytes` is the peak of a process with all its children."""

    seconds: float
    megabytes: float


def memory_of(process: psutil.Process) -> int:
    total = 0
    with suppress(psutil.Error):
        for member in (process, *process.children(recursive=True)):
            with suppress(psutil.Error):
                memory = member.memory_full_info()
                total += getattr(memory, "pss", memory.rss)  # forks share most of their pages
    return total


def cost_of(arguments: list[str], exit_code: int) -> Cost:
    began = time.perf_counter()
    peak = 0
    with subprocess.Popen([sys.executable, *arguments], stdout=subprocess.DEVNULL) as process:
        watched = psutil.Process(process.pid)
        while process.poll() is None:
            peak = max(peak, memory_of(watched))
            with suppress(subprocess.TimeoutExpired):
                process.wait(SAMPLING_SECONDS)
    assert process.returncode == exit_code, arguments
    return Cost(time.perf_counter() - began, peak / 10**6)


def plain_and_checked(script: str, rows: int, rounds: int) -> tuple[Cost, Cost]:
    write_rows(Path(), rows)
    Path("train.py").write_text(script)
    plain = [cost_of(["train.py"], 0) for _ in range(rounds)]
    checked = [cost_of(["-m", "hexdag_lab", "check", "train.py"], int(script != HONEST)) for _ in range(rounds)]
    return median_of(plain), median_of(checked)


def median_of(costs: list[Cost]) -> Cost:
    return Cost(*map(statistics.median, zip(*costs, strict=True)))


def rows_for(label: str, script: str, rounds: int) -> list[str]:
    plain, small = plain_and_checked(script, ROWS, rounds)
    large_plain, large = plain_and_checked(script, 10 * ROWS, rounds)
    lines = [
        f"| to the report: {label}, {rows:,} rows | {checked.seconds:.1f} s; a plain run takes {own.seconds:.1f} s "
        f"| {3 * own.seconds + 5:.1f} s |"
        for rows, own, checked in ((ROWS, plain, small), (10 * ROWS, large_plain, large))
    ]
    growth = f"{large.seconds / small.seconds:.1f} times the time, {large.megabytes / small.megabytes:.1f} the memory"
    return [*lines, f"| ten times the rows: {label} | {growth} | 12 times |"]


def table(rounds: int) -> str:
    load = os.getloadavg()[0]
    with tempfile.TemporaryDirectory() as folder, chdir(folder):
        rows = [*rows_for("an honest file", HONEST, rounds), *rows_for("two mistakes", MISTAKEN, rounds)]
    return "\n".join([f"{machine(load)}.", "", "| | measured | goal |", "| --- | --- | --- |", *rows])


if __name__ == "__main__":
    command(None, __doc__, table, 3)
