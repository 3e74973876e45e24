"""Notebooks with `%%ask` in real kernels, on the default pool."""

import subprocess
import sys

import nbformat
import pytest
from nbclient import NotebookClient
from nbformat.v4 import new_code_cell, new_notebook

from tests.agents.llm.computing.kit import COMPUTES
from tests.lab.notebook.asking_kit import DOUBLE, PATIENCE, TOTAL, team  # noqa: F401
from tests.notebooks.kernels import ROOT, Kernel

pytestmark = [*COMPUTES, pytest.mark.kernel, pytest.mark.slow]

SALES = "import pandas as pd\nsales = pd.Series([1, 2, 3], index=['north', 'south', 'west'])"


def first_cell(team):  # noqa: F811
    return team.first_cell("workers=1", agents=("analyst", "reviewer"), pool="dask")


def test_nbclient_saves_the_answers_and_nbval_finds_the_same_without_a_model(team, tmp_path, monkeypatch):  # noqa: F811
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    monkeypatch.setenv("JPY_SESSION_NAME", str(tmp_path / "sales.ipynb"))
    texts = [first_cell(team), SALES, TOTAL, DOUBLE, "print(double.result())", "lab.close()"]
    book = NotebookClient(new_notebook(cells=[new_code_cell(text) for text in texts]), kernel_name="python3").execute()
    assert ("It is sum(sales)." in str(book.cells[2].outputs), book.cells[4].outputs[0].text) == (True, "12\n")
    nbformat.write(book, "sales.ipynb")
    calls = team.calls
    nbval = ["-p", "tests.notebooks.nbval_kernels", "--nbval", "--nbval-current-env", "sales.ipynb"]
    done = subprocess.run([sys.executable, "-m", "pytest", *nbval], capture_output=True, text=True, check=False)
    assert (done.returncode, team.calls) == (0, calls), done.stdout


def test_a_question_outlasts_an_interrupt_and_a_restart(team, tmp_path):  # noqa: F811
    kernel = Kernel(tmp_path, notebook="sales.ipynb")

    def run_all():
        for text in (first_cell(team), SALES, TOTAL, DOUBLE):
            kernel.run(text)

    try:
        team.reviewer.close()
        run_all()
        assert team.reviewer.reached.wait(PATIENCE)
        waiting = kernel.start("print('waiting', flush=True)\ndouble.result()")
        kernel.until(lambda: waiting.text)
        kernel.interrupt()
        assert "KeyboardInterrupt" in kernel.ended(waiting).error
        kernel.restart()
        team.reviewer.opened.set()
        run_all()
        assert kernel.run("print(double.result())").text.endswith("12\n")
        assert sum(request.body["model"] != "reviewer" for request in team.server.asked) == 4
        kernel.run("lab.close()")
    finally:
        kernel.close()
