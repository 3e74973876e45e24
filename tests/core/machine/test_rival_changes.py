"""Two changes of one graph merge or conflict, and approved work runs, or somebody is told."""

from __future__ import annotations

import pytest

from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.explain.turns import lost_work, troubles
from hexdag_lab.core.machine.explain.why import why
from hexdag_lab.core.machine.proposals.other_results import reverted
from hexdag_lab.core.runs.budget import Budget
from hexdag_lab.core.votes.agent import Role, Seat
from hexdag_lab.core.votes.policies.weights import Majority
from hexdag_lab.core.votes.policy import Deadline
from tests.core.machine.team import Team, operation, with_params

DAG = Dag.of(
    operation("load", "load"),
    operation("fit", "fit", params={"a": 1, "b": 1}).after("load"),
    operation("report", "report").after("fit"),
)
WATCHER = Seat("scout", Role.EXECUTOR, hooks="here", replies="here", holds=("NodeSucceeded:load",))


def rivals(lab: Team, by: str = "west", **options) -> None:
    """Two proposals that give one parameter different values."""
    base = lab.change()
    lab.propose("p1", with_params(base, "fit", a=2), "east")
    lab.propose("p2", with_params(base, "fit", a=3), by, **options)


def feeds(lab: Team, name: str, **options):
    return lab.change().add_node(operation(name, name, **options)).add_edge(name, "report")


# -- one node, two edits


@pytest.mark.parametrize("is_late", [False, True], ids=["open", "made on the old version"])
def test_changes_of_different_parameters_merge_with_a_new_vote(is_late):
    lab = Team(DAG)
    second = with_params(lab.change(), "fit", b=3)
    lab.propose("p1", with_params(lab.change(), "fit", a=2), "east")
    if not is_late:
        lab.propose("p2", second, "west")
        lab.vote("p2", "judge")
    lab.approve("p1")
    lab.propose("p2", second, "west")
    assert (lab["p2"].state, lab["p2"].ballots, lab["p2"].base) == ("OPEN", (), 2)
    lab.approve("p2")
    assert lab.state.dag.nodes["fit"].params == {"a": 2, "b": 3}
    lab.crash()


def test_the_owners_own_merged_change_needs_no_ballot():
    lab = Team(DAG)
    base = lab.change()
    lab.propose("p1", with_params(base, "fit", b=3), "dana", apply_from="after:load")
    lab.propose("p2", with_params(base, "fit", a=2), "dana")
    lab.runs("load")
    assert lab.state.dag.nodes["fit"].params == {"a": 2, "b": 3}


@pytest.mark.parametrize("value", [3, True, 1.0])
def test_changes_of_one_parameter_conflict_even_if_the_values_look_equal(value):
    lab = Team(DAG)
    base = lab.change()
    lab.propose("p1", with_params(base, "fit", a=2), "dana")
    lab.propose("p2", with_params(base, "fit", a=value, b=5), "mute")
    assert lab["p2"].state == "CONFLICTED"


@pytest.mark.parametrize(("finished", "state"), [("rerun", "APPLIED"), ("keep", "OPEN")])
def test_the_same_edit_twice_keeps_the_ballots_unless_the_first_has_kept_the_old_result(finished, state):
    lab = Team(DAG)
    lab.runs("load", "fit")
    lab.propose("p2", with_params(feeds(lab, "logs"), "fit", a=2), "west")
    spec = lab["p2"].changeset.nodes["fit"].new
    lab.propose("p1", lab.change().replace_node("fit", spec, finished=finished), "dana")
    lab.approve("p2")
    assert lab["p2"].state == state


def test_new_code_and_a_parameter_conflict():
    lab = Team(DAG)
    base = lab.change()
    lab.propose("p1", base.replace_node("fit", operation("other", "fit", params={"a": 1, "b": 1})), "dana")
    lab.propose("p2", with_params(base, "fit", a=3), "mute")
    assert lab["p2"].state == "CONFLICTED"


@pytest.mark.parametrize("first", ["revert", "change"])
def test_a_revert_is_not_merged(first):
    lab = Team(DAG)
    lab.propose("p0", with_params(lab.change(), "fit", a=2), "dana")
    lab.propose("revert", reverted(lab.state, 1), "marie")
    lab.propose("change", with_params(lab.change(), "fit", b=3), "mute")
    lab.approve(first)
    assert sorted(lab[id_].state for id_ in ("revert", "change")) == ["APPLIED", "CONFLICTED"]


# -- a doomed proposal


def test_a_conflict_says_who_changed_what_and_what_happens_next():
    lab = Team(DAG)
    rivals(lab)
    lab.approve("p1")
    cause = "this change gives fit a=3, but meanwhile east has set a=2 (p1, v2)"
    assert (lab["p2"].state, lab["p2"].why) == ("CONFLICTED", f"{cause}. west is asked again")
    assert [(turn.occasion, turn.text) for turn in lab.state.discussion.open] == [("revision", cause)]


