"""A run rests when nothing is left to do, and wakes when something changes. Results can be replaced and restored."""

import pytest

from hexdag_lab.core.base.errors import AlreadyDecided, Refused
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.explain.work import ended_in
from hexdag_lab.core.machine.proposals.other_results import (
    rerun,
    rerun_stale,
    restored,
    retried,
    reverted,
    set_by_hand,
    stale,
    unstored,
)
from hexdag_lab.core.machine.proposals.proposals import REST
from hexdag_lab.core.votes.agent import Caps, Seat
from hexdag_lab.core.votes.policies.people import OwnerDecides
from hexdag_lab.core.votes.policies.weights import Majority
from hexdag_lab.core.votes.policy import Deadline
from hexdag_lab.views.model.card_model import card

from .diary import Diary, result, spec, text

PEOPLE = (
    Seat("ada", votes="here", human=True),
    Seat("bob", votes="here"),
    Seat("cy", votes="here"),
    Seat("eve", "executor"),
)


def led_by_ada(dag) -> Diary:
    """She is a person, owns the lab, and decides alone."""
    lab = Diary(dag, OwnerDecides(), seats=PEOPLE)
    lab.start(slots=4)
    return lab


def rested(dag="load > fit > report", *done) -> Diary:
    """All nodes have run, or those that are named."""
    lab = led_by_ada(dag)
    lab.runs(*(done or ("load", "fit", "report")))
    return lab


def kinds(lab, since):
    return [type(event).__name__ for event in lab.events[since:]]


def test_a_node_that_is_added_wakes_a_run_that_rests_and_it_rests_again():
    lab = rested()
    assert lab.state.resting
    lab.told()
    lab.propose("p1", lab.change().add_node(spec("plot").after("fit")))
    assert not lab.state.resting
    lab.runs("plot")
    assert lab.state.status == "SUCCEEDED"
    assert lab.told() == text("""
           0  ada proposes p1: +1 node
           0  p1 opened
           0  p1 approved: ada is the owner
           0  p1 applied: ada is the owner
           0  v2 by ada: +1 node
           0  the run continues
           0  submitted plot#1
           0  plot started on w1
           0  plot succeeded in 1.50 s
           0  the run ended: SUCCEEDED
    """)


def test_workers_are_shown_all_versions_again():
    lab = rested()
    lab.effects.clear()
    lab.propose("p1", lab.change().add_node(spec("plot")))
    published = [effect for effect in lab.effects if isinstance(effect, ef.Publish)]
    assert [(effect.version, type(effect.change).__name__) for effect in published] == [(1, "Dag"), (2, "Changeset")]


def test_an_open_proposal_keeps_a_run_awake_and_a_refused_one_lets_it_rest():
    lab = rested()
    lab.propose("p1", lab.change().add_node(spec("plot")), by="bob")
    assert lab.state.status == "RUNNING"
    lab.vote("p1", "ada", False)
    assert lab.state.status == "SUCCEEDED"
    assert "plot" not in lab.state.nodes


def test_a_proposal_that_its_checks_refuse_does_not_wake_it():
    lab = rested()
    seen = len(lab.events)
    lab.propose("p1", lab.change().remove_node("fit"))
    assert kinds(lab, seen) == ["ProposalMade", "ProposalRejected"]


def test_time_does_not_pass_for_a_run_that_rests():
    lab = rested()
    lab.now += 3600.0
    assert lab.state.next_due() is None
    assert lab.state.used(lab.now).seconds == 0.0
    seen = len(lab.events)
    lab.tick()
    lab.pool(4)
    assert kinds(lab, seen) == []


def test_a_failed_node_runs_again_with_its_new_code_and_no_finished_one_does():
    lab = rested("load > fit > report", "load")
    lab.fails("fit")
    assert lab.states() == {"load": "SUCCEEDED", "fit": "FAILED", "report": "BLOCKED"}
    assert lab.state.status == "FAILED"
    lab.propose("p1", lab.change().replace_node("fit", spec("fit", "2"), finished="keep"))
    lab.runs("fit", "report")
    assert lab.state.status == "SUCCEEDED"
    assert [lab.state.nodes[n].started for n in ("load", "fit", "report")] == [1, 1, 1]  # it failed before it began


