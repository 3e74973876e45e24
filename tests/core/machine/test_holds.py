"""The nodes below an event's node wait for an agent that holds them, and go on in each way in which a hold ends."""

from __future__ import annotations

import json
from dataclasses import replace

import pytest

from hexdag_lab.core.base.errors import NotAllowed
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.explain.why import why
from hexdag_lab.core.votes.agent import FIRST_PLAN, Role, Seat
from hexdag_lab.core.votes.ballot import Choice
from hexdag_lab.core.votes.policies.people import OwnerDecides
from hexdag_lab.core.votes.policies.presets import committee, solo
from hexdag_lab.core.votes.policy import Deadline
from hexdag_lab.lab.waiting import people_only
from hexdag_lab.views.model.questions import question_card
from hexdag_lab.views.model.run_panel import header
from tests.core.machine.diary import Diary, graph, seats, spec

SCOUT = Seat("scout", Role.EXECUTOR, hooks="here", seconds=30.0, holds=("NodeSucceeded:research",))
GRAPH = "research > report > mail, other"


def held(dag=GRAPH, scout: Seat = SCOUT, **options) -> Diary:
    """`research` has succeeded in a pool that takes nodes ahead of their turn."""
    lab = Diary(dag, **options)
    lab.start(slots=4, lookahead=8, seats=(*lab.options.get("seats", seats()), scout))
    lab.runs("research")
    return lab


def returns(lab: Diary, **how) -> None:
    lab.send(ms.HooksReturned(lab.now, "scout", lab.state.hookable, **how))


def proposes(lab: Diary, id_: str = "p", node: str = "deeper", **options) -> None:
    change = lab.change().add_node(spec(node).after("research"))
    lab.propose(id_, change if "apply_from" in options else change.add_edge(node, "report"), "scout", **options)


def question_of(lab: Diary):
    (question,) = lab.state.open_questions()
    return question


def answers(lab: Diary, option: str, by: str = "ada"):
    return lab.send(ms.AnswerQuestion(lab.now, question_of(lab).id, by, json.dumps(option), "notebook"))


def ends(lab: Diary) -> list[str]:
    return [event.why for event in lab.events if event.kind == "HoldEnded"]


@pytest.mark.parametrize(("names", "holders"), [("ab", "a and b"), ("abcde", "5 agents")])
def test_the_header_has_one_chip_for_all_holds(names, holders):
    lab = Diary(GRAPH)
    lab.start(seats=(*seats(), *(replace(SCOUT, id=name) for name in names)))
    lab.runs("research")
    assert [chip["text"] for chip in header(lab.state, {})["chips"]] == [f"2 nodes held by {holders}"]


def test_the_nodes_below_wait_and_are_not_submitted_ahead_while_others_run():
    lab = held()
    assert lab.in_pool() == ["other#1"]
    assert (
        why(lab.state, "report") == why(lab.state, "mail") == "held after research by scout, which may propose a change"
    )
    assert header(lab.state, {})["chips"] == [
        {"text": "2 nodes held by scout", "search": "research+", "tone": "suspended"}
    ]
    returns(lab)
    assert lab.in_pool() == ["mail#1", "other#1", "report#1"]
    assert ends(lab) == ["it proposes nothing"]


def test_an_answer_to_an_earlier_event_ends_nothing():
    lab = held()
    lab.send(ms.HooksReturned(lab.now, "scout", lab.state.holds[0].event - 1))
    assert lab.in_pool() == ["other#1"]


@pytest.mark.parametrize(("vote", "state", "first"), [(True, "APPLIED", "deeper#1"), (False, "REJECTED", "mail#1")])
def test_it_lasts_until_the_proposal_is_decided_however_long_that_takes(vote, state, first):
    lab = held()
    proposes(lab, cause="research")
    returns(lab)
    lab.tick(3600)
    assert lab.state.next_due() is None
    assert why(lab.state, "report").startswith("held after research by scout, which waits for proposal p (open")
    for voter in ("ada", "bob"):
        lab.vote("p", voter, vote)
    assert ends(lab) == [f"p is {state}"]
    assert lab.in_pool()[0] == first


def test_a_revision_takes_the_hold_over_and_a_proposal_about_another_node_does_not():
    lab = held()
    proposes(lab, cause="research")
    proposes(lab, "elsewhere", "more", cause="other")
    returns(lab)
    proposes(lab, "revised", "better", in_reply_to="p")
    assert ends(lab) == []
    lab.send(ms.Withdraw(lab.now, "revised", "scout"))
    assert ends(lab) == ["revised is WITHDRAWN"]


@pytest.mark.parametrize("schedule", ["ready", "waves"])
def test_it_never_holds_what_its_proposal_waits_for(schedule):
    lab = held("research > report > mail > archive, research > chart", schedule=schedule)
    proposes(lab, cause="research", apply_from="after:mail")
    returns(lab)
    for voter in ("ada", "bob"):
        lab.vote("p", voter)
    lab.runs("report", *["chart"] * (schedule == "waves"))
    assert lab.in_pool() == ["mail#1"]
    lab.runs("mail")
    assert ends(lab) == ["p is APPLIED"]
    assert "deeper#1" in lab.in_pool()


