"""Does an assistant that follows `keep` end with a better model than one that follows the printed score?

    python -m extensions.judge.tests.benchmarks.edit_series HOUSING.csv BOOKINGS.csv CREDIT.csv [--draws N]
        [--jobs N] [--write]

Each draw takes some rows of a table, and tries all its edits in a random order. A rule keeps each edit or takes it
back. The rows that were not drawn give the true gain of the last model. A precise figure needs more than a thousand
edits, so the models are fitted in this process, on the folds of `check`, and go to its rule. The first series of each
table also goes through `hx.check`, to show that it decides alike. README.md names the tables' sources.

A script has 3,000 rows, or 2,000 of `credit`, and tests on a fifth of them; at least 2,400 rows are not drawn. `credit`
gets a logistic regression and the log loss, and the others boosted trees and the mean absolute error. "The best
possible" keeps each edit that helps on the rows that were not drawn. It cannot look ahead, so a rule sometimes beats
it. The second script for `housing` needs `pip install lightgbm`.
"""

from __future__ import annotations

import argparse
import io
import sys
import tempfile
from collections.abc import Callable, Mapping, Sequence
from contextlib import chdir, redirect_stdout
from functools import cache
from itertools import chain, count, starmap
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
import pandas as pd
from joblib import Parallel, delayed
from sklearn.model_selection import train_test_split

import hexdag_lab as hx
from hexdag_lab.core.evidence.keep_rule import REASONS_TO_KEEP
from hexdag_lab.core.evidence.verdict_rule import FIRST_USES
from hexdag_lab.judge.plain_files.judging.comparison.verdict import PairedScores, judge
from hexdag_lab.judge.plain_files.judging.folds.preparation import FOLDS
from hexdag_lab.judge.plain_files.rows.cv_strategy import CVStrategy, Fold, keep_rare_rows
from tests.benchmarks.page import publish

MAX_FRESH_ROWS = 8000
READ = 'df = pd.read_csv("rows.csv")\n'
SPLIT = "X_train, X_test, y_train, y_test = train_test_split(X, y, test_size=0.2, random_state=0)\n"
GIVEN_SPLIT = "X_train, X_test, y_train, y_test = X.iloc[train], X.iloc[scored], y.iloc[train], y.iloc[scored]\n"
IMPORTS = """\
import numpy as np
import pandas as pd
from sklearn.ensemble import HistGradientBoostingRegressor
from sklearn.linear_model import LogisticRegression
from sklearn.metrics import log_loss, mean_absolute_error
from sklearn.model_selection import train_test_split
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import StandardScaler
"""
BOOSTING = """\
model = HistGradientBoostingRegressor({settings}).fit(X_train, y_train)
pred = model.predict(X_test)
print(mean_absolute_error(y_test, pred))
"""
LOGISTIC = """\
model = make_pipeline(StandardScaler(), LogisticRegression({settings})).fit(X_train, y_train)
pred = model.predict_proba(X_test)[:, 1]
print(log_loss(y_test, pred))
"""
LIGHTGBM = """\
from lightgbm import LGBMRegressor
model = LGBMRegressor({settings}).fit(X_train, np.log(y_train) if use_log else y_train)
pred = model.predict(X_test)
pred = np.exp(pred) if use_log else pred
pred = pred.clip(y_train.min(), y_train.max()) if use_clip else pred
print(mean_absolute_error(y_test, pred))
"""
SMALL_TREES = {"max_iter": 40, "learning_rate": 0.15, "max_leaf_nodes": 15, "max_bins": 63, "random_state": 0}

Edit = str | Mapping[str, Any]
"""A line above the split, or settings of the model."""
Kept = frozenset[int]
NO_EDITS: Kept = frozenset()


class Table(NamedTuple):
    """A script, with ordinary ideas for it and as many that are idle or harmful."""

    rows: int
    features: str
    model: str
    settings: Mapping[str, Any]
    losses: Callable[[Any, Any], Any]
    edits: Sequence[Edit]

    def script(self, kept: Kept) -> str:
        lines = []
        settings = dict(self.settings)
        for edit in (self.edits[number] for number in sorted(kept)):
            if isinstance(edit, str):
                lines.append(edit + "\n")
            else:
                settings |= edit
        arguments = ", ".join(f"{name}={value!r}" for name, value in settings.items())
        return "".join([IMPORTS, READ, self.features, *lines, SPLIT, self.model.format(settings=arguments)])


