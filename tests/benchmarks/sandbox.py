"""What does the sandbox cost an experiment, and does the size of the project matter?

python -m tests.benchmarks.sandbox [EXPERIMENTS] [--write]
"""

from __future__ import annotations

import os
import statistics
import time
from pathlib import Path

import hexdag_lab as hx
from tests.benchmarks.long_study import guess, loss
from tests.benchmarks.page import command, machine
from tests.benchmarks.studies import apart

#: the folders of the project and the files in each, and what the sandbox allows
PROJECTS = {
    "an empty project": (0, 0, ()),
    "10,000 files in the working directory": (1, 10_000, ()),
    "10,000 files in 100 folders": (100, 100, ()),
    'the same with `read=["."]`': (100, 100, (".",)),
}


def seconds_each(count: int, folders: int, files: int, read: tuple[str, ...]) -> float:
    """The median seconds from submitting an experiment of two empty nodes to its score."""
    for number in range(folders):
        (folder := Path(f"part{number}" if number else ".")).mkdir(exist_ok=True)
        for name in range(files):
            (folder / f"{name}.txt").write_text("row")
    took = []
    with hx.Lab() as lab:
        run = lab.start(hx.Dag.of(guess, loss))
        run.wait(60)
        study = run.improve("loss", may_change=["guess"], experiments=count + 10, sandbox=hx.Sandbox(read=read))
        for experiment in [study.submit(params={"guess": {"value": -value}}) for value in range(1, 7)]:
            experiment.wait(60)  # both workers start their sandboxes
        for value in range(1, count + 1):
            began = time.perf_counter()
            assert study.submit(code={"guess": f"def guess():\n    return {value}\n"}).wait(60).score == value
            took.append(time.perf_counter() - began)
    return statistics.median(took)


def table(count: int) -> str:
    load = os.getloadavg()[0]
    seconds = {name: apart(seconds_each, count, *project) for name, project in PROJECTS.items()}
    rows = [
        f"| {name} | {each:.2f} s | {each / seconds['an empty project']:.2f}x | 0.3 s |"
        for name, each in seconds.items()
    ]
    head = ["| two empty nodes in | submit to score | against an empty project | goal |", "| --- | --- | --- | --- |"]
    return "\n".join([f"{machine(load)}.", "", *head, *rows])


if __name__ == "__main__":
    command("sandbox", __doc__ or "", table, 40, what="experiments")
