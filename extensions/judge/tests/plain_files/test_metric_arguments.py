"""Metrics that get the wrong arguments, each beside the file in which its advice was followed, and look-alikes."""

import pytest

from extensions.judge.tests.plain_files.scored_files import (
    AMOUNTS,
    CLASS_ROWS,
    CLASSES,
    HEAD,
    WORDS,
    check_script,
    found_by,
    marked_lines,
    problem_lines,
)

pytestmark = [pytest.mark.process, pytest.mark.slow]

CHECK = "metric_arguments"
FIRST = f"{CLASSES}proba = model.predict_proba(X_test)[:, 1]\nroc_auc_score(y_test, proba)\n"
SECOND = "other = GaussianNB().fit(X_train, y_train)\naccuracy_score(y_test, other.predict(X_test))\n"
REPORT = f"{WORDS}guess = model.predict(X_test)\nclassification_report(y_test, guess)\n"
POLARS = "import polars as pl\ndf = pl.read_csv('visits.csv')\nX = df.select('a', 'b', 'c')\n"

#: The code above, the mistake, the same after its advice, and the automatic fix.
MISTAKES = {
    "swapped": (
        AMOUNTS,
        "r2_score(model.predict(X_test), y_test)",
        "r2_score(y_test, model.predict(X_test))",
        "swap_arguments",
    ),
    "swapped, in Polars, on training rows": (
        f"{POLARS}model = Ridge().fit(X, df['cost'])\n",
        "r2_score(model.predict(X), df['cost'])",
        "r2_score(df['cost'], model.predict(X))",
        "swap_arguments",
    ),
    "classes": (
        CLASSES,
        "roc_auc_score(y_test, model.predict(X_test))",
        "roc_auc_score(y_test, model.predict_proba(X_test)[:, 1])",
        "predict_proba",
    ),
    "classes of a model without probabilities": (
        f"{CLASS_ROWS}model = RidgeClassifier().fit(X_train, y_train)\n",
        "roc_auc_score(y_test, model.predict(X_test))",
        "roc_auc_score(y_test, model.decision_function(X_test))",
        None,
    ),
    "classes from a threshold": (
        f"{CLASSES}proba = model.predict_proba(X_test)[:, 1]\n",
        "log_loss(y_test, (proba > 0.4).astype(int))",
        "log_loss(y_test, proba)",
        None,
    ),
    "an earlier model's probabilities": (
        FIRST + SECOND,
        "roc_auc_score(y_test, proba)",
        "roc_auc_score(y_test, other.predict_proba(X_test)[:, 1])",
        None,
    ),
    "a copied line that still names the earlier model": (
        f"{WORDS}accuracy_score(y_test, model.predict(X_test))\nother = GaussianNB().fit(X_train, y_train)\n",
        "accuracy_score(y_test, model.predict(X_test))",
        "accuracy_score(y_test, other.predict(X_test))",
        None,
    ),
    "labels of another split": (
        f"{AMOUNTS}_, _, _, y_other = train_test_split(X, y, random_state=1)\n",
        "r2_score(y_other, model.predict(X_test))",
        "r2_score(y_test, model.predict(X_test))",
        None,
    ),
    "sorted labels": (
        WORDS,
        "accuracy_score(y_test.sort_index(), model.predict(X_test))",
        "accuracy_score(y_test, model.predict(X_test))",
        None,
    ),
}

#: Mistakes whose worth the run does not tell, and the same after the advice.
UNMEASURED = {
    "x against y": (
        f"{AMOUNTS}guess = model.predict(X_test)\nmean_squared_error(X_test.b, y_test)  # here",
        f"{AMOUNTS}mean_squared_error(y_test, model.predict(X_test))",
    ),
    "a swapped report": (
        f"{WORDS}classification_report(model.predict(X_test), y_test)  # here",
        f"{WORDS}classification_report(y_test, model.predict(X_test))",
    ),
    "a copy of an earlier model's report": (
        f"{REPORT}{SECOND}classification_report(y_test, guess)  # here",
        f"{REPORT}{SECOND}classification_report(y_test, other.predict(X_test))",
    ),
    "two splits": (
        "X_train, X_test = train_test_split(X, random_state=0)\n"
        "y_train, y_test = train_test_split(df.cost, random_state=1)\n"
        "r2_score(y_test, Ridge().fit(X_train, y_train).predict(X_test))  # here",
        f"{AMOUNTS}r2_score(y_test, model.predict(X_test))",
    ),
    "a scorer of classes": (
        f"{CLASSES}cross_val_score(model, X, y, scoring=make_scorer(roc_auc_score))  # here",
        f"{CLASSES}cross_val_score(model, X, y, scoring=make_scorer(roc_auc_score, response_method='predict_proba'))",
    ),
}

