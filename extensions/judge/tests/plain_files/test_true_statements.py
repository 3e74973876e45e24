"""Small files on which a check could say more than their run proves, against what it does say."""

import numpy as np
import pandas as pd
import pytest
from sklearn.model_selection import train_test_split

from extensions.judge.tests.plain_files.scored_files import AMOUNTS, CLASS_ROWS, CLASSES, SPLIT, check_script, found_by
from extensions.judge.tests.plain_files.visits import visits
from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.runs.sandbox import Sandbox
from hexdag_lab.judge.plain_files.judging.first_stage import run_file
from hexdag_lab.judge.plain_files.reporting.report_text import ReportText
from hexdag_lab.judge.plain_files.source.reading import file_request

pytestmark = [pytest.mark.process, pytest.mark.slow]

FIT = "model = LogisticRegression().fit(X_train, y_train)\n"
ACCURACY = "accuracy_score(y_test, model.predict(X_test))\n"
ERROR = "mean_absolute_error(y_test, model.predict(X_test))\n"
KEEP = "X_test, y_test = X_test[keep], y_test[keep]\n"
HIGH = "df['high'] = (df.cost > 1.5).astype(int)\n"
BY_HIGH = f"X, y = df[['a', 'b', 'c']], df.high\n{SPLIT}{FIT}{ACCURACY}"
FRAMES = f"{HIGH}train, test = train_test_split(df, random_state=0)\n"
OF_FRAMES = f"X_train, y_train, X_test, y_test = train[['b', 'c']], train.high, test[['b', 'c']], test.high\n{FIT}"
HARD = "keep = ~((y_test == 1) & (X_test.b < 0.3))\n"


def states_of(result, check):
    assert not [finding.text for finding in result.findings if "has crashed" in finding.text]
    return [finding.state for finding in found_by(result, check)]


def text_of(result):
    return ReportText("job.py", result.score, result.findings, (), (), 0)


FILTERS = {
    "a class and a feature": (CLASSES + HARD + KEEP + ACCURACY, "warned"),
    "arrays in a function": (
        "def main():\n"
        "    A, B, a, b = train_test_split(X.to_numpy(), (df.cost > 1.5).to_numpy() * 1, random_state=0)\n"
        "    rows = np.where((b == 0) | (B[:, 1] > 0.3))[0]\n"
        "    print(LogisticRegression().fit(A, a).score(B[rows], b[rows]))\nmain()",
        "warned",
    ),
    "the predictions too": (
        f"{CLASSES}{HARD}p = model.predict_proba(X_test)[:, 1]\nprint(roc_auc_score(y_test[keep], p[keep]))",
        "warned",
    ),
    "wrong predictions": (f"{CLASSES}keep = model.predict(X_test) == y_test\n{KEEP}{ACCURACY}", "warned"),
    "large errors": (f"{AMOUNTS}miss = abs(model.predict(X_test) - y_test)\nkeep = miss < 1\n{KEEP}{ERROR}", "warned"),
    "a function that gives the mask": (
        f"{CLASSES}def easy(A, b):\n    return (b == 0) | (A.b > 0)\nkeep = easy(X_test, y_test)\n{KEEP}{ACCURACY}",
        "warned",
    ),
    "a query": (f"{FRAMES}test = test.query('high == 0 or b > 0.3')\n{OF_FRAMES}{ACCURACY}", "warned"),
    "a drop, and a further filter": (
        f"{FRAMES}hard = test[(test.high == 1) & (test.b < 0.3)]\ntest = test.drop(hard.index)\n"
        f"test = test[test.a < 1]\n{OF_FRAMES}{ACCURACY}",
        "warned",
    ),
    "above the split": (f"{HIGH}df = df[(df.high == 0) | (df.b + df.c > 0)]\n{BY_HIGH}", "warned"),
    "no filter that is seen": (
        f"{CLASSES}X_test = X_test.sample(90, random_state=0)\ny_test = y_test.reindex(X_test.index)\n{ACCURACY}",
        "not_run",
    ),
    "a feature": (f"{CLASSES}keep = X_test.b + X_test.c > -1\n{KEEP}{ACCURACY}", "passed"),
    "sure predictions": (
        f"{CLASSES}keep = model.predict_proba(X_test).max(axis=1) > 0.7\n{KEEP}{ACCURACY}",
        "passed",
    ),
    "the training rows": (
        f"{CLASS_ROWS}keep = (y_train == 0) | (X_train.b > 0)\nX_train, y_train = X_train[keep], y_train[keep]\n"
        f"{FIT}{ACCURACY}",
        "passed",
    ),
    "a slice beside the whole score": (
        f"{CLASSES}{ACCURACY}{HARD}accuracy_score(y_test[keep], model.predict(X_test[keep]))",
        "passed",
    ),
    "a whole class and a feature": (
        f"df['high'] = df.band\ndf = df[(df.high != 'low') & (df.a.abs() < 1.5)]\n{BY_HIGH}",
        "passed",
    ),
    "valid amounts and a feature": (
        f"df['cost'] += 9\ndf = df[(df.cost > 0) & df.cost.notna() & (df.patient % 7 > 0.5)]\n"
        f"X = df[['b']]\n{AMOUNTS}{ERROR}",
        "passed",
    ),
}


