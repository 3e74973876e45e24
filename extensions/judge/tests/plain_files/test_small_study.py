"""The smallest whole study of a file."""

import runpy

import pytest

import hexdag_lab as hx
from extensions.judge.tests.plain_files.samples import write_rows
from hexdag_lab.worker.sandbox.confine import obstacle

SCRIPT = """import pandas as pd
from sklearn.model_selection import train_test_split
from sklearn.tree import DecisionTreeClassifier

df = pd.read_csv("rows.csv")
X_train, X_test, y_train, y_test = train_test_split(df[["a", "b"]], df["label"], test_size=0.4, random_state=0)
model = DecisionTreeClassifier(max_depth=1, random_state=0).fit(X_train, y_train)
accuracy = model.score(X_test, y_test)
"""


@pytest.mark.slow
@pytest.mark.process
def test_a_pulled_script_has_the_score_of_its_verdict(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write_rows(tmp_path)
    path = tmp_path / "train.py"
    path.write_text(SCRIPT)
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        study = hx.improve(path, lab=lab, agents=[], folds=1, sandbox=not obstacle())
        assert (study.plan.metric, study.plan.train_rows, study.plan.test_rows) == ("accuracy_score", 240, 160)
        cell = max(study.cells)
        study.submit(cells={cell: study.cells[cell].replace("max_depth=1", "max_depth=4")}).wait()
        proposal = study.propose()
        evidence = proposal.evidence
        proposal.vote("dana", "approve")
        proposal.wait()
        assert path.read_text() == SCRIPT
        study.run.pull(path)
    assert path.read_text() == SCRIPT.replace("max_depth=1", "max_depth=4")
    assert evidence.verdict == "better"
    assert evidence.holdout_after == pytest.approx(runpy.run_path(str(path))["accuracy"])
