"""New parameters may name a global of the notebook that a node's stored code lacks."""

import pytest

COUNT = """
import pandas as pd

PEOPLE = pd.DataFrame({"age": [20, 40, 70]})
ADULT, SENIOR = 18, 65

def matching(rule):
    return PEOPLE.query(rule)

@hx.node(cache=True)
def count(rule="age > @ADULT"):
    return len(matching(rule))

lab = hx.Lab(pool="inline", store="memory://")
first, second = (lab.start(hx.Dag.of(count)) for _ in range(2))
first.wait(60), second.wait(60)
PEOPLE = PEOPLE.head(0)
"""


@pytest.mark.slow
def test_a_helper_gets_only_that_global_and_the_cache_tells_its_values_apart(notebook):
    notebook.cell(COUNT)

    with pytest.warns(UserWarning, match="without your edit of PEOPLE"):
        notebook.cells(
            "first.set_params('count', {'rule': 'age > @SENIOR'}).wait(60)\nfirst.wait(60)",
            "SENIOR = 30",
            "second.set_params('count', {'rule': 'age > @SENIOR'}).wait(60)",
        )

    assert notebook.get("first.wait(60), second.wait(60)") == ({"count": 1}, {"count": 2})
