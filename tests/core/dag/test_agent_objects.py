"""A framework's agents and tools are shown as the statements that made them. A small library stands for one."""

import runpy
import sys

import pytest

import hexdag_lab as hx
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.code.display.export import module_text
from hexdag_lab.core.dag.code.display.text_diff import Differ
from hexdag_lab.core.dag.code.source.capture import source_of_node
from hexdag_lab.core.dag.code.source.definitions import SourceTable, sources_in
from hexdag_lab.core.studies.node_prompts import with_prompts

LIBRARY = """
from dataclasses import dataclass, field

class Invoker:
    def __init__(self, function):
        self._function = function

@dataclass
class FunctionTool:
    name: str
    invoker: Invoker

def function_tool(function):
    return FunctionTool(function.__name__, Invoker(function))

@dataclass
class Agent:
    instructions: str
    tools: list = field(default_factory=list)
    handoffs: list = field(default_factory=list)

class Runner:
    def __init__(self, agent):
        self._agent = agent

    def run(self):
        agent = self._agent.handoffs[0]
        return agent.instructions, agent.tools[0].invoker._function(1)
"""
TOOL = """
import os
import hexdag_lab as hx
from small_agents import Agent, Runner, function_tool

@function_tool
def refund(amount):
    return amount * 2  # in dollars
"""
AGENTS = """
billing = Agent("You handle the refunds.", tools=[refund])
triage = Agent("You sort the tickets.", handoffs=[billing])
runner = Runner(triage)
"""
NODE = """
def solve():
    return runner.run()
"""
DESK = TOOL + AGENTS + NODE


@pytest.fixture
def stored(tmp_path, monkeypatch):
    """Return a function that runs a script, and returns its node `solve` as a store has it."""
    (tmp_path / "site-packages").mkdir()
    (tmp_path / "site-packages" / "small_agents.py").write_text(LIBRARY)
    monkeypatch.syspath_prepend(tmp_path / "site-packages")
    monkeypatch.syspath_prepend(tmp_path)
    scripts = (tmp_path / f"desk_{number}.py" for number in range(9))

    def run(text):
        script = next(scripts)
        script.write_text(f"{text}\nspec = hx.NodeSpec('solve', solve)\nspec = spec.but(source=source_of(spec))\n")
        return runpy.run_path(str(script), {"source_of": source_of_node}, "__main__")["spec"]

    yield run
    for module in ("small_agents", "desk_team"):
        sys.modules.pop(module, None)


def changed_lines(old, new):
    differ = Differ(("v1", "v2"), lambda name, value: True)
    differ.graph(hx.Dag.of(old), Changeset.between(hx.Dag.of(old), hx.Dag.of(new)))
    lines = differ.result().text.splitlines()
    return [line for line in lines if line[0] in "+-" and line[1:].strip() and not line.startswith(("+++", "---"))]


def exported(spec):
    return module_text(hx.Dag.of(spec), title="", inputs={}, lacks=(), files=(), earlier=None)


def result_of(module, tmp_path):
    assert not module.warning
    (tmp_path / "exported.py").write_text(module.text)
    return runpy.run_path(str(tmp_path / "exported.py"))["dag"].nodes["solve"].fn()


def test_an_edit_of_a_tool_is_its_line_and_nothing_else(stored):
    lines = changed_lines(stored(DESK), stored(DESK.replace("* 2", "* 200")))
    assert lines == ["-    return amount * 2  # in dollars", "+    return amount * 200  # in dollars"]


def test_an_edit_of_a_prompt_is_its_statement_and_nothing_else(stored):
    assert changed_lines(stored(DESK), stored(DESK.replace("handle the", "refuse all"))) == [
        "-billing = Agent('You handle the refunds.', tools=[refund])",
        "+billing = Agent('You refuse all refunds.', tools=[refund])",
    ]


