"""What `hexdag-lab run` prints of the results."""

import numpy as np
import pytest

from hexdag_lab.cli.one_line import one_line

GRAPH = """\
import pandas as pd
import hexdag_lab as hx

def table(): return pd.DataFrame({"x": range(500), "y": range(500)})
def weights(table): return table.x
def accuracy(weights): return {"rows": weights, "accuracy": 0.75}

dag = hx.Dag.of(table, weights, accuracy)
"""


@pytest.mark.parametrize("value", [3, "Größe", None, (1,), [], {"b": 0.5, "a": [1, 2]}, np.arange(3), list(range(20))])
def test_a_short_value_is_its_repr(value):
    assert one_line(value) == repr(value)


@pytest.mark.parametrize(
    ("value", "line"),
    [
        (np.zeros((3, 4)), "<ndarray of 3 x 4>"),
        (list(range(5000)), "<list of 5,000>"),
        ({"errors": list(range(500)), "rmse": 0.25}, "{'errors': <list of 500>, 'rmse': 0.25}"),
        ((np.eye(2), 0.25), "(<ndarray of 2 x 2>, 0.25)"),
        ("x" * 500, "'" + "x" * 158 + "…"),
    ],
)
def test_a_long_value_leaves_the_numbers_beside_it_in_sight(value, line):
    assert one_line(value) == line


@pytest.mark.slow
def test_run_prints_a_line_for_each_result_and_the_score_last(shell):
    (shell.home / "tables.py").write_text(GRAPH)
    assert shell.run("run", "tables.py", "--pool", "inline").stdout.splitlines()[-3:] == [
        "table = <DataFrame of 500 x 2>",
        "weights = <Series of 500>",
        "accuracy = {'rows': <Series of 500>, 'accuracy': 0.75}",
    ]