@pytest.mark.parametrize(
    ("second", "priority", "winner"),
    [("west", 0, "p1"), ("west", 5, "p2"), ("west", -5, "p1"), ("marie", -100, "p2")],
)
@pytest.mark.parametrize("moment", ["node", "deadline"])
def test_of_two_that_are_due_together_a_person_wins_and_then_the_priority(second, priority, winner, moment):
    lab = Team(DAG, Majority() & Deadline(10, "accept") if moment == "deadline" else None)
    base = lab.change()
    when = "now" if moment == "deadline" else "after:load"
    lab.propose("p1", with_params(base, "fit", a=2), "east", apply_from=when)
    lab.propose("p2", with_params(base, "fit", a=3), second, apply_from=when, priority=priority)
    if moment == "deadline":
        lab.tick(11)
    else:
        lab.approve("p1", "p2")
        lab.runs("load")
    assert [version.proposal for version in lab.state.versions[1:]] == [winner]


def test_changes_that_do_not_conflict_keep_the_order_of_their_approvals():
    lab = Team(DAG)
    lab.propose("p1", feeds(lab, "one"), "east", apply_from="after:load")
    lab.propose("p2", feeds(lab, "two"), "dana", apply_from="after:load", priority=50)
    lab.propose("p0", feeds(lab, "zero"), "dana", apply_from="after:load", priority=100)
    lab.approve("p1")
    lab.runs("load")
    assert [version.proposal for version in lab.state.versions[1:]] == ["p2", "p0", "p1"]


# -- asked again


def test_the_hold_lasts_through_a_conflict_a_crash_and_the_revision():
    lab = Team(DAG, more=[WATCHER])
    lab.runs("load")
    rivals(lab, "scout", cause="load")
    lab.send(ms.HooksReturned(lab.now, "scout", lab.state.hookable))
    lab.approve("p1")
    assert [effect.agent for effect in lab.crash() if type(effect).__name__ == "AskReply"] == ["scout"]
    assert (lab.in_pool(), why(lab.state, "fit")) == ([], "held after load by scout, which is revising its proposal")
    lab.revise("p3", with_params(lab.change(), "fit", a=3), "scout")
    assert lab.in_pool() == []
    lab.approve("p3")
    assert (lab.task("fit").params["a"], lost_work(lab.state)) == (3, [])


def test_an_agent_that_answers_with_the_same_conflict_is_asked_three_times():
    lab = Team(DAG)
    stale = with_params(lab.change(), "fit", a=3)
    lab.propose("p1", with_params(lab.change(), "fit", a=2), "east")
    lab.approve("p1")
    lab.propose("p2", stale, "west")
    for number in range(3):
        lab.revise(f"again{number}", stale, "west")
    assert [turn.state for turn in lab.state.discussion.turns] == ["proposed"] * 3 + ["over limit"]
    assert lab["again2"].why.endswith("west has no revisions left, but a message makes it try again")


def test_an_agent_is_not_asked_again_after_a_persons_no():
    lab = Team(DAG)
    rivals(lab)
    lab.vote("p2", "marie", False)
    lab.approve("p1")
    assert (lab["p2"].state, lab.turns()) == ("CONFLICTED", [])


def test_a_revision_wakes_no_resting_run_without_a_person():
    lab = Team(DAG, Majority(), more=[Seat("heavy", weight=10, votes="here")])
    stale = with_params(lab.change(), "fit", a=3)
    lab.propose("p1", with_params(lab.change(), "fit", a=2), "east")
    lab.vote("p1", "heavy")
    lab.runs("load", "fit", "report")
    assert lab.state.resting
    lab.propose("p2", stale, "west")
    lab.revise("p3", with_params(lab.change(), "fit", a=3), "west")
    lab.vote("p3", "heavy")
    assert (lab["p3"].state, lab["p3"].electorate.wakes) == ("OPEN", True)


def over_budget(by: str) -> Team:
    """Two findings fit the budget alone, and both are approved."""
    lab = Team(DAG, budget=Budget(cost=5))
    lab.propose("p1", feeds(lab, "one", cost=3), "east")
    lab.propose("p2", feeds(lab, "two", cost=3), by)
    lab.approve("p1", "p2")
    return lab


def test_a_rejection_since_the_vote_begins_a_turn_and_is_named_if_nothing_comes_of_it():
    lab = over_budget("west")
    (turn,) = lab.state.discussion.open
    assert ("budget" in turn.text, lost_work(lab.state)) == (True, [])
    lab.gives_up("west")
    (sentence,) = troubles(lab.state)
    assert sentence.startswith("p2 by west (add two, rewire report) was approved, but never applied: since the vote")


@pytest.mark.parametrize(("vote", "is_named"), [(True, False), (False, False), ("abstain", True)])
def test_lost_work_is_not_named_once_a_person_has_decided_on_its_revision(vote, is_named):
    lab = over_budget("west")
    lab.revise("p3", feeds(lab, "cheap"), "west")
    lab.vote("p3", "dana", vote)
    assert bool(lost_work(lab.state)) is is_named


