"""Tomorrow's lowest temperature in Seattle. The time goes into `seasons` and `spells`, above every change.

The data are NOAA's, in the public domain, as the package vega_datasets ships them. No low is a feature, not even
yesterday's: it is the label of the row before.
"""

import numpy as np
import pandas as pd
from numpy.lib.stride_tricks import sliding_window_view
from vega_datasets import local_data

import hexdag_lab as hx

SERIES = ("high", "rain", "wind")
WARM_UP = 120  # days before the first forecast


def waves(days, harmonics):
    """A constant, and the sines and cosines of the year."""
    angles = 2 * np.pi * np.outer(days, np.arange(1, harmonics + 1)) / 365.25
    return np.column_stack([np.ones(len(days)), np.sin(angles), np.cos(angles)])


def robust_fit(X, y, rounds=6):
    """Huber's regression by reweighting, so that a storm or a heat wave does not bend the season."""
    weights, penalty = np.ones(len(y)), np.diag([0.0] + [1.0] * (X.shape[1] - 1))
    for _ in range(rounds):
        weighted = X.T * weights
        fitted = np.linalg.solve(weighted @ X + penalty, weighted @ y)
        off = np.abs(y - X @ fitted) + 1e-9
        weights = np.minimum(1, 2 * np.median(off) / off)
    return fitted


def slow_part(values, window=14, components=4):
    """Singular spectrum analysis: the last value of a series, rebuilt from its strongest patterns."""
    u, s, vt = np.linalg.svd(sliding_window_view(values, window), full_matrices=False)
    return (u[-1, :components] * s[:components]) @ vt[:components, -1]


def ridge(table, lows, alpha):
    """Fit a line to the rows that have a low, and return its value for every row."""
    known = table.loc[lows.index]
    X = (table - known.mean()) / known.std()
    A = X.loc[lows.index].to_numpy()
    slopes = np.linalg.solve(A.T @ A + alpha * np.eye(A.shape[1]), A.T @ lows.to_numpy())
    return X.to_numpy() @ slopes + lows.mean()


def lows_of(*years):
    """The next day's low for the forecasts in these years, by the number of their row in `history`."""
    days = local_data.seattle_weather()[WARM_UP + 1 :].reset_index(drop=True)
    return days.temp_min[days.date.dt.year.isin(years)]


def errors(forecasts, lows):
    return np.abs(np.asarray(forecasts, dtype=float)[lows.index] - lows.to_numpy())


@hx.node
def weather():
    df = local_data.seattle_weather()
    return pd.DataFrame({"date": df.date, "high": df.temp_max, "rain": np.log1p(df.precipitation), "wind": df.wind})


@hx.node
def seasons(weather):
    """What is normal for each day, as far as was known on that day."""
    X, normal = waves(weather.index, 2), {}
    for name in SERIES:
        y = weather[name].to_numpy()
        normal[name] = [X[day] @ robust_fit(X[: day + 1], y[: day + 1]) for day in range(len(y))]
    return pd.DataFrame(normal)


@hx.node
def spells(weather, seasons):
    """Warm, wet and windy spells: the slow part of what departs from the normal, from the year up to each day."""
    days, slow = range(WARM_UP, len(weather)), {}
    for name in SERIES:
        odd = (weather[name] - seasons[name]).to_numpy()
        slow[name] = [slow_part(odd[max(0, day - 364) : day + 1]) for day in days]
    return pd.DataFrame(slow, index=days)


@hx.node
def history(weather, seasons, spells):
    """One row for each evening on which a forecast is made, with what was known then."""
    columns = {"day_of_year": weather.date.dt.dayofyear}
    for name in SERIES:
        values = weather[name]
        columns |= {name: values, f"{name}_normal": seasons[name], f"{name}_spell": spells[name]}
        columns |= {f"{name}_lag{days}": values.shift(days) for days in (1, 2, 3, 7)}
        columns |= {f"{name}_mean{days}": values.rolling(days).mean() for days in (3, 7, 30, 90)}
    return pd.DataFrame(columns)[WARM_UP:-1].reset_index(drop=True)


@hx.node
def train_lows():
    return lows_of(2012, 2013)


@hx.node
def valid_lows():
    return lows_of(2014)


@hx.node
def test_lows():
    return lows_of(2015)


@hx.node
def features(history):
    return history[["high", "wind"]]


@hx.node
def predict(features, train_lows, alpha: float = 1.0):
    return ridge(features, train_lows, alpha)


@hx.node
def score(predict, valid_lows):
    return errors(predict, valid_lows)


@hx.node
def final(predict, test_lows):
    return errors(predict, test_lows)


dag = hx.Dag.of(weather, seasons, spells, history, train_lows, valid_lows, test_lows, features, predict, score, final)
