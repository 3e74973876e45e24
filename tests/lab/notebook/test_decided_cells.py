"""A decided option is part of the answer, so a question's cell keeps it."""

import pytest

from tests.agents.llm.computing.assuming import assume
from tests.agents.llm.computing.kit import COMPUTES
from tests.lab.notebook.asking_kit import team  # noqa: F401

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
