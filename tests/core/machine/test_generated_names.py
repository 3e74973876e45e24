"""The names that the lab gives to models' nodes never clash, and the same work gets one name."""

from __future__ import annotations

import pytest

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.explain.conversation import rivals
from hexdag_lab.core.votes.agent import Role, Seat
from hexdag_lab.core.votes.ballot import Choice
from hexdag_lab.core.votes.policies.people import OwnerDecides
from hexdag_lab.core.votes.policy import Deadline
from tests.core.machine.diary import graph, result
from tests.core.machine.team import Team, generated, operation, with_params

GRAPH = "alert > report, gate > report"


def finding(base, service: int, *, number: int = 1, **intent):
    """Logs of a service, and a diagnosis of them that feeds the report."""
    logs, diagnosis = f"logs_{number}", f"diagnose_{number}"
    change = base.add_node(operation("logs", logs, params={"a": service}, inputs={"source": "alert"}))
    change = change.add_node(operation("diagnose", diagnosis, inputs={"source": logs}))
    return generated(change.add_edge(diagnosis, "report"), **intent)


def services(lab: Team) -> dict[str, int]:
    """The service behind each diagnosis that the report gets."""
    dag = lab.state.dag
    diagnoses = [name for name in dag.dependencies("report") if name.startswith("diagnose")]
    return {name: dag.nodes[dag.nodes[name].inputs["source"]].params["a"] for name in diagnoses}


def test_a_name_that_an_open_proposal_or_the_graph_has_gets_the_next_number():
    lab = Team(GRAPH)
    base = lab.change()
    lab.propose("p1", finding(base, 10), "east")
    lab.propose("p2", finding(base, 20), "west")
    lab.approve("p2", "p1")
    lab.propose("p3", finding(base, 30), "north")
    lab.approve("p3")
    assert services(lab) == {"diagnose_1": 10, "diagnose_2": 20, "diagnose_3": 30}
    assert lab.count("ProposalRevised") == lab.count("ProposalConflicted") == 0
    lab.crash()


def test_a_message_that_comes_twice_is_one_proposal_although_its_names_have_changed():
    lab = Team(GRAPH)
    base = lab.change()
    lab.propose("p1", finding(base, 10), "east")
    assert [lab.propose("p2", finding(base, 20), "west") for _ in range(2)] == ["p2", "p2"]


def test_the_same_work_under_other_names_runs_once_and_the_ballots_stand():
    lab = Team(GRAPH)
    base = lab.change()
    lab.propose("p1", finding(base, 10), "east")
    both = finding(finding(base, 20), 10, number=2)
    lab.propose("p2", both, "west")
    lab.approve("p1", "p2")
    assert services(lab) == {"diagnose_1": 10, "diagnose_3": 20}
    assert (lab["p2"].state, lab["p2"].changeset.added) == ("APPLIED", ("diagnose_3", "logs_3"))
    assert lab.count("ProposalRevised") == 0


def test_shared_work_comes_with_the_second_proposal_if_the_first_is_rejected():
    lab = Team(GRAPH)
    base = lab.change()
    lab.propose("p1", finding(base, 10), "east")
    lab.propose("p2", finding(base, 10), "west")
    lab.vote("p1", "dana", False)
    lab.approve("p2")
    assert services(lab) == {"diagnose_1": 10}


def test_nobody_is_asked_about_a_proposal_whose_work_has_all_come():
    lab = Team(GRAPH)
    base = lab.change()
    lab.propose("p1", finding(base, 10), "east")
    lab.propose("p2", finding(base, 10), "west")
    lab.approve("p1")
    assert (lab["p2"].state, lab.state.open, lab.turns()) == ("SUPERSEDED", (), [])


def test_equal_nodes_with_other_upstreams_are_two_if_generated_and_conflict_if_given():
    lab = Team("europe, asia, gate")
    base = lab.change()
    totals = {region: base.add_node(operation("total", "total_1").after(region)) for region in ("europe", "asia")}
    lab.propose("p1", generated(totals["europe"]), "east")
    lab.propose("p2", generated(totals["asia"]), "west")
    lab.approve("p1", "p2")
    lab.propose("p3", totals["asia"], "mute")
    assert [lab.state.dag.dependencies(name) for name in ("total_1", "total_2")] == [{"europe"}, {"asia"}]
    assert (lab["p3"].state, lab["p3"].conflict.kind) == ("CONFLICTED", "both-added")


def test_a_given_name_takes_a_generated_one_away_and_the_ballots_stand():
    lab = Team(GRAPH)
    lab.propose("p1", finding(lab.change(), 10), "east")
    lab.vote("p1", "judge")
    lab.propose("p2", lab.change().add_node(operation("other", "logs_1")), "dana")
    assert (lab["p1"].changeset.added, lab["p1"].effect.start) == (("diagnose_1", "logs_2"),) * 2
    assert [ballot.voter for ballot in lab["p1"].ballots] == ["judge"]
    lab.approve("p1")
    assert services(lab) == {"diagnose_1": 10}
    lab.crash()


def test_a_generated_name_avoids_an_input_of_the_run():
    lab = Team(GRAPH, inputs=FrozenDict({"logs_2": result("logs_2")}))
    base = lab.change()
    lab.propose("p1", finding(base, 10), "east")
    lab.propose("p2", finding(base, 20), "west")
    assert lab["p2"].changeset.added == ("diagnose_2", "logs_3")


def test_an_agent_shares_a_colleagues_node_but_repeats_its_own():
    lab = Team(GRAPH)
    lab.propose("p1", finding(lab.change(), 10), "east")
    lab.approve("p1")
    lab.propose("p2", finding(lab.change(), 10, number=2), "west")
    lab.propose("p3", finding(lab.change(), 10, number=2), "east")
    assert (lab["p2"].state, lab["p3"].changeset.added) == ("SUPERSEDED", ("diagnose_2", "logs_2"))