def test_a_prompt_that_no_statement_spells_out_is_shown_beside_another_edit(stored, monkeypatch):
    desk = DESK.replace('"You handle the refunds."', 'os.environ["DESK_PROMPT"]')
    monkeypatch.setenv("DESK_PROMPT", "Be careful.")
    old = stored(desk)
    monkeypatch.setenv("DESK_PROMPT", "Be generous.")
    lines = changed_lines(old, stored(desk.replace("* 2", "* 200")))
    assert '+# In billing: instructions = "Be generous."' in lines


def test_the_tool_of_an_agent_that_no_global_holds_is_shown(stored):
    desk = TOOL + "\ndef make(agent):\n    return lambda: agent\n\nsolve = make(Agent('Help.', tools=[refund]))\n"
    lines = changed_lines(stored(desk), stored(desk.replace("* 2", "* 200")))
    assert "+    return amount * 200  # in dollars" in lines


def test_a_team_from_the_users_module_is_shown_there(stored, tmp_path):
    def with_module(text):
        (tmp_path / "desk_team.py").write_text(text)
        sys.modules.pop("desk_team", None)
        return stored("import hexdag_lab as hx\nfrom desk_team import runner\n" + NODE)

    old, new = with_module(TOOL + AGENTS), with_module((TOOL + AGENTS).replace("* 2", "* 200"))
    assert changed_lines(old, new) == ["-    return amount * 2  # in dollars", "+    return amount * 200  # in dollars"]


@pytest.mark.parametrize("more", ["", "billing.handoffs.append(triage)\n"])
def test_the_exported_code_has_the_tools_and_runs(stored, tmp_path, more):
    module = exported(stored(TOOL + AGENTS + more + NODE))
    assert "Invoker" not in module.text
    assert result_of(module, tmp_path) == ("You handle the refunds.", 2)


def test_against_a_source_of_0_9_the_new_text_is_shown_whole_and_is_not_called_the_same(stored):
    old = stored(DESK)
    old = old.but(source=old.source._replace(by_statements=None))
    lines = changed_lines(old, stored(DESK.replace("* 2", "* 200")))
    assert "+    return amount * 200  # in dollars" in lines
    assert not [line for line in lines if "same text" in line]


def test_a_coachs_prompt_is_in_the_statements_too(stored):
    old = stored(TOOL + AGENTS + "\ndef solve():\n    return billing\n")
    assert changed_lines(old, with_prompts(old, {"You handle the refunds.": "You check each order."})) == [
        "-billing = Agent('You handle the refunds.', tools=[refund])",
        "+billing = Agent('You check each order.', tools=[refund])",
    ]


def test_a_coachs_prompt_in_place_of_a_computed_one_is_shown_by_value(stored):
    desk = TOOL + AGENTS.replace('"You handle the refunds."', '"YOU HANDLE THE REFUNDS.".capitalize()')
    old = stored(desk + "\ndef solve():\n    return billing\n")
    new = with_prompts(old, {"You handle the refunds.": "You check each order."})
    assert [line for line in changed_lines(old, new) if "You check each order." in line]
    assert "You check each order." in exported(new).text


def test_a_key_is_in_neither_a_statement_nor_a_setting(stored):
    key = "sk-" + "a1" * 16
    assert key not in repr(stored(TOOL + AGENTS + f"billing.api_key = {key!r}\n" + NODE).source)


def test_neither_a_variables_key_nor_a_session_is_among_the_settings(stored, monkeypatch):
    monkeypatch.setenv("IDP_KEY", "k1.Zq8mW2xT.7vLp4RbN")
    more = 'runner.env = {"IDP_KEY": os.environ["IDP_KEY"]}\nrunner.sessions = {"ann": "Hello".upper()}\n'
    settings = {value.name: value.text for value in stored(TOOL + AGENTS + more + NODE).source.by_statements.held}
    assert settings["env.IDP_KEY"] == '"<hidden>"'
    assert "sessions.ann" not in settings


def test_the_statements_are_stored_with_the_source(stored):
    source = stored(DESK).source
    table = SourceTable()
    number = table.index(source)
    assert source.by_statements is not None
    assert sources_in(table.to_data())[number] == source
