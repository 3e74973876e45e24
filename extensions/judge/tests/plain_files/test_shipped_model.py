"""A verdict is about the model that the user ships, and about the number that the code computes."""

import json
from functools import partial

import numpy as np
import pytest

import hexdag_lab as hx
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
from hexdag_lab.judge.plain_files.running.confinement.child import cell_process
from hexdag_lab.judge.plain_files.running.confinement.isolation import isolate
from hexdag_lab.judge.plain_files.study.experiment import FileExperiment
from hexdag_lab.judge.plain_files.study.graph import _run_apart
from hexdag_lab.worker.sandbox.confine import obstacle

pytestmark = [pytest.mark.slow, pytest.mark.process]

TOOLS = """import cloudpickle, joblib, pickle, sklearn, types
from sklearn.base import clone
from sklearn.linear_model import GammaRegressor, PoissonRegressor
from sklearn.metrics import auc, precision_recall_curve, r2_score, roc_curve
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import StandardScaler
"""
START = TOOLS + READ + XY + SPLIT
LOOP = """models = {'tree': Tree(max_depth=5, random_state=0), 'line': Ridge(2)}
errors = {}
for name, rival in models.items():
    errors[name] = mean_absolute_error(y_test, rival.fit(X_train, y_train).predict(X_test))
"""
FINAL = "final = Ridge(2).fit(X_train, y_train)\nscore = mean_absolute_error(y_test, final.predict(X_test))\n"
COPY = "final = clone(models['line']).fit(X, y)\nscore = errors['line']\n"
DUMP = "joblib.dump(final, 'model.pkl')\n"


def kinds(plan):
    return [one.effect for one in plan.findings if one.check in ("saved_model", "your_number") and not one.is_routine]


def run_apart(prepared, work, rows, old="", new=""):
    """What an experiment's process gives for a change, without a lab."""
    given = prepared.inputs["program"]
    texts = {str(key): text.replace(old, new) for key, text in prepared.texts.items()}
    assert any(old in text for text in prepared.texts.values())
    enter = partial(isolate, given.program.sandbox, given.program.directory, "", not obstacle())
    cells = {"texts": texts, "files": {}}
    with cell_process(enter, _run_apart, work, cells, given, prepared.inputs[rows]) as process:
        return process.receive()


#: The code below the comparison, in which the tree wins; the model's name; and the effects of the findings about it.
SHIPPED = {
    "built again": (FINAL + DUMP, "final", []),
    "pickled": (f"{FINAL}with open('m.pkl', 'wb') as file:\n    pickle.dump(final, file)\n", "final", []),
    "in a bundle": (f"{FINAL}cloudpickle.dumps({{'v': 1, 'of': types.SimpleNamespace(a=[final])}})\n", "final", []),
    "by her function": (f"def keep(it):\n    joblib.dump(it, 'm.pkl')\n{FINAL}keep(final)\n", "final", []),
    "logged": (f"def log_model(it, name):\n    pass\n{FINAL}log_model(final, 'model')\n", "final", []),
    "used": (f"{FINAL}final.predict(X[:3])\n", "final", []),
    "a clone on all rows": (COPY + DUMP, "final", []),
    "a second instance": (COPY.replace("clone(models['line'])", "Ridge(2.0)") + DUMP, "final", ["note"]),
    "over an earlier one": (f"joblib.dump(models['tree'], 'model.pkl')\n{FINAL}{DUMP}", "final", []),
    "beside its scaler": (f"{FINAL}{DUMP}joblib.dump(make_pipeline(StandardScaler()).fit(X), 's.pkl')\n", "final", []),
    "two": (f"{FINAL}{DUMP}joblib.dump(models['tree'], 't.pkl')\nscore = errors['tree']\n", "tree", ["note"]),
    "never scored": (f"final = Ridge(9).fit(X, y)\n{DUMP}score = errors['tree']\n", "tree", ["leak"]),
    "fitted again on the test rows": (
        f"final = clone(models['tree']).fit(X_test, y_test)\n{DUMP}score = errors['tree']\n",
        "tree",
        ["leak"],
    ),
    "a metric that only the weaker gets": ("rival.score(X_test, y_test)\nscore = errors['tree']\n", "tree", []),
}


