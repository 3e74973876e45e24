"""A bad cell with `%%ask` gets a clear error, and nothing is sent or started."""

import json
import re

import pytest
from IPython.core.completer import provisionalcompleter
from IPython.core.error import UsageError

from tests.agents.llm.computing.kit import COMPUTES
from tests.lab.notebook.asking_kit import DOUBLE, TOTAL, team  # noqa: F401

pytestmark = [*COMPUTES, pytest.mark.slow]

VARIABLES = """
import json, os, sqlite3, threading
sales = [1, 2, 3]
file = open("sales.csv", "w+")
database = sqlite3.connect(":memory:")
cursor = database.cursor()
database.close()
nested = {"rows": [file]}
rows = (row for row in sales)
api_key = "made-up-4f9a8b7c6d5e4f3a"
settings = {"url": "postgres://ada:madeUp12345@localhost/shop"}
environment = os.environ
"""
BAD_CELLS = {
    "total(sale)": "no variable or node sale; did you mean sales",
    "total": r"in brackets, as in %%ask total\(sales\)",
    "total()": r"in brackets, as in %%ask total\(sales\)",
    "": "needs a name",
    "Why did it fall?": "needs a name",
    "class(sales)": "needs a name",
    "total(sales[:2])": r"sales\[:2\] is not a name",
    "total(data=sales)": "data=sales is not a name",
    "total(sales, sales)": "sales is named twice",
    "total(json)": "json is a module",
    "total(file)": "file is a file object",
    "total(nested)": "nested holds a file object",
    "total(database)": "database: the SQLite connection cannot be used",
    "total(cursor)": "cursor is a cursor",
    "total(lab)": "lab is a live Lab",
    "total(environment)": "environment is a live",
    "total(api_key)": "api_key holds a key",
    "total(settings)": "settings holds a key",
    "total(total)": "names itself",
    "sales(sales)": "names itself",
    "sum(sales)": "builtin sum",
    "file(sales)": "file is a variable that holds no question",
    "total(sales) --agent nobody": "no agent nobody; write --agent analyst",
    "total(sales) --agent reviewer": "reviewer has no python=True",
    "total(sales) --agent": "one option",
    "total(sales) --yes": "one option",
}


def test_a_bad_line_or_input_starts_no_run_and_calls_no_model(notebook, team):  # noqa: F811
    notebook.cells(team.first_cell(agents=("analyst", "reviewer")), VARIABLES)
    for line, error in BAD_CELLS.items():
        with pytest.raises(UsageError, match=error) as raised:
            notebook.cell(f"%%ask {line}\nCompute <1>")
        assert "made" not in str(raised.value)
    with pytest.raises(UsageError, match="empty"):
        notebook.cell("%%ask total(sales)\n \n")
    with pytest.raises(UsageError, match="the limit is 20,000"):
        notebook.cell(f"%%ask total(sales)\n{'why ' * 6000}")
    assert (notebook.get("lab.runs(), 'total' in globals(), sales"), team.calls) == (([], False, [1, 2, 3]), 0)
    with pytest.raises(UsageError, match="rows cannot be stored"):
        notebook.cell("%%ask total(rows)\nCompute <1>")
    assert (notebook.get("[row.nodes for row in lab.runs()]"), team.calls) == ([0], 0)
    notebook.cell("file.close()")


def test_without_a_lab_or_an_analyst_the_error_has_lines_that_work(notebook, team):  # noqa: F811
    notebook.cells("del hx", "%load_ext hexdag_lab", "sales = [1]")
    with pytest.raises(UsageError, match="no lab is open") as raised:
        notebook.cell(TOTAL)
    _, open_lab, add_agent = str(raised.value).splitlines()
    notebook.cell(open_lab.replace("()", "(pool='inline')"))
    with pytest.raises(UsageError, match="no agent that computes") as raised:
        notebook.cell(TOTAL)
    assert str(raised.value).splitlines()[1] == add_agent
    notebook.cell(re.sub(r'model=".*?"', f"model='scripted', url={team.server.url!r}", add_agent))
    notebook.cell(TOTAL)
    assert notebook.get("total.result()") == 1


