"""What does `improve FILE` add to the time of the file's own cells?

python -m extensions.judge.tests.benchmarks.improve [rounds] [--write]
"""

from __future__ import annotations

import io
import os
import statistics
import subprocess
import sys
import tempfile
import time
import venv
from contextlib import chdir, redirect_stdout
from pathlib import Path

import hexdag_lab as hx
from extensions.judge.tests.plain_files.samples import CELLS, notebook_text, script_text, write_rows
from tests.benchmarks.page import command, machine

COLUMNS = 250
WARM_UP = 5  #: experiments that do not count

TABLE = """import numpy as np
import pandas as pd
from sklearn.linear_model import Ridge
from sklearn.model_selection import train_test_split
X = pd.DataFrame(np.random.default_rng(0).normal(size=({rows}, {columns})))
y = X[0] + X[1] * X[2]
X_train, X_test, y_train, y_test = train_test_split(X, y, random_state=0)"""
TIMED = """import time
began = time.perf_counter()
model = Ridge(alpha=1).fit(X_train, y_train)
model.score(X_test, y_test)
print(time.perf_counter() - began)"""


def seconds_of(*arguments: str) -> float:
    began = time.perf_counter()
    subprocess.run([sys.executable, *arguments], check=True, capture_output=True)
    return time.perf_counter() - began


def add_unread_files() -> None:
    """Give the project a virtual environment and 5 GB of data, in large and in small files."""
    venv.create(".venv", with_pip=True)
    Path("archive").mkdir()
    block = os.urandom(100_000)  # real bytes, because a sparse file is quicker to copy
    for number, blocks in enumerate([1000] * 40 + [1] * 10_000):
        Path(f"archive/{number}.bin").write_bytes(block * blocks)
    os.sync()


def to_the_plan(label: str, count: int) -> str:
    write_rows(Path(), 20_000)
    cells = [cell.replace('df.plot(kind="no such kind")\n', "") for cell in CELLS]
    Path("circle.py").write_text(script_text(cells))
    Path("circle.ipynb").write_text(notebook_text(cells))
    rounds = [
        (seconds_of("circle.py"), seconds_of("-m", "hexdag_lab", "improve", "circle.ipynb", "--check"))
        for _ in range(count)
    ]
    plain, whole = map(statistics.median, zip(*rounds, strict=True))
    return f"| {label} | {whole - plain:.1f} s more than the plain run's {plain:.1f} s | 5 s |"


def one_experiment(lab: hx.Lab, megabytes: int, count: int) -> str:
    """The same cell runs in this process on rows of the same size, in turn with the experiments."""
    table = TABLE.format(rows=megabytes * 10**6 // (8 * COLUMNS), columns=COLUMNS)
    names: dict[str, object] = {}
    exec(f"{table}\nX_train, X_test, y_train, y_test = train_test_split(X_train, y_train)", names)
    path = Path(f"table_{megabytes}.ipynb")
    path.write_text(notebook_text([table, TIMED]))
    study = hx.improve(path, lab=lab, agents=[], folds=1)
    study.control.wait()
    rounds = []
    for number in range(WARM_UP + count):
        text = TIMED.replace("alpha=1", f"alpha={number + 2}")
        with redirect_stdout(io.StringIO()) as printed:
            exec(text, names)
        began = time.perf_counter()
        assert study.submit(cells={2: text}).wait().error is None
        rounds.append((float(printed.getvalue()), time.perf_counter() - began))
    study.stop()
    own, whole = map(statistics.median, zip(*rounds[WARM_UP:], strict=True))  # by then each worker is warm
    return f"| an experiment, one fold of {megabytes} MB | {whole - own:.2f} s more than its {own:.2f} s | 0.5 s |"


def table(rounds: int) -> str:
    load = os.getloadavg()[0]
    with tempfile.TemporaryDirectory() as folder, chdir(folder), redirect_stdout(io.StringIO()):
        rows = [to_the_plan("from the command to the plan", rounds)]
        with tempfile.TemporaryDirectory() as large, chdir(large):
            add_unread_files()
            rows.append(to_the_plan("the same, beside 5 GB that it never reads", rounds))
        with hx.Lab(owner="dana") as lab:
            rows += [one_experiment(lab, megabytes, rounds) for megabytes in (2, 200)]
    return "\n".join([f"{machine(load)}.", "", "| | measured | goal |", "| --- | --- | --- |", *rows])


if __name__ == "__main__":
    command("improve", __doc__, table, 3)