@pytest.mark.parametrize(("then", "name", "caveats"), SHIPPED.values(), ids=SHIPPED)
def test_the_plan_is_about_the_model_that_the_user_ships(tmp_path, then, name, caveats):
    path = write_script(tmp_path, START + LOOP + then)
    plan = prepare(path, folds=1).plan
    assert plan.value == pytest.approx(user_score(path))
    assert (name in plan.model_name, plan.label, kinds(plan)) == (True, "cost", caveats)
    assert plan.rows()[0] == ("Model", plan.headline)
    assert ("final.predict" in plan.call) == (FINAL in then and name == "final")


@pytest.mark.parametrize(("rounds", "is_scored"), [("model.n_iter_", True), ("model.n_iter_ + 5", False)])
def test_a_refit_with_the_rounds_of_early_stopping_is_the_scored_model(tmp_path, rounds, is_scored):
    text = f"""{START}from sklearn.ensemble import HistGradientBoostingRegressor as Boost
model = Boost(learning_rate=0.9, early_stopping=True, n_iter_no_change=2, random_state=0).fit(X_train, y_train)
mean_absolute_error(y_test, model.predict(X_test))
final = Boost(learning_rate=0.9, max_iter={rounds}).fit(X, y)
{DUMP}"""
    assert ("leak" not in kinds(prepare(write_script(tmp_path, text), folds=1).plan)) == is_scored


def test_the_best_model_is_found_by_the_metric_that_all_get(tmp_path):
    text = f"""{START}{FIT}r2_score(y_test, model.predict(X_test))
mean_absolute_error(y_test, model.predict(X_test))
tree = Tree(max_depth=5, random_state=0).fit(X_train, y_train)
mean_absolute_error(y_test, tree.predict(X_test))
"""
    assert prepare(write_script(tmp_path, text), folds=1).plan.model_name == "tree"


def test_a_loop_that_sets_other_settings_on_one_object_scores_several_models(tmp_path):
    text = f"""{START}model = Tree(random_state=0)
for name, depth in [('low', 1), ('deep', 5)]:
    error = mean_absolute_error(y_test, model.set_params(max_depth=depth).fit(X_train, y_train).predict(X_test))
joblib.dump(model.set_params(max_depth=1).fit(X, y), 'model.pkl')
"""
    assert prepare(write_script(tmp_path, text), folds=1).plan.call.endswith("for low")


COUNTS = "y = np.exp(y / 4)\n"
CLASSES = f"y = y > 2\n{SPLIT}chance = LogisticRegression().fit(X_train, y_train).predict_proba(X_test)[:, 1]\n"
ROUTING = "sklearn.set_config(enable_metadata_routing=True)\nweights = np.exp(-df.c.abs() * 3)\n"
SEARCH = "search = GridSearchCV(Ridge(), {'alpha': [1, 9]}, scoring='r2')\n"
REPRODUCED = {
    "D² of a model": (f"{COUNTS}{SPLIT}score = PoissonRegressor().fit(X_train, y_train).score(X_test, y_test)\n", "d2"),
    "D² of folds": (f"{COUNTS}score = cross_val_score(make_pipeline(GammaRegressor()), X, y).mean()\n", "d2"),
    "D² of a search": (
        f"{COUNTS}score = GridSearchCV(PoissonRegressor(), {{'alpha': [1]}}).fit(X, y).best_score_\n",
        "d2",
    ),
    "a ROC curve": (f"{CLASSES}fpr, tpr, _ = roc_curve(y_test, chance)\nscore = auc(fpr, tpr)\n", "roc_auc"),
    "a precision curve": (
        f"{CLASSES}p, r, _ = precision_recall_curve(y_test, chance)\nscore = auc(r, p)\n",
        "precision",
    ),
    "weights only to fit": ("score = cross_val_score(Ridge(), X, y, params={'sample_weight': df.c**2}).mean()\n", "r2"),
    "routed groups and weights": (
        f"{ROUTING}model = Ridge().set_fit_request(sample_weight='w').set_score_request(sample_weight=False)\n"
        "given = {'groups': df.patient, 'w': weights}\n"
        "score = cross_validate(model, X, y, cv=GroupKFold(), params=given)['test_score'].mean()\n",
        "r2",
    ),
    "a model without a seed": ("score = cross_val_score(Tree(splitter='random'), X, y).mean()\n", "r2"),
    "a search without a seed": (
        "score = GridSearchCV(Tree(splitter='random'), {'max_depth': [3, 4]}).fit(X, y).best_score_\n",
        "r2",
    ),
}


