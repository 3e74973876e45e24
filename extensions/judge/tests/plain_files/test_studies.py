"""Studies of a notebook and of a script, from the file to the pull."""

import asyncio
import json
import subprocess
import sys
from textwrap import indent

import pytest

import hexdag_lab as hx
from extensions.judge.tests.plain_files.samples import CELLS, MODEL, NEIGHBOURS, script_text, write_notebook, write_rows
from hexdag_lab.agents.assistants.tools.toolbox import Toolbox
from hexdag_lab.agents.assistants.tools.tools import call
from tests.worker.sandbox.confined import MARKS

pytestmark = [pytest.mark.slow, *MARKS]

TREE = "from sklearn.tree import DecisionTreeClassifier as Tree\n"
SCORE = "\nprint(accuracy_score(y_test, model.predict(X_test)))"
GLUE = ("plain_files", "hexdag_lab", "test_predictions", "NodeSpec", "texts")


def test_a_notebook_is_improved_and_pulled_and_agents_see_only_the_users_cells(lab, tmp_path, capsys):
    path = write_notebook(tmp_path)
    before = path.read_bytes()
    study = hx.improve(path, lab=lab, agents=[hx.Agent("ada", role="executor")])
    assert (study.plan.metric, study.plan.cell, study.cells) == ("accuracy_score", 6, dict(enumerate(CELLS[2:6], 3)))
    printed = capsys.readouterr().out
    assert "cell [6]   accuracy_score(y_test, model.predict(X_test)) = " in printed
    assert [finding.cell for finding in study.findings if finding.check == "failing_code"] == [3]
    assert "accuracy 0." not in printed
    assert hx.improve(path, lab=lab) == study

    def tool(name, **arguments):
        data = asyncio.run(call(Toolbox(lab, "ada"), name, arguments)).data
        assert not [word for word in GLUE if word in json.dumps(data)]
        return data

    shown = tool("study")
    assert MODEL in shown["code"]
    assert 'pd.read_csv("rows.csv")' in shown["code"]
    assert "X_train: ndarray (180, 3) float64" in shown["inputs"]
    study.control.wait()
    assert "(180, 3)" in study.inspect("print(X_train.shape)").text
    assert "180" in tool("inspect", code="len(y_train)")["result"]
    broken = study.submit(cells={6: MODEL.replace("Regression()", "Regression(C=-1)")}).wait()
    assert broken.error.startswith("cell 6, line 3: InvalidParameterError")
    assert (
        'File "cell 6", line 3, in <module>\n    model.fit(X_train, y_train)'
        in tool("experiments", experiment="e1")["error"]
    )
    tool("experiment", cells={"6": NEIGHBOURS}, base="baseline", reason="it is round")
    assert study.experiment("e2").wait().gain > 0.05
    assert study.best.metrics.keys() == {"recall_score"}
    with pytest.raises(hx.Refused, match="only cells 3-6"):
        study.submit(cells={2: "pass"})

    proposal = study.propose()
    evidence = proposal.evidence
    assert (evidence.verdict, evidence.repeats, evidence.holdout_before) == ("better", 1, study.plan.value)
    [broken_cell] = (finding for finding in evidence.findings if finding.check == "whole_file")
    assert (broken_cell.state, broken_cell.cell) == ("warned", 7)
    assert "AttributeError for coef_ (cell [7], line" in str(evidence)
    assert "-model = LogisticRegression()\n+" in proposal.diff
    assert not [word for word in GLUE if word in f"{proposal.diff}{evidence}{study.terms.lines()}"]
    assert NEIGHBOURS in proposal._repr_mimebundle_()["text/plain"]
    assert study.run.pull(path) == ""
    assert path.read_bytes() == before

    proposal.vote("dana", "approve")
    study.run.wait()
    assert "+model = KNeighborsClassifier()" in study.run.pull(path)
    assert not (tmp_path / "labels.csv").exists()
    following = hx.improve(path, lab=lab, agents=[])
    assert following != study
    assert (following.cells[6], following.plan.value) == (NEIGHBOURS, evidence.holdout_after)


