"""A message to an agent that computes is a further task, which its sender proposes."""

import threading

import pytest

import hexdag_lab as hx
from hexdag_lab.core.dag.tasks import run_inputs_of, task_of

from .answered import WORDS, answered, question
from .kit import COMPUTES, TOTAL, add_analyst, python, sales_of

pytestmark = [*COMPUTES, pytest.mark.slow]

MEAN = python("def and_the_mean(answer, sales):\n    return answer / len(sales)\n")


@hx.node
def sales():
    return sales_of(1, 2, 3)


def test_it_comes_after_the_latest_answer_and_gets_its_inputs(pool, serve):
    again = python("def and_the_mean_2(and_the_mean, sales):\n    return and_the_mean + len(sales)\n")
    with hx.Lab(pool=pool, store="memory://", owner="dana") as lab:
        server = add_analyst(lab, serve, python(TOTAL), WORDS, MEAN, "Two a sale.", again, "Five.")
        run = lab.start(goal="How many units were sold?", inputs={"sales": sales_of(1, 2, 3)})
        run.wait(120)
        proposal = run.tell("analyst", "And the mean?").wait(120)
        assert (run.state.proposals[proposal.id].by, proposal.state) == ("dana", "APPLIED")
        assert (run.wait(120)["and_the_mean"], len(server.asked)) == (2, 4)
        assert task_of(run.dag.nodes["and_the_mean"]).text == "And the mean?"
        run.edit(code={"answer": TOTAL + "\n"})  # an edit is no answer
        run.wait(120)
        run.tell("analyst", "And the mean?")
        assert run.wait(120)["and_the_mean_2"] == 5


def test_it_gets_the_nodes_above_that_answer(lab, serve):
    run, _ = answered(lab, serve, MEAN, "Two a sale.", nodes=[sales, question()])
    run.tell("analyst", "And the mean?")
    assert run.wait(120)["and_the_mean"] == 2


def test_it_waits_for_an_answer_that_is_under_way_and_a_warning_offers_a_note(lab, serve):
    is_told, answers = threading.Event(), [python(TOTAL), WORDS, MEAN, "Two a sale."]
    server = serve(lambda prompt: is_told.wait(120) and answers.pop(0))
    lab.add_agent(hx.LLMAgent("analyst", model="scripted", url=server.url, python=True))
    run = lab.start(hx.Dag.of(question()), inputs={"sales": sales_of(1, 2, 3)})
    with pytest.warns(UserWarning, match=r"run.steer\('answer'"):
        run.tell("analyst", "And the mean?")
    is_told.set()
    assert run_inputs_of(run.dag.nodes["and_the_mean"]) == ("sales",)
    assert run.wait(120)["and_the_mean"] == 2


def test_without_any_task_it_gets_all_inputs_of_the_run(lab, serve):
    @hx.node
    def rows(sales):
        return len(sales)

    add_analyst(lab, serve, python(TOTAL.replace("answer", "how_many")), WORDS)
    run = lab.start(hx.Dag.of(rows), inputs={"sales": sales_of(1, 2, 3)})
    run.tell("analyst", "How many?")
    assert run.wait(120)["how_many"] == 6


def test_an_agent_that_also_plans_gets_the_message(lab, serve):
    server = add_analyst(lab, serve, {"reason": "nothing is missing", "steps": []}, plans=True)
    run = lab.start(hx.Dag.of(sales))
    run.wait(120)
    assert run.tell("analyst", "Is anything missing?").wait(120) == "nothing is missing"
    assert "Is anything missing?" in server.asked[-1].prompt


@pytest.mark.parametrize(("text", "by", "rule"), [(" ", "dana", "not-text"), ("More", "analyst", "person")])
def test_it_is_refused_like_any_message(lab, serve, text, by, rule):
    add_analyst(lab, serve, "unused")
    run = lab.start(hx.Dag.of(sales))
    with pytest.raises(hx.Refused) as refused:
        run.tell("analyst", text, by=by)
    assert refused.value.rule == rule


def test_the_terminal_adds_it_to_a_run_whose_process_has_ended(serve, tmp_path):
    from tests.cli.conftest import Shell

    store = f"sqlite:///{tmp_path}/lab.db"
    with hx.Lab(pool="inline", store=store) as lab:
        answered(lab, serve, MEAN, "Two a sale.", run_id="r")
    printed = Shell(tmp_path)("--store", store, "tell", "r", "analyst", "And the mean?", "--pool", "inline")
    assert "is thinking" not in printed
    with hx.Lab(pool="inline", store=store) as lab:
        assert lab.attach("r").wait(120)["and_the_mean"] == 2
