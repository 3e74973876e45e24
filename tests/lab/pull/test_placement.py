"""Where a pull puts a new node in a notebook."""

import json

import pytest

from tests.lab.pull.conftest import notebook_of, sources_in

HEAD = "import hexdag_lab as hx"
HALF = "def half(x):\n    return x / 2"
LOAD = '@hx.node(outputs=("rows", "labels"))\ndef load():\n    return 8, 1'
FIT = "@hx.node\ndef fit(rows):\n    return rows"
REPORT = "@hx.node\ndef report(fit):\n    return half(fit)"
WAIT = "run.wait()"
GRAPH = "dag = hx.Dag.of(load, fit, report)"

SCALED = "def scaled(rows):\n    return half(rows)"
NEW_FIT = "def fit(scaled):\n    return scaled"
BETWEEN = {"scaled": SCALED, "fit": NEW_FIT}


def node(function):
    return f"@hx.node\n{function}"


def together(*statements):
    return "\n\n\n".join(statements)


def pulled(folder, cells, code):
    run = folder.start(together(HEAD, HALF, LOAD, FIT, REPORT, GRAPH))
    folder.approve(run.edit(code=code, by="claude"))
    path = folder.home / "work.ipynb"
    path.write_text(json.dumps(notebook_of(*cells)))
    run.pull(path)
    assert run.pull(path) == ""
    return sources_in(path)


@pytest.mark.parametrize(("end", "new_end"), [(WAIT, WAIT), (GRAPH, GRAPH.replace(")", ", scaled)"))])
def test_a_new_node_gets_a_cell_before_its_first_consumer(folder, end, new_end):
    cells = pulled(folder, [HEAD, HALF, LOAD, FIT, together(REPORT, end)], BETWEEN)
    assert cells == [HEAD, HALF, LOAD, node(SCALED), node(NEW_FIT), together(REPORT, new_end)]


def test_new_nodes_stand_in_the_order_in_which_they_run(folder):
    shifted = "def shifted(rows):\n    return rows + 1"
    scaled = SCALED.replace("rows", "shifted")
    cells = pulled(folder, [HEAD, HALF, LOAD, FIT, REPORT], {**BETWEEN, "scaled": scaled, "shifted": shifted})
    assert cells == [HEAD, HALF, LOAD, node(shifted), node(scaled), node(NEW_FIT), REPORT]


@pytest.mark.parametrize("shared", [HEAD, HALF, LOAD], ids=["import", "helper", "upstream"])
def test_it_joins_its_consumers_cell_if_that_defines_what_it_uses(folder, shared):
    others = [cell for cell in (HEAD, HALF, LOAD) if cell != shared]
    cells = pulled(folder, [*others, together(shared, FIT), REPORT], BETWEEN)
    assert cells == [*others, together(shared, node(SCALED), node(NEW_FIT)), REPORT]


def test_it_never_stands_above_a_helper_that_it_calls(folder):
    cells = pulled(folder, [HEAD, LOAD, FIT, HALF, REPORT, WAIT], BETWEEN)
    assert cells == [HEAD, LOAD, node(NEW_FIT), HALF, node(SCALED), REPORT, WAIT]


def test_a_node_without_a_consumer_stands_before_the_wait(folder):
    extra = "def extra(report):\n    return report"
    cells = pulled(folder, [HEAD, HALF, LOAD, FIT, together(REPORT, WAIT)], {"extra": extra})
    assert cells[-1] == together(REPORT, node(extra), WAIT)
