"""Common habits of notebooks that spoil a score, each with the same file after its advice, and honest look-alikes."""

import json
from typing import NamedTuple

import pytest

from extensions.judge.tests.plain_files.first_runs import first_run
from extensions.judge.tests.plain_files.scored_files import (
    AMOUNTS,
    CLASS_ROWS,
    CLASSES,
    HEAD,
    SPLIT,
    check_script,
    marked_lines,
)
from extensions.judge.tests.plain_files.visits import visits

pytestmark = [pytest.mark.process, pytest.mark.slow]

NO_MISTAKES = ("beats_guessing", "enough_rows", "metric", "repeatable")
ACCURACY = "accuracy_score(y_test, model.predict(X_test))\n"
R2 = "r2_score(y_test, model.predict(X_test))\n"
CLASSIFY = f"model = LogisticRegression().fit(X_train, y_train)\n{ACCURACY}"
REGRESS = f"X, y = df[['a', 'b']], df['cost']\n{SPLIT}model = Ridge().fit(X_train, y_train)\n{R2}"
FORECAST = "df = df.dropna()\n" + REGRESS.replace("'b']", "'b', 'past']").replace("random_state=0", "shuffle=False")
SAMPLER = """class Sampler:
    def fit_resample(self, X, y):
        rows = np.r_[: len(X), np.flatnonzero(y == 1)]
        return X.iloc[rows] + np.random.default_rng(0).normal(size=(len(rows), 3)) / 9, y.iloc[rows]
"""
SEARCH = "search = GridSearchCV(Tree(random_state=0), {'max_depth': [2, 3, 4]}, cv=2)\n"
SCALED = f"""from sklearn.preprocessing import StandardScaler
X = 10 * X + 50
{CLASS_ROWS}scaler = StandardScaler().set_output(transform='pandas')
model = LogisticRegression().fit(scaler.fit_transform(X_train), y_train)
"""
LOGARITHM = f"y = np.exp(df.cost / 4 + 5)\n{SPLIT}model = Ridge().fit(X_train, np.log(y_train))\n"
SECOND = "other = GaussianNB().fit(X_train, y_train)\nguess = other.predict(X_test)\naccuracy_score(y_test, guess)\n"
SORTED = "df = df.sort_values('band', ignore_index=True)\nX, y = df[['a', 'b']], df.band\n"


class Habit(NamedTuple):
    """The line of a mistake, what its advice puts there, and the code around them."""

    check: str
    state: str
    above: str
    mistake: str
    fixed: str
    below: str = ""

    def text(self):
        return f"{self.above}{self.mistake}  # here\n{self.below}"


