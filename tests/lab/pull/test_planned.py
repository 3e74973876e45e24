"""A pull writes the `inputs=` by which a planner has wired its nodes."""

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


def test_two_versions_of_a_new_cell_are_one_hunk():
    old = SourceCell("a.ipynb", None, 'w = hx.NodeSpec("w", write)', True)
    new = SourceCell("a.ipynb", None, 'w = hx.NodeSpec("w", write, params={"words": 100})', True)
    assert list(changed_cells([old], [new])) == [(old, new)]
