"""A live notebook repeats no action by itself."""

import warnings

import pytest
from IPython.display import DisplayHandle

from tests.lab.notebook.conftest import notebook as notebook
from tests.tools.desk import lines, request, until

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


def test_the_owner_lets_a_colleague_decide_later_calls_and_advice_stays_advice(notebook):
    notebook.live("inputs={'amounts': [1, 2]}")
    notebook.cells("lab.add_agent(hx.HumanAgent('marie'))", TOOL.replace("tool", "tool(approve=True)"), NODE)
    notebook.cell("run.status")
    first = request(notebook.get("lab"))
    with pytest.warns(UserWarning, match="Those that wait already keep their policy"):
        notebook.cell("lab.live('r', tool_policy='pair')")
    first.vote("marie", "approve")
    assert first.state == "OPEN"
    first.vote("dana", "approve")
    request(notebook.get("lab")).vote("marie", "approve")
    assert notebook.get("run.wait(60)") == {"work": ["paid", "paid"]}
    notebook.close()
    notebook.restart()
    notebook.live()
    assert "HumanApproval" in str(notebook.get("run.state.tool_policy"))
    notebook.live("tool_policy=hx.OwnerDecides()")
    assert notebook.get("run.state.tool_policy == hx.OwnerDecides()")


def test_an_existing_run_warns_of_each_option_that_it_ignores(notebook):
    notebook.cell(
        "class Mine(hx.Policy):\n    def evaluate(self, *given):\n        return hx.OwnerDecides().evaluate(*given)"
    )
    first = "budget=1, policy=Mine(), tool_policy=hx.Majority(), schedule='ready'"
    notebook.live(first)
    notebook.cell("run.raise_budget(cost=1)")
    with warnings.catch_warnings(action="error", category=UserWarning):
        notebook.live(first)
    for option in ("tool_policy='solo'", "schedule='waves'", "budgt=1"):
        with pytest.warns(UserWarning, match=f"ignores {option.partition('=')[0]}="):
            notebook.live(option)
    assert notebook.get("run.state.tool_policy == hx.Majority()")


@pytest.mark.parametrize("again", ["lab.live('r')", "run.follow()"])
def test_the_line_below_a_cell_goes_on_after_the_run_follows_again(notebook, monkeypatch, again):
    shown = []
    monkeypatch.setattr(DisplayHandle, "update", lambda self, data, **how: shown.append(data["text/plain"]))
    notebook.live("inputs={'amounts': [1]}")
    notebook.cells(TOOL.replace("tool", "tool(approve=True)"), NODE, "run.status")
    call = request(notebook.get("lab"))
    notebook.cell(f"run = {again}")
    call.vote("dana", "approve")
    until(lambda: any("work ran in" in line for line in shown))
