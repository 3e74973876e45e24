"""Questions of nodes: who may answer, which answer counts, and what becomes of the node."""

from __future__ import annotations

import json

import pytest

from hexdag_lab.core.base.errors import AlreadyDecided, InvalidAnswer, NotAllowed, Refused, SchemaError
from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.execution.attempts import NOTHING
from hexdag_lab.core.machine.explain.why import why
from hexdag_lab.core.machine.questions.questions import unanswered
from hexdag_lab.core.runs.question import Ask, chosen, misfit
from hexdag_lab.core.votes.agent import Role, Seat
from tests.core.machine.diary import Diary

SEATS = (Seat("ada", human=True), Seat("bob", human=True), Seat("cy", answers="here"), Seat("obi", Role.OBSERVER))
COLUMN = Ask("Which column is the target?", ("price", "rooms"))
ID = "r/load.1"


def asked(ask: Ask = COLUMN, **options) -> Diary:
    lab = Diary("load > fit", **options)
    lab.start(slots=2, seats=SEATS)
    lab.begins("load")
    asks(lab, ask)
    return lab


def asks(lab: Diary, ask: Ask) -> None:
    lab.send(ms.Suspended(lab.now, "load", lab.fence("load", None), 0.5, ID, None, ask))


def answer(lab: Diary, by: str, value, seen: int = 0, at: float | None = None):
    return lab.send(ms.AnswerQuestion(lab.now if at is None else at, ID, by, json.dumps(value), "test", seen))


def test_a_node_that_asks_holds_no_slot_and_is_called_again_with_the_answer():
    lab = asked()
    assert (lab.in_pool(), lab.state.status) == ([], "RUNNING")
    assert why(lab.state, "load") == "waits for an answer: Which column is the target?"
    assert answer(lab, "ada", "price") is True
    assert lab.in_pool() == ["load#2"]
    assert lab.task("load").answers == {ID: '"price"'}
    lab.runs("load", "fit")
    assert lab.state.status == "SUCCEEDED"


def test_what_a_run_tells_of_it():
    lab = asked(Ask("Ready?", (True, False), to=("bob",)))
    lab.told()
    answer(lab, "bob", True)
    assert lab.told().splitlines()[:2] == ["   0  bob on r/load.1: true", "   0  load continues with the answer"]


@pytest.mark.parametrize(
    ("by", "value", "error", "said"),
    [
        ("ada", "size", InvalidAnswer, "'size' is none of price, rooms"),
        ("ada", 3, SchemaError, "3 is none of price, rooms"),
        ("obi", "price", NotAllowed, "obi is an observer"),
        ("eve", "price", NotAllowed, "'eve' is not a member of this run"),
    ],
)
def test_an_answer_that_cannot_count_is_refused_and_the_question_stays(by, value, error, said):
    lab = asked()
    refused = answer(lab, by, value)
    assert isinstance(refused, error)
    assert said in str(refused)
    assert len(list(lab.state.open_questions())) == 1


def test_the_first_answer_counts_and_the_same_again_is_no_error():
    lab = asked()
    assert answer(lab, "ada", "price") is True
    assert answer(lab, "ada", "price") is True
    assert isinstance(answer(lab, "bob", "rooms"), AlreadyDecided)
    assert lab.task("load").answers == {ID: '"price"'}


def test_a_question_to_somebody_is_answered_by_nobody_else():
    lab = asked(Ask("Ready?", to=("bob",)))
    assert why(lab.state, "load") == "waits for bob to answer: Ready?"
    assert isinstance(answer(lab, "ada", "yes"), NotAllowed)
    assert answer(lab, "bob", "yes") is True


class TestDeadline:
    ASK = Ask("Ready?", default="no", seconds=60)

    def test_the_default_counts_when_it_has_passed(self):
        lab = asked(self.ASK)
        assert lab.state.next_due() == 60
        lab.tick(60)
        assert lab.task("load").answers == {ID: None}
        late = answer(lab, "ada", "yes")
        assert isinstance(late, AlreadyDecided)
        assert "the deadline said no" in str(late)

    def test_an_answer_that_was_given_in_time_counts_also_if_it_is_heard_late(self):
        lab = asked(self.ASK)
        lab.now = 90
        assert answer(lab, "ada", "yes", at=59) is True

    def test_one_that_was_given_late_does_not_count_also_if_nobody_led_at_the_deadline(self):
        lab = asked(self.ASK)
        lab.now = 90
        assert isinstance(answer(lab, "ada", "yes"), AlreadyDecided)
        assert lab.task("load").answers == {ID: None}

    def test_without_a_default_it_waits_as_long_as_it_takes(self):
        lab = asked()
        lab.tick(1e9)
        assert lab.states()["load"] == "SUSPENDED"


