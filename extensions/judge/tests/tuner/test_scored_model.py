"""The tuner changes the model that is scored, wherever it is made, and tries only what can take its place."""

import pytest

from hexdag_lab.core.studies.plan_parts import ModelInput
from hexdag_lab.judge.built_in_agents.tuner.agent import _warnings
from hexdag_lab.judge.built_in_agents.tuner.locating import LocatedModel
from hexdag_lab.judge.built_in_agents.tuner.search import next_candidate
from hexdag_lab.judge.built_in_agents.tuner.space import Attempted, SearchSpace, TunedCode

FOREST, BOOSTING = "RandomForestRegressor", "HistGradientBoostingRegressor"
MODELS = 'models = {\n    "a": Ridge(alpha=1),\n    "b": Ridge(alpha=2),\n    "c": SVR(),\n}\n'
MODULE = f"from sklearn.ensemble import {FOREST}\n\n\ndef make(params):\n    return {FOREST}(n_jobs=1, **params)\n"


def space_of(texts, name="Ridge", line=1, *, now=None, data=None, **around):
    """The model is in the first text."""
    model = LocatedModel(name, tuple(texts.items()), next(iter(texts)), line)
    return SearchSpace(TunedCode(now or texts, model=model, **around), data or ModelInput())


def written(space, model="", **values):
    return space.texts_for(space.completed(model or space.own, {(0, name): value for name, value in values.items()}))


@pytest.mark.parametrize(
    "now",
    [
        MODELS,
        "x = 1\nfiller = Ridge(alpha=3)\n" + MODELS,
        MODELS.replace("{", '{\n    "new": Ridge(),'),
        MODELS.replace("Ridge(alpha=2)", "make_pipeline(PCA(), Lasso(alpha=2))"),
    ],
)
def test_one_of_several_models_is_followed_through_the_edits_of_others(now):
    space = space_of({5: MODELS}, line=3, now={5: now}, above=("StandardScaler()",))
    assert written(space, alpha=9) == {5: now.replace("alpha=2", "alpha=9")}


def test_no_other_model_is_tuned_in_place_of_an_unknown_one():
    unknown = {5: MODELS.replace("Ridge(alpha=2)", "Net()")}
    assert space_of({5: MODELS}, line=3, now=unknown).is_empty
    assert space_of(unknown, "Net", 3).is_empty


def test_the_model_that_another_agent_scores_in_place_of_the_original_is_tuned():
    now = {5: "a = Ridge()\nb = SVR()\np = b.predict(T)\nmae(t, p)"}
    assert space_of({5: "a = Ridge()\np = a.predict(T)\nmae(t, p)"}, now=now, score="mae(t, p)").own == "SVR"


def test_the_members_of_an_ensemble_are_tuned():
    space = space_of({5: "a = Ridge()\nb = SVR()\nm = VotingRegressor([('a', a), ('c', Lasso())])"}, "VotingRegressor")
    assert set(space.knobs(space.own)) == {(0, "alpha"), (1, "alpha")}


def test_a_module_gets_its_own_import_and_keeps_what_the_script_uses():
    texts = {"src/model.py": MODULE, 3: "fitted = src.model.make({})"}
    space = space_of(texts, FOREST, 5, above=(f"from sklearn.ensemble import {BOOSTING}",))
    new = MODULE.replace(FOREST, BOOSTING).replace("n_jobs=1, **params", "random_state=0")
    assert written(space, BOOSTING) == {"src/model.py": new}
    assert space_of(texts, FOREST, 5, below=("fitted.feature_importances_",)).restrictions() == ["feature_importances_"]


@pytest.mark.parametrize("start", ['"""Models."""\n', "    import os\n    return os\n"])
def test_an_import_stands_below_a_docstring_and_outside_another_function(start):
    text = written(space_of({5: start + "cross_val_score(Ridge(), X, y)\n"}), BOOSTING)[5]
    assert text.startswith(f"{start}from sklearn.ensemble import {BOOSTING}\n")


@pytest.mark.parametrize("params", ["params", "(params or {})", "{**params, 'max_depth': 2}"])
def test_unpacked_arguments_stay_unless_they_are_tuned(params):
    space = space_of({"model.py": MODULE.replace("**params", "**" + params)}, FOREST, 5)
    candidate = space.completed(FOREST, {(0, "max_depth"): None, (0, "min_samples_leaf"): 1})
    texts, names = space.texts_for(candidate), {}
    exec(texts["model.py"], names)
    model = names["make"]({"max_depth": 6, "min_samples_leaf": 9, "criterion": "poisson", "random_state": 4})
    assert (model.max_depth, model.min_samples_leaf, model.criterion, model.random_state) == (None, 1, "poisson", 4)
    assert space.candidate_in(texts, {}) == candidate


