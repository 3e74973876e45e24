"""The lags of a forecast stay as they are, the code around them may change, and no leak comes of it."""

import pickle

import numpy as np
import pytest

import hexdag_lab as hx
from extensions.judge.tests.plain_files.pipelines import approve, edit, open_study, why_unchecked
from extensions.judge.tests.plain_files.samples import notebook_text
from extensions.judge.tests.plain_files.visits import HEAD, MODEL, READ, prepare, user_score, visits, write_script
from tests.depth import either
from tests.worker.sandbox.confined import MARKS

pytestmark = [pytest.mark.slow, *MARKS]

BY_TIME = "X_train, X_test, y_train, y_test = X[:-120], X[-120:], y[:-120], y[-120:]\n"
REST = "df = df.dropna()\nX, y = df[FEATURES], df['cost']\n" + BY_TIME + MODEL
#: What makes the column `b`, and the code that must stay.
LAGS = {
    "in a loop": (
        "for days in (1, 7):\n    df['b'] = df['b'] + df['cost'].shift(days)\n",
        ["df['cost'].shift(days)"],
    ),
    "by group, in sorted rows": (
        "df = df.sort_values(['ward', 'day']).reset_index(drop=True)\n"
        "df['b'] = df.groupby('ward').cost.transform(lambda cost: cost.shift(1).rolling(3).mean())\n"
        "df = df.sort_values('day').reset_index(drop=True)\n",
        ["df.groupby('ward').cost.transform(lambda cost: cost.shift(1).rolling(3).mean())"],
    ),
    "a helper that is called twice": (
        "def lag(values, days):\n    return values.shift(days)\n"
        "df['b'] = lag(df.cost, 2) + lag(df.a, 1) - lag(df.cost, 1)\n",
        ["values.shift(days)"],
    ),
    "a rolling mean": ("df['b'] = df.cost.shift(1).rolling(7).mean()\n", ["df.cost.shift(1).rolling(7).mean()"]),
    "a mean that is shifted later": (
        "mean = df.cost.rolling(7).mean()\ndf['b'] = mean.shift(1)\n",
        ["mean.shift(1)"],
    ),
    "an open window": (
        "df['b'] = df.cost.rolling(7, closed='left').mean()\n",
        ["df.cost.rolling(7, closed='left').mean()"],
    ),
    "by group": ("df['b'] = df.groupby('ward')['cost'].shift(1)\n", ["df.groupby('ward')['cost'].shift(1)"]),
    "in assign": ("df = df.assign(b=lambda rows: rows.cost.shift(1), a=df.a * 2)\n", ["rows.cost.shift(1)"]),
    "under another name": (
        "target = np.log(df.cost + 10)\ndf['b'] = target.shift(1)\n",
        ["target.shift(1)"],
    ),
    "of a whole frame": (
        "df['b'] = df[['a', 'cost']].shift(1).sum(axis=1)\n",
        ["df[['a', 'cost']].shift(1).sum(axis=1)"],
    ),
    "by a merge": (
        "past = pd.DataFrame({'day': df.day[7:].to_numpy(), 'b': df.cost[:-7].to_numpy()})\n"
        "df = df.drop(columns='b').merge(past, on='day', how='left')\n",
        ["df.drop(columns='b').merge(past, on='day', how='left')"],
    ),
    "in Polars": (
        "import polars as pl\nframe = pl.DataFrame({'a': df.a.to_numpy(), 'cost': df.cost.to_numpy()})\n"
        "df['b'] = frame.with_columns(b=pl.col('cost').shift(1))['b'].to_numpy()\n",
        ["frame.with_columns(b=pl.col('cost').shift(1))"],
    ),
    "in an array": (
        "df['b'] = np.concatenate([[0], df.cost.to_numpy()[:-1]])\n",
        ["np.concatenate([[0], df.cost.to_numpy()[:-1]])"],
    ),
}


@pytest.fixture(scope="module")
def shared_lab():
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        yield lab


def with_wards():
    return visits().assign(ward=np.arange(600) % 3)


@pytest.mark.parametrize("name", either(list(LAGS)[:3], LAGS))
def test_only_the_lag_is_frozen_and_the_folds_have_no_test_label(tmp_path, name):
    text, frozen = LAGS[name]
    table = with_wards()
    plan, _, _, inputs, _ = prepare(write_script(tmp_path, READ + text + REST, table), folds=1)
    assert (plan.table, list(inputs["program"].program.lags)) == ("pd.read_csv('visits.csv')", frozen)
    assert [finding for finding in plan.findings if finding.state == "failed"] == []
    assert set(frozen) < set(plan.context.kept_calls)
    stored = pickle.dumps([inputs["program"], inputs["folds"]])
    training_labels = table.cost[:-120]
    means = training_labels.rolling(7).mean()  # by chance, one of them equals a test label
    others = np.append(table[["a", "b", "c"]], [*training_labels, *means])
    assert not any(label.tobytes() in stored for label in np.setdiff1d(table.cost[-120:], others))


