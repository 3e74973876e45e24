"""A holdout whose labels changed code can read gives no verdict, whichever nodes they have passed through."""

import numpy as np
import pytest

import hexdag_lab as hx


def raw():
    rng = np.random.default_rng(0)
    x = rng.normal(size=400)
    return {"x": x, "y": x + rng.normal(size=400), "weight": rng.random(400)}


def labels(raw):
    return 10 * raw["y"]


def weights(raw):
    return raw["weight"]


def without_weights(raw):
    return {"x": raw["x"], "target": raw["y"]}


def with_training_labels(raw):
    return {"x": raw["x"], "target": raw["y"][:100], "weight": raw["weight"]}


def forecast(table, slope=0.0):
    return slope * table["x"]


def mean_error(y, p):
    return np.abs(y - p).mean()


def valid(forecast, labels):
    return hx.score(mean_error, labels[100:200], forecast[100:200])


def scored(forecast, labels, weights):
    return hx.score(mean_error, labels[200:], forecast[200:])


def by_row(forecast, labels):
    return np.abs(labels - forecast)[200:]


def beside_other_columns(forecast, raw, weights):
    return hx.score(mean_error, raw["y"][200:], forecast[200:] / 10)


def study_of(lab, table, holdout):
    nodes = raw, labels, weights, hx.NodeSpec("table", table), forecast, valid, hx.NodeSpec("final", holdout)
    run = lab.start(hx.Dag.of(*nodes))
    run.wait(60)
    study = run.improve("valid", may_change=["forecast"], holdout="final", sandbox=False)
    study.submit(params={"forecast": {"slope": 10.0}}).wait(60)
    return study


@pytest.mark.slow
@pytest.mark.parametrize("holdout", [scored, by_row, beside_other_columns])
def test_labels_that_changed_code_can_read_give_no_verdict_until_the_advice_is_followed(lab, holdout):
    leaky = study_of(lab, without_weights, holdout)
    evidence = leaky.propose().evidence
    assert (evidence.verdict, evidence.why in leaky.warnings) == ("unchecked", True)
    assert "can read its labels in table['target']. Let forecast take only the features, and the" in evidence.why
    assert study_of(lab, with_training_labels, holdout).propose().evidence.verdict == "better"


def test_labels_in_an_input_of_the_run_are_found(lab):
    nodes = labels, hx.NodeSpec("forecast", lambda raw: raw["x"]), valid, by_row
    run = lab.start(hx.Dag.of(*nodes), inputs={"raw": raw()})
    run.wait(60)
    study = run.improve("valid", may_change=["forecast"], holdout="by_row", sandbox=False)
    assert any("can read its labels in raw['y']" in warning for warning in study.warnings)
