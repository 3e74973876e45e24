"""The evaluation as written: each kind of split and score gets a plan with the file's number, and its own folds."""

import pickle

import numpy as np
import pytest

from extensions.judge.tests.plain_files.evaluations import FOLDS, GROUPS, NO_TABLE, SIDES, TAKE, TIME
from extensions.judge.tests.plain_files.visits import (
    FIT,
    MODEL,
    READ,
    SCORE,
    SPLIT,
    XY,
    prepare,
    user_score,
    visits,
    write_script,
)
from hexdag_lab.core.base.errors import Refused

pytestmark = [pytest.mark.slow, pytest.mark.process]

IN_CLASS = f"""class Job:
    def __init__(self, path):
        self.df = pd.read_csv(path)

    def run(self, model):
        X, y = self.df[FEATURES], self.df.cost
        {SPLIT}        return mean_absolute_error(y_test, model.fit(X_train, y_train).predict(X_test))

score = Job('visits.csv').run(Ridge())
"""


def deals(prepared):
    return [fit.deal for fit in prepared.inputs["folds"].fits], prepared.inputs["test_rows"].fits[0].deal


def prepare_own(tmp_path, text, **options):
    """Prepare a script, and check what holds for each: the file's number, no leak, and folds without the holdout."""
    path = write_script(tmp_path, text)
    prepared = prepare(path, **options)
    assert prepared.plan.value == pytest.approx(user_score(path))
    assert [finding for finding in prepared.plan.findings if finding.effect == "leak"] == []
    folds, holdout = deals(prepared)
    for fold in folds:
        assert not set(holdout.scored) & {*fold.train, *fold.scored}
        assert not set(fold.train) & set(fold.scored)
    assert (prepared.inputs["test_rows"].fits[0].labels != prepared.inputs["true_labels"].labels).any()
    return prepared


RANDOM = {
    "a class": IN_CLASS,
    "a filter, then arrays": f"{READ}df = df[df.cost < 9].reset_index()\nX, y = df[FEATURES].values, df.cost.values\n"
    + SPLIT + MODEL,
    "duplicates, a shuffle and a logarithm": f"{READ}df = df.drop_duplicates('a').sample(frac=1, random_state=1)\n"
    "df = df.reset_index(drop=True)\nX, y = df[FEATURES], np.log(df.cost + 9)\n" + SPLIT + MODEL,
    "a clipped label": f"{READ}X, y = df[FEATURES], df.cost.clip(0, 4)\n{SPLIT}{MODEL}",
    "two files": "df = pd.concat([pd.read_csv('train.csv'), pd.read_csv('test.csv')])\n" + XY + SPLIT + MODEL,
    "a file that she writes": f"{READ}df.to_csv('clean.csv')\ndf = pd.read_csv('clean.csv')\n{XY}{SPLIT}{MODEL}",
    "a query": "import sqlite3\ndf = pd.read_sql('select * from visits', sqlite3.connect('visits.db'))\n" + XY + SPLIT
    + MODEL,
    "Polars": "import polars\ndf = polars.read_csv('visits.csv')\n" + XY + SPLIT + MODEL,
    "row numbers": f"{READ}{XY}fit, held = train_test_split(np.arange(len(X)), random_state=0)\n{TAKE}{MODEL}",
    "one pair": f"{READ}{XY}fit, held = next(ShuffleSplit(random_state=0).split(X))\n{TAKE}{MODEL}",
    "a formula": f"{READ}{XY}{SPLIT}{FIT}score = np.sqrt(np.mean((model.predict(X_test) - y_test) ** 2))\n",
    "hits": f"{READ}X, y = df[FEATURES], df.cost > 2\n{SPLIT}"
    "score = (LogisticRegression().fit(X_train, y_train).predict(X_test) == y_test).mean()\n",
    "text labels": f"{READ}df['cost'] = np.where(df.cost > 2, 'hi', 'lo')\nX, y = df[FEATURES], df.cost.values\n"
    "fit, held = next(ShuffleSplit(random_state=0).split(X))\n"
    "score = LogisticRegression().fit(X.iloc[fit], y[fit]).score(X.iloc[held], y[held])\n",
    "a threshold": f"{READ}df['high'] = df.cost > 2\nX, y = df[FEATURES], df.high\n{SPLIT}"
    "score = LogisticRegression().fit(X_train, y_train).score(X_test, y_test)\n",
    "a threshold below the split": f"{READ}train, test = train_test_split(df, random_state=0)\n"
    "score = LogisticRegression().fit(train[FEATURES], train.cost > 2).score(test[FEATURES], test.cost > 2)\n",
    "a clone": f"from sklearn.base import clone\nfrom sklearn.pipeline import make_pipeline\n{READ}{XY}{SPLIT}"
    f"model = clone(make_pipeline(Ridge())).fit(X_train, y_train)\n{SCORE}",
    "untidy habits": f"""{READ}limit = 3
df = df.query('a < @limit').loc[lambda rows: rows.b < 3]
df['words'] = [['word'] * (number % 3) for number in df.patient]
def count(one, other):
    return len(one)
count(df.words, df.cost), count(range(3), [1, 2, 3])
means = [df.a.sample(frac=1, replace=True).mean() for _ in range(3)]
_, _, train, test = train_test_split(list(df.words), df, random_state=0)
first = train[:50]
{SIDES}{MODEL}""",
    "a report": f"{READ}X, y = df[FEATURES], df.cost > 2\n{SPLIT}model = LogisticRegression().fit(X_train, y_train)\n"
    "score = classification_report(y_test, model.predict(X_test), output_dict=True)['accuracy']\n",
    "her function": f"def hits(guess, truth, margin):\n    return ((truth - guess).abs() < margin).mean()\n"
    f"{READ}{XY}{SPLIT}{FIT}score = hits(model.predict(X_test), y_test, margin=1)\n",
    "a pickle": "import pickle\nwith open('split.pkl', 'rb') as file:\n"
    "    X_train, X_test, y_train, y_test = pickle.load(file)\n" + MODEL,
    "the advice to make a table": "def make():\n    rows = pd.read_csv('visits.csv')\n"
    "    return rows.groupby('patient')[[*FEATURES, 'cost']].mean()\ndf = make()\n" + XY + SPLIT + MODEL,
}  # fmt: skip


