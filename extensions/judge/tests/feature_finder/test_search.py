"""What the finder writes into scripts that choose their columns in different ways. They run here, without a study."""

import re

import numpy as np
import pandas as pd
import pytest

from extensions.judge.tests.feature_finder.scripts import (
    BY_LIST,
    HALVES,
    IN_FUNCTION,
    ROWS,
    SPLIT,
    TRANSFORMER,
    Script,
    orders,
    weekend,
)
from hexdag_lab.judge.built_in_agents.feature_finder.candidates import make_candidates, other_clocks
from hexdag_lab.judge.built_in_agents.feature_finder.dates import date_format
from hexdag_lab.judge.built_in_agents.feature_finder.dialect import Dialect
from hexdag_lab.judge.built_in_agents.feature_finder.recipe import FeatureRecipe
from hexdag_lab.judge.built_in_agents.feature_finder.screening import TrainingSample
from hexdag_lab.judge.built_in_agents.feature_finder.search import NO_ROUTE
from hexdag_lab.judge.built_in_agents.feature_finder.writing import write_recipe

WAYS = {
    "list": BY_LIST,
    "drop": 'df = df.drop(columns=["day", "c", "shop", "size"])\nX = df.drop(columns="y")\n' + SPLIT,
    "by type": 'del df["c"]\nX = df.select_dtypes("number").drop(columns="y")\n' + SPLIT,
    "not in": 'X = df[[n for n in df if n not in ("y", "c", "day", "shop", "size")]]\n' + SPLIT,
    "transformer": TRANSFORMER + SPLIT,
    "scaled array": 'X = StandardScaler().fit_transform(df[["a", "b"]].values)\n' + SPLIT,
    "named list": 'F = ["a", "b"]\nX = df[F]\n' + SPLIT,
    "shown above": 'F = ["a", "b"]\ndf[F].describe()\nX = df[F]\n' + SPLIT,
}


@pytest.mark.slow
@pytest.mark.parametrize("way", WAYS)
def test_a_new_and_an_unused_column_reach_the_model_with_one_new_line(way):
    text = Script(WAYS[way], orders(lambda table: weekend(table) + table.c)).improve()
    [line] = [line for line in text.splitlines() if line.startswith('df["')]
    assert line == 'df["day_weekend"] = (pd.to_datetime(df["day"]).dt.day_of_week >= 5).astype(int)  # 5 is Saturday'


def test_given_training_and_test_frames_both_get_the_lines():
    text = 'X_train = train[["a", "b"]]\nX_test = test[["a", "b"]]\n'
    table = orders(lambda table: weekend(table) + table.a * table.b)
    assert Script(text, table, above=HALVES).improve().startswith("for frame in (train, test):\n    frame[")


def test_rows_that_are_predicted_later_need_a_function_that_prepares_them():
    table = orders(weekend)
    later = 'new = pd.read_csv("new.csv")\nmodel.predict({})'
    recipe = Script(BY_LIST, table, later.format("new")).search()
    assert "`model.predict(new)` below the score would lack the new columns" in recipe.obstacle
    text = Script(f"{IN_FUNCTION}X = prepare(df)\n{SPLIT}", table, later.format("prepare(new)")).improve()
    assert '    rows = rows.copy()\n    rows["day_weekend"] = ' in text


@pytest.mark.slow
@pytest.mark.parametrize("block", ["def guess(a):", "for a in range(3):", "if __name__ == '__main__':"])
def test_rows_that_are_typed_within_a_block_would_lack_the_columns_too(block):
    later = f"{block}\n    row = [{{'a': a, 'b': 1}}]\n    print(model.predict(pd.DataFrame(row)))"
    assert "would lack the new columns" in Script(BY_LIST, orders(weekend), later).search().obstacle
    assert Script(BY_LIST, orders(weekend), later.replace("pd.DataFrame(row)", "X_test")).search().features


@pytest.mark.slow
def test_a_category_goes_to_the_existing_encoder_if_there_is_one():
    table = orders(lambda table: table.shop.map({"north": 0, "south": 2, "o'clock": -2}))
    assert Script(TRANSFORMER + SPLIT, table).improve() == TRANSFORMER.replace('"size"', '"size", "shop"') + SPLIT


