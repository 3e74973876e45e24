"""No cell has an agent's answer, so a live notebook keeps it."""

import pytest

from hexdag_lab.testing.endpoint import ScriptedEndpoint, in_turn
from tests.agents.llm.computing.kit import COMPUTES, python

pytestmark = [*COMPUTES, pytest.mark.slow]

TOTAL = "def answer(sales):\n    return sum(sales)\n"
LARGEST = "def answer(sales):\n    return max(sales)\n"
SALES = "@hx.node\ndef sales():\n    return [1, 2, 3]"
CELLS = {
    "task": "answer = hx.task('analyst', 'How many?', name='answer').after('sales')",
    "function": '@hx.node(agent="analyst")\ndef answer(sales) -> int:\n    """How many?"""',
}


@pytest.fixture
def server():
    with ScriptedEndpoint(in_turn(python(TOTAL), "Six.", python(LARGEST), "At most three.")) as endpoint:
        yield endpoint


def run_all(notebook, server, question):
    agent = f"hx.LLMAgent('analyst', model='scripted', url={server.url!r}, python=True)"
    printed = notebook.cell(f"lab = hx.Lab(pool='inline', owner='dana')\nlab.add_agent({agent})\nrun = lab.live('r')")
    printed += notebook.cell(SALES, "sales") + notebook.cell(question, "question")
    notebook.get("run.wait(120)")
    return printed


@pytest.mark.parametrize("question", CELLS.values(), ids=CELLS)
def test_the_same_cell_runs_nothing_also_after_a_restart(notebook, server, question):
    run_all(notebook, server, question)
    attempts, version = notebook.attempts(), notebook.get("len(run.versions)")
    notebook.cell(question, "question")
    assert notebook.get("answer.result(120)") == 6
    notebook.close()
    notebook.restart()
    run_all(notebook, server, question)
    assert notebook.get("answer.result(120), run.explanation('answer')") == (6, "Six.")
    assert (notebook.attempts(), notebook.get("len(run.versions)"), len(server.asked)) == (attempts, version, 2)


@pytest.mark.parametrize("question", CELLS.values(), ids=CELLS)
def test_new_data_and_new_options_run_the_code_without_a_model(notebook, server, question):
    run_all(notebook, server, question)
    notebook.cell(SALES.replace("3", "7"), "sales")
    assert notebook.get("answer.result(120)") == 10
    assert "earlier data" in notebook.get("run.explanation('answer')")
    notebook.cell(SALES, "sales")
    notebook.cell(question.replace("name=", "retries=1, name=").replace("agent=", "retries=1, agent="), "question")
    assert notebook.get("answer.result(120), run.explanation('answer')") == (6, "Six.")
    assert (notebook.get("run.dag.nodes['answer'].retries"), len(server.asked)) == (1, 2)


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize("question", CELLS.values(), ids=CELLS)
def test_with_a_new_question_the_agent_sees_its_earlier_code(notebook, server, question, restarts):
    run_all(notebook, server, question)
    new_question = question.replace("How many?", "The largest?")
    if restarts:
        notebook.close()
        notebook.restart()
        run_all(notebook, server, new_question)
    else:
        notebook.cell(new_question, "question")
    assert notebook.get("answer.result(120), run.explanation('answer')") == (3, "At most three.")
    assert TOTAL.strip() in server.asked[2].prompt


@pytest.mark.parametrize("question", CELLS.values(), ids=CELLS)
def test_an_edit_of_the_code_outlives_the_cell(notebook, server, question):
    run_all(notebook, server, question)
    notebook.cell(f"run.edit(code={{'answer': {LARGEST!r}}}).wait(120)")
    notebook.cell(question, "question")
    assert (notebook.get("answer.result(120)"), len(server.asked)) == (3, 2)