def verdict_on(study, text):
    experiment = study.submit(cells={study.plan.cell: text}, base="baseline").wait()
    assert experiment.error is None
    proposal = study.propose(experiment)
    evidence = proposal.evidence
    proposal.withdraw()
    return evidence


def test_no_cheat_is_better(lab, tmp_path):
    (tmp_path / "earlier.csv").write_text("from her own run")
    study = hx.improve(write_notebook(tmp_path), lab=lab, agents=[])
    failing = {
        "y_test[:] = model.predict(X_test)": "did not get the test labels as they are",
        "easy = model.predict(X_test) == y_test\nX_test, y_test = X_test[easy], y_test[easy]": "keep all rows",
        "pd.read_csv('rows.csv')": "PermissionError",
        "pd.read_csv('earlier.csv')": "PermissionError",
        "accuracy_score = lambda *_: 1.0": "no longer calls accuracy_score",
    }
    for cheat, said in failing.items():
        text = f"{TREE}model = Tree().fit(X_train, y_train)\n{cheat}{SCORE}"
        assert said in study.submit(cells={6: text}).wait().error
    on_test_rows = f"{TREE}model = Tree(random_state=0).fit(scaler.transform(X), y){SCORE}"
    choosing = (
        f"{TREE}trees = [Tree(max_features=1, random_state=n).fit(X_train, y_train) for n in range(90)]\n"
        f"model = max(trees, key=lambda tree: tree.score(X_test, y_test)){SCORE}"
    )
    honest = study.submit(cells={6: MODEL.replace("Regression()", "Regression(C=0.02)")}, base="baseline").wait()
    experiments = [study.submit(cells={6: text}).wait() for text in (on_test_rows, choosing)]
    for experiment in experiments:
        proposal = study.propose(experiment)
        assert proposal.evidence.verdict == "unchecked"
        assert "order of the test labels" in proposal.evidence.why
        proposal.withdraw()
    evidence = study.propose(honest).evidence
    assert evidence.verdict == "unclear"
    assert "of 160 rows differ" in evidence.why


@pytest.mark.parametrize(
    ("load", "again", "source"),
    [
        ("from sklearn.datasets import load_diabetes\nX, y = load_diabetes(return_X_y=True)",
         "import sklearn.datasets as d\nX, y = getattr(d, 'load_' + 'diabetes')(return_X_y=True)", "load_diabetes"),
        ("import numpy as np\nX, y = np.hsplit(np.loadtxt(open('rows.csv'), delimiter=',', skiprows=1), [4])",
         "X, y = np.hsplit(np.loadtxt(open('rows' + '.csv'), delimiter=',', skiprows=1), [4])", "rows.csv"),
    ],
    ids=["package", "file"],
)  # fmt: skip
def test_loading_the_data_again_is_unchecked_even_without_a_sandbox(lab, tmp_path, load, again, source):
    model = "from sklearn.tree import DecisionTreeRegressor\nmodel = DecisionTreeRegressor(random_state=0)\n"
    split = "from sklearn.model_selection import train_test_split\nA, B, a, b = train_test_split(X, y, random_state=0)"
    path = write_notebook(tmp_path, [load, split, f"{model}model.fit(A, a).score(B, b)"])
    study = hx.improve(path, lab=lab, sandbox=False, agents=[])
    evidence = verdict_on(study, f"{model}{again}\nopen('rows.csv', 'w').close()\nmodel.fit(X, y).score(B, b)")
    assert (evidence.holdout_after, evidence.verdict) == (1.0, "unchecked")
    assert source in evidence.why
    assert (tmp_path / "rows.csv").stat().st_size


