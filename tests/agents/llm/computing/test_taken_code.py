"""*Take the code* gives a cell that computes the answer's numbers without a lab, and harms no other cell."""

import pytest

import hexdag_lab as hx
from hexdag_lab.core.base.errors import Refused
from hexdag_lab.lab.notebook.taken_answers import take_answer
from tests.agents.llm.computing.kit import COMPUTES, add_analyst, python, sales_of

pytestmark = [*COMPUTES, pytest.mark.slow]
TOTAL = """import pandas as pd
FACTOR = 10
def scaled(value):
    return value * FACTOR
def total(sales):
    sales["units"] = scaled(sales["units"])
    return int(pd.Series(sales["units"]).sum())
"""
HALF = """def scaled(value):
    return value / 2
def half(total, digits=1):
    return round(scaled(total), digits)
"""
CHART = """import matplotlib.pyplot as plt
def chart(half):
    figure, axes = plt.subplots()
    axes.plot([0, half])
    return figure
"""
ASK_TOTAL, ASK_HALF = "%%ask total(sales)\nHow many?", "%%ask half(total)\nHalve total.result()."


class Question:
    def result(self):
        return 70


@pytest.fixture(scope="module")
def states():
    """A run before and after its three answers."""
    from hexdag_lab.testing.endpoint import ScriptedEndpoint

    answers = python(TOTAL), "Seventy.", python(HALF), "Half.", python(CHART), "A line."
    tasks = [
        hx.task("analyst", text, name=name).after(source)
        for name, source, text in [("total", "sales", "How many?"), ("half", "total", "?"), ("chart", "half", "Draw")]
    ]
    with hx.Lab(store="memory://", workers=1) as lab, add_analyst(lab, ScriptedEndpoint, *answers):
        run = lab.start(hx.Dag.of(*tasks), inputs={"sales": sales_of(3, 4)})
        before = run.state
        run.wait()
        return before, run.state


def executed(cells, **variables):
    for cell in cells:
        exec(cell, variables)
    return variables


@pytest.mark.parametrize("order", [("total", "half"), ("half", "total")])
def test_the_notebook_gives_the_same_numbers_in_whichever_order_the_answers_are_taken(states, order):
    cells = {"total": ASK_TOTAL, "half": ASK_HALF, "last": 'text = f"{total.result()} {half.result(timeout=5)}"'}
    for name in order:
        others = [other for other in cells if other != name]
        taken = take_answer(states[1], name, [cells[other] for other in others], {"total": Question()})
        cells |= {name: taken.cell, **dict(zip(others, taken.other_cells, strict=True))}
    variables = executed(cells.values(), sales=sales_of(3, 4))
    assert variables["text"] == "70 35.0"
    assert "# > How many?\n" in cells["total"]
    assert list(variables["sales"]["units"]) == [3, 4]


def test_an_input_that_is_still_a_question_is_asked_for_its_result(states):
    taken = take_answer(states[1], "half", [ASK_TOTAL], {"total": Question()})
    assert taken.cell.endswith("half = half(total.result())\nhalf")
    assert executed([taken.cell], total=Question())["half"] == 35


def test_other_questions_and_other_objects_keep_their_text(states):
    cells = [ASK_HALF, "subtotal.result(); job.total.result()", "print(total.explanation())"]
    taken = take_answer(states[1], "total", cells, {})
    assert taken.other_cells == cells
    assert taken.loses_words


@pytest.mark.parametrize("name", ["FACTOR", "scaled", "pd"])
@pytest.mark.parametrize("has_run", [True, False])
def test_no_name_of_the_user_is_overwritten(states, name, has_run):
    known = ([], {name: "mine"}) if has_run else ([f"{name} = 'mine'"], {})
    taken = take_answer(states[1], "total", *known)
    variables = executed([taken.cell], sales=sales_of(3, 4), **{name: "mine"})
    assert (variables["total"], variables[name]) == (70, "mine")


def test_an_import_that_the_notebook_has_too_stays_at_the_top(states):
    import pandas as pd

    assert "\nimport pandas as pd\n" in take_answer(states[1], "total", ["import pandas as pd"], {"pd": pd}).cell


def test_a_cell_that_reads_a_picture_still_gets_one(states):
    taken = take_answer(states[1], "chart", ["data = chart.result().png"], {"half": 35})
    assert executed([taken.cell, *taken.other_cells], half=35)["data"].startswith(b"\x89PNG")


def test_a_question_without_an_answer_has_nothing_to_take(states):
    with pytest.raises(Refused, match="no code"):
        take_answer(states[0], "chart", [], {})
