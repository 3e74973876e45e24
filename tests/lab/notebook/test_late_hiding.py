"""`preview=False` alone does not change a node of a run, and its author is told."""

import warnings

import pytest

import hexdag_lab as hx
from hexdag_lab.core.runs.result_metrics import is_hidden

NODE = """
@hx.node({})
def salaries():
    return 123_457
"""
WARNING = "salaries now has preview=False, but that alone does not change the run"


def salaries():
    return 123_457


def test_a_cell_that_only_adds_the_option_warns_and_the_advice_hides_the_result(notebook):
    notebook.cells("lab = hx.Lab(pool='inline')", "run = lab.live('r')", NODE.format(""), "run.wait(60)")

    with pytest.warns(UserWarning, match=WARNING):
        notebook.cell(NODE.format("preview=False"))
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        for _ in range(2):
            notebook.cells(NODE.format("preview=False, version='2'"), "run.wait(60)")

    assert [warning for warning in caught if WARNING in str(warning.message)] == []
    assert is_hidden(notebook.get("run").state.nodes["salaries"])


def test_a_reload_that_only_adds_the_option_warns_and_the_advice_hides_the_result(lab):
    run = lab.start(hx.Dag.of(salaries))
    run.wait(60)

    with pytest.warns(UserWarning, match=WARNING):
        run.reload(hx.node(preview=False)(salaries))
    run.reload(hx.node(preview=False, version="2")(salaries), rerun=True)
    run.wait(60)

    assert is_hidden(run.state.nodes["salaries"])
