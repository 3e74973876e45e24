"""A recording of an answer and its votes is found by the user's words, and never by the lab's."""

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.llm import answer_vote
from hexdag_lab.agents.llm.computing import prompts
from hexdag_lab.testing.endpoint import ToolCall

from .kit import COMPUTES, TOTAL, add_analyst, add_reviewer, python, sales_of

pytestmark = COMPUTES


def total(serve, sales, *answers, question="How many?", name="sales", note="", **options):
    """Return the result and the words of a reviewed answer."""
    with hx.Lab(pool="inline", store="memory://") as lab:
        add_analyst(lab, serve, *answers or ["Never asked."], **options)
        add_reviewer(lab, serve, **options)
        run = lab.start(goal=question, inputs={name: sales})
        run.wait(60)
        if note:
            run.steer("answer", note)
        return run.wait(60)["answer"], run.explanation("answer")


@pytest.fixture
def tape(serve, tmp_path):
    path = tmp_path / "tape.jsonl"
    total(serve, sales_of(1, 2, 3), python(TOTAL), "Six.", record=path)
    return path


def test_a_recording_plays_with_other_prompts_and_other_rows(serve, tape, monkeypatch):
    monkeypatch.setattr(prompts, "INSTRUCTIONS", "Be brief.")
    monkeypatch.setattr(prompts, "HOW_TO_ANSWER", "Define {first_line}")
    monkeypatch.setattr(answer_vote, "INSTRUCTIONS", "Vote.")
    assert total(serve, sales_of(2, 4), rehearse=tape) == (6, "Six.")


@pytest.mark.parametrize("change", [{"question": "How many? In May."}, {"name": "orders"}, {"note": "Only May"}])
def test_another_question_input_or_note_is_not_recorded(serve, tape, change):
    with pytest.raises(hx.RunFailed, match="has no answer to this question"):
        total(serve, sales_of(1, 2, 3), rehearse=tape, **change)


def test_one_question_about_two_tables_keeps_both_answers(serve, tape):
    total(serve, sales_of(10, 20), python(TOTAL), "Thirty.", record=tape)
    assert total(serve, sales_of(10, 20), rehearse=tape) == (30, "Thirty.")
    assert total(serve, sales_of(1, 2, 3), rehearse=tape) == (6, "Six.")


def test_the_tool_is_run_python_and_takes_a_call_of_python(lab, serve):
    analyst = add_analyst(lab, serve, ToolCall("python", {"code": TOTAL}), "Six.")
    run = lab.start(goal="How many?", inputs={"sales": sales_of(1, 2, 3)})
    assert run.wait(60)["answer"] == 6
    request = analyst.asked[1].body
    (call,) = next(message["tool_calls"] for message in request["messages"] if message["role"] == "assistant")
    assert [tool["function"]["name"] for tool in request["tools"]] == [call["function"]["name"]] == ["run_python"]
    assert [turn.try_number for turn in run.conversation("answer").turns if turn.role == "tool"] == [1]
