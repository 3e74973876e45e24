"""Which models the tuner spends its time on, and how many trees they get."""

from types import SimpleNamespace

import numpy as np
import pandas as pd
import pytest
from scipy import sparse

import hexdag_lab as hx
from hexdag_lab.core.studies.plan_parts import ModelInput
from hexdag_lab.judge.built_in_agents.feature_finder.pipeline import FitInput
from hexdag_lab.judge.built_in_agents.tuner.lineup import SearchFacts
from hexdag_lab.judge.built_in_agents.tuner.rounds import find_rounds
from hexdag_lab.judge.built_in_agents.tuner.search import next_candidate
from hexdag_lab.judge.built_in_agents.tuner.space import Attempted, SearchSpace, TunedCode
from hexdag_lab.judge.plain_files.running.tracing.models import describe_input

BOOSTING, CLASSIC, LIGHTGBM = "HistGradientBoostingClassifier", "GradientBoostingClassifier", "LGBMClassifier"
FOREST, EXTRA_TREES, LOGISTIC = "RandomForestClassifier", "ExtraTreesClassifier", "LogisticRegression"

DRAWN_TREE = """import pandas as pd
from sklearn.model_selection import train_test_split
from sklearn.tree import DecisionTreeRegressor, export_text

def train(df):
    X_train, X_test, y_train, y_test = train_test_split(df[["a"]], df["y"], random_state=0)
    model = DecisionTreeRegressor(random_state=0).fit(X_train, y_train)
    print(model.score(X_test, y_test))
    return model

def draw(tree):
    print(export_text(tree))

if __name__ == "__main__":
    model = train(pd.read_csv("rows.csv"))
    draw(model)
"""


@pytest.fixture(autouse=True)
def without_lightgbm(monkeypatch):
    monkeypatch.setattr("hexdag_lab.judge.built_in_agents.tuner.lineup.find_spec", lambda name: False)


def space_of(model, data=None, **facts):
    code = TunedCode({1: f"model = {model}"}, rows=5000, metric="accuracy_score")
    return SearchSpace(code, data or ModelInput(), SearchFacts(**facts))


def first_tries(space, count, outcome=lambda candidate: {"gain": 0.1}, **limits):
    history = [Attempted(space.unchanged(), 0.0)] if space.unchanged() else []
    start = len(history)
    while len(history) < start + count and (chosen := next_candidate(space, history, 0, **limits)):
        history.append(Attempted(chosen[0], **outcome(chosen[0])))
    return [past.candidate for past in history[start:]]


@pytest.mark.parametrize(("is_fast", "second"), [(True, "DecisionTreeClassifier"), (False, LOGISTIC)])
def test_cheap_models_come_before_forests_and_the_original_is_among_them_if_it_is_fast(is_fast, second):
    models = [one.model for one in first_tries(space_of("DecisionTreeClassifier()", is_original_fast=is_fast), 5)]
    assert models[:2] == [BOOSTING, second]
    assert models.index(LOGISTIC) < models.index(FOREST)


def test_classes_start_more_cautiously_than_quantities():
    [of_classes], [of_quantities] = (first_tries(space_of(model), 1) for model in ("GaussianNB()", "Ridge()"))
    assert of_classes.values[0, "learning_rate"] < of_quantities.values[0, "learning_rate"]
    assert of_classes.values[0, "max_leaf_nodes"] < of_quantities.values[0, "max_leaf_nodes"]


def test_a_family_that_has_failed_is_replaced_by_its_nearest_relative(monkeypatch):
    assert CLASSIC not in space_of("GaussianNB()").models()
    assert CLASSIC in space_of("GaussianNB()", failed=frozenset({BOOSTING})).quick_models()
    monkeypatch.setattr("hexdag_lab.judge.built_in_agents.tuner.lineup.find_spec", lambda name: True)
    assert BOOSTING not in space_of("GaussianNB()").models()
    assert space_of("GaussianNB()", failed=frozenset({LIGHTGBM})).models()[0] == BOOSTING


def test_nothing_is_tried_that_is_known_to_take_too_long():
    assert EXTRA_TREES not in space_of("GaussianNB()", too_slow=frozenset({FOREST})).models()

    def outcome(candidate):
        trees = candidate.values.get((0, "max_iter"), 1)
        return {"gain": trees, "seconds": trees / 20}

    tried = first_tries(space_of("GaussianNB()"), 25, outcome, allowed=12.0)
    assert 200 <= max(one.values.get((0, "max_iter"), 0) for one in tried) <= 240