def test_lost_work_is_named_until_somebody_brings_it():
    lab = over_budget("mute")
    lab.propose("other", feeds(lab, "other"), "dana")
    assert len(lost_work(lab.state)) == 1
    lab.propose("more", lab.change(), "dana", raises=Budget(cost=5))
    lab.propose("p3", feeds(lab, "two", cost=3), "dana")
    assert lost_work(lab.state) == []


def test_another_input_of_the_same_node_does_not_make_up_for_a_lost_one():
    lab = Team(DAG.add_node(operation("logs", "logs")).add_node(operation("traces", "traces")))
    lab.propose("lost", lab.change().add_edge("logs", "report"), "mute")
    lab.runs("load", "fit")
    lab.begins("report")
    lab.approve("lost")
    lab.succeeds("report")
    lab.propose("other", lab.change().add_edge("traces", "report"), "mute")
    lab.approve("other")
    assert [sentence[:4] for sentence in lost_work(lab.state)] == ["lost"]


@pytest.mark.parametrize(("params", "is_named"), [({"b": 9}, True), ({"a": 9}, False)])
def test_a_lost_value_is_named_until_a_person_sets_that_parameter(params, is_named):
    lab = Team(DAG)
    rivals(lab, "mute", apply_from="after:load")
    lab.approve("p2", "p1")
    lab.tick(1)
    lab.propose("p3", with_params(lab.change(), "fit", **params), "dana")
    assert bool(lost_work(lab.state)) is is_named


def test_two_agents_that_undo_each_other_reach_the_default_depth_but_a_tuner_does_not():
    lab = Team(DAG)
    for number in range(52):
        lab.propose(f"tune{number}", with_params(lab.change(), "fit", b=number + 2), "north")
        lab.approve(f"tune{number}")
    for number in range(51):
        lab.propose(f"undo{number}", with_params(lab.change(), "fit", a=2 - number % 2), ("east", "west")[number % 2])
        if lab[f"undo{number}"].state == "OPEN":
            lab.approve(f"undo{number}")
    assert lab.state.version == 1 + 52 + 50
    assert "east may have at most 50 proposals that cause one another" in troubles(lab.state)[0]


def test_the_second_subgraph_of_one_name_conflicts_at_once():
    lab = Team(DAG)
    base = lab.change()
    for id_, node, by in (("p1", "logs", "east"), ("p2", "traces", "west")):
        lab.propose(id_, base.add_subgraph("load", Dag.of(operation(node, node)), name="asia"), by)
    lab.approve("p1")
    assert (lab["p2"].state, lab["p2"].other, lab.turns()) == ("CONFLICTED", "p1", [("west", "revision", "p2")])


# -- apply_from


def delayed(lab: Team, id_: str, node: str, after: str, by: str = "dana") -> None:
    spec = lab.state.dag.nodes[node].but(params={"a": 7})
    lab.propose(id_, lab.change().replace_node(node, spec), by, apply_from=f"after:{after}")


def test_an_approved_change_takes_back_and_holds_the_nodes_that_it_touches():
    lab = Team(DAG, lookahead=8)
    delayed(lab, "p", "fit", after="load", by="mute")
    assert lab.in_pool() == ["fit#1", "load#1", "report#1"]
    lab.approve("p")
    assert (lab.in_pool(), why(lab.state, "fit")) == (["load#1"], "held for p, which is approved and will change it")
    lab.crash()
    lab.runs("load")
    assert (lab["p"].state, lab.task("fit").params["a"]) == ("APPLIED", 7)


def test_the_nodes_go_on_when_the_change_is_withdrawn():
    lab = Team(DAG.add_node(operation("slow", "slow")))
    delayed(lab, "p", "fit", after="slow")
    lab.runs("load")
    assert lab.in_pool() == ["slow#1"]
    lab.send(ms.Withdraw(lab.now, "p", "dana"))
    assert lab.in_pool() == ["fit#1", "slow#1"]


def test_a_change_holds_no_node_that_it_waits_for_or_has_a_handling_for():
    lab = Team(DAG.add_node(operation("slow", "slow")))
    delayed(lab, "waits", "fit", after="report")
    lab.propose("handles", with_params(lab.change(), "fit", b=2), "dana", apply_from="after:slow")
    lab.runs("load")
    assert "fit#1" in lab.in_pool()


def test_two_changes_that_hold_what_the_other_waits_for_do_not_block_the_run():
    lab = Team(Dag.of(*(operation(name, name).after("load") for name in "xy"), operation("load", "load")))
    delayed(lab, "p1", "x", after="y")
    delayed(lab, "p2", "y", after="x")
    lab.runs("load", "x", "y")
    assert lab.state.resting
    assert (lab["p2"].state, [sentence[:2] for sentence in lost_work(lab.state)]) == ("APPLIED", ["p1"])


def test_a_change_that_another_one_waits_for_still_holds_its_node():
    lab = Team(DAG.add_node(operation("slow", "slow")))
    delayed(lab, "p1", "fit", after="slow")
    delayed(lab, "p2", "report", after="fit")
    lab.runs("load", "slow", "fit")
    assert [lab.task(name).params["a"] for name in ("fit", "report")] == [7, 7]
