"""Small files that predict the cost of 600 visits, and a way to edit them and ask for the verdict."""

from __future__ import annotations

from pathlib import Path
from typing import NamedTuple

import numpy as np

import hexdag_lab as hx
from extensions.judge.tests.plain_files.samples import notebook_text
from extensions.judge.tests.plain_files.visits import visits

HERE = "  # here"  #: marks the line that the reason of a verdict must name
CELL = "#%\n"  #: parts the cells of a notebook

IMPORTS = """import numpy as np, pandas as pd
from sklearn.linear_model import LogisticRegression, Ridge
from sklearn.metrics import accuracy_score, f1_score, mean_absolute_error, median_absolute_error, roc_auc_score
from sklearn.model_selection import GroupShuffleSplit, KFold, cross_val_score, train_test_split
from sklearn.tree import ExtraTreeRegressor
"""
READ = "df = pd.read_csv('visits.csv')\n"
FEATURES = "X = df[['a', 'b']]\n"
LABELS = "y = df['cost']\n"
SPLIT = "X_train, X_test, y_train, y_test = train_test_split(X, y, random_state=0)\n"
FIT = "model = Ridge().fit(X_train, y_train)\n"
PREDICT = "pred = model.predict(X_test)\n"
SCORE = "print(mean_absolute_error(y_test, pred))\n"
TABLE = IMPORTS + READ + FEATURES + LABELS
MODEL = FIT + PREDICT + SCORE

HIGH = "y = (df['cost'] > 1).astype(int)\n"
CLASSIFY = "model = LogisticRegression().fit(X_train, y_train)\n"
BY_POSITION = "X_train, X_test, y_train, y_test = X.iloc[train], X.iloc[test], y.iloc[train], y.iloc[test]\n"
BY_PATIENT = "train, test = next(GroupShuffleSplit(test_size=0.25, random_state=0).split(X, y, df['patient']))\n"
CUT = "early = df['day'] < '2021-04-01'\n"
VALIDATE = "scores = cross_val_score(Ridge(), X, y, cv=KFold(5), scoring='neg_mean_absolute_error')\n"
OWN_METRIC = "def error(y_true, y_pred):\n    return np.mean(np.abs(y_true - y_pred))\n"

#: Each kind is a project, whose first file is checked.
KINDS = {
    "script": {"job.py": TABLE + SPLIT + MODEL},
    "notebook": {"job.ipynb": CELL.join([IMPORTS, READ, FEATURES + LABELS, SPLIT, FIT, PREDICT + SCORE])},
    "unseeded split": {"job.py": TABLE + SPLIT.replace(", random_state=0", "") + MODEL},
    "unseeded model": {"job.py": TABLE + SPLIT + MODEL.replace("Ridge()", "ExtraTreeRegressor(min_samples_leaf=5)")},
    "seeded tree": {
        "job.py": TABLE + SPLIT + MODEL.replace("Ridge()", "ExtraTreeRegressor(max_depth=4, random_state=24)")
    },
    "classes": {
        "job.py": TABLE.replace(LABELS, HIGH) + SPLIT + CLASSIFY + PREDICT + "print(accuracy_score(y_test, pred))\n"
    },
    "ranking": {
        "job.py": TABLE.replace(LABELS, HIGH)
        + SPLIT
        + CLASSIFY
        + "pred = model.predict_proba(X_test)[:, 1]\nprint(roc_auc_score(y_test, pred))\n"
    },
    "three classes": {
        "job.py": TABLE.replace(LABELS, "y = df['band']\n")
        + SPLIT
        + CLASSIFY
        + PREDICT
        + "print(f1_score(y_test, pred, average='macro'))\n"
    },
    "own metric": {"job.py": TABLE + OWN_METRIC + SPLIT + FIT + PREDICT + "print(error(y_test, pred))\n"},
    "groups": {"job.py": TABLE + BY_PATIENT + BY_POSITION + MODEL},
    "time": {
        "job.py": TABLE + CUT + "X_train, X_test, y_train, y_test = X[early], X[~early], y[early], y[~early]\n" + MODEL
    },
    "cross-validation": {"job.py": TABLE + VALIDATE + "print(-scores.mean())\n"},
    "two files": {
        "job.py": IMPORTS
        + "train, test = pd.read_csv('train.csv'), pd.read_csv('test.csv')\n"
        + "columns = ['a', 'b']\n"
        + "X_train, X_test, y_train, y_test = train[columns], test[columns], train['cost'], test['cost']\n"
        + MODEL
    },
    "function": {
        "job.py": IMPORTS
        + "def main():\n"
        + "".join(f"    {line}" for line in (READ + FEATURES + LABELS + SPLIT + MODEL).splitlines(keepends=True))
        + "if __name__ == '__main__':\n    main()\n"
    },
    "no study": {
        "job.py": TABLE
        + "X, y = X.to_numpy(), y.to_numpy()\n"
        + "weights = np.linalg.lstsq(np.c_[X[:450], np.ones(450)], y[:450], rcond=None)[0]\n"
        + "y_test = y[450:]\n"
        + "pred = X[450:] @ weights[:-1] + weights[-1]\n"
        + SCORE
    },
    "modules": {
        "job.py": IMPORTS
        + "from steps import error, features, load\n"
        + "df = load()\nX = features(df)\n"
        + LABELS
        + SPLIT
        + FIT
        + PREDICT
        + "print(error(y_test, pred))\n",
        "steps.py": "import numpy as np, pandas as pd\n"
        + "def load():\n    df = pd.read_csv('visits.csv')\n    return df\n"
        + "def features(df):\n    return df[['a', 'b']]\n"
        + OWN_METRIC,
    },
}


