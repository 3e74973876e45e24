"""Studies, pulls and checks in the history of a file, and the runs that release 0.4 has left."""

from pathlib import Path
from types import SimpleNamespace

import pytest

import hexdag_lab as hx
from extensions.judge.tests.file_changes.history.files import record, texts_of, write
from extensions.judge.tests.plain_files.fixes import CELLS as LEAKY_CELLS
from extensions.judge.tests.plain_files.fixes import SUMMARY, approve, edit, propose
from extensions.judge.tests.plain_files.released_store import OLD_STORE
from extensions.judge.tests.plain_files.released_store import released as released
from extensions.judge.tests.plain_files.samples import CELLS, NEIGHBOURS, write_notebook
from hexdag_lab.cli.main import main
from hexdag_lab.judge.file_changes.histories import file_histories
from hexdag_lab.judge.file_changes.history import pulls
from hexdag_lab.judge.file_changes.history.reading import read_code
from hexdag_lab.judge.plain_files.cell_search import Fix, Search
from hexdag_lab.judge.plain_files.judging.versions import VersionJudge
from hexdag_lab.judge.plain_files.study.driver import Driver
from hexdag_lab.judge.views.session import study_cell
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.runtime.journal import store_schema
from tests.lab.conftest import until

MOONS = """\
from sklearn.datasets import make_moons
from sklearn.model_selection import train_test_split
from sklearn.tree import DecisionTreeClassifier

X, y = make_moons(400, noise=0.2, random_state=0)
X_train, X_test, y_train, y_test = train_test_split(X, y, random_state=0)
model = DecisionTreeClassifier(max_depth={}, random_state=0).fit(X_train, y_train)
print(model.score(X_test, y_test))
print(model.get_depth())
"""


@pytest.fixture
def fixed(lab, tmp_path):
    """A checked notebook, and the run with its approved fix."""
    file = write(tmp_path / "churn.ipynb", LEAKY_CELLS)
    record(lab, file)
    approve(propose(lab, file))
    return file, lab.open_run("churn.ipynb")


def rows(history):
    return [(version.by, version.origin, version.value, version.verdict) for version in history]


def forget_histories(lab):
    """Leave only the runs, as release 0.4 has."""
    connection_of(lab).in_store(lambda store: store.commit(puts={store_schema.HISTORIES: None}))


def test_a_pulled_fix_and_its_undo_are_versions(lab, fixed):
    file, run = fixed
    run.pull(file, check=True)
    assert (len(hx.history(file, lab=lab)), hx.history(file, lab=lab).runs) == (1, (run.id,))
    run.pull(file)
    run.pull(file)
    notes = pulls.write_version(connection_of(lab), run.state, 1, file, only_modules=False)
    history = hx.history(file, lab=lab)
    assert rows(history)[1:] == [("check", "pull", SUMMARY.after, None), ("dana", "undo", SUMMARY.before, None)]
    assert [version.title for version in history[1:]] == [SUMMARY.title, f"Undo: {SUMMARY.title}"]
    assert "outputs of cell [3] are outdated" in notes[0]


@pytest.mark.parametrize("cells_run", [0, 1])
def test_the_cell_lists_an_undo_at_once_and_warns_of_outputs_only_if_a_cell_has_run(
    lab, tmp_path, monkeypatch, cells_run
):
    file = write(tmp_path / "churn.ipynb", LEAKY_CELLS)
    history = record(lab, file)
    fix = propose(lab, file)
    approve(fix)
    search = Search(file)
    search.is_here = True
    search.fix = Fix(fix, None)
    shell = SimpleNamespace(execution_count=7)
    monkeypatch.setattr(search, "find_history", lambda: history)
    monkeypatch.setattr(study_cell, "current_shell", lambda: shell)
    parts = {}
    answers = []

    def receive(message):
        parts.update(message.get("parts", {}))
        if message["t"] == "done":
            answers.append(message["text"])

    session = study_cell.StudyCellSession(search, receive)
    session.receive({"t": "hello"})
    session.receive({"t": "cell", "n": 1, "ask": "pull", "proposal": fix.id})
    until(lambda: answers == [""])
    edit(file, "fit_transform", "transform")  # as the user's editor does
    shell.execution_count += cells_run
    session.receive({"t": "cell", "n": 2, "ask": "undo", "proposal": fix.id})
    until(lambda: answers == ["", ""])
    assert len(parts["study_cell"]["fix"]["pull_notes"]) == cells_run
    until(lambda: "file_history" in parts and len(parts["file_history"]["versions"]) == 3)
    session.stop()


