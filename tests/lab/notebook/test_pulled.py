"""After a pull or *Take this version*, the notebook and the run agree, and its cells behave like any others."""

import json
from pathlib import Path

import pytest

import hexdag_lab as hx
from tests.lab.pull.conftest import notebook_of, sources_in

CELLS = [
    "SCALE = 2",
    "def double(x):\n    return SCALE * x",
    "@hx.node\ndef load():\n    return 5",
    "@hx.node\ndef fit(load, depth=1):\n    return double(load) + depth",
]
TEXT = """\
import math
SHIFT = 10
def shifted(x):
    return math.floor(x) + SHIFT
def fit(load, depth=1):
    return shifted(double(load)) * depth
"""
PATH = Path("work.ipynb")


def run_all(notebook, cells):
    notebook.live()
    said = "".join(notebook.cell(cell, f"c{index}") for index, cell in enumerate(cells))
    return said + notebook.cell("run.wait(30);")


def approve(notebook, call):
    return notebook.cell(
        f"lab.add_agent(hx.Agent('claude'))\np = {call}\np.vote(lab.owner, 'approve')\np.wait(30)\nrun.wait(30);"
    )


def pull_and_restart(notebook, meanwhile=""):
    notebook.cell("run.unfollow()\nrun.pull('work.ipynb');")
    if meanwhile:
        approve(notebook, meanwhile)
    before = notebook.attempts(), len(notebook.get("run.proposals"))
    notebook.close()
    notebook.restart()
    said = run_all(notebook, sources_in(PATH))
    assert (notebook.attempts(), len(notebook.get("run.proposals"))) == before
    return said


@pytest.fixture
def behind(notebook):
    PATH.write_text(json.dumps(notebook_of(*CELLS)))
    run_all(notebook, CELLS)
    notebook.said = approve(notebook, f"run.rewrite('fit', {TEXT!r}, params={{'depth': 3}}, by='claude')")
    return notebook


@pytest.mark.slow
def test_a_notebook_that_a_kernel_follows_is_not_written(behind):
    with pytest.raises(hx.Refused, match=r"Take this version.*shut the kernel down"):
        behind.get("run.pull('work.ipynb')")
    assert "+SHIFT = 10" in behind.get("run.pull('work.ipynb', check=True)")
    assert sources_in(PATH) == CELLS


@pytest.mark.slow
def test_outside_of_a_browser_the_text_to_copy_is_shown(behind):
    assert "import math\n" in behind.said
    assert "@hx.node\ndef fit(load, depth=3):\n    return shifted(" in behind.said


@pytest.mark.slow
def test_after_a_pull_a_restart_runs_nothing_and_proposes_nothing(behind):
    approve(behind, "run.rewrite('extra', 'def extra(fit):\\n    return double(fit)', by='claude')")
    assert "decided" not in pull_and_restart(behind)
    assert behind.get("extra.result()") == 120


@pytest.mark.slow
@pytest.mark.parametrize(
    ("change", "result"),
    [
        ("run.rewrite('fit', 'def fit(load, depth=1):\\n    return -depth', by='claude')", -3),
        ("run.set_params('fit', {'depth': 4}, by='claude')", 80),
    ],
)
def test_a_pulled_cell_does_not_undo_a_later_approval(behind, change, result):
    pull_and_restart(behind, meanwhile=change)
    assert behind.get("fit.result()") == result


@pytest.mark.slow
def test_pulled_parameters_do_not_undo_later_ones(notebook):
    PATH.write_text(json.dumps(notebook_of(*CELLS)))
    run_all(notebook, CELLS)
    approve(notebook, "run.set_params('fit', {'depth': 3}, by='claude')")
    pull_and_restart(notebook, meanwhile="run.set_params('fit', {'depth': 4}, by='claude')")
    notebook.cell("SCALE = 3", "c0")
    assert notebook.get("fit.result()") == 19


@pytest.mark.slow
def test_an_edited_helper_of_a_pulled_function_marks_it(behind):
    pull_and_restart(behind)
    before = behind.attempts()
    behind.cell("SCALE = 3", "c0")
    value, warned = behind.read("run.result('fit')")
    assert (value, behind.attempts()) == (60, before)
    assert "SCALE" in warned
    assert behind.get("fit.result()") == 75


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "new", "result"), [("SHIFT = 10", "SHIFT = 0", 30), ("* depth", "- depth", 17), ("=3", "=2", 40)]
)
def test_an_edit_of_a_pulled_cell_counts(behind, old, new, result):
    pull_and_restart(behind)
    behind.cell(sources_in(PATH)[3].replace(old, new), "c3")
    assert behind.get("fit.result()") == result


