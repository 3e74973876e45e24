"""Clean-up (`always=True`): when it runs, what the run is then, and what a retry brings back."""

from __future__ import annotations

import pytest

from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.explain.why import why
from hexdag_lab.core.machine.proposals.other_results import rerun, retried
from hexdag_lab.core.runs.budget import Budget
from hexdag_lab.core.votes.agent import Seat
from hexdag_lab.core.votes.policies.people import OwnerDecides
from tests.core.machine.diary import Diary, graph

#: a cluster is started, used by two nodes, and stopped
USES = "up > fit > score, up > plot, score > down, plot > down"
CLUSTER = {"up": {"effects": True}, "down": {"always": True}}


def lab_of(text: str = USES, policy=None, **options) -> Diary:
    return Diary(graph(text, **{**CLUSTER, **options}), policy or OwnerDecides(), seats=(Seat("ada", human=True),))


def test_it_runs_last_when_all_went_well():
    lab = lab_of()
    lab.start(slots=3)
    lab.runs("up", "fit", "plot", "score")
    assert lab.in_pool() == ["down#1"]
    lab.runs("down")
    assert lab.state.status == "SUCCEEDED"


def test_after_a_failure_it_waits_for_all_that_still_uses_what_it_cleans_up():
    lab = lab_of()
    lab.start(slots=3)
    lab.runs("up")
    lab.begins("plot")
    lab.fails("fit")
    assert lab.states()["score"] == "BLOCKED"
    assert lab.states()["down"] == "WAITING"
    assert why(lab.state, "down") == "waits for plot"
    lab.succeeds("plot")
    lab.runs("down")
    assert lab.state.status == "FAILED"


def test_it_waits_for_what_is_further_up_also_where_its_own_upstreams_are_settled():
    lab = lab_of("up > a > end, up > b > end > down")
    lab.start(slots=3)
    lab.runs("up")
    lab.begins("b")
    lab.fails("a")
    assert (lab.states()["end"], lab.states()["down"]) == ("BLOCKED", "WAITING")
    assert why(lab.state, "down") == "waits for b"
    lab.succeeds("b")
    assert lab.in_pool() == ["down#1"]


def test_it_gets_none_for_what_there_is_not():
    from tests.core.machine.diary import spec

    dag = graph("up > fit", up={"effects": True})
    dag = dag.add_node(spec("down", "1", "up", "fit", always=True).after("up", "fit"))
    lab = Diary(dag, OwnerDecides())
    lab.start(slots=3)
    lab.runs("up")
    lab.fails("fit")
    given = {wanted.param: wanted.kept.inline for wanted in lab.task("down").inputs}
    assert given == {"up": b"null", "fit": b"null"}  # the first is what `up` has returned
    assert sorted(wanted.up for wanted in lab.task("down").inputs) == ["", "up"]


def test_a_cancelled_run_cleans_up_and_then_rests_as_cancelled():
    lab = lab_of()
    lab.start(slots=3)
    lab.runs("up")
    lab.begins("fit")
    lab.cancel()
    assert lab.states() == {
        "up": "SUCCEEDED",
        "fit": "CANCELLED",
        "score": "CANCELLED",
        "plot": "CANCELLED",
        "down": "READY",
    }
    assert (lab.state.status, lab.in_pool()) == ("RUNNING", ["down#1"])
    lab.runs("down")
    assert lab.state.status == "CANCELLED"
    assert isinstance(lab.events[-1], ev.RunFinished)
    assert lab.events[-1].by == "ada"


def test_a_second_cancel_ends_the_clean_up_too():
    lab = lab_of()
    lab.start(slots=3)
    lab.cancel()
    lab.begins("down")
    lab.cancel()
    assert (lab.state.status, lab.states()["down"]) == ("CANCELLED", "CANCELLED")


def test_a_clean_up_that_fails_itself_is_said_and_leaves_the_outcome_to_the_others():
    lab = lab_of(down={"always": True, "retries": 1, "backoff": 0})
    lab.start(slots=3)
    lab.runs("up", "fit", "plot", "score")
    lab.fails("down", "no answer")
    lab.fails("down", "no answer")
    assert (lab.state.status, lab.states()["down"]) == ("SUCCEEDED", "FAILED")
    assert why(lab.state, "down") == "ValueError: no answer"


def test_a_controller_that_takes_over_goes_on_with_the_clean_up():
    lab = lab_of()
    lab.start(slots=3)
    lab.runs("up")
    lab.cancel()
    lab.begins("down")
    lab.crash()
    lab.pool(2)
    lab.runs("down")
    assert lab.state.status == "CANCELLED"


