"""Ordinary habits in a notebook, which a rule about outdated or hidden things could easily break."""

from contextlib import suppress
from pathlib import Path

import pytest
from IPython.core.error import UsageError

import hexdag_lab as hx
from tests.agents.llm.computing.kit import COMPUTES, python
from tests.lab.notebook.asking_kit import PATIENCE, TOTAL, Team
from tests.notebook_files import notebook_text

pytestmark = [*COMPUTES, pytest.mark.slow]

ASSUMING = """from typing import Annotated, Literal
def revenue(sales, refunds: Annotated[Literal["subtracted", "ignored"], "Are refunds subtracted?"] = "subtracted"):
    return sum(sales[ROWS]) - (10 if refunds == "subtracted" else 0)
"""


@pytest.fixture
def open_with(notebook):
    """`open_with(code_for)` opens a live run, whose analyst tries `code_for(prompt)` and then replies in words."""
    team = Team()

    def open_(code_for=None):
        def script(prompt):
            last = team.server.asked[-1].body["messages"][-1]
            return "That is it." if last["role"] == "tool" else python(code_for(prompt))

        if code_for is not None:
            team.analyst._script = script
        notebook.cells(team.first_cell(), "run = lab.live()")
        return team

    yield open_
    team.server.close()


def result(notebook, name):
    value, _ = notebook.read(f"{name}.result({PATIENCE})")
    return value


def test_a_word_of_a_question_sends_no_variable_of_that_name(notebook, open_with):
    team = open_with()
    notebook.cells("customers = ['Zebulon Quaintance']", "sales = [4, 5]", TOTAL)
    assert result(notebook, "total") == 9
    with suppress(UsageError, hx.Refused):
        notebook.cell("%%ask\nAnd how many customers bought them? Compute <len(sales)>")
    notebook.cell(f"run.wait({PATIENCE})")
    assert not any("Zebulon" in request.prompt for request in team.server.asked)


def test_a_follow_up_gets_the_data_that_another_cell_has_bound(notebook, open_with):
    team = open_with()
    best = "%%ask best(sales)\nCompute <max(sales)>"
    notebook.cell("sales = [600, 400]", "march")
    notebook.cell(best, "best")
    notebook.cell("%%ask share(best, sales)\nCompute <best / sum(sales)>", "share")
    assert result(notebook, "share") == 0.6
    calls = team.calls
    notebook.cell("sales = [70, 30]", "april")
    notebook.cell(best, "best")
    assert (result(notebook, "share"), team.calls) == (0.7, calls)


def test_loading_the_raw_data_again_gives_it_to_no_answer(notebook, open_with):
    open_with()
    notebook.cell("def to_dollars(amounts):\n    amounts[:] = [cents // 100 for cents in amounts]", "helper")
    notebook.cell("sales = [60_000, 40_000]", "load")
    notebook.cell("to_dollars(sales)", "clean")
    notebook.cell(TOTAL, "total")
    assert result(notebook, "total") == 1000
    notebook.cell("sales = [60_000, 40_000]", "load")
    assert result(notebook, "total") == 1000


def test_a_decision_reaches_an_answer_on_a_part_of_the_data(notebook, open_with):
    def code_for(prompt):
        if "in Europe" not in prompt:
            return ASSUMING.replace("ROWS", ":")
        refunds = 0 if 'refunds = "ignored"' in prompt else 10
        return f"def in_europe(europe):\n    return sum(europe) - {refunds}"

    open_with(code_for)
    question = "%%ask in_europe(europe)\nWhat have we earned in Europe?"
    notebook.cells("sales = [600, 400]", "europe = sales[:1]")
    notebook.cell(question, "europe")
    notebook.cell("%%ask revenue(sales)\nWhat have we earned in all?", "all")
    assert (result(notebook, "in_europe"), result(notebook, "revenue")) == (590, 990)
    notebook.cell(f"run.decide('refunds', 'ignored').wait({PATIENCE})")
    notebook.cell(question, "europe")
    assert (result(notebook, "in_europe"), result(notebook, "revenue")) == (600, 1000)


