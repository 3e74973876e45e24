"""What a change takes away from the user's model or asks of the project is said, whoever has made it."""

from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from sklearn.ensemble import HistGradientBoostingRegressor as Boosting
from sklearn.ensemble import VotingRegressor
from sklearn.linear_model import LogisticRegression, Ridge
from sklearn.model_selection import GridSearchCV
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import StandardScaler

import hexdag_lab as hx
from hexdag_lab.judge.built_in_agents.model_arguments import dropped_arguments
from hexdag_lab.judge.plain_files.running.tracing.model_description import (
    InputSample,
    arguments_of,
    describe_changed_inputs,
)

RISING = Boosting(monotonic_cst={"a": 1})


@pytest.mark.parametrize(
    ("before", "after", "dropped"),
    [
        (RISING, Boosting(), [("monotonic_cst={'a': 1}", True)]),
        (RISING, Boosting(monotonic_cst={"a": -1}), [("monotonic_cst={'a': 1}", True)]),
        (RISING, Boosting(monotonic_cst=np.array([1, 0]), max_iter=9), []),
        (RISING, VotingRegressor([("a", RISING), ("b", Ridge())]), [("monotonic_cst={'a': 1}", True)]),
        (VotingRegressor([("a", RISING), ("b", Ridge())]), VotingRegressor([("a", RISING), ("b", Ridge(2))]), []),
        (Ridge(3, random_state=0), Boosting(), [("alpha=3", False)]),
        (Ridge(3, positive=True), make_pipeline(StandardScaler(), Ridge(5, positive=True)), []),
        (
            GridSearchCV(LogisticRegression(class_weight="balanced"), {}),
            LogisticRegression(),
            [("class_weight='balanced'", True)],
        ),
        (Boosting(loss="quantile", quantile=0.9), Boosting(loss="quantile", quantile=0.5), [("quantile=0.9", True)]),
    ],
)
def test_each_argument_that_a_model_loses_is_known(before, after, dropped):
    assert dropped_arguments(arguments_of(before, ()), arguments_of(after, ())) == dropped


ROWS = pd.DataFrame({"a": [1.0, None, 3.0], "b": [4, 5, 6], "c": ["x", "y", "z"]})
NUMBERS = ROWS[["a", "b"]].to_numpy()


@pytest.mark.parametrize(
    ("before", "after", "change"),
    [
        (ROWS, ROWS.astype({"b": "float32"}), ""),
        (ROWS, ROWS.assign(d=1).drop(columns="a"), "needs `d` and does not take `a`"),
        (ROWS, ROWS[["b", "a", "c"]], "takes its columns in another order"),
        (ROWS, ROWS.assign(b=np.log(ROWS.b)), "takes other values in `b`"),
        (ROWS, ROWS.fillna(0), "takes other values in `a`"),
        (NUMBERS, NUMBERS[:, :1], "takes 1 column instead of 2"),
        (NUMBERS, NUMBERS / 2, "takes values that are prepared in another way"),
        (["A b"], ["a b"], "takes values that are prepared in another way"),
    ],
)
def test_each_change_of_its_inputs_is_known(before, after, change):
    old, new = (InputSample.of(rows).describe(with_values=True) for rows in (before, after))
    assert describe_changed_inputs(old, new) == change


SCRIPT = """\
import joblib
import pandas as pd
from sklearn.linear_model import Ridge
from sklearn.model_selection import train_test_split

df = pd.read_csv("flats.csv")
X = df[["width", "depth"]]
X_train, X_test, y_train, y_test = train_test_split(X, df["rent"], random_state=0)
model = Ridge(alpha=30, fit_intercept=False)
model.fit(X_train, y_train, sample_weight=X_train["width"])
print(model.score(X_test, y_test))
joblib.dump(model, "model.joblib")
"""


@pytest.fixture
def lab_options(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    random = np.random.default_rng(0)
    rows = pd.DataFrame(random.uniform(1, 9, (300, 2)), columns=["width", "depth"])
    rows.assign(rent=rows.width * rows.depth + random.normal(0, 6, 300)).to_csv("flats.csv", index=False)
    Path("job.py").write_text(SCRIPT)
    Path("predict.py").write_text("import joblib\nmodel = joblib.load('model.joblib')\n")
    Path("requirements.txt").write_text("pandas\nscikit-learn\n")
    return {"store": "sqlite:///.hexdag/lab.db"}


def submit(study, *replacements):
    cells = dict(study.cells)
    for old, new in replacements:
        cells = {number: text.replace(old, new) for number, text in cells.items()}
    return study.submit(cells=cells, base="baseline", reason="a change").wait()


@pytest.mark.slow
def test_the_review_names_what_a_change_drops_and_needs(lab):
    study = hx.improve("job.py", lab=lab, agents=[], folds=1, repeats=1)
    area = ('df[["width", "depth"]]', 'df[["width", "depth"]].assign(area=df["width"] * df["depth"])')
    library = ("model = ", "import yaml\nmodel = ")
    bare = ("alpha=30, fit_intercept=False", ""), (', sample_weight=X_train["width"]', "")
    clear = submit(study, area, library, *bare)
    assert study.best.id == clear.id

    proposal = study.propose()
    warned = {one.check: one.text for one in proposal.evidence.findings if one.state == "warned"}
    assert warned["saved_model"] == "The model in model.joblib now needs `area`, and is loaded by predict.py"
    assert warned["libraries"] == "The change needs yaml, which is not in requirements.txt"
    assert warned["dropped_arguments"] == "The change drops fit_intercept=False, sample_weight and alpha=30"
    [audit] = (advice for advice in proposal.advice if advice.by == "auditor")
    assert (audit.choice, audit.reason) == ("reject", warned["dropped_arguments"])
    assert all(word in proposal.to_markdown() for word in ("predict.py", "requirements.txt", "drops fit"))


@pytest.mark.slow
def test_the_built_in_agents_keep_the_users_model_and_its_inputs(lab):
    Path("job.py").write_text(SCRIPT.replace("alpha=30, fit_intercept=False", "alpha=3000"))
    study = hx.improve("job.py", lab=lab, goal="be kind", keep_model=True, experiments=2, folds=1, repeats=1)
    study.wait()
    assert [experiment.by for experiment in study.experiments] == ["tuner", "tuner"]
    assert all("= Ridge(" in "".join(experiment.cells.values()) for experiment in study.experiments)
    notes = {one.check: one for one in study.plan.findings if one.effect == "note"}
    assert "keep_model=True" in notes["agents"].fix
    assert "change_inputs=True" in notes["saved_model"].fix
    assert "Ridge" in dict(study.plan.rows())["Keeps"]
    checks = [one.check for one in study.proposal.evidence.findings if one.is_problem]
    assert {"saved_model", "dropped_arguments", "libraries"}.isdisjoint(checks)

    assert hx.improve("job.py", lab=lab).plan.keep_model
    with pytest.raises(hx.Refused, match="again"):
        hx.improve("job.py", lab=lab, change_inputs=True)
