"""The tuner in studies of a graph and of a notebook."""

import subprocess
import sys
from types import SimpleNamespace

import numpy as np
import pytest
from sklearn.datasets import make_friedman1
from sklearn.tree import DecisionTreeRegressor

import hexdag_lab as hx
from extensions.judge.tests.plain_files.samples import CELLS, write_notebook
from tests.worker.sandbox.confined import MARKS

pytestmark = pytest.mark.slow


@hx.node
def table():
    return make_friedman1(400, noise=0.5, random_state=0)


@hx.node
def labels(table):
    return table[1][200:]


@hx.node
def inputs(table):
    return table[0]


@hx.node
def features(inputs):
    rows = inputs.copy()
    rows[::17, 7] = np.nan
    return rows


@hx.node
def known(table):
    return table[1][:200]


@hx.node
def predict(features, known, depth: int = 2):
    model = DecisionTreeRegressor(max_depth=depth, random_state=1)
    return model.fit(features[:200], known).predict(features[200:])


@hx.node
def loss(predict, labels):
    return ((predict - labels) ** 2)[::2]


@hx.node
def holdout(predict, labels):
    return ((predict - labels) ** 2)[1::2]


@pytest.fixture
def run(lab, monkeypatch):
    monkeypatch.setattr(
        "hexdag_lab.runtime.pools.inline.confine", SimpleNamespace(obstacle=lambda: "no Landlock; use Linux")
    )
    run = lab.start(hx.Dag.of(table, inputs, labels, features, known, predict, loss, holdout))
    run.wait()
    return run


def test_it_improves_a_graph_where_nothing_can_confine_and_learns_of_missing_values(run):
    study = run.improve("loss", may_change=["predict"], holdout="holdout", agents=[hx.Tuner()], experiments=7)
    proposal = study.wait(100)
    assert (study.terms.sandbox, study.errors, proposal.evidence.verdict) == (None, {}, "better")
    (failed,) = [experiment for experiment in study.experiments if experiment.error]
    assert "NaN" in failed.error
    assert any("SimpleImputer" in experiment.diff and experiment.score for experiment in study.experiments)
    assert len({experiment.diff for experiment in study.experiments}) == 7


def test_an_agent_that_only_has_its_name_needs_a_sandbox(run):
    with pytest.raises(hx.Refused, match="tuner may send any code"):
        run.improve("loss", may_change=["predict"], agents=[hx.Agent("tuner", experiment=lambda study: None)])


def test_it_continues_from_the_better_code_of_another(lab, run):
    study = run.improve("loss", may_change=["features", "predict"], agents=["tuner"], experiments=2, sandbox=False)
    text = "def features(inputs):\n    x = inputs\n    return np.c_[x[:, :5], x[:, 0] * x[:, 1] + x[:, 3]]\n"
    idea = study.submit(code={"features": text}).wait()
    assert study.best == idea
    lab.add_agent(hx.Tuner())
    study.wait(100)
    assert (study.experiments[1].parent, study.experiments[1].changed) == (idea, ("predict",))


def test_it_takes_its_best_settings_along_to_new_features(run):
    study = run.improve(
        "loss", may_change=["features", "predict"], agents=[hx.Agent("ann", role="executor")], sandbox=False
    )
    tuning = hx.Tuner().experiment
    first = tuning(study)["code"]["predict"]
    tuned = first.replace("random_state", "max_iter=70, random_state")
    assert tuned != first
    study.submit(code={"predict": tuned}).wait()
    truth = "10 * np.sin(np.pi * x[0] * x[1]) + 20 * (x[2] - 0.5) ** 2 + 10 * x[3] + 5 * x[4]"
    text = f"def features(inputs):\n    x = inputs.T\n    return np.c_[{truth}]\n"
    idea = study.submit(code={"features": text}, params={"predict": {"depth": 5}}, base="baseline", by="ann").wait()
    again = tuning(study)
    assert again["base"] == idea
    assert "max_iter=70" in again["code"]["predict"]


def test_it_says_at_once_that_there_is_nothing_to_tune(run, capsys):
    study = run.improve("loss", may_change=["features"], agents=[hx.Tuner()])
    assert "The tuner finds nothing to tune: there is no numeric parameter in features" in capsys.readouterr().out
    assert (study.wait(100), study.experiments) == (None, [])
    assert study.errors == {}


@hx.node
def fit(rate: float = 0.2, depth: int = 9):
    return abs(rate - 0.2) + abs(depth - 9) / 20


@hx.node
def error(fit):
    return fit


def test_with_a_seed_it_repeats_itself_on_one_worker():
    with hx.Lab(workers=1, store="memory://") as lab:
        run = lab.start(hx.Dag.of(fit, error))
        run.wait()
        tried = []
        for _ in range(2):
            study = run.improve("error", may_change=["fit"], agents=[hx.Tuner(seed=3)], experiments=8, sandbox=False)
            study.wait(100)
            tried.append([experiment.params for experiment in study.experiments])
    assert tried[0] == tried[1]
    assert len(tried[0]) == 8


class TestConfined:
    pytestmark = MARKS

    def test_it_is_the_default_for_a_notebook(self, lab, tmp_path):
        study = hx.improve(write_notebook(tmp_path, CELLS[:6]), lab=lab, experiments=1)
        study.wait(100)
        assert [(experiment.by, experiment.error) for experiment in study.experiments] == [("tuner", None)]
        assert "HistGradientBoostingClassifier(" in study.experiments[0].cells[6]


def test_optuna_is_loaded_only_for_a_search():
    code = "import sys, hexdag_lab as hx; hx.Tuner(); hx.improve; assert 'optuna' not in sys.modules"
    subprocess.run([sys.executable, "-c", code], check=True)
