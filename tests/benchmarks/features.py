"""What do the default agents reach on whole pipelines, what does FLAML reach on the raw table, and is noise "better"?

    python -m tests.benchmarks.features FOLDER [--seconds 180] [--noise 200]

FOLDER has CSV files that begin with a numeric label. Each becomes a script with a forest that leaves out dates and
columns with many categories. FLAML gets all columns of the same rows, and the same time. It is in the group `bench`,
and brings LightGBM; without it, the agents have scikit-learn alone. The notebooks in FOLDER are studied as they are.
"""

from __future__ import annotations

import argparse
import io
import os
import tempfile
from contextlib import contextmanager, redirect_stdout, suppress
from importlib.util import find_spec
from pathlib import Path

import numpy as np
import pandas as pd
from sklearn.metrics import mean_absolute_error
from sklearn.model_selection import train_test_split

import hexdag_lab as hx
from tests.benchmarks.page import machine

MAX_DUMMIES = 12
SCRIPT = """import pandas as pd
from sklearn.ensemble import RandomForestRegressor
from sklearn.metrics import mean_absolute_error
from sklearn.model_selection import train_test_split

df = pd.read_csv('rows.csv')
df = df.drop(columns={dropped!r})
X = pd.get_dummies(df.drop(columns={label!r}))
X_train, X_test, y_train, y_test = train_test_split(X, df[{label!r}], random_state=42)

model = RandomForestRegressor(n_estimators={trees}, random_state=42)
model.fit(X_train, y_train)
print(mean_absolute_error(y_test, model.predict(X_test)))
"""


def text_columns(table):
    return list(table.select_dtypes(exclude=["number", "bool"]))


@contextmanager
def script_for(table, trees=60):
    dropped = [name for name in text_columns(table) if table[name].nunique() > MAX_DUMMIES]
    with tempfile.TemporaryDirectory() as folder:
        table.to_csv(Path(folder, "rows.csv"), index=False)
        script = Path(folder, "model.py")
        script.write_text(SCRIPT.format(dropped=dropped, label=table.columns[0], trees=trees))
        yield script


@contextmanager
def ended_study(path, **options):
    with redirect_stdout(io.StringIO()), hx.Lab(store="memory://") as lab:
        study = hx.improve(path, lab=lab, **options)
        study.wait()
        assert not study.errors, study.errors
        yield study


def figures_of(path, seconds):
    """Her test score, the proposal's, the lines of its diff, and the tuner's experiments a minute."""
    with ended_study(path, seconds=seconds) as study:
        pace = sum(experiment.by == "tuner" for experiment in study.experiments) * 60 / seconds
        before = study.plan.value
        if study.proposal is None:
            return f"{before:.4g} | {before:.4g} | 0 | {pace:.1f}"
        evidence = study.proposal.evidence
        lines = study.experiment(evidence.experiment).lines
        return f"{before:.4g} | {evidence.holdout_after:.4g} | {lines} | {pace:.1f}"


def flaml_error(table, seconds):
    from flaml import AutoML

    features = table.iloc[:, 1:].astype(dict.fromkeys(text_columns(table), "category"))
    for name in text_columns(table):
        with suppress(ValueError):
            features[name] = pd.to_datetime(table[name], format="ISO8601").astype("datetime64[ns]")
    train, test, y_train, y_test = train_test_split(features, table.iloc[:, 0], random_state=42)
    search = AutoML()
    search.fit(train, y_train, task="regression", metric="mae", time_budget=seconds, seed=0, verbose=0)
    return mean_absolute_error(y_test, search.predict(test))


def is_noise_better(seed):
    rng = np.random.default_rng(seed)
    table = pd.DataFrame(rng.normal(size=(600, 6)), columns=["label", *"abcde"])
    table["day"] = rng.choice(pd.date_range("2020", periods=700).astype(str), 600)
    table["shop"] = rng.choice([f"shop {number}" for number in range(20)], 600)
    # Without the tuner, whose more cautious models are truly better on noise.
    with script_for(table) as script, ended_study(script, agents=[hx.FeatureFinder()]) as study:
        return study.proposal is not None and study.proposal.evidence.verdict == "better"


def report(folder, seconds, studies):
    load = os.getloadavg()[0]
    yield "| file | her test score | the agents' | changed lines | the tuner's experiments a minute | FLAML's score |"
    yield "| --- " * 6 + "|"
    for path in sorted(folder.glob("*.ipynb")):
        yield f"| {path.name} | {figures_of(path, seconds)} | - |"
    for path in sorted(folder.glob("*.csv")):
        table = pd.read_csv(path)
        flaml = f"{flaml_error(table, seconds):.4g}" if find_spec("flaml") else "-"
        with script_for(table) as script:
            yield f"| {path.name} | {figures_of(script, seconds)} | {flaml} |"
    yield f'\n{sum(map(is_noise_better, range(studies)))} of {studies} studies of noise are "better".'
    yield f"{machine(load)}, {'with' if find_spec('lightgbm') else 'without'} LightGBM."


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("folder", type=Path)
    parser.add_argument("--seconds", type=float, default=180, help="of each search; default: %(default)s")
    parser.add_argument("--noise", type=int, default=200, help="studies of random labels; default: %(default)s")
    options = parser.parse_args()
    if not options.folder.is_dir():
        parser.error(f"{options.folder} is not a folder")
    for line in report(options.folder.resolve(), options.seconds, options.noise):
        print(line, flush=True)
