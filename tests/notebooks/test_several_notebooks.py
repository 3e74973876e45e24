"""Several notebooks on one lab, and notebooks that are executed without a browser. Each has a real kernel."""

import os
import signal
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

import nbformat
import pytest
from nbclient import NotebookClient

from tests.notebooks.kernels import Kernel

pytestmark = [pytest.mark.kernel, pytest.mark.slow]

OPEN = "import time, pathlib, hexdag_lab as hx\nlab = hx.Lab(pool='inline', owner='dana')\nrun = lab.live({})"
LOAD = "@hx.node\ndef load():\n    return {!r}"
GATED = """
@hx.node
def gated():
    pathlib.Path("began").touch()
    while not pathlib.Path("gate").exists():
        time.sleep(0.01)
    return 7
run.status
"""


@pytest.fixture
def notebook(tmp_path):
    with ExitStack() as kernels:

        def opened(name, first=None):
            kernel = Kernel(tmp_path, notebook=name)
            kernels.callback(kernel.close)
            kernel.run(first or OPEN.format(""))
            return kernel

        yield opened


def said(kernel, expression):
    return kernel.run(f"print({expression})").text.strip().splitlines()[-1]


def kill(kernel):
    os.kill(int(said(kernel, "__import__('os').getpid()")), signal.SIGKILL)


def test_a_second_notebook_has_its_own_run_and_can_edit_it_right_after_the_first_has_closed(notebook):
    sales, costs = notebook("sales.ipynb"), notebook("costs.ipynb")
    sales.run(LOAD.format("sales")), costs.run(LOAD.format("costs"))
    assert said(sales, "run.id, run.wait(20), lab.leads") == "sales {'load': 'sales'} True"
    assert said(costs, "run.id, run.wait(20), lab.leads") == "costs {'load': 'costs'} False"
    sales.run("lab.close()")
    costs.run(LOAD.format("new costs"))
    assert said(costs, "run.wait(20), lab.leads") == "{'load': 'new costs'} True"
    sales.run(OPEN.format("")), sales.run(LOAD.format("new sales"))
    assert said(sales, "run.wait(20), lab.leads") == "{'load': 'new sales'} False"


def test_waits_observers_and_agents_continue_when_the_leading_kernel_is_killed(notebook, tmp_path):
    first, second = notebook("first.ipynb"), notebook("second.ipynb")
    second.run("seen, feed, start = [], run.feed, run.state.seq\nrun.observe(lambda event: seen.append(event.seq))")
    second.run("heard = []\nlab.add_agent(hx.Agent('eye', on_event=lambda event, context: heard.append(event.kind)))")
    second.run(GATED)
    second.until((tmp_path / "began").exists, "the node runs in the first kernel")
    waiting = second.start("print(run.wait(50))")
    kill(first)
    (tmp_path / "gate").touch()
    assert (second.ended(waiting).text.strip(), waiting.error) == ("{'gated': 7}", "")
    assert said(second, "lab.leads, run.feed is feed, 'NodeSucceeded' in heard") == "True True True"
    second.until(lambda: said(second, "seen == list(range(start + 1, run.state.seq + 1))") == "True", "each event once")


def test_the_notebook_that_takes_the_lead_continues_the_run_of_a_third_one(notebook, tmp_path):
    first, *others = (notebook(f"{name}.ipynb") for name in "abc")
    for kernel in others:
        kernel.run(GATED)
    first.run("lab.close()")
    (tmp_path / "gate").touch()
    assert [said(kernel, "run.wait(50)") for kernel in others] == ["{'gated': 7}"] * 2
    assert sorted(said(kernel, "lab.leads") for kernel in others) == ["False", "True"]


def test_a_run_that_was_left_unfinished_continues_under_another_notebook(notebook, tmp_path):
    mine = notebook("mine.ipynb")
    mine.run(GATED), mine.run("lab.close()")
    other = notebook("other.ipynb")
    mine.run("lab = hx.Lab(pool='inline', owner='dana')\nrun = lab.attach('mine')")
    assert said(other, "[row.led for row in lab.runs()]") == "[True, True]"
    (tmp_path / "gate").touch()
    assert said(mine, "run.wait(50), lab.leads") == "{'gated': 7} False"


def test_only_a_kernel_that_lives_under_its_name_holds_a_run(notebook, tmp_path):
    (tmp_path / "one.ipynb").touch()
    one = notebook("one.ipynb", OPEN.format("'r'"))
    two = notebook("two.ipynb", "pass")
    assert f"the notebook {tmp_path / 'one.ipynb'} already follows run r" in two.fails(OPEN.format("'r'"))
    (tmp_path / "one.ipynb").rename(tmp_path / "uno.ipynb")
    two.run(OPEN.format("'r'"))
    assert "two.ipynb already follows run r" in one.fails(OPEN.format("'r'"))
    two.run("lab.close()")
    one.run(OPEN.format("'r'"))
    kill(one)
    two.until(lambda: not two.fails(OPEN.format("'r'")), "the killed kernel holds nothing")


def saved(path, value):
    cells = (
        OPEN.format(""),
        LOAD.format(value),
        "run.wait(20)",
        "print(run.id, run.results(), run.state.nodes['load'].started)",
    )
    book = nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(cell) for cell in cells])
    nbformat.write(book, path)
    return book


def printed(book):
    return book.cells[-1].outputs[-1].text.strip()


@pytest.fixture
def headless(tmp_path, monkeypatch):
    monkeypatch.delenv("JPY_SESSION_NAME", raising=False)
    monkeypatch.setenv("PATH", f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}")
    monkeypatch.chdir(tmp_path)


NBCONVERT = [sys.executable, "-m", "nbconvert", "--to", "notebook", "--execute", "--output", "out.ipynb"]


@pytest.mark.usefixtures("headless")
def test_nbconvert_finds_the_run_of_its_notebook_again_also_after_a_rename(tmp_path):
    saved("sales.ipynb", 1), saved("costs.ipynb", 2)
    subprocess.run([*NBCONVERT, "sales.ipynb"], check=True)
    assert printed(nbformat.read("out.ipynb", 4)) == "sales {'load': 1} 1"
    Path("sales.ipynb").rename("revenue.ipynb")
    subprocess.run([*NBCONVERT, "revenue.ipynb"], check=True)
    assert printed(nbformat.read("out.ipynb", 4)) == "sales {'load': 1} 1"


@pytest.mark.usefixtures("headless")
def test_a_notebook_that_another_one_executes_does_not_take_its_run(notebook):
    saved("inner.ipynb", 1)
    notebook("outer.ipynb").run(f"import subprocess\nsubprocess.run({[*NBCONVERT, 'inner.ipynb']}, check=True)")
    assert printed(nbformat.read("out.ipynb", 4)) == "inner {'load': 1} 1"


@pytest.mark.usefixtures("headless")
def test_nbclient_executes_a_notebook_twice_without_repeating_its_work():
    book = saved("report.ipynb", 3)
    assert [printed(NotebookClient(book, kernel_name="python3").execute()) for _ in range(2)] == [
        "report-headless {'load': 3} 1"
    ] * 2
