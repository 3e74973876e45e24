"""What do the first answer, a first check, a verdict and the start of `improve` cost, in plain runs?

    python -m extensions.judge.tests.benchmarks.edit_times [rounds] [--case NAME]... [--file FILE [OLD NEW]]...
        [--no-improve] [--write]

Each round has a new copy of the project, and times whole commands, with the start of Python. `--file` takes a notebook
or script of your own, with its folder. Its edit replaces OLD with NEW, in the file or else in a module or a setting.

CPU time includes every process that a command starts. The edit of `hotel` adds two columns, and that of the scripts
makes their trees deeper. The published `ridership` has modules, lags and five fits, and its edit swaps the month for
the day of the year. Each mistake that a check measures costs a further run.
"""

from __future__ import annotations

import argparse
import json
import os
import re
import shutil
import statistics
import tempfile
from collections.abc import Callable
from contextlib import chdir, suppress
from functools import partial
from pathlib import Path
from typing import NamedTuple

import numpy as np
import pandas as pd
import psutil

from extensions.judge.tests.benchmarks.check import HONEST
from extensions.judge.tests.plain_files.samples import notebook_text, write_rows
from tests.benchmarks.commands import Usage, family_of, run_python
from tests.benchmarks.page import machine, publish

ROWS = 8000
CATEGORIES = {"meal": 4, "segment": 6, "channel": 4, "reserved": 8, "assigned": 9, "customer": 4}
COUNTS = ("nights", "adults", "children", "cancellations", "changes", "parking", "requests")

SCRIPT = """import matplotlib.pyplot as plt
import pandas as pd
from sklearn.ensemble import RandomForestRegressor
from sklearn.metrics import mean_absolute_error, r2_score
from sklearn.model_selection import train_test_split

df = pd.read_csv("bookings.csv", parse_dates=["arrival"])
df["month"] = df["arrival"].dt.month
df = pd.get_dummies(df.drop(columns="arrival"), drop_first=True)

X, y = df.drop(columns="price"), df["price"]
X_train, X_test, y_train, y_test = train_test_split(X, y, test_size=0.25, random_state=42)
model = RandomForestRegressor(n_estimators=60, random_state=42).fit(X_train, y_train)

pred = model.predict(X_test)
print(mean_absolute_error(y_test, pred), r2_score(y_test, pred))
plt.scatter(y_test, pred, s=4)
"""
DAY_AND_YEAR = (".dt.month", '.dt.month\ndf["day"], df["year"] = df.arrival.dt.day_of_year, df.arrival.dt.year')
STUMPS = HONEST.replace("max_depth=8", "max_depth=2")
DEEPER = ("max_depth=2", "max_depth=8")

#: A kernel has its imports, and *Run all* changes only the execution counts.
RUN_ALL = """import json, sys, time, pathlib, hexdag_lab as hx
path = pathlib.Path(sys.argv[1])
hx.check(path)
if path.suffix == ".ipynb":
    notebook = json.loads(path.read_text())
    for count, cell in enumerate(notebook["cells"], 100):
        if cell["cell_type"] == "code":
            cell["execution_count"] = count
    path.write_text(json.dumps(notebook))
cpu, wall = time.process_time(), time.perf_counter()
hx.check(path)
print("took", time.process_time() - cpu, time.perf_counter() - wall)
"""

PLAIN = "a plain run"
FIRST_ANSWER = "the first answer"
FIRST_CHECK = "the whole first check"
EDITED_PLAIN = "a plain run after the edit"
EDIT_ANSWER = "the first answer after the edit"
UNCHANGED = "*Run all* without an edit"
IMPROVE = "`improve`, to its first experiment"
VERDICT = 'the whole verdict "{}"'
GOALS = {
    FIRST_ANSWER: "1.3, plus 2 s",
    EDIT_ANSWER: "1.3, plus 2 s",
    FIRST_CHECK: "2, plus 2 s",
    VERDICT.format("better"): "4, plus 2 s",
    UNCHANGED: "1 s",
}


class Case(NamedTuple):
    """`write` makes the project in the working directory. `edit` is an old text and a new one, or empty."""

    name: str
    file: str
    write: Callable[[], object]
    edit: tuple[str, ...]


def write_bookings() -> None:
    random = np.random.default_rng(0)
    days = random.integers(420, size=ROWS)
    table = pd.DataFrame({name: random.poisson(1.5, ROWS) for name in COUNTS})
    for name, count in CATEGORIES.items():
        table[name] = random.choice(list("abcdefghi"[:count]), ROWS)
    table["lead_time"] = random.integers(300, size=ROWS)
    table["arrival"] = pd.Timestamp("2016-07-01") + pd.to_timedelta(days, "D")
    season = 50 * np.cos(days / 58) + days / 12
    table["price"] = (100 + season + 8 * table["adults"] + random.normal(0, 10, ROWS)).round(2)
    table.to_csv("bookings.csv", index=False)


def write_hotel() -> None:
    write_bookings()
    Path("hotel.ipynb").write_text(notebook_text(SCRIPT.split("\n\n")))


def write_script(rows: int) -> None:
    write_rows(Path(), rows)
    Path("train.py").write_text(STUMPS)


CASES = {
    "hotel": Case("hotel", "hotel.ipynb", write_hotel, DAY_AND_YEAR),
    "script": Case("20,000 rows", "train.py", partial(write_script, 20_000), DEEPER),
    "large": Case("200,000 rows", "train.py", partial(write_script, 200_000), DEEPER),
}


