"""A decided option is part of the answer, so a question's cell keeps it."""

import pytest

from hexdag_lab.lab.notebook.taken_answers import take_answer
from tests.agents.llm.computing.assuming import assume
from tests.agents.llm.computing.kit import COMPUTES
from tests.lab.notebook.asking_kit import PATIENCE, team  # noqa: F401

pytestmark = [*COMPUTES, pytest.mark.slow]


@pytest.mark.parametrize("pool", ["inline", pytest.param("dask", marks=pytest.mark.dask)])
def test_a_notebook_and_its_copy_keep_the_option(notebook, team, monkeypatch, tmp_path, pool):  # noqa: F811
    team.analyst._script = assume

    def run_all(name, *cells):
        notebook.close()
        monkeypatch.setenv("JPY_SESSION_NAME", str(tmp_path / f"{name}.ipynb"))
        notebook.restart()
        notebook.cells(team.first_cell(pool=pool), "sales = 0")
        notebook.cells("%%ask a(sales)\nTake <10>", "%%ask b(sales)\nTake <20>", *cells)
        return notebook.get("a.result(), b.result()")

    decide = "lab.live().decide('refunds', 'ignored', only=a)"
    assert run_all("march", decide) == (11, 20)
    calls = team.calls
    assert run_all("march", decide) == (11, 20)
    assert run_all("march", "sales = 100", "%%ask a(sales)\nTake <10>") == (111, 20)
    assert run_all("april") == (11, 20)
    assert team.calls == calls


def test_a_question_has_its_readings_and_its_taken_code_the_decided_option(notebook, team):  # noqa: F811
    team.analyst._script = assume
    notebook.cells(team.first_cell(), "sales = 0\nrefunds = 'a table'", "%%ask a(sales)\nTake <10>")
    assert notebook.get("a.assumptions()")["refunds"].results == {"subtracted": 10, "ignored": 11}
    notebook.cell("lab.live().decide('refunds', 'ignored')\na.result()")
    notebook.cell(take_answer(notebook.get("lab.live().state"), "a", [], notebook.shell.user_ns).cell)
    assert notebook.get("a") == 11


def test_a_later_input_with_the_name_of_an_assumption_is_not_its_option(notebook, team):  # noqa: F811
    team.analyst._script = assume
    notebook.cells(team.first_cell(), "run = lab.live(inputs={'sales': 0})")
    notebook.cell(f"a = hx.task('analyst', 'Take <10>', name='a')\nrun.propose(run.dag.add_node(a)).wait({PATIENCE})")
    notebook.cell(f"run.wait({PATIENCE})\nrun = lab.live(inputs={{'sales': 100, 'refunds': 'a table'}})")
    run = notebook.get("run")
    assert run.wait(PATIENCE)["a"] == 110
    assert run.assumptions("a")["refunds"].results == {"subtracted": 110, "ignored": 111}
    exported = {}
    exec(run.code(), exported)
    assert notebook.get("lab").start(exported["dag"], inputs=exported["inputs"]).wait(PATIENCE)["a"] == 110