STEPS = """import pandas as pd

def build(df, days):
    X = df[['a', 'b']].copy()
    X['lag'] = df['cost'].shift(days)
    X['takings'] = df['revenue'].shift(days)
    X = X.dropna()
    return X, df.loc[X.index, 'cost']
"""
LAG = "    X['lag'] = "
BELOW = "    X = X.dropna()\n"


@pytest.fixture(scope="module")
def forecast(shared_lab, tmp_path_factory):
    folder = tmp_path_factory.mktemp("forecast")
    (folder / "steps.py").write_text(STEPS)
    table = visits()
    table["revenue"] = (3 * table.cost + np.random.default_rng(1).normal(size=600)).round(2)
    text = f"import steps\n{READ}X, y = steps.build(df, 7)\n{BY_TIME}{MODEL}"
    return open_study(shared_lab, write_script(folder, text, table))


def test_a_change_of_a_lag_or_of_what_it_uses_is_refused(forecast):
    refused = {
        ("df['cost'].shift(days)", "df['cost'].shift(1)"): "may not change, because it is a lag",
        ("build(df, 7)", "build(df, 0)"): "gets 0 in place of 7",
        (LAG, "    days = -1\n" + LAG): "gets -1 in place of 7",
        (LAG, "    df = df[::-1]\n" + LAG): "keep all its rows, in their order",
    }
    for change, said in refused.items():
        assert said in edit(forecast, *change).error


#: A new column, and a word of the reason why it gets no verdict.
MISTAKES = {
    "her lag, shifted forward": ("X['lag'].shift(-7).fillna(0)", "future"),
    "a centred mean": ("df['cost'].rolling(3, center=True, min_periods=1).mean()", "test labels"),
    "today's value of a column that she lags": ("df['revenue']", "test labels"),
    "a new lag": ("df['cost'].shift(1)", "new lag"),
    "tomorrow's label": ("df['cost'].shift(-1).fillna(0)", "test labels"),
    "her lag, a day too early": ("X['lag'].shift(-1).fillna(0)", "future"),
    "a centred mean of her lag": ("X['lag'].rolling(15, center=True, min_periods=1).mean()", "future"),
    "her lag, filled backward": ("X['lag'].where(df.index % 30 == 0).bfill().fillna(0)", "future"),
    "her lag, sorted": ("X['lag'].fillna(0).sort_values().to_numpy()", "future"),
    "the mean of her lag by group": ("X['lag'].groupby(df.patient).transform('mean').fillna(0)", "future"),
}


@pytest.mark.parametrize("name", either(list(MISTAKES)[:3], MISTAKES))
def test_a_leak_beside_the_lags_gets_no_verdict(forecast, name):
    column, said = MISTAKES[name]
    assert said in why_unchecked(forecast, BELOW, f"    X['new'] = {column}\n{BELOW}")


def test_another_input_of_the_lag_gets_no_verdict(forecast):
    ahead = "    df = df.assign(revenue=df['revenue'].shift(-7).fillna(0))\n"
    assert "test labels" in why_unchecked(forecast, LAG, ahead + LAG)


def test_the_rest_of_a_cell_with_a_lag_may_change_and_is_pulled(shared_lab, tmp_path):
    script = write_script(tmp_path, "")
    cell = "X = df[FEATURES].copy()\nX['lag'] = df.cost.shift(1).fillna(0)\ny = df.cost\n"
    path = tmp_path / "job.ipynb"
    path.write_text(notebook_text([HEAD, READ, cell, BY_TIME, MODEL]))
    study = open_study(shared_lab, path)
    more = "from numpy import square\nX['a'], X['c'], X['week'] = square(X.a), df.c, X.lag.rolling(7, 1).mean()\n"
    evidence = approve(study, "y = df.cost", more + "y = df.cost")
    assert evidence.new_columns == ("c",)
    script.write_text(HEAD + READ + cell + more + BY_TIME + MODEL)
    assert user_score(script) == pytest.approx(evidence.holdout_after)
    assert "square(X.a)" in path.read_text()


def test_a_column_that_a_frozen_function_drops_is_not_offered(tmp_path):
    by_hand = (
        "def build(df):\n    df['b'] = [0, *df.cost[:-1]]\n    return df[['a', 'b', 'patient', 'cost']]\n"
        "df = build(pd.read_csv('visits.csv'))\n"
    )
    plan = prepare(write_script(tmp_path, by_hand + REST), folds=1).plan
    assert plan.table.startswith("build(")
    assert [column.name for column in plan.columns if column.role == "unused"] == ["patient"]
