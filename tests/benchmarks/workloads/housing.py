"""House prices of 20,000 simulated districts. The time goes into the model, which every experiment fits anew."""

import numpy as np
import pandas as pd
from sklearn.linear_model import Ridge
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import StandardScaler

import hexdag_lab as hx

CITIES = {"north": (37.8, -122.4), "south": (34.0, -118.2)}


def km_to(df, latitude, longitude):
    return np.hypot((df.latitude - latitude) * 111, (df.longitude - longitude) * 91)


def fit_and_predict(model, features, prices):
    """Fit a model to the rows that have a price, and return its prediction for every row."""
    return model.fit(features.loc[prices.index], prices).predict(features)


@hx.node
def load():
    rng, rows = np.random.default_rng(0), 20_000
    latitude, inland = rng.uniform(32.5, 40, rows), rng.exponential(0.8, rows)
    households, size = rng.lognormal(6, 0.6, rows), rng.lognormal(1.6, 0.25, rows)
    df = pd.DataFrame({"latitude": latitude, "longitude": inland - latitude - 84.6, "households": households})
    df["rooms"] = households * size
    df["bedrooms"] = households * rng.lognormal(0.1, 0.1, rows)
    df["population"] = households * rng.lognormal(1, 0.25, rows)
    df["age"] = rng.integers(1, 53, rows)
    df["income"] = rng.lognormal(1.25, 0.45, rows)
    cities = sum(np.exp(-km_to(df, *place) / 60) for place in CITIES.values())
    quarters = np.sin(9 * df.latitude) * np.sin(7 * df.longitude)
    level = 0.7 * cities + 0.4 * np.exp(-2 * inland) + 0.15 * quarters + rng.normal(0, 0.12, rows)
    crowding = df.population / households
    df["price"] = 50_000 * df.income**0.6 * (size / crowding) ** 0.4 * np.exp(level)
    return df


@hx.node
def districts(load):
    return load.drop(columns="price")


@hx.node
def train_prices(load):
    return load.price[:12_000]


@hx.node
def valid_prices(load):
    return load.price[12_000:16_000]


@hx.node
def test_prices(load):
    return load.price[16_000:]


@hx.node
def features(districts):
    return districts.assign(rooms_each=districts.rooms / districts.households)


@hx.node
def predict(features, train_prices):
    return fit_and_predict(make_pipeline(StandardScaler(), Ridge()), features, train_prices)


@hx.node
def score(predict, valid_prices):
    return np.abs(predict[valid_prices.index] - valid_prices.to_numpy())


@hx.node
def final(predict, test_prices):
    return np.abs(predict[test_prices.index] - test_prices.to_numpy())


dag = hx.Dag.of(load, districts, train_prices, valid_prices, test_prices, features, predict, score, final)
