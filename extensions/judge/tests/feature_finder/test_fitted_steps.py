"""How words and large categories reach the user's model, as steps that are fitted on the training rows."""

import ast
import re

import numpy as np
import pandas as pd
import pytest

from extensions.judge.tests.feature_finder.scripts import BY_LIST, IN_FUNCTION, ROWS, SPLIT, TRANSFORMER, Script, orders
from extensions.judge.tests.feature_finder.tables import tickets
from hexdag_lab.judge.built_in_agents.feature_finder.fitted_steps import steps_for
from hexdag_lab.judge.built_in_agents.feature_finder.recipe import Feature, FeatureSite, ModelPlace, StepRoute
from hexdag_lab.judge.built_in_agents.feature_finder.step_writing import write_steps
from hexdag_lab.judge.built_in_agents.feature_finder.writing import write_recipe

FIT = "model.fit(X_train, y_train).score(X_test, y_test)\n"
RIDGE = "model = Ridge(alpha=0.1)\n"
DROP = 'df = df.drop(columns=["day", "c", "shop", "size", "note", "store"])\n'
DUMMIES = 'X = pd.get_dummies(df.drop(columns="y"))\n'
NAMED = 'from sklearn.pipeline import Pipeline\nmodel = Pipeline([("s", StandardScaler()), ("r", Ridge())])\n'
SCALED = "scaler = StandardScaler()\nX_train = scaler.fit_transform(X_train)\nX_test = scaler.transform(X_test)\n"
COUNTED = f"""X = df["day"]
{SPLIT}from sklearn.feature_extraction.text import CountVectorizer
counter = CountVectorizer(max_features=5)
X_train, X_test = counter.fit_transform(X_train), counter.transform(X_test)
"""
BOOSTING = "from sklearn.ensemble import HistGradientBoostingRegressor as Boosting\nmodel = Boosting(max_iter=40)\n"


WAYS = {
    "list": (BY_LIST + RIDGE, 'X = df[["a", "b", "note", "store"]]'),
    "drop": (DROP + 'X = df.drop(columns="y")\n' + SPLIT + RIDGE, 'df = df.drop(columns=["day", "c", "shop", "size"])'),
    "dummies": (DROP + DUMMIES + SPLIT + RIDGE, "X = X.assign(**texts)"),
    "her transformer": (TRANSFORMER + SPLIT, "(StandardScaler(), numbers),\n    (TfidfVectorizer("),
    "her pipeline": (BY_LIST + "model = make_pipeline(StandardScaler(), Ridge())\n", "remainder=StandardScaler()"),
    "named steps": (BY_LIST + NAMED, 'Pipeline([("encoder", encoder), ("r", Ridge())])'),
    "scaled": (BY_LIST + SCALED + RIDGE + FIT, "X_test = hstack([X_test, encoder.transform(texts.loc[y_test.index])])"),
    "her vectorizer": (COUNTED + RIDGE + FIT, "encoder.fit_transform(texts.loc[y_train.index], y_train)"),
    "function": (f"{IN_FUNCTION}X = prepare(df)\n{SPLIT}{RIDGE}", "make_pipeline(encoder, Ridge(alpha=0.1))"),
    "dense model": (BY_LIST + BOOSTING, "sparse_threshold=0"),
    "dense and scaled": (BY_LIST + SCALED + BOOSTING + FIT, "X_train = np.hstack(["),
}


@pytest.mark.slow
@pytest.mark.parametrize("way", WAYS)
def test_words_and_a_large_category_reach_the_model_in_a_few_lines(way):
    text, expected = WAYS[way]
    script = Script(text, tickets())
    recipe = script.search(day="used", c="hidden")
    assert {feature.name for feature in recipe.features if feature.step} == {"note_tfidf", "store_target_mean"}
    regions = write_recipe(script.regions, recipe)
    assert script.score(regions) > script.score(script.regions) + 0.6
    assert expected in regions[1].replace('"store", "note"', '"note", "store"')
    assert len(regions[1].splitlines()) - len(text.splitlines()) <= 16
    assert not re.search(r"smoke|printer|s0\d", regions[1] + recipe.to_json())


@pytest.mark.slow
@pytest.mark.parametrize("kept", ["note_tfidf", "store_target_mean"])
def test_each_step_works_without_the_other_and_with_another_model(kept):
    script = Script(WAYS["dummies"][0], tickets())
    recipe = script.search()
    recipe = recipe._replace(features=tuple(feature for feature in recipe.features if feature.name == kept))
    for model in (RIDGE, BOOSTING, "model = make_pipeline(StandardScaler(), Ridge())\n"):
        without = {1: script.regions[1].replace(RIDGE, model)}
        regions = write_recipe(without, recipe)
        assert script.score(regions) > script.score(without) + 0.2
        assert ("Tfidf" in regions[1], "TargetEncoder" in regions[1]) == (kept == "note_tfidf", kept != "note_tfidf")