def test_a_node_that_has_failed_stands_in_for_no_new_one():
    lab = Team(GRAPH)
    lab.runs("alert")
    lab.propose("p1", finding(lab.change(), 10), "east")
    lab.approve("p1")
    lab.fails("logs_1")
    lab.propose("p2", finding(lab.change(), 10, number=2), "west")
    assert lab["p2"].changeset.added == ("diagnose_2", "logs_2")


def test_what_a_person_has_asked_for_is_not_merged_with_a_node_that_was_there():
    lab = Team(GRAPH)
    lab.propose("p1", finding(lab.change(), 10), "east")
    lab.approve("p1")
    lab.propose("suggested", finding(lab.change(), 10, number=2, is_requested=True), "dana")
    lab.tell("west")
    lab.revise("told", finding(lab.change(), 20, number=3), "west")
    lab.vote("told", "marie", "request_changes", "say why")
    lab.vote("told", "judge")
    lab.revise("revised", finding(lab.change(), 10, number=3), "west")
    lab.approve("revised")
    assert services(lab) == {"diagnose_1": 10, "diagnose_2": 10, "diagnose_3": 10}


def test_a_revision_keeps_the_names_of_the_proposal_that_it_replaces():
    lab = Team(GRAPH)
    lab.propose("p1", finding(lab.change(), 10), "east")
    lab.propose("p2", finding(lab.change(), 20), "east", in_reply_to="p1")
    assert (lab["p1"].state, lab["p2"].changeset.added) == ("SUPERSEDED", ("diagnose_1", "logs_1"))


def test_rival_plans_have_the_same_names_and_the_loser_is_superseded():
    planners = [Seat(name, Role.EXECUTOR, replies="here", plans=True) for name in ("ann", "bo")]
    lab = Team(graph("x").remove_node("x"), more=planners, goal="find the cause")
    for name, value in (("ann", 1), ("bo", 2)):
        plan = lab.change().add_node(operation("survey", "survey_1", params={"a": value}))
        lab.revise(name, generated(plan), name)
    assert lab["ann"].changeset.added == lab["bo"].changeset.added == ("survey_1",)
    lab.approve("bo")
    assert (lab["ann"].state, lab["ann"].why, lab.turns()) == ("SUPERSEDED", "the plan of bo was chosen", [])


def test_a_rejected_change_is_known_again_under_other_names():
    lab = Team(GRAPH)
    lab.propose("p1", finding(lab.change(), 10), "east")
    lab.vote("p1", "dana", False)
    lab.propose("p2", finding(lab.change(), 20), "west")
    lab.propose("p3", finding(lab.change(), 10), "east")
    assert [check.rule for check in lab["p3"].checks if not check.ok] == ["same-plan"]


def test_an_edge_does_not_go_to_another_node_that_has_got_the_name():
    lab = Team(GRAPH)
    lab.propose("p1", lab.change().add_node(operation("logs", "logs_1", params={"a": 1}).after("gate")), "dana")
    late = lab.change().add_edge("logs_1", "report")
    edited = with_params(lab.change(), "logs_1", a=2)
    lab.propose("p2", lab.change().remove_node("logs_1"), "dana")
    lab.propose("p3", lab.change().add_node(edited.target.nodes["logs_1"].after("gate")), "west")
    lab.approve("p3")
    lab.send(ms.Propose(lab.now, "p4", late, "east"))
    assert (lab["p4"].state, lab.turns()) == ("CONFLICTED", [("east", "revision", "p4")])


def test_proposals_that_share_work_are_no_rivals():
    lab = Team(GRAPH)
    base = lab.change()
    lab.propose("p1", finding(base, 10), "east")
    lab.propose("p2", finding(finding(base, 10), 20, number=2), "west")
    assert rivals(lab.state, lab["p2"]) == ()


def test_a_renewed_proposal_gets_free_names():
    lab = Team(GRAPH, OwnerDecides() & Deadline(10))
    lab.propose("p1", finding(lab.change(), 10), "east")
    lab.tick(11)
    lab.propose("p2", finding(lab.change(), 20), "west")
    lab.approve("p2")
    lab.send(ms.CastBallot(lab.now, "p1r", "dana", Choice.APPROVE, renews="p1"))
    assert services(lab) == {"diagnose_1": 20, "diagnose_2": 10}


def test_two_equal_nodes_of_one_change_stay_two_if_the_graph_has_one_of_them():
    lab = Team(GRAPH)
    twice = finding(finding(lab.change(), 10), 10, number=2)
    lab.propose("p1", finding(lab.change(), 10), "east")
    lab.approve("p1")
    lab.propose("p2", twice, "west")
    lab.approve("p2")
    assert services(lab) == {"diagnose_1": 10, "diagnose_2": 10}
    lab.crash()


@pytest.mark.parametrize(
    ("effects", "has_seen_it", "count"), [(True, True, 2), (True, False, 1), (False, True, 1)], ids=str
)
def test_an_action_is_added_again_only_by_a_model_that_has_seen_it_in_the_graph(effects, has_seen_it, count):
    def page(base, name):
        return generated(base.add_node(operation("page", name, effects=effects, inputs={"source": "alert"})))

    lab = Team(GRAPH)
    earlier = lab.change()
    lab.propose("p1", page(earlier, "page_1"), "east")
    lab.approve("p1")

    lab.propose("p2", page(lab.change() if has_seen_it else earlier, "page_2"), "west")
    lab.vote("p2", "dana")

    assert sum(name.startswith("page") for name in lab.state.dag) == count