def test_the_agents_seconds_count_from_its_last_answer():
    lab = held()
    lab.tick(20)
    lab.send(ms.HooksReturned(lab.now, "scout", 1))
    assert lab.state.next_due() == 50
    lab.tick(29)
    assert not any(lab.state.open_questions())
    lab.tick(1)
    assert question_of(lab).ask.error == "no answer within 30 s"


WAYS_TO_GO = {
    "it was removed": lambda lab: lab.send(ms.Leave(at=lab.now, agent="scout", by="ada")),
    "it was added again without holds": lambda lab: lab.send(ms.Join(lab.now, replace(SCOUT, holds=()))),
}


@pytest.mark.parametrize("reason", WAYS_TO_GO)
def test_it_ends_with_its_agent(reason):
    lab = held()
    WAYS_TO_GO[reason](lab)
    assert ends(lab) == [reason]
    assert "report#1" in lab.in_pool()


def test_it_ends_with_its_node_and_with_the_run():
    lab = held()
    lab.propose("gone", lab.change().remove_edge("research", "report").remove_node("research", finished="keep"))
    for voter in ("bob", "cy"):
        lab.vote("gone", voter)
    assert ends(lab) == ["research was removed"]
    assert "report#1" in lab.in_pool()

    lab = held(graph(GRAPH, mail={"always": True}))
    lab.cancel()
    assert (lab.state.holds, lab.in_pool()) == ((), ["mail#1"])


def test_it_survives_a_crash_after_which_the_agent_has_its_time_again():
    lab = held()
    lab.now = 1000
    lab.crash()
    lab.tick()
    assert (lab.in_pool(), lab.state.next_due()) == (["other#2"], 1030)
    proposes(lab, cause="research")
    returns(lab)
    lab.crash()
    assert lab.in_pool() == ["other#3"]


def test_an_agent_that_joins_late_takes_back_what_was_submitted_ahead():
    lab = Diary(GRAPH)
    lab.start(slots=4, lookahead=8)
    lab.begins("research")
    assert "mail#1" in lab.in_pool()
    lab.send(ms.Join(lab.now, SCOUT))
    lab.succeeds("research")
    assert lab.in_pool() == ["other#1"]


FAILURES = {
    "an error": lambda lab: returns(lab, failure="KeyError", broke=True),
    "a refused proposal": lambda lab: returns(lab, failure="its proposal was refused"),
    "no answer": lambda lab: lab.tick(30),
    "a leader without it": lambda lab: lab.crash(absent=("scout",)),
}


@pytest.mark.parametrize("failure", FAILURES)
def test_if_the_agent_fails_the_nodes_wait_until_the_owner_lets_them_go_on(failure):
    lab = held()
    FAILURES[failure](lab)
    lab.tick(3600)
    assert "report#1" not in lab.in_pool()
    assert question_of(lab).id in why(lab.state, "report")
    assert question_card(lab.state, question_of(lab)).asker == "the lab"
    assert isinstance(answers(lab, "go on", by="scout"), NotAllowed)
    answers(lab, "go on")
    assert "report#1" in lab.in_pool()


@pytest.mark.parametrize("way", ["the owner's answer", "adding it again"])
def test_a_failed_agent_that_is_asked_again_can_still_change_the_held_nodes(way):
    lab = held()
    lab.crash(absent=("scout",))
    if way == "adding it again":
        lab.send(ms.Join(lab.now, SCOUT))
    else:
        answers(lab, "ask again")
    proposes(lab, cause="research")
    returns(lab)
    assert [hold.proposals for hold in lab.state.holds] == [("p",)]
    assert not any(lab.state.open_questions())


def test_the_owner_can_cancel_the_run_instead():
    lab = held()
    lab.tick(30)
    answers(lab, "cancel the run")
    assert (lab.state.status, lab.states()["report"]) == ("CANCELLED", "CANCELLED")


def test_an_agent_that_is_away_lets_no_later_node_pass_unchecked():
    lab = Diary(GRAPH)
    lab.start(slots=4, lookahead=8, seats=(*seats(), SCOUT))
    lab.crash(absent=("scout",))
    lab.runs("research")
    assert question_of(lab).node == "research"
    assert not any(task.startswith("report") for task in lab.in_pool())


def test_holds_that_fail_together_share_a_question():
    lab = held("research > report, other > mail", replace(SCOUT, holds=("NodeSucceeded:*",)))
    lab.runs("other")
    returns(lab, failure="KeyError", broke=True)
    assert "mail and report" in question_of(lab).ask.text
    answers(lab, "go on")
    assert lab.in_pool() == ["mail#1", "report#1"]


def test_a_late_answer_takes_the_question_back():
    lab = held()
    lab.tick(30)
    returns(lab)
    assert not any(lab.state.open_questions())
    assert "report#1" in lab.in_pool()


def test_nobody_is_asked_about_a_failed_hold_that_covers_no_node():
    lab = held("research, other")
    returns(lab, failure="KeyError", broke=True)
    assert (lab.state.holds, len(lab.state.questions)) == ((), 0)


