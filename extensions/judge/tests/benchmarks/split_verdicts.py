"""How often is the verdict "better" with groups, time and cross-validation, without an effect and with one?

    python -m extensions.judge.tests.benchmarks.split_verdicts [STUDIES] [--write]

Each script is prepared once, for its holdout and its groups or blocks. A simulated study draws new labels, and new
errors for two models on those rows: correlated at 0.8 within a group or from one day to the next. The gain shrinks the
second model's errors until it is four true standard errors, which 4,000 other draws give.
"""

from __future__ import annotations

import tempfile
from pathlib import Path

import numpy as np
import pandas as pd
from scipy.optimize import brentq
from scipy.signal import lfilter

from extensions.judge.tests.plain_files.evaluations import FOLDS, GROUPS, TIME
from extensions.judge.tests.plain_files.visits import READ, XY, prepare, write_script
from hexdag_lab.core.evidence.verdict_rule import confidence_of, verdict_of
from hexdag_lab.judge.plain_files.rows.time_order import longer_season
from hexdag_lab.judge.plain_files.study.graph import scores_of
from hexdag_lab.scores.comparison import compared
from tests.benchmarks.page import command

ROWS, CORRELATION = 2000, 0.8
SCRIPTS = {
    "groups": READ + XY + GROUPS["ids"],
    "time": TIME["no shuffle"],
    "cross-validation": READ + XY + FOLDS["a loop"],
}


def drifting(rng, count, rows):
    return lfilter([(1 - CORRELATION**2) ** 0.5], [1, -CORRELATION], rng.normal(size=(count, rows + 50)))[:, 50:]


def draw_errors(rng, truth, count):
    rows = len(truth.labels)
    if truth.is_ordered:
        return drifting(rng, count, rows)
    own = rng.normal(size=(count, rows))
    if truth.groups is None:
        return own
    shared = rng.normal(size=(count, truth.groups.max() + 1))[:, truth.groups]
    return CORRELATION**0.5 * shared + (1 - CORRELATION) ** 0.5 * own


def factor_for_gain(rng, truth):
    before, after = (np.abs(draw_errors(rng, truth, 4000)).mean(axis=1) for _ in range(2))
    return brentq(lambda factor: (before - factor * after).mean() / (before - factor * after).std() - 4, 0, 1)


def is_better(rng, truth, scorers, factor):
    rows = len(truth.labels)
    if truth.is_ordered and longer_season(drifting(rng, 1, ROWS - rows)[0], rows):
        return False
    labels, before, after = draw_errors(rng, truth, 3)
    sides = (
        scores_of([labels + errors], truth._replace(labels=labels), scorers) for errors in (before, factor * after)
    )
    change = compared(*([side[scorers[0].name]] for side in sides), confidence_of(0))
    return verdict_of("min", change.interval) == "better"


def table(studies: int) -> str:
    rng = np.random.default_rng(0)
    rows = pd.DataFrame(rng.normal(size=(ROWS, 3)), columns=["a", "b", "cost"])
    rows["patient"] = rng.permutation(ROWS) // 8
    lines = [f'| split | test rows | "better" of {studies} without an effect | with a gain of four standard errors |']
    lines.append("| --- | --- | --- | --- |")
    for name, text in SCRIPTS.items():
        with tempfile.TemporaryDirectory() as folder:
            inputs = prepare(write_script(Path(folder), text, rows), folds=1).inputs
        truth, scorers = inputs["true_labels"], inputs["metrics"]
        factors = (1, factor_for_gain(rng, truth))
        rates = [100 * np.mean([is_better(rng, truth, scorers, factor) for _ in range(studies)]) for factor in factors]
        lines.append(f"| {name} | {len(truth.labels)} | {rates[0]:.1f} % | {rates[1]:.1f} % |")
    return "\n".join(lines)


if __name__ == "__main__":
    command("split_verdicts", __doc__, table, 200, what="studies")
