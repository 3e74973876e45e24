"""Does an assistant that follows `keep` end with a better model than one that follows the printed score?

    python -m tests.benchmarks.edit_series HOUSING.csv BOOKINGS.csv CREDIT.csv [--draws N] [--write]

Each draw takes some rows of a table, and tries all its edits in a random order. A rule keeps each edit or takes it
back. For `keep`, each edit goes through `hx.check`. The rows that were not drawn give the true gain of the last model.
docs/benchmarks.md names the sources of the tables.
"""

from __future__ import annotations

import argparse
import io
import sys
import tempfile
from collections.abc import Callable, Mapping, Sequence
from contextlib import chdir, redirect_stdout
from functools import cache
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
import pandas as pd
from sklearn.metrics import mean_absolute_error, roc_auc_score
from sklearn.model_selection import train_test_split

import hexdag_lab as hx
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
from sklearn.metrics import mean_absolute_error, roc_auc_score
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
print(roc_auc_score(y_test, pred))
"""
SMALL_TREES = {"max_iter": 40, "learning_rate": 0.15, "max_leaf_nodes": 15, "max_bins": 63, "random_state": 0}

Edit = str | Mapping[str, Any]
"""A line that changes `X`, or settings of the model."""
Kept = frozenset[int]


class Table(NamedTuple):
    """A script, with ordinary ideas for it and as many that are idle or harmful."""

    rows: int
    features: str
    model: str
    settings: Mapping[str, Any]
    error: Callable[[Any, Any], float]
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


HOUSING = Table(
    3000,
    'y = df["median_house_value"]\nX = pd.get_dummies(df.drop(columns="median_house_value"), dtype=float)\n',
    BOOSTING,
    SMALL_TREES,
    mean_absolute_error,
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
    mean_absolute_error,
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
    lambda labels, predictions: 1 - roc_auc_score(labels, predictions),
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
TABLES = {"housing": HOUSING, "hotel": HOTEL, "credit": CREDIT}


class Errors(NamedTuple):
    on_test_rows: float
    on_fresh_rows: float


class Outcome(NamedTuple):
    """The true gain of each rule, in percent of the first error, and what `keep` has led to."""

    keep: float
    printed: float
    best: float
    keep_on_test_rows: float
    kept: int


def measure_errors(table: Table, rows: pd.DataFrame, kept: Kept) -> Errors:
    """Fit a version on the training rows of its script, and score it also on the rows that were not drawn."""
    train, test = train_test_split(np.arange(table.rows), test_size=0.2, random_state=0)
    names = {"df": rows.copy(), "train": train, "scored": np.r_[test, table.rows : len(rows)]}
    with redirect_stdout(io.StringIO()):
        exec(table.script(kept).replace(READ, "").replace(SPLIT, GIVEN_SPLIT), names)
    labels = np.split(names["y_test"].to_numpy(), [len(test)])
    predictions = np.split(names["pred"], [len(test)])
    return Errors(*map(table.error, labels, predictions))


def follow(order: Sequence[int], keeps: Callable[[Kept, Kept], bool]) -> Kept:
    kept: Kept = frozenset()
    for edit in order:
        if keeps(kept, kept | {edit}):
            kept |= {edit}
    return kept


def follow_keep(table: Table, rows: pd.DataFrame, order: Sequence[int]) -> Kept:
    with (
        tempfile.TemporaryDirectory() as folder,
        chdir(folder),
        hx.Lab(pool="inline", store="memory://", owner="dana") as lab,
    ):
        rows[: table.rows].to_csv("rows.csv", index=False)

        def keeps(_before: Kept, after: Kept) -> bool:
            Path("train.py").write_text(table.script(after))
            report = hx.check("train.py", lab=lab)
            if report.evidence is not None and report.keep is None:
                print(f"unchecked: {report.evidence.why}", file=sys.stderr)
            return bool(report.keep)

        keeps(frozenset(), frozenset())
        return follow(order, keeps)


def run_draw(table: Table, all_rows: pd.DataFrame, draw: int) -> Outcome:
    rows = all_rows.sample(frac=1, random_state=draw, ignore_index=True)[: table.rows + MAX_FRESH_ROWS]
    order = np.random.default_rng(draw).permutation(len(table.edits)).tolist()
    errors = cache(lambda kept: measure_errors(table, rows, kept))
    by_keep = follow_keep(table, rows, order)
    by_printed = follow(order, lambda old, new: errors(new).on_test_rows < errors(old).on_test_rows)
    by_truth = follow(order, lambda old, new: errors(new).on_fresh_rows < errors(old).on_fresh_rows)
    first = errors(frozenset())
    gains = (100 * (1 - errors(kept).on_fresh_rows / first.on_fresh_rows) for kept in (by_keep, by_printed, by_truth))
    on_test_rows = 100 * (1 - errors(by_keep).on_test_rows / first.on_test_rows)
    return Outcome(*gains, on_test_rows, len(by_keep))


def spell_row(name: str, outcomes: Sequence[Outcome]) -> str:
    mean = Outcome(*np.mean(outcomes, axis=0))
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
    ]
    return f"| {' | '.join(cells)} |"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("files", nargs=len(TABLES), type=Path, metavar="CSV", help=f"of {', '.join(TABLES)}")
    parser.add_argument("--draws", type=int, default=6)
    parser.add_argument("--write", action="store_true", help="put the table into docs/benchmarks.md")
    options = parser.parse_args()
    tables = dict(zip(TABLES, map(pd.read_csv, options.files), strict=True))
    outcomes: dict[str, list[Outcome]] = {name: [] for name in TABLES}
    for draw in range(options.draws):
        for name, table in TABLES.items():
            outcomes[name].append(run_draw(table, tables[name], draw))
            print(name, draw, outcomes[name][-1], file=sys.stderr, flush=True)
    outcomes["all"] = [outcome for name in TABLES for outcome in outcomes[name]]
    head = [
        "| table | series | following `keep` | following the printed score | the best possible "
        "| lead of `keep`, in points | share of the best |",
        "| --- | --- | --- | --- | --- | --- | --- |",
    ]
    text = "\n".join([*head, *(spell_row(name, rows) for name, rows in outcomes.items())])
    print(text)
    if options.write:
        publish("edit_series", text)


if __name__ == "__main__":
    main()