@pytest.mark.parametrize(
    ("features", "suits"),
    [
        (pd.DataFrame({"age": [1], "city_New York": [0]}), True),
        (pd.DataFrame({"age [years]": [1]}), False),
        (pd.DataFrame({"city_Washington, D.C.": [1]}), False),
        (pd.DataFrame({"a b": [1], "a_b": [2]}), False),
        (sparse.csr_matrix([[1, 0]]), False),
        (sparse.csr_matrix([[1.0, 0]]), True),
    ],
)
def test_lightgbm_is_not_tried_on_what_it_refuses(monkeypatch, features, suits):
    monkeypatch.setattr("hexdag_lab.judge.built_in_agents.tuner.lineup.find_spec", lambda name: True)
    models = space_of("LogisticRegression()", describe_input(features, None, ())).models()
    assert (LIGHTGBM in models, bool({BOOSTING, CLASSIC} & set(models))) == (suits, not suits)


@pytest.mark.parametrize(
    ("weights", "classes"),
    [
        ('"balanced_subsample"', "ab"),
        ('"balanced"', "ab"),
        ("{'a': 2, 'b': 1}", "ab"),
        ("{1: 2, 2: 1}", (1, 2)),
        ("{0: 2, 1: 1}", (0, 1)),
    ],
)
def test_each_model_can_be_fitted_with_the_class_weights(weights, classes):
    text = f"from sklearn.ensemble import {FOREST}\nmodel = {FOREST}(class_weight={weights})"
    space = SearchSpace(TunedCode({1: text}, rows=600), ModelInput())
    assert len(space.models()) > 1
    for model in space.models():
        names = {}
        exec(space.texts_for(space.starts(model)[0]).get(1, text).replace("n_estimators=200", "n_estimators=2"), names)
        names["model"].fit(np.arange(20)[:, None], list(classes) * 10)


def test_a_start_asks_once_for_its_number_of_trees_and_writes_it_as_a_number():
    space = space_of("GaussianNB()")
    question = space.open_question(space.starts(BOOSTING)[0])
    answered = space_of("GaussianNB()", rounds={question: 70})
    start = answered.starts(BOOSTING)[0]
    assert answered.open_question(start) is None
    assert "max_iter=70" in answered.texts_for(start)[1]


@pytest.mark.parametrize("model", [BOOSTING, CLASSIC, "HistGradientBoostingRegressor"])
@pytest.mark.slow
def test_noise_gets_few_trees_and_a_fine_pattern_many(model):
    rng = np.random.default_rng(0)
    features = rng.random((1000, 2))

    def rounds(labels, seconds=60.0):
        fit = FitInput(features, features, labels, None, np.arange(1000))
        pipeline = SimpleNamespace(run_to_fit=lambda regions: fit, regions={}, is_ordered=True)
        return find_rounds(pipeline, model, {"learning_rate": 0.05, "max_depth": 1}, seconds)

    stripes = (np.sin(25 * features[:, 0]) > 0).astype(int)
    assert rounds(rng.integers(2, size=1000)) < 100 == rounds(stripes, seconds=0.0) < 300 < rounds(stripes)


@pytest.mark.slow
def test_a_tree_stays_if_a_function_between_the_changeable_blocks_draws_it(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    pd.DataFrame({"a": range(200), "y": np.arange(200) % 7}).to_csv("rows.csv", index=False)
    (tmp_path / "job.py").write_text(DRAWN_TREE)
    with hx.Lab(store="memory://", pool="inline") as lab:
        study = hx.improve("job.py", lab=lab, agents=[hx.Tuner()], experiments=1, folds=1)
        study.wait()
        assert study.experiments[0].record.summary.new.estimator == "DecisionTreeRegressor"


@pytest.mark.parametrize("rows", [10_000, 10_001])
def test_boosting_on_many_rows_gets_all_of_them_and_all_its_trees(rows):
    space = SearchSpace(TunedCode({1: "model = Ridge()"}, rows=rows), ModelInput())
    text = space.texts_for(space.starts("HistGradientBoostingRegressor")[0])[1]
    assert ("early_stopping=False" in text) == (rows > 10_000)
