"""Small scripts and their table, on which the finder runs without a study."""

import ast
from contextlib import suppress

import numpy as np
import pandas as pd

from hexdag_lab.judge.built_in_agents.feature_finder.pipeline import FitInput
from hexdag_lab.judge.built_in_agents.feature_finder.recipe import FeatureRecipe
from hexdag_lab.judge.built_in_agents.feature_finder.search import find_features
from hexdag_lab.judge.built_in_agents.feature_finder.writing import write_recipe

ROWS = 400
HEAD = """import pandas as pd
from sklearn.compose import make_column_transformer
from sklearn.linear_model import LogisticRegression, Ridge
from sklearn.model_selection import train_test_split
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import OneHotEncoder, StandardScaler
from sklearn.tree import DecisionTreeRegressor
model = Ridge()
"""
SPLIT = 'X_train, X_test, y_train, y_test = train_test_split(X, df["y"], random_state=0)\n'
BY_LIST = 'X = df[["a", "b"]]\n' + SPLIT
IN_FUNCTION = 'def prepare(rows):\n    rows = rows.copy()\n    return rows[["a", "b"]]\n'
HALVES = 'train, test = df[:300].copy(), df[300:].copy()\ny_train, y_test = train["y"], test["y"]\n'
TRANSFORMER = """numbers, texts = ["a", "b"], ["size"]
X = df[numbers + texts]
model = make_pipeline(make_column_transformer((OneHotEncoder(), texts), (StandardScaler(), numbers)), Ridge())
"""


def orders(effect, seed=0):
    rng = np.random.default_rng(seed)
    table = pd.DataFrame(rng.normal(size=(ROWS, 3)), columns=["a", "b", "c"])
    table["day"] = rng.permutation(pd.date_range("2020", periods=ROWS).astype(str))
    table["shop"] = rng.choice(["north", "south", "o'clock"], ROWS)
    table["size"] = rng.choice(["S", "L"], ROWS)
    table["y"] = table.a + effect(table) + rng.normal(size=ROWS) / 10
    return table


def weekend(table):
    return 2 * (pd.to_datetime(table["day"]).dt.day_of_week >= 5)


class Script:
    """An `OwnerPipeline` of one cell."""

    rows = ROWS
    is_ordered = False

    def __init__(self, text, table, later="", above=""):
        self.regions = {1: text}
        self.statements = ast.parse(text).body
        self.later = ast.parse(later).body
        self.table = table
        self.above = above

    def names(self, regions):
        names = {"df": self.table.copy()}
        exec(HEAD + self.above + regions[1], names)
        return names

    def run_to_fit(self, regions):
        with suppress(KeyError, NameError, TypeError, ValueError):
            names = self.names(regions)
            model, given, labels = names["model"], names["X_train"], np.asarray(names["y_train"])
            rows = np.arange(len(labels)), getattr(names["y_train"], "index", None)
            if hasattr(model, "steps"):
                return FitInput(given, model[:-1].fit_transform(given, labels), labels, model[-1], *rows)
            return FitInput(given, given, labels, model, *rows)

    def score(self, regions):
        names = self.names(regions)
        return names["model"].fit(names["X_train"], names["y_train"]).score(names["X_test"], names["y_test"])

    def reaches_score(self, regions):
        with suppress(KeyError, TypeError, ValueError):
            return np.isfinite(self.score(regions))

    keeps_working = reaches_score

    def search(self, **roles):
        roles = dict.fromkeys(self.table, "unused") | {"a": "used", "b": "used", "y": "label"} | roles
        return FeatureRecipe.from_json(find_features(self, roles, 6).to_json())

    def improve(self):
        regions = write_recipe(self.regions, self.search())
        assert self.score(regions) > 0.9 > self.score(self.regions)
        return regions[1]
