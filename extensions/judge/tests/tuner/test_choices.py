"""An argument that states a requirement goes along to another model, or the original kind of model stays."""

import ast

import pytest

from hexdag_lab.core.studies.plan_parts import ModelInput, ProjectFacts
from hexdag_lab.judge.built_in_agents.model_arguments import dropped_arguments
from hexdag_lab.judge.built_in_agents.tuner.locating import LocatedModel
from hexdag_lab.judge.built_in_agents.tuner.space import SearchSpace, TunedCode

BOOSTING, CLASSIC, LIGHTGBM = "HistGradientBoostingRegressor", "GradientBoostingRegressor", "LGBMRegressor"
FOREST = "RandomForestClassifier"
WITH_WEIGHTS = {
    "LGBMClassifier",
    "HistGradientBoostingClassifier",
    FOREST,
    "ExtraTreesClassifier",
    "LogisticRegression",
    "SVC",
}
NOTHING_LISTED = ProjectFacts(libraries=("sklearn",))


@pytest.fixture(autouse=True)
def with_lightgbm(monkeypatch):
    monkeypatch.setattr("hexdag_lab.judge.built_in_agents.tuner.lineup.find_spec", lambda name: True)


def space_of(call, later="", project=NOTHING_LISTED, metric="mae", **others):
    code = TunedCode({1: f"m = {call}"}, below=(later,), rows=2000, metric=metric, project=project, **others)
    return SearchSpace(code, ModelInput(has_positive_labels=True))


def written(space, model):
    return [space.texts_for(start).get(1, "") for start in space.starts(model)]


def arguments_in(text, model):
    calls = (node for node in ast.walk(ast.parse(text)) if isinstance(node, ast.Call))
    [call] = (call for call in calls if ast.unparse(call.func) == model)
    return {keyword.arg: ast.literal_eval(keyword.value) for keyword in call.keywords}


CARRIED = [
    ('XGBRegressor(monotone_constraints={"claims": 1})', {BOOSTING}, "monotonic_cst", {"claims": 1}),
    ('XGBRegressor(monotone_constraints="(1,0,-1)")', {BOOSTING, LIGHTGBM}, "monotonic_cst", [1, 0, -1]),
    (f"{CLASSIC}(loss='quantile', alpha=0.9)", {BOOSTING, LIGHTGBM}, "quantile", 0.9),
    ("XGBRegressor(objective='reg:quantileerror', quantile_alpha=0.1)", {BOOSTING, LIGHTGBM}, "quantile", 0.1),
    ("XGBRegressor(objective='count:poisson')", {BOOSTING, LIGHTGBM}, "loss", "poisson"),
    ("CatBoostRegressor(loss_function='MAE')", {BOOSTING, LIGHTGBM}, "loss", "absolute_error"),
    ("LinearRegression(positive=True)", {"Ridge"}, "positive", True),
    ("Lasso(alpha=0.1, fit_intercept=False)", {"Ridge"}, "fit_intercept", False),
    ("DecisionTreeClassifier(class_weight={0: 1, 1: 4})", WITH_WEIGHTS, "class_weight", {0: 1, 1: 4}),
    (
        "XGBClassifier(scale_pos_weight=4, objective='binary:logistic')",
        WITH_WEIGHTS - {"SVC"},
        "class_weight",
        {0: 1, 1: 4},
    ),
    ("CatBoostClassifier(auto_class_weights='Balanced')", WITH_WEIGHTS, "class_weight", "balanced"),
    ("LGBMClassifier(is_unbalance=True)", WITH_WEIGHTS, "class_weight", "balanced"),
]


@pytest.mark.parametrize(("call", "rivals", "argument", "value"), CARRIED)
def test_a_requirement_is_carried_over_in_the_new_spelling(call, rivals, argument, value):
    space = space_of(call, metric="f1_score" if "Classifier" in call else "mae")
    assert set(space.models()) == {space.own, *rivals}
    first = min(rivals - {space.own})
    assert arguments_in(written(space, first)[0], first)[argument] == value
    original = arguments_in(call, space.own)
    for model in space.models():
        assert argument not in [name for _, name in space.knobs(model)]
        for text in filter(None, written(space, model)):
            assert not any(one.is_requirement for one in dropped_arguments([original], [arguments_in(text, model)]))


