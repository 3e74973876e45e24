"""`hx.improve()` in a cell: its limits, run all, the notebook that it finds, and what a saved notebook keeps."""

from __future__ import annotations

import json
from types import SimpleNamespace

import pytest

import hexdag_lab as hx
from extensions.judge.tests.plain_files.improved_notebook import CELLS, MODEL, SVC, slow, write
from extensions.judge.tests.plain_files.improved_notebook import history as history
from hexdag_lab.judge.file_changes.pulling.stale_prose import stale_prose
from hexdag_lab.judge.plain_files.cell_search import Search
from hexdag_lab.judge.plain_files.source import running_cell
from hexdag_lab.judge.plain_files.source.reading import file_request
from hexdag_lab.judge.plain_files.source.running_cell import RunningCell, find_notebook, wait_until_saved
from hexdag_lab.judge.views.model.study_cell import study_cell
from hexdag_lab.views.session.user_session import Identity, UserSession, outcome_of
from tests.runtime.kit import until


def test_a_renamed_notebook_is_found_by_its_cell_even_if_another_has_its_old_name(history, tmp_path) -> None:
    renamed = write(tmp_path / "moons.ipynb", [*CELLS, "hx.improve()"])
    assert find_notebook(RunningCell("hx.improve()", "c5")) == renamed
    write(tmp_path / "Untitled.ipynb", ["pass"])
    assert find_notebook(RunningCell("hx.improve()", "c5")) == renamed


def test_a_kernel_without_name_and_history_finds_the_only_notebook_with_its_cell(tmp_path, monkeypatch) -> None:
    shell = SimpleNamespace(parent_header={"content": {"code": "hx.improve()\n"}})
    monkeypatch.setattr(running_cell, "current_shell", lambda: shell)
    monkeypatch.setattr(running_cell, "notebook_name", lambda _: "tmp1234")
    monkeypatch.chdir(tmp_path)
    write(tmp_path / "other.ipynb", CELLS)
    path = write(tmp_path / "moons.ipynb", [*CELLS, "hx.improve()"])
    assert find_notebook(RunningCell.now()) == path
    write(tmp_path / "copy.ipynb", [*CELLS, "hx.improve()"])
    assert find_notebook(RunningCell.now()) is None


def test_a_notebook_that_was_never_saved_is_refused_with_the_fix(history) -> None:
    with pytest.raises(hx.Refused, match="save it"):
        file_request(None, None, None)


def test_a_cell_that_was_run_but_not_saved_gets_a_warning(history, tmp_path, monkeypatch) -> None:
    monkeypatch.setattr(running_cell, "SAVED_WITHIN", 0)
    write(tmp_path / "Untitled.ipynb", [*CELLS, "hx.improve()"])
    history += [MODEL, "hx.improve()"]
    assert wait_until_saved(RunningCell("hx.improve()", "c5")) == ""
    history += ["hx.improve(score=3)", "hx.improve()"]  # the user has changed the call
    assert wait_until_saved(RunningCell("hx.improve()", "c5")) == ""
    history += [SVC, "hx.improve()"]
    assert "as it was last saved" in wait_until_saved(RunningCell("hx.improve()", "c5"))


def test_a_cell_has_the_number_of_its_latest_run_or_else_the_saved_one(history, tmp_path) -> None:
    write(tmp_path / "Untitled.ipynb", [*CELLS, "hx.improve()", "later = 1"])
    history += [MODEL, *["pass"] * 5, MODEL, "hx.improve()"]
    assert file_request(None, None, None).file.prompts == ((2, 2), (3, 7), (4, 4))