def test_retry_runs_all_that_failed():
    lab = rested("load > fit, load > check", "load")
    lab.fails("fit")
    lab.fails("check")
    lab.propose("p1", retried(lab.state, None))
    lab.runs("check", "fit")
    assert lab.state.status == "SUCCEEDED"


@pytest.mark.parametrize(
    ("node", "told"), [(None, "no node of run r has failed"), ("load", "load has not failed: it has a result")]
)
def test_there_is_nothing_to_retry(node, told):
    with pytest.raises(Refused, match=told):
        retried(rested().state, node)


def test_a_node_that_runs_cannot_run_again():
    lab = led_by_ada("load > fit")
    lab.begins("load")
    lab.propose("p1", rerun(lab.state, ["load"]))
    lab.propose("p2", rerun(lab.state, ["fit"]))
    told = {id_: proposal.why for id_, proposal in lab.state.proposals.items()}
    assert told == {
        "p1": "load runs already; wait until it has ended",
        "p2": "fit has not run yet; it runs when its turn comes",
    }


def test_a_cancelled_run_can_be_taken_up_again():
    lab = led_by_ada("load > fit")
    lab.begins("load")
    lab.cancel()
    assert lab.states() == {"load": "CANCELLED", "fit": "CANCELLED"}
    lab.propose("p1", lab.change().add_node(spec("more").after("load")))
    assert (lab.states()["more"], lab.state.status) == ("BLOCKED", "CANCELLED")
    lab.propose("p2", retried(lab.state, None))
    lab.runs("load", "fit", "more")
    assert lab.state.status == "SUCCEEDED"


def test_what_rests_on_a_result_that_is_made_again_runs_again():
    lab = rested()
    lab.propose("p1", rerun(lab.state, ["fit"]))
    lab.runs("fit", "report")
    assert lab.state.nodes["report"].started == 2
    assert stale(lab.state) == {}
    with pytest.raises(Refused, match="nothing in run r is stale"):
        rerun_stale(lab.state)


def test_a_result_that_is_kept_under_new_code_is_stale():
    lab = rested()
    lab.propose("p1", lab.change().replace_node("fit", spec("fit", "2"), finished="keep"))
    assert stale(lab.state) == {"fit": "it was changed in v2"}
    assert lab.state.resting


def test_code_that_changes_while_its_node_runs_leaves_a_stale_result():
    lab = led_by_ada("load > fit")
    lab.begins("load")
    lab.propose("p1", lab.change().replace_node("load", spec("load", "2"), running="finish_old"))
    lab.succeeds("load")
    assert stale(lab.state) == {"load": "it was changed in v2"}


def test_a_result_that_somebody_sets_lets_what_was_blocked_go_on():
    lab = rested("load > fit > report", "load")
    lab.fails("fit")
    lab.propose("p1", set_by_hand(lab.state, "fit", result("mine"), "ada", "from last year"))
    lab.runs("report")
    fit = lab.state.nodes["fit"]
    assert (fit.state, fit.result, fit.set_by, fit.why) == (
        "SUCCEEDED", result("mine"), "ada", "set by ada: from last year",
    )  # fmt: skip
    assert lab.task("report").inputs[0].kept == result("mine")


def test_a_result_that_is_set_starts_those_below_again_whether_they_run_or_have_finished():
    lab = rested("load > fit, load > check", "load", "fit")
    lab.begins("check")
    lab.propose("p1", set_by_hand(lab.state, "load", result("mine"), "ada", ""))
    assert (stale(lab.state), lab.state.proposals["p1"].effect.rerun) == ({}, ("fit",))
    assert lab.state.proposals["p1"].effect.restart == ("check",)
    lab.runs("check")
    assert lab.task("check").inputs[0].kept == result("mine")