@pytest.mark.slow
def test_going_back_to_the_old_text_of_a_pulled_cell_counts(behind):
    pull_and_restart(behind)
    behind.cell(CELLS[3], "c3")
    assert behind.get("fit.result()") == 11
    behind.cell("SCALE = 3", "c0")
    assert behind.get("fit.result()") == 16


TIMED = [
    "%%time\nhere = !echo a \\\n    b\nNOTE = '''\n%d items\n!important'''\n\nclass Unit:\n    def name(self):\n"
    "        return 'items'\n\n@hx.node\ndef label():\n    return ('%d '\n        % 3) + Unit().name()\n\n"
    "%time size = max(1, 2)\nsize;",
    "%%time\n@hx.node\ndef spare():\n    return 1",
]


@pytest.mark.slow
def test_nodes_of_timed_cells_are_pulled_and_the_magics_stay(notebook):
    PATH.write_text(json.dumps(notebook_of(*TIMED)))
    run_all(notebook, TIMED)
    assert "class Unit:" in notebook.get("run.code()")
    text = "def label():\n    return ('%d '\n        % 4) + Unit().name()"
    approve(notebook, f"run.edit(code={{'label': {text!r}}}, remove=['spare'], by='claude')")
    pull_and_restart(notebook)
    assert sources_in(PATH) == [TIMED[0].replace("% 3", "% 4")]
    assert notebook.get("run.result('label')") == "4 items"


@pytest.mark.slow
def test_the_offer_has_the_new_nodes_and_imports_and_running_it_repeats_nothing(notebook):
    cells = ["import math\n\nimport hexdag_lab as hx", *CELLS]
    run_all(notebook, cells)
    code = {
        "middle": "from statistics import mean\n\ndef middle(load, n=1):\n    return mean([load, n])",
        "fit": "def fit(middle, depth=1):\n    return double(middle) + depth",
    }
    said = approve(notebook, f"run.edit(code={code!r}, params={{'middle': {{'n': 7}}}}, by='claude')")
    new_cell = "@hx.node\ndef middle(load, n=7):\n    return mean([load, n])\n\n\n@hx.node\n" + code["fit"]
    assert "import math\nfrom statistics import mean\n\nimport hexdag_lab as hx" in said
    assert new_cell in said
    assert "no cell defines" not in said
    before = notebook.attempts(), len(notebook.get("run.proposals"))
    assert "from statistics import mean" in notebook.cell(new_cell, "c4")
    assert notebook.get("fit.result()") == 13
    assert (notebook.attempts(), len(notebook.get("run.proposals"))) == before


@pytest.mark.slow
def test_a_taken_value_runs_nothing_and_an_edit_of_it_counts(notebook):
    run_all(notebook, CELLS)
    approve(notebook, "run.set_params('fit', {'depth': 3}, by='claude')")
    before = notebook.attempts()
    notebook.cell(CELLS[3].replace("depth=1", "depth=3"), "c3")
    assert (notebook.get("fit.result()"), notebook.attempts()) == (13, before)
    notebook.cell(CELLS[3].replace("depth=1", "depth=1 + 99"), "c3")
    assert notebook.get("fit.result()") == 110


def test_a_proposal_is_shown_in_the_cells_that_have_run(notebook):
    run_all(notebook, CELLS)
    notebook.cell("lab.add_agent(hx.Agent('claude'))\np = run.set_params('fit', {'depth': 3}, by='claude')")
    assert " @hx.node\n-def fit(load, depth=1):\n+def fit(load, depth=3):\n" in notebook.get("p.diff")


@pytest.mark.slow
def test_an_edit_of_a_default_that_params_overrides_gets_a_word(notebook):
    cell = CELLS[3].replace("@hx.node", '@hx.node(params={"depth": 3})')
    run_all(notebook, [*CELLS[:3], cell])
    said = notebook.cell(cell.replace("depth=1", "depth=9"), "c3") + notebook.cell("run.wait(30);")
    assert said.count("fit: the new default of depth has no effect") == 1


def test_the_error_of_a_node_that_waits_names_the_missing_one(notebook):
    run_all(notebook, ["@hx.node\ndef risk(clinical):\n    return 1", "@hx.node\ndef score(risk):\n    return 1"])
    with pytest.raises(hx.Refused, match=r"score is not in the graph: it needs risk.*defines the node clinical"):
        notebook.get("score.result()")