@pytest.mark.parametrize("text", RANDOM.values(), ids=RANDOM)
def test_the_table_is_found_however_its_rows_reach_the_score(tmp_path, text):
    rows = visits().sample(frac=1, random_state=0)
    X, y = rows[["a", "b"]].to_numpy(), rows.cost.to_numpy()
    (tmp_path / "split.pkl").write_bytes(pickle.dumps((X[:450], X[450:], y[:450], y[450:])))
    plan = prepare_own(tmp_path, text).plan
    assert plan.table
    assert (plan.folds, plan.is_ordered, plan.is_cross_validated) == (4, False, False)
    assert plan.best == ("max" if "hits" in text or "Logistic" in text else "min")


@pytest.mark.parametrize("text", GROUPS.values(), ids=GROUPS)
def test_the_groups_stay_together_in_the_folds_and_in_the_interval(tmp_path, text):
    prepared = prepare_own(tmp_path, READ + XY + text)
    folds, holdout = deals(prepared)
    patient = visits().patient.to_numpy()
    assert [set(patient[fold.train]) & set(patient[fold.scored]) for fold in folds] == [set()] * 4
    assert len(set(prepared.inputs["true_labels"].groups)) == len(set(patient[holdout.scored]))
    assert "by patient" in prepared.plan.validation


@pytest.mark.parametrize("text", TIME.values(), ids=TIME)
def test_folds_of_time_are_earlier_windows_and_hidden_labels_are_training_labels(tmp_path, text):
    prepared = prepare_own(tmp_path, text)
    folds, holdout = deals(prepared)
    assert prepared.plan.is_ordered
    assert prepared.plan.table
    for fold in folds:
        assert fold.train.max() < fold.scored.min() < holdout.scored.min()
        assert len(fold.scored) == len(holdout.scored)
    assert np.isin(prepared.inputs["test_rows"].fits[0].labels, visits().cost[holdout.train]).all()


@pytest.mark.parametrize("text", FOLDS.values(), ids=FOLDS)
def test_the_last_fifth_of_the_folds_decides(tmp_path, text):
    prepared = prepare_own(tmp_path, READ + XY + text)
    assert (prepared.plan.is_cross_validated, prepared.plan.folds, prepared.plan.model.class_name) == (True, 4, "Ridge")
    assert deals(prepared)[1].scored.tolist() == list(range(480, 600))
    assert prepared.plan.table


@pytest.mark.parametrize("text", NO_TABLE.values(), ids=NO_TABLE)
def test_without_a_table_the_model_may_still_change(tmp_path, text):
    plan, texts, _, _, _ = prepare_own(tmp_path, text)
    assert "Ridge()" in texts[plan.model.place.cell].splitlines()[plan.model.place.line - 1]
    assert plan.table == ""
    assert "not_run" in [finding.state for finding in plan.findings if finding.check == "label_leak"]


RIVALS = """models = {'tree': Tree(max_depth=5), 'line': Ridge(), 'stump': Tree(max_depth=1)}
errors = {}
for name, model in models.items():
    errors[name] = mean_absolute_error(y_test, model.fit(X_train, y_train).predict(X_test))
    print(model.score(X_test, y_test))
""".replace("Tree(", "Tree(random_state=0, ")


@pytest.mark.parametrize(
    ("then", "chosen"),
    [
        ("", "tree"),
        ("import joblib\njoblib.dump(models['line'], 'line.pkl')\n", "line"),
        ("model.predict(X[:3])\n", "stump"),
    ],
)
def test_the_default_is_the_model_that_the_user_uses_or_else_the_best_by_its_first_metric(tmp_path, then, chosen):
    plan = prepare_own(tmp_path, f"{READ}{XY}{SPLIT}{RIVALS}{then}score = errors['{chosen}']\n").plan
    assert (plan.metric, len(plan.others)) == ("mean_absolute_error", 5)


