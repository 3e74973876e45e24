"""How a study scales on a cluster, and how often a machine gets its table.

python -m extensions.judge.tests.benchmarks.cluster [experiments] [--write]

`dask scheduler` and the workers are processes of this machine. The lab's blobs are in its own memory, so the workers
have to fetch them. The same experiments, which sleep in one fold, run on one worker and on eight, after one each that
starts their sandboxes. Then a study of a large table runs to its verdict, and all bytes that the lab sends are counted.
"""

from __future__ import annotations

import os
import tempfile
import time
from contextlib import chdir, redirect_stdout
from pathlib import Path
from typing import Any
from unittest.mock import patch

import numpy as np
import pandas as pd

import hexdag_lab as hx
from hexdag_lab.runtime.pools.dask.blob_sender import BlobSender
from tests.benchmarks import page
from tests.runtime.pools.cluster_of_others import Cluster, cluster

WORKERS = 8
SLEEP = 2.0
COLUMNS = 100
LARGE_ROWS = 25_000
TIMEOUT = 900.0
SCRIPT = """\
import pandas as pd
from sklearn.metrics import accuracy_score
from sklearn.model_selection import train_test_split
from sklearn.naive_bayes import GaussianNB
table = pd.read_feather("{name}.feather")
X_train, X_test, y_train, y_test = train_test_split(table.drop(columns="y"), table["y"], random_state=0)
model = GaussianNB().fit(X_train, y_train)
print(accuracy_score(y_test, model.predict(X_test)))
"""


def write_project(name: str, rows: int, columns: int) -> int:
    """Write a script and its table, and return the table's bytes."""
    frame = pd.DataFrame(np.random.default_rng(0).random((rows, columns))).add_prefix("x")
    frame["y"] = frame["x0"] + frame["x1"] > 1
    frame.to_feather(f"{name}.feather")
    Path(f"{name}.py").write_text(SCRIPT.format(name=name))
    return int(frame.memory_usage().sum())


def scale(theirs: Cluster, lab: hx.Lab, count: int) -> None:
    for number in range(len(lab.workers()), count):
        theirs.worker(f"w{number}", "--host", "127.0.0.1", "--memory", "2GB").says("joined")
    while len(lab.workers()) < count:
        time.sleep(0.1)


def run_experiments(study: hx.Study, count: int, sleep: float) -> float:
    """Return the seconds from the first submission to the last score."""
    [(key, text)] = [(key, text) for key, text in study.baseline.cells.items() if "GaussianNB()" in text]
    first = len(study.experiments) + 1
    began = time.perf_counter()
    experiments = []
    for number in range(first, first + count):
        model = f"import time\ntime.sleep({sleep})\nmodel = GaussianNB(var_smoothing={number / 10})"
        experiments.append(study.submit(cells={key: text.replace("model = GaussianNB()", model)}, base="baseline"))
    for experiment in experiments:
        assert experiment.wait(TIMEOUT).error is None, experiment.error
    return time.perf_counter() - began


def measure_scaling(theirs: Cluster, lab: hx.Lab, experiments: int) -> list[float]:
    """Return the seconds on one worker, and on all."""
    write_project("small", 1000, 4)
    scale(theirs, lab, 1)
    study = hx.improve("small.py", lab=lab, agents=[], folds=1, seconds=3600)
    study.control.wait(TIMEOUT)
    seconds = []
    for count in (1, WORKERS):
        scale(theirs, lab, count)
        run_experiments(study, count, SLEEP)
        seconds.append(run_experiments(study, experiments, SLEEP))
    study.stop()
    return seconds


def measure_transfer(lab: hx.Lab) -> tuple[int, int]:
    """Return the bytes of a table, and those that the lab has sent during its study."""
    size = write_project("large", LARGE_ROWS, COLUMNS)
    sent = []
    make_chunk = BlobSender._chunk

    async def count(*arguments: Any) -> Any:
        chunk = await make_chunk(*arguments)
        sent.append(len(chunk.data))
        return chunk

    with patch.object(BlobSender, "_chunk", count):
        study = hx.improve("large.py", lab=lab, agents=[], folds=4)
        run_experiments(study, WORKERS // 2, 0.0)
        study.propose("e1", timeout=TIMEOUT)
    return size, sum(sent)


def table(experiments: int) -> str:
    load = os.getloadavg()[0]
    with (
        tempfile.TemporaryDirectory() as folder,
        cluster(Path(folder)) as theirs,
        chdir(folder),
        redirect_stdout(None),
        hx.Lab(pool=theirs.address, blobs="memory://cluster") as lab,
    ):
        alone, together = measure_scaling(theirs, lab, experiments)
        size, sent = measure_transfer(lab)
    return (
        "| on a cluster | measured | ratio | goal |\n| --- | --- | --- | --- |\n"
        f"| {experiments} experiments that sleep {SLEEP:g} s, on {WORKERS} workers against 1 "
        f"| {together:.1f} s against {alone:.1f} s | {alone / together:.2f}x as fast | >= 6.8x |\n"
        f"| sent to their machine in the study of a {size / 1e6:.0f} MB table "
        f"| {sent / 1e6:.1f} MB | {sent / size:.2f}x | <= 1.2x |\n\n{page.machine(load)}"
    )


if __name__ == "__main__":
    page.command("cluster", __doc__, table, 64, what="experiments")
