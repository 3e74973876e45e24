"""An agent may give a finished node a further input. A person decides if that repeats an effect, or goes on and on."""

from __future__ import annotations

import pytest

from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine.proposals.other_results import set_by_hand
from hexdag_lab.core.votes.agent import Seat
from hexdag_lab.core.votes.policies.weights import Majority
from tests.core.machine.diary import result
from tests.core.machine.team import Team, operation

HEAVY = Seat("heavy", weight=10, votes="here")  # decides alone


def team(**mail) -> Team:
    """`slow` keeps the run awake."""
    report = operation("report", "report", cost=2)
    dag = Dag.of(report, operation("mail", "mail", cost=3, **mail).after("report"), operation("slow", "slow"))
    return Team(dag, Majority(), more=[HEAVY])


def feed(lab: Team, name: str, by: str = "east", **handling) -> None:
    change = lab.change().add_node(operation(name, name)).add_edge(name, "report")
    if handling:
        change = change.replace_node("report", change.target.nodes["report"], **handling)
    lab.propose(name, change, by)


def passes(lab: Team, id_: str) -> bool:
    lab.vote(id_, "heavy")
    return lab[id_].state == "APPLIED"


def test_the_node_and_those_below_run_again_and_the_card_has_the_cost():
    lab = team()
    lab.runs("report", "mail")
    feed(lab, "logs")
    assert (lab["logs"].effect.rerun, lab["logs"].effect.cost) == (("mail", "report"), 5)
    assert passes(lab, "logs")
    assert lab.states() == {"logs": "READY", "mail": "WAITING", "report": "WAITING", "slow": "READY"}


def test_a_node_that_finishes_during_the_vote_runs_again_without_a_new_one():
    lab = team()
    feed(lab, "logs")
    lab.runs("report")
    assert (passes(lab, "logs"), lab.states()["report"]) == (True, "WAITING")
    lab.crash()


@pytest.mark.parametrize("handling", [{}, {"finished": "rerun"}])
def test_a_node_that_runs_again_by_now_starts_once_more(handling):
    lab = team()
    lab.runs("report")
    feed(lab, "logs", **handling)
    feed(lab, "traces", "west", **handling)
    assert passes(lab, "logs")
    lab.runs("logs")
    lab.begins("report")
    assert (passes(lab, "traces"), lab["traces"].effect.restart) == (True, ("report",))


def test_a_node_that_runs_for_the_first_time_is_not_interrupted():
    lab = team()
    lab.begins("report")
    feed(lab, "logs")
    assert [check.rule for check in lab["logs"].checks if not check.ok] == ["frozen-input"]


@pytest.mark.parametrize("effects", [False, True])
def test_the_revision_of_an_approved_input_may_restart_the_node_that_was_in_its_way(effects):
    lab = Team(Dag.of(operation("report", "report", effects=effects)), Majority(), more=[HEAVY])
    feed(lab, "logs")
    lab.begins("report")
    assert not passes(lab, "logs")
    lab.revise("again", lab.change().add_node(operation("logs", "logs")).add_edge("logs", "report"), "east")
    assert (lab["again"].effect.restart, passes(lab, "again")) == (("report",), not effects)


def test_a_person_still_has_to_say_that_the_node_runs_again():
    lab = team()
    lab.runs("report")
    feed(lab, "logs", "dana")
    assert [check.rule for check in lab["logs"].checks if not check.ok] == ["frozen-input"]


def test_a_side_effect_that_has_begun_needs_a_person():
    lab = team(effects=True)
    lab.runs("report")
    lab.begins("mail")
    feed(lab, "logs")
    assert not passes(lab, "logs")
    assert "mail would run again" in lab["logs"].tally(lab.state.policy, lab.now).text
    lab.approve("logs")
    assert lab["logs"].state == "APPLIED"


def test_a_side_effect_that_begins_during_the_vote_needs_a_yes_that_has_seen_it():
    lab = team(effects=True)
    feed(lab, "logs")
    lab.approve("logs")
    lab.runs("report", "mail")
    assert not passes(lab, "logs")
    assert [ballot.voter for ballot in lab["logs"].ballots] == ["heavy"]
    lab.approve("logs")
    assert lab["logs"].state == "APPLIED"
    lab.crash()


def test_a_value_that_a_person_has_set_is_not_dropped_without_one():
    lab = team()
    lab.runs("report")
    lab.propose("set", set_by_hand(lab.state, "report", result("mine"), "dana", ""), "dana")
    assert passes(lab, "set")
    feed(lab, "logs")
    assert not passes(lab, "logs")


def test_changes_that_passed_before_need_nobody_new():
    lab = team(effects=True)
    feed(lab, "early")
    assert passes(lab, "early")
    lab.runs("early", "report", "mail")
    feed(lab, "explicit", finished="rerun")
    assert passes(lab, "explicit")


def test_the_fourth_rerun_by_one_agent_needs_a_person_until_a_message():
    lab = team()
    lab.runs("report")
    for name in ("one", "two", "three"):
        feed(lab, name)
        assert passes(lab, name)
        lab.runs(name, "report")
    feed(lab, "four")
    assert not passes(lab, "four")
    assert "east has made report run again three times" in lab["four"].tally(lab.state.policy, lab.now).text
    feed(lab, "other", "west")
    assert passes(lab, "other")
    lab.runs("other", "report")
    lab.tell("east")
    feed(lab, "five")
    assert passes(lab, "five")
