"""Scores that a file of scikit-learn counts by hand, or computes batch by batch."""

import ast

import pytest

import hexdag_lab as hx
from extensions.judge.tests.plain_files.many_files import AMOUNTS, CLASSES, TEST_ROWS, check_all, write_file
from hexdag_lab.judge.plain_files.running.tracing.instrument import instrument

MODEL = "from sklearn.naive_bayes import GaussianNB\nmodel = GaussianNB().fit(X_train, y_train)\n"
PREDICTED = f"{CLASSES}{MODEL}predicted = model.predict(X_test)\nn = len(y_test)\n"
REGRESSION = (
    f"{AMOUNTS}from sklearn.linear_model import Ridge\npredicted = Ridge().fit(X_train, y_train).predict(X_test)\n"
)
PAIRS = "for p, t in zip(predicted, y_test)"
GENERATOR = f"score = sum(p == t {PAIRS}) / n\n"
WINDOWS = "scores = []\nfor i in range(0, 150, 64):\n    rows, truth = X_test[i : i + 64], y_test[i : i + 64]\n"
ACCURACIES = {
    "a generator": GENERATOR,
    "a filter": f"score = 100 * sum(1 {PAIRS} if p == t) / n",
    "the mean of a list": f"score = np.mean([p == t {PAIRS}])",
    "a column of marks": "marks = predicted == y_test\nscore = marks.mean()",
    "a sum, divided later": "hits = (y_test == predicted).sum()\nscore = hits / n * 100",
    "a counter": f"score = 0\n{PAIRS}:\n    if p == t:\n        score += 1\nscore /= n",
    "skipped misses": f"hits = 0\n{PAIRS}:\n    if p != t:\n        continue\n    hits += 1\nscore = hits / 150",
    "a running share": f"hits = seen = 0\n{PAIRS}:\n    hits += p == t\n    seen += 1\n    score = hits / seen",
    "a written fraction": f"hits = sum(p == t {PAIRS})\nprint(f'{{hits}}/{{n}}')\nscore = hits * n**-1",
    "one prediction at a time": "hits = 0\nfor i in range(n):\n"
    "    hits += model.predict(X_test.iloc[[i]])[0] == y_test.iloc[i]\nscore = hits / n",
    "both sides, divided later": "def count(X, y):\n    return sum(p == t for p, t in zip(model.predict(X), y))\n"
    "test, train = count(X_test, y_test), count(X_train, y_train)\nscore = test / n\nprint(train / len(y_train))",
    "a metric of each batch": f"{WINDOWS}    scores.append(accuracy_score(truth, model.predict(rows)) * len(rows))\n"
    "score = sum(scores) / n",
    "the share of a class beside it": f"{GENERATOR}common = 0\nprint(sum(t == common for t in y_test) / n)",
}
ERRORS = {
    "mean_absolute_error": f"score = sum(abs(p - t) {PAIRS}) / len(y_test)",
    "root_mean_squared_error": f"total = 0\n{PAIRS}:\n    total += (p - t) ** 2\nscore = (total / len(y_test)) ** 0.5",
}
SCRIPTS = {
    "all rows": PREDICTED.replace("fit(X_train, y_train)", "fit(X, y)") + GENERATOR,
    "another divisor": PREDICTED + GENERATOR.replace("/ n", "/ len(y)"),
    "the mean of batches": f"{PREDICTED}{WINDOWS}    scores.append(model.score(rows, truth))\n"
    "print(np.mean(scores))\nscore = np.average(scores, weights=[64, 64, 22])",
    "the first batches": f"{PREDICTED}{WINDOWS}    score = model.score(rows, truth)\n    if i:\n        break",
    "saved answers": "gold = ['yes' if cost > 1 else 'no' for cost in df.cost]\n"
    "answers = [None if a > 1 else 'yes' if b > 0 else 'no' for a, b in zip(df.a, df.b)]\n"
    "score = sum(answer == label for answer, label in zip(answers, gold)) / len(gold)",
}


@pytest.mark.process
@pytest.mark.slow
def test_a_count_is_the_metric_that_it_spells_out(tmp_path):
    scripts = {name: PREDICTED + text for name, text in ACCURACIES.items()}
    scripts |= {name: REGRESSION + text for name, text in ERRORS.items()}
    for name, result in check_all(tmp_path, scripts).items():
        result.assert_is_honest(name if name in ERRORS else "accuracy_score")


@pytest.mark.process
@pytest.mark.slow
def test_only_the_mean_of_all_rows_is_a_score_and_it_hides_no_leak(tmp_path):
    checked = check_all(tmp_path, SCRIPTS)
    assert checked["all rows"].having("failed") == ["held_out"]
    checked["another divisor"].assert_has_no_score("`p == t` may be counted")
    checked["the first batches"].assert_has_no_score("scores one batch")

    of_batches = checked["the mean of batches"]
    of_batches.assert_is_honest("accuracy_score")
    [remark] = (finding for finding in of_batches.findings if finding.check == "metric")
    assert "the mean of its batches" in remark.text

    saved = checked["saved answers"]
    assert (saved.score.value, saved.score.rows, saved.having("failed")) == (pytest.approx(saved.own), 600, [])


@pytest.mark.process
@pytest.mark.slow
def test_an_edit_of_a_file_that_counts_gets_a_verdict(tmp_path):
    text = f"{PREDICTED}{GENERATOR}print(score)\n"
    base = write_file(tmp_path, f"X = X[['a']]\n{text}", "old.py")
    with hx.Lab(pool="inline", store="memory://") as lab:
        report = hx.check(write_file(tmp_path, text), base=base, lab=lab)
        assert (report.evidence.verdict, report.evidence.rows) == ("better", TEST_ROWS)


@pytest.mark.parametrize(
    "code",
    [
        "if name == wanted:\n    print(name)",
        "while left != right:\n    left += 1",
        "hits += kind == 'spam'",
        "same = len(left) == len(right)",
        "half = total / 2",
        "distance = (left - right) ** 2",
    ],
)
def test_code_that_cannot_be_a_count_gets_no_hook_for_one(code):
    rewritten = ast.unparse(instrument(ast.parse(code), "job.py"))
    assert ".terms(" not in rewritten
    assert ".quotient(" not in rewritten