class TestBudget:
    def test_clean_up_runs_when_no_larger_budget_is_granted_and_the_run_has_failed(self):
        lab = lab_of(
            "up > fit > down", fit={"cost": 5}, up={"effects": True, "cost": 1}, down={"always": True, "cost": 3}
        )
        lab.start(slots=3, budget=Budget(cost=2))
        lab.runs("up")
        (asked,) = lab.state.open
        assert lab.state.status == "PAUSED"
        lab.vote(asked, "ada", False)
        assert lab.in_pool() == ["down#1"]
        lab.runs("down")
        assert (lab.state.status, lab.states()["fit"]) == ("FAILED", "CANCELLED")

    def test_a_budget_that_is_used_up_holds_no_clean_up_back(self):
        lab = lab_of("up > down", up={"effects": True, "cost": 1}, down={"always": True, "cost": 3})
        lab.start(slots=3, budget=Budget(seconds=5, cost=1))
        lab.now += 60
        lab.runs("up")
        lab.tick(60)
        lab.runs("down")
        assert lab.state.status == "SUCCEEDED"


class TestRetry:
    def failed(self, text: str = USES, **options) -> Diary:
        lab = lab_of(text, **options)
        lab.start(slots=3)
        lab.runs("up")
        lab.fails("fit")
        for name in ("plot", "down"):
            if name in lab.state.nodes:
                lab.runs(name)
        assert lab.state.status == "FAILED"
        return lab

    def test_it_brings_back_what_was_cleaned_up_and_the_card_lists_it(self):
        lab = self.failed()
        lab.propose("again", retried(lab.state, "fit"))
        effect = lab.state.proposals["again"].effect
        assert effect.rerun == ("down", "fit", "up")
        assert lab.in_pool() == ["up#2"]
        lab.runs("up", "fit", "score")
        assert lab.in_pool() == ["down#2"]
        lab.runs("down")
        assert lab.state.status == "SUCCEEDED"
        assert lab.state.nodes["plot"].started == 1

    def test_what_lies_between_runs_again_only_if_the_node_has_no_other_way_to_it(self):
        between = "up > load > fit > down"
        assert self.effect(between) == ("down", "fit", "load", "up")
        assert self.effect(between + ", up > fit") == ("down", "fit", "up")

    def effect(self, text: str) -> tuple[str, ...]:
        lab = lab_of(text)
        lab.start(slots=3)
        lab.runs("up", "load")
        lab.fails("fit")
        lab.runs("down")
        lab.propose("again", retried(lab.state, "fit"))
        return lab.state.proposals["again"].effect.rerun

    def test_a_new_node_below_it_brings_it_back_as_well(self):
        from tests.core.machine.diary import spec

        lab = self.failed()
        lab.propose("more", lab.change().add_node(spec("more").after("up")))
        assert lab.state.proposals["more"].effect.rerun == ("down", "up")

    def test_the_clean_up_itself_can_run_again_alone(self):
        lab = self.failed()
        lab.propose("again", rerun(lab.state, ["down"]))
        assert lab.state.proposals["again"].effect.rerun == ("down",)

    def test_a_clean_up_that_is_submitted_may_have_begun_and_follows_once_more(self):
        lab = lab_of("up > fit > down")
        lab.start(slots=3)
        lab.runs("up")
        lab.fails("fit")
        assert lab.in_pool() == ["down#1"]
        lab.propose("again", retried(lab.state, "fit"))
        assert lab.in_pool() == ["up#2"]
        lab.runs("up", "fit", "down")
        assert lab.state.status == "SUCCEEDED"

    def test_before_any_clean_up_nothing_is_brought_back(self):
        lab = lab_of()
        lab.start(slots=3)
        lab.runs("up")
        lab.fails("fit")
        lab.begins("plot")
        lab.propose("again", retried(lab.state, "fit"))
        assert lab.state.proposals["again"].effect.rerun == ("fit",)


@pytest.mark.parametrize("always", [False, True])
def test_an_option_that_is_taken_away_or_added_counts_at_once(always):
    lab = lab_of(down={"always": not always})
    lab.start(slots=3)
    lab.runs("up")
    lab.propose("p", lab.change().replace_node("down", lab.state.dag.nodes["down"].but(always=always)))
    lab.fails("fit")
    lab.runs("plot")
    assert lab.states()["down"] == ("READY" if always else "BLOCKED")


def test_what_is_not_above_it_any_more_is_not_waited_for():
    lab = lab_of("up > fit > down, up > plot > down")
    lab.start(slots=3)
    lab.runs("up")
    lab.begins("plot")
    lab.propose("p", lab.change().remove_edge("plot", "down"))
    lab.fails("fit")
    assert "down#1" in lab.in_pool()
