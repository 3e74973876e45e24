"""What does a study cost beside a script and git?

    python -m tests.benchmarks.studies [JOURNEYS] [--write]

JOURNEYS is a folder with `housing` and `forecast`, each with `pipeline.py`, its data, `experiments.json`, and
`plain.py`, which replays the experiments with a script and git. Without it, their rows are left out.
"""

from __future__ import annotations

import argparse
import json
import math
import multiprocessing
import os
import re
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ProcessPoolExecutor
from contextlib import chdir, redirect_stdout
from importlib import import_module
from pathlib import Path

import psutil

import hexdag_lab as hx
from tests.benchmarks.page import machine, publish

JOURNEYS = {"housing": ("evaluate.rmse", ["features", "model"]), "forecast": ("score", ["features", "predict"])}


def apart(function, *arguments):
    """Call a function in a new process and an empty folder."""
    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool:
        return pool.submit(_in_empty_folder, function, *arguments).result()


def _in_empty_folder(function, *arguments):
    with tempfile.TemporaryDirectory() as home, chdir(home), redirect_stdout(sys.stderr):
        return function(*arguments)


def as_study(folder: Path) -> tuple[float, int, list[float | None], bool]:
    """The seconds from opening to the last score, a person's decisions, the scores, and whether the pulled file has
    the approved score. Each experiment waits for the one before it, as in the script."""
    for file in filter(Path.is_file, folder.iterdir()):
        shutil.copyfile(file, file.name)
    sys.path.insert(0, str(Path.cwd()))
    objective, may_change = JOURNEYS[folder.name]
    with hx.Lab(owner="dana") as lab:
        lab.add_agent(hx.Agent("claude", role="executor"))
        run = lab.start(import_module("pipeline").dag)
        run.wait(600)
        began = time.perf_counter()
        study = run.improve(objective, best="min", may_change=may_change, holdout="final", agents=["claude"])
        made = {"baseline": study.baseline}
        for one in json.loads(Path("experiments.json").read_text()):
            change = {key: one[key] for key in ("code", "params", "reason")}
            made[one["name"]] = study.submit(**change, base=made[one["base"]], by="claude").wait(600)
        seconds = time.perf_counter() - began
        proposal = study.propose()
        proposal.vote("dana", "approve")
        run.wait(600)
        run.pull("pipeline.py")
        decisions = sum(
            p.by == "dana" or any(b.voter == "dana" for b in p.tally.ballots) for p in run.proposals.values()
        )
        scores, approved = [one.score for one in study.experiments], proposal.evidence.after
    return seconds, decisions, scores, math.isclose(_score_of_file(objective), approved, rel_tol=1e-9)


def _score_of_file(objective: str) -> float:
    node, _, metric = objective.partition(".")
    program = (
        "import hexdag_lab as hx, numpy, pipeline\n"
        "with hx.Lab(pool='inline', store='memory://') as lab:\n"
        f"    value = lab.start(pipeline.dag).wait()[{node!r}]\n"
        f"print(float(numpy.mean(value[{metric!r}] if {metric!r} else value)))"
    )
    threads = dict.fromkeys(("OMP_NUM_THREADS", "OPENBLAS_NUM_THREADS"), "1")
    return float(subprocess.check_output([sys.executable, "-c", program], env=os.environ | threads))


def as_script(folder: Path) -> tuple[float, list[float | None]]:
    """The seconds and the scores of the script."""
    said = subprocess.run([sys.executable, folder / "plain.py"], capture_output=True, text=True, check=False).stdout
    *lines, last = said.splitlines()[1:]
    scores = [None if (word := line.split()[1]) == "raises" else float(word) for line in lines]
    return float(re.search(r"in ([\d.]+) s", last)[1]), scores


def journey(folder: Path) -> str:
    script, theirs = as_script(folder)
    seconds, decisions, ours, pulled = apart(as_study, folder)
    same = sum(
        a == b or (None not in (a, b) and math.isclose(a, b, rel_tol=1e-5)) for a, b in zip(ours, theirs, strict=True)
    )
    assert pulled, "the pulled file gives another score than the approved one"
    figure = f"{seconds / script:.2f}x ({seconds:.0f} s against {script:.0f} s); {decisions} decisions of a person"
    return f"| {folder.name}, {len(ours)} experiments, against the script | {figure}; {same} equal scores |"


@hx.node
def guess(value: int = 0):
    return value


@hx.node
def loss(guess):
    return guess


def empty(count: int) -> tuple[float, float, float, float]:
    """The median and mean seconds, and the bytes of memory and of disk, for each experiment of two empty nodes."""

    def disk() -> int:
        return sum(file.stat().st_size for file in Path().rglob("*") if file.is_file() and "-wal" not in file.name)

    took = []
    with hx.Lab() as lab:
        run = lab.start(hx.Dag.of(guess, loss))
        run.wait(60)
        study = run.improve("loss", may_change=["guess"], experiments=count + 10)
        for one in [study.submit(params={"guess": {"value": -value}}) for value in range(1, 7)]:
            one.wait(60)  # both workers start their sandboxes
        memory = psutil.Process().memory_info().rss
        for value in range(1, count + 1):
            began = time.perf_counter()
            code = {"guess": f"def guess():\n    return {value}\n"}
            assert study.submit(code=code).wait(60).score == value
            took.append(time.perf_counter() - began)
        memory = psutil.Process().memory_info().rss - memory
    return statistics.median(took), statistics.mean(took), memory / count, disk() / count


def table(journeys: Path | None) -> str:
    load = os.getloadavg()[0]
    rows = [journey(journeys.resolve() / name) for name in JOURNEYS] if journeys else []
    few, many = apart(empty, 100), apart(empty, 1000)
    grown = ", ".join(f"{what} {many[i] / few[i]:.2f}x" for i, what in ((1, "time"), (2, "memory"), (3, "disk")))
    each = f"{many[2] / 1000:.0f} kB and {many[3] / 1000:.0f} kB"
    rows += [
        f"| an experiment of two empty nodes, submit to score | {few[0]:.2f} s |",
        f"| each of 1,000 such experiments, against each of 100 | {grown} ({each}) |",
    ]
    return "\n".join([f"{machine(load)}.", "", "| | |", "| --- | --- |", *rows])


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("journeys", type=Path, nargs="?")
    parser.add_argument("--write", action="store_true", help="put the table into docs/benchmarks.md")
    options = parser.parse_args()
    print(text := table(options.journeys))
    if options.write:
        publish("studies", text)