@pytest.mark.parametrize(("text", "state"), FILTERS.values(), ids=FILTERS)
def test_a_filter_of_the_test_rows_passes_only_if_it_does_not_go_by_their_label(tmp_path, text, state):
    assert states_of(check_script(tmp_path, text), "filtered_by_label") == [state]


def with_three_copies():
    table = visits()
    train, test = train_test_split(np.arange(600), random_state=0)
    rows = np.arange(600)
    rows[test[:3]] = train[:3]
    return table.iloc[rows].copy()


RIDGE = f"{SPLIT}model = Ridge().fit(X_train, y_train)\n{ERROR}"
COPIES = {
    "in the file": (f"y = df.cost\n{RIDGE}", "warned"),
    "in the file, with an id as the index": (
        f"df = df.set_index('day')\nX, y = df[['a', 'b']], df.cost\n{RIDGE}",
        "warned",
    ),
    "made by the code": (
        f"df = pd.concat([df, df[:200]], ignore_index=True)\nX, y = df[['a', 'b']], df.cost\n{RIDGE}",
        "failed",
    ),
}


@pytest.mark.parametrize(("text", "state"), COPIES.values(), ids=COPIES)
def test_copies_are_blamed_on_the_code_only_if_the_file_does_not_have_them(tmp_path, text, state):
    [finding] = found_by(check_script(tmp_path, text, with_three_copies()), "overlap")
    assert (finding.state, "your code" in finding.text) == (state, state == "failed")


def test_copies_that_are_very_few_in_a_large_file_are_not_blamed_on_the_code_either(tmp_path):
    table = pd.DataFrame(np.random.default_rng(0).normal(size=(2_000, 4)), columns=["a", "b", "c", "cost"])
    train, test = train_test_split(np.arange(2_000), random_state=0)
    table.iloc[test[:3]] = table.iloc[train[:3]].to_numpy()
    assert states_of(check_script(tmp_path, AMOUNTS + ERROR, table), "overlap") == ["warned"]


@pytest.mark.parametrize(
    ("text", "is_near"),
    [
        (f"df.loc[train_test_split(df.index, random_state=0)[1][0], 'cost'] += 4000\n{AMOUNTS}{ERROR}", False),
        (f"y = df.b > 0\n{SPLIT}{FIT}{ACCURACY}".replace(FIT, f"{FIT}y_test.iloc[0] = not y_test.iloc[0]\n"), True),
    ],
    ids=["one large error", "one wrong row"],
)
def test_a_score_is_near_to_perfect_only_if_it_is_far_from_a_guess(tmp_path, text, is_near):
    [finding] = found_by(check_script(tmp_path, text), "enough_rows")
    assert "can hardly show" in finding.text
    assert ("near to perfect" in finding.text) == is_near


@pytest.mark.parametrize("metric", ["average_precision_score", "brier_score_loss"])
def test_it_does_not_matter_whether_the_positive_class_is_the_first(tmp_path, metric):
    def check(positive, other, column):
        rows = f"y = np.where(df.cost > 1.5, '{positive}', '{other}')\n{SPLIT}{FIT}"
        score = f"{metric}(y_test, model.predict_proba(X_test)[:, {column}], pos_label='{positive}')"
        result = check_script(tmp_path, rows + score)
        texts = [found_by(result, name)[0].text for name in ("enough_rows", "beats_guessing", "metric_arguments")]
        return texts, np.round(result.score.interval, 3).tolist()

    assert check("bad", "good", 0) == check("sick", "healthy", 1)