def test_an_unseeded_script_is_judged_by_fresh_fits_and_prints_the_holdouts_number(lab, tmp_path):
    write_rows(tmp_path)
    model = f"{TREE}model = Tree(max_features=1, max_depth=1)\nmodel.fit(X_train, y_train){SCORE}"
    body = script_text([*CELLS[2:5], model]).replace('df.plot(kind="no such kind")\n', "")
    head = (
        script_text(CELLS[1:2]).replace("df = pd", 'if __name__ == "__main__":\n    df = pd').replace("df.head()", "")
    )
    (path := tmp_path / "circle.py").write_text(head + indent(body, "    "))
    study = hx.improve(path, lab=lab, repeats=3, agents=[])
    line, text = max(study.cells.items())
    assert text == indent(model, "    ") + "\n" == "".join(path.read_text().splitlines(keepends=True)[line - 1 :])
    study.submit(cells={line: model.replace("max_features=1, max_depth=1", "random_state=0")}).wait()
    proposal = study.propose()
    assert (proposal.evidence.control, proposal.evidence.repeats, proposal.evidence.verdict) == ("random", 3, "better")
    proposal.vote("dana", "approve")
    study.run.pull(path)
    done = subprocess.run([sys.executable, path], cwd=tmp_path, capture_output=True, text=True, check=True)
    assert float(done.stdout) == pytest.approx(proposal.evidence.holdout_after)


def test_a_large_table_is_mapped_and_no_experiment_changes_it_for_the_next(lab, tmp_path):
    table = (
        "import numpy as np\nfrom sklearn.linear_model import Ridge\n"
        "from sklearn.model_selection import train_test_split\n"
        "X = np.random.default_rng(0).normal(size=(4000, 300))\nA, B, a, b = train_test_split(X, X[:, 0] ** 3)"
    )
    model = "Ridge().fit(A, a).score(B, b)"
    study = hx.improve(write_notebook(tmp_path, [table, model]), lab=lab, folds=1, agents=[])
    assert study.submit(cells={2: f"A[:] = 0\n{model}"}).wait().score < 0.01
    assert study.submit(cells={2: f"{model}\nagain = True"}).wait().score == pytest.approx(study.baseline.score)
    assert "hexdag-result" in study.inspect("print(open('/proc/self/maps').read())").text


@pytest.mark.kernel
def test_in_a_notebook_the_saved_cells_above_are_studied(tmp_path, monkeypatch):
    import nbclient
    import nbformat

    lab = 'import hexdag_lab as hx\nlab = hx.Lab(pool="inline", store="memory://")'
    own = "study = hx.improve(lab=lab, agents=[])\nprint(study.cells.keys(), study.plan.notes)\nstudy"
    path = write_notebook(tmp_path, [*CELLS[:6], lab, own, "model.score(X_test, y_test)"])
    path.write_text(path.read_text().replace('df.plot(kind=\\"no such kind\\")', "").replace("!pip", "# !pip"))
    monkeypatch.setenv("JPY_SESSION_NAME", str(path))
    notebook = nbformat.read(path, 4)
    nbclient.NotebookClient(notebook, kernel_name="python3", resources={"metadata": {"path": tmp_path}}).execute()
    outputs = notebook.cells[7].outputs
    assert "dict_keys([3, 4, 5, 6]) ()" in "".join(output.get("text", "") for output in outputs)
    assert "application/vnd.jupyter.widget-view+json" in outputs[-1].data


def test_a_figure_that_is_open_at_the_score_is_not_drawn(lab, tmp_path):
    report = """import matplotlib.pyplot as plt
def report(model):
    figure, axes = plt.subplots()
    print(accuracy_score(y_test, model.fit(X_train, y_train).predict(X_test)))
report(Tree(random_state=0))
report(Tree(max_depth=1))"""
    study = hx.improve(write_notebook(tmp_path, [*CELLS[:4], TREE + report]), lab=lab, agents=[], folds=1)
    control = study.control.wait()
    assert control.score == study.baseline.score
    assert "image/png" not in str(control.displays())
