"""A live notebook repeats no action by itself."""

from tests.lab.notebook.conftest import notebook as notebook
from tests.tools.desk import lines

TOOL = """
@hx.tool
def pay(amount):
    with open('book', 'a') as book:
        print(amount, file=book)
    return 'paid'
"""
NODE = "@hx.node(each='amounts', concurrency=1)\ndef work(amount):\n    return pay(amount)"


def test_restart_and_run_all_repeats_no_action(notebook):
    for _ in range(2):
        notebook.close()
        notebook.restart()
        notebook.live("inputs={'amounts': [1, 2]}")
        notebook.cells(TOOL, NODE)
        assert notebook.get("run.wait(60)") == {"work": ["paid", "paid"]}
    assert lines("book") == ["1", "2"]


def test_an_edit_of_a_node_that_has_acted_waits_for_the_user_and_then_replays(notebook):
    notebook.live("inputs={'amounts': [1]}")
    notebook.cells(TOOL, NODE, "run.wait(60)")
    assert "work (it has called an action)" in notebook.cells(NODE + ".upper()", "run.status")
    value, warning = notebook.read("work.result(60)")
    assert (value, bool(warning)) == (["paid"], True)
    notebook.cell("run.run_stale()")
    assert (notebook.get("work.result(60)"), lines("book")) == (["PAID"], ["1"])


def test_a_second_live_run_is_refused_until_it_would_repeat_no_action(notebook):
    notebook.live("inputs={'amounts': [1]}")
    notebook.cells(TOOL, NODE, "run.wait(60)")
    notebook.cell("try:\n    lab.live('other')\nexcept hx.Refused as error:\n    fix = error.fix")
    assert "del work" in notebook.get("fix")
    notebook.cells("lab.attach(run.id).unfollow()", "del work", "other = lab.live('other', inputs={'amounts': [1]})")
    assert (notebook.get("other.wait(60)"), lines("book")) == ({}, ["1"])


def test_a_tool_finds_its_case_in_a_context_variable_of_the_notebook(notebook):
    notebook.live("inputs={'names': ['a', 'b']}")
    notebook.cells(
        "from contextvars import ContextVar\ncase, mark = ContextVar('case'), ContextVar('mark', default='!')",
        "@hx.tool\ndef greet():\n    return case.get() + mark.get()",
        "@hx.node(each='names')\nasync def work(name):\n    case.set(name)\n    return greet()",
    )
    assert notebook.get("run.wait(60)") == {"work": ["a!", "b!"]}
