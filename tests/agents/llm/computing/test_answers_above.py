"""An agent gets the question, the words and the code of the answers that its task names, and of no others."""

import pytest

import hexdag_lab as hx

from .answered import WORDS, answered, question
from .kit import COMPUTES, TOTAL, add_analyst, add_reviewer, python, sales_of

pytestmark = [*COMPUTES, pytest.mark.slow]

KEY = "sk-proj-" + "a1B2" * 10


def test_the_agent_and_the_voters_get_the_earlier_question_without_its_key(lab, serve):
    analyst = add_analyst(lab, serve, python(TOTAL), WORDS, python("def twice(answer):\n    return 2 * answer"), "12.")
    reviewer = add_reviewer(lab, serve)
    run = lab.start(goal="Count", inputs={"sales": sales_of(1, 2, 3)}, dag=tasks(f"How many units, for {KEY}?"))
    assert run.wait(120)["twice"] == 12
    for request in (analyst.asked[2], reviewer.asked[1]):
        assert all(part in request.prompt for part in ("How many units, for <hidden>?", WORDS, TOTAL.strip()))


def tasks(text):
    first = hx.task("analyst", text, "Units", name="answer").after("sales")
    return hx.Dag.of(first, hx.task("analyst", "And twice that?", name="twice").after("answer"))


def test_a_follow_up_names_only_the_latest_answer_and_keeps_its_data_although_that_is_an_answer(lab, serve):
    replies = [
        *(python("def clean(sales):\n    return sales[sales.units > 1]"), "Cleaned."),
        *(python("def total(clean):\n    return int(clean.units.sum())"), "Summed."),
        *(python("def mean(total, clean):\n    return total / len(clean)"), "Averaged."),
        *(python("def spread(mean, clean):\n    return float(clean.units.max() - mean)"), "Spread."),
    ]
    analyst = add_analyst(lab, serve, *replies)
    clean = hx.task("analyst", "Drop the small sales", name="clean").after("sales")
    run = lab.start(hx.Dag.of(clean, hx.task("analyst", "Total").after("clean")), {"sales": sales_of(1, 2, 3)})
    run.wait(120)
    run.tell("analyst", "Mean").wait(120)
    run.wait(120)
    fork = run.fork()
    fork.wait(120)
    fork.tell("analyst", "Spread").wait(120)
    assert fork.wait(120)["spread"] == 0.5
    assert set(fork.dag.dependencies("spread")) == {"mean", "clean"}
    prompt = analyst.asked[-2].prompt
    assert [words for words in ("Cleaned.", "Summed.", "Averaged.") if words in prompt] == ["Averaged."]


def test_a_follow_up_on_words_without_code_gets_their_question(lab, serve):
    analyst = add_analyst(lab, serve, "Many.", "Many.", python("def exactly(sales):\n    return len(sales)"), "Three.")
    run = lab.start(hx.Dag.of(question()), {"sales": sales_of(1, 2, 3)})
    run.wait(120)
    run.tell("analyst", "Exactly").wait(120)
    assert run.wait(120)["exactly"] == 3
    assert "How many units were sold?" in analyst.asked[-1].prompt


def test_a_run_with_follow_ups_can_be_kept_as_code(lab, serve):
    run, _ = answered(lab, serve, python("def twice(answer):\n    return 2 * answer"), "12.")
    run.tell("analyst", "Twice").wait(120)
    run.wait(120)
    assert "def twice(" in run.code()


def test_the_prompt_does_not_grow_with_the_follow_ups():
    from tests.benchmarks.follow_ups import prompt_sizes

    sizes = prompt_sizes(4)
    assert sizes[4] == sizes[2]
