"""How often does `check` call an edit without an effect "better", and how often does it find a real gain?

    python -m extensions.judge.tests.benchmarks.edit_verdicts [EDITS] [--write]

An edit without an effect swaps a column for another that is drawn in the same way, so both versions are equally good
in expectation. Each edit of the first table has new rows, and goes through `hx.check` as the first look at them, where
the rule is the least strict.

The second table needs thousands of verdicts. It fits the same models in this process, as the comparison would, and
gives their losses to the same `judge`. Each version of a series is compared with the last one that was kept.
"""

from __future__ import annotations

import io
import tempfile
from collections import Counter
from collections.abc import Callable
from contextlib import chdir, redirect_stdout
from functools import partial
from pathlib import Path
from statistics import fmean
from typing import Any, NamedTuple

import numpy as np
import pandas as pd
from numpy.typing import NDArray
from sklearn.linear_model import Ridge
from sklearn.model_selection import KFold
from sklearn.tree import DecisionTreeRegressor, ExtraTreeRegressor

import hexdag_lab as hx
from hexdag_lab.core.evidence.keep_rule import REASONS_TO_KEEP
from hexdag_lab.core.evidence.verdict_rule import FIRST_USES
from hexdag_lab.judge.plain_files.judging.comparison.verdict import EditVerdict, PairedScores, judge, judge_total
from hexdag_lab.judge.plain_files.judging.version_runs.process import FITS
from tests.benchmarks.page import command

ROWS, TEST_ROWS = 600, 150
SERIES_LENGTH = 20
FOLDS = 4

SCRIPT = """import pandas as pd
from sklearn.{module} import {name}
from sklearn.metrics import mean_absolute_error
from sklearn.model_selection import train_test_split

df = pd.read_csv("rows.csv")
X, y = df[{columns}], df["y"]
X_train, X_test, y_train, y_test = train_test_split(X, y{split_seed})
model = {model!r}.fit(X_train, y_train)
print(mean_absolute_error(y_test, model.predict(X_test)))
"""


class Task(NamedTuple):
    """A model, and the prefix of the columns among which its edits swap."""

    make_model: Callable[[], Any]
    swapped: str
    is_split_seeded: bool = True
    is_model_seeded: bool = True

    def columns(self, version: int, *, has_gain: bool = False) -> list[str]:
        return ["a", f"{self.swapped}{version}", *["useful"] * has_gain]

    def script(self, columns: list[str]) -> str:
        model = self.make_model()
        module = type(model).__module__.split(".")[1]
        seed = ", random_state=0" if self.is_split_seeded else ""
        return SCRIPT.format(module=module, name=type(model).__name__, columns=columns, split_seed=seed, model=model)


SEEDED_TREE = partial(DecisionTreeRegressor, min_samples_leaf=10, random_state=0)
UNSEEDED_TREE = partial(ExtraTreeRegressor, min_samples_leaf=10)
TASKS = {
    "ridge, another column of noise": Task(Ridge, "noise"),
    "ridge, an equally good column": Task(Ridge, "sensor"),
    "a tree, an equally good column": Task(SEEDED_TREE, "sensor"),
    "an unseeded split": Task(Ridge, "sensor", is_split_seeded=False),
    "an unseeded tree": Task(UNSEEDED_TREE, "sensor", is_model_seeded=False),
}


def draw_rows(seed: int) -> pd.DataFrame:
    """Each sensor measures the same cause with an error of its own."""
    random = np.random.default_rng(seed)
    a, cause, useful, error = random.normal(size=(4, ROWS))
    columns = {"a": a, "useful": useful, "y": a + cause + useful + error / 2}
    for version in range(SERIES_LENGTH + 1):
        columns[f"noise{version}"] = random.normal(size=ROWS)
        columns[f"sensor{version}"] = cause + random.normal(size=ROWS) / 2
    return pd.DataFrame(columns).round(3)


def check_edit(task: Task, seed: int, *, has_gain: bool) -> str:
    before, after = task.columns(0), task.columns(1, has_gain=has_gain)
    with (
        tempfile.TemporaryDirectory() as folder,
        chdir(folder),
        redirect_stdout(io.StringIO()),
        hx.Lab(pool="inline", store="memory://", owner="dana") as lab,
    ):
        draw_rows(seed)[list(dict.fromkeys([*before, *after, "y"]))].to_csv("rows.csv", index=False)
        Path("base.py").write_text(task.script(before))
        Path("train.py").write_text(task.script(after))
        evidence = hx.check("train.py", base="base.py", lab=lab).evidence
    assert evidence is not None
    return evidence.verdict


