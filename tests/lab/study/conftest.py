"""A small regression, cut for a study: `predict` hands over a list, and the labels reach only the judges."""

import pytest

import hexdag_lab as hx

SLOPE = 3.0


def doubled(values):
    return [2 * value for value in values]


def errors(predictions, labels):
    return [abs(predictions[row] - label) for row, label in labels]


@hx.node
def rows():
    return [float(row % 7 + 1) for row in range(60)]


@hx.node
def valid(rows_count: int = 30):
    return [[row, SLOPE * (row % 7 + 1)] for row in range(rows_count)]


@hx.node
def held_out():
    return [[row, SLOPE * (row % 7 + 1)] for row in range(30, 60)]


@hx.node
def features(rows):
    print("making features")
    return rows


@hx.node
def predict(features, slope: float = 1.0):
    return [slope * value for value in features]


@hx.node
def loss(predict, valid):
    return errors(predict, valid)


@hx.node
def final(predict, held_out):
    return errors(predict, held_out)


@hx.node
def report(loss):
    return f"{sum(loss) / len(loss):.2f}"


DAG = hx.Dag.of(rows, valid, held_out, features, predict, loss, final, report)
FOREVER = "def predict(features):\n    while True:\n        pass\n"


def slope(value):
    return {"params": {"predict": {"slope": value}}}


def improved(run, **terms):
    return run.improve("loss", **{"may_change": ["features", "predict"], "holdout": "final", **terms})


@pytest.fixture
def run(lab):
    lab.add_agent(hx.Agent("claude", role="executor"))
    made = lab.start(DAG, run_id="fit")
    made.wait(30)
    return made


@pytest.fixture
def study(run):
    return improved(run, agents=["claude"])