SAVED = f"""import pickle
def save(obj):
    pickle.dumps(obj)
class Trainer:
    def train(self, X, y):
        {SPLIT}        best = Ridge().fit(X_train, y_train)
        save(obj=best)
        return mean_absolute_error(y_test, best.predict(X_test))
obj = Trainer()
obj.train(X, df.cost)
"""
BY_POSITION = f"""df = pd.read_csv('visits.csv', header=None, skiprows=1)
train, test = train_test_split(df, random_state=0)
X_train, y_train, X_test, y_test = train[[0, 1]], train[5], test[[0, 1]], test[5]
model = Ridge().fit(X_train, y_train)
{ERROR}"""


@pytest.mark.parametrize(("text", "names"), [(SAVED, ("best", "cost")), (BY_POSITION, ("model", ""))])
def test_the_model_and_the_label_have_no_names_of_other_things(tmp_path, text, names):
    score = check_script(tmp_path, text).score
    assert (score.model, score.label) == names


OTHER = "other = GaussianNB().fit(X_train, y_train)\n"
PREDICTED = f"{CLASSES}predicted = model.predict(X_test)\naccuracy_score(y_test, predicted)\n"
SCALER = "from sklearn.preprocessing import StandardScaler\n"
REFIT = "A, B = StandardScaler().fit_transform(X_train), StandardScaler().fit_transform(X_test)\n"
ON_TRAINING_ROWS = "model.score(X_train, y_train)\n"
HEADLINES = {
    "stale predictions": (f"{PREDICTED}{OTHER}accuracy_score(y_test, predicted)", "Another score has a mistake"),
    "a refit for another model": (
        f"{SCALER}{CLASS_ROWS}{REFIT}Tree(max_depth=1, random_state=0).fit(A, y_train).score(B, y_test)\n"
        f"{FIT}{ACCURACY}",
        "Another score has a mistake",
    ),
    "a refit for this model": (
        f"{SCALER}{CLASS_ROWS}{REFIT}GaussianNB().fit(A, y_train).score(B, y_test)",
        "Your score is not true",
    ),
    "swapped arguments": (f"{AMOUNTS}r2_score(model.predict(X_test), y_test)", "Your score is not true"),
    "only training rows": (CLASSES + "model.predict(X_test)\n" + ON_TRAINING_ROWS, "Your score is not true"),
    "test rows that are counted by hand": (
        f"{CLASSES}{ON_TRAINING_ROWS}hits = sum(p == t for p, t in zip(model.predict(X_test), y_test))",
        "Your score needs a second look",
    ),
    "training rows of a model that validates itself": (
        f"from sklearn.ensemble import BaggingClassifier\n{CLASS_ROWS}"
        f"model = BaggingClassifier(GaussianNB(), 20, oob_score=True, random_state=0).fit(X_train, y_train)\n"
        f"{ON_TRAINING_ROWS}",
        "Your score needs a second look",
    ),
    "no model": ("accuracy_score(df.cost > 1.5, df.b + df.c > 0.5)", "Your score could not be confirmed"),
}


@pytest.mark.parametrize(("text", "answer"), HEADLINES.values(), ids=HEADLINES)
def test_the_headline_says_of_the_main_score_only_what_is_proven(tmp_path, text, answer):
    assert text_of(check_script(tmp_path, text)).headline.startswith(answer)


def test_a_model_that_is_fitted_on_all_rows_is_not_told_that_it_has_no_test_rows(tmp_path):
    result = check_script(tmp_path, f"{CLASS_ROWS}model = GaussianNB().fit(X, y)\n{ACCURACY}")
    [line] = text_of(result).not_checked("python")
    assert "has seen rows that it is scored on" in line


def test_a_guess_is_not_compared_with_a_weighted_score(tmp_path):
    text = f"{CLASSES}classification_report(y_test, model.predict(X_test), sample_weight=1 + 9 * y_test)"
    assert states_of(check_script(tmp_path, text), "beats_guessing") == ["not_run"]


def test_without_a_score_no_check_has_passed(tmp_path):
    result = check_script(tmp_path, CLASSES)
    assert {finding.state for finding in result.findings} == {"not_run"}
    assert "passed" not in text_of(result).counts


def test_a_file_that_uses_our_own_score_is_not_told_that_it_has_none(tmp_path):
    text = f"import hexdag_lab as hx\n{CLASSES}hx.score(accuracy_score, y_test, model.predict(X_test))"
    assert not [finding for finding in check_script(tmp_path, text).findings if "computes no" in finding.text]
    with pytest.raises(Refused, match=r"scores with `hx\.score.*also call the metric itself"):
        run_file(file_request(tmp_path / "job.py", None, None), Sandbox())
