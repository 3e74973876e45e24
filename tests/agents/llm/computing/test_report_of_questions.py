"""The report of a run of questions has each question above its answer, with the code and its reviewer."""

from contextlib import suppress

import pytest

import hexdag_lab as hx
from tests.agents.llm.computing.kit import COMPUTES, TOTAL, add_analyst, add_reviewer, python, sales_of
from tests.views.reports import assert_in_order, everything_in, text_of

pytestmark = [*COMPUTES, pytest.mark.slow]
DOUBLE = "def a_double(answer):\n    return 2 * answer\n"


def sales():
    return sales_of(40001, 50002)


def test_each_question_has_its_answer_and_words_for_earlier_data_are_marked(lab, serve, tmp_path):
    add_analyst(lab, serve, python(TOTAL), "We sold many.", python(DOUBLE), "That is twice as many.")
    add_reviewer(lab, serve)
    first = hx.task("analyst", "How many units?", name="answer").after("sales")
    run = lab.start(hx.Dag.of(sales, first, hx.task("analyst", "And doubled?", name="a_double").after("answer")))
    run.wait(120)
    page = run.report(tmp_path / "report.html").read_text("utf-8")
    assert f'<h1 dir="auto">{run.id}</h1>' in page
    parts = "How many units?", "We sold many.", "def answer(sales)", "And doubled?", "twice as many", "180"
    assert_in_order(text_of(page), *parts, "read by reviewer", "def a_double(answer)")
    assert "Written for earlier data" not in text_of(page)
    run.set_result("sales", sales_of(4, 5))
    run.wait(120)
    assert text_of(run.report(tmp_path / "report.html").read_text("utf-8")).count("Written for earlier data") == 2


@pytest.mark.parametrize("choice", ["approve", "reject"])
def test_an_answer_about_hidden_data_is_nowhere_in_the_report(lab, serve, tmp_path, choice):
    add_analyst(lab, serve, python(TOTAL), "We sold 90003 units.")
    question = hx.task("analyst", "How many units?", name="answer").after("sales")
    run = lab.start(hx.Dag.of(hx.NodeSpec("sales", sales, preview=False), question), policy=hx.OwnerDecides())
    (answer,) = run.wait_for_inbox(120)
    answer.vote(lab.owner.id, choice, "90003 is what I see")
    with suppress(hx.RunFailed):
        run.wait(120)
    page = everything_in(run.report(tmp_path / "report.html").read_text("utf-8"))
    assert [text for text in ("We sold", "90003 is", '"90003"', "90,003") if text in page] == []
