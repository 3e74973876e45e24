"""The traceback on a screen names a notebook's cell, and has its line even if the kernel is gone."""

import linecache

import pytest

import hexdag_lab as hx
from hexdag_lab.lab.tracebacks import as_in_jupyter
from hexdag_lab.views.model import node_panel, run_panel

CELL = """import hexdag_lab as hx

@hx.node(
    params={"depth": 1},
)
def fit(depth):
    return 307 / depth
"""
FILE = "/tmp/ipykernel_4242/1234567.py"


def test_code_from_an_earlier_kernel_fails_with_its_line_and_without_the_temporary_file(lab, monkeypatch):
    names = {"__name__": "__main__"}
    with monkeypatch.context() as kernel:
        kernel.setitem(linecache.cache, FILE, (len(CELL), None, CELL.splitlines(keepends=True), FILE))
        exec(compile(CELL, FILE, "exec"), names)
        run = lab.start(hx.Dag.of(names["fit"]))
        run.wait(30)
    run.set_params("fit", {"depth": 0})
    with pytest.raises(hx.RunFailed):
        run.wait(30)

    in_panel = node_panel.failure_of(run.state, "fit")["trace"]
    [in_list] = run_panel.failures(run.state)
    below_cell = as_in_jupyter("ZeroDivisionError", "", run.state.nodes["fit"].failure.trace)
    for trace in (in_panel, in_list["trace"], below_cell):
        assert "Notebook cell, line 7, in fit" in trace
        assert "return 307 / depth" in trace
        assert "ipykernel" not in trace
