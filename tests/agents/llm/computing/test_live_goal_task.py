"""In `lab.live`, too, the goal is the task of the only agent that computes."""

import pytest

from tests.lab.notebook.conftest import notebook  # noqa: F401

from .kit import COMPUTES, TOTAL, add_analyst, python, sales_of

pytestmark = [*COMPUTES, pytest.mark.slow]
LIVE = "run = lab.live('r', goal='How many units?', inputs={'sales': sales})"


def test_a_live_goal_is_answered_once_for_all_sessions(notebook, serve):  # noqa: F811
    totals, calls = [], []
    for _day in range(2):
        notebook.cell("lab = hx.Lab(pool='inline')")
        model = add_analyst(notebook.get("lab"), serve, python(TOTAL), "Five.")
        notebook.shell.user_ns["sales"] = sales_of(2, 3)
        notebook.cell(LIVE)
        totals.append(notebook.get("run.wait(120)['answer']"))
        calls.append(len(model.asked))
        notebook.close()
        notebook.restart()
    assert (totals, calls) == ([5, 5], [2, 0])


def test_new_inputs_and_later_questions_cost_the_goals_task_no_call(notebook, serve):  # noqa: F811
    notebook.cell("%load_ext hexdag_lab\nlab = hx.Lab(pool='inline')")
    rows = python("def rows(sales):\n    return len(sales)\n")
    model = add_analyst(notebook.get("lab"), serve, python(TOTAL), "Five.", rows, "Two.")
    notebook.shell.user_ns["sales"] = sales_of(2, 3)
    notebook.cells(LIVE, "run.wait(120)", "%%ask rows(sales)\nHow many rows?")
    assert notebook.get("dict(run.wait(120))") == {"answer": 5, "rows": 2}
    assert notebook.get("run.explanation('answer')") == "Five."

    notebook.shell.user_ns["sales"] = sales_of(4, 5, 6)
    notebook.cell(LIVE)

    assert notebook.get("dict(run.wait(120))") == {"answer": 15, "rows": 2}
    assert len(model.asked) == 4


def test_a_goal_that_comes_after_a_question_is_planned_with_the_nodes_of_its_cell(notebook, serve):  # noqa: F811
    notebook.cell("%load_ext hexdag_lab\nlab = hx.Lab(pool='inline')\nseen = []")
    add_analyst(notebook.get("lab"), serve, python(TOTAL), "Five.")
    notebook.shell.user_ns["sales"] = sales_of(2, 3)
    notebook.cells(
        "lab.add_agent(hx.Agent('planner', plans=True, reply=lambda turn, context: seen.append(sorted(context.dag))))",
        "%%ask answer(sales)\nHow many units?",
        "answer.result()",
        "run = lab.live(goal='Report')\nimport time; time.sleep(0.3)\n@hx.node\ndef load():\n    return 1",
        "run.wait(120)",
    )
    assert notebook.get("seen") == [["answer", "load"]]
