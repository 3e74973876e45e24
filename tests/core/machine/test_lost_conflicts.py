"""Who is asked again after a conflict, and what the conflict says."""

from __future__ import annotations

import pytest

import hexdag_lab as hx
from hexdag_lab.core.votes.agent import Role, Seat
from tests.core.machine.team import Team, operation, with_params

WATCHER = Seat("watcher", Role.EXECUTOR, replies="here", hooks="here", holds=("NodeSucceeded:load",))


def team(*more: Seat) -> Team:
    return Team(hx.Dag.of(operation("load", "load"), operation("fit", "fit", inputs={"source": "load"})), more=more)


@pytest.mark.parametrize(
    ("winner", "approvers", "is_asked"), [("dana", [], False), ("dana", ["judge"], True), ("west", [], True)]
)
def test_a_person_settles_a_conflict_with_a_proposal_that_nobody_has_approved(winner, approvers, is_asked):
    lab = team()
    lab.propose("loser", with_params(lab.change(), "fit", a=3), "east")
    for voter in approvers:
        lab.vote("loser", voter)

    lab.propose("winner", with_params(lab.change(), "fit", a=4), winner)
    lab.vote("winner", "dana")

    assert lab["loser"].state == "CONFLICTED"
    assert lab.turns() == ([("east", "revision", "loser")] if is_asked else [])
    assert ("east is asked again" in lab["loser"].why) is is_asked


@pytest.mark.parametrize("is_late", [False, True], ids=["it was open", "it conflicts as it arrives"])
def test_an_agent_that_holds_nodes_is_asked_again(is_late):
    lab = team(WATCHER)
    lab.runs("load")
    answer = with_params(lab.change(), "fit", a=3)
    if not is_late:
        lab.propose("loser", answer, "watcher")

    lab.propose("winner", with_params(lab.change(), "fit", a=4), "dana")
    if is_late:
        lab.propose("loser", answer, "watcher")

    assert lab.turns() == [("watcher", "revision", "loser")]
    assert "watcher is asked again" in lab["loser"].why


def test_the_conflict_of_three_edges_names_their_cycle():
    lab = Team(hx.Dag.of(*(operation("step", name) for name in "xyz")), slots=0)
    base = lab.change()
    for up, down, agent in (("x", "y", "east"), ("y", "z", "north"), ("z", "x", "west")):
        lab.propose(agent, base.add_edge(up, down), agent)

    lab.approve("east", "north")

    assert "other edges form a cycle with it: z -> x -> y -> z." in lab["west"].why
