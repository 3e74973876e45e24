"""A record that has gained a field since it was pickled gives it its default. Users' own policies hold such pickles."""

import copy
import pickle
from dataclasses import dataclass, field, fields

import pytest

import hexdag_lab as hx
from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.errors import SchemaError

#: What 0.8 writes for `hx.LogOdds(cost_false_accept=5)`.
LOG_ODDS = (
    b"ccopy_reg\n_reconstructor\np0\n(chexdag_lab.core.votes.policies.log_odds\nLogOdds\np1\nc__builtin__\nobject\np2\n"
    b"Ntp3\nRp4\n(lp5\ncfractions\nFraction\np6\n(I1\nI2\ntp7\nRp8\nag6\n(I5\nI1\ntp9\nRp10\nag6\n(I1\nI1\ntp11\nRp12\n"
    b"ag6\n(I0\nI1\ntp13\nRp14\nag6\n(I4\nI1\ntp15\nRp16\nac__builtin__\nfrozenset\np17\n((lp18\nVorchestrator\np19\n"
    b"atp20\nRp21\naI01\naI00\nab."
)


@record
class GrownRecord:
    name: str
    size: int = 3
    tags: tuple[str, ...] = field(default_factory=tuple, kw_only=True)


def unpickled(cls, state):
    made = cls.__new__(cls)
    made.__setstate__(state)
    return made


def test_a_policy_of_0_8_equals_the_one_that_is_made_now():
    assert pickle.loads(LOG_ODDS) == hx.LogOdds(cost_false_accept=5)


@pytest.mark.parametrize("state", [["a"], ["a", 4], ["a", 4, ()]])
def test_each_missing_field_gets_its_default(state):
    assert unpickled(GrownRecord, state) == GrownRecord(*state[:2])


def test_a_whole_pickle_keeps_its_values():
    whole = GrownRecord("a", 4, tags=("b",))
    assert pickle.loads(pickle.dumps(whole)) == copy.deepcopy(whole) == whole


def test_a_subclass_that_was_pickled_with_its_fields_gets_the_default_too():
    @dataclass(frozen=True)
    class Own(GrownRecord):
        limit: int = 0

    Own.__dataclass_fields__ = {one.name: one for one in fields(Own) if one.name != "tags"}  # as cloudpickle has it
    made = unpickled(Own, ["a", 4, 9])
    assert (made.size, made.tags, made.limit) == (4, (), 9)


def test_a_missing_field_without_a_default_is_named():
    with pytest.raises(SchemaError, match="GrownRecord lacks its field name"):
        unpickled(GrownRecord, [])
