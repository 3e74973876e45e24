"""Are the built-in agents ahead of AutoGluon, in the same time on one core?

    sh .ci/automl
    python -m extensions.judge.tests.benchmarks.search SOURCES RESULTS --lightgbm FOLDER [--jobs 2]

SOURCES has checkouts of the repositories that sources.py lists. FOLDER has LightGBM, from
`pip install --no-deps --target FOLDER lightgbm`. RESULTS keeps each run's predictions, log and diff, and the same
command continues; delete a run's folder to repeat it. It needs Linux, and an idle machine.

Each table has an ordinary script with a seeded 70/30 split, and most scripts drop the awkward columns. Columns that
tell the label are removed for everybody. We run `hexdag-lab improve FILE --seconds 180`, approve whatever it proposes,
pull, and run the script. AutoGluon gets all columns and the script's metric, and uses eight bagged folds, LightGBM,
XGBoost and CatBoost. Without PyTorch, it has neither neural networks nor its calibration for log loss. In the published
run, the other core ran other work.

For AUC, the error is 1 - AUC. The intervals come from 2,000 paired resamples of the test rows. The five new tables were
chosen before any agent ran on them; `--tables` can run five more on which the agents were developed.

All dropped columns and their counts close at most a third of the gap on bird_strikes and comics. On elevators, the mean
of boosting and extra trees closes most of it, but the agents write no such blends.
"""

from __future__ import annotations

import argparse
import os
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from importlib.util import find_spec
from pathlib import Path

from extensions.judge.tests.benchmarks.search.contenders import HERE, HERS, OURS, RIVALS, Entry, Settings, run_entry
from extensions.judge.tests.benchmarks.search.report import report
from extensions.judge.tests.benchmarks.search.tasks import DEFAULT_TABLES, TASKS, Task
from tests.benchmarks.page import machine


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("sources", type=absolute)
    add("results", type=absolute)
    add("--tables", nargs="*", choices=TASKS, default=DEFAULT_TABLES, help="default: %(default)s")
    add("--contenders", nargs="*", choices=[*OURS, *RIVALS], default=[*OURS, "autogluon"], help="default: not FLAML")
    add("--also", type=absolute, metavar="FILE", help="a notebook or script for our agents alone; its folder is copied")
    add("--seconds", type=float, default=180, help="the limit of each search; default: %(default)s")
    add("--jobs", type=int, default=1, help="runs at a time, each on a core of its own")
    add("--lightgbm", type=absolute, metavar="FOLDER", help="for ours-lightgbm")
    add("--automl", type=absolute, default=".venv-automl", metavar="FOLDER", help="the environment of .ci/automl")
    add("--report", action="store_true", help="run nothing, and print what RESULTS has of these tables")
    options = parser.parse_args()
    if not options.report and (problem := find_problem(options)):
        parser.error(problem)
    return options


def absolute(text: str) -> Path:
    return Path(text).resolve()


def find_problem(options: argparse.Namespace) -> str | None:
    """Find what would spoil a run, before any time is spent."""
    cores = len(os.sched_getaffinity(0))
    if not 1 <= options.jobs <= cores:
        return f"--jobs must be from 1 to {cores}, the number of cores"
    if not (options.automl / "complete").exists():
        return f"{options.automl} does not have the rivals; run `sh .ci/automl {options.automl}`"
    if "ours-lightgbm" in options.contenders and not (options.lightgbm and (options.lightgbm / "lightgbm").is_dir()):
        return "ours-lightgbm needs --lightgbm FOLDER, from `pip install --no-deps --target FOLDER lightgbm`"
    if "ours-sklearn" in options.contenders and find_spec("lightgbm"):
        return "ours-sklearn needs a Python without LightGBM; use that of `make install`, without PYTHONPATH"
    if options.also and not options.also.is_file():
        return f"--also needs a notebook or a script, and {options.also} is none"
    if options.also and options.results.is_relative_to(options.also.parent):
        return f"{options.also.parent} is copied for each run, so RESULTS must be elsewhere"
    return None


def make_table(task: Task, sources: Path, settings: Settings) -> None:
    csv = task.csv(settings.results)
    if csv.exists():
        return
    csv.parent.mkdir(parents=True, exist_ok=True)
    subprocess.run([settings.automl / "bin" / "python", "-P", HERE / "sources.py", sources, task.name, csv], check=True)


def attempt(entry: Entry) -> None:
    began = time.monotonic()
    try:
        run_entry(entry)
        outcome = f"done in {time.monotonic() - began:.0f} s"
    except Exception as error:  # the other runs are still worth having
        outcome = f"FAILED: {error!r}; see {entry.folder / 'log.txt'}"
    print(f"{entry.name}, {entry.contender}: {outcome}", file=sys.stderr, flush=True)


def run_all(entries: list[Entry], jobs: int) -> None:
    cores = sorted(os.sched_getaffinity(0))
    # On Linux this pins only the thread, and the processes that it starts.
    pool = ThreadPoolExecutor(jobs, initializer=lambda: os.sched_setaffinity(0, [cores.pop()]))
    try:
        list(pool.map(attempt, [entry for entry in entries if not entry.is_done]))
    finally:
        pool.shutdown(cancel_futures=True)


def main() -> int:
    options = parse_options()
    settings = Settings(options.results, options.seconds, options.automl, options.lightgbm)
    tasks = [TASKS[name] for name in options.tables]
    files = [options.also] if options.also else []
    ours = [contender for contender in options.contenders if contender in OURS]
    entries = [Entry(task, contender, settings) for task in tasks for contender in [HERS, *options.contenders]]
    entries += [Entry(file, contender, settings) for file in files for contender in ours]
    if options.report:
        print(report([*tasks, *files], settings))
        return 0
    load = os.getloadavg()[0]
    for task in tasks:
        make_table(task, options.sources, settings)
    run_all(entries, options.jobs)
    print(f"{machine(load)}; {options.seconds:g} s on one core.\n")
    print(report([*tasks, *files], settings))
    return 0 if all(entry.is_done for entry in entries) else 1


if __name__ == "__main__":
    sys.exit(main())