def test_arguments_that_another_model_shares_are_not_edited():
    space = space_of({5: "p = {'alpha': 1}\na = Ridge(**p)", 6: "b = Lasso(**p)"}, above=("StandardScaler()",))
    assert written(space, alpha=9) == {5: "p = {'alpha': 1}\na = Ridge(**{**p, \"alpha\": 9})"}


@pytest.mark.parametrize(
    ("call", "knob"),
    [
        ("LGBMRegressor(num_iterations=7, n_estimators=5, seed=1)", "n_estimators"),
        ("LGBMRegressor(min_data_in_leaf=7, seed=1)", "min_child_samples"),
        ("XGBRegressor(eta=7, seed=1)", "learning_rate"),
        ("CatBoostClassifier(max_depth=7, random_seed=1)", "depth"),
    ],
)
def test_an_argument_is_tuned_under_the_name_that_the_user_wrote(call, knob):
    assert written(space_of({5: call}, call.partition("(")[0]), **{knob: 8}) == {5: call.replace("7", "8")}


@pytest.mark.parametrize("name", ["CatBoostClassifier", "RidgeCV", "LassoCV", "LogisticRegressionCV"])
def test_common_models_get_rivals(name):
    assert len(space_of({5: f"{name}()"}, name).models()) > 4


@pytest.mark.parametrize(
    ("name", "data", "models"),
    [
        ("Ridge", ModelInput(targets=2), {FOREST, "ExtraTreesRegressor"}),
        ("LGBMRegressor", ModelInput(has_categories=True), {BOOSTING}),
        ("CatBoostRegressor", ModelInput(has_categories=True), set()),
        (FOREST, ModelInput(has_gaps=True, has_weights=True), {BOOSTING, "ExtraTreesRegressor"}),
    ],
)
def test_the_data_decides_what_is_tried(name, data, models):
    assert set(space_of({5: f"{name}()"}, name, data=data).models()) == {name, *models}


@pytest.mark.parametrize(
    "text",
    [
        "def tune(model):\n    return GridSearchCV(model, grid)\ntune(Ridge())",
        "m = make_pipeline(Ridge())\nm.fit(X, y, ridge__sample_weight=w)",
        "m = Ridge()\nm.set_params(solver='svd')",
        "Ridge().fit(X, y, verbose=False)",
        "for strength in (1, 10):\n    Ridge(alpha=strength).fit(X, y)",
    ],
)
def test_code_that_only_the_original_class_allows_keeps_that_class(text):
    assert space_of({5: text}).models() == ["Ridge"]


@pytest.mark.parametrize(
    ("text", "is_kept"),
    [
        ("m = GridSearchCV(DecisionTreeRegressor(), {'max_depth': [8, 9]})", True),
        ("m = DecisionTreeRegressor(max_depth=8)", False),
        ("m = GridSearchCV(Ridge(), {'alpha': [1, 2]})", False),
    ],
)
def test_the_user_is_told_if_the_search_rules_out_other_models(text, is_kept):
    warnings = list(_warnings(TunedCode({5: text}), None, ()))
    assert ["because your own search" in warning for warning in warnings] == ([True] if is_kept else [])
    assert (BOOSTING not in SearchSpace(TunedCode({5: text}), ModelInput()).models()) == is_kept


def test_a_search_for_another_model_does_not_hold_the_original():
    assert BOOSTING in space_of({5: "a = Ridge()\nb = GridSearchCV(SVR(), grid)"}).models()


@pytest.mark.parametrize(("has_lightgbm", "first"), [(False, "GradientBoostingRegressor"), (True, "LGBMRegressor")])
def test_a_large_table_starts_with_boosting_that_has_importances(monkeypatch, has_lightgbm, first):
    monkeypatch.setattr("hexdag_lab.judge.built_in_agents.tuner.lineup.find_spec", lambda name: has_lightgbm)
    space = space_of({5: f"m = {FOREST}()"}, FOREST, below=("m.feature_importances_",), rows=6000)
    candidate, _ = next_candidate(space, [], 0)
    assert candidate.model == first
    assert candidate.values[0, "n_estimators"] >= 400