@pytest.mark.slow
def test_the_predictions_repeat_and_do_not_depend_on_the_test_labels():
    script = Script(WAYS["dummies"][0], tickets())
    regions = write_recipe(script.regions, script.search())

    def predictions(table):
        names = Script(regions[1], table).names(regions)
        return names["model"].fit(names["X_train"], names["y_train"]).predict(names["X_test"]), names["y_test"].index

    before, tested = predictions(script.table)
    other = script.table.copy()
    other.loc[tested, "y"] = 0.0
    assert np.array_equal(before, predictions(other)[0])


@pytest.mark.slow
@pytest.mark.parametrize("dtype", [object, "string", "category"])
@pytest.mark.parametrize("way", ["list", "dummies"])
def test_empty_texts_and_categories_that_only_the_test_rows_have_are_taken(way, dtype):
    table = tickets()
    tested = Script(WAYS[way][0], table).names({1: WAYS[way][0]})["y_test"].index
    table.loc[::20, "note"] = None
    table.loc[1::20, "note"] = ""
    table.loc[tested[:3], "store"] = ["new", "newer", None]
    script = Script(WAYS[way][0], table.astype({"note": dtype, "store": dtype}))
    assert script.score(write_recipe(script.regions, script.search())) > 0.7


@pytest.mark.slow
@pytest.mark.parametrize(
    ("words", "plain", "space"),
    [
        (("пожар", "потом"), ["наш", "новый", "стол", "экран"], " "),
        (("火災", "後で"), ["新しい", "画面", "今日", "机"], ""),
    ],
)
def test_other_alphabets_have_words_too(words, plain, space):
    script = Script(BY_LIST + RIDGE, tickets(words, plain, space))
    assert script.score(write_recipe(script.regions, script.search())) > 0.85


@pytest.mark.slow
def test_columns_without_an_effect_get_no_step():
    assert Script(BY_LIST + RIDGE, tickets(effect=0)).search().features == ()


@pytest.mark.slow
def test_rows_that_have_lost_their_index_do_not_get_the_texts_of_others():
    text = WAYS["dummies"][0].replace("X = pd", "df = df.sample(frac=1, random_state=0).reset_index(drop=True)\nX = pd")
    script = Script(text, tickets())
    recipe = script.search()
    assert "assign" not in write_recipe(script.regions, recipe)[1]


