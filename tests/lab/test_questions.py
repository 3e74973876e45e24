"""Questions of nodes, as people and agents answer them: typed, checked, signed and in the journal."""

from __future__ import annotations

import asyncio
import json
from datetime import date
from enum import Enum

import pytest
from pydantic import BaseModel, field_validator

import hexdag_lab as hx
from hexdag_lab.agents.assistants.tools.toolbox import Toolbox
from hexdag_lab.runtime.journal.audit import audited
from tests.lab.conftest import until


class Copy(BaseModel):
    title: str
    words: int = 100

    @field_validator("title")
    @classmethod
    def _short(cls, title: str) -> str:
        if len(title) > 20:
            raise ValueError("at most 20 letters")
        return title


class Longer(Copy):
    price: int


class Colour(Enum):
    RED = 1
    BLUE = 2


def asking(lab, *arguments, **options):
    """A run with a node that asks this, and the question."""

    def load():
        return hx.context().question(*arguments, **options)

    run = lab.start(hx.Dag.of(hx.NodeSpec("load", load)))
    return run, asked(lab)


def asked(lab):
    until(lab.inbox)
    (question,) = lab.inbox()
    return question


def test_a_question_stands_in_the_inbox_and_its_answer_is_what_the_node_gets(lab):
    run, question = asking(lab, "Which column is the target?", options=["price", "rooms"])
    assert (question.kind, question.text, list(question.options)) == (
        "question", "Which column is the target?", ["price", "rooms"],
    )  # fmt: skip
    assert run.nodes["load"].state == "SUSPENDED"
    question.answer("dana", "price")
    assert run.wait(20) == {"load": "price"}
    assert (question.state, question.value, question.answered_by) == ("ANSWERED", "price", "dana")
    assert lab.inbox() == []


@pytest.mark.parametrize(
    ("options", "given", "value"),
    [
        ({"options": [1, 2]}, "2", 2),
        ({"options": Colour}, "BLUE", Colour.BLUE),
        ({"options": {"yes, please": True, "no": False}}, "No", False),
        ({"form": int}, 3, 3),
        ({"form": date}, "2026-05-01", date(2026, 5, 1)),
        ({"form": Copy}, {"title": "May"}, Copy(title="May")),
        ({"form": Copy}, Copy(title="May", words=3), Copy(title="May", words=3)),
        ({"form": Copy}, '{"title": "May"}', Copy(title="May")),
        ({}, "12", "12"),
    ],
)
def test_the_answer_has_the_type_that_was_asked_for(lab, options, given, value):
    run, question = asking(lab, "What?", **options)
    question.answer("dana", given)
    assert run.wait(20)["load"] == value


def test_an_answer_of_another_type_is_refused_and_says_why(lab):
    run, question = asking(lab, "What?", form=Copy)
    for wrong, said in (({"title": 3}, "title: 3 is not of type 'string'"), ({}, "'title' is a required property")):
        with pytest.raises(hx.InvalidAnswer, match=said):
            question.answer("dana", wrong)
    with pytest.raises(hx.SchemaError, match="must be JSON"):
        question.answer("dana", object())
    question.answer("dana", {"title": "May"})
    run.wait(20)
    with pytest.raises(hx.AlreadyDecided, match="dana said"):
        question.answer("dana", {"title": "June"})


def test_what_only_the_form_itself_can_refuse_is_asked_once_more(lab):
    run, question = asking(lab, "What?", form=Copy)
    first = question.number
    question.answer("dana", {"title": "a title that is far too long for it"})
    until(lambda: question.number != first and question.open)
    assert "at most 20 letters" in question.why
    with pytest.raises(hx.Refused, match="was asked again since"):
        question.answer("dana", {"title": "May"}, seen=first)
    question.answer("dana", {"title": "May"})
    assert run.wait(20)["load"].title == "May"


def test_several_questions_come_one_after_the_other(lab):
    def load():
        ctx = hx.context()
        return ctx.question("How many?", form=int) * ctx.question("Times?", form=int)

    run = lab.start(hx.Dag.of(hx.NodeSpec("load", load)))
    for text, value in (("How many?", 6), ("Times?", 7)):
        until(lambda text=text: [q.text for q in lab.inbox()] == [text])
        asked(lab).answer("dana", value)
    assert run.wait(20)["load"] == 42


def test_a_default_counts_when_nobody_has_answered(lab):
    run, question = asking(lab, "Go on?", options=["yes", "no"], default=None, seconds=0.2)
    assert question.deadline is not None
    assert run.wait(20) == {"load": None}
    assert question.answered_by == "the deadline"
    with pytest.raises(hx.AlreadyDecided):
        question.answer("dana", "yes")


@pytest.mark.parametrize(
    ("arguments", "said"),
    [
        ({"text": ""}, "a question must be text"),
        ({"text": "?", "options": "yes"}, "options must be a list"),
        ({"text": "?", "options": []}, "at least one"),
        ({"text": "?", "options": ["a", "a"]}, "must be distinct"),
        ({"text": "?", "options": ["a"], "form": int}, "not both"),
        ({"text": "?", "seconds": 3}, "needs default="),
        ({"text": "?", "seconds": -1, "default": 0}, "above 0"),
        ({"text": "?", "form": object()}, "form must be a pydantic model"),
        ({"text": "?", "to": 3}, "to must be an agent"),
    ],
)
def test_arguments_that_do_not_go_together_fail_the_node_at_once(lab, arguments, said):
    run = lab.start(hx.Dag.of(hx.NodeSpec("load", lambda: hx.context().question(**arguments))))
    with pytest.raises(hx.RunFailed, match=said):
        run.wait(20)