@pytest.mark.slow
@pytest.mark.parametrize("way", ["list", "drop", "by type", "not in", "scaled array", "named list"])
def test_else_it_goes_through_an_encoder_and_none_of_its_values_is_written(way):
    table = orders(lambda table: table.shop.map({"north": 0, "south": 2, "o'clock": -2}))
    script = Script(WAYS[way], table)
    text = script.improve()
    assert 'df[shop_columns] = shop_encoder.transform(df[["shop"]])' in text
    assert not re.search("north|south|clock", text + script.search().reason())


@pytest.mark.slow
def test_a_frequent_address_among_many_is_found_in_given_frames_and_a_later_search_repeats_no_value():
    emails = [f"person{number}@example.org" if number % 3 else "omar@example.org" for number in range(ROWS)]
    table = orders(lambda table: (3 + 2 * table.b) * (np.arange(ROWS) % 3 == 0)).assign(email=emails)
    script = Script('X_train = train[["a", "b"]]\nX_test = test[["a", "b"]]\n', table, above=HALVES)
    regions = write_recipe(script.regions, script.search())
    assert "max_categories=30" in regions[1]
    assert script.score(regions) > script.score(script.regions) + 0.3
    again = Script(regions[1], table, above=HALVES).search()
    assert "omar" not in regions[1] + again.to_json()


@pytest.mark.slow
def test_counts_of_many_categories_are_kept_for_new_rows():
    sizes = np.random.default_rng(1).permutation(np.repeat(np.arange(1, 29), np.arange(1, 29)))[:ROWS]
    table = orders(lambda table: sizes / 4).assign(agent=[f"agent {size:02}" for size in sizes])
    lines = Script(BY_LIST, table).improve().splitlines()
    assert 'agent_counts = df["agent"].value_counts()' in lines
    assert 'df["agent_count"] = df["agent"].map(agent_counts).fillna(0)' in lines


@pytest.mark.slow
def test_gaps_are_marked_and_filled():
    table = orders(lambda table: table.c.where(table.index % 4 > 0, 3))
    table.loc[::4, "c"] = None
    assert {feature.name for feature in Script(BY_LIST, table).search().features} == {"c_missing", "c_filled"}
    assert re.search(r"fillna\((\S+)\)  # \1 is the median of the training rows", Script(BY_LIST, table).improve())


@pytest.mark.slow
def test_a_text_gives_its_length_and_a_date_keeps_its_format():
    lengths = np.random.default_rng(1).integers(1, 200, ROWS)
    table = orders(lambda table: lengths / 50 + weekend(table)).assign(
        review=[f"{row} " + "good " * length for row, length in enumerate(lengths)]
    )
    table["day"] = pd.to_datetime(table["day"]).dt.strftime("%d/%m/%Y")
    text = Script(BY_LIST, table).improve()
    assert re.search(r'df\["review"\]\.str\.(split\(\)\.str\.)?len\(\)', text)
    assert 'format="%d/%m/%Y"' in text


def test_a_job_title_has_no_length_and_codes_and_years_no_arithmetic():
    rng = np.random.default_rng(0)
    titles = [" ".join(rng.choice(["Senior", "Police", "Officer", "II", "Aide"], 4)) for _ in range(ROWS)]
    years = {name: rng.integers(1950, 2020, ROWS) for name in ("yr_built", "year_sold")}
    rows = pd.DataFrame(
        {"title": titles, "zipcode": rng.integers(98000, 98100, ROWS), "area": rng.random(ROWS), **years}
    )
    names = {feature.name for feature in make_candidates(rows, ["title"], Dialect())}
    assert names == {"area_squared", "yr_built_minus_year_sold"}


@pytest.mark.parametrize(
    ("left", "right", "ratios"),
    [
        ("total_beds", "total_rooms", {"beds_per_rooms", "rooms_per_beds"}),
        ("avg_beds_per_home", "avg_rooms_per_home", {"beds_per_rooms", "rooms_per_beds"}),
        ("km_per_day", "age", {"km_per_day_to_age_ratio", "age_to_km_per_day_ratio"}),
        ("Lot Area", "Rooms", {"Lot Area per Rooms", "Rooms per Lot Area"}),
        ("sensor_1", "sensor_2", {"sensor_1_per_sensor_2", "sensor_2_per_sensor_1"}),
        ("Latitude", "age", set()),
    ],
)
def test_a_ratio_has_a_short_name_and_no_coordinate(left, right, ratios):
    rows = pd.DataFrame(1 + np.random.default_rng(0).random((ROWS, 2)), columns=[left, right])
    assert {one.name for one in make_candidates(rows, [], Dialect()) if " / " in one.expression} == ratios


