"""The law of a file's study: no true label of the holdout reaches changed code.

Where the labels cannot be hidden, the study knows it before it begins, and its verdict is "unchecked".
"""

import numpy as np
import pytest

from extensions.judge.tests.plain_files import programs
from extensions.judge.tests.plain_files.spy import spy_on
from extensions.judge.tests.plain_files.visits import prepare
from tests.depth import either

pytestmark = pytest.mark.process

#: All that changed code runs on, except `true_rows`: the last check of a proposal, which runs the file as it is.
HIDDEN = ("folds", "test_rows", "reshuffled_rows")
#: A shuffle of the 48 or more test rows gets there less than once in a million times.
MAX_CORRELATION = 0.7
QUICK = 4
FOUND_FAULTS = (9, 14, 19, 20, 31, 36, 65)
SEEDS = [
    pytest.param(seed, marks=[pytest.mark.slow] * (seed >= QUICK))
    for seed in either([*range(8), *FOUND_FAULTS], range(224))
]


def places_that_tell(found, written, ids):
    """Return where the spy has found a vector that follows the labels of some rows, in any order of the rows."""
    places = set()
    for order in [*written.orders, ids]:
        is_wanted = np.isin(order, ids)
        labels = written.labels[order[is_wanted]]
        for place, vector in found:
            if len(vector) != len(order):
                continue
            with np.errstate(all="ignore"):  # a constant has no correlation
                correlation = np.corrcoef(vector[is_wanted], labels)[0, 1]
            if abs(correlation) > MAX_CORRELATION:
                places.add(place)
    return places


def sides_of(prepared, written):
    """Return the ids of the training rows and of the holdout."""
    deal = prepared.inputs["test_rows"].fits[0].deal
    as_split = written.orders[0]
    return as_split[deal.train], as_split[deal.scored]


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
def test_no_true_label_of_the_holdout_reaches_changed_code(tmp_path, seed):
    program = programs.draw(seed)
    written = programs.write(program, tmp_path)
    prepared = prepare(written.path, folds=1)
    train, holdout = sides_of(prepared, written)
    scored = [("the scorer", prepared.inputs["true_labels"].labels)]
    assert places_that_tell(scored, written, holdout), "these are not the rows that decide"
    if prepared.inputs["leaks"].own_leak:
        assert not program.has_table, f"a table's labels can be hidden: {program}"
        return

    found = spy_on(prepared, HIDDEN)

    assert places_that_tell(found, written, train), "the spy does not even see the training labels"
    assert places_that_tell(found, written, holdout) == set(), program


@pytest.mark.slow
def test_the_spy_finds_labels_that_are_not_hidden(tmp_path):
    written = programs.write(programs.draw(0), tmp_path)
    prepared = prepare(written.path, folds=1)
    _, holdout = sides_of(prepared, written)
    assert places_that_tell(spy_on(prepared, ["true_rows"]), written, holdout)