@pytest.mark.parametrize(
    ("name", "values", "is_unused", "steps"),
    [
        ("title", [f"Police Officer {number % 50}" for number in range(400)], True, ["means", "words"]),
        ("review", [f"good value {number}" for number in range(400)], True, ["words"]),
        ("company", [f"Co {number % 50:03}" for number in range(400)], True, ["means"]),
        ("zipcode", np.arange(400) % 50, True, ["means"]),
        ("store_id", np.arange(400) % 40, True, ["means"]),
        ("order_id", np.arange(400) // 3, True, []),
        ("user_id", np.arange(400) % 50, False, ["means"]),
        ("patient_id", np.arange(400) % 40, True, []),
        ("reference", [f"A{number:06}" for number in range(100_000)], True, []),
        ("ticket_id", [f"ticket no {number}" for number in range(400)], True, []),
        ("amount", np.arange(400) % 50, True, []),
        ("colour", ["red", "green"] * 200, True, []),
        ("empty", [None] * 400, True, []),
    ],
)
def test_which_steps_suit_a_column(name, values, is_unused, steps):
    found = steps_for(pd.Series(values, name=name), is_unused=is_unused, can_add_indicators=True)
    assert [feature.step for feature in found] == steps


@pytest.mark.slow
@pytest.mark.parametrize("backend", ["numpy_nullable", "pyarrow"])
def test_nullable_and_arrow_columns_get_their_features(backend):
    pytest.importorskip("pyarrow")
    table = tickets().assign(count=np.arange(ROWS) % 4, day=lambda table: pd.to_datetime(table["day"]))
    table["y"] += 2 * table["count"] + 4 * (table["day"].dt.day_of_week >= 5)
    table["day"] = table["day"].dt.date
    table = table.convert_dtypes(dtype_backend=backend)
    if backend == "pyarrow":
        table["day"] = table["day"].astype("date32[pyarrow]")
    table.loc[::50, "count"] = None
    script = Script(BY_LIST + RIDGE, table)
    recipe = script.search()
    assert {"count", "day", "note", "store"} <= {name for feature in recipe.features for name in feature.sources}
    assert script.score(write_recipe(script.regions, recipe)) > 0.8


@pytest.mark.slow
def test_a_category_that_the_user_has_numbered_gets_its_means():
    text = 'df["store"] = pd.factorize(df["store"])[0]\nX = df[["a", "store"]]\n' + SPLIT + RIDGE
    script = Script(text, tickets())
    recipe = script.search(store="used", note="hidden")
    assert recipe.features[0].name == "store_target_mean"
    assert script.score(write_recipe(script.regions, recipe)) > script.score(script.regions) + 0.2


@pytest.mark.slow
def test_lines_that_widen_the_matrices_stay_out_of_the_cell_of_the_model():
    recipe = Script(WAYS["scaled"][0], tickets()).search()
    route = recipe.route
    route = route._replace(target=route.target._replace(region=2), model=route.model._replace(region=2))
    cells = write_recipe({1: BY_LIST + SCALED, 2: RIDGE + FIT}, recipe._replace(route=route))
    assert cells[2] == RIDGE + FIT
    assert cells[1].endswith(".tocsr()\n")


@pytest.mark.slow
def test_a_text_that_only_names_rows_with_one_label_is_not_encoded():
    case = np.random.default_rng(2).permutation(ROWS) // 4
    table = orders(lambda table: 0).assign(ref=[f"R{number}" for number in case], y=np.sin(case))
    assert Script(BY_LIST + RIDGE, table).search().features == ()


@pytest.mark.slow
def test_the_encoder_of_a_small_category_is_saved_with_the_model():
    table = orders(lambda table: table.shop.map({"north": 0, "south": 2, "o'clock": -2}))
    text = Script(BY_LIST + RIDGE, table, later="joblib.dump(model, 'model.pkl')").improve()
    assert '(OneHotEncoder(handle_unknown="ignore", sparse_output=False), ["shop"])' in text
    assert "make_pipeline(encoder, Ridge(alpha=0.1))" in text


@pytest.mark.slow
def test_a_further_search_does_not_encode_a_large_category_again():
    text = "# TargetEncoder() has the store\n" + BY_LIST + RIDGE
    assert "store" not in [feature.name for feature in Script(text, tickets()).search().features]


@pytest.mark.slow
def test_many_terms_are_compressed_for_a_dense_model_and_two_texts_share_a_vectorizer():
    rng = np.random.default_rng(2)
    plain = ["".join(rng.choice(list("abcdefgh"), 6)) for _ in range(120)]
    table = tickets(plain=plain)
    is_new = rng.integers(2, size=ROWS)
    table["title"] = [" ".join([*rng.choice(plain, 5), ("used", "mint")[new]]) for new in is_new]
    table["y"] += 4 * is_new
    script = Script(BY_LIST + BOOSTING, table)
    regions = write_recipe(script.regions, script.search())
    assert regions[1].count("TfidfVectorizer(") == regions[1].count("TruncatedSVD(") == 1
    assert regions[1].count("(vectorizer, ") == 2
    assert "sparse_threshold" not in regions[1]
    assert script.score(regions) > script.score(script.regions) + 0.6


@pytest.mark.slow
def test_in_a_large_table_a_text_with_words_gets_its_means_too_but_noise_gets_nothing(monkeypatch):
    table = tickets()
    table["note"] = [f"{('smoke', 'later')[row % 2]} in room{row % 41}" for row in range(ROWS)]
    table["y"] = table["a"] + 4 * table["note"].str.contains("smoke") + table["c"] / 4

    def find_steps():
        return {feature.name for feature in Script(BY_LIST + RIDGE, table).search().features if feature.step}

    assert find_steps() == {"note_tfidf"}
    monkeypatch.setattr("hexdag_lab.judge.built_in_agents.feature_finder.choosing.MIN_UNSCREENED_ROWS", 100)
    assert find_steps() == {"note_tfidf", "note_target_mean"}


def test_a_table_with_gaps_in_most_columns_gets_each_line_once():
    table = tickets(effect=0).drop(columns=["note", "store"])
    table.loc[::2, ["day", "c", "shop", "size"]] = None
    table["y"] += 2 * table["c"].isna()
    script = Script(BY_LIST + RIDGE, table)
    lines = write_recipe(script.regions, script.search())[1].splitlines()
    assert len(set(lines)) == len(lines) > len(script.regions[1].splitlines())


@pytest.mark.parametrize(
    "transformer",
    [
        'make_column_transformer((scaler, ["a"]))',
        'make_column_transformer(\n    (scaler, ["a"]),\n)',
        'make_column_transformer(\n    (scaler, ["a"]),  # numbers\n    remainder="drop",\n)',
        'ColumnTransformer([\n    ("numbers", scaler, ["a"]),\n])',
    ],
)
def test_the_transformer_gets_a_dense_matrix_however_it_is_laid_out(transformer):
    text = f"prepare = {transformer}\nmodel = make_pipeline(prepare, HistGradientBoostingRegressor())\n"
    route = StepRoute(FeatureSite(1, "", ("df",)), model=ModelPlace(1, ("model",), 0))
    written = write_steps({1: text}, route, [Feature("note_tfidf", "", ("note",), step="words")])[1]
    call = ast.parse(written).body[-2].value
    assert "TfidfVectorizer(" in ast.unparse(call)
    assert ast.unparse(call.keywords[-1]) == "sparse_threshold=0"