def absolute_errors(labels: Any, predictions: Any) -> Any:
    return np.abs(labels - predictions)


def log_losses(labels: Any, probabilities: Any) -> Any:
    return -np.log(np.where(labels == 1, probabilities, 1 - probabilities))


HOUSING = Table(
    3000,
    'y = df["median_house_value"]\nX = pd.get_dummies(df.drop(columns="median_house_value"), dtype=float)\n',
    BOOSTING,
    SMALL_TREES,
    absolute_errors,
    [
        'X["rooms"] = df.total_rooms / df.households',
        'X["people"] = df.population / df.households',
        "X = X.assign(coast=df.latitude + df.longitude, along=df.latitude - df.longitude)",
        'X["to_los_angeles"] = np.hypot(df.latitude - 34.05, df.longitude + 118.24)',
        'X["to_san_francisco"] = np.hypot(df.latitude - 37.77, df.longitude + 122.42)',
        {"max_iter": 70, "learning_rate": 0.12},
        {"loss": "gamma"},
        'X["noise"] = np.sin(1000 * df.latitude * df.population)',
        'X["square"] = df.median_income**2',
        'X = X.drop(columns="housing_median_age")',
        'X = X.drop(columns="total_rooms")',
        {"max_depth": 3},
        {"min_samples_leaf": 80},
        {"l2_regularization": 0.01},
    ],
)
# The edits on which the rule was chosen.
HOUSING_LIGHTGBM = Table(
    3000,
    HOUSING.features + "use_log = use_clip = False\n",
    LIGHTGBM,
    {"n_estimators": 60, "num_leaves": 15, "learning_rate": 0.12, "max_bin": 63, "verbose": -1, "n_jobs": 1},
    absolute_errors,
    [
        "X = X.assign(rooms=df.total_rooms / df.households, people=df.population / df.households)",
        "X = X.assign(coast=df.latitude + df.longitude, along=df.latitude - df.longitude)",
        'X["to_los_angeles"] = np.hypot(df.latitude - 34.05, df.longitude + 118.24)\n'
        'X["to_san_francisco"] = np.hypot(df.latitude - 37.77, df.longitude + 122.42)',
        "use_log = True",
        "use_clip = True",
        {"n_estimators": 120, "learning_rate": 0.07},
        {"colsample_bytree": 0.6},
        {"objective": "l1"},
        'X[["noise", "more_noise"]] = np.random.default_rng(0).normal(size=(len(X), 2))',
        'X["square"] = df.median_income**2',
        'X = X.drop(columns="housing_median_age")',
        'X = X.drop(columns="total_rooms")',
        {"max_depth": 3},
        {"min_child_samples": 80},
        {"reg_lambda": 0.01},
        {"max_bin": 40},
    ],
)
HOTEL = Table(
    3000,
    """\
y = df["avg_price_per_room"]
date = pd.to_datetime(df["arrival_date"])
X = df[["lead_time", "adults", "children", "babies", "stays_in_week_nights"]].assign(month=date.dt.month)
X["room"] = df["reserved_room_type"].map(ord)
""",
    BOOSTING,
    SMALL_TREES,
    absolute_errors,
    [
        'X["day_of_year"] = date.dt.dayofyear',
        'X["weekday"] = date.dt.weekday',
        'X["year"] = date.dt.year',
        'X["is_online"] = (df.market_segment == "online_travel_agent").astype(int)',
        'X["only_breakfast"] = (df.meal == "bed_and_breakfast").astype(int)',
        'X["requests"] = df.total_of_special_requests',
        {"max_iter": 70, "learning_rate": 0.12},
        'X["noise"] = np.sin(1000 * df.lead_time * date.dt.day)',
        'X["parking"] = df.required_car_parking_spaces',
        'X = X.drop(columns="babies")',
        'X = X.drop(columns="lead_time")',
        {"max_depth": 3},
        {"min_samples_leaf": 80},
        {"l2_regularization": 0.01},
    ],
)
CREDIT = Table(
    2000,
    """\
y = (df["Status"] == "bad").astype(int)
X = df[["Seniority", "Time", "Age", "Expenses", "Income", "Amount", "Price"]].fillna(0)
""",
    LOGISTIC,
    {"max_iter": 300},
    log_losses,
    [
        'X["has_records"] = (df.Records == "yes").astype(int)',
        'X["part_time"] = (df.Job == "partime").astype(int)',
        'X["is_owner"] = (df.Home == "owner").astype(int)',
        'X["lacks_income"] = df.Income.isna().astype(int)',
        'X["log_assets"] = np.log1p(df.Assets.fillna(0))',
        'X["financed"] = df.Amount / df.Price',
        'X["log_seniority"] = np.log1p(df.Seniority)',
        'X["noise"] = np.sin(1000 * df.Age * df.Price)',
        'X["age_squared"] = df.Age**2',
        'X["is_single"] = (df.Marital == "single").astype(int)',
        'X = X.drop(columns="Expenses")',
        'X = X.drop(columns="Income")',
        {"C": 0.002},
        {"class_weight": "balanced"},
    ],
)
TABLES = {"housing": HOUSING, "hotel": HOTEL, "credit": CREDIT, "housing, LightGBM": HOUSING_LIGHTGBM}


