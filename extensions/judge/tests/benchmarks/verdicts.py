"""How often does a study say "better": without an effect, and for a gain of four standard errors?

    python -m extensions.judge.tests.benchmarks.verdicts [HOLDOUTS] [--write]

Each holdout has new rows, and its scores go to the rule in this process. The truth comes from 240,000 other rows and
100 other fits: they give the true gain, and the size of a holdout on which that is four standard errors.

A whole study takes seconds, so one runs for every 20 holdouts, in the sandbox. It tries three values of an unused
parameter, or three other inputs of the same quality, and proposes the best.
"""

from __future__ import annotations

import io
import multiprocessing
import tempfile
import warnings
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ProcessPoolExecutor
from contextlib import chdir, redirect_stdout
from typing import NamedTuple

import numpy as np
from sklearn.ensemble import RandomForestRegressor
from sklearn.neural_network import MLPRegressor

import hexdag_lab as hx
from hexdag_lab.judge.plain_files.judging.comparison.verdict import PairedScores, judge
from tests.benchmarks.page import command
from tests.benchmarks.scores import auc, f1, rmse

MANY_ROWS, MANY_FITS, REPEATS = 240_000, 100, 5
HOLDOUTS_PER_STUDY = 20
GROUP_SIZES = (5, 10, 15, 30)
BLOCK = sum(GROUP_SIZES)  #: rows; each sample is a multiple of it
TRAINING, OTHER = 10**6, 10**6 + 1  #: the seeds of rows that no study scores


class Rows(NamedTuple):
    features: np.ndarray
    labels: np.ndarray
    groups: np.ndarray | None = None


def curve(seed, count):
    rng = np.random.default_rng(seed)
    X = rng.normal(size=(count, 4))
    return Rows(X, np.sin(2 * X[:, 0]) + X[:, 1] * X[:, 2] + rng.normal(0, 0.5, count))


def classes(seed, count, positives):
    """Four sensors of the same quality measure the class."""
    rng = np.random.default_rng(seed)
    labels = rng.random(count) < positives
    signal = 1.5 * labels + rng.normal(-0.6, 0.7, count)
    return Rows(signal[:, None] + rng.normal(0, 0.7, (count, 4)), labels)


def rare_class(seed, count):
    return classes(seed, count, 0.04)


def common_class(seed, count):
    return classes(seed, count, 0.2)