class Edit(NamedTuple):
    """Replacements in a kind of file. `earlier` are made in its base too."""

    kind: str
    replacements: dict[str, str]
    earlier: dict[str, str] | None = None

    @property
    def before(self) -> dict[str, str]:
        return replaced(KINDS[self.kind], self.earlier or {})

    @property
    def after(self) -> dict[str, str]:
        return replaced(self.before, self.replacements)


def replaced(files: dict[str, str], replacements: dict[str, str]) -> dict[str, str]:
    for old, new in replacements.items():
        assert sum(text.count(old) for text in files.values()) == 1, old
        files = {name: text.replace(old, new) for name, text in files.items()}
    return files


def write_visits(folder: Path, rows: int = 600) -> None:
    """The cost bends with `a`, and also depends on `c`, which the files leave out. `noise` tells nothing."""
    table = visits()
    table.insert(0, "id", np.arange(len(table)) + 1000)
    table["noise"] = np.random.default_rng(1).normal(size=len(table)).round(3)
    table["band"] = np.select([table.cost < 0, table.cost < 2], ["low", "middle"], "high")
    parts = {"visits": table[:rows], "train": table[:450], "test": table[450:], "sorted": table.sort_values("c")}
    for name, part in parts.items():
        part.to_csv(folder / f"{name}.csv", index=False)


def write_files(folder: Path, files: dict[str, str]) -> Path:
    """Return the path of the first file."""
    for name, text in files.items():
        is_notebook = name.endswith(".ipynb")
        (folder / name).write_text(notebook_text(text.split(CELL)) if is_notebook else text)
    return folder / next(iter(files))


def check_edit(folder: Path, edit: Edit, lab: hx.Lab) -> hx.Report:
    """Return the report on an edited file. Its base is another file where that will do, which saves a check."""
    write_visits(folder)
    base = write_files(folder, edit.before)
    if len(edit.before) > 1:
        hx.check(base, lab=lab)
        return hx.check(write_files(folder, edit.after), lab=lab)
    base = base.rename(base.with_stem("base"))
    return hx.check(write_files(folder, edit.after), base=base, lab=lab)


class MarkedLine(NamedTuple):
    file: str
    cell: int | None
    line: int


def marked_lines(files: dict[str, str]) -> list[MarkedLine]:
    return [
        MarkedLine(name, cell if name.endswith(".ipynb") else None, number)
        for name, text in files.items()
        for cell, source in enumerate(text.split(CELL), 1)
        for number, line in enumerate(source.splitlines(), 1)
        if line.endswith(HERE)
    ]