class Outcome(NamedTuple):
    """The true gain of each rule, in percent of the first error, and how often `check` decides as its rule does."""

    keep: float
    printed: float
    best: float
    checked_edits: int = 0
    agreements: int = 0


class Series:
    """One draw of a table's rows and of the order of its edits."""

    def __init__(self, table: Table, all_rows: pd.DataFrame, draw: int) -> None:
        self._table = table
        self._rows = all_rows.sample(frac=1, random_state=draw, ignore_index=True)[: table.rows + MAX_FRESH_ROWS]
        self._order = np.random.default_rng(draw).permutation(len(table.edits)).tolist()
        self._train, self._test = train_test_split(np.arange(table.rows), test_size=0.2, random_state=0)
        self._on_other_rows = cache(self._losses_of_other_rows)
        self._on_folds = cache(self._losses_of_folds)

    def _losses(self, kept: Kept, train: Any, scored: Any) -> Any:
        """Return the loss of each scored row."""
        rows = self._rows[: max(self._table.rows, scored.max() + 1)]
        names = {"df": rows.copy(), "train": train, "scored": scored}
        with redirect_stdout(io.StringIO()):
            exec(self._table.script(kept).replace(READ, "").replace(SPLIT, GIVEN_SPLIT), names)
        return self._table.losses(names["y_test"].to_numpy(), names["pred"])

    def _losses_of_other_rows(self, kept: Kept) -> list[Any]:
        """Return those of the test rows, and those of the rows that were not drawn."""
        both = self._losses(kept, self._train, np.r_[self._test, self._table.rows : len(self._rows)])
        return np.split(both, [len(self._test)])

    def _losses_of_folds(self, kept: Kept) -> Any:
        """Return them by the row's number, since an edit that adds a rare category leaves some rows unscored."""
        names = {"df": self._rows[: self._table.rows].copy()}
        exec(self._table.script(kept).replace(READ, "").partition(SPLIT)[0], names)
        labels = names["y"].to_numpy()
        independent = CVStrategy()
        folds = independent.folds(Fold(self._train, self._test), labels, FOLDS)
        folds = [keep_rare_rows(fold, [names["X"], names["y"]], labels, independent) for fold in folds]
        return pd.concat(pd.Series(self._losses(kept, fold.train, fold.scored), fold.scored) for fold in folds)

    def _printed_error(self, kept: Kept) -> float:
        return self._on_other_rows(kept)[0].mean()

    def _true_error(self, kept: Kept) -> float:
        return self._on_other_rows(kept)[1].mean()

    def _follow(self, keeps: Callable[[Kept, Kept], bool]) -> Kept:
        """Return the edits that a rule keeps."""
        kept = NO_EDITS
        for edit in self._order:
            if keeps(kept, kept | {edit}):
                kept |= {edit}
        return kept

    def _true_gain(self, kept: Kept) -> float:
        return 100 * (1 - self._true_error(kept) / self._true_error(NO_EDITS))

    def follow_check(self) -> Kept:
        """Send each edit through `hx.check`."""
        with (
            tempfile.TemporaryDirectory() as folder,
            chdir(folder),
            hx.Lab(pool="inline", store="memory://", owner="dana") as lab,
        ):
            self._rows[: self._table.rows].to_csv("rows.csv", index=False)

            def keeps(_before: Kept, after: Kept) -> bool:
                Path("train.py").write_text(self._table.script(after))
                report = hx.check("train.py", lab=lab)
                if report.evidence is not None and report.keep is None:
                    print(f"unchecked: {report.evidence.why}", file=sys.stderr)
                return bool(report.keep)

            keeps(NO_EDITS, NO_EDITS)
            return self._follow(keeps)

    def follow_rule(self) -> Kept:
        """Fit the same models in this process, and give their losses to the rule that `check` uses."""
        uses = count(FIRST_USES)

        def keeps(before: Kept, after: Kept) -> bool:
            test = PairedScores(self._on_other_rows(before)[:1], self._on_other_rows(after)[:1])
            old, new = self._on_folds(before).align(self._on_folds(after), join="inner")
            folds = PairedScores([old.to_numpy()], [new.to_numpy()])
            return judge(test, folds, best="min", versions=next(uses)).keep_reason in REASONS_TO_KEEP

        return self._follow(keeps)

    def outcome(self, *, is_checked: bool) -> Outcome:
        by_printed = self._follow(lambda old, new: self._printed_error(new) < self._printed_error(old))
        by_truth = self._follow(lambda old, new: self._true_error(new) < self._true_error(old))
        by_rule = self.follow_rule()
        by_keep = self.follow_check() if is_checked else by_rule
        outcome = Outcome(*map(self._true_gain, (by_keep, by_printed, by_truth)))
        if not is_checked:
            return outcome
        edits = len(self._order)
        return outcome._replace(checked_edits=edits, agreements=edits - len(by_keep ^ by_rule))