HABITS = {
    "all rows are scored beside the test rows": Habit(
        "held_out", "warned", CLASSES + ACCURACY, "model.score(X, y)", "model.score(X_test, y_test)"
    ),
    "a second model is only scored on its training rows": Habit(
        "held_out",
        "warned",
        f"{CLASSES}{ACCURACY}tree = Tree(random_state=0).fit(X_train, y_train)\n",
        "accuracy_score(y_train, tree.predict(X_train))",
        "accuracy_score(y_test, tree.predict(X_test))",
    ),
    "the curve of a refit on all rows": Habit(
        "held_out",
        "warned",
        f"{CLASSES}cross_val_score(model, X, y, scoring='roc_auc')\nmodel.fit(X, y)\n",
        "roc_auc_score(y, model.predict_proba(X)[:, 1])",
        "",
    ),
    "a fit on all rows, scaled apart": Habit(
        "held_out",
        "failed",
        CLASS_ROWS,
        "model = Tree(random_state=0).fit(X - X.mean(), y)",
        "model = Tree(random_state=0).fit(X_train - X_train.mean(), y_train)",
        "model.score(X_test - X_train.mean(), y_test)",
    ),
    "the test rows are resampled": Habit(
        "overlap",
        "failed",
        SAMPLER + CLASS_ROWS,
        "X_test, y_test = Sampler().fit_resample(X_test, y_test)",
        "",
        CLASSIFY,
    ),
    "the best score of a search on resampled rows": Habit(
        "overlap",
        "warned",
        SAMPLER + CLASS_ROWS + SEARCH,
        "model = search.fit(*Sampler().fit_resample(X_train, y_train)); print(search.best_score_)",
        "model = search.fit(*Sampler().fit_resample(X_train, y_train))",
        ACCURACY,
    ),
    "a search on all rows picks the settings": Habit(
        "chosen_on_test",
        "warned",
        CLASS_ROWS + SEARCH,
        "search.fit(X, y)",
        "search.fit(X_train, y_train)",
        f"model = Tree(random_state=0, **search.best_params_).fit(X_train, y_train)\n{ACCURACY}",
    ),
    "predictions in place of the labels": Habit(
        "metric_arguments", "failed", AMOUNTS, "model.score(X_test, model.predict(X_test))", R2
    ),
    "predictions in place of the labels of the last rows": Habit(
        "metric_arguments",
        "failed",
        "model = Ridge().fit(X[:450], df.cost[:450])\nguess = model.predict(X[450:])\n",
        "model.score(X[450:], guess)",
        "model.score(X[450:], df.cost[450:])",
    ),
    "the labels twice": Habit("metric_arguments", "failed", CLASSES + ACCURACY, "f1_score(y_test, y_test)", ACCURACY),
    "logarithms against raw labels": Habit(
        "metric_arguments", "failed", LOGARITHM, R2.strip(), "r2_score(y_test, np.exp(model.predict(X_test)))"
    ),
    "raw predictions against logarithms": Habit(
        "metric_arguments",
        "failed",
        LOGARITHM,
        "r2_score(np.log(y_test), np.exp(model.predict(X_test)))",
        "r2_score(np.log(y_test), model.predict(X_test))",
    ),
    "the probabilities of the other class": Habit(
        "metric_arguments",
        "failed",
        CLASSES,
        "roc_auc_score(y_test, model.predict_proba(X_test)[:, 0])",
        "roc_auc_score(y_test, model.predict_proba(X_test)[:, 1])",
    ),
    "two indexes in a formula": Habit(
        "metric_arguments",
        "failed",
        f"{AMOUNTS}guess = pd.Series(model.predict(X_test))\n",
        "np.mean((guess - y_test) ** 2)",
        "np.mean((np.ravel(guess) - np.ravel(y_test)) ** 2)",
    ),
    "the predictions from before the resampling": Habit(
        "metric_arguments",
        "failed",
        f"{SAMPLER}{CLASSES}first = model.predict(X_test)\naccuracy_score(y_test, first)\n"
        "guess = GaussianNB().fit(*Sampler().fit_resample(X_train, y_train)).predict(X_test)\n",
        "accuracy_score(y_test, first)",
        "accuracy_score(y_test, guess)",
    ),
    "a copied block for a model that was fitted earlier": Habit(
        "metric_arguments",
        "warned",
        f"{CLASSES}{SECOND}f1_score(y_test, guess)\n{ACCURACY}",
        "f1_score(y_test, guess)",
        "f1_score(y_test, model.predict(X_test))",
    ),
    "the first model is cross-validated again": Habit(
        "metric_arguments",
        "warned",
        f"{CLASSES}cross_val_score(model, X, y, cv=2)\n{SECOND}",
        "cross_val_score(model, X, y, cv=2)",
        "cross_val_score(other, X, y, cv=2)",
    ),
    "the test rows are not scaled": Habit(
        "refitted_on_test", "failed", SCALED, ACCURACY.strip(), "model.score(scaler.transform(X_test), y_test)"
    ),
    "each side is scaled by hand": Habit(
        "refitted_on_test",
        "failed",
        f"{CLASS_ROWS}model = GaussianNB().fit((X_train - X_train.mean()) / X_train.std(), y_train)\n",
        "model.score((X_test - X_test.mean()) / X_test.std(), y_test)",
        "model.score((X_test - X_train.mean()) / X_train.std(), y_test)",
    ),
    "each side is scaled to its own range": Habit(
        "refitted_on_test",
        "failed",
        f"{CLASS_ROWS}def scaled(rows, by):\n    return (rows - by.min()) / (by.max() - by.min())\n"
        "model = GaussianNB().fit(scaled(X_train, X_train), y_train)\n",
        "model.score(scaled(X_test, X_test), y_test)",
        "model.score(scaled(X_test, X_train), y_test)",
    ),
    "each side is numbered apart": Habit(
        "refitted_on_test",
        "failed",
        f"X = X.assign(ward=df.patient.mod(7).astype(str))\n{CLASS_ROWS}codes, wards = pd.factorize(X_train.ward)\n"
        "model = GaussianNB().fit(X_train.assign(ward=codes), y_train)\n",
        "model.score(X_test.assign(ward=pd.factorize(X_test.ward)[0]), y_test)",
        "model.score(X_test.assign(ward=wards.get_indexer(X_test.ward)), y_test)",
    ),
    "a flag of the label": Habit(
        "label_in_features", "failed", "", "df['b'] = df['cost'].apply(lambda cost: int(cost > 1))", "", REGRESS
    ),
    "the label is the mean of the features": Habit(
        "label_in_features",
        "failed",
        "y = df['mean'] = df[['a', 'b', 'c']].mean(axis=1)\n",
        "X = df[['a', 'b', 'c']]",
        "X = df[['a']]",
        f"y = df['mean']\n{SPLIT}Ridge().fit(X_train, y_train).score(X_test, y_test)",
    ),
    "classes that are cut from a sum of the features": Habit(
        "label_in_features",
        "failed",
        "df['sum'] = df.a + df.b + df.c\ndf['high'] = df['sum'] > 0\ny = df['high']\n",
        "X = df[['a', 'b', 'c']]",
        "X = df[['a']]",
        SPLIT + CLASSIFY,
    ),
    "a feature that is made of the label in two steps": Habit(
        "label_in_features",
        "failed",
        "df['rate'] = df['cost'].div(df.c + 9)\n",
        "df['b'] = df['rate'] * 2",
        "",
        REGRESS,
    ),
    "classes that are cut from a ratio of the features": Habit(
        "label_in_features",
        "warned",
        "df['ratio'] = df['a'] / (df['b'] + 5)\ndf['high'] = df['ratio'] > 0.1\ny = df['high']\n",
        "X = df[['a', 'b']]",
        "X = df[['b', 'c']]",
        SPLIT + CLASSIFY,
    ),
    "the row number of a sorted table": Habit(
        "label_in_features", "warned", SORTED, "X = X.assign(id=df.index)", "", SPLIT + CLASSIFY
    ),
    "a window within groups": Habit(
        "label_in_features",
        "failed",
        "df['ward'] = df.patient % 5\n",
        "df['past'] = df.groupby('ward').cost.transform(lambda cost: cost.rolling(3).mean())",
        "df['past'] = df.groupby('ward').cost.transform(lambda cost: cost.shift(1).rolling(3).mean())",
        FORECAST,
    ),
    "an exponential mean": Habit(
        "label_in_features",
        "failed",
        "",
        "df['past'] = df.cost.ewm(span=5).mean()",
        "df['past'] = df.cost.shift(1).ewm(span=5).mean()",
        FORECAST,
    ),
    "the change of the label": Habit(
        "label_in_features",
        "failed",
        "",
        "df['past'] = df.cost.diff()",
        "df['past'] = df.cost.shift(1).diff()",
        FORECAST,
    ),
    "capped labels": Habit("filtered_by_label", "warned", "", "df['cost'] = df['cost'].clip(upper=4)", "", REGRESS),
    "a limit on a ratio with the label": Habit(
        "filtered_by_label", "warned", "df['rate'] = df.cost / (5 + df.a)\n", "df = df[df.rate < 0.6]", "", REGRESS
    ),
    "classes that are balanced above the split": Habit(
        "filtered_by_label",
        "warned",
        "df.assign(big=df.cost > 3).to_csv('big.csv')\ndf = pd.read_csv('big.csv')\n",
        "df = df.groupby('big').sample(50, random_state=0)",
        "",
        f"X, y = df[['a', 'b']], df.big\n{SPLIT}{CLASSIFY}",
    ),
    "folds of a sorted table": Habit(
        "related_rows",
        "warned",
        f"{SORTED}from sklearn.model_selection import KFold, StratifiedKFold\n",
        "cross_val_score(GaussianNB(), X, y, cv=KFold(3))",
        "cross_val_score(GaussianNB(), X, y, cv=StratifiedKFold(3, shuffle=True, random_state=0))",
    ),
}

