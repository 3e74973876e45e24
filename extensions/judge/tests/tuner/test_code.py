"""What the tuner finds in a text, and the code that it writes."""

import ast
from importlib import import_module

import pytest

from hexdag_lab.core.studies.plan_parts import ModelInput
from hexdag_lab.judge.built_in_agents.tuner.families import BY_CLASS, knob_around
from hexdag_lab.judge.built_in_agents.tuner.space import Candidate, SearchSpace, TunedCode

TREE = """from sklearn.tree import DecisionTreeClassifier
tree = DecisionTreeClassifier()  # größer?
tree.fit(X, y)
print(accuracy_score(y_test, tree.predict(X_test)))"""
NODE = """def predict(features, known, C: float = 1.0, clip: float = 5.0, seed: int = 1):
    model = make_pipeline(StandardScaler(), LogisticRegression(C=C, class_weight="balanced"))
    return model.fit(features.clip(-clip, clip), known).predict_proba(features)
"""
NODE_PARAMS = {"predict": {"C": 1.0, "clip": 5.0, "seed": 1}}
FOREST, BOOSTING = "RandomForestClassifier", "HistGradientBoostingClassifier"


def space_of(text, data=None, **around):
    return SearchSpace(TunedCode({7: text}, **around), data or ModelInput())


def started(space, model, index=0):
    (text,) = space.texts_for(space.starts(model)[index]).values()
    return text


def test_another_model_takes_the_place_of_the_original_and_of_its_import():
    assert started(space_of(TREE), FOREST) == (
        "from sklearn.ensemble import RandomForestClassifier\n"
        "tree = RandomForestClassifier(n_estimators=200, random_state=0)  # größer?\n" + TREE.split("?\n")[1]
    )


def test_the_new_import_is_sorted_into_those_of_the_cell():
    original = "import os\n\nimport numpy as np\nfrom sklearn.metrics import f1_score\n"
    assert started(space_of(original + TREE), FOREST).startswith(
        original.replace("from sklearn.m", "from sklearn.ensemble import RandomForestClassifier\nfrom sklearn.m")
    )


def test_an_import_stays_while_a_later_cell_needs_it_and_one_that_is_there_is_not_added():
    space = space_of(
        TREE, above=("from sklearn.ensemble import RandomForestClassifier",), below=("DecisionTreeClassifier()",)
    )
    assert started(space, FOREST).startswith("from sklearn.tree import DecisionTreeClassifier\ntree = Random")


def test_a_model_gets_the_scaling_and_the_imputer_that_it_needs():
    text = started(space_of(TREE, ModelInput(has_gaps=True)), "LogisticRegression")
    assert text.startswith(
        "from sklearn.impute import SimpleImputer\n"
        "from sklearn.linear_model import LogisticRegression\n"
        "from sklearn.pipeline import make_pipeline\n"
        "from sklearn.preprocessing import StandardScaler\n"
        "tree = make_pipeline(\n"
        '    SimpleImputer(strategy="median"), StandardScaler(), LogisticRegression(max_iter=1000)\n'
        ")  # größer?\n"
    )


def test_sparse_input_gets_only_models_and_steps_that_take_it():
    space = space_of(TREE, ModelInput(is_sparse=True))
    assert BOOSTING not in space.models()
    assert "Scaler" not in started(space, "LogisticRegression")


def test_the_pipeline_and_the_weights_stay_and_a_parameter_without_a_use_goes():
    space = SearchSpace(TunedCode({"predict": NODE}, NODE_PARAMS), ModelInput())
    assert started(space, FOREST) == (
        "from sklearn.ensemble import RandomForestClassifier\n\n\n"
        "def predict(features, known, clip: float = 5.0, seed: int = 1):\n"
        "    model = make_pipeline(\n"
        "        StandardScaler(),\n"
        '        RandomForestClassifier(n_estimators=200, class_weight="balanced", random_state=0),\n'
        "    )\n" + NODE.splitlines(keepends=True)[-1]
    )
    assert "SVC" not in space.models()  # it has no probabilities


def test_a_long_pipeline_gets_a_line_for_each_step():
    space = space_of('model = Pipeline([("numbers_and_categories", columns), ("classifier", GaussianNB())])')
    assert started(space, FOREST).endswith(
        "model = Pipeline([\n"
        '    ("numbers_and_categories", columns),\n'
        '    ("classifier", RandomForestClassifier(n_estimators=200, random_state=0)),\n'
        "])"
    )


def test_an_argument_that_is_a_parameter_is_tuned_as_a_parameter_and_a_seed_is_not():
    space = SearchSpace(TunedCode({"predict": NODE}, NODE_PARAMS), ModelInput())
    assert set(space.knobs("LogisticRegression")) == {("predict", "C"), ("predict", "clip")}
    candidate = Candidate("LogisticRegression", {("predict", "C"): 0.3, ("predict", "clip"): 5.0})
    assert (space.texts_for(candidate), space.params_for(candidate)) == ({}, {"predict": {"C": 0.3}})