def own_case(file: str, *edit: str) -> Case:
    path = Path(file).resolve()
    copy = partial(shutil.copytree, path.parent, ".", dirs_exist_ok=True, ignore=shutil.ignore_patterns(".hexdag"))
    return Case(f"{path.parent.name}/{path.name}", path.name, copy, edit)


def apply_edit(file: str, old: str, new: str) -> None:
    others = (path for path in sorted(Path().rglob("*")) if path.suffix in (".py", ".yaml", ".toml"))
    for path in (Path(file), *others):
        texts = [json.dumps(text)[1:-1] for text in (old, new)] if path.suffix == ".ipynb" else [old, new]
        if texts[0] in path.read_text():
            path.write_text(path.read_text().replace(*texts, 1))
            return
    raise SystemExit(f"no file of the project has {old!r}")


def plain_run(file: str) -> Usage:
    arguments = [file]
    if file.endswith(".ipynb"):
        cells = (cell for cell in json.loads(Path(file).read_text())["cells"] if cell["cell_type"] == "code")
        code = "\n".join("".join(cell["source"]) for cell in cells)
        arguments = ["-c", re.sub(r"(?m)^[%!].*", "", code)]
    done = run_python(*arguments)
    assert done.exit_code == 0, done.output
    return done.whole


def time_check(file: str) -> tuple[Usage, Usage, str | None]:
    """Return the times of the first answer and of the whole, and the verdict."""
    done = run_python("-m", "hexdag_lab", "check", file, "--json", event=lambda _, output: "First answer" in output)
    verdict = re.search(r'(?m)^  "verdict": (null|"\w+")', done.output)
    assert verdict is not None, done.output
    return done.at_event or done.whole, done.whole, json.loads(verdict[1])


def time_run_all(file: str) -> Usage:
    output = run_python("-c", RUN_ALL, file).output
    took = re.search(r"took (\S+) (\S+)", output)
    assert took is not None, output
    return Usage(float(took[1]), float(took[2]))


def runs_experiment(command: psutil.Process, _output: str) -> bool:
    """An attempt is a fork of the sandbox's server, in a process group of its own."""
    for process in family_of(command):
        with suppress(psutil.Error, ProcessLookupError):
            is_fork = "sandbox.server" in " ".join(psutil.Process(process.ppid()).cmdline())
            if is_fork and os.getpgid(process.pid) == process.pid:
                return True
    return False


def time_improve(file: str) -> Usage:
    done = run_python("-m", "hexdag_lab", "improve", file, "--yes", event=runs_experiment, stop_at_event=True)
    assert done.at_event is not None, done.output
    return done.at_event


def one_round(case: Case, *, with_improve: bool) -> dict[str, Usage]:
    """Return the figures in order. Each is to be compared with the last plain run before it."""
    figures = {}
    with tempfile.TemporaryDirectory() as folder, chdir(folder):
        case.write()
        figures[PLAIN] = plain_run(case.file)
        figures[FIRST_ANSWER], figures[FIRST_CHECK], _ = time_check(case.file)
        figures[UNCHANGED] = time_run_all(case.file)
        if with_improve:
            with tempfile.TemporaryDirectory() as unchecked, chdir(unchecked):
                case.write()
                figures[IMPROVE] = time_improve(case.file)
        if case.edit:
            apply_edit(case.file, *case.edit)
            figures[EDITED_PLAIN] = plain_run(case.file)
            figures[EDIT_ANSWER], whole, verdict = time_check(case.file)
            figures[VERDICT.format(verdict)] = whole
    return figures


def rows_of(case: Case, rounds: int, *, with_improve: bool) -> list[str]:
    measured = [one_round(case, with_improve=with_improve) for _ in range(rounds)]
    rows = []
    for name in measured[0]:
        usages = [figures[name] for figures in measured if name in figures]
        usage = Usage(*map(statistics.median, zip(*usages, strict=True)))
        if name in (PLAIN, EDITED_PLAIN):
            plain = usage
        cells = [f"{seconds:.1f} s | {seconds / own:.1f}" for seconds, own in zip(usage, plain, strict=True)]
        rows.append(f"| {case.name} | {name} | {' | '.join(cells)} | {GOALS.get(name, '')} |")
    return rows


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("rounds", type=int, nargs="?", default=3, help="default: %(default)s")
    parser.add_argument("--case", action="append", choices=CASES, default=[], help="default: all, without --file")
    parser.add_argument("--file", action="append", nargs="+", default=[], help="FILE, or FILE OLD NEW")
    parser.add_argument("--no-improve", action="store_true", help="leave out the start of improve")
    parser.add_argument("--write", action="store_true", help="put the table into README.md")
    options = parser.parse_args()
    if any(len(words) not in (1, 3) for words in options.file):
        parser.error("--file takes FILE, or FILE OLD NEW")
    cases = [*(CASES[name] for name in options.case), *(own_case(*words) for words in options.file)]
    load = os.getloadavg()[0]
    lines = ["| file | | CPU time | in plain runs | wall time | in plain runs | goal |", "|" + " --- |" * 7]
    print(*lines, sep="\n")
    for case in cases or CASES.values():
        rows = rows_of(case, options.rounds, with_improve=not options.no_improve)
        print(*rows, sep="\n", flush=True)
        lines += rows
    if options.write:
        publish("edit_times", "\n".join([f"{machine(load)}.", "", *lines]))


if __name__ == "__main__":
    main()
