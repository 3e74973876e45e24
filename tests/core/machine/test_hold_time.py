"""A hold does not count the time in which its agent waits to be called."""

from __future__ import annotations

import pytest

from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.votes.agent import Role, Seat
from tests.core.machine.diary import Diary, seats, spec

SCOUT = Seat("scout", Role.EXECUTOR, hooks="here", seconds=30.0, holds=("NodeSucceeded:*",))


@pytest.fixture
def diary() -> Diary:
    lab = Diary("research > report, other > report")
    lab.start(slots=4, seats=(*seats(), SCOUT))
    lab.runs("research")
    return lab


def test_the_time_begins_when_the_agent_is_called(diary):
    diary.send(ms.AgentQueued(diary.now, "scout", is_waiting=True))
    assert diary.state.next_due() is None
    diary.tick(1000)
    diary.send(ms.AgentQueued(diary.now, "scout", is_waiting=False))
    diary.tick(29)
    assert not any(diary.state.open_questions())
    diary.tick(1)
    assert any(diary.state.open_questions())


def test_a_pause_ends_with_its_leader(diary):
    diary.send(ms.AgentQueued(diary.now, "scout", is_waiting=True))
    diary.crash()
    assert diary.state.next_due() == diary.now + 30


@pytest.mark.parametrize("agent", ["scout", "stranger"])
def test_a_pause_that_changes_nothing_is_not_journaled(diary, agent):
    diary.send(ms.AgentQueued(diary.now, "scout", is_waiting=True))
    seq = diary.state.seq
    diary.send(ms.AgentQueued(diary.now, agent, is_waiting=True))
    assert diary.state.seq == seq


def test_one_proposal_answers_the_holds_of_all_the_events_that_its_agent_got(diary):
    diary.runs("other")
    events = tuple(hold.event for hold in diary.state.holds)
    diary.propose("p", diary.change().add_node(spec("more")), "scout", cause="research", answers=events)
    assert [hold.proposals for hold in diary.state.holds] == [("p",), ("p",)]