def test_going_back_restores_graph_and_results_and_runs_nothing():
    lab = rested()
    lab.propose("p1", lab.change().replace_node("fit", spec("fit", "2"), finished="rerun"))
    lab.runs("fit", "report")
    lab.propose("p2", lab.change().add_node(spec("plot").after("fit")))
    lab.runs("plot")
    lab.propose("p3", set_by_hand(lab.state, "load", result("mine"), "ada", ""))
    lab.runs("fit", "report", "plot")
    seen = len(lab.events)
    lab.propose("p4", reverted(lab.state, 1))
    assert lab.state.dag == lab.state.versions[0].dag
    assert lab.state.nodes["load"].result == result("load")
    assert stale(lab.state) == {}
    assert lab.state.resting
    assert not {"NodeStarted", "AttemptsSubmitted"} & set(kinds(lab, seen))
    lab.propose("p5", reverted(lab.state, 4))  # and forward again
    assert lab.state.nodes["load"].result == result("mine")
    assert set(lab.states()) == {"load", "fit", "report", "plot"}
    assert lab.state.resting


def test_going_back_runs_what_had_only_workers_memory_for_its_result():
    lab = led_by_ada("load > fit")
    lab.begins("load")
    lab.succeeds("load", where="pool")
    lab.runs("fit")
    lab.propose("p1", lab.change().replace_node("load", spec("load", "2"), finished="rerun"))
    lab.runs("load", "fit")
    lab.propose("p2", reverted(lab.state, 1))
    lab.runs("load")
    assert lab.state.resting


def test_going_back_past_a_node_that_is_gone_brings_it_back_with_its_result():
    lab = rested()
    lab.propose("p1", lab.change().remove_node("report", finished="keep"))
    lab.propose("p2", reverted(lab.state, 1))
    assert lab.states() == dict.fromkeys(("load", "fit", "report"), "SUCCEEDED")
    assert lab.state.resting


@pytest.mark.parametrize("number", [0, 1, 7, "1", None])
def test_there_is_no_such_version_to_go_back_to(number):
    with pytest.raises(Refused, match=f"cannot go back to v{number}: it has only one version"):
        reverted(rested().state, number)


def test_a_node_that_is_gone_cannot_run_again():
    lab = rested()
    change = rerun(lab.state, ["report"])
    lab.propose("p1", lab.change().remove_node("report", finished="keep"))
    lab.propose("p2", change)
    assert lab.state.proposals["p2"].state == "CONFLICTED"


def test_only_finish_is_for_good():
    lab = led_by_ada("load")
    refused = lab.send(ms.Finish(0.0, "ada"))
    assert (refused.rule, refused.message) == ("running", "run r is RUNNING: only a resting run can be finished")
    lab.runs("load")
    assert lab.send(ms.Finish(0.0, "zoe")).rule == "steer"
    assert lab.send(ms.Finish(0.0, "ada")) is True
    assert lab.send(ms.Finish(0.0, "ada")) is True
    assert isinstance(lab.propose("p1", lab.change().add_node(spec("more"))), AlreadyDecided)
    assert isinstance(lab.events[-1], ev.RunClosed)


def test_another_controller_goes_on_with_a_run_that_rests():
    lab = rested()
    seen = len(lab.events)
    lab.crash()
    assert kinds(lab, seen) == []
    lab.propose("p1", lab.change().add_node(spec("plot").after("fit")))
    lab.runs("plot")
    assert lab.state.status == "SUCCEEDED"


@pytest.mark.parametrize("cause", ["", REST])
def test_an_agent_alone_wakes_no_run_whatever_the_policy(cause):
    lab = Diary("load", Majority() & Deadline(60.0, "approve"), seats=PEOPLE)
    lab.start()
    if cause:  # it has heard of the rest, and somebody else has woken the run meanwhile
        lab.runs("load")
        lab.propose("p0", lab.change().add_node(spec("other")), by="ada")
    else:
        lab.runs("load")
    lab.propose("p1", lab.change().add_node(spec("more")), by="bob", cause=cause)
    lab.vote("p1", "cy")
    assert lab.state.proposals["p1"].state == "OPEN"
    assert (
        "this run has finished; the change would restart it"
        in lab.state.proposals["p1"].tally(lab.state.policy, 1.0).text
    )
    lab.vote("p1", "ada")
    assert lab.state.proposals["p1"].state == "APPLIED"


