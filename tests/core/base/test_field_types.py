"""Records are checked against the types of their fields, and converted where that loses nothing."""

from __future__ import annotations

from fractions import Fraction

import numpy as np
import pytest

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.field_types import checked
from hexdag_lab.core.base.serial import dumps
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.runs.agent_calls import Call
from hexdag_lab.core.votes.ballot import Choice


def test_a_record_that_fits_is_returned_as_it_is():
    ballot = ms.CastBallot(1.0, "p", "dana", Choice.APPROVE, nodes=("a",), most_lost=3)
    assert checked(ballot) is ballot


@pytest.mark.parametrize(
    ("given", "wanted"),
    [
        (ms.Judge(np.float64(1), np.str_("p"), "dana", np.bool_(True), None), ms.Judge(1.0, "p", "dana", True)),
        (
            ms.CastBallot(1.0, "p", "d", "reject"),
            ms.CastBallot(1.0, "p", "d", Choice.REJECT),
        ),
        (ms.PoolChanged(1.0, np.int64(2), 4.0, [{"gpu"}]), ms.PoolChanged(1.0, 2, 4, (frozenset({"gpu"}),))),
        (Call("run", "m", "p", cost=0.1), Call("run", "m", "p", cost=Fraction(1, 10))),
    ],
)
def test_values_that_mean_the_same_are_converted(given, wanted):
    assert dumps(checked(given)) == dumps(wanted)


@pytest.mark.parametrize(
    ("given", "said"),
    [
        (ms.Tick(float("nan")), "Tick.at must be a finite number"),
        (ms.Started(1.0, "n", 10**5000), "Started.fence must be a whole number"),
        (ms.Want(1.0, "dana", ("a", 2)), "Want.nodes must be a list in which each item is text"),
        (ms.Called(1.0, "a", Call("run", 5, "p")), "Call.model must be text, not 5"),
        (ms.CastBallot(1.0, "p", "dana", "maybe"), "CastBallot.choice must be one of approve, reject"),
    ],
    ids=range(5),
)
def test_an_error_names_the_field_and_what_it_takes(given, said):
    with pytest.raises(SchemaError, match=said):
        checked(given)
