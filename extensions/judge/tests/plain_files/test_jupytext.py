"""A study of a notebook that jupytext pairs with a script, and of a script that it opens as a notebook."""

import json
from types import SimpleNamespace

import pytest

from extensions.judge.tests.plain_files.samples import notebook_text
from hexdag_lab.core.dag.cells import CELLS
from hexdag_lab.judge.file_changes.pulling.pull import write_version
from hexdag_lab.judge.plain_files.source import running_cell
from hexdag_lab.judge.plain_files.source.reading import file_request
from hexdag_lab.judge.plain_files.source.running_cell import RunningCell, wait_until_saved

OLD = "%matplotlib inline\nmodel = Ridge(alpha=9)"
NEW = "%matplotlib inline\nfrom sklearn.svm import SVR\nmodel = SVR()"


def percent(*cells):
    return "\n".join(f"# %%\n{cell}\n" for cell in cells).replace("%matplotlib", "# %matplotlib")


def approved_run():
    def version(text):
        node = SimpleNamespace(name=CELLS, params={"file": "a.ipynb", "texts": {"2": text}, "look": ""})
        return SimpleNamespace(dag=SimpleNamespace(nodes={CELLS: node}), proposal=None)

    return SimpleNamespace(versions=[version(OLD), version(NEW)], version=2, proposals={})


@pytest.fixture
def pair(tmp_path, monkeypatch):
    monkeypatch.setattr("hexdag_lab.judge.file_changes.pulling.pull.plan_of", lambda _: None)
    (tmp_path / "jupytext.toml").write_text('formats = "ipynb,py:percent"')
    notebook, script = tmp_path / "a.ipynb", tmp_path / "a.py"
    notebook.write_text(notebook_text(["load()", OLD, "score()"]))
    script.write_text(percent("load()", OLD, "score()"))
    return notebook, script


def test_the_paired_script_gets_the_change_and_its_undo_and_is_the_newer_file(pair):
    notebook, script = pair
    for number, text in ((2, NEW), (1, OLD)):
        assert write_version(approved_run(), number, notebook, only_modules=False) == []
        assert script.read_text() == percent("load()", text, "score()")
        assert script.stat().st_mtime >= notebook.stat().st_mtime


def test_a_paired_script_with_an_edit_of_the_same_line_stays_and_is_named(pair):
    notebook, script = pair
    edited = script.read_text().replace("alpha=9", "alpha=8")
    script.write_text(edited)
    [note] = write_version(approved_run(), 2, notebook, only_modules=False)
    assert (str(script) in note, script.read_text()) == (True, edited)
    assert "".join(json.loads(notebook.read_text())["cells"][1]["source"]) == NEW


def test_a_script_that_is_open_as_a_notebook_is_studied_down_to_the_calling_cell(tmp_path, monkeypatch):
    script, call = tmp_path / "a.py", "import hexdag_lab as hx\n\nhx.improve()"
    script.write_text(percent("load()", OLD, call, "later()"))
    history = [OLD, call]
    shell = SimpleNamespace(history_manager=SimpleNamespace(input_hist_raw=history))
    monkeypatch.setattr(running_cell, "current_shell", lambda: shell)
    monkeypatch.setattr(running_cell, "notebook_name", lambda _: str(script))
    monkeypatch.setattr(running_cell, "SAVED_WITHIN", 0)
    cell = RunningCell(call, "c3")
    request = file_request(None, None, None, running=cell)
    assert (request.path, request.file.texts) == (str(script), {1: percent("load()", OLD) + "\n# %%\n"})
    assert wait_until_saved(cell) == ""
    history[0] = NEW
    assert "a.py" in wait_until_saved(cell)
