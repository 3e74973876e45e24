"""A pull writes the `inputs=` by which a planner has wired its nodes."""

import statistics

import pytest

import hexdag_lab as hx
from hexdag_lab.lab.pull.cells import SourceCell, changed_cells
from tests.lab.pull.conftest import PIPELINE


@pytest.mark.slow
@pytest.mark.parametrize("decorator", ["", "@hx.node\n"])
def test_a_new_node_is_pulled_with_its_inputs_and_so_is_a_change_of_them(folder, decorator):
    run = folder.start(
        PIPELINE.replace("dag =", f"{decorator}def pair(left, right=0):\n    return [left, right]\n\n\ndag =")
    )
    spec = hx.NodeSpec("pair_1", folder.module().pair, inputs={"left": "fit", "right": "load"})
    folder.approve(run.propose(hx.Changeset.on(run.dag).add_node(spec), by="claude"))
    assert 'pair, inputs={"left": "fit", "right": "load"})' in folder.pulled()
    rewired = folder.replace("pair_1", inputs={"left": "fit"}).remove_edge("load", "pair_1")
    folder.approve(run.propose(rewired, by="claude"))
    assert 'pair, inputs={"left": "fit"})' in folder.pulled()


@pytest.mark.parametrize("is_imported", [True, False])
@pytest.mark.parametrize("names", [["mean"], ["average", "mean"], ["mean", "middle"]])
def test_a_new_node_may_have_the_name_of_its_imported_function(folder, is_imported, names):
    imports = "import math\nfrom statistics import mean\n" if is_imported else "import math\n"
    run = folder.start(PIPELINE.replace("import math\n", imports))
    change = hx.Changeset.on(run.dag)
    for name in names:
        change = change.add_node(hx.NodeSpec(name, statistics.mean, inputs={"data": "load"}))
    change = change.add_node(run.dag.nodes["report"].but(name="again", inputs={"fit": "mean"}))
    folder.approve(run.propose(change, by="claude"))
    assert 'mean_node = hx.NodeSpec("mean", mean, inputs={"data": "load"})' in folder.pulled()


def test_a_new_function_may_serve_a_node_of_its_own_name_and_an_earlier_one(folder):
    run = folder.start()
    total = folder.colleague(("dag =", "def total(load, start=0):\n    return sum(load, start)\n\n\ndag =")).total
    change = hx.Changeset.on(run.dag).add_node(hx.NodeSpec("total", total, params={"start": 5}))
    folder.approve(run.propose(change.add_node(hx.NodeSpec("plain_total", total)), by="claude"))
    assert folder.pulled().count("def total(") == 1


def test_two_versions_of_a_new_cell_are_one_hunk():
    old = SourceCell("a.ipynb", None, 'w = hx.NodeSpec("w", write)', True)
    new = SourceCell("a.ipynb", None, 'w = hx.NodeSpec("w", write, params={"words": 100})', True)
    assert list(changed_cells([old], [new])) == [(old, new)]
