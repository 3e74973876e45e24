"""For an answer whose code fails, the header offers the note that asks for a repair."""

import pytest

import hexdag_lab as hx
from hexdag_lab.views.model.run_panel import header
from tests.agents.llm.computing.kit import COMPUTES, TOTAL, add_analyst, python, sales_of
from tests.runtime.kit import until
from tests.views.screens import Screen

pytestmark = [*COMPUTES, pytest.mark.slow]


def sales():
    return sales_of(1, 2)


def broken():
    raise ValueError("no luck")


def test_the_note_of_the_header_repairs_a_failed_answer_and_is_not_offered_for_other_nodes(lab, serve):
    add_analyst(lab, serve, python(TOTAL), "Three units.", python(TOTAL.replace("units", "pieces")), "Nine pieces.")
    run = lab.start(hx.Dag.of(sales, broken, hx.task("analyst", "How many?", name="answer").after("sales")))
    with pytest.raises(hx.RunFailed):
        run.wait(120)
    assert header(run.state, {})["failed_answers"] == []
    run.set_result("sales", sales_of(4, 5).rename(columns={"units": "pieces"}))
    with pytest.raises(hx.RunFailed):
        run.wait(120)
    (note,) = header(run.state, {}, lab.owner.id)["failed_answers"]
    screen = Screen(lab, lab.owner.id, run=run.id, page="Run")
    until(lambda: "run" in screen.parts)
    assert screen.act("send_note", **note) == ""
    screen.bench.stop()
    until(lambda: run.state.nodes["answer"].state == "SUCCEEDED", seconds=120)
    assert run.result("answer") == 9
