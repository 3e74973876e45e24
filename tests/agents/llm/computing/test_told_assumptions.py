"""What an analyst is told of assumptions, and the options with which its tries run."""

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.llm.computing import prompts
from tests.agents.llm.computing.kit import COMPUTES, TOTAL, add_analyst, add_reviewer, python
from tests.agents.llm.computing.talks import ask, latest

pytestmark = COMPUTES
QUESTION = "Does the north count?"
NORTH = f'Annotated[Literal["counted", "left out"], "{QUESTION}"]'


def total(parameters=f'north: {NORTH} = "counted"', name="answer"):
    """Return a function that gives 6 with the north, and 5 without."""
    return f"def {name}(sales, *, {parameters}):\n    return int(sales.units[int(north == 'left out'):].sum())\n"


def answer_of(run, node="answer"):
    return run.dag.nodes[node].answer


def test_an_answer_gets_the_imports_and_aliases_that_it_uses(lab, serve):
    code = f"North = {NORTH}\nUnused = Literal['x']\n" + total('north: North = "counted"')
    analyst = add_analyst(lab, serve, python(code), "Six.")
    run = ask(lab)
    assert run.wait(60)["answer"] == 6
    assert run.source("answer").startswith(f"from typing import Annotated, Literal\nNorth = {NORTH}\n\n\ndef")
    assert "assumption" not in latest(analyst.asked[1], "tool")


@pytest.mark.parametrize(
    ("parameters", "fault"),
    [
        (f'north: {NORTH} = "count"', "needs one of its options"),
        ('north: Annotated[bool, "Count it?"] = True', "options that are all texts"),
        (", ".join(f'{name}: {NORTH} = "counted"' for name in ("north", "b", "c", "d", "e")), "5 undecided"),
    ],
)
def test_a_fault_is_told_once_and_costs_no_call(lab, serve, parameters, fault):
    code = total(parameters)
    analyst = add_analyst(lab, serve, python(code), python(f"{code}print()"), "Six.")
    assert ask(lab).wait(60)["answer"] == 6
    assert [request.prompt.count(fault) for request in analyst.asked] == [0, 1, 1]


def decided_run(lab, serve, *later_answers):
    analyst = add_analyst(lab, serve, python(total()), "Six.", *later_answers)
    run = ask(lab)
    run.wait(60)
    run.decide("north", "left out").wait(60)
    assert run.wait(60)["answer"] == 5
    return run, analyst


def ask_again(run):
    run.propose(hx.Changeset.on(run.dag).add_node(hx.task("analyst", "And now?", name="again"))).wait(60)
    return run.wait(60)["again"]


def test_a_new_answer_is_tried_worded_and_voted_on_with_the_decided_option(lab, serve):
    code = total(name="again") + "print('own call', again(sales))"
    run, analyst = decided_run(lab, serve, python(code), "It is 5.")
    reviewer = add_reviewer(lab, serve)
    assert ask_again(run) == 5
    assert len(analyst.asked) == 4
    assert f'north: {NORTH} = "left out"' in analyst.asked[2].prompt
    assert "own call 5" in latest(analyst.asked[3], "tool")
    assert prompts.RUNS_WITH.format(name="north", option="left out") in latest(analyst.asked[3], "tool")
    assert f'{NORTH} = "left out"' in reviewer.asked[-1].prompt
    assert run.explanation("again") == "It is 5."
    assert dict(answer_of(run, "again").decided) == {"north": "left out"}


@pytest.mark.parametrize(
    ("change", "fault"),
    [((QUESTION, "Is it cold?"), "is taken"), (('"left out"]', '"halved"]'), "Add that option")],
)
def test_a_decision_does_not_reach_another_question_or_an_unlisted_option(lab, serve, change, fault):
    run, analyst = decided_run(lab, serve, python(total(name="again").replace(*change)), "Six.")
    assert ask_again(run) == 6
    assert analyst.asked[-1].prompt.count(fault) == 1


@pytest.mark.parametrize(("repair", "dropped"), [(total(), ()), (TOTAL, ("north",))])
def test_a_dropped_decision_is_told_once_and_then_recorded(lab, serve, repair, dropped):
    run, analyst = decided_run(lab, serve, python(TOTAL), python(f"{repair}print()"), "Done.")
    run.steer("answer", "Be careful").wait(60)
    assert run.wait(60)["answer"] == (6 if dropped else 5)
    assert analyst.asked[-1].prompt.count("drops the decided assumption north") == 1
    assert answer_of(run).dropped == dropped