@pytest.mark.parametrize(("text", "metric"), REPRODUCED.values(), ids=REPRODUCED)
def test_the_study_has_a_custom_metric(tmp_path, text, metric):
    plan = prepare(write_script(tmp_path, TOOLS + READ + XY + text), folds=1).plan
    assert plan.metric.startswith(metric)
    assert (plan.study_value, "leak" in kinds(plan)) == (None, False)
    assert ("by patient" in plan.validation) == ("groups" in text)


OTHER_NUMBER = {
    "a search with weights": f"{SEARCH}score = search.fit(X, y, sample_weight=df.c**2).best_score_\n",
    "a score of her class": "class Mine(Ridge):\n    def score(self, X, y):\n"
    "        return -np.abs(y - self.predict(X)).max()\nscore = cross_val_score(Mine(), X, y).mean()\n",
    "rows that pandas pairs by index": f"{SPLIT}{FIT}guess = pd.Series(model.predict(X_test))\n"
    "score = (y_test - guess).abs().mean()\n",
    "a report with weights": f"{CLASSES}report = classification_report(y_test, chance > 0.5, "
    "sample_weight=X_test.a**2, output_dict=True)\nscore = report['accuracy']\n",
    "a curve with weights": f"{CLASSES}score = auc(*roc_curve(y_test, chance, sample_weight=X_test.a**2)[:2])\n",
}


@pytest.mark.parametrize("text", OTHER_NUMBER.values(), ids=OTHER_NUMBER)
def test_a_number_that_the_study_cannot_reproduce_leaves_the_verdict_unchecked(tmp_path, text):
    path = write_script(tmp_path, TOOLS + READ + XY + text)
    prepared = prepare(path, folds=1)
    assert prepared.plan.value == pytest.approx(user_score(path))
    assert prepared.plan.study_value not in (None, pytest.approx(prepared.plan.value))
    assert [finding.state for finding in prepared.plan.findings].count("failed") == 1


def test_a_gain_of_a_search_with_weights_is_unchecked(tmp_path):
    path = write_script(tmp_path, READ + XY + OTHER_NUMBER["a search with weights"])
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        study = hx.improve(path, lab=lab, agents=[], folds=1, sandbox=not obstacle())
        cell = max(study.cells)
        text = study.cells[cell].replace("Ridge(), {'alpha': [1, 9]}", "Tree(random_state=0), {'max_depth': [4]}")
        study.submit(cells={cell: text}).wait()
        evidence = study.propose().evidence
    assert evidence.holdout_after > evidence.holdout_before
    assert evidence.verdict == "unchecked"
    assert "weight" in evidence.why


def test_labels_that_pandas_has_named_after_a_feature_are_no_leak(tmp_path):
    text = "X = pd.DataFrame(np.random.default_rng(0).normal(size=(300, 2)), columns=FEATURES)\n"
    text += f"y = X.a + np.random.default_rng(1).normal(size=300)\n{SPLIT}{MODEL}"
    plan = prepare(write_script(tmp_path, text), folds=1).plan
    assert (plan.label, [one.check for one in plan.findings if one.effect == "leak"]) == ("y", [])


