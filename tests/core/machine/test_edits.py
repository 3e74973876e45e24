"""A person's edit of a proposal suspends the original. A planner's hold keeps a given graph waiting."""

from __future__ import annotations

import pytest

from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.explain.standing import standing
from hexdag_lab.core.machine.explain.why import why
from hexdag_lab.core.votes.agent import FIRST_PLAN, Role, Seat
from hexdag_lab.core.votes.policies.weights import Majority, Unanimous
from hexdag_lab.core.votes.policy import Deadline
from hexdag_lab.lab.waiting import undecided
from tests.core.machine.team import Team, generated, operation

HEAVY = Seat("heavy", weight=10, votes="here")  # decides alone
WATCHER = Seat("scout", Role.EXECUTOR, hooks="here", replies="here", holds=("NodeSucceeded:alert",))
PLANNER = Seat("planner", Role.EXECUTOR, replies="here", plans=True, holds=(FIRST_PLAN,))


def adds(lab: Team, *names: str):
    change = lab.change()
    for name in names:
        change = change.add_node(operation(name, name)).add_edge(name, "report")
    return change


def edited(policy=None, **options) -> Team:
    """The scout holds the report, and proposes two nodes, of which dana unticks one."""
    lab = Team("alert > report", policy or Majority(), more=[HEAVY, WATCHER])
    lab.runs("alert")
    lab.propose("original", adds(lab, "logs", "restart"), "scout", cause="alert", **options)
    lab.send(ms.HooksReturned(lab.now, "scout", lab.state.hookable))
    lab.propose("edit", adds(lab, "logs"), "dana", edits="original")
    return lab


def test_no_vote_decides_the_original_and_it_leaves_the_inbox():
    lab = edited()
    lab.vote("original", "heavy")
    assert (lab["original"].state, undecided(lab.state, lab["original"], lab.now)) == ("OPEN", False)
    assert "suspended until its edit edit is decided" in standing(lab.state, lab["original"])
    assert (lab.in_pool(), lab.turns()) == ([], [])
    lab.crash()


def test_if_the_edit_is_applied_the_original_is_superseded_and_cannot_come_again():
    lab = edited()
    lab.vote("original", "heavy")
    lab.vote("edit", "heavy")
    assert (lab["original"].state, lab["original"].other, lab.in_pool()) == ("SUPERSEDED", "edit", ["logs#1"])


@pytest.mark.parametrize("end", ["rejected", "withdrawn"])
@pytest.mark.parametrize(("policy", "state"), [(Majority(), "APPLIED"), (Unanimous(), "REJECTED")])
def test_if_the_edit_fails_the_original_goes_on_with_the_editors_no(end, policy, state):
    lab = edited(policy)
    lab.vote("original", "heavy")
    if end == "rejected":
        lab.vote("edit", "heavy", False)
    else:
        lab.send(ms.Withdraw(lab.now, "edit", "dana"))
    assert (lab["original"].state, lab["original"].cast()["dana"].choice, lab.turns()) == (state, "reject", [])


def test_the_edit_keeps_the_hold_when_the_original_is_withdrawn():
    lab = edited()
    lab.send(ms.Withdraw(lab.now, "original", "scout"))
    assert lab.in_pool() == []


def test_the_originals_deadline_waits_for_the_edit():
    lab = Team("alert > report", Majority() & Deadline(10, "accept"))
    lab.propose("original", adds(lab, "logs", "restart"), "east")
    lab.tick(8)
    lab.propose("edit", adds(lab, "logs"), "dana", edits="original")
    lab.tick(5)
    assert (lab["original"].state, lab.state.next_due(lab.now)) == ("OPEN", 18)
    lab.tick(5)
    assert (lab["original"].state, "restart" in lab.state.dag) == ("SUPERSEDED", False)


def test_an_approved_proposal_that_still_waits_is_suspended_too():
    lab = Team("alert > report", Majority(), more=[HEAVY])
    lab.propose("original", adds(lab, "logs", "restart"), "east", apply_from="after:alert")
    lab.vote("original", "heavy")
    lab.propose("edit", adds(lab, "logs"), "dana", edits="original")
    lab.runs("alert")
    assert (lab["original"].state, lab.in_pool()) == ("OPEN", [])
    lab.vote("edit", "heavy")
    assert sorted(lab.state.dag) == ["alert", "logs", "report"]


def test_a_revision_of_the_edit_and_an_edit_of_that_keep_the_original_suspended():
    lab = edited()
    lab.vote("original", "heavy")
    lab.propose("revised", adds(lab, "logs", "traces"), "dana", in_reply_to="edit")
    assert lab["original"].state == "OPEN"
    lab.propose("maries", adds(lab, "traces"), "marie", edits="revised")
    lab.vote("maries", "heavy")
    assert [lab[id_].state for id_ in ("original", "edit", "revised")] == ["SUPERSEDED"] * 3
    assert sorted(lab.state.dag) == ["alert", "report", "traces"]


def test_the_original_waits_for_the_edits_of_two_people():
    lab = edited()
    lab.vote("original", "heavy")
    lab.propose("maries", adds(lab, "traces"), "marie", edits="original")
    lab.vote("edit", "heavy", False)
    assert lab["original"].state == "OPEN"


def test_an_edit_has_the_generated_names_of_the_original():
    lab = Team("alert > report", Majority())
    for id_, by, value, options in (("original", "east", 1, {}), ("edit", "dana", 2, {"edits": "original"})):
        lab.propose(
            id_, generated(lab.change().add_node(operation("fit", "fit_1", params={"a": value}))), by, **options
        )
    assert lab["edit"].changeset.added == ("fit_1",)


def test_the_agent_cannot_propose_again_what_a_person_has_edited_away():
    lab = edited()
    again = adds(lab, "restart")
    lab.propose("second", again, "scout")
    lab.propose("second edit", adds(lab, "traces"), "dana", edits="second")
    lab.vote("second edit", "heavy")
    lab.propose("third", again, "scout")
    assert [check.rule for check in lab["third"].checks if not check.ok] == ["same-plan"]


@pytest.mark.parametrize(("by", "target", "rule"), [("west", "original", "person"), ("dana", "x", "unknown-proposal")])
def test_only_a_person_edits_and_only_what_is_there(by, target, rule):
    lab = edited()
    assert lab.propose("other", adds(lab, "traces"), by, edits=target).rule == rule


# -- the hold for a first plan


def test_a_given_graph_waits_until_the_first_plan_is_decided():
    lab = Team("alert > report", more=[PLANNER], goal="find the cause")
    lab.tick(1000)
    assert why(lab.state, "alert") == "held for the first plan of planner, which may propose a change"
    lab.revise("plan", adds(lab, "logs", "restart"), "planner")
    lab.vote("plan", "judge", "request_changes", "no restart")
    lab.crash()
    lab.revise("revised", adds(lab, "logs"), "planner")
    assert lab.in_pool() == []
    lab.approve("revised")
    assert lab.in_pool() == ["alert#1", "logs#1"]


@pytest.mark.parametrize("end", ["no plan", "rejected", "removed"])
def test_the_graph_runs_if_no_plan_comes(end):
    lab = Team("alert > report", more=[PLANNER], goal="find the cause")
    if end == "no plan":
        lab.gives_up("planner")
    elif end == "removed":
        lab.send(ms.Leave(at=lab.now, agent="planner", by="dana"))
    else:
        lab.revise("plan", adds(lab, "logs"), "planner")
        lab.vote("plan", "dana", False)
    assert (lab.in_pool(), lab.state.holds) == (["alert#1"], ())
