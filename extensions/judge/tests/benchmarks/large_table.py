"""How much disk and memory does the study of a file with a large table need?

python -m extensions.judge.tests.benchmarks.large_table [megabytes] [--write]

The study has one worker, and goes from the plan through one experiment to the pull. It runs on a table of that size,
and on a tenth of it. Memory is the sampled peak of all processes, with shared pages counted once. It needs Linux.
"""

from __future__ import annotations

import sys
import tempfile
import time
from contextlib import suppress
from pathlib import Path
from subprocess import DEVNULL

import numpy as np
import pandas as pd
import psutil

from tests.benchmarks.page import command

COLUMNS = 100
SCRIPT = """import pandas as pd
from sklearn.model_selection import train_test_split
from sklearn.naive_bayes import GaussianNB

df = pd.read_feather("rows.feather")
X = df.drop(columns="label")
X_train, X_test, y_train, y_test = train_test_split(X, df["label"], random_state=0)

model = GaussianNB(priors=[0.02, 0.98]).fit(X_train, y_train)
print(model.score(X_test, y_test))
"""
STUDY = """import hexdag_lab as hx

with hx.Lab(owner="dana", workers=1) as lab:
    study = hx.improve("model.py", lab=lab, agents=[])
    study.submit(cells={9: study.cells[9].replace("priors=[0.02, 0.98]", "")}).wait()
    proposal = study.propose()
    assert proposal.evidence.verdict == "better", proposal.evidence
    proposal.vote("dana", "approve")
    study.run.pull("model.py")
"""


def write_project(folder, megabytes):
    rows = np.random.default_rng(0).random((megabytes * 10**6 // (8 * COLUMNS), COLUMNS))
    table = pd.DataFrame(rows).add_prefix("x")
    table["label"] = (table.x0 + table.x1 + table.x2 > 1.5).astype(int)
    table.to_feather(folder / "rows.feather", compression="uncompressed")
    (folder / "model.py").write_text(SCRIPT)


def memory_of(process):
    """Return bytes by holder. A file in memory counts whole, also while nobody maps it."""
    folder = Path(f"/proc/{process.pid}")
    lines = map(str.split, (folder / "smaps_rollup").read_text().splitlines())
    held = {process.pid: sum(int(line[1]) * 1024 for line in lines if line[0] in ("Pss_Anon:", "Pss_File:"))}
    for descriptor in (folder / "fd").iterdir():
        with suppress(OSError):
            if descriptor.readlink().name.startswith("memfd:"):
                status = descriptor.stat()
                held["file", status.st_ino] = status.st_size
    return held


def sample(parent):
    held = {}
    for process in [parent, *parent.children(recursive=True)]:
        with suppress(OSError):  # it has ended
            held |= memory_of(process)
    return held


def peak_memory(folder, *arguments):
    parent = psutil.Popen([sys.executable, *arguments], cwd=folder, stdout=DEVNULL)
    peak = 0
    while parent.poll() is None:
        peak = max(peak, sum(sample(parent).values()))
        time.sleep(0.02)
    assert parent.returncode == 0
    return peak


def row(megabytes):
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        write_project(folder, megabytes)
        plain = peak_memory(folder, "model.py")
        study = peak_memory(folder, "-c", STUDY)
        disk = sum(file.stat().st_size for file in (folder / ".hexdag").rglob("*"))
    memory = f"{study / plain:.1f}x the plain run's {plain / 1e9:.2f} GB"
    return f"| {megabytes:,} MB | {disk / megabytes / 1e6:.1f}x the table | {memory} | 2x; 3x |"


def table(megabytes):
    head = ["| table | disk kept | peak memory | goal |", "| --- | --- | --- | --- |"]
    return "\n".join([*head, row(megabytes // 10), row(megabytes)])


if __name__ == "__main__":
    command("large_table", __doc__, table, 1000, what="megabytes")