@pytest.mark.slow
@pytest.mark.parametrize(
    ("between", "are_together"),
    [("", True), ('df["b"] = df["b"].abs()\n', True), ('df["shop"] = df["shop"].str.upper()\n', False)],
)
def test_the_lines_of_an_encoder_stay_together_unless_the_user_changes_its_column_below(between, are_together):
    table = orders(lambda table: table.shop.map({"north": 0, "south": 2, "o'clock": -2}))
    script = Script(f'features = ["a", "b"]\n{between}X = df[features]\n{SPLIT}', table)
    recipe = Script(f'features = ["a", "b"]\nX = df[features]\n{SPLIT}', table).search()
    text = write_recipe(script.regions, recipe)[1]
    assert (text.index("shop_encoder.transform") < text.index("features = ")) == are_together


DAILY = pd.date_range("2023-01-01", "2024-12-31")
MONTHLY = pd.date_range("2021-01-01", "2024-12-01", freq="MS")


@pytest.mark.parametrize(
    ("dates", "written", "is_decided"),
    [
        (DAILY, "%d.%m.%y", True),
        (DAILY, "%m/%d/%y %H:%M", True),
        (DAILY, "%y-%m-%d", True),
        (DAILY, "%m/%d/%Y", True),
        (DAILY, "%d %b %Y", True),
        (MONTHLY, "%Y-%m-%d", True),
        (MONTHLY, "%d.%m.%Y", True),
        (MONTHLY, "%m/%d/%Y", True),
        (MONTHLY[:12], "%d.%m.%Y", False),
        (DAILY[DAILY.day <= 12], "%d/%m/%Y", False),
        (DAILY[DAILY.day <= 12].append(DAILY[12:13]), "%d/%m/%Y", True),
    ],
)
def test_day_and_month_are_told_apart_only_by_the_data(dates, written, is_decided):
    values = pd.Series(dates.strftime(written), name="day")
    assert date_format(values) == (written if is_decided else None)
    assert bool(list(make_candidates(values.to_frame(), ["day"], Dialect()))) == is_decided


@pytest.mark.slow
def test_classes_and_trees_get_features_too():
    table = orders(lambda table: 2 * weekend(table))
    assert "day_of_week" in Script(f"model = DecisionTreeRegressor(random_state=0)\n{BY_LIST}", table).improve()
    table["y"] = np.where(table["y"] > 1, "high", "low")
    assert "day_weekend" in Script(f"model = LogisticRegression()\n{BY_LIST}", table).improve()