def test_after_new_features_each_kind_comes_again_with_its_best_settings():
    space = space_of({5: "m = Ridge()"})
    starts = [start for model in space.models() for start in space.starts(model)]
    tuned = [space.completed(model, {(0, "min_samples_leaf"): 7, (0, "alpha"): 7}) for model in space.models()]
    history = [Attempted(candidate, float(candidate in tuned), is_earlier=True) for candidate in starts + tuned]
    for expected in [*tuned[:2], starts[0], *tuned[2:]]:
        assert next_candidate(space, history, 0)[0] == expected
        history.append(Attempted(expected, 2.0))


def test_methods_of_a_custom_class_and_attributes_behind_hasattr_restrict_nothing():
    text = "job = Job(Ridge())\njob.save_model()\nif hasattr(job.model, 'coef_'):\n    print(job.model.coef_)\n"
    assert space_of({5: text}).restrictions() == []
    assert space_of({5: text.replace("hasattr", "wanted")}).restrictions() == ["coef_"]


@pytest.mark.parametrize(
    ("text", "needs"),
    [
        ("def run():\n    m = LDA()\n    steps = make()\n    m.fit(steps.transform(X), y)", []),
        ("def run():\n    m = LDA()\n    other = Perceptron().fit(X, y)\n    print(other.coef_)", []),
        ("def fit(m): m.fit(scaler.transform(X), y)\nfit(LDA())", []),
        ("other = LDA()\nm = LDA()\nother.transform(X)", []),
        ("\nm = LDA()\nm.fit(X, y).transform(X)", ["transform"]),
    ],
)
def test_what_the_user_asks_of_objects_near_the_model_restricts_nothing(text, needs):
    name = "LinearDiscriminantAnalysis"
    assert space_of({5: text.replace("LDA", name)}, name, 2).restrictions() == needs


@pytest.mark.parametrize(
    ("later", "expected"), [("", "m = NEW"), ("print(m.best_params_)", "m = GridSearchCV(NEW, {}, cv=3)")]
)
def test_a_search_that_leaves_nothing_to_tune_gets_rivals(later, expected):
    texts = {5: "m = GridSearchCV(Ridge(), {'alpha': [1, 2]}, cv=3)"}
    space = space_of(texts, below=(later,))
    now = written(space, BOOSTING)
    assert now[5].endswith(expected.replace("NEW", f"{BOOSTING}(random_state=0)"))
    assert written(space) == {}
    assert FOREST in space_of(texts, now=now, below=(later,)).models()
    assert space_of(texts, below=("m.best_params_['alpha']",)).is_empty


@pytest.mark.parametrize(
    ("hers", "metric", "is_positive", "losses"),
    [
        ("", "wape", False, {"squared_error", "absolute_error"}),
        ("", "r2_score", True, {"squared_error", "gamma"}),
        ("loss='gamma'", "r2_score", True, {None}),
        ("", "rmse", False, {None}),
        ("loss='quantile'", "pinball", True, {None}),
    ],
)
def test_boosting_starts_with_the_losses_that_suit_the_metric_and_labels(hers, metric, is_positive, losses):
    data = ModelInput(has_positive_labels=is_positive)
    space = space_of({5: f"{BOOSTING}({hers})"}, BOOSTING, metric=metric, data=data, rows=500)
    assert {start.values.get((0, "loss")) for start in space.starts(BOOSTING)} == losses


def test_boosting_that_leads_clearly_gets_all_turns_and_first_more_trees():
    space = space_of({5: "m = Ridge()"})
    starts = [start for model in space.models() for start in space.starts(model)]
    history = [Attempted(start, float(start == starts[0])) for start in starts]
    for _ in range(8):
        history.append(Attempted(next_candidate(space, history, 0, noise=0.1)[0], 0.5))
    assert {past.candidate.model for past in history[-8:]} == {BOOSTING}
    assert history[-8].candidate == space.completed(BOOSTING, {(0, "max_iter"): 200, (0, "learning_rate"): 0.07})


@pytest.mark.parametrize(("gain", "trees"), [(1.05, 100), (1.5, 200)])
def test_much_slower_settings_are_refined_only_if_they_are_clearly_better(gain, trees):
    space = space_of({5: "m = Ridge()"})
    starts = [start for model in space.models() for start in space.starts(model)]
    history = [Attempted(start, float(start == starts[0]), seconds=10) for start in starts]
    history.append(Attempted(next_candidate(space, history, 0, noise=0.1)[0], gain, seconds=45))
    history.append(Attempted(next_candidate(space, history, 0, noise=0.1)[0], 0.5))
    assert next_candidate(space, history, 0, noise=0.1)[0].values[0, "max_iter"] == trees