@pytest.mark.parametrize(
    ("prose", "old", "new", "named"),
    [
        ("# We fit a Logistic Regression.", "LogisticRegression()", "SVC()", "Logistic Regression"),
        ("# Random forests are robust", "RandomForestRegressor()", "Ridge()", "Random forests"),
        ("# `RandomForestRegressor` it is", "RandomForestRegressor()", "Ridge()", "RandomForestRegressor"),
        ("# An SVM", "SVC()", "LogisticRegression()", "SVM"),
        ("# A random forest", "RandomForestRegressor()", "RandomForestRegressor(max_depth=3)", ""),
        ("# Gradient boosting", "GradientBoostingRegressor()", "HistGradientBoostingRegressor()", ""),
        ("# Over the bridge", "Ridge()", "Lasso()", ""),
        ("# Models", "RandomForestClassifier()", "print('Random Forest:', SVC())", "Random Forest"),
        ("# Models", "RandomForestClassifier()", "randomforest = SVC(kernel='rbf')", ""),
    ],
)
def test_prose_that_names_a_replaced_model_is_pointed_out(tmp_path, prose, old, new, named) -> None:
    notes = stale_prose(write(tmp_path / "a.ipynb", [prose]), [old], [new])
    assert [note.partition("”")[0].partition("“")[2] for note in notes] == ([named] if named else [])


@slow
def test_a_search_without_a_chosen_limit_is_reopened_by_submit_and_propose(tmp_path, monkeypatch) -> None:
    monkeypatch.setattr("hexdag_lab.judge.plain_files.study.options.short_search_seconds", lambda *_, **__: 0.1)
    monkeypatch.setattr("hexdag_lab.judge.plain_files.study.options.default_agents", list)
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        study = hx.improve(write(tmp_path / "moons.ipynb", CELLS), lab=lab, folds=1)
        assert study.lab is lab
        assert "May change  cells [2] to [4]" in str(study.plan)
        assert study.wait() is None
        assert study.submit(cells={3: SVC}).wait().gain > 0
        assert study.terms.seconds == pytest.approx(180.1)

        study.stop()  # the user has ended it by hand
        with pytest.raises(hx.Refused, match="has ended"):
            study.submit(cells={3: SVC.replace("SVC()", "SVC(C=2)")})
        proposal = study.propose()
        assert "hexdag-take-version" not in proposal._repr_mimebundle_()["text/html"]
        proposal.vote("dana", "reject")
        until(lambda: proposal.terminal)
        assert SVC not in "".join(proposal._repr_mimebundle_().values())
        assert "hexdag-take-version" not in proposal._repr_mimebundle_()["text/html"]


@slow
@pytest.mark.kernel
def test_run_all_shows_the_finished_study_until_a_program_uses_it(tmp_path, monkeypatch) -> None:
    import nbclient
    import nbformat

    own = 'import hexdag_lab as hx\nlab = hx.Lab(pool="inline")\nstudy = hx.improve(lab=lab, agents=[], folds=1)'
    path = write(tmp_path / "moons.ipynb", [*CELLS, own])
    monkeypatch.delenv("JPY_SESSION_NAME", raising=False)  # nbconvert and papermill do not name the notebook

    def run_all(then: str) -> tuple[str, str]:
        """Return the picture in the cell, and what a last cell prints."""
        notebook = nbformat.read(path, 4)
        notebook.cells += [nbformat.v4.new_code_cell(then), nbformat.v4.new_code_cell("lab.close()")]
        nbclient.NotebookClient(notebook, kernel_name="python3", resources={"metadata": {"path": tmp_path}}).execute()
        [picture, _] = notebook.cells[-3].outputs
        return picture.data["text/html"], "".join(output.get("text", "") for output in notebook.cells[-2].outputs)

    picture, printed = run_all(
        f"study.submit(cells={{3: {SVC!r}}}, reason='<b>it bends</b>').wait()\n"
        "study.propose().vote(lab.owner, 'approve')\nstudy.run.wait()\nstudy.run.pull('moons.ipynb');"
    )
    assert "Your text still says “logistic regression”" in picture
    assert "&lt;b&gt;it bends" in picture
    assert "<b>it bends" not in picture
    assert "model = SVC().fit(X_train, y_train)" in picture
    assert "OPEN" not in picture

    notebook = json.loads(path.read_text())
    notebook["cells"].insert(0, {"cell_type": "markdown", "id": "new", "metadata": {}, "source": "More prose"})
    path.write_text(json.dumps(notebook))
    picture, printed = run_all(f"print(study.id, study.open)\nprint(study.cells[4] == {SVC!r}, study.id, study.open)")
    assert printed == "moons~s1 False\nTrue moons-2~s1 True\n"
    assert "The search was running" in picture