def test_ids_hidden_columns_and_forms_of_the_label_are_left_alone():
    table = orders(lambda table: table.c + np.arange(ROWS) / 100)
    table = table.assign(number=np.arange(ROWS), shop_id=np.arange(ROWS) // 50, y_per_b=table.y / table.b)
    recipe = Script(f'df["twice"] = 2 * df["y"]\n{BY_LIST}', table).search(c="hidden")
    assert recipe.site is not None
    assert recipe.features == ()


@pytest.mark.parametrize("limits", [[15], [-15], [-10, 15]])
@pytest.mark.parametrize("planned", ["used", "unused"])
def test_two_columns_that_decide_the_class_together_are_left_alone(limits, planned):
    table = orders(weekend).assign(planned=lambda table: 700 + 200 * table.b)
    delay = 15 * table.pop("c")
    table = table.assign(arrived=table.planned + delay, y=np.digitize(delay, limits))
    table.loc[::25, ["arrived", "y"]] = None, len(limits)  # cancelled
    table.loc[delay > 25, "arrived"] -= 1440  # after midnight
    recipe = Script(f"model = LogisticRegression()\n{BY_LIST}", table).search(planned=planned)
    assert not [feature for feature in recipe.features if "arrived" in feature.sources]


@pytest.mark.slow
def test_an_allowed_column_that_decides_the_class_alone_is_used():
    table = orders(weekend).assign(y=lambda table: table.c > 0, b=lambda table: table.b + 10)
    recipe = Script(f"model = LogisticRegression()\n{BY_LIST}", table).search()
    assert "c" in recipe.features[0].sources


@pytest.mark.parametrize("seed", range(3))
def test_noise_gives_no_feature(seed):
    assert Script(BY_LIST, orders(lambda table: 0, seed)).search().features == ()


@pytest.mark.slow
def test_one_useful_column_is_found_among_two_thousand():
    noise = pd.DataFrame(np.random.default_rng(1).normal(size=(ROWS, 2000))).add_prefix("n")
    recipe = Script(BY_LIST, noise.join(orders(lambda table: table.c))).search()
    assert recipe.features[0].name == "c"


def test_columns_that_are_chosen_by_position_are_an_obstacle():
    text = "X = df.values[:, :2]\n" + SPLIT.replace('df["y"]', "df.iloc[:, -1]")
    assert Script(text, orders(weekend)).search() == FeatureRecipe(obstacle=NO_ROUTE)


@pytest.mark.slow
def test_lines_join_the_features_in_their_style_also_after_the_model_has_changed():
    text = "df['d'] = df['b'].abs()\n\n# the inputs\nX = df[[\n    'a',\n    'd',  # new\n]]\n" + SPLIT
    recipe = Script(text, orders(lambda table: table.a * table.b)).search()
    expected = text.replace("abs()\n", "abs()\ndf['a_times_b'] = df['a'] * df['b']\n")
    expected = expected.replace("# new\n", "# new\n    'a_times_b',\n")
    assert write_recipe({1: f"model = Ridge(3)\n{text}"}, recipe) == {1: f"model = Ridge(3)\n{expected}"}
    assert write_recipe({1: BY_LIST}, recipe) is None


def test_the_screening_keeps_groups_together_and_never_looks_ahead():
    groups = np.arange(100) % 10
    sample = TrainingSample(np.zeros((100, 1)), np.zeros((100, 1)), groups)
    assert [set(groups[train]) & set(groups[scored]) for train, scored in sample.folds()] == [set()] * 3
    in_time = sample._replace(is_ordered=True).folds()
    assert [(groups[train].max(), groups[scored].min()) for train, scored in in_time] == [(5, 6), (7, 8)]


def test_a_date_that_has_paid_offers_its_other_counts_of_days():
    rows = orders(weekend)[["day"]].assign(lead=np.arange(ROWS))
    rows["day_days"] = rows["day"].rank()
    features = list(make_candidates(rows, ["day"], Dialect()))
    assert other_clocks(features, ["day_weekend"]) == []
    assert [clock.name for clock in other_clocks(features, ["day_days"])] == ["day_day_of_year", "day_minus_lead"]


@pytest.mark.slow
@pytest.mark.parametrize("function", [IN_FUNCTION, IN_FUNCTION.replace("    rows = rows.copy()\n", "")])
def test_a_function_still_leaves_the_frame_of_its_caller_alone(function):
    text = Script(f"{function}X = prepare(df)\n{SPLIT}", orders(weekend)).improve()
    assert text.startswith('def prepare(rows):\n    rows = rows.copy()\n    rows["day_weekend"] = ')


@pytest.mark.slow
def test_a_part_of_the_index_does_not_join_the_list_of_columns():
    table = orders(weekend)
    table.index = pd.to_datetime(table.pop("day"))
    text = 'WEATHER = ["a", "b"]\nX = df[WEATHER].copy()\nX = X.dropna()\n'
    tree = "model = DecisionTreeRegressor(random_state=0)\n"
    assert (
        'df[WEATHER].copy()\nX["day_day_of_week"] = X.index.day_of_week\n'
        in Script(text + SPLIT + tree, table).improve()
    )


def test_a_column_that_is_made_further_down_is_not_made_again():
    table = orders(lambda table: 3 * table.a * table.b)
    below = 'other = df[["a", "b"]]\nother["a_times_b"] = 0\n'
    assert "a_times_b" not in [feature.name for feature in Script(BY_LIST + below, table).search().features]


@pytest.mark.slow
def test_a_further_search_adds_those_counts_without_screening_them(monkeypatch):
    monkeypatch.setattr("hexdag_lab.judge.built_in_agents.feature_finder.choosing.MIN_UNSCREENED_ROWS", 0)
    table = orders(lambda table: 0).assign(lead=np.arange(ROWS) % 30)
    table["day_days"] = pd.to_datetime(table["day"]).rank()
    text = 'model = DecisionTreeRegressor()\nX = df[["a", "day_days"]]\n' + SPLIT
    names = {feature.name for feature in Script(text, table).search().features}
    assert names >= {"day_day_of_year", "day_minus_lead"}
