"""What do 40 experiments of the tuner gain, what does FLAML gain in the same time, and what is the lab's share of it?

    python -m extensions.judge.tests.benchmarks.tuner [TABLES]

Each table becomes a script with a default tree or linear model, and `hx.improve` studies it on one worker with one
thread. The search sees half of the rows, and the other half gives the true gain. FLAML gets the same half, one thread,
and as many seconds as the study took. It is in the group `bench`; without it, its column is left out.
"""

from __future__ import annotations

import io
import multiprocessing
import os
import statistics
import tempfile
import time
import warnings
from collections.abc import Callable
from concurrent.futures import ProcessPoolExecutor
from contextlib import chdir, contextmanager, redirect_stdout
from importlib.util import find_spec
from pathlib import Path
from typing import NamedTuple

import pandas as pd
from sklearn import datasets, metrics

import hexdag_lab as hx
from tests.benchmarks.page import command, machine

EXPERIMENTS = 40
FLAML_METRICS = {"log_loss": "log_loss", "accuracy_score": "accuracy", "root_mean_squared_error": "rmse"}
SCRIPT = """import pandas as pd
from sklearn.metrics import {metric}
from sklearn.model_selection import train_test_split
from sklearn.{module} import {name}

X = pd.read_csv("rows.csv")
y = X.pop("target")
X_train, X_test, y_train, y_test = train_test_split(X, y, test_size=0.5, random_state=0)

model = {model}
model.fit(X_train, y_train)
score = {metric}(y_test, model.{method}(X_test))
"""


class Table(NamedTuple):
    title: str
    load: Callable[[], pd.DataFrame]
    model: str
    metric: str

    @property
    def method(self):
        return "predict_proba" if self.metric == "log_loss" else "predict"

    def script(self):
        module = "tree" if "Tree" in self.model else "linear_model"
        name = self.model.partition("(")[0]
        return SCRIPT.format(metric=self.metric, module=module, name=name, model=self.model, method=self.method)

    def gain(self, before, after):
        return after - before if self.metric.endswith("_score") else before - after


def cancer():
    return datasets.load_breast_cancer(as_frame=True).frame


def diabetes():
    return datasets.load_diabetes(as_frame=True).frame


def digits():
    frame = datasets.load_digits(as_frame=True).frame
    return frame.assign(target=frame["target"] % 2)


def cars():
    from vega_datasets import local_data

    frame = local_data.cars().dropna().drop(columns="Name").rename(columns={"Miles_per_Gallon": "target"})
    return pd.get_dummies(frame.assign(Year=frame["Year"].dt.year), dtype=float)


def weather():
    from vega_datasets import local_data

    frame = local_data.seattle_weather()
    frame = frame.assign(target=(frame["weather"] == "sun").astype(int), day=frame["date"].dt.dayofyear)
    return frame.drop(columns=["date", "weather"])


def gapminder():
    from plotly import data

    frame = data.gapminder().rename(columns={"lifeExp": "target"})
    return pd.get_dummies(frame[["continent", "year", "pop", "gdpPercap", "target"]], dtype=float)


TABLES = (
    Table("cars: miles per gallon", cars, "LinearRegression()", "root_mean_squared_error"),
    Table("digits: odd or even", digits, "DecisionTreeClassifier()", "accuracy_score"),
    Table("Gapminder: life expectancy", gapminder, "LinearRegression()", "root_mean_squared_error"),
    Table("Seattle's weather: sun", weather, "LogisticRegression()", "log_loss"),
    Table("breast cancer", cancer, "DecisionTreeClassifier()", "accuracy_score"),
    Table("diabetes", diabetes, "DecisionTreeRegressor()", "root_mean_squared_error"),
)


class Figures(NamedTuple):
    """Scores on the other rows, and the seconds that each search had."""

    before: float
    tuned: float
    flaml: float | None
    seconds: float


@contextmanager
def one_worker():
    with (
        tempfile.TemporaryDirectory() as home,
        chdir(home),
        redirect_stdout(io.StringIO()),
        hx.Lab(workers=1) as lab,
    ):
        yield lab


