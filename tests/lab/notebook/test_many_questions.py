"""A cell looks only at the questions that have changed."""

import pytest

from hexdag_lab.lab.notebook import graph_update
from tests.agents.llm.computing.kit import COMPUTES
from tests.lab.notebook.asking_kit import DOUBLE, TOTAL, team  # noqa: F401

pytestmark = [*COMPUTES, pytest.mark.slow]


def test_a_cell_compares_only_its_own_question_with_the_run(notebook, team, monkeypatch):  # noqa: F811
    team.analyst.close()
    notebook.cells(team.first_cell(), "sales = [1, 2, 3]", TOTAL, DOUBLE)
    compared, update = set(), graph_update.graph_update

    def watched_update(state, defined, **options):
        compared.update((spec.name for spec in defined), options["unsettled"])
        return update(state, defined, **options)

    monkeypatch.setattr(graph_update, "graph_update", watched_update)
    notebook.cells("x = 1", TOTAL.replace("total", "later"))
    assert compared == {"later"}
    team.analyst.opened.set()
    assert notebook.get("later.result()") == 6