SCORED = "model = Ridge(2).fit(X_train, y_train)\n" + SCORE
REFIT = "final = clone(model).fit(X, y)\n"
OTHER_ALPHA = ("model = Ridge(2)", "model = Ridge(5)")
OWN_CLASS = """class Mine:
    def __init__(self, strength):
        self.line = Ridge(strength)
    def fit(self, X, y):
        self.line.fit(X, y)
        return self
    def predict(self, X):
        return self.line.predict(X)
    def save(self, path):
        np.save(path, self.line.coef_)
"""
#: The user's code, a change, and whether the saved model is then the scored one.
SAVED = {
    "itself": (f"{SCORED}joblib.dump(model, 'm.pkl')\n", OTHER_ALPHA, True),
    "a clone": (SCORED + REFIT + DUMP, OTHER_ALPHA, True),
    "into her folder": (f"{SCORED}{REFIT}pickle.dump(final, open('models/m.pkl', 'wb'))\n", OTHER_ALPHA, True),
    "below a write that fails here": (f"{SCORED}X.to_csv('models/x.csv')\n{REFIT}{DUMP}", OTHER_ALPHA, True),
    "the best of a search": (
        f"{SEARCH}score = search.fit(X, y).best_score_\nfinal = Ridge(**search.best_params_).fit(X, y)\n{DUMP}",
        ("[1, 9]", "[50, 90]"),
        True,
    ),
    "built apart": (f"{SCORED}final = Ridge(2).fit(X, y)\n{DUMP}", OTHER_ALPHA, False),
    "built apart, beside a checkpoint": (
        f"{SCORED}joblib.dump(model, 'm.pkl')\nfinal = Ridge(2).fit(X, y)\n{DUMP}",
        OTHER_ALPHA,
        False,
    ),
    "a cross-validated copy": (
        f"model = Ridge(2)\nscore = cross_val_score(model, X, y).mean()\nfinal = Ridge(2).fit(X, y)\n{DUMP}",
        OTHER_ALPHA,
        False,
    ),
    "a class of her own": (
        f"{OWN_CLASS}model = Mine(2).fit(X_train, y_train)\n{SCORE}Mine(2).fit(X, y).save('m.npy')\n",
        ("model = Mine(2)", "model = Mine(5)"),
        False,
    ),
    "without the new column": (
        SCORED + REFIT + DUMP,
        ("model = ", "X_train, X_test = X_train.assign(s=X_train.a**2), X_test.assign(s=X_test.a**2)\nmodel = "),
        False,
    ),
    "without the last step": (SCORED + REFIT + DUMP, ("model.predict(X_test)", "model.predict(X_test) + 1"), False),
}


@pytest.mark.parametrize(("text", "change", "is_same"), SAVED.values(), ids=SAVED)
def test_the_last_check_asks_whether_the_user_saves_the_scored_model(tmp_path, text, change, is_same):
    (tmp_path / "models").mkdir()
    start = START.replace(SPLIT, "") if "X_train" not in text else START
    prepared = prepare(write_script(tmp_path, start + text), folds=1)
    assert prepared.plan.is_saved
    whole = run_apart(prepared, FileExperiment.run_whole, "true_rows", *change)
    assert len(whole["predictions"]) == 1
    assert (whole["why_not_saved"] == "") == is_same, whole["why_not_saved"]


def test_only_the_owner_inspects_true_labels_and_a_change_that_misses_the_saved_model_is_unchecked(tmp_path):
    path = write_script(tmp_path, f"{START}{SCORED}final = Ridge(2).fit(X, y)\n{DUMP}")
    cost = visits().cost
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        agent = hx.Agent("ada")
        study = hx.improve(path, lab=lab, agents=[agent], experiments=5, folds=1, sandbox=not obstacle())

        def look(name, by):
            *notes, last, _ = study.inspect(f"print({name}.head(30).to_json())", by=by).text.splitlines()
            labels = {int(row): label for row, label in json.loads(last).items()}
            return np.allclose(list(labels.values()), cost[list(labels)]), len(notes)

        assert look("y_test", "dana") == (True, 0)
        assert look("y_test", agent) == (False, 1)
        assert look("y", "dana") == (False, 1)  # it has the holdout
        cell = max(study.cells)
        study.submit(cells={cell: study.cells[cell].replace("Ridge(2)", "Tree(max_depth=5, random_state=0)")}).wait()
        evidence = study.propose().evidence
    assert evidence.holdout_after < evidence.holdout_before
    assert evidence.verdict == "unchecked"
