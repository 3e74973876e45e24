"""A score is in the units in which its file reports it."""

import pytest

import hexdag_lab as hx
from hexdag_lab.judge.plain_files.rows.units import Units, units_of

CALL = "mse(y, p)"
ROOT, PERCENT, PLAIN = Units(is_root=True), Units(is_percent=True), Units()


@pytest.mark.parametrize(
    ("source", "units"),
    [
        ("print(np.sqrt(mse(y, p)))", ROOT),
        ("%matplotlib inline\nrmse = mse(y, p) ** 0.5", ROOT),
        ("rmse = math.pow(float(mse(y, p)), 1/2)", ROOT),
        ("error = mse(y, p)\nprint(error, f'{sqrt(error):.2f}')", ROOT),
        ("error = mse(y, p)\nerror = error ** .5", ROOT),
        ("def root(y, p):\n    error = mse(y, p)\n    return np.sqrt(error)", ROOT),
        ("print(100 * mse(y, p))", PERCENT),
        ("share = mse(y, p)\nprint(f'{share * 100:.1f} %')", PERCENT),
        ("share = mse(y, p)\nprint(share, share * 100)", PLAIN),
        ("error = mse(y, p)", PLAIN),
        ("print(mse(y, p) ** 2, 0.5 ** mse(y, q))", PLAIN),
        ("error = mse(y, p)\nerror = other()\nprint(np.sqrt(error))", PLAIN),
        ("def f(y, p):\n    error = mse(y, p)\n    return error\nprint(np.sqrt(error))", PLAIN),
    ],
)
def test_a_root_or_a_percentage_is_found_where_the_file_takes_it(source, units):
    line, text = next((number, text) for number, text in enumerate(source.split("\n"), 1) if CALL in text)
    assert units_of("mean_squared_error", source, (line, text.index(CALL) + len(CALL))) == units


SCRIPT = """import numpy as np
from sklearn.datasets import make_friedman1
from sklearn.linear_model import LinearRegression
from sklearn.metrics import mean_squared_error
from sklearn.model_selection import train_test_split
from sklearn.svm import SVR
X_train, X_test, y_train, y_test = train_test_split(*make_friedman1(400, random_state=0), random_state=0)
model = LinearRegression().fit(X_train, y_train)
rmse = np.sqrt(mean_squared_error(y_test, model.predict(X_test)))
"""


@pytest.mark.slow
def test_plan_and_verdict_have_the_root_that_the_file_computes(tmp_path):
    def computed():
        names = {}
        exec(script.read_text(), names)
        return pytest.approx(names["rmse"])

    script = tmp_path / "train.py"
    script.write_text(SCRIPT)
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        study = hx.improve(script, lab=lab, agents=[], folds=1, score="mean_squared_error")
        assert (study.plan.metric, study.plan.value) == ("root_mean_squared_error", computed())
        study.submit(cells={8: study.cells[8].replace("LinearRegression()", "SVR(C=100)")}).wait()
        proposal = study.propose()
        assert proposal.evidence.holdout_before == computed()
        proposal.vote("dana", "approve")
        proposal.wait(60)
        study.run.pull(script)
        assert proposal.evidence.holdout_after == computed()
        assert proposal.title == "Replace LinearRegression with SVR in train.py"


def test_an_error_that_is_not_squared_is_named_as_a_root():
    assert Units().label("mean_squared_error", {"squared": False}) == "root_mean_squared_error"
