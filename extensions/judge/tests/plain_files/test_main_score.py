"""The main score with its interval, what guessing gets, and how large a gain its rows can show."""

import numpy as np
import pytest

from extensions.judge.tests.plain_files.scored_files import AMOUNTS, CLASSES, SPLIT, WORDS, check_script, found_by
from extensions.judge.tests.plain_files.visits import visits

pytestmark = [pytest.mark.process, pytest.mark.slow]

ERROR = "mean_absolute_error(y_test, model.predict(X_test))"
SCORE = "model.score(X_test, y_test)"
NOISE = "X = pd.DataFrame(np.random.default_rng(5).normal(size=(600, 2)))\n"
RARE = f"y = df.b + 2 * df.c > 3.6\nX = df[['a', 'b']]\n{SPLIT}model = LogisticRegression().fit(X_train, y_train)\n"

#: Each with the states of `beats_guessing` and of `enough_rows`.
FILES = {
    "amounts": (AMOUNTS + ERROR, "passed", "passed"),
    "words": (WORDS + "log_loss(y_test, model.predict_proba(X_test))", "passed", "passed"),
    "several columns": (AMOUNTS.replace("df.cost", "df[['cost', 'b']]") + ERROR, "passed", "passed"),
    "her own metric": (
        f"{AMOUNTS}def miss(y, p):\n    return np.mean(abs(y - p) ** 1.5)\nmiss(y_test, model.predict(X_test))",
        "passed",
        "passed",
    ),
    "amounts from noise": (NOISE + AMOUNTS + ERROR, "warned", "passed"),
    "words from noise, by folds": (f"{NOISE}cross_val_score(GaussianNB(), X, df.band).mean()", "warned", "passed"),
    "the accuracy of a rare class": (RARE + SCORE, "warned", "passed"),
    "the AUC of a rare class": (f"{RARE}roc_auc_score(y_test, model.decision_function(X_test))", "passed", "passed"),
    "few rows": (f"df, X = df[:200], X[:200]\n{CLASSES}{SCORE}", "passed", "warned"),
    "the same rows by folds": ("cross_val_score(GaussianNB(), X[:200], df.band[:200]).mean()", "passed", "passed"),
    "a formula with the predictions first": (f"{CLASSES}(model.predict(X_test) == y_test).mean()", "passed", "passed"),
    "a formula without a model": ("((df.c > 0) == (df.cost.to_numpy() > 1.5)).mean()", "not_run", "passed"),
    "swapped arguments": (f"{AMOUNTS}r2_score(model.predict(X_test), y_test)", "not_run", "passed"),
    "no score": (AMOUNTS, "not_run", "not_run"),
}


@pytest.mark.parametrize(("text", "guessing", "rows"), FILES.values(), ids=FILES)
def test_a_score_is_compared_with_guessing_and_its_rows_are_counted(tmp_path, text, guessing, rows):
    result = check_script(tmp_path, text)
    findings = [*found_by(result, "beats_guessing"), *found_by(result, "enough_rows")]
    assert [finding.state for finding in findings] == [guessing, rows]
    assert not any(finding.weakens_evidence for finding in findings)
    if result.score is not None:
        low, high = result.score.interval
        assert low < result.score.value < high
        assert 0 < result.score.visible_gain < high - low
        assert not result.score.is_perfect


def test_a_perfect_score_is_a_warning_and_still_has_an_interval(tmp_path):
    result = check_script(
        tmp_path, f"y = df.a > 0\nX = X.assign(a=df.a + 9 * y)\n{SPLIT}Tree().fit(X_train, y_train){SCORE[5:]}"
    )
    assert [finding.state for finding in found_by(result, "enough_rows")] == ["warned"]
    assert result.score.is_perfect
    assert result.score.interval == pytest.approx((0.975, 1), abs=0.001)


def test_a_file_that_fits_no_study_has_a_named_held_out_score(tmp_path):
    text = """train = df.sample(450, random_state=0)
test = df.drop(train.index)
final = Ridge().fit(train[['b', 'c']], train.cost)
mean_absolute_error(test.cost, final.predict(test[['b', 'c']]))
r2_score(train.cost, final.predict(train[['b', 'c']]))"""
    score = check_script(tmp_path, text).score
    assert (score.metric, score.best, score.model, score.label, score.rows) == (
        "mean_absolute_error", "min", "final", "cost", 150,
    )  # fmt: skip


def test_the_interval_is_wider_if_the_rows_of_a_patient_err_together(tmp_path):
    table = visits()
    table["patient"] = table.index // 10
    table["cost"] += 9 * np.random.default_rng(1).normal(size=60)[table.patient]
    by_patient = """train, test = next(GroupShuffleSplit(test_size=0.25, random_state=0).split(X, groups=df.patient))
X_train, X_test, y_train, y_test = X.iloc[train], X.iloc[test], df.cost.iloc[train], df.cost.iloc[test]
model = Ridge().fit(X_train, y_train)
"""
    grouped, plain = (
        np.ptp(check_script(tmp_path, text + ERROR, table).score.interval) for text in (by_patient, AMOUNTS)
    )
    assert grouped > 2 * plain


def test_the_interval_of_many_rows_comes_from_a_sample_and_is_that_of_all(tmp_path):
    text = f"""X = np.random.default_rng(0).normal(size=(400_000, 1))
y = X[:, 0] + np.random.default_rng(1).normal(size=400_000)
{SPLIT}model = Ridge().fit(X_train, y_train)\n{ERROR}"""
    result = check_script(tmp_path, text)
    spread = np.sqrt(1 - 2 / np.pi)  # of the absolute value of a standard normal
    assert np.ptp(result.score.interval) == pytest.approx(2 * 1.96 * spread / np.sqrt(100_000), rel=0.25)
    assert not found_by(result, "enough_rows")[0].is_routine


def test_the_main_score_is_of_all_test_rows_and_not_of_the_last_slice(tmp_path):
    text = """df['ward'] = np.where(df.a > 0, 'east', 'west')
train, test = train_test_split(df, random_state=0)
model = Ridge().fit(train[['b', 'c']], train.cost)
mean_absolute_error(test.cost, model.predict(test[['b', 'c']]))
for ward in ['east', 'west']:
    part = test[test.ward == ward]
    mean_absolute_error(part.cost, model.predict(part[['b', 'c']]))"""
    assert check_script(tmp_path, text).score.rows == 150