ADA = Seat("ada", human=True)
PLANNER = Seat("scout", Role.EXECUTOR, replies="here", plans=True, holds=(FIRST_PLAN,))


def planning(*others: Seat) -> Diary:
    lab = Diary("report", policy=solo(), goal="find out")
    lab.start(slots=4, seats=(ADA, PLANNER, *others))
    return lab


def revising() -> Diary:
    lab = held("research > report", replace(SCOUT, replies="here"), policy=solo(), seats=(ADA,))
    proposes(lab, cause="research")
    returns(lab)
    lab.vote("p", "ada", Choice.REQUEST_CHANGES, reason="dig deeper")
    return lab


def turn_of(lab: Diary, agent: str = "scout") -> int:
    return next(turn.id for turn in lab.state.discussion.open if turn.agent == agent)


def fails_turn(lab: Diary) -> None:
    lab.send(ms.Replied(lab.now, "scout", turn_of(lab), failure="HTTP 503"))


@pytest.mark.parametrize("waiting", [planning, revising])
def test_after_a_failed_plan_or_revision_the_owner_decides(waiting):
    lab = waiting()
    for option in ("ask again", "go on"):
        fails_turn(lab)
        assert (lab.in_pool(), question_of(lab).ask.error) == ([], "HTTP 503")
        answers(lab, option)
        assert not any(lab.state.open_questions())
    assert lab.in_pool() == ["report#1"]


@pytest.mark.parametrize("waiting", [planning, revising])
@pytest.mark.parametrize("way", ["the owner's answer", "a message", "adding it again"])
def test_the_nodes_wait_for_a_plan_or_revision_that_is_tried_again(waiting, way):
    lab = waiting()
    fails_turn(lab)
    if way == "a message":
        lab.send(ms.TellAgent(lab.now, "ada", "scout", "try again"))
    elif way == "adding it again":
        lab.send(ms.Join(lab.now, lab.state.seats["scout"]))
    else:
        answers(lab, "ask again")
    (turn,) = lab.state.discussion.open
    lab.propose("q", lab.change().add_node(spec("look")), "scout", turn=turn.id, in_reply_to=turn.proposal)
    assert (lab.in_pool(), list(lab.state.open_questions())) == ([], [])
    lab.vote("q", "ada", True)
    assert "report#1" in lab.in_pool()


def test_the_plan_of_another_planner_makes_up_for_a_failed_one():
    lab = planning(replace(PLANNER, id="hal"))
    fails_turn(lab)
    lab.propose("q", lab.change().add_node(spec("look")), "hal", turn=turn_of(lab, "hal"))
    lab.vote("q", "ada", True)
    assert (lab.in_pool(), list(lab.state.open_questions())) == (["look#1", "report#1"], [])


@pytest.mark.parametrize(
    ("dag", "policy", "members", "state"),
    [
        (GRAPH, solo(), (ADA,), "OPEN"),
        (GRAPH, committee(), (ADA,), "OPEN"),
        (GRAPH, committee(), (ADA, Seat("critic", votes="here")), "EXPIRED"),
        (GRAPH, solo(), (replace(ADA, otherwise=Choice.APPROVE),), "APPLIED"),
        (GRAPH, OwnerDecides() & Deadline(600), (ADA,), "EXPIRED"),  # "solo", as release 0.11 has stored it
        ("research, report", solo(), (ADA,), "EXPIRED"),  # it holds no node
    ],
)
def test_under_a_named_policy_a_proposal_that_holds_nodes_waits_for_people(dag, policy, members, state):
    lab = held(dag, policy=policy, seats=members)
    lab.propose("p", lab.change().add_node(spec("more")), "scout", cause="research")
    returns(lab)
    lab.tick(3600)
    assert lab.state.proposals["p"].state == state


@pytest.mark.parametrize(("policy", "state"), [(solo(), "OPEN"), (OwnerDecides() & Deadline(600), "EXPIRED")])
def test_under_a_named_policy_a_plan_waits_for_people(policy, state):
    lab = Diary(Dag.of(), policy=policy, goal="find out")
    lab.start(seats=(ADA, Seat("hal", Role.EXECUTOR, replies="here", plans=True)))
    (turn,) = lab.state.discussion.open
    lab.propose("p", lab.change().add_node(spec("look")), "hal", turn=turn.id)
    lab.tick(3600)
    assert lab.state.proposals["p"].state == state


def test_a_cleanup_waits_for_an_agent_that_holds_after_a_failure():
    lab = Diary(graph("research > tidy", tidy={"always": True}))
    lab.start(seats=(*seats(), replace(SCOUT, holds=("NodeFailed:*",))))
    lab.begins("research")
    lab.fails("research")
    assert lab.in_pool() == []
    returns(lab)
    assert lab.in_pool() == ["tidy#1"]


def test_a_cell_that_waits_is_told_that_only_a_person_can_free_the_nodes():
    lab = held("research > report", seats=(Seat("ada", human=True),))
    proposes(lab, cause="research")
    returns(lab)
    assert "ada" in people_only(lab.state)
