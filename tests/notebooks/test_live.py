"""A run whose graph follows the notebook's cells, where it takes a real kernel; see `tests/lab/notebook`."""

import pytest

from tests.notebooks.kernels import Kernel

pytestmark = pytest.mark.kernel

OPEN = """
import time
import hexdag_lab as hx
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.lab.notebook import live_graph
live_graph.IDLE = 0.3
lab = hx.Lab(pool="inline", owner="dana")
run = lab.live("mine")
def attempts():
    return {name: rec.started for name, rec in connection_of(lab).feed("mine").state.nodes.items()}
"""
LOAD = """
@hx.node
def load():
    return [3, 1, 2]
"""
MOST = """
@hx.node
def most(load):
    return max(load)
"""


@pytest.fixture(scope="module")
def kernel(tmp_path_factory):
    kernel = Kernel(tmp_path_factory.mktemp("live"))
    kernel.run(OPEN)
    yield kernel
    kernel.close()


def said(kernel, expression):
    return kernel.run(f"print({expression})").text.strip()


@pytest.mark.slow
def test_a_pause_between_cells_is_enough(kernel):
    kernel.run(LOAD)
    kernel.run(
        "from hexdag_lab.lab.lab import connection_of\n"
        "feed = connection_of(lab).feed('mine')\n"
        "feed.observe(lambda event: event.kind == 'NodeSucceeded' and open(event.node, 'w').close())\n"
        "@hx.node\ndef least(load):\n    return min(load)"
    )
    kernel.until((kernel.folder / "least").exists, "it has run, though no cell has asked for it")


@pytest.mark.slow
def test_restart_and_run_all_repeats_nothing(kernel):
    for cell in (LOAD, MOST, "@hx.node\ndef late(load):\n    return 1"):
        kernel.run(cell)
    assert said(kernel, "run.wait(20)['most']") == "3"
    before = said(kernel, "attempts()")
    kernel.run("lab.close()")
    kernel.restart()
    cells = [kernel.run(cell) for cell in (OPEN, LOAD, MOST, "print(run.wait(20)['most'], attempts())")]
    text = "".join(cell.text for cell in cells)
    assert f"3 {before}" in text
    assert "no cell defines" not in text, "the cell of late may still come"


@pytest.mark.slow
def test_another_notebook_is_asked_whether_to_take_over(kernel):
    other = Kernel(kernel.folder)
    try:
        error = other.ended(other.start(OPEN.replace('lab = hx.Lab(pool="inline"', "lab = hx.Lab(leader=False"))).error
        assert "already follows run mine; run.follow(take_over=True)" in error
        other.run("run = lab.attach('mine').follow(take_over=True)")
        assert "follows run mine now" in kernel.run("run.status").text
    finally:
        other.close()
