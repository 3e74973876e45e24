"""Nodes as people write them in a notebook: in lists, dicts, loops and sweeps, and with several outputs."""

import pytest

import hexdag_lab as hx

FIT = "@hx.node\ndef fit(depth):\n    return depth * 10"
SPLIT = "@hx.node(outputs=('train', 'test'))\ndef split():\n    return [1, 2], [3]"


@pytest.mark.parametrize(
    "cell",
    [
        "fit.sweep(depth=[2, 4])",
        "fits = fit.sweep(depth=[2, 4])",
        "fits = [fit.as_node(f'fit_{d}', depth=d) for d in (2, 4)]",
        "fits = {'all': {d: fit.as_node(f'fit_{d}', depth=d) for d in (2, 4)}}",
        "for d in (2, 4):\n    fit.as_node(f'fit_{d}', depth=d)",
        "def made(d):\n    return fit.as_node(f'fit_{d}', depth=d)\nfits = (made(2), made(4))",
        "fits = [hx.NodeSpec(f'fit_{d}', fit, params={'depth': d}) for d in (2, 4)]",
    ],
)
def test_nodes_in_containers_and_loops_join_the_graph_and_follow_their_function(notebook, cell):
    assert "waits" not in notebook.open().cells(FIT, cell, "run.status")
    assert notebook.get("run.wait(20)") == {"fit_2": 20, "fit_4": 40}
    notebook.cell(FIT.replace("10", "100"))
    assert notebook.get("run.wait(20)") == {"fit_2": 200, "fit_4": 400}


def test_functions_that_a_loop_defines_are_nodes_of_their_own(notebook):
    notebook.open().cell("for d in (2, 4):\n    @hx.node(name=f'fit_{d}')\n    def fit(depth=d):\n        return depth")
    assert notebook.get("run.wait(20)") == {"fit_2": 2, "fit_4": 4}


@pytest.mark.parametrize("wiring", ["total.after(a)", "a >> total", "total.as_node('more').after(a)"])
def test_wiring_that_is_not_kept_is_told_once_with_a_fix_that_works(notebook, wiring):
    total = "@hx.node\ndef total(**parts):\n    return sum(parts.values())\n"
    notebook.open().cells("@hx.node\ndef a():\n    return 7", "bits = 8\n256 >> bits")
    said = notebook.cell(total + wiring, "total") + notebook.cells("run.wait(20)", "run.wait(20)")
    assert said.count("changes nothing") == 1
    assert f"assign the result, as in wired = {wiring}" in said
    assert "changes nothing" not in notebook.cell(f"{total}wired = {wiring}", "total") + notebook.cell("run.status")
    assert notebook.get("wired.result(20)") == 7


def test_a_node_that_cannot_follow_its_function_says_so(notebook):
    notebook.open().cells(FIT, "fits = fit.sweep(depth=[2])", "run.wait(20)")
    said = notebook.cells("@hx.node\ndef fit(size=1):\n    return size", "run.status")
    assert "fit_2 stays as it is: fit_2: fit() has no parameter 'depth'" in said
    assert "no parameter 'depth'" in notebook.read("fits[0].result(20)")[1]


def test_values_that_leave_a_sweep_are_named(notebook):
    notebook.open().cell(FIT)
    notebook.cell("fits = fit.sweep(depth=[2, 4])", "sweep"), notebook.cell("run.wait(20)")
    notebook.cell("fits = fit.sweep(depth=[2])", "sweep")
    assert "no cell defines fit_4" in notebook.cell("run.wait(20)")


def test_a_node_that_a_cell_proposes_itself_is_left_to_that_proposal(notebook):
    notebook.open().cells(
        FIT, "lab.add_agent(hx.Agent('scout', role='executor'))", "deep = fit.as_node('deep', depth=9)"
    )
    notebook.cell("p = run.propose(run.dag.add_node(deep), by='scout')")
    notebook.cell("other = lab.start(hx.Dag.of(fit.as_node('elsewhere', depth=1)))")
    assert notebook.get("p.state, list(run.dag)") == ("OPEN", [])


@pytest.mark.slow
def test_outputs_reach_their_parameters_and_follow_edits(notebook):
    notebook.open().cells(SPLIT, "@hx.node\ndef sizes(train, test):\n    return len(train), len(test)")
    notebook.cell("train, test = split")
    assert notebook.get("list(sizes.result(20)), test.result(20)") == ([2, 1], [3])
    notebook.cell(SPLIT.replace("'test'", "'test', 'extra'") + ", [4]")
    assert notebook.get("run.wait(20)['extra']") == [4]
    notebook.cell(SPLIT.replace("[3]", "[3, 3]"))
    assert notebook.get("list(run.wait(20)['sizes']), sorted(run.dag)") == ([2, 2], ["sizes", "split", "test", "train"])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("cell", "error", "hint"),
    [
        ("fit.head()", AttributeError, r"fit is a node, not its result.*use fit.result\(\).head"),
        ("fit['price']", TypeError, r"fit.result\(\) has the value"),
        ("a, b = fit", TypeError, r"@hx.node\(outputs="),
        ("fit.as_node('deep').shape", AttributeError, r"use deep.result\(\).shape"),
        ("fit.result(20)", hx.Refused, "nothing fills its parameter 'depth'"),
    ],
)
def test_a_node_that_is_taken_for_its_result_points_the_way(notebook, cell, error, hint):
    notebook.open().cell(FIT)
    with pytest.raises(error, match=hint):
        notebook.cell(cell)