def run_series(name: str, rows: pd.DataFrame, draw: int, checked: int) -> Outcome:
    outcome = Series(TABLES[name], rows, draw).outcome(is_checked=draw < checked)
    print(name, draw, outcome, file=sys.stderr, flush=True)
    return outcome


def measure(tables: Mapping[str, pd.DataFrame], draws: int, checked: int, jobs: int) -> dict[str, list[Outcome]]:
    with Parallel(jobs) as parallel:
        return {
            name: parallel(delayed(run_series)(name, rows, draw, checked) for draw in range(draws))
            for name, rows in tables.items()
        }


def spell_table(outcomes: Mapping[str, Sequence[Outcome]]) -> str:
    head = [
        "| table | series | following `keep` | following the printed score | the best possible "
        "| lead of `keep`, in points | share of the best | `check` agrees |",
        "| --- | --- | --- | --- | --- | --- | --- | --- |",
    ]
    rows = {**outcomes, "all": list(chain(*outcomes.values()))}
    return "\n".join([*head, *starmap(spell_row, rows.items())])


def spell_row(name: str, outcomes: Sequence[Outcome]) -> str:
    mean = Outcome(*np.mean(outcomes, axis=0))
    total = Outcome(*np.sum(outcomes, axis=0))
    leads = [outcome.keep - outcome.printed for outcome in outcomes]
    noise = np.std(leads, ddof=1) / np.sqrt(len(leads))
    cells = [
        name,
        str(len(outcomes)),
        f"{mean.keep:.1f} %",
        f"{mean.printed:.1f} %",
        f"{mean.best:.1f} %",
        f"{mean.keep - mean.printed:+.1f} ± {noise:.1f}",
        f"{100 * mean.keep / mean.best:.0f} %",
        f"{total.agreements:.0f} of {total.checked_edits:.0f} edits",
    ]
    return f"| {' | '.join(cells)} |"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("files", nargs=3, type=Path, metavar="CSV", help="of housing, hotel and credit")
    parser.add_argument("--draws", type=int, default=75, help="the series of each table")
    parser.add_argument("--checked", type=int, default=1, help="how many of them also go through `check`")
    parser.add_argument("--jobs", type=int, default=1, help="the number of processes")
    parser.add_argument("--write", action="store_true", help="put the table into README.md")
    options = parser.parse_args()
    housing, hotel, credit = map(pd.read_csv, options.files)
    tables = dict(zip(TABLES, [housing, hotel, credit, housing], strict=True))
    text = spell_table(measure(tables, options.draws, options.checked, options.jobs))
    print(text)
    if options.write:
        publish("edit_series", text)


if __name__ == "__main__":
    main()
