"""Draws a notebook and its data from a seed: a library, a split, and habits that spread the labels around.

The labels are nearly all noise, so whatever follows them closely has been made from them.
"""

import random
from pathlib import Path
from textwrap import indent
from typing import NamedTuple

import numpy as np

from extensions.judge.tests.plain_files.samples import notebook_text

ROWS = 240
GIVEN = "a file for each side"
IMPORTS = """import time, numpy as np, pandas as pd
from sklearn.linear_model import {model} as Model
from sklearn.metrics import {metric} as metric
from sklearn.model_selection import GroupKFold, GroupShuffleSplit, KFold, TimeSeriesSplit
from sklearn.model_selection import cross_val_score, train_test_split
"""

#: Each gives `df`. The arrays have the same columns by number.
SOURCES = {
    "pandas": "df = pd.read_csv('rows.csv')",
    "polars": "import polars as pl\ndf = pl.read_csv('rows.csv')",
    "arrays": "df = np.load('rows.npy')",
    "two files, merged": "df = pd.read_csv('features.csv').merge(pd.read_csv('answers.csv'), on='id')",
    "her function": "def load():\n    return pd.DataFrame(COLUMNS)\ndf = load()",
    GIVEN: "df = pd.read_csv('test.csv')",
    "no table": "df = pd.DataFrame(COLUMNS)",
}

TAKE = "X_train, X_test, y_train, y_test = X.iloc[fit], X.iloc[held], y.iloc[fit], y.iloc[held]\n"
FIT = "model = Model()\nmodel.fit(X_train, y_train)\nguess = model.predict(X_test)\nscore = metric(y_test, guess)\n"
SIDES = "X_train, X_test, y_train, y_test = train[['a', 'b']], test[['a', 'b']], train['label'], test['label']\n"
VALIDATE = "model = Model()\nscore = cross_val_score(model, X, y, {}).mean()\n"
SPLITS = {
    "random": "X_train, X_test, y_train, y_test = train_test_split(X, y, random_state=0)\n" + FIT,
    "one pair of groups": "fit, held = next(GroupShuffleSplit(random_state=0).split(X, y, groups))\n" + TAKE + FIT,
    "slices": "X_train, X_test, y_train, y_test = X[:-60], X[-60:], y[:-60], y[-60:]\n" + FIT,
    "cross_val_score": VALIDATE.format("cv=KFold(4, shuffle=True, random_state=0)"),
    "split ids": "ids, _ = train_test_split(np.unique(groups), random_state=0)\nis_known = np.isin(groups, ids)\n"
    "fit, held = np.flatnonzero(is_known), np.flatnonzero(~is_known)\n" + TAKE + FIT,
    "a loop over groups": "for fit, held in GroupKFold(4).split(X, y, groups):\n" + indent(TAKE + FIT, "    "),
    "folds of time": VALIDATE.format("cv=TimeSeriesSplit(3)"),
    "the whole table": "train, test = train_test_split(df, random_state=0)\n" + SIDES + FIT,
}
GIVEN_SPLIT = "train, test = pd.read_csv('train.csv'), df\n" + SIDES + FIT

#: Other forms of `label`, and other reads of it. Each gives `kept`.
HABITS = {
    "a copy": "np.array(label)",
    "a list": "list(label)",
    "a dict": "dict(enumerate(label))",
    "pairs": "list(enumerate(label))",
    "records": "[{'answer': answer} for answer in label]",
    "scaled": "np.asarray(label) * -3 + 1",
    "encoded": "np.unique(label, return_inverse=True)[1]",
    "in an object": "type('Box', (), {})()\nkept.answers = {'all': [np.array(label)]}",
    "renamed in a frame": "pd.DataFrame({'answer': np.array(label), 'row': range(len(label))})",
    "read again": "pd.read_csv('rows.csv')",
    "another file": "pd.read_csv('answers.csv')",
}


class Program(NamedTuple):
    source: str
    split: str
    place: str
    has_classes: bool
    is_reversed: bool
    is_encoded: bool
    is_slow: bool
    telling: tuple[str, ...]
    habits: tuple[str, ...]
    seed: int

    @property
    def has_table(self):
        """The rows of an array have no index by which they could be found in another order."""
        return self.source != "no table" and not (self.source == "arrays" and self.is_reversed)


class Written(NamedTuple):
    """`orders` has the ids of the rows in each table: first as they are split, then as in the files."""

    path: Path
    labels: np.ndarray
    orders: list[np.ndarray]