def resting_under_a_loose_policy(*more_seats, done=True) -> Diary:
    """The votes of two agents are enough."""
    lab = Diary("load", Majority(), seats=(*PEOPLE, Seat("dee", votes="here"), *more_seats))
    lab.start()
    if done:
        lab.runs("load")
    return lab


def agents_agree_on(lab, id_):
    lab.propose(id_, lab.change().add_node(spec(f"by_{id_}")), by="bob")
    lab.vote(id_, "cy")
    lab.vote(id_, "dee")
    return lab.state.proposals[id_].state


@pytest.mark.parametrize("first", ["ada", "eve"])
@pytest.mark.parametrize("done", [True, False], ids=["made-at-rest", "made-before-the-rest"])
def test_an_open_proposal_lets_no_agent_wake_a_run(first, done):
    lab = resting_under_a_loose_policy(done=done)
    lab.propose("p1", lab.change().add_node(spec("plot")), by=first)
    if not done:
        lab.runs("load")
    assert agents_agree_on(lab, "p2") == "OPEN"
    lab.vote("p2", "ada")
    assert lab.state.proposals["p2"].state == "APPLIED"
    assert agents_agree_on(lab, "p3") == "APPLIED"  # a person has woken it, and it has work


@pytest.mark.parametrize("withdrawn", [False, True])
def test_an_agent_that_has_yet_to_hear_of_a_proposal_does_not_keep_the_run_open_to_agents(withdrawn):
    lab = resting_under_a_loose_policy(Seat("ear", "executor", hooks="here"))
    lab.send(ms.HooksReturned(lab.now, "ear", lab.state.seq))
    assert lab.state.resting
    lab.propose("p1", lab.change().add_node(spec("plot")), by="ada")
    if withdrawn:
        lab.send(ms.Withdraw(lab.now, "p1", "ada"))
    assert not lab.state.resting
    assert agents_agree_on(lab, "p2") == "OPEN"


def test_agents_can_react_to_the_last_node_while_a_proposal_is_open():
    lab = resting_under_a_loose_policy(Seat("ear", "executor", hooks="here"), done=False)
    lab.propose("p1", lab.change().add_node(spec("plot")), by="ada")
    lab.runs("load")
    assert agents_agree_on(lab, "p2") == "APPLIED"


def test_a_result_that_was_lost_is_made_again_for_a_node_that_needs_it():
    lab = led_by_ada("big > sum")
    lab.begins("big")
    lab.succeeds("big", where="pool")
    lab.runs("sum")
    lab.crash()
    assert lab.state.resting
    lab.propose("p1", lab.change().add_node(spec("more").after("big")))
    assert lab.in_pool() == ["big#2"]


def test_a_node_that_failed_runs_again_when_its_input_is_replaced():
    lab = rested("load > fit", "load")
    lab.fails("fit")
    lab.propose("p1", set_by_hand(lab.state, "load", result("mine"), "ada", ""))
    lab.runs("fit")
    assert lab.state.status == "SUCCEEDED"


def test_a_node_that_was_cancelled_can_be_set_and_one_below_a_failure_stays_blocked():
    lab = led_by_ada("load > fit > report, other")
    lab.begins("load")
    lab.cancel()
    lab.propose("p1", set_by_hand(lab.state, "other", result("mine"), "ada", ""))
    assert lab.states()["other"] == "SUCCEEDED"
    lab.propose("p2", retried(lab.state, "report"))
    assert (lab.states()["report"], lab.state.status) == ("BLOCKED", "CANCELLED")
    assert lab.state.nodes["report"].why == "upstream fit was cancelled"


def test_going_back_restores_that_a_node_was_skipped():
    lab = rested("load > fit", "load")
    lab.send(ms.Skipped(0.0, "fit", lab.fence("fit", None), 0.1, "nothing to fit"))
    lab.propose("p1", rerun(lab.state, ["fit"]))
    lab.runs("fit")
    lab.propose("p2", reverted(lab.state, 1))
    assert (lab.states()["fit"], lab.state.nodes["fit"].why) == ("SKIPPED", "nothing to fit")
    assert lab.state.resting