async def later(question):
    return question.options[1]


class TestWho:
    def test_a_question_to_somebody_is_hers(self, lab):
        marie = lab.add_agent(hx.HumanAgent("marie"))
        run, question = asking(lab, "Sure?", to=marie.id)
        with pytest.raises(hx.NotAllowed, match="a question to marie, not to dana"):
            question.answer("dana", "yes")
        question.answer(marie, "yes")
        assert run.wait(20)["load"] == "yes"

    @pytest.mark.parametrize(
        "answer",
        [
            lambda question: question.options[1],
            lambda context: context.question.options[1],
            lambda question, context: question.options[len(context.run.nodes)],
            lambda: "rooms",
            lambda *given: given[0].options[1],
            later,
            lambda c: c.question.options[1],
        ],
    )
    def test_an_agent_answers_with_a_plain_function(self, lab, answer):
        lab.add_agent(hx.Agent("oracle", answer=answer))
        run = lab.start(hx.Dag.of(hx.question("column", "Which?", ["price", "rooms"])))
        assert run.wait(20) == {"column": "rooms"}
        assert run.questions["run-1/column.1"].answered_by == "oracle"

    def test_one_that_fails_or_has_none_leaves_it_to_others(self, lab):
        lab.add_agent(hx.Agent("broken", answer=lambda question: 1 / 0))
        lab.add_agent(hx.Agent("wrong", answer=lambda question: "size"))
        lab.add_agent(hx.Agent("mute", answer=lambda question: None))
        run, question = asking(lab, "Which?", options=["price", "rooms"])
        until(lambda: len(run.feed.state.questions[question.id].silent) == 3)
        silent = dict(run.feed.state.questions[question.id].silent)
        assert silent["broken"].startswith("ZeroDivisionError")
        assert "'size' is none of price, rooms" in silent["wrong"]
        assert silent["mute"] == "it has none"
        question.answer("dana", "price")
        assert run.wait(20)["load"] == "price"


class TestNode:
    def test_a_node_can_be_nothing_but_a_question_about_what_is_above_it(self, lab):
        draft = hx.NodeSpec("draft", lambda: "Buy now")
        ask = hx.question("approve_copy", "Publish “{draft}”?", form=Copy).after("draft")
        run = lab.start(hx.Dag.of(draft, ask))
        question = asked(lab)
        assert question.text == "Publish “Buy now”?"
        question.answer("dana", {"title": "Buy"})
        assert run.wait(20)["approve_copy"] == Copy(title="Buy")

    def test_a_changed_form_asks_again(self, lab):
        run = lab.start(hx.Dag.of(hx.question("copy", "Copy?", form=Copy)))
        asked(lab).answer("dana", {"title": "May"})
        run.wait(20)
        run.reload(hx.question("copy", "Copy?", form=Longer), rerun=True)
        question = asked(lab)
        with pytest.raises(hx.InvalidAnswer, match="'price' is a required property"):
            question.answer("dana", {"title": "May"})
        question.answer("dana", {"title": "May", "price": 3})
        assert run.wait(20)["copy"].price == 3

    def test_its_arguments_are_checked_where_it_is_written(self):
        with pytest.raises(hx.SchemaError, match="needs default="):
            hx.question("ok", "Go on?", seconds=3)
        with pytest.raises(hx.SchemaError, match="ok: form must be a pydantic model"):
            hx.question("ok", "Go on?", form=int)


def test_answers_are_signed_and_an_audit_lists_them(labs):
    lab, _ = labs
    run, question = asking(lab, "Which?", options=["price", "rooms"])
    lab.question(question.id).answer("dana", "price")
    run.wait(20)
    report = asyncio.run(audited(lab._connection.store, run.id))
    assert report.findings == ()
    (vote,) = report.votes
    assert (vote.who, vote.said, vote.proof[:6]) == ("dana", '"price"', "signed")


def test_another_process_sees_and_answers_it(labs):
    lab, other = labs
    run, _ = asking(lab, "Which?", options=["price", "rooms"])
    until(other.inbox)
    (question,) = other.inbox()
    question.answer("dana", "rooms")
    assert run.wait(20)["load"] == "rooms"


def test_an_agent_outside_answers_with_a_tool(lab):
    lab.add_agent(hx.Agent("scout"))
    run, question = asking(lab, "Which?", options=["price", "rooms"])
    tools = Toolbox(lab, "scout")
    (told,) = tools.inbox()["questions"]
    assert told["options"] == ["price", "rooms"]
    assert json.dumps(told)
    assert "none of price" in tools.answer(question.id, "size")["problems"][0]
    assert tools.answer(question.id, "price", told["seen"])["accepted"] is True
    assert run.wait(20)["load"] == "price"