def test_each_model_of_the_loop_can_be_chosen_as_the_plan_says(tmp_path):
    text = f"{READ}{XY}{SPLIT}{RIVALS}score = errors['line']\n"
    plan = prepare_own(tmp_path, text, cell=14, metric="mean_absolute_error:line").plan
    assert "--score 14:mean_absolute_error:tree" in plan.text("terminal")


def test_two_scores_of_one_place_and_metric_have_their_own_options(tmp_path):
    both = "score, _ = mean_absolute_error(y_test, guess + 1), mean_absolute_error(y_test, guess)\n"
    text = f"{READ}{XY}{SPLIT}{FIT}guess = model.predict(X_test)\n{both}"
    [other] = prepare(write_script(tmp_path, text)).plan.others
    prepare_own(tmp_path, text, cell=other.cell, metric=other.option.partition(":")[2])


def test_a_changed_clone_is_traced_to_the_line_that_makes_its_original(tmp_path):
    models = """from sklearn.base import clone
first = Ridge(2)
search = GridSearchCV(Ridge(tol=0.01), {'alpha': [3, 9]}).fit(X_train, y_train)
model = clone(search.best_estimator_).set_params(max_iter=50).fit(X_train, y_train)
"""
    plan, texts, _, _, _ = prepare_own(tmp_path, READ + XY + SPLIT + models + SCORE)
    assert "tol=0.01" in texts[plan.model.place.cell].splitlines()[plan.model.place.line - 1]


def test_a_script_gets_its_arguments_and_its_settings_without_their_secrets(tmp_path):
    (tmp_path / "job.yaml").write_text("alpha: 300\napi_key: hunter2hunter2\n")
    start = """import argparse, pathlib, yaml
parser = argparse.ArgumentParser()
parser.add_argument('--data', required=True)
settings = yaml.safe_load((pathlib.Path(__file__).parent / 'job.yaml').read_text())
df = pd.read_csv(pathlib.Path(__file__).parent / parser.parse_args().data)
"""
    path = write_script(tmp_path, start + XY + SPLIT + MODEL.replace("Ridge()", "Ridge(settings['alpha'])"))
    with pytest.raises(Refused, match="pass them after `--`"):
        prepare(path)
    prepared = prepare(path, args=("--data", "visits.csv"))
    assert prepared.plan.table.startswith("pd.read_csv(")
    assert b"hunter2" not in pickle.dumps(prepared.inputs["program"].starts[0])


OBJECTIVE = f"""import optuna
def objective(trial):
    {SPLIT}    return Ridge(trial.suggest_float('alpha', 1, 9)).fit(X_train, y_train).score(X_test, y_test)
search = optuna.create_study(sampler=optuna.samplers.RandomSampler(0))
search.optimize(objective, 2)
"""
STOPS = "model = HistGradientBoostingRegressor(early_stopping=True, n_iter_no_change=2, random_state=0)\n"
UNFIT = {
    "objective of Optuna": (
        OBJECTIVE,
        "X, X_new, y, y_new = train_test_split(X, y, random_state=1)\n"
        f"{OBJECTIVE}score = Ridge(**search.best_params).fit(X, y).score(X_new, y_new)\n",
    ),
    "out-of-fold": (
        "guess = cross_val_predict(Ridge(), X, y)\nscore = cross_val_score(Ridge(), guess[:, None], y).mean()\n",
        "score = cross_val_score(StackingRegressor([('line', Ridge())]), X, y).mean()\n",
    ),
    "with query": (
        f"train, test = df.query('day < \"2021\"'), df.query('day >= \"2021\"')\n{SIDES}{MODEL}",
        f"train, test = df[df['day'] < '2021'], df[df['day'] >= '2021']\n{SIDES}{MODEL}",
    ),
    "fewer than 3 folds.*GroupKFold": (
        "cross_val_score(Ridge(), X, y, groups=df.patient, cv=GroupShuffleSplit())\n",
        GROUPS["a call"],
    ),
    "has no direction": (
        f"def bias(y, p):\n    return np.mean(p - y)\n{SPLIT}{FIT}bias(y_test, model.predict(X_test))\n",
        SPLIT + MODEL,
    ),
    "neither the latest": (f"train, test = df[100:], df[:100]\n{SIDES}{MODEL}", TIME["slices"]),
    "X_fit, X_val, y_fit, y_val = train_test_split": (
        f"{SPLIT}{STOPS}model.fit(X_train, y_train, X_val=X_test, y_val=y_test)\n{SCORE}",
        f"{SPLIT}X_fit, X_val, y_fit, y_val = train_test_split(X_train, y_train, random_state=0)\n"
        f"{STOPS}model.fit(X_fit, y_fit, X_val=X_val, y_val=y_val)\n{SCORE}",
    ),
}


@pytest.mark.parametrize("cause", UNFIT)
def test_a_refusal_names_the_true_cause_and_its_advice_leads_to_a_study(tmp_path, cause):
    unfit, advised = UNFIT[cause]
    with pytest.raises(Refused, match=cause):
        prepare(write_script(tmp_path, READ + XY + unfit))
    prepare_own(tmp_path, READ + XY + advised)
