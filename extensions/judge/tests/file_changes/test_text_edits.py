import ast

import pytest

from hexdag_lab.core.dag.cells import statements_of
from hexdag_lab.judge.file_changes.text_edits import span


@pytest.mark.parametrize(
    "cell",
    [
        "größe = 1; model.fit(X)",
        "%time model.fit(X)  # slow  ",
        "fitted = %time model.fit(X)",
        "%timeit -n 1 -r 3 model.fit(X)",
        "%prun -s cumulative model.fit(X)",
        "timeit model.fit(X)",
        "if X:\r\n    %timeit 'ä', model.fit(X)\r\n",
        ">>> if X:\n...     model.fit(X)",
        "In [12]: model.fit(X)",
        "X = 1\n>>> model.fit(X)",
        "'''\n>>> an example'''; model.fit(X)",
        "files = !ls\nmodel.fit(X)",
    ],
)
def test_code_is_found_where_she_has_written_it(cell):
    nodes = [node for statement in statements_of(cell) for node in ast.walk(statement)]
    names = [node for node in nodes if isinstance(node, ast.Name) and node.id != "get_ipython"]
    [call] = (node for node in nodes if isinstance(node, ast.Call) and ast.unparse(node) == "model.fit(X)")

    assert cell[slice(*span(cell, call))] == "model.fit(X)"
    assert [cell[slice(*span(cell, name))] for name in names] == [name.id for name in names]