@pytest.mark.parametrize(
    ("later", "models"),
    [
        ("plt.bar(names, tree.feature_importances_)", [FOREST, "ExtraTreesClassifier", "GradientBoostingClassifier"]),
        ("plot_tree(tree)", []),
        ("fitted = tree\nfitted.get_depth()", []),
    ],
)
def test_models_must_have_what_the_later_lines_use(later, models):
    assert set(space_of(TREE, below=(later,)).models()) == {"DecisionTreeClassifier", *models}


def test_what_the_user_asks_of_another_model_does_not_count():
    assert space_of(TREE, below=("other.coef_",)).models() == space_of(TREE).models()


def test_only_the_model_that_is_scored_changes():
    text = "a = SVC().fit(X, y)\nb = Ridge().fit(X, y)\np = a.predict(T)\nb.predict(T)\nf1_score(t, p)"
    space = space_of(text, score="f1_score(t, p)", metric="f1_score")
    assert (space.own, set(space.knobs("SVC"))) == ("SVC", {(0, "C"), (0, "gamma"), (0, "class_weight")})


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ("m = RFR(max_depth=3)", "m = RFR(max_depth=9, n_estimators=200, random_state=0)"),
        ("é = en.RandomForestRegressor(max_depth=3, n_estimators=N, random_state=S)", None),
        ("%time m = RFR(max_depth=3, n_estimators=500, random_state=1)\n!ls", None),
        ("    if x:\n        m = RFR(max_depth=3, n_estimators=500, random_state=1)\n", None),
        ('p = {"max_depth": 3, "n_estimators": 500, "random_state": 1}\nm = RFR(**p)', None),
        (
            "m = RFR(\n    max_depth=3,  # why\n    n_estimators=500,\n)",
            "m = RFR(\n    max_depth=9,  # why\n    n_estimators=500,\n    random_state=0,\n)",
        ),
    ],
)
def test_the_original_call_is_tuned_in_its_spelling(before, after):
    above = ("from sklearn.ensemble import RandomForestRegressor as RFR\nimport sklearn.ensemble as en",)
    space = space_of(before, above=above)
    candidate = Candidate(space.own, {**space.unchanged().values, (0, "max_depth"): 9})
    assert space.texts_for(candidate) == {7: after or before.replace("3", "9")}


def test_the_model_of_a_grid_search_stays_and_so_do_its_searched_arguments():
    space = space_of('GridSearchCV(RandomForestClassifier(), {"max_features": [1, 2]})')
    assert (space.models(), set(space.knobs(FOREST))) == ([FOREST], {(0, "min_samples_leaf")})


@pytest.mark.parametrize(
    "grid", ["grid = {'max_features': [1, 2]}", "grid = dict(max_features=[1, 2])", "grid['rf__max_features'] = [1, 2]"]
)
def test_the_arguments_of_a_grid_in_an_earlier_cell_stay_too(grid):
    space = space_of("GridSearchCV(RandomForestClassifier(), grid)", above=(grid, "print('min_samples_leaf')"))
    assert set(space.knobs(FOREST)) == {(0, "min_samples_leaf")}


@pytest.mark.parametrize("text", ["net = Net(3)", "from mine import Ridge\nRidge()", "%%bash\nls", "def broken("])
def test_other_code_has_nothing_to_tune(text):
    assert space_of(text).is_empty


@pytest.mark.parametrize("value", [0, -3, 1, 50, 0.0, -0.5, 0.001, 0.5, 1.0, 250.0])
def test_the_range_of_a_parameter_holds_its_value_and_keeps_its_type(value):
    knob = knob_around("size", value)
    assert knob.low <= value <= knob.high
    assert type(knob.rounded((knob.low + knob.high) / 2)) is type(value)


@pytest.mark.parametrize("name", [name for name, (family, _) in BY_CLASS.items() if "sklearn" in family.module])
def test_each_candidate_reads_back_as_itself_and_is_valid_for_scikit_learn(name):
    family = BY_CLASS[name][0]
    space = space_of(f"from {family.module} import {name}\nmodel = {name}()", metric="recall, mae")
    assert hasattr(import_module(family.module), name)
    for model in space.models():
        ends = [
            {key: knob.choices[-1] if knob.choices else knob[end] for key, knob in space.knobs(model).items()}
            for end in (0, 1)
        ]
        for candidate in [*space.starts(model), *(Candidate(model, values) for values in ends)]:
            for text in space.texts_for(candidate).values():
                assert space.candidate_in({7: text}, {}) == candidate
                names = {}
                exec(compile(ast.parse(text), "cell", "exec"), names)
                estimator = names["model"][-1] if "make_pipeline" in text else names["model"]
                estimator._validate_params()


@pytest.mark.parametrize(
    ("plot", "is_kept"),
    [
        ("plt.plot(X_test, y_pred)", True),
        ("plt.plot(X['age'], line.predict(X), color='red')", True),
        ("plt.plot(y_test, y_pred, 'o')", False),
        ("grid = np.linspace(0, 9)[:, None]\nplt.plot(grid, line.predict(grid))", False),
    ],
)
def test_a_regression_line_that_the_user_draws_stays_straight(plot, is_kept):
    space = space_of("line = Ridge().fit(X, y)\ny_pred = np.array(line.predict(X_test))", below=(plot,))
    assert (space.models() == ["Ridge"]) == is_kept
