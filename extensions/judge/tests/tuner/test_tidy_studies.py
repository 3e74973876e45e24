"""The file that the user approves is tidied, and is the one that ran whole and gave the test score."""

import asyncio
import runpy
from pathlib import Path

import joblib
import nbformat
import numpy as np
import pandas as pd
import pytest

import hexdag_lab as hx
from hexdag_lab.agents.assistants.tools.toolbox import Toolbox
from hexdag_lab.agents.assistants.tools.tools import call
from hexdag_lab.judge.built_in_agents.tuner.agent import Tuning
from hexdag_lab.judge.file_changes.pulling.pull import write_version
from hexdag_lab.lab.source_check import has_same_code
from tests.runtime.kit import until

pytestmark = pytest.mark.slow

IMPORTS = """\
import joblib
import pandas as pd
from sklearn.linear_model import LinearRegression
from sklearn.metrics import r2_score
from sklearn.model_selection import train_test_split
from sklearn.tree import DecisionTreeRegressor"""
SPLIT = """\
df = pd.read_csv("rows.csv")
X_train, X_test, y_train, y_test = train_test_split(df[["a", "b"]], df["y"], random_state=0)"""
SCRIPT = f"""\
{IMPORTS}

{SPLIT}


def train_decision_tree():
    return DecisionTreeRegressor(max_depth=1).fit(X_train, y_train)


# Fit the decision tree
dtree = train_decision_tree()
score = r2_score(y_test, dtree.predict(X_test))

print("Decision tree:", score)
joblib.dump(dtree, "model.joblib")
"""
COMPARED = """\
models = {
    "Decision Tree": DecisionTreeRegressor(max_depth=1),
    "Linear": LinearRegression(),
}
scores = {}
for number, (name, model) in enumerate(models.items()):
    scores[name] = r2_score(y_test, model.fit(X_train, y_train).predict(X_test))"""


class OneIdea(Tuning):
    """A tuner that leaves the other experiments to its teammate."""

    def __call__(self, study):
        return None if study.experiments else super().__call__(study)


