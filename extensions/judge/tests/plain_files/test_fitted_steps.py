"""Whole studies in which words and a large category matter, down to the file that the user runs afterwards."""

import subprocess
import sys

import pytest

import hexdag_lab as hx
from extensions.judge.tests.feature_finder.tables import tickets

pytestmark = pytest.mark.slow

HEAD = """import pandas as pd
from sklearn.linear_model import LinearRegression, Ridge
from sklearn.metrics import mean_absolute_error
from sklearn.model_selection import cross_val_score, train_test_split
from sklearn.preprocessing import StandardScaler

df = pd.read_csv("tickets.csv")
df = df.drop(columns=["note", "store"])
X = pd.get_dummies(df.drop(columns="y"))
"""
SPLIT = 'X_train, X_test, y_train, y_test = train_test_split(X, df["y"], random_state=0)\n'
SCORE = "model = Ridge().fit(X_train, y_train)\nprint(mean_absolute_error(y_test, model.predict(X_test)))\n"
SCALED = "scaler = StandardScaler()\nX_train = scaler.fit_transform(X_train)\nX_test = scaler.transform(X_test)\n"
SCRIPTS = {
    "plain": SPLIT + SCORE,
    "scaled": SPLIT + SCALED + SCORE,
    "another model below": SPLIT + SCORE + "other = LinearRegression().fit(X_train, y_train)\n",
    "cross-validated": 'print(-cross_val_score(Ridge(), X, df["y"], scoring="neg_mean_absolute_error").mean())\n',
}


def studied(lab, folder, script):
    tickets()[["a", "size", "note", "store", "y"]].to_csv(folder / "tickets.csv", index=False)
    path = folder / "job.py"
    path.write_text(HEAD + script)
    study = hx.improve(path, lab=lab, agents=[hx.FeatureFinder()], experiments=1, folds=1)
    return study, study.wait(), path


@pytest.fixture
def lab_options(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return {}


@pytest.mark.parametrize("way", SCRIPTS)
def test_the_pulled_file_has_the_steps_and_prints_the_gain(lab, tmp_path, way):
    study, proposal, path = studied(lab, tmp_path, SCRIPTS[way])
    assert proposal.evidence.verdict == "better", proposal.evidence.why
    assert {column for part in proposal.parts for column in part.columns} >= {"note", "store"}
    proposal.vote("dana", "approve")
    proposal.wait()
    study.run.pull(path)
    printed = subprocess.run([sys.executable, path], capture_output=True, text=True, check=True).stdout
    assert float(printed) < 0.5 * abs(study.plan.value)
    assert not [finding for finding in hx.check(path, lab=lab).findings if finding.state == "failed"]


def test_beside_the_plot_of_weights_the_category_keeps_its_name_and_the_user_is_told_of_the_words(lab, tmp_path):
    study, proposal, _ = studied(lab, tmp_path, SPLIT + SCORE + "pd.Series(model.coef_, index=X.columns)\n")
    code = "".join(study.best.cells.values())
    assert 'X_test[["store"]] = encoder.transform(X_test[["store"]])' in code
    assert "Tfidf" not in code
    assert proposal.evidence.verdict != "unchecked"
    assert any("note would help" in note.text for note in study.notes)


def test_the_user_is_told_that_the_saved_model_has_other_inputs(lab, tmp_path):
    _, proposal, _ = studied(lab, tmp_path, SPLIT + SCALED + SCORE + "import joblib\njoblib.dump(model, 'm.pkl')\n")
    [finding] = (finding for finding in proposal.evidence.findings if finding.check == "saved_model")
    assert finding.fix
    [leak] = (finding for finding in proposal.evidence.findings if finding.check == "new_columns")
    assert max(proposal.parts, key=lambda part: part.gain).columns[0] in leak.fix