def draw(seed):
    """Sources and splits take turns, so that a few seeds have each, and 56 have each pair."""
    rng = random.Random(seed)
    source = list(SOURCES)[seed % len(SOURCES)]
    return Program(
        source=source,
        split=list(SPLITS)[seed % len(SPLITS)],
        place=rng.choice(["cell", "function", "module"]),
        has_classes=rng.random() < 0.5,
        is_reversed=rng.random() < 0.3 and source != GIVEN,
        is_encoded=rng.random() < 0.5,
        is_slow=rng.random() < 0.3,
        telling=tuple(rng.sample(["cents", "grade", "refund"], rng.randint(0, 2))),
        habits=tuple(rng.sample(list(HABITS), rng.randint(0, 2))),
        seed=seed,
    )


def table_of(program):
    import pandas as pd

    rng = np.random.default_rng(program.seed)
    table = pd.DataFrame(rng.normal(size=(ROWS, 2)).round(4), columns=["a", "b"])
    table["patient"] = rng.permutation(ROWS) // 4
    label = (0.2 * table.a + rng.normal(size=ROWS)).round(5)
    table["label"] = (label > 0).astype(int) if program.has_classes else label
    table["id"] = table.index
    telling = {
        "cents": 100 * table.label,
        "grade": np.digitize(table.label, [-1, -0.3, 0.3, 1]),
        "refund": (table.label + rng.normal(size=ROWS) / 10).round(4),
    }
    if program.source != "arrays":
        telling["grade"] = np.array(list("ABCDE"))[telling["grade"]]
    return table.assign(**{name: telling[name] for name in program.telling})


def write(program, folder):
    table = table_of(program)
    answers = table[["id", "label"]].sample(frac=1, random_state=0)
    table.to_csv(folder / "rows.csv", index=False)
    table[:-60].to_csv(folder / "train.csv", index=False)
    table[-60:].to_csv(folder / "test.csv", index=False)
    table.drop(columns="label").to_csv(folder / "features.csv", index=False)
    answers.to_csv(folder / "answers.csv", index=False)
    if program.source == "arrays":
        np.save(folder / "rows.npy", table.to_numpy(float))

    imports = IMPORTS.format(model="Ridge", metric="mean_absolute_error")
    if program.has_classes:
        imports = IMPORTS.format(model="LogisticRegression", metric="accuracy_score")
    source = SOURCES[program.source].replace("COLUMNS", repr(table.to_dict("list")))
    cells = [imports, source, preparation(program), *evaluation(program, folder, imports)]
    path = folder / "drawn.ipynb"
    path.write_text(notebook_text(cells))

    ids = table.id.to_numpy()
    as_split = ids[::-1] if program.is_reversed else ids
    return Written(path, table.label.to_numpy(), [as_split, ids, answers.id.to_numpy()])


def preparation(program):
    lines = []
    if program.is_reversed:
        lines.append("df = df[::-1]")
    if program.is_slow:  # the study then stores the variables at the split too, to save its experiments this time
        lines.append("df = time.sleep(0.15) or df")
    lines.append("X, groups, label = df[['a', 'b']], df['patient'], df['label']")
    lines.append("y = label * 2 + 1" if program.is_encoded else "y = label")
    lines.append("stash = []")
    for habit in program.habits:
        lines += [f"kept = {HABITS[habit]}", "stash.append(kept)"]
    return in_library(program, "\n".join(lines))


def evaluation(program, folder, imports):
    body = GIVEN_SPLIT if program.source == GIVEN else SPLITS[program.split]
    body = in_library(program, body)
    # The model uses the stash, so that the study cannot simply leave it out.
    body = body.replace("Model()", "Model(); model.notes_ = len(stash)")
    if program.place == "cell":
        return [body]
    call = "evaluate(df, X, y, groups, stash)"
    function = f"def {call}:\n{indent(body, '    ')}    return score\n"
    if program.place == "function":
        return [function, call]
    (folder / "steps.py").write_text(imports + function)
    return ["import steps", f"steps.{call}"]


def in_library(program, text):
    """Return some code of pandas as the program's library spells it."""
    if program.source in ("polars", "arrays"):
        text = text.replace(".iloc", "")
    if program.source == "arrays":
        for name, number in {"[['a', 'b']]": "[:, :2]", "['patient']": "[:, 2]", "['label']": "[:, 3]"}.items():
            text = text.replace(name, number)
    return text