HONEST = {
    "a perfect model": f"df['b'] += 99 * (df.cost > 1.5)\nX = df[['a', 'b']]\n{CLASSES}{ACCURACY}",
    "a training error that leads on to folds": """model = Ridge().fit(X, df.cost)
mean_squared_error(df.cost, model.predict(X))
cross_val_score(model, X, df.cost, scoring='neg_root_mean_squared_error')""",
    "one model gets scaled rows, another raw ones": f"{SCALED}model.score(scaler.transform(X_test), y_test)\n{SECOND}",
    "a trend that the test period continues": "df['past'] = df.index + df.c\n" + FORECAST,
    "earlier labels by apply and map": f"""df['ward'] = df.patient % 5
df['past'] = df.groupby('ward')['cost'].apply(pd.Series.shift).droplevel(0)
df['b'] = (df.index.to_series() - 1).map(df['cost'])
{FORECAST}""",
    "a limit on the label that drops nothing": f"df = df[(df.cost < 99) & (df.a < 2)]\n{REGRESS}",
    "capped training labels, and a model that is worse than the mean": f"""X, y = df[['patient']], df.cost
{SPLIT}from sklearn.tree import DecisionTreeRegressor
model = DecisionTreeRegressor().fit(X_train, y_train.clip(upper=y_train.nlargest(3).min()))
{R2}""",
    "a sample of all classes": f"df = df.sample(300)\nX, y = df[['a', 'b']], df.band\n{SPLIT}{CLASSIFY}",
    "stratified folds of a sorted table": f"{SORTED}cross_val_score(GaussianNB(), X, y)",
}