def test_no_agent_sets_a_result_or_passes_one_off_as_that_of_a_version():
    lab = rested()
    lab.propose("p1", rerun(lab.state, ["fit"]))
    lab.runs("fit")
    by_hand = set_by_hand(lab.state, "fit", result("mine"), "bob", "")
    as_ada = set_by_hand(lab.state, "fit", result("mine"), "ada", "")
    false = {"fit": restored(lab.state.versions[0].nodes["fit"]._replace(result=result("mine")), 1)}
    for number, (change, told) in enumerate(
        (
            (by_hand, "only a person can set the result of fit"),
            (as_ada, "only a person can set the result of fit"),
            (lab.change().with_results(false), "this is not the result that fit had in v1"),
        )
    ):
        refused = lab.propose(f"forged{number}", change, by="bob")
        assert (refused.rule, told in refused.message) == ("result", True)
    assert lab.state.nodes["fit"].result == result("fit")


def test_what_went_on_without_a_skipped_node_starts_again_when_that_can_run():
    dag = Dag.of(spec("ask"), spec("look", "1", "ask").after("ask"), spec("sum").after("look"))
    lab = led_by_ada(dag)
    lab.send(ms.Skipped(0.0, "ask", lab.fence("ask", None), 0.1, "nobody is there"))
    assert lab.states()["look"] == "SKIPPED"
    lab.begins("sum")
    lab.propose("p1", set_by_hand(lab.state, "ask", result("mine"), "ada", ""))
    assert lab.state.proposals["p1"].effect.restart == ("sum",)
    lab.runs("look", "sum")
    assert lab.states() == dict.fromkeys(("ask", "look", "sum"), "SUCCEEDED")


def set_(lab, node, value="mine"):
    return set_by_hand(lab.state, node, result(value), "ada", "")


@pytest.mark.parametrize("upstream", ["has a result", "has failed"])
def test_a_value_that_is_set_stays_when_its_inputs_run_again_and_only_the_node_itself_drops_it(upstream):
    lab = led_by_ada("load > clean > fit, load > plot")
    if upstream == "has failed":
        lab.fails("load")
        lab.propose("p0", set_(lab, "clean"))
        lab.runs("fit")
    else:
        lab.runs("load", "clean", "plot", "fit")
        lab.propose("p0", set_(lab, "clean"))
        lab.runs("fit")
    fits = lab.state.nodes["fit"].started
    lab.propose("p1", lab.change().replace_node("load", spec("load", "2"), finished="rerun"))
    lab.runs("load", "plot")
    assert lab.state.status == "SUCCEEDED"
    assert lab.state.nodes["clean"].result == result("mine")
    assert stale(lab.state)["clean"] == "its input load ran again"
    assert lab.state.nodes["fit"].started == fits, "its input has not changed"

    lab.propose("p2", rerun(lab.state, ["clean"]))
    assert card(lab.state, lab.state.proposals["p2"], 0.0)["standing"] == (
        "drops the value that ada has set for clean",
    )
    lab.runs("clean")
    assert (lab.state.nodes["clean"].result, lab.state.nodes["clean"].set_by) == (result("clean"), "")


def test_what_is_stale_runs_again_up_to_a_value_that_is_set():
    lab = rested("load > clean > fit", "load", "clean", "fit")
    lab.propose("p1", set_(lab, "clean"))
    lab.runs("fit")
    lab.propose("p2", lab.change().replace_node("load", spec("load", "2"), finished="keep"))
    assert set(rerun_stale(lab.state).results) == {"load"}


def large(dag="load > fit"):
    """The result of `load` is large, so a worker has it, and still stores it."""
    lab = led_by_ada(dag)
    lab.begins("load")
    lab.succeeds("load", where="pool")
    lab.runs("fit")
    return lab


