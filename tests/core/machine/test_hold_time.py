"""A hold does not count the time in which its agent waits to be called, and one that runs out is named."""

from __future__ import annotations

from dataclasses import replace

import pytest

from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.explain.turns import troubles
from hexdag_lab.core.votes.agent import Role, Seat
from tests.core.machine.diary import Diary, seats, spec

SCOUT = Seat("scout", Role.EXECUTOR, hooks="here", seconds=30.0, holds=("NodeSucceeded:*",))


@pytest.fixture
def lab() -> Diary:
    lab = Diary("research > report, other > report")
    lab.start(slots=4, seats=(*seats(), SCOUT))
    lab.runs("research")
    return lab


def test_the_time_begins_when_the_agent_is_called(lab):
    lab.send(ms.AgentQueued(lab.now, "scout", is_waiting=True))
    assert lab.state.next_due() is None
    lab.tick(1000)
    lab.send(ms.AgentQueued(lab.now, "scout", is_waiting=False))
    lab.tick(29)
    assert lab.state.holds
    lab.tick(1)
    assert not lab.state.holds


def test_a_pause_ends_with_its_leader(lab):
    lab.send(ms.AgentQueued(lab.now, "scout", is_waiting=True))
    lab.crash()
    assert lab.state.next_due() == lab.now + 30


@pytest.mark.parametrize("agent", ["scout", "stranger"])
def test_a_pause_that_changes_nothing_is_not_journaled(lab, agent):
    lab.send(ms.AgentQueued(lab.now, "scout", is_waiting=True))
    seq = lab.state.seq
    lab.send(ms.AgentQueued(lab.now, agent, is_waiting=True))
    assert lab.state.seq == seq


@pytest.mark.parametrize("first", ["the hold's time", "the call's timeout"])
def test_a_hold_that_runs_out_is_named_until_its_agent_is_added_again(lab, first):
    if first == "the hold's time":
        lab.tick(30)
    else:
        lab.send(ms.HooksReturned(lab.now, "scout", lab.state.hookable, "no answer", True, timed_out=True))
    lab.crash()
    assert "the hold of scout after research ran out" in troubles(lab.state)[-1]
    lab.send(ms.Join(lab.now, replace(SCOUT, seconds=60.0)))
    assert troubles(lab.state) == []


def test_one_proposal_answers_the_holds_of_all_the_events_that_its_agent_got(lab):
    lab.runs("other")
    events = tuple(hold.event for hold in lab.state.holds)
    lab.propose("p", lab.change().add_node(spec("more")), "scout", cause="research", answers=events)
    assert [hold.proposals for hold in lab.state.holds] == [("p",), ("p",)]
