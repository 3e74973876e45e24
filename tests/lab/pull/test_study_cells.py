"""A pull into a notebook that still has the cells of a study's ideas."""

import json

import pytest

import hexdag_lab as hx
from tests.lab.pull.conftest import notebook_of, sources_in

HEAD = "import hexdag_lab as hx"
LOAD = "@hx.node\ndef load():\n    return [1, 2, 6]"
FIT = "@hx.node\ndef fit(load):\n    return max(load)"
OPEN = "study = run.improve('fit', may_change=['fit'])"

IMPORT = "from statistics import mean"
SHIFT = "SHIFT = 2"
MIDDLE = "def middle(load):\n    return mean(load) + SHIFT"
NEW_FIT = "def fit(middle):\n    return middle"
SUBMIT = "study.submit(code={'middle': middle, 'fit': fit})"
IDEA = {"middle": f"{IMPORT}\n{SHIFT}\n{MIDDLE}", "fit": NEW_FIT}
PULLED = [f"{IMPORT}\n\n{HEAD}", LOAD, f"{SHIFT}\n\n\n@hx.node\n{MIDDLE}", f"@hx.node\n{NEW_FIT}"]


def pulled(folder, cells, code=IDEA):
    run = folder.start("\n".join([HEAD, LOAD, FIT, "dag = hx.Dag.of(load, fit)"]))
    folder.approve(run.edit(code=code, by="claude"))
    path = folder.home / "work.ipynb"
    path.write_text(json.dumps(notebook_of(*cells)))
    run.pull(path)
    assert run.pull(path) == ""
    return sources_in(path)


@pytest.mark.parametrize(
    "below",
    [
        [OPEN, f"{IMPORT}\n{SHIFT}\n@hx.node\n{MIDDLE}\n@hx.node\n{NEW_FIT}\n{SUBMIT}", "study"],
        [OPEN, IMPORT, SHIFT, MIDDLE, NEW_FIT, SUBMIT],
        [
            f"{IMPORT}\n{SHIFT}\n{MIDDLE}\n{NEW_FIT}".replace("def fit", "def better"),
            SUBMIT.replace(": fit", ": better"),
        ],
    ],
    ids=["as nodes", "a cell each", "by another name"],
)
def test_the_graph_gets_all_that_the_idea_needs_and_its_cells_stay(folder, below):
    assert pulled(folder, [HEAD, LOAD, FIT, *below]) == [*PULLED, *below]


def test_a_node_below_the_study_is_still_hers(folder):
    assert pulled(folder, [HEAD, LOAD, OPEN, FIT]) == [*PULLED[:2], OPEN, *PULLED[2:]]


def test_a_new_last_node_is_written_once(folder):
    extra = "def extra(fit):\n    return fit"
    assert pulled(folder, [HEAD, LOAD, FIT, OPEN], {"extra": extra}) == [HEAD, LOAD, FIT, f"@hx.node\n{extra}", OPEN]


@pytest.mark.parametrize(("cell", "words"), [(FIT, "fit is defined twice"), ("SHIFT = 3", "SHIFT.* is different")])
def test_another_definition_that_is_no_idea_is_still_a_conflict(folder, cell, words):
    with pytest.raises(hx.Refused, match=words):
        pulled(folder, [HEAD, LOAD, FIT, OPEN, cell])