class TestAgents:
    def test_those_that_answer_are_asked_and_asked_again_after_a_crash(self):
        lab = asked()
        wanted = ef.AskAnswer(ID, "cy")
        assert wanted in lab.effects
        assert wanted in lab.crash()

    def test_one_that_has_no_answer_is_not_asked_again_and_others_can_answer(self):
        lab = asked()
        lab.send(ms.AnswererAbsent(lab.now, ID, "cy", "ValueError: what?"))
        lab.send(ms.AnswererAbsent(lab.now, ID, "cy", "ValueError: what?"))
        assert unanswered(lab.state) == []
        assert lab.state.questions[ID].silent == (("cy", "ValueError: what?"),)
        assert answer(lab, "ada", "price") is True


def test_a_question_that_is_asked_once_more_wants_another_answer():
    lab = asked()
    first = lab.state.questions[ID].number
    answer(lab, "ada", "price")
    lab.begins("load")
    asks(lab, Ask("Which column is the target?", ("price", "rooms"), why="price is empty"))
    assert isinstance(answer(lab, "bob", "rooms", seen=first), Refused)
    assert answer(lab, "bob", "rooms", seen=lab.state.questions[ID].number) is True
    assert lab.task("load").answers == {ID: '"rooms"'}


def test_a_question_ends_with_its_node():
    lab = asked()
    lab.cancel()
    assert isinstance(answer(lab, "ada", "price"), AlreadyDecided)
    assert list(lab.state.open_questions()) == []


def test_a_retry_keeps_the_answer():
    from tests.core.machine.diary import graph

    lab = Diary(graph("load", load={"retries": 1, "backoff": 0}))
    lab.start(slots=2, seats=SEATS)
    lab.begins("load")
    asks(lab, COLUMN)
    answer(lab, "ada", "price")
    lab.begins("load")
    lab.fails("load")
    assert lab.task("load").answers == {ID: '"price"'}


FORM = Ask("Copy?", form=json.dumps({"type": "object", "required": ["n"], "properties": {"n": {"type": "integer"}}}))


@pytest.mark.parametrize(
    ("ask", "text", "said"),
    [
        (FORM, '{"n": 3}', ""),
        (FORM, '{"n": "three"}', "n: 'three' is not of type 'integer'"),
        (FORM, "{}", "it: 'n' is a required property"),
        (FORM, "{", "it is not JSON"),
        (COLUMN, '"price"', ""),
        (Ask("?", (1, 2)), "true", "True is none of 1, 2"),
        (Ask("?"), '" "', "it is empty"),
        (Ask("?"), "3", "it must be text, not 3"),
        (Ask("?"), json.dumps("x" * 70_000), "the limit is 65536"),
    ],
)
def test_what_fits_a_question(ask, text, said):
    assert said in misfit(ask, text)
    assert bool(said) == bool(misfit(ask, text))


@pytest.mark.parametrize(
    ("ask", "given", "value"),
    [
        (COLUMN, " Price ", "price"),
        (Ask("?", (1, 2)), "2", 2),
        (Ask("?", (True, False)), "true", True),
        (Ask("?", ("a", "A")), "A", "A"),
        (COLUMN, "size", "size"),
        (FORM, '{"n": 3}', {"n": 3}),
        (FORM, {"n": 3}, {"n": 3}),
        (Ask("?"), "12", "12"),
    ],
)
def test_a_word_that_somebody_types_is_the_value_that_it_stands_for(ask, given, value):
    found = chosen(ask, given)
    assert (found, type(found)) == (value, type(value))


def test_a_checkpoint_of_an_earlier_release_counts_the_answers_before_it_as_used():
    lab = asked()
    answer(lab, "ada", "price")
    lab.begins("load")
    lab.send(ms.Checkpointed(lab.now, "load", lab.fence("load", None), 1, NOTHING))
    asks(lab, COLUMN)
    lab.send(ms.AnswerQuestion(lab.now, "r/load.2", "ada", '"rooms"', "test"))
    assert lab.state.nodes["load"].bookmark.answered == lab.state.questions[ID].number
    assert [question.value for question in lab.task("load").questions] == ['"price"', '"rooms"']