def table_of_checks(edits: int) -> list[str]:
    each = max(1, edits // len(TASKS))
    gains = max(1, each // 10)
    lines = [
        '| through `check` | edits without an effect | "better" | "worse" | "unchecked" | real gains found |',
        "| --- | --- | --- | --- | --- | --- |",
    ]
    for number, (name, task) in enumerate(TASKS.items()):
        seeds = range(number, each * len(TASKS), len(TASKS))
        verdicts = Counter(check_edit(task, seed, has_gain=False) for seed in seeds)
        found = sum(check_edit(task, seed, has_gain=True) == "better" for seed in seeds[:gains])
        counts = " | ".join(str(verdicts[verdict]) for verdict in ("better", "worse", "unchecked"))
        lines.append(f"| {name} | {each} | {counts} | {found} of {gains} |")
    return lines


class Losses(NamedTuple):
    """The absolute error of each row, for each fit of a version."""

    test: list[NDArray[np.float64]]
    folds: list[NDArray[np.float64]]


def fit_version(task: Task, table: pd.DataFrame, columns: list[str]) -> Losses:
    features, labels = table[columns].to_numpy(), table["y"].to_numpy()

    def errors(train: NDArray[np.intp], test: NDArray[np.intp]) -> Any:
        model = task.make_model().fit(features[train], labels[train])
        return np.abs(model.predict(features[test]) - labels[test])

    train, test = np.split(np.arange(ROWS), [ROWS - TEST_ROWS])
    on_test = [errors(train, test) for _ in range(1 if task.is_model_seeded else FITS)]
    on_folds = np.concatenate([errors(*fold) for fold in KFold(FOLDS).split(train)])
    return Losses(on_test, [on_folds])


def judge_edit(before: Losses, after: Losses, versions: int, *, has_folds: bool) -> EditVerdict:
    folds = PairedScores(before.folds, after.folds) if has_folds else None
    return judge(PairedScores(before.test, after.test), folds, best="min", versions=versions)


class Luck(NamedTuple):
    """The share of the edits of a series that are kept, and whether any edit or any total is "better"."""

    kept: float
    has_better_edit: bool
    has_better_total: bool


def follow_series(series: list[Losses], *, has_folds: bool) -> Luck:
    """Compare each version with the last kept one, and with the first, as `check` does."""
    first = base = series[0]
    kept = 0
    verdicts = []
    totals = []
    for tried, version in enumerate(series[1:], 1):
        judged = judge_edit(base, version, tried + 1, has_folds=has_folds)
        verdicts.append(judged.verdict)
        is_kept = judged.keep_reason in REASONS_TO_KEEP
        kept += is_kept
        if has_folds and base is not first:  # without folds, the total is never "better"
            looks = kept if is_kept else tried
            totals.append(judge_total(PairedScores(first.test, version.test), best="min", looks=looks).verdict)
        if is_kept:
            base = version
    return Luck(kept / SERIES_LENGTH, "better" in verdicts, "better" in totals)


def outcomes_of_series(task: Task, seed: int) -> list[list[float]]:
    """Return a value for each column of the table, with folds and without."""
    table = draw_rows(seed)
    series = [fit_version(task, table, task.columns(version)) for version in range(SERIES_LENGTH + 1)]
    gain = fit_version(task, table, task.columns(0, has_gain=True))
    outcomes = []
    for has_folds in (True, False):
        judged = partial(judge_edit, series[0], has_folds=has_folds)
        at_first_look = fmean(judged(after, FIRST_USES).verdict == "better" for after in series[1::4])
        luck = follow_series(series, has_folds=has_folds)
        as_first, as_last = (judged(gain, versions) for versions in (FIRST_USES, len(series)))
        found = [as_first.verdict == "better", as_last.verdict == "better", as_last.keep_reason in REASONS_TO_KEEP]
        outcomes.append([at_first_look, luck.has_better_edit, luck.has_better_total, luck.kept, *found])
    return outcomes


def table_of_series(count: int) -> list[str]:
    lines = [
        f'| {count} series | no effect: "better" as the first edit | "better" for any of {SERIES_LENGTH} '
        f'| "better" for any `total` | kept | a real gain: "better" as the first edit | as edit {SERIES_LENGTH} '
        "| kept |",
        "| --- | --- | --- | --- | --- | --- | --- | --- |",
    ]
    for name, task in TASKS.items():
        if not task.is_split_seeded:  # it has no fixed test rows
            continue
        with_folds, without = 100 * np.mean([outcomes_of_series(task, seed) for seed in range(count)], axis=0)
        rates = " | ".join(f"{one:.1f} % ({other:.1f} %)" for one, other in zip(with_folds, without, strict=True))
        lines.append(f"| {name} | {rates} |")
    return lines


def tables(edits: int) -> str:
    checks = table_of_checks(edits)
    return "\n".join([*checks, "", *table_of_series(edits)])


if __name__ == "__main__":
    command("edit_verdicts", __doc__, tables, 200, what="edits")
