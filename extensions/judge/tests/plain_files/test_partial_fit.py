"""The batches of `partial_fit` are training rows."""

import pytest

from extensions.judge.tests.plain_files.scored_files import (
    CLASS_ROWS,
    check_script,
    found_by,
    marked_lines,
    problem_lines,
)

pytestmark = [pytest.mark.process, pytest.mark.slow]

BATCHES = """model = GaussianNB()
for epoch in range(2):
    for start in range(0, len(X_train), 100):
        model.partial_fit(X_train[start : start + 100], y_train[start : start + 100], [0, 1])"""
SCORE = "\nprint(accuracy_score(y_test, model.predict(X_test)))\n"
UPDATE = "model.partial_fit(X_test, y_test)"
FILES = {
    "batches of all rows": BATCHES.replace("_train", "") + "  # here" + SCORE,
    "an update with the test rows": f"model = GaussianNB().fit(X_train, y_train)\n{UPDATE}  # here{SCORE}",
    "an early batch of test rows": BATCHES.replace("\n", f"\n{UPDATE[:-1]}, [0, 1])\n", 1) + "  # here" + SCORE,
    "honest: batches of the training rows": BATCHES + SCORE,
    "honest: sparse batches": f"""from scipy.sparse import csr_matrix
from sklearn.naive_bayes import BernoulliNB as GaussianNB
X_train, X_test = csr_matrix(X_train), csr_matrix(X_test)
{BATCHES.replace("len(X_train)", "len(y_train)")}{SCORE}""",
    "honest: an update after the score": BATCHES + SCORE + UPDATE,
    "honest: a fit that begins anew": f"{BATCHES}\n{UPDATE}\nmodel.fit(X_train, y_train){SCORE}",
    "honest: each batch is scored, and then learned": """model = GaussianNB().fit(X_train, y_train)
for start in range(0, 150, 50):
    rows, labels = X_test[start : start + 50], y_test[start : start + 50]
    print(accuracy_score(labels, model.predict(rows)))
    model.partial_fit(rows, labels)""",
}


@pytest.mark.parametrize("text", FILES.values(), ids=FILES)
def test_a_model_fails_only_if_a_batch_had_the_rows_that_it_is_scored_on(tmp_path, text):
    result = check_script(tmp_path, CLASS_ROWS + text)
    assert problem_lines(result, "held_out") == marked_lines(CLASS_ROWS + text)
    assert {finding.check for finding in result.findings if finding.state == "failed"} <= {"held_out"}


def test_too_many_batches_to_keep_are_not_checked(tmp_path):
    stream = """model = GaussianNB()
for row in np.random.default_rng(0).normal(size=(2100, 1, 3)):
    model.partial_fit(row, [int(row.sum() > 0)], [0, 1])
X_test = X_test.to_numpy()"""
    result = check_script(tmp_path, CLASS_ROWS + stream + SCORE)
    assert [finding.state for finding in found_by(result, "held_out")] == ["not_run"]