def test_taking_a_note_back_keeps_a_later_decision_and_new_data(notebook, open_with):
    notes = ["Only the first"]
    open_with(lambda prompt: ASSUMING.replace("ROWS", ":1" if notes and notes[0] in prompt else ":"))
    question = "%%ask revenue(sales)\nWhat was our revenue?"
    notebook.cell("sales = [100, 200]")
    notebook.cell(question, "question")
    results = [result(notebook, "revenue")]
    for change in ("steer('revenue', 'Only the first')", "decide('refunds', 'ignored')"):
        notebook.cell(f"run.{change}.wait({PATIENCE})")
        results.append(result(notebook, "revenue"))
    notebook.cell("sales = [1000, 2000]")
    notebook.cell(question, "question")
    results.append(result(notebook, "revenue"))
    notes.clear()
    notebook.cell(f"run.remove_notes('revenue').wait({PATIENCE})")
    assert [*results, result(notebook, "revenue")] == [290, 90, 100, 1000, 3000]


def test_a_note_outlives_a_corrected_typo(notebook, open_with):
    note = "Leave out the returns"
    open_with(lambda prompt: f"def sold(sales):\n    return sum(sales[: {2 if note in prompt else 3}])")
    notebook.cell("sales = [4, 5, -2]")
    notebook.cell("%%ask sold(sales)\nHow many untis did we sell?", "question")
    assert result(notebook, "sold") == 7
    notebook.cell(f"run.steer('sold', {note!r}).wait({PATIENCE})")
    assert result(notebook, "sold") == 9
    notebook.cell("%%ask sold(sales)\nHow many units did we sell?", "question")
    assert result(notebook, "sold") == 9


def test_a_cell_that_was_cut_and_pasted_stays_in_the_run(notebook, open_with):
    Path("work.ipynb").write_text(notebook_text([]))  # the last autosave was before these cells were written
    open_with()
    notebook.cell("sales = [600, 400]", "load")
    notebook.cell("@hx.node\ndef target():\n    return 900", "target")
    notebook.cell(TOTAL, "total")
    notebook.cell(f"run.wait({PATIENCE})", "end")
    # JupyterLab pastes a cell with its id, but still lists that id as deleted with the next execution.
    notebook.shell.parent_header = {"metadata": {"cellId": "end", "deletedCells": ["target", "total"]}}
    notebook.cell(f"results = run.wait({PATIENCE})\nrun.report('report.html')", "end")
    assert notebook.get("dict(results)") == {"target": 900, "total": 1000}
    assert "sum(sales)" in Path("report.html").read_text()


def test_a_notebook_or_hidden_file_in_a_given_folder_changes_no_answer(notebook, open_with):
    Path("exports/.ipynb_checkpoints").mkdir(parents=True)
    Path("exports/march.csv").write_text("600")
    open_with()
    question = "%%ask total(exports)\nCompute <sum(int(file.read_text()) for file in exports.glob('*.csv'))>"
    reading = f"total.result({PATIENCE}), total.explanation(), run.nodes['total'].attempt"
    notebook.cell("from pathlib import Path\nexports = Path('exports')")
    notebook.cell(question, "total")
    before = notebook.get(reading)
    for name in ("Untitled.ipynb", ".ipynb_checkpoints/Untitled-checkpoint.ipynb", ".DS_Store"):
        Path("exports", name).write_text("{}")
    notebook.cell(question, "total")
    assert (before[0], notebook.get(reading)) == (600, before)


def test_waiting_again_does_not_append_again_to_a_file_that_a_node_above_reads(notebook):
    Path("ledger.txt").write_text("1000\n")
    notebook.live()
    notebook.cells(
        "@hx.node\ndef balance():\n    with open('ledger.txt') as ledger:\n        return sum(map(int, ledger))",
        "@hx.node\ndef book(balance):\n    with open('ledger.txt', 'a') as file:\n"
        "        print(balance // 10, file=file)",
    )
    for call in (*[f"wait({PATIENCE})"] * 3, "report('report.html')"):
        notebook.cell(f"import warnings\nwith warnings.catch_warnings(record=True):\n    run.{call}")
    assert Path("ledger.txt").read_text().split() == ["1000", "100"]