def test_an_edit_before_a_pull_is_the_users_and_the_merged_file_has_no_score(lab, fixed):
    file, run = fixed
    edit(file, "depth = 3", "depth = 4")
    run.pull(file)
    assert rows(hx.history(file, lab=lab))[1:] == [("dana", "edit", None, None), ("check", "pull", None, None)]


def test_cells_that_the_editor_writes_after_an_approval_are_not_the_users_edit(lab, fixed):
    file, run = fixed
    pulls.write_version(connection_of(lab), run.state, 2, file, only_modules=True)
    edit(file, "fit_transform", "transform")
    assert [version.by for version in record(lab, file)] == ["dana", "check"]


@pytest.mark.parametrize(("own_line", "by", "origin"), [("", "check", "pull"), ("rounds = 3", "check, dana", "edit")])
def test_an_approved_change_keeps_its_author_if_it_reaches_a_renamed_file_without_a_pull(
    lab, fixed, own_line, by, origin
):
    file, run = fixed
    renamed = file.rename(file.with_name("renamed.ipynb"))
    pulls.files.write_version(run.state, run.state.version, renamed, only_modules=False)  # as the editor does
    write(renamed, [*texts_of(renamed), own_line])
    record(lab, renamed)
    write(renamed, [*texts_of(renamed), "depth = 4"])
    record(lab, renamed)
    authors = [(version.by, version.origin) for version in hx.history(renamed, lab=lab)]
    assert authors == [("dana", "edit"), (by, origin), ("dana", "edit")]


def test_who_restores_is_not_credited_with_the_edit_that_is_overwritten(lab, fixed):
    file, _ = fixed
    write(file, [*texts_of(file), "depth = 4"])
    hx.history(file, lab=lab).restore(1, by="omar")
    assert [version.by for version in hx.history(file, lab=lab)] == ["dana", "dana", "omar"]


def test_a_revert_of_a_pulled_change_is_only_the_users(lab, fixed):
    file, run = fixed
    run.pull(file)
    run.revert(1).wait(30)
    run.pull(file)
    assert [version.by for version in hx.history(file, lab=lab)] == ["dana", "check", "dana"]


def test_who_proposes_a_fix_again_is_not_its_author(lab, tmp_path):
    file = write(tmp_path / "churn.ipynb", LEAKY_CELLS)
    record(lab, file)
    rejected = propose(lab, file)
    rejected.vote("dana", "reject")
    rejected.wait(30)
    rejected.propose_again().wait(30)
    lab.open_run("churn.ipynb").pull(file)
    assert [version.by for version in hx.history(file, lab=lab)] == ["dana", "check"]


@pytest.mark.slow
def test_a_change_that_is_measured_again_keeps_its_author(lab, tmp_path):
    file = tmp_path / "moons.py"
    file.write_text(MOONS.format(1))
    first = hx.improve(file, lab=lab, agents=[hx.Agent("scout", role="executor")], experiments=1)
    deeper = {number: text.replace("max_depth=1", "max_depth=6") for number, text in first.cells.items()}
    first.submit(cells=deeper, by="scout")
    first.wait(120)
    study = hx.improve(file, lab=lab, agents=[], experiments=1, again=True)
    study.wait(120).vote("dana", "approve")
    study.run.pull(file)
    assert [version.by for version in hx.history(file, lab=lab)] == ["dana", "scout"]