@pytest.fixture
def lab_options(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    rows = pd.DataFrame(np.random.default_rng(0).normal(size=(400, 2)), columns=["a", "b"])
    rows.assign(y=rows.a**2 + rows.b.abs()).to_csv("rows.csv", index=False)
    return {}


def approve(lab, file, **options):
    study = hx.improve(file, lab=lab, agents=[hx.Tuner()], experiments=1, folds=1, **options)
    proposal = study.wait()
    assert proposal.evidence.verdict == "better", proposal.evidence.why
    assert [one.state for one in proposal.evidence.findings if one.check == "whole_file"] == ["passed"]
    proposal.vote("dana", "approve")
    proposal.wait()
    return study, proposal


def test_a_script_is_pulled_with_true_names_beside_the_users_edit_and_can_be_taken_back(lab):
    path = Path("job.py")
    path.write_text(SCRIPT)
    study, proposal = approve(lab, "job.py")
    path.write_text(f"# My job\n{SCRIPT}")
    study.run.pull("job.py")
    text = path.read_text()
    assert "tree" not in text.lower()
    assert text.index("import HistGradientBoostingRegressor") < text.index("read_csv")
    assert '+joblib.dump(hgb, "model.joblib")' in proposal.to_markdown()
    assert runpy.run_path("job.py")["score"] == pytest.approx(proposal.evidence.holdout_after)
    state = study.run.feed.state
    assert has_same_code(state, study.plan, path)
    write_version(state, 1, path, only_modules=False)
    assert path.read_text() == f"# My job\n{SCRIPT}"


def test_the_further_entry_of_the_comparison_gives_the_test_score(lab):
    v4 = nbformat.v4
    cells = [*map(v4.new_code_cell, (IMPORTS, SPLIT, COMPARED)), v4.new_markdown_cell("The decision tree wins.")]
    nbformat.write(v4.new_notebook(cells=cells), "a.ipynb")
    study, proposal = approve(lab, "a.ipynb", score="3:r2_score:Decision_Tree")
    assert [one.cell for one in proposal.evidence.findings if one.check == "stale_text"] == [4]
    assert "The decision tree wins." in proposal.to_markdown()
    study.run.pull("a.ipynb")
    names = {}
    exec("\n".join(cell.source for cell in nbformat.read("a.ipynb", 4).cells[:3]), names)
    assert list(names["scores"]) == ["Decision Tree", "Linear", "Gradient Boosting"]
    assert names["scores"]["Decision Tree"] == pytest.approx(proposal.evidence.holdout_before)
    assert names["scores"]["Gradient Boosting"] == pytest.approx(proposal.evidence.holdout_after)


APART = """\
model = DecisionTreeRegressor(max_depth=1).fit(X_train, y_train)
predicted = model.predict(X_test)
scores["Decision Tree"] = r2_score(y_test, predicted)
print("Decision Tree", r2_score(y_test, predicted))
"""
RIVAL = APART.replace("DecisionTreeRegressor(max_depth=1)", "LinearRegression()").replace("Decision Tree", "Linear")
SAVE = 'joblib.dump(model, "model.joblib")\n'


@pytest.mark.parametrize("is_last", [True, False], ids=["the last, which she saves", "the first"])
def test_the_repeated_block_gives_the_test_score_and_the_original_stays(lab, is_last):
    blocks = [RIVAL, APART + SAVE] if is_last else [APART, RIVAL]
    script = "\n".join([IMPORTS, SPLIT, "scores = {}", *blocks])
    path = Path("job.py")
    path.write_text(script)
    line = script.splitlines().index(APART.splitlines()[2]) + 1
    study, proposal = approve(lab, "job.py", score=f"{line}:r2_score")
    assert "dropped_arguments" not in [one.check for one in proposal.evidence.findings]
    study.run.pull("job.py")
    assert APART in path.read_text()
    assert has_same_code(study.run.feed.state, study.plan, path)
    scores = runpy.run_path("job.py")["scores"]
    assert scores.keys() == {"Linear", "Decision Tree", "Gradient Boosting"}
    assert scores["Decision Tree"] == pytest.approx(proposal.evidence.holdout_before)
    assert scores["Gradient Boosting"] == pytest.approx(proposal.evidence.holdout_after)
    assert not is_last or "Boosting" in repr(joblib.load("model.joblib"))


def test_the_tuner_keeps_the_original_kind_of_model_if_no_other_can_join_the_comparison(lab):
    tree = "tree = DecisionTreeRegressor(max_depth=1).fit(X_train, y_train)\nscore = tree.score(X_test, y_test)"
    linear = "linear = LinearRegression().fit(X_train, y_train).score(X_test, y_test)"
    Path("job.py").write_text("\n".join([IMPORTS, SPLIT, linear, tree, "print(score - linear)\n"]))
    study = hx.improve("job.py", lab=lab, agents=[hx.Tuner()], experiments=1, folds=1)
    study.wait()
    assert any("keeps DecisionTreeRegressor" in warning for warning in study.terms.warnings)
    assert "+tree = DecisionTreeRegressor(" in study.experiments[0].diff


@pytest.mark.parametrize("above", ['print("Decision', "score = "], ids=["below the score", "above it"])
def test_a_rename_that_breaks_the_file_is_undone_and_the_name_is_listed(lab, above):
    lookup = 'name = "eertd"[::-1]\ndtree = globals()[name]\n'
    Path("job.py").write_text(SCRIPT.replace(above, lookup + above))
    study, proposal = approve(lab, "job.py")
    assert any("dtree" in one.text for one in proposal.evidence.findings if one.check == "stale_text")
    assert (proposal.evidence.tried, study.state.unproposed_best) == (1, "")
    study.run.pull("job.py")
    assert runpy.run_path("job.py")["score"] == pytest.approx(proposal.evidence.holdout_after)


def test_another_agent_builds_on_the_original_names_and_is_told_what_its_own_model_leaves_stale(lab):
    Path("job.py").write_text(SCRIPT)
    agents = [hx.Agent("ada", role="executor"), OneIdea().as_agent()]
    study = hx.improve("job.py", lab=lab, agents=agents, experiments=5, folds=1, sandbox=False)
    until(lambda: study.experiments, 60)

    def edit(base, old, new):
        arguments = {"edits": [{"old": old, "new": new}], "base": base}
        return asyncio.run(call(Toolbox(lab, "ada"), "experiment", arguments)).data["experiments"][0]

    study.experiments[0].wait()
    on_top = edit("e1", "dtree.predict(X_test)", "dtree.predict(X_test.copy())")
    assert "stale" not in on_top
    assert "hgb.predict(X_test.copy())" in study.experiment(on_top["id"]).diff
    own = edit("baseline", "DecisionTreeRegressor(max_depth=1)", "LinearRegression()")
    assert "dtree" in own["stale"]
    assert "linreg" not in study.experiment(own["id"]).diff
    study.stop()