@pytest.mark.parametrize("change", ["set", "rerun", "remove"])
def test_a_large_result_that_is_replaced_is_stored_all_the_same_and_can_be_gone_back_to(change):
    lab = large()
    changes = {
        "set": lambda: set_(lab, "load"),
        "rerun": lambda: rerun(lab.state, ["load"]),
        "remove": lambda: lab.change().remove_node("load", finished="keep"),
    }
    lab.propose("p1", changes[change]())
    assert unstored(lab.state, 1)
    lab.send(ms.ResultKept(lab.now, "load", 1, result("load", "blob")))
    assert not unstored(lab.state, 1)
    if change == "rerun":
        lab.runs("load")
    lab.propose("p2", reverted(lab.state, 1))
    assert lab.state.resting
    assert lab.state.nodes["load"].result == result("load", "blob")
    assert lab.state.nodes["load"].started == {"set": 1, "rerun": 2, "remove": 0}[change]


def test_one_that_was_lost_before_it_was_stored_is_made_again():
    lab = large("load > fit > report")
    lab.runs("report")
    lab.propose("p1", set_(lab, "load"))
    lab.crash()
    assert not unstored(lab.state, 1)
    lab.propose("p2", reverted(lab.state, 1))
    lab.runs("load")
    assert lab.state.resting
    assert lab.state.nodes["load"].result == result("load")
    assert stale(lab.state) == {}


def test_going_back_to_other_edges_runs_nothing():
    lab = rested("load > fit, other", "load", "fit", "other")
    rewired = spec("fit", "2").after("load", "other")
    lab.propose("p1", lab.change().replace_node("fit", rewired, finished="rerun"))
    lab.runs("fit")
    for number, version in enumerate((1, 2, 1), 2):
        lab.propose(f"p{number}", reverted(lab.state, version))
        assert lab.state.dag == lab.state.versions[version - 1].dag
        assert (lab.state.resting, stale(lab.state)) == (True, {})


def test_a_result_can_be_kept_though_its_node_gets_another_input():
    lab = rested("load > fit, other > plot", "load", "fit")
    lab.begins("other")
    rewired = spec("fit", "2").after("load", "other")
    lab.propose("p1", lab.change().replace_node("fit", rewired, finished="keep"))
    assert "its inputs cannot change" in lab.state.proposals["p1"].why
    lab.propose("p2", lab.change().replace_node("fit", rewired, finished="stale"))
    assert stale(lab.state) == {"fit": "it was changed in v2"}
    lab.succeeds("other")
    lab.runs("plot")
    lab.propose("p3", rerun_stale(lab.state))
    lab.runs("fit")
    assert (lab.state.resting, stale(lab.state)) == (True, {})


def test_an_agent_whose_proposals_nobody_takes_up_does_not_wake_a_run_for_ever():
    seats = (PEOPLE[0], Seat("bob", votes="here", caps=Caps(depth=3)))
    lab = Diary("load", Majority() & Deadline(60.0), seats=seats)
    lab.start()
    lab.runs("load")
    woken = 0
    for number in range(1, 6):  # it hears of each rest, and proposes something else
        lab.propose(f"p{number}", lab.change().add_node(spec(f"more{number}")), by="bob", cause=REST)
        woken += not lab.state.resting
        lab.tick(61.0)
        assert lab.state.resting
    assert woken == 3
    lab.propose("p6", lab.change().add_node(spec("other")), by="ada")
    lab.vote("p6", "bob")
    lab.runs("other")
    lab.propose("p7", lab.change().add_node(spec("more")), by="bob", cause=REST)
    assert lab.state.proposals["p7"].state == "OPEN", "a person has gone on since"


def test_a_result_that_is_made_again_does_not_change_the_work_of_its_version():
    lab = large()
    before = ended_in(lab.state, 1, ["load"])
    lab.send(ms.Lost(lab.now, "load", 1, "its worker died"))
    lab.send(ms.Want(lab.now, lab.state.owner, ("load",)))
    assert lab.state.nodes["load"].result is None
    assert ended_in(lab.state, 1, ["load"]) == before
    lab.runs("load")
    assert (before.done, ended_in(lab.state, 1, ["load"])) == (True, before)