def test_code_of_the_run_for_fixes_is_the_users(fixed):
    assert "scaler.transform(test)" in fixed[1].code()
    assert "plain_files" not in fixed[1].code()


@pytest.mark.parametrize("name", ["silt.ipynb", "waves.py", "sails.py"])
def test_a_run_of_the_last_release_is_the_first_version_and_can_be_restored(released, name):
    file = Path(name)
    original, run = read_code(file), released.open_run(file.stem)
    [first] = hx.history(file, lab=released)
    assert (first.value, first.runs) == (run.studies[0].plan.value, (file.stem,))
    assert name in [history.name.removeprefix("../") for history in file_histories(released)]
    edit(file, "import pandas as pd", "import pandas as pd; seed = 1")
    history = record(released, file)
    assert [(version.number, version.value) for version in history] == [(1, first.value), (2, None)]
    assert history[1].title == "Add seed = 1"
    assert sum(line.startswith("+") and not line.startswith("+++") for line in history[1].diff.splitlines()) == 1
    history.restore(1)
    assert read_code(file) == original
    assert [row.id for row in released.runs()] == ["silt", "waves", "sails"]


def test_runs_and_code_show_the_users_file_and_not_our_nodes(released, capsys):
    assert main(["--store", OLD_STORE, "runs"]) == main(["--store", OLD_STORE, "code", "silt"]) == 0
    said = capsys.readouterr().out
    assert all(part in said for part in ("history silt.ipynb", "Ridge(alpha=900)", "def features"))
    assert not any(ours in said for ours in ("10/10", "reshuffled"))


@pytest.mark.slow
def test_a_study_its_pull_and_a_check_make_one_history_also_of_runs_without_one(lab, tmp_path):
    file = write_notebook(tmp_path, [*CELLS[:-1], "import hexdag_lab as hx\nprint(hx.history())"])
    study = hx.improve(file, lab=lab, agents=[], folds=1, repeats=2)
    study.submit(cells={6: NEIGHBOURS}, reason="neighbours").wait()
    proposal = study.propose()
    approve(proposal)
    study.run.pull(file)
    pulled = ("dana", "pull", proposal.evidence.holdout_after, "better")
    history = hx.history(file, lab=lab)
    assert rows(history) == [("dana", "edit", study.plan.value, None), pulled]
    assert (history[1].title, history.runs) == (proposal.title, ("circle",))

    assert hx.check(file, lab=lab).value == pytest.approx(pulled[2])
    assert [version.verdict for version in hx.history(file, lab=lab)] == [None, "better"]

    forget_histories(lab)
    renamed = file.rename(file.with_name("round.ipynb"))
    old = hx.history(renamed, lab=lab)
    assert rows(old) == rows(history)
    old.restore(1)
    assert texts_of(renamed)[:-1] == CELLS[:-1]


@pytest.mark.slow
def test_the_runs_of_two_studies_are_two_versions_before_the_users_next(lab, tmp_path, monkeypatch):
    monkeypatch.setattr(Driver, "_record", lambda *_: None)  # as in release 0.4
    monkeypatch.setattr(VersionJudge, "base", None)
    file, values = tmp_path / "loans.py", []
    for depth in (1, 6):
        study = hx.improve(write(file, MOONS.format(depth)), lab=lab, agents=[], folds=1)
        study.stop()
        values.append(study.plan.value)
    shown = [version.to_dict() for version in hx.history(file, lab=lab)]
    assert [(one["value"], one["runs"]) for one in shown] == [(values[0], ["loans"]), (values[1], ["loans-2"])]
    history = record(lab, file, MOONS.format(9))
    assert [version.to_dict() for version in history[:2]] == shown
    assert [version.title for version in history[1:]] == ["max_depth=6 instead of 1", "max_depth=9 instead of 6"]
    history.restore(1)
    assert file.read_text() == MOONS.format(1)