HONEST = {
    "the only report is of the earlier model": f"""{WORDS}guess = model.predict(X_test)
accuracy_score(y_test, guess)
{SECOND}classification_report(y_test, guess)
""",
    "swaps that change nothing, and baselines": f"""{AMOUNTS}guess = model.predict(X_test)
mean_absolute_error(guess, y_test)
def worst(predicted, true):
    return float(np.max(true - predicted))
worst(guess, y_test)
r2_score(y_test, guess)
r2_score(y_test, X_test.b)
r2_score(y_test.sample(frac=1, random_state=0), guess)
r2_score(guess, Ridge(99).fit(X_train, y_train).predict(X_test))""",
    "a tree that is sure, a constant and a rule": f"""{CLASS_ROWS}tree = Tree(random_state=0).fit(X_train, y_train)
roc_auc_score(y_test, tree.predict_proba(X_test)[:, 1])
roc_auc_score(y_test, tree.predict(X_test))
roc_auc_score(y_test, np.zeros(len(y_test)))
roc_auc_score(y_test, X_test.b > 0)""",
    "a table of both models at the end": f"""{FIRST}{SECOND}roc_auc_score(y_test, proba)
roc_auc_score(y_test, other.predict_proba(X_test)[:, 1])""",
    "a last fit on all rows": f"{FIRST}final = GaussianNB().fit(X, y)\nroc_auc_score(y_test, proba)",
    "two models that agree": f"""{CLASSES}accuracy_score(y_test, model.predict(X_test))
other = LogisticRegression(max_iter=999).fit(X_train, y_train)
accuracy_score(y_test, other.predict(X_test))""",
}


@pytest.mark.parametrize(("above", "mistake", "fixed", "kind"), MISTAKES.values(), ids=MISTAKES)
def test_a_mistake_is_named_with_the_score_that_its_advice_gives(tmp_path, monkeypatch, above, mistake, fixed, kind):
    text = f"{above}{mistake}  # here"
    result = check_script(tmp_path, text)

    [finding] = found_by(result, CHECK)
    assert (finding.state, [finding.line]) == ("failed", marked_lines(text))
    assert [hint.kind for hint in result.hints if hint.finding == finding] == ([kind] if kind else [])
    assert problem_lines(check_script(tmp_path, above + fixed), CHECK) == []
    monkeypatch.chdir(tmp_path)
    names = {}
    exec(f"{HEAD}{above}score = {fixed}", names)
    assert finding.honest_value == pytest.approx(names["score"])


@pytest.mark.parametrize(("text", "fixed"), UNMEASURED.values(), ids=UNMEASURED)
def test_a_mistake_is_named_until_its_advice_is_followed(tmp_path, text, fixed):
    assert problem_lines(check_script(tmp_path, text), CHECK) == marked_lines(text)
    assert problem_lines(check_script(tmp_path, fixed), CHECK) == []


@pytest.mark.parametrize("text", HONEST.values(), ids=HONEST)
def test_a_look_alike_passes(tmp_path, text):
    assert problem_lines(check_script(tmp_path, text), CHECK) == []


@pytest.mark.parametrize(
    ("name", "weakens"),
    [("classes", False), ("an earlier model's probabilities", False), ("labels of another split", True)],
)
def test_only_a_main_score_that_measures_nothing_rules_out_a_verdict(tmp_path, name, weakens):
    above, mistake, *_ = MISTAKES[name]
    [finding] = found_by(check_script(tmp_path, above + mistake), CHECK)
    assert finding.weakens_evidence == weakens
