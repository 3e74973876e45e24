"""A loop that refits on the past and scores the windows after it is a split by time."""

import numpy as np
import pytest

import hexdag_lab as hx
from extensions.judge.tests.plain_files.pipelines import WITH_C, approve, edit, open_study, why_unchecked
from extensions.judge.tests.plain_files.visits import READ, XY, prepare, user_score, visits, write_script
from hexdag_lab.judge.plain_files.running.splitters.deal import calls_of_windows
from tests.depth import either
from tests.worker.sandbox.confined import MARKS

pytestmark = MARKS

LISTS = "seen, said = [], []\n"
TOGETHER = "score = mean_absolute_error(seen, said)\n"
GROWING = f"""{LISTS}for start in range(240, len(X), 40):
    model = Ridge().fit(X[:start], y[:start])
    said.extend(model.predict(X[start:start + 40]))
    seen.extend(y[start:start + 40])
{TOGETHER}"""
MONTHS = """df['day'] = pd.to_datetime(df['day'])
scores = []
for month in pd.date_range('2021-01-01', '2021-05-01', freq='MS'):
    past, coming = df[df.day < month], df[(df.day >= month) & (df.day < month + pd.offsets.MonthBegin())]
"""
#: Each with the number of rows that decide, and of training rows.
BACKTESTS = {
    "the mean of months, with a rival": (
        MONTHS + "    for name, model in {'ridge': Ridge(), 'flat': Ridge(1e6)}.items():\n"
        "        model.fit(past[FEATURES], past.cost)\n"
        "        scores.append(mean_absolute_error(coming.cost, model.predict(coming[FEATURES])))\n"
        "score = np.mean(scores[::2])\n",
        (31, 486),
    ),
    "day by day": (
        f"{XY}{LISTS}for day in range(500, 600):\n    model = Ridge().fit(X[:day], y[:day])\n"
        f"    said.append(model.predict(X.iloc[[day]])[0])\n    seen.append(y[day])\n{TOGETHER}",
        (20, 580),
    ),
    "a sliding window of the test's length": (
        f"{XY}scores = []\nfor start in range(100, 600, 100):\n"
        "    train, test = df[start - 100:start], df[start:start + 100]\n"
        "    model = Ridge().fit(train[FEATURES], train.cost)\n"
        "    scores.append(mean_absolute_error(test.cost, model.predict(test[FEATURES])))\nscore = np.mean(scores)\n",
        (100, 100),
    ),
    "a column of forecasts, by shop and year": (
        "df['year'] = 2015 + df.index // 100\ndf = df.sort_values('patient')\nfor year in (2019, 2020):\n"
        "    model = Ridge().fit(df.loc[df.year < year, FEATURES], df.loc[df.year < year, 'cost'])\n"
        "    df.loc[df.year == year, 'said'] = model.predict(df.loc[df.year == year, FEATURES])\n"
        "late = df[df.year >= 2019]\nscore = mean_absolute_error(late.cost, late.said)\n",
        (100, 500),
    ),
    "TimeSeriesSplit, scored together": (
        f"{XY}{LISTS}for train, test in TimeSeriesSplit(4, gap=10).split(X):\n"
        "    said.append(Ridge().fit(X.iloc[train], y.iloc[train]).predict(X.iloc[test]))\n"
        "    seen.append(y.iloc[test])\nscore = mean_absolute_error(pd.concat(seen), np.concatenate(said))\n",
        (120, 470),
    ),
    "a while loop in a function, with a pipeline": (
        f"from sklearn.pipeline import make_pipeline\nfrom sklearn.preprocessing import StandardScaler\n{XY}"
        "def backtest(model, X, y, start):\n    said = []\n    while start < len(X):\n"
        "        model.fit(X[:start], y[:start])\n        said.append(model.predict(X[start:start + 30]))\n"
        "        start += 30\n    return np.concatenate(said)\n"
        "said = backtest(make_pipeline(StandardScaler(), Ridge()), X.to_numpy(), y.to_numpy(), 300)\n"
        "score = mean_absolute_error(y[300:], said)\n",
        (60, 540),
    ),
}


@pytest.fixture(scope="module")
def shared_lab():
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        yield lab


def test_the_calls_of_one_model_are_found_between_those_of_its_rivals():
    labels = [np.array([window]) for window in (1, 1, 1, 2, 2, 2, 3, 3)]
    assert calls_of_windows(labels, 3, has_rivals=True) == [1, 4, 7]
    assert calls_of_windows(labels, 3, has_rivals=False) == [5, 6, 7]


@pytest.mark.slow
@pytest.mark.parametrize("name", either(list(BACKTESTS)[:3], BACKTESTS))
def test_a_backtest_is_a_split_by_time_whose_last_windows_decide(tmp_path, name):
    text, rows = BACKTESTS[name]
    path = write_script(tmp_path, READ + text)
    plan = prepare(path).plan
    assert (plan.is_ordered, plan.test_rows, plan.train_rows) == (True, *rows)
    assert plan.value == pytest.approx(user_score(path))
    assert [finding for finding in plan.findings if finding.state == "failed"] == []
    assert {finding.check: finding.state for finding in plan.findings}["held_out"] == "passed"
    assert {column.name: column.role for column in plan.columns}["c"] == "unused"


@pytest.mark.slow
def test_a_backtest_with_lags_gets_a_verdict_and_a_pull_but_its_windows_stay(shared_lab, tmp_path):
    from sklearn.linear_model import Ridge

    lag = "X = X.assign(lag=y.shift(1).fillna(0))\n"
    path = write_script(tmp_path, READ + XY + lag + GROWING.replace("240", "200"))
    before = user_score(path)
    study = open_study(shared_lab, path)
    for change in (("len(X), 40", "len(X), 20"), ("(X[:start], y[:start])", "(X[:start + 40], y[:start + 40])")):
        assert "the backtest may not change" in edit(study, *change).error
    on_the_window = "    model.fit(X[start:start + 40], y[start:start + 40])\n    said.extend"
    assert "test labels" in why_unchecked(study, "    said.extend", on_the_window)
    assert "future" in why_unchecked(study, LISTS, "X['next'] = X.lag.shift(-1).fillna(0)\n" + LISTS)
    evidence = approve(study, *WITH_C, LISTS, "X['a'] **= 2\n" + LISTS)
    assert user_score(path) < before / 2

    table = visits()
    X = table[["a", "b", "c"]].assign(a=table.a**2, lag=table.cost.shift(1).fillna(0))
    errors = Ridge().fit(X[:520], table.cost[:520]).predict(X[520:]) - table.cost[520:]
    assert evidence.holdout_after == pytest.approx(errors.abs().mean())


@pytest.mark.slow
@pytest.mark.parametrize("name", either(list(BACKTESTS)[:1], BACKTESTS))
def test_check_finds_no_mistake_in_a_backtest_and_judges_its_edit(shared_lab, tmp_path, name):
    path = write_script(tmp_path, READ + BACKTESTS[name][0])
    base = tmp_path / "base.py"
    base.write_text(path.read_text())
    path.write_text(base.read_text().replace(*WITH_C).replace(READ, READ + "df['a'] **= 2\n"))
    report = hx.check(path, base=base, lab=shared_lab)
    assert {finding.check for finding in report.problems} <= {"enough_rows"}
    assert report.value == pytest.approx(user_score(path))
    assert (report.evidence.verdict, report.evidence.why) == ("better", "")