def patients(seed, count):
    """Each of four sensors has an error for each patient, so rows are not independent."""
    rng = np.random.default_rng(seed)
    sizes = np.tile(GROUP_SIZES, count // BLOCK)
    groups = np.repeat(np.arange(len(sizes)), sizes)
    labels = rng.normal(size=count)
    errors = rng.normal(size=(len(sizes), 4))[groups] + rng.normal(0, 0.5, (count, 4))
    return Rows(labels[:, None] + errors, labels, groups)


def forest(features, leaf=40, unused=0):
    train = curve(TRAINING, 240)
    return RandomForestRegressor(8, min_samples_leaf=leaf).fit(train.features, train.labels).predict(features)


def network(features, steps=12, unused=0):
    train = curve(TRAINING, 240)
    with warnings.catch_warnings(action="ignore"):  # it has not converged
        model = MLPRegressor(hidden_layer_sizes=(16,), solver="lbfgs", max_iter=steps).fit(train.features, train.labels)
    return model.predict(features)


def sensor(features, column=0, blend=0.0):
    return (1 - blend) * features[:, column] + blend * features[:, -1 - column]


class Task(NamedTuple):
    title: str
    rows: Callable[[int, int], Rows]
    predict: Callable
    metric: Callable
    best: str
    no_effect: tuple[dict, ...]
    gain: dict


UNUSED = tuple({"unused": value} for value in (1, 2, 3))
OTHER_SENSORS = tuple({"column": column} for column in (1, 2, 3))
TASKS = (
    Task("unseeded forest, RMSE", curve, forest, rmse, "min", UNUSED, {"leaf": 3}),
    Task("unseeded small network, RMSE", curve, network, rmse, "min", UNUSED, {"steps": 40}),
    Task("AUC with 4 % positives", rare_class, sensor, auc, "max", OTHER_SENSORS, {"blend": 0.2}),
    Task("F1", common_class, sensor, f1, "max", OTHER_SENSORS, {"blend": 0.3}),
    Task("rows in groups, with `groups=`", patients, sensor, rmse, "min", OTHER_SENSORS, {"blend": 0.5}),
)


# -- the truth


class Truth:
    """The predictions of many fits of the baseline and of a change, on many rows."""

    def __init__(self, task, change):
        self._task, self._rows = task, task.rows(OTHER, MANY_ROWS)
        fits = 1 if task.predict is sensor else MANY_FITS
        self._before, self._after = (
            np.array([task.predict(self._rows.features, **params) for _ in range(fits)], np.float32)
            for params in ({}, change)
        )
        self.gain = self._gain(range(fits), range(fits), slice(None))

    def _gain(self, old_fits, new_fits, rows):
        labels, metric = self._rows.labels[rows], self._task.metric
        before = np.mean([metric(labels, self._before[fit, rows]) for fit in old_fits])
        after = np.mean([metric(labels, self._after[fit, rows]) for fit in new_fits])
        return before - after if self._task.best == "min" else after - before

    def in_standard_errors(self, count):
        """The gain, divided by the spread of what a holdout of this many rows shows with the fits of a verdict."""
        rng, fits = np.random.default_rng(0), len(self._before)
        gains = []
        for start in rng.integers((MANY_ROWS - count) // BLOCK, size=1000) * BLOCK:
            old, new = rng.choice(fits, (2, min(fits, REPEATS)))
            gains.append(self._gain(old, new, slice(start, start + count)))
        return self.gain / np.std(gains, ddof=1)

    def rows_for(self, standard_errors):
        """The size of the holdout on which the gain is nearest to this many standard errors."""
        low, high = 2, 100
        while high - low > 1:
            middle = (low + high) // 2
            if self.in_standard_errors(middle * BLOCK) < standard_errors:
                low = middle
            else:
                high = middle
        return min(low * BLOCK, high * BLOCK, key=lambda count: abs(self.in_standard_errors(count) - standard_errors))


# -- the rule


def verdict_of_rule(task, change, seed, count):
    rows = task.rows(seed, count)
    fits = 1 if task.predict is sensor else REPEATS

    def scores(params):
        predictions = [task.predict(rows.features, **params) for _ in range(fits)]
        return [hx.score(task.metric, rows.labels, fit, groups=rows.groups, best=task.best) for fit in predictions]

    return judge(PairedScores(scores({}), scores(change)), best=task.best).verdict


# -- the studies


def graph(task, count):
    """The labels reach only the objective and the holdout, which score one half of the rows each."""
    draw, metric, best = task.rows, task.metric, task.best

    def features(seed):
        return draw(seed, 2 * count).features

    def answers(seed):
        return draw(seed, 2 * count)[1:]

    def scored(predict, answers, half):
        rows = slice(half * count, (half + 1) * count)
        labels, groups = answers
        return hx.score(metric, labels[rows], predict[rows], groups=None if groups is None else groups[rows], best=best)

    return hx.Dag.of(
        features,
        answers,
        hx.NodeSpec("predict", task.predict),
        hx.NodeSpec("objective", scored, params={"half": 0}),
        hx.NodeSpec("holdout", scored, params={"half": 1}),
    )


def verdict(lab, dag, seed, changes):
    run = lab.start(dag, inputs={"seed": seed})
    run.wait(600)
    study = run.improve("objective", may_change=["predict"], holdout="holdout", repeats=REPEATS)
    experiments = [study.submit(params={"predict": change}, base="baseline") for change in changes]
    best = max(experiments, key=lambda experiment: experiment.wait(600).gain)
    proposal = study.propose(best, timeout=600)
    proposal.withdraw()
    return proposal.evidence.verdict


def verdicts_of(dag, changes, studies):
    with (
        tempfile.TemporaryDirectory() as home,
        chdir(home),
        redirect_stdout(io.StringIO()),
        hx.Lab(pool="inline", store="memory://") as lab,
    ):
        return Counter(verdict(lab, dag, seed, changes) for seed in range(studies))


def row(task, holdouts):
    truth = Truth(task, task.gain)
    count = truth.rows_for(4)
    cells = [task.title, f"{count:,}"]
    for change in (task.no_effect[0], task.gain):
        verdicts = Counter(verdict_of_rule(task, change, seed, count) for seed in range(holdouts))
        assert not verdicts["unchecked"], verdicts
        cells.append(f"{100 * verdicts['better'] / holdouts:.1f} %")
    cells.insert(3, f"{truth.in_standard_errors(count):+.1f}")
    of_studies = verdicts_of(graph(task, count), task.no_effect, holdouts // HOLDOUTS_PER_STUDY)
    assert not of_studies["unchecked"], of_studies
    cells.append(f"{of_studies['better']} of {of_studies.total()}")
    print(cells, flush=True)
    return f"| {' | '.join(cells)} |"


def table(holdouts):
    with ProcessPoolExecutor(2, multiprocessing.get_context("spawn"), max_tasks_per_child=1) as pool:
        rows = list(pool.map(row, TASKS, [holdouts] * len(TASKS)))
    head = (
        f'| {holdouts} holdouts | rows | no effect: "better" | a true gain | "better" '
        '| whole studies without an effect: "better" |'
    )
    return "\n".join([head, "| --- " * 6 + "|", *rows])


if __name__ == "__main__":
    command("verdicts", __doc__ or "", table, 400, what="holdouts")
