"""Her screens name a cell by the number beside it, while programs and agents count cells from the top."""

import re

import pytest

import hexdag_lab as hx
from hexdag_lab.core.dag.cells import place
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.code.display.text_diff import Differ
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.regions import with_regions

PROMPTS = ((4, 12), (6, 3))


def graph(texts):
    def cells(file, texts, look):
        return texts

    params = {"file": "model.ipynb", "texts": texts, "look": ""}
    return hx.Dag.of(NodeSpec("cells", cells, params=params))


@pytest.mark.parametrize(
    ("first", "last", "name"),
    [(4, 0, "cell [12]"), (4, 4, "cell [12]"), (4, 6, "cells [12] down to [3]"), (5, 0, "cell 5"), (4, 5, "cells 4-5")],
)
def test_only_cells_that_were_run_have_a_number_on_screen(first, last, name):
    assert place("model.ipynb", first, last, prompts=PROMPTS) == name


def test_a_diff_keeps_both_of_two_cells_that_show_the_same_number():
    old = graph({"4": "rate = 1", "6": "guess = rate"})
    new = with_regions(old.nodes["cells"], {4: "rate = 2", 6: "guess = 2 * rate"})
    differ = Differ(("a", "b"), lambda name, value: True, prompts=((4, 1), (6, 1)))
    differ.graph(old, Changeset.on(old).replace_node("cells", new))
    assert re.findall(r"^\+(\w.*)", differ.result().text, re.MULTILINE) == ["rate = 2", "guess = 2 * rate"]