def test_with_two_analysts_the_error_names_both(notebook, team):  # noqa: F811
    notebook.cells(team.first_cell(agents=("analyst", "second")), "sales = [1]")
    with pytest.raises(UsageError, match="--agent analyst or --agent second"):
        notebook.cell(TOTAL)


@pytest.fixture
def asked(notebook, team):  # noqa: F811
    """A notebook whose cell "first" has asked `total`. The analyst does not answer."""
    team.analyst.close()
    notebook.cells(team.first_cell(), "sales = [1]")
    notebook.cell(TOTAL, "first")
    return notebook


def question_of(notebook):
    return notebook.get("lab.open_run('work').dag.nodes['total'].params['task']")


def test_a_second_cell_cannot_take_the_name_until_the_first_gives_it_up(asked):
    other = TOTAL.replace("sum", "max")
    with pytest.raises(UsageError, match="another cell already asks a question named total"):
        asked.cell(other, "second")
    assert "sum" in question_of(asked)
    asked.cell(TOTAL.replace("total", "renamed"), "first")
    asked.cell(other, "second")
    assert "max" in question_of(asked)
    asked.cell("del total")
    asked.cell(TOTAL, "third")
    assert "sum" in question_of(asked)


def test_without_ids_the_saved_notebook_tells_a_second_cell_from_an_edit(asked, tmp_path):
    cells = [TOTAL.replace("sum", "min"), TOTAL.replace("sum", "max")]
    asked.cell(cells[0])
    (tmp_path / "work.ipynb").write_text(json.dumps({"cells": [{"cell_type": "code", "source": c} for c in cells]}))
    asked.cell(cells[0])
    with pytest.raises(UsageError, match="another cell"):
        asked.cell(cells[1])
    assert "min" in question_of(asked)


def test_a_notebook_that_nbclient_has_read_cannot_ask_one_text_twice_with_other_names(asked, tmp_path, monkeypatch):
    monkeypatch.setenv("JPY_SESSION_NAME", str(tmp_path / "work-headless.ipynb"))
    cells = [TOTAL, TOTAL.replace("total(sales)", "total(sales, returns)")]
    (tmp_path / "work.ipynb").write_text(json.dumps({"cells": [{"cell_type": "code", "source": c} for c in cells]}))
    with pytest.raises(UsageError, match="another cell"):
        asked.cells("returns = [1]", cells[1])


def test_a_question_cannot_take_one_below_it(asked):
    asked.cell(DOUBLE)
    with pytest.raises(UsageError, match="total cannot take double, which needs total"):
        asked.cell("%%ask total(double)\nCompute <1>", "first")
    assert "sum" in question_of(asked)


def test_a_question_cannot_replace_a_node_or_take_one_that_waits(asked):
    asked.cells("run = lab.live()", "@hx.node(name='fit')\ndef train():\n    return 1", "@hx.node\ndef plot(x): ...")
    with pytest.raises(UsageError, match="already has a node fit"):
        asked.cell("%%ask fit(sales)\nCompute <1>")
    with pytest.raises(UsageError, match="nothing fills its parameter 'x'"):
        asked.cell("%%ask other(plot)\nCompute <1>")


@pytest.mark.parametrize(
    ("typed", "offered"),
    [
        ("%%ask q(sa", "sales"),
        ("%%ask q(sales, to", "total"),
        ("%%ask q(sales) --agent an", "analyst"),
        ("%%ask --a", "--agent"),
    ],
)
def test_the_line_completes_names(asked, typed, offered):
    with provisionalcompleter():
        completions = list(asked.shell.Completer.completions(f"{typed}\nWhy?", len(typed)))
    assert [typed[: one.start] + one.text for one in completions if one.text.endswith(offered)] == [
        typed[: typed.rindex(offered[:2] if offered[0] != "-" else "--a")] + offered
    ]


def test_the_help_has_an_example(notebook):
    assert "%%ask drop(sales, returns)" in notebook.cells("%load_ext hexdag_lab", "%%ask?")
