"""A daily budget is renewed once a day, whatever the clock does."""

from __future__ import annotations

import pytest

from hexdag_lab.core.base.codec import decode, encode, signable
from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.runs.budget import DAY, Budget
from hexdag_lab.core.votes.policies.people import OwnerDecides
from tests.core.machine.diary import Diary, spec


def out_of_money(**limits):
    dag = Dag.of(*(spec(name, cost=1) for name in "abcd"))
    diary = Diary(dag, OwnerDecides(), budget=Budget(cost=1, per="day", **limits))
    diary.now = DAY - 100
    diary.start()
    diary.runs("a")
    assert (diary.state.status, diary.state.next_due()) == ("PAUSED", DAY)
    return diary


def test_skipped_days_and_a_clock_that_goes_back_bring_no_extra_money():
    diary = out_of_money()
    diary.tick(5 * DAY)
    diary.runs("b")
    diary.tick(-DAY)
    diary.tick(DAY)
    assert (diary.state.status, diary.state.paid, diary.in_pool()) == ("PAUSED", 2, [])
    assert sorted(request.state for request in diary.state.proposals.values()) == ["OPEN", "WITHDRAWN"]


def test_midnight_ends_the_pause_after_a_no():
    diary = out_of_money()
    diary.vote(diary.state.open[0], "ada", False)
    diary.tick(100)
    assert diary.state.status == "RUNNING"


def test_midnight_leaves_the_pause_of_a_person():
    diary = out_of_money()
    diary.send(ms.Pause(diary.now, "ada"))
    diary.tick(100)
    assert (diary.state.status, diary.state.open) == ("PAUSED", ())


def test_only_money_is_renewed():
    diary = out_of_money(nodes=1)
    diary.tick(100)
    assert (diary.state.status, diary.state.short.nodes, diary.in_pool()) == ("PAUSED", 3, [])


@pytest.mark.parametrize(("per", "tomorrow"), [(None, 1), ("day", 3)])
def test_an_increase_is_for_today_unless_it_is_per_day(per, tomorrow):
    diary = out_of_money()
    diary.propose("more", diary.change(), raises=Budget(cost=2, per=per))
    assert diary.state.budget.cost == 3
    diary.tick(100)
    assert diary.state.budget == Budget(cost=tomorrow, per="day")


def test_a_plain_budget_is_signed_and_printed_as_ever():
    assert signable(Budget(9.0, 2, 3)) == b'{"!":"Budget","seconds":9.0,"cost":{"!":"q","v":"2/1"},"nodes":3}'
    assert repr(Budget(nodes=3)) == "Budget(seconds=None, cost=None, nodes=3)"
    daily = Budget(cost=20, per="day", item=0.5)
    assert decode(encode(daily)) == daily


@pytest.mark.parametrize("limits", [{"per": "day"}, {"cost": 1, "per": "week"}, {"item": -1}, {"item": "1"}])
def test_a_wrong_limit_is_refused(limits):
    with pytest.raises(SchemaError):
        Budget(**limits)