@pytest.mark.parametrize(
    ("call", "obstacle"),
    [
        ("XGBRegressor(interaction_constraints=[[0, 1]])", "interaction_constraints"),
        ("XGBRegressor(monotone_constraints=directions)", "monotone_constraints"),
        ("XGBRegressor(objective=asymmetric)", "objective"),
        ("XGBRegressor(missing=-999)", "missing"),
        ("LGBMRegressor(objective='tweedie')", "objective"),
        (f"{BOOSTING}(categorical_features=[0])", "categorical_features"),
        ("GaussianNB(priors=[0.5, 0.5])", "priors"),
        ("RandomForestRegressor(**params)", "**params"),
        ("LGBMRegressor(**base, **best)", "**best"),
        ("SGDClassifier('modified_huber')", "'modified_huber'"),
    ],
)
def test_the_original_kind_stays_if_an_argument_cannot_be_carried_over(call, obstacle):
    space = space_of(call)
    assert (space.models(), space.obstacles()) == ([space.own], [obstacle])
    assert all(obstacle in text for text in filter(None, written(space, space.own)))


@pytest.mark.parametrize("arguments", ["**params", "objective='regression'", "monotone_constraints=[1]"])
def test_no_loss_is_tried_where_it_could_undo_the_users_choice(arguments):
    assert (0, "objective") not in space_of(f"{LIGHTGBM}({arguments})").knobs(LIGHTGBM)


def test_a_model_without_an_intercept_gets_no_scaler_that_would_bring_one_back():
    assert space_of("LinearRegression(fit_intercept=False)").steps("Ridge") == []


def test_settings_and_neutral_values_restrict_nothing():
    call = f"{FOREST}(300, criterion='entropy', class_weight=None, max_depth=4, n_jobs=-1)"
    assert set(space_of(call).models()) == WITH_WEIGHTS


def test_a_loss_that_the_tuner_has_written_is_not_the_users():
    model = LocatedModel("Ridge", ((1, "m = Ridge()"),), 1)
    space = space_of(f"{BOOSTING}(loss='absolute_error')", model=model)
    assert "Ridge" in space.models()
    assert (0, "loss") in space.knobs(BOOSTING)


def test_a_parameter_of_a_node_that_is_a_quantile_is_not_tuned():
    text = f"def fit(X, y, q=0.9):\n    return {CLASSIC}(loss='quantile', alpha=q).fit(X, y)\n"
    space = SearchSpace(TunedCode({"fit": text}, {"fit": {"q": 0.9}}), ModelInput())
    assert ("fit", "q") not in space.knobs(CLASSIC)
    changed = space.texts_for(space.starts(BOOSTING)[0])["fit"]
    assert "q=0.9" in changed
    assert "quantile=q" in changed


@pytest.mark.parametrize(
    ("call", "later", "models"),
    [
        ("LogisticRegression()", "print(m.n_iter_)", {"LogisticRegression"}),
        ("LogisticRegression()", "shap.LinearExplainer(m, X)", {"LogisticRegression"}),
        ("XGBClassifier()", "xgb.plot_importance(m)", {"XGBClassifier"}),
        (f"{FOREST}()", "print(m.n_estimators)", {FOREST}),
        (f"{FOREST}()", "print(m.classes_, m.get_params())", WITH_WEIGHTS),
    ],
)
def test_the_later_code_keeps_working(call, later, models):
    assert set(space_of(call, later).models()) == models


@pytest.mark.parametrize(
    ("needs", "models"),
    [
        ((), WITH_WEIGHTS - {"SVC"}),
        (("feature_importances_",), WITH_WEIGHTS - {"SVC"}),  # the original model has none, so they are another's
        (("coef_",), {"LogisticRegression"}),
        (("logisticregression",), {"LogisticRegression"}),
        (("the format that its loader reads",), {"LogisticRegression"}),
    ],
)
def test_the_code_that_loads_the_model_keeps_working(needs, models):
    project = ProjectFacts(("sklearn",), loaders=("predict.py",), loader_needs=needs)
    assert set(space_of("LogisticRegression()", project=project).models()) == models


def test_with_keep_model_the_original_is_only_tuned():
    space = space_of("LogisticRegression()", keeps_model=True)
    assert space.models() == ["LogisticRegression"]
    assert not space.is_empty


@pytest.mark.parametrize(("listed", "first"), [("lightgbm", [LIGHTGBM]), ("sklearn", [BOOSTING, LIGHTGBM])])
def test_a_library_that_is_not_listed_gets_a_rival_that_needs_none(listed, first):
    models = space_of("Ridge()", project=ProjectFacts((listed,))).models()
    assert models[: len(first) + 1] == [*first, "Ridge"]
