"""What does a study cost beside a script and git?

    python -m tests.benchmarks.studies [EXPERIMENTS] [--write]

Both sides make the experiments of `workloads`, each after the one before, and may use all cores. Both have run the
baseline before the clock starts. The study's time runs from `run.improve` to the evidence of its proposal, so it has
the control, the holdout and the final fits, none of which the script does.
"""

from __future__ import annotations

import math
import multiprocessing
import os
import sys
import tempfile
import time
from concurrent.futures import ProcessPoolExecutor
from contextlib import chdir, redirect_stdout
from importlib import import_module
from pathlib import Path
from typing import NamedTuple

import hexdag_lab as hx
from tests.benchmarks.page import command, machine
from tests.benchmarks.workloads import Workload, workload
from tests.benchmarks.workloads.with_git import Repository


class Series(NamedTuple):
    """The time of all experiments, and the score of each; None for one that fails."""

    seconds: float
    scores: list[float | None]


def apart(function, *arguments):
    """Call a function in a new process and an empty folder."""
    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool:
        return pool.submit(_in_empty_folder, function, *arguments).result()


def _in_empty_folder(function, *arguments):
    with tempfile.TemporaryDirectory() as home, chdir(home), redirect_stdout(sys.stderr):
        return function(*arguments)


def finished_run(lab: hx.Lab, work: Workload) -> hx.Run:
    """Write a pipeline into the working directory, and run it."""
    Path("pipeline.py").write_text(work.source, "utf-8")
    sys.path.insert(0, str(Path.cwd()))
    run = lab.start(import_module("pipeline").dag, run_id=work.name)
    run.wait(600)
    return run


def as_study(work: Workload) -> Series:
    with hx.Lab(owner="dana") as lab:
        lab.add_agent(hx.Agent("agent", role="executor"))
        run = finished_run(lab, work)
        began = time.perf_counter()
        study = run.improve(work.objective, best="min", may_change=work.may_change, holdout="final", agents=["agent"])
        experiments = {"baseline": study.baseline}
        for idea in work.ideas:
            base = experiments[idea.base]
            experiment = study.submit(code=idea.code, params=idea.params, reason=idea.reason, base=base, by="agent")
            experiments[idea.name] = experiment.wait(600)
        evidence = study.propose().evidence
        seconds = time.perf_counter() - began
        assert evidence.verdict != "unchecked", evidence  # without a verdict, the final fits may be left out
        return Series(seconds, [experiment.score for experiment in study.experiments])


def as_script(work: Workload) -> Series:
    with tempfile.TemporaryDirectory() as folder:
        repository = Repository(work, Path(folder))
        assert repository.score() is not None, "the baseline fails"
        began = time.perf_counter()
        scores = [repository.try_out(idea) for idea in work.ideas]
        return Series(time.perf_counter() - began, scores)


def is_same_score(ours: float | None, theirs: float | None) -> bool:
    if ours is None or theirs is None:
        return ours is theirs
    return math.isclose(ours, theirs, rel_tol=1e-5)


def row(work: Workload) -> str:
    script, study = as_script(work), apart(as_study, work)
    assert all(map(is_same_score, study.scores, script.scores, strict=False)), (
        f"{study.scores} differs from {script.scores}"
    )
    times = f"{script.seconds:.1f} s | {study.seconds:.1f} s | {study.seconds / script.seconds:.2f}x"
    return f"| {work.name} | {len(work.ideas)} | {times} |"


def table(experiments: int) -> str:
    load = os.getloadavg()[0]
    rows = [row(workload(name, experiments)) for name in ("housing", "forecast")]
    head = ["| pipeline | experiments | script and git | study | ratio |", "| --- | --- | --- | --- | --- |"]
    return "\n".join([f"{machine(load)}.", "", *head, *rows])


if __name__ == "__main__":
    command("studies", __doc__, table, 12, what="experiments")
