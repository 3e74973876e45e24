"""How fast does the tuner experiment, against the same fits in a plain loop, and against another checkout?

    python -m extensions.judge.tests.benchmarks.pace NOTEBOOK [--experiments 40] [--against CHECKOUT]

The notebook has its model in cells of their own, which use X_train, X_test, y_train and y_test. A study is timed from
its first submission to its last result. The loop has one process with one thread on each core, and imports beforehand.
Another checkout's tuner chooses its own models, so that figure is about both their cost and the lab's.
"""

from __future__ import annotations

import argparse
import io
import json
import multiprocessing
import os
import subprocess
import sys
import tempfile
import time
from contextlib import chdir, redirect_stdout, suppress
from functools import partial
from importlib import import_module
from pathlib import Path

from sklearn.model_selection import KFold
from threadpoolctl import threadpool_limits

from extensions.judge.tests.benchmarks.features import cores
from hexdag_lab.judge.file_changes.pulling.changed_cells import read_cells
from tests.benchmarks.page import machine

CHECKOUT = Path(__file__).parents[4]
#: As text, because it also runs with release 0.3.
STUDY = """import json, sys, time, hexdag_lab as hx
assert hx.__file__.startswith({checkout!r}), hx.__file__
with hx.Lab(workers={workers}) as lab:
    if core := sys.modules.get("hexdag_lab.core.machine.studies.experiments"):
        core.with_limits = lambda study, new: new  # the loop that it is compared with runs all folds, too
    study = hx.improve({notebook!r}, lab=lab, agents=[hx.Tuner()], experiments={experiments})
    study.feed.wait(lambda state: state.study.ended or state.study.full, 3600)
    experiments = [experiment.wait() for experiment in study.experiments]
    seconds = time.time() - experiments[0].at
    assert sum(experiment.score is not None for experiment in experiments) == {experiments}, study.errors
    first = min(key for key, text in experiments[0].cells.items() if text != study.baseline.cells[key])
    texts = ["\\n".join(text for key, text in each.cells.items() if key >= first) for each in experiments]
    print(json.dumps(dict(seconds=seconds, first=first, folds=study.plan.folds, texts=texts)))
"""
NAMES = {}  #: the notebook's variables above its model, which the loop's processes inherit


def run_study(checkout, notebook, experiments):
    code = STUDY.format(checkout=str(checkout), notebook=str(notebook), experiments=experiments, workers=len(cores()))
    paths = os.pathsep.join(filter(None, [str(checkout), os.environ.get("PYTHONPATH")]))
    with tempfile.TemporaryDirectory() as home:
        output = subprocess.check_output([sys.executable, "-c", code], cwd=home, env=os.environ | {"PYTHONPATH": paths})
    return json.loads(next(line for line in output.splitlines() if line.startswith(b'{"seconds"')))


def fit_folds(text, folds):
    rows = NAMES["X_train"]
    labels = NAMES["y_train"]
    for train, test in list(KFold(max(4, folds)).split(rows))[:folds]:
        names = NAMES | {"X_train": rows.iloc[train], "y_train": labels.iloc[train]}
        exec(text, names | {"X_test": rows.iloc[test], "y_test": labels.iloc[test]})


def seconds_of_loop(notebook, study):
    os.environ["MPLBACKEND"] = "agg"
    with suppress(ImportError):
        import_module("lightgbm")
    with chdir(notebook.parent), redirect_stdout(io.StringIO()):
        exec("\n".join(text for number, text in read_cells(notebook).items() if number < study["first"]), NAMES)
        with multiprocessing.get_context("fork").Pool(len(cores()), threadpool_limits, [1]) as pool:
            began = time.monotonic()
            pool.map(partial(fit_folds, folds=study["folds"]), study["texts"], chunksize=1)
            return time.monotonic() - began


def report(notebook, experiments, other):
    load = os.getloadavg()[0]
    study = run_study(CHECKOUT, notebook, experiments)
    ours = study["seconds"]
    yield f"{experiments} experiments take {ours:.1f} s: {60 * experiments / ours:.1f} a minute."
    if other:
        theirs = run_study(other.resolve(), notebook, experiments)["seconds"]
        yield f"{other.name} takes {theirs:.1f} s, so this has {100 * theirs / ours:.0f} % of its pace (at least 90 %)."
    loop = seconds_of_loop(notebook, study)
    yield f"A plain loop takes {loop:.1f} s, so the study takes {ours / loop:.2f} times as long (at most 1.15)."
    yield f"{machine(load)}."


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("notebook", type=Path)
    parser.add_argument("--experiments", type=int, default=40, help="default: %(default)s")
    parser.add_argument("--against", type=Path, metavar="CHECKOUT", help="such as that of a release")
    options = parser.parse_args()
    for line in report(options.notebook.resolve(), options.experiments, options.against):
        print(line, flush=True)
