"""The history of a node, and the three-way merge that the live notebook and `pull` share."""

from types import SimpleNamespace

import pytest

import hexdag_lab as hx
from hexdag_lab.core.machine.history import ABSENT, divergence_of, merged_values, rebased, revisions_of, three_way
from hexdag_lab.core.machine.state import Version


def fit(depth=1):
    return depth


def better_fit(depth=1):
    return depth + 1


FIRST, DEEPER, DEEPEST = (hx.NodeSpec("fit", fit, params={"depth": depth}) for depth in (1, 2, 3))
BETTER = hx.NodeSpec("fit", better_fit)


def run_of(*changes):
    """A run in which each pair is an author and the node after her change. "cells" are those of the owner, Ada."""
    versions = [
        Version(number, hx.Dag.of(*filter(None, [spec])), "ada" if by == "cells" else by, from_cells=by == "cells")
        for number, (by, spec) in enumerate(changes, 1)
    ]
    return SimpleNamespace(versions=versions)


def test_a_revision_says_who_made_it_and_an_unchanged_node_has_none():
    run = run_of(("ada", FIRST), ("bot", FIRST), ("bot", DEEPER), ("ada", BETTER), ("ada", FIRST), ("cells", None))
    origins = [(revision.version.number, revision.origin) for revision in revisions_of(run, "fit")]
    assert origins == [(1, "start"), (3, "proposal"), (4, "reload"), (5, "proposal"), (6, "cells")]


@pytest.mark.parametrize(
    ("mine", "theirs", "base", "winner"),
    [
        (2, 2, 1, "same"),
        (1, 2, 1, "theirs"),
        ("pulled", 2, 1, "theirs"),
        (3, 1, 1, "mine"),
        (3, 2, 1, "conflict"),
        (3, 2, ABSENT, "conflict"),
    ],
)
def test_the_side_that_has_changed_wins(mine, theirs, base, winner):
    assert three_way(mine, theirs, base=base, earlier=["pulled"]) == winner


def test_values_are_merged_one_by_one_and_the_owner_wins_a_conflict():
    merged = merged_values(
        base={"voted": 1, "edited": 1, "both": 1, "voted_out": 1, "deleted": 1},
        theirs={"voted": 2, "edited": 1, "both": 2, "deleted": 1, "voted_in": 2},
        mine={"voted": 1, "edited": 3, "both": 3, "voted_out": 1, "added": 3},
    )
    assert merged == {"voted": 2, "edited": 3, "both": 3, "voted_in": 2, "added": 3}


def test_a_node_diverges_from_its_cell_until_the_cell_replaces_it():
    changes = ("cells", FIRST), ("bot", DEEPER), ("bot", DEEPEST)
    assert divergence_of(run_of(*changes), "fit") == (FIRST, True, DEEPEST, (DEEPER, DEEPEST))
    assert not divergence_of(run_of(*changes, ("cells", BETTER)), "fit").decided


def test_a_cell_that_has_taken_an_earlier_approval_is_the_base_and_no_edit():
    past = divergence_of(run_of(("cells", FIRST), ("bot", DEEPER), ("bot", DEEPEST)), "fit")
    assert rebased(past, DEEPER) == past._replace(given=DEEPER)
