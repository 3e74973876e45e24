"""A notebook's edits and inputs, above a map that acts."""

from pathlib import Path

import pytest

pytestmark = pytest.mark.filterwarnings("ignore:this edit runs settle again")

PAY = """
@hx.tool(approve=lambda amount: amount > 50)
def pay(amount):
    with open("book", "a") as book:
        print(amount, file=book)
"""
PARSE = "@hx.node(each='cases')\ndef parse(case):\n    return dict(amount=case)"
PARSE_MORE = PARSE.replace("amount=case", "amount=case, pet=False")
SETTLE = "@hx.node(each='parse')\ndef settle(case):\n    pay(case['amount'])\n    return 'paid'"
WAIT = "inbox = run.wait_for_inbox(20)"


def given(**cases):
    return f"run = lab.live('r', inputs=dict(cases={cases}))"


def start(notebook, **cases):
    notebook.live(f"inputs=dict(cases={cases})")
    notebook.cells(PAY, PARSE, SETTLE, WAIT)


def paid():
    return sorted(map(int, Path("book").read_text().split()))


@pytest.mark.parametrize(
    ("cells", "answer", "amounts"),
    [
        ([given(a=1, g2=2), PARSE_MORE], "same cases", [1, 2]),
        ([PARSE_MORE, WAIT, given(a=1, g2=2)], "yes", [1, 2, 2]),
        ([given(a=1, g2=2), WAIT, PARSE_MORE], "same cases", [1, 2]),
        ([given(a=1), WAIT, PARSE_MORE, WAIT, given(a=1, g2=2)], "same cases", [1, 2]),
    ],
    ids=["together", "edit first", "edit while it asks", "removed first"],
)
def test_a_renamed_key_is_asked_about_though_an_edit_changes_its_value_below(notebook, cells, answer, amounts):
    start(notebook, a=1, g=2)
    notebook.cells(*cells, WAIT, "if run.stale:\n    run.run_stale().wait(20)", WAIT)
    assert paid() == [1, 2]
    (question,) = notebook.get("inbox")
    question.answer("dana", answer)
    notebook.cell(WAIT)
    assert (notebook.get("inbox"), paid()) == ([], amounts)
    assert list(notebook.get("run.result('settle')")) == ["a", "g2"]


def test_keys_come_and_go_with_an_edit_and_without_a_question(notebook):
    start(notebook, a=1, b=1)
    said = notebook.cells(given(b=1, c=3), WAIT, PARSE_MORE, WAIT)
    assert ("not rerun automatically: settle" in said, paid()) == (True, [1, 1])
    notebook.cells("run.run_stale().wait(20)", WAIT)
    assert (notebook.get("inbox"), paid()) == ([], [1, 1, 3])


@pytest.mark.parametrize(
    ("cell", "results"),
    [(given(a=1, b=90, c=3), ["paid"] * 3), (PARSE_MORE, ["paid"] * 2), (SETTLE.replace("paid", "ok"), ["ok"] * 2)],
    ids=["new key", "edit above", "own edit"],
)
def test_a_waiting_map_that_starts_again_is_not_said_to_be_held(notebook, cell, results):
    start(notebook, a=1, b=90)
    assert "run_stale" not in notebook.cells(cell, WAIT, "inbox[0].vote('dana', 'approve')", WAIT)
    assert list(notebook.get("run.result('settle')").values()) == results
    assert len(paid()) == len(results)
