"""Small notebooks against their plans. Each runs once and gets its folds, but no study."""

from typing import NamedTuple

import pytest

from extensions.judge.tests.plain_files.samples import notebook_text
from extensions.judge.tests.plain_files.visits import prepare, visits

pytestmark = pytest.mark.process

IMPORTS = """import numpy as np, pandas as pd
from sklearn.linear_model import LogisticRegression, Ridge
from sklearn.metrics import accuracy_score, f1_score, mean_absolute_error, r2_score
from sklearn.model_selection import GroupKFold, TimeSeriesSplit, cross_val_score, train_test_split"""
READ = "df = pd.read_csv('visits.csv')"
XY = "X, y = df[['a', 'b']], df['cost']"
SPLIT = "X_train, X_test, y_train, y_test = train_test_split(X, y, random_state=0)"
SIDES = "X_train, y_train, X_test, y_test = train[['a', 'b']], train.cost, test[['a', 'b']], test.cost"
FIT = "model = Ridge().fit(X_train, y_train)"
SCORE = "mean_absolute_error(y_test, model.predict(X_test))"
ROLES = {"a": "used", "b": "used", "patient": "unused", "day": "unused", "cost": "label", "bill": "hidden"}


class Plan(NamedTuple):
    """Cell 1 has the imports. The table has 200 rows: one a day, and four for each patient.

    A cell that ends with the table may not change, and neither may those above it."""

    score_cell: int
    changeable: tuple[int, ...]
    rows: tuple[int, int] = (150, 50)
    metric: str = "mean_absolute_error"
    split: str = "rows"
    is_cross_validated: bool = False
    roles: dict[str, str] = ROLES


NOTEBOOKS = {
    "a random split, with prose and a later cell": (
        ["# Costs", READ, XY, SPLIT, FIT, SCORE, "model.coef_"],
        Plan(7, (4, 5, 6, 7)),
    ),
    "classes, and the first of two metrics": (
        [
            f"{READ}\ndf['cost'] = df.cost > 1",
            f"{XY}\n{SPLIT}",
            "guess = LogisticRegression().fit(X_train, y_train).predict(X_test)",
            "f1_score(y_test, guess)",
            "accuracy_score(y_test, guess)",
        ],
        Plan(5, (2, 3, 4, 5), metric="f1_score"),
    ),
    "the better of two models, after a filter": (
        [f"{READ}\ndf = df[df.patient < 40]", XY, SPLIT, f"{FIT}\n{SCORE}", f"{FIT.replace('()', '(1e6)')}\n{SCORE}"],
        Plan(5, (2, 3, 4, 5), rows=(120, 40)),
    ),
    "split ids": (
        [
            READ,
            "ids, _ = train_test_split(df.patient.unique(), test_size=10, random_state=0)",
            f"train, test = df[df.patient.isin(ids)], df[~df.patient.isin(ids)]\n{SIDES}",
            f"{FIT}\n{SCORE}",
        ],
        Plan(5, (3, 4, 5), rows=(160, 40), split="groups", roles=ROLES | {"patient": "used"}),
    ),
    "a date, and the model's own score": (
        [
            READ,
            f"train, test = df[df.day < '2020-06'], df[df.day >= '2020-06']\n{SIDES}",
            FIT,
            "model.score(X_test, y_test)",
        ],
        Plan(5, (3, 4, 5), rows=(152, 48), metric="r2_score", split="time"),
    ),
    "a later file": (
        ["train = pd.read_csv('train.csv')\ntest = pd.read_csv('test.csv')", SIDES, FIT, SCORE],
        Plan(5, (2, 3, 4, 5), split="time"),
    ),
    "folds of groups": (
        [READ, XY, "cross_val_score(Ridge(), X, y, groups=df.patient, cv=GroupKFold(5)).mean()"],
        Plan(4, (3, 4), rows=(160, 40), metric="r2_score", split="groups", is_cross_validated=True),
    ),
    "folds of time, in Polars": (
        [
            "import polars\ndf = polars.read_csv('visits.csv', try_parse_dates=True)",
            XY,
            "cross_val_score(Ridge(), X, y, cv=TimeSeriesSplit(3), scoring='neg_mean_absolute_error').mean()",
        ],
        Plan(4, (3, 4), split="time", is_cross_validated=True),
    ),
    "no table": (
        ["X = np.random.default_rng(0).normal(size=(200, 2))\ny = X[:, 0] ** 2", SPLIT, FIT, SCORE],
        Plan(5, (4, 5), roles={}),
    ),
}


def kind_of_split(labels):
    if labels.is_ordered:
        return "time"
    return "rows" if labels.groups is None else "groups"


@pytest.mark.slow
@pytest.mark.parametrize(("cells", "expected"), NOTEBOOKS.values(), ids=NOTEBOOKS)
def test_a_notebook_gets_its_plan(tmp_path, cells, expected):
    table = visits()[:200].drop(columns="c")
    table["patient"] = table.index % 50
    table["cost"] = table.b + table.cost / 2 + table.a.to_numpy()[::-1]  # no feature alone tells it
    table["bill"] = (10 * table.cost + table.a).round(2)
    for name, rows in {"visits": table, "train": table[:150], "test": table[150:]}.items():
        rows.to_csv(tmp_path / f"{name}.csv", index=False)
    path = tmp_path / "costs.ipynb"
    path.write_text(notebook_text([IMPORTS, *cells]))

    prepared = prepare(path)

    plan = prepared.plan
    assert expected == Plan(
        score_cell=plan.cell,
        changeable=tuple(prepared.texts),
        rows=(plan.train_rows, plan.test_rows),
        metric=plan.metric,
        split=kind_of_split(prepared.inputs["true_labels"]),
        is_cross_validated=plan.is_cross_validated,
        roles={column.name: column.role for column in plan.columns},
    )
