"""A table of 600 visits on consecutive days, and the lines of scripts that predict their cost."""

import contextlib
import os
import runpy
import sqlite3
import sys
from unittest import mock

import numpy as np

from hexdag_lab.core.runs.sandbox import Sandbox
from hexdag_lab.judge.plain_files.judging.first_stage import prepare_folds, run_file
from hexdag_lab.judge.plain_files.source.reading import file_request

HEAD = """import numpy as np, pandas as pd
from sklearn.ensemble import HistGradientBoostingRegressor, StackingRegressor
from sklearn.linear_model import LogisticRegression, Ridge
from sklearn.metrics import classification_report, make_scorer, mean_absolute_error
from sklearn.model_selection import GridSearchCV, GroupKFold, GroupShuffleSplit, KFold, ShuffleSplit, TimeSeriesSplit
from sklearn.model_selection import cross_val_predict, cross_val_score, cross_validate, train_test_split
from sklearn.tree import DecisionTreeRegressor as Tree
FEATURES = ['a', 'b']
"""
READ = "df = pd.read_csv('visits.csv')\n"  #: line 9
XY = "X, y = df[FEATURES], df['cost']\n"
SPLIT = "X_train, X_test, y_train, y_test = train_test_split(X, y, random_state=0)\n"
FIT = "model = Ridge().fit(X_train, y_train)\n"
SCORE = "score = mean_absolute_error(y_test, model.predict(X_test))\n"
MODEL = FIT + SCORE


def visits():
    """The cost bends with `a`, and also depends on `c`, which the scripts leave out."""
    import pandas as pd

    rng = np.random.default_rng(0)
    table = pd.DataFrame(rng.normal(size=(600, 3)).round(3), columns=["a", "b", "c"])
    table["patient"] = rng.permutation(600) // 4
    table["day"] = pd.date_range("2020", periods=600).astype(str)
    table["cost"] = (table.a**2 + table.b + 1.2 * table.c + rng.normal(size=600) / 4).round(4)
    return table


def write_script(folder, text, table=None):
    table = visits() if table is None else table
    for name, rows in {"visits": table, "train": table[:450], "test": table[450:]}.items():
        rows.to_csv(folder / f"{name}.csv", index=False)
    with contextlib.closing(sqlite3.connect(folder / "visits.db")) as database:
        table.to_sql("visits", database, if_exists="replace", index=False)
    (folder / "job.py").write_text(HEAD + text)
    return folder / "job.py"


def prepare(path, **options):
    return prepare_folds(run_file(file_request(path, None, None)._replace(**options), Sandbox()))


def user_score(path):
    """The variable `score` after a plain run. The file's module, if it has one, is called `steps`."""
    sys.path.insert(0, str(path.parent))
    try:
        with contextlib.chdir(path.parent), mock.patch.dict(os.environ):  # Polars sets variables
            return runpy.run_path(str(path))["score"]
    finally:
        sys.path.remove(str(path.parent))
        sys.modules.pop("steps", None)
