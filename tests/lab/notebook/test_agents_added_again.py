"""A notebook's cells add its agents again: after *Run All*, after a restart, and beside another leader."""

from __future__ import annotations

import warnings

import pytest

from tests.lab.conftest import leading

AGENT = '''
@hx.tool(approve={approve})
def pay(amount: int) -> str:
    """Pay an invoice."""
    return "{answer}"

def work(inputs):
    return pay(900)

lab.add_agent(hx.Agent("clerk", does="Pays", run=work))
'''
NODE = '''
@hx.node(agent="clerk")
def job():
    """Pay Ann."""
'''
LEADER = """
import sys
import hexdag_lab as hx

with hx.Lab(pool="inline", owner="dana"):
    print("led", flush=True)
    sys.stdin.readline()
"""
OPEN = "lab = hx.Lab(pool='inline', owner='dana')"
OLD, NEW = AGENT.format(approve=True, answer="old"), AGENT.format(approve=False, answer="new")


def ask_for_approval(notebook):
    notebook.cells(OPEN, OLD, "run = lab.live('r')", NODE, "run.wait_for_inbox(60)")


def test_running_the_cell_of_an_unchanged_agent_again_warns_of_nothing(notebook):
    ask_for_approval(notebook)

    with warnings.catch_warnings(action="error"):
        notebook.cell(OLD)
    with pytest.warns(UserWarning, match="has begun job with the earlier clerk"):
        notebook.cell(NEW)


@pytest.mark.slow
def test_an_unchanged_language_model_warns_of_nothing(notebook):
    from hexdag_lab.testing.endpoint import ScriptedEndpoint, ToolCall

    with ScriptedEndpoint(ToolCall("pay", {"amount": 900})) as endpoint:
        model = f'hx.LLMAgent("clerk", model="scripted", url="{endpoint.url}", does="Pays", tools=[pay], votes=False)'
        old = OLD.replace('hx.Agent("clerk", does="Pays", run=work)', model)
        notebook.cells(OPEN, old, "run = lab.live('r')", NODE, "run.wait_for_inbox(60)")

        with warnings.catch_warnings(action="error"):
            notebook.cell(old)
        with pytest.warns(UserWarning, match="has begun job with the earlier clerk"):
            notebook.cell(old.replace("approve=True", "approve=False"))


def test_live_resumes_a_run_with_the_agent_that_was_just_added(notebook):
    ask_for_approval(notebook)
    notebook.close()
    notebook.restart()

    with warnings.catch_warnings(action="error", category=UserWarning):
        notebook.cells(OPEN, OLD.replace("old", "new"), "run = lab.live('r')", NODE)
    notebook.cell("run.wait_for_inbox(60)[0].vote('dana', 'approve')")

    assert notebook.get("run.wait(60)") == {"job": "new"}


@pytest.mark.slow
@pytest.mark.process
def test_another_leader_resumes_a_run_with_the_agent_that_was_just_added(notebook, tmp_path):
    ask_for_approval(notebook)
    notebook.close()
    notebook.restart()

    with leading(LEADER, cwd=tmp_path), warnings.catch_warnings(action="error", category=UserWarning):
        notebook.cells("lab = hx.Lab(owner='dana')", OLD.replace("old", "new"), "run = lab.attach('r')")
        notebook.cell("run.wait_for_inbox(60)[0].vote('dana', 'approve')")

        assert not notebook.get("lab.leads")
        assert notebook.get("run.wait(60)") == {"job": "new"}
