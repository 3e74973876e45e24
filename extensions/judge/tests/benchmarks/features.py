"""What do the default agents reach on whole pipelines, and what does FLAML reach on the raw table in the same time?

    python -m extensions.judge.tests.benchmarks.features TABLE.csv … [--seconds 180] [--one-core] [--only agents|flaml]

Each table begins with a numeric label. It becomes a script with a forest that drops dates and columns with many
categories. A notebook of the same name is studied in its place, and must split the same rows as SCRIPT does.
FLAML gets all columns, so the agents are allowed the dropped ones too, also where one alone tells much of the label.
FLAML is in the group `bench`, with LightGBM; without that, pass `--only agents`.
"""

from __future__ import annotations

import argparse
import io
import multiprocessing
import os
import tempfile
import time
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from contextlib import contextmanager, redirect_stdout, suppress
from importlib.util import find_spec
from pathlib import Path

import pandas as pd
from sklearn.metrics import mean_absolute_error
from sklearn.model_selection import train_test_split

import hexdag_lab as hx
from tests.benchmarks.page import machine

MAX_DUMMIES = 12
SCRIPT = """import pandas as pd
from sklearn.ensemble import RandomForestRegressor
from sklearn.metrics import mean_absolute_error
from sklearn.model_selection import train_test_split

df = pd.read_csv('rows.csv')
df = df.drop(columns={dropped!r})
X = pd.get_dummies(df.drop(columns={label!r}))
X_train, X_test, y_train, y_test = train_test_split(X, df[{label!r}], random_state=42)

model = RandomForestRegressor(n_estimators={trees}, random_state=42)
model.fit(X_train, y_train)
print(mean_absolute_error(y_test, model.predict(X_test)))
"""


def text_columns(table):
    return list(table.select_dtypes(exclude=["number", "bool"]))


@contextmanager
def script_for(table, trees=60):
    dropped = [name for name in text_columns(table) if table[name].nunique() > MAX_DUMMIES]
    with tempfile.TemporaryDirectory() as folder:
        table.to_csv(Path(folder, "rows.csv"), index=False)
        script = Path(folder, "model.py")
        script.write_text(SCRIPT.format(dropped=dropped, label=table.columns[0], trees=trees))
        yield script


def cores():
    return sorted(os.sched_getaffinity(0))


def agents_figures(path, seconds):
    table = pd.read_csv(path)
    notebook = path.with_suffix(".ipynb")
    with (
        script_for(table) as script,
        redirect_stdout(io.StringIO()),
        hx.Lab(store="memory://", workers=len(cores())) as lab,
    ):
        file = notebook if notebook.exists() else script
        study = hx.improve(file, lab=lab, seconds=seconds, allow_columns=text_columns(table))
        proposal = study.wait()
        assert study.plan.train_rows + study.plan.test_rows == len(table), f"{file} has other rows than {path}"
        remarks = [f"hers {study.plan.value:.5g}", f"{len(study.experiments)} experiments", *study.errors.values()]
        if proposal is None:
            return study.plan.value, remarks
        evidence = proposal.evidence
        lines = study.experiment(evidence.experiment).lines
        return evidence.holdout_after, [*remarks, f"{lines} changed lines", evidence.verdict, proposal.title]


def flaml_figures(path, seconds):
    from flaml import AutoML

    table = pd.read_csv(path)
    features = table.iloc[:, 1:].astype(dict.fromkeys(text_columns(table), "category"))
    for name in text_columns(table):
        with suppress(ValueError):
            features[name] = pd.to_datetime(table[name], format="ISO8601").astype("datetime64[ns]")
    train, test, y_train, y_test = train_test_split(features, table.iloc[:, 0], random_state=42)
    search = AutoML()
    search.fit(
        train, y_train, task="regression", metric="mae", time_budget=seconds, n_jobs=len(cores()), seed=0, verbose=0
    )
    return mean_absolute_error(y_test, search.predict(test)), [search.best_estimator]


SEARCHES = {"agents": agents_figures, "flaml": flaml_figures}


def measure(path, search, seconds):
    """Run a search in a new process, which has the cores of this thread."""
    began = time.monotonic()
    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool:
        future = pool.submit(SEARCHES[search], path.resolve(), seconds)
    if future.exception():  # the other rows are still worth having
        return f"| {path.stem} | {search} | failed | - | {future.exception()!r} |"
    error, remarks = future.result()
    return f"| {path.stem} | {search} | {error:.5g} | {time.monotonic() - began:.0f} | {'; '.join(remarks)} |"


def report(paths, searches, seconds, *, one_core):
    load = os.getloadavg()[0]
    yield "| table | search | test error | seconds, with start and last fit | remarks |"
    yield "| --- " * 5 + "|"
    lanes = [[core] for core in cores()] if one_core else [cores()]
    with ThreadPoolExecutor(len(lanes), initializer=lambda: os.sched_setaffinity(0, lanes.pop())) as pool:
        rows = [pool.submit(measure, path, search, seconds) for path in paths for search in searches]
        yield from (row.result() for row in rows)
    yield f"\n{machine(load)}, {'with' if find_spec('lightgbm') else 'without'} LightGBM."
    yield f"Each search had {seconds:.0f} s on {'one core' if one_core else 'all cores'}."


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("tables", type=Path, nargs="+")
    parser.add_argument("--seconds", type=float, default=180, help="of each search; default: %(default)s")
    parser.add_argument("--one-core", action="store_true", help="run the searches side by side, on a core each")
    parser.add_argument("--only", choices=SEARCHES)
    options = parser.parse_args()
    chosen = [options.only] if options.only else list(SEARCHES)
    for line in report(options.tables, chosen, options.seconds, one_core=options.one_core):
        print(line, flush=True)