def mistakes_in(result):
    assert [finding.text for finding in result.findings if "crashed" in finding.text] == []
    problems = (finding for finding in result.findings if finding.is_problem and finding.check not in NO_MISTAKES)
    return [(finding.check, finding.state, finding.line) for finding in problems]


@pytest.mark.parametrize("habit", HABITS.values(), ids=HABITS)
def test_a_habit_is_named_at_its_line_until_its_advice_is_followed(tmp_path, habit):
    [line] = marked_lines(habit.text())
    assert mistakes_in(check_script(tmp_path, habit.text())) == [(habit.check, habit.state, line)]
    assert mistakes_in(check_script(tmp_path, f"{habit.above}{habit.fixed}\n{habit.below}")) == []


@pytest.mark.parametrize("text", HONEST.values(), ids=HONEST)
def test_a_look_alike_is_no_mistake(tmp_path, text):
    assert mistakes_in(check_script(tmp_path, text)) == []


def test_two_measures_that_only_rise_together_are_asked_about(tmp_path):
    table = visits().assign(a=lambda table: table.cost**3 + table.cost)
    assert [found[:2] for found in mistakes_in(check_script(tmp_path, REGRESS, table))] == [
        ("label_in_features", "warned")
    ]


#: Cells below that of a first model. The second cell's last line scores the predictions that fill the gap.
CELLS = {
    "a metric that the new model lacks": [SECOND + "f1_score(y_test, {})"],
    "the new model is scored a cell later": [
        "other = GaussianNB().fit(X_train, y_train)\nguess = other.predict(X_test)\n\naccuracy_score(y_test, {})",
        "other.score(X_test, y_test)",
    ],
}


@pytest.mark.parametrize("below", CELLS.values(), ids=CELLS)
@pytest.mark.parametrize(("name", "found"), [("first", [("metric_arguments", "warned", 4)]), ("guess", [])])
def test_a_cell_that_fits_one_model_and_scores_another_is_asked_about(tmp_path, below, name, found):
    texts = [f"{HEAD}{CLASSES}first = model.predict(X_test)\n{ACCURACY}", *(text.format(name) for text in below)]
    cells = [{"cell_type": "code", "source": text, "metadata": {}, "outputs": []} for text in texts]
    notebook = {"cells": cells, "metadata": {}, "nbformat": 4, "nbformat_minor": 4}
    (tmp_path / "job.ipynb").write_text(json.dumps(notebook))
    visits().to_csv(tmp_path / "visits.csv", index=False)
    assert mistakes_in(first_run(tmp_path / "job.ipynb")) == found
