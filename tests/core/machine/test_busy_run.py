"""A run goes on during a vote. An approval stands within its margins, whichever nodes have moved on."""

from __future__ import annotations

import pytest

from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine.explain.title import title_of
from hexdag_lab.core.machine.explain.work import started_in
from hexdag_lab.core.votes.agent import Seat
from hexdag_lab.core.votes.policies.people import HumanApproval
from hexdag_lab.core.votes.policies.weights import Majority
from hexdag_lab.views.model import tables
from hexdag_lab.views.model.decision import facts
from tests.core.machine.diary import Diary, seats, spec

READERS = [f"read_{number:02}" for number in range(60)]


def busy(policy=None, **options) -> Diary:
    """Four of 60 readers have finished when a new prompt is proposed, and bob has approved it."""
    readers = [spec(name, kind="read", cost=1).after("prompt") for name in READERS]
    lab = Diary(Dag.of(spec("prompt"), *readers), policy, **options)
    lab.start(slots=60)
    lab.runs("prompt", *READERS[:4])
    lab.propose("p", lab.change().replace_node("prompt", spec("prompt", "2"), finished="rerun"))
    lab.vote("p", "bob")
    return lab


def test_readers_that_begin_finish_or_fail_during_the_vote_need_no_new_one():
    lab = busy()
    lab.runs(*READERS[4:20])
    lab.begins(READERS[20])
    lab.begins(READERS[21])
    lab.fails(READERS[21])
    lab.vote("p", "cy")
    applied = lab.state.proposals["p"]
    assert (applied.state, applied.effect.asked) == ("APPLIED", 0)
    assert started_in(lab.state, 2) == {"prompt", *READERS[:22]}, "the receipt has what really ran again"
    assert applied.effect.cost == 22
    lab.crash()


def test_more_than_a_minute_of_further_work_still_needs_a_new_vote():
    lab = busy()
    lab.runs(*READERS[4:45])  # 41 times 1.5 s
    lab.vote("p", "cy")
    assert lab.state.proposals["p"].state == "OPEN"
    assert "1 void after a new vote" in str(tables.agents(lab.state, {}))


@pytest.mark.parametrize(("below", "state"), [("prompt", "OPEN"), (None, "APPLIED")])
def test_a_node_that_was_added_since_needs_a_new_vote_only_if_it_would_be_discarded(below, state):
    lab = busy()
    lab.pool(70)
    lab.propose("more", lab.change().add_node(spec("mail").after(*filter(None, [below]))))
    lab.vote("more", "bob")
    lab.vote("more", "cy")
    lab.runs("mail", *READERS[4:10])
    lab.vote("p", "cy")
    assert lab.state.proposals["p"].state == state


def test_a_voters_own_limit_counts_the_nodes_that_have_finished_since():
    lab = busy()
    lab.runs(*READERS[4:10])
    lab.vote("p", "cy", most_cost=8)
    assert lab.state.proposals["p"].why == "it is now likely to cost 10.00, and cy accepts 8 at most"


def test_a_person_is_asked_once_the_cost_has_passed_the_policys_limit():
    lab = busy(Majority() & HumanApproval(above=8), seats=(*seats(), Seat("dana", human=True, weight=0)))
    lab.runs(*READERS[4:10])
    lab.vote("p", "cy")
    assert lab.state.proposals["p"].state == "OPEN"
    lab.runs(*READERS[10:20])
    for voter in ("bob", "cy", "dana"):
        lab.vote("p", voter)
    assert lab.state.proposals["p"].state == "APPLIED"


def test_the_card_of_a_fan_out_counts_its_nodes_and_promises_no_time_for_code_that_has_not_run():
    lab = Diary("plan > report")
    lab.start()
    lab.runs("plan")
    change = lab.change()
    for number in range(50):
        change = change.add_node(spec(f"read_{number}", kind="read"))
    lab.propose("p", change)
    lab.propose("again", lab.change().add_node(spec("plan_2", kind="plan")))

    def ends(id_: str) -> str:
        shown = facts(lab.state, lab.state.proposals[id_])
        return next(fact["text"] for fact in shown if fact["label"] == "The run ends")

    assert title_of(lab.state, lab.state.proposals["p"]) == "Add 50 nodes (read_0 … read_49)"
    assert ends("p") == "not known: the code of 50 nodes has not been timed yet"
    assert ends("again").endswith("(a rough estimate)")


def test_the_agents_page_counts_ballots_and_the_votes_that_were_decided_before_an_agent_answered():
    lab = Diary("plan")
    lab.start()
    lab.propose("p", lab.change().add_node(spec("more")), by="eve")
    lab.vote("p", "ada")
    lab.vote("p", "bob")
    table = tables.agents(lab.state, {})
    ballots = {row[0]["text"]: row[table["heads"].index("ballots")] for row in table["rows"]}
    assert [ballots[name] for name in ("ada", "bob", "cy")] == ["1 approve", "1 approve", "1 decided without it"]