def seconds_of_search(study):
    """Wait for all experiments, and return the time from the first submission to the last result."""
    study.feed.wait(lambda state: state.study.ended or state.study.full, 3600)
    last = study.experiments[-1].wait()
    seconds = time.time() - study.experiments[0].at
    assert last.id == f"e{EXPERIMENTS}", study.errors
    study.stop()
    return seconds


def names_after(script):
    """Run a script, and return its variables."""
    names = {}
    exec(f"import numpy\nnumpy.random.seed(0)\n{script}", names)
    return names


def flaml_score(table, names, seconds):
    from flaml import AutoML

    task = "regression" if table.metric.endswith("_error") else "classification"
    options = {"metric": FLAML_METRICS[table.metric], "time_budget": seconds, "n_jobs": 1, "seed": 0, "verbose": 0}
    search = AutoML()
    search.fit(names["X_train"], names["y_train"], task=task, **options)
    return getattr(metrics, table.metric)(names["y_test"], getattr(search, table.method)(names["X_test"]))


def measured(table):
    warnings.simplefilter("ignore")
    script = table.script()
    with one_worker() as lab:
        table.load().to_csv("rows.csv", index=False)
        Path("model.py").write_text(script)
        study = hx.improve("model.py", lab=lab, agents=[hx.Tuner()], experiments=EXPERIMENTS)
        seconds = seconds_of_search(study)
        number, text = max(study.cells.items())
        baseline, tuned = names_after(script), names_after(script.replace(text, study.best.cells[number]))
    flaml = flaml_score(table, baseline, seconds) if find_spec("flaml") else None
    figures = Figures(baseline["score"], tuned["score"], flaml, seconds)
    print(table.title, figures, flush=True)
    return figures


@hx.node
def fit(rate: float = 0.05, depth: int = 6, trees: int = 100, share: float = 0.5):
    time.sleep(1)
    return abs(rate - 0.2) + abs(depth - 9) / 20 + abs(trees - 250) / 500 + abs(share - 0.8)


@hx.node
def loss(fit):
    return fit


def own_share():
    """The part of a study's time in which no fit runs, if each takes a second."""
    with one_worker() as lab:
        run = lab.start(hx.Dag.of(fit, loss))
        run.wait()
        study = run.improve("loss", may_change=["fit"], agents=[hx.Tuner()], experiments=EXPERIMENTS)
        return 1 - EXPERIMENTS / seconds_of_search(study)


def share_of_flaml(table, figures):
    """The tuner's gain over FLAML's. Where FLAML gains nothing, it is 1 unless the tuner is worse still."""
    ours, theirs = table.gain(figures.before, figures.tuned), table.gain(figures.before, figures.flaml)
    return ours / theirs if theirs > 0 else float(ours >= theirs)


def report(count):
    load, tables = os.getloadavg()[0], TABLES[:count]
    os.environ.update(OMP_NUM_THREADS="1", OPENBLAS_NUM_THREADS="1")
    with ProcessPoolExecutor(2, multiprocessing.get_context("spawn"), max_tasks_per_child=1) as pool:
        results = list(zip(tables, pool.map(measured, tables), strict=True))
    lines = ["| table | her model | metric | her score | the tuner's | FLAML's | seconds each |", "| --- " * 7 + "|"]
    for table, figures in results:
        scores = " | ".join("-" if score is None else f"{score:.3f}" for score in figures[:3])
        lines.append(f"| {table.title} | `{table.model}` | `{table.metric}` | {scores} | {figures.seconds:.0f} |")
    gains = sum(table.gain(figures.before, figures.tuned) > 0 for table, figures in results)
    lines += ["", f"| {EXPERIMENTS} experiments | measured | goal |", "| --- " * 3 + "|"]
    lines.append(f"| tables with a true gain | {gains} of {len(tables)} | at least 5 of 6 |")
    if find_spec("flaml"):
        median = statistics.median(share_of_flaml(*result) for result in results)
        lines.append(f"| its gain against FLAML's, in the median | {100 * median:.0f} % | at least 90 % |")
    lines.append(f"| the lab's share of the time, with fits of a second | {100 * own_share():.0f} % | at most 15 % |")
    return "\n".join([f"{machine(load)}.", "", *lines])


if __name__ == "__main__":
    command(None, __doc__ or "", report, len(TABLES), what="tables")