@slow
def test_again_that_is_left_in_a_cell_does_not_end_a_search_on_the_same_code(history, tmp_path) -> None:
    history.append("hx.improve(again=True)")
    write(tmp_path / "Untitled.ipynb", [*CELLS, history[-1]])
    with hx.Lab(pool="inline", store="memory://") as lab:
        study = hx.improve(lab=lab, agents=[], folds=1, again=True)
        assert hx.improve(lab=lab, agents=[], folds=1, again=True) == study
        assert study.open


@slow
def test_the_board_invites_the_tuner_before_it_is_a_member(tmp_path) -> None:
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        study = hx.improve(write(tmp_path / "moons.ipynb", CELLS), lab=lab, agents=[], folds=1, experiments=1)
        message = {"t": "do", "n": 1, "act": "invite_agent", "study": study.id, "agent": "tuner"}
        assert outcome_of(UserSession(lab, Identity("dana", "notebook")), None, message) == ""
        assert until(lambda: study.experiments, 60)[0].by == "tuner"


PRICES = """import pandas as pd
from sklearn.linear_model import LinearRegression
from sklearn.model_selection import train_test_split
df = pd.read_csv("prices.csv")
X_train, X_test, y_train, y_test = train_test_split(df[["age"]], df["price"], random_state=0)
model = LinearRegression().fit(X_train, y_train)"""


@pytest.fixture
def prices(tmp_path, monkeypatch):
    rows = "".join(f"{row % 17},{row + 7 * (row % 5)},{row + 0.5}\n" for row in range(300))
    (tmp_path / "prices.csv").write_text(f"age,power,price\n{rows}")
    monkeypatch.chdir(tmp_path)
    with hx.Lab(pool="inline") as lab:
        yield lab


@slow
def test_ipython_shows_a_refusal_as_one_sentence_with_a_metric_that_suits(prices, tmp_path) -> None:
    with pytest.raises(hx.Refused, match=r"splits its rows in cell \[1\],") as refusal:
        hx.improve(write(tmp_path / "a.ipynb", [PRICES]), lab=prices)
    [text] = refusal.value._render_traceback_()
    assert text.startswith("Refused: a.ipynb splits its rows in cell [1],")
    assert "r2_score(" in text
    assert "\n" not in text


@slow
def test_the_cell_says_what_holds_the_search_back_until_the_user_follows_its_advice(prices, tmp_path) -> None:
    cells = [PRICES, "model.score(X_test, y_test)", "model.coef_"]
    options = {"lab": prices, "agents": [hx.Tuner()], "folds": 1, "experiments": 1}
    study = hx.improve(write(tmp_path / "a.ipynb", cells), **options)
    told = {finding["check"]: finding for finding in study_cell(Search.of(study))["findings"]}
    assert "only models with coef_" in told["agents"]["text"]
    assert told["hidden_columns"]["fix"].endswith('hx.improve(allow_columns=["power"], again=True)')
    study = hx.improve(write(tmp_path / "a.ipynb", cells[:2]), allow_columns=["power"], again=True, **options)
    assert not {"agents", "hidden_columns"} & {one["check"] for one in study_cell(Search.of(study))["findings"]}


@slow
def test_the_plan_and_the_refusal_lead_to_another_score_without_a_terminal(prices, tmp_path) -> None:
    error = "from sklearn.metrics import max_error\nmax_error(y_test, model.predict(X_test))"
    path = write(tmp_path / "a.ipynb", [PRICES, "model.score(X_test, y_test)", error])
    options = {"lab": prices, "agents": [], "folds": 1}
    shown = study_cell(Search.of(hx.improve(path, **options)))
    rows = dict(shown["plan"]["rows"])
    assert rows["Also found"].endswith('(hx.improve(score="3:max_error", again=True))')
    fixes = {finding["check"]: finding["fix"] for finding in shown["findings"]}
    assert fixes["hidden_columns"].endswith('hx.improve(allow_columns=["power"], again=True)')
    with pytest.raises(hx.Refused, match="again=True") as refusal:
        hx.improve(path, score="3:max_error", **options)
    assert "Traceback" not in refusal.value._render_traceback_()[0]
    assert hx.improve(path, score="3:max_error", again=True, **options).plan.metric == "max_error"
