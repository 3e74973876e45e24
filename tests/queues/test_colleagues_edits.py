"""What a colleague's cell has changed reaches the user's script or notebook, or the user is told that it has not."""

import sys
from contextlib import contextmanager

import nbformat
import pytest

import hexdag_lab as hx
from hexdag_lab.lab.pull.cell_edits import cell_edits, executed_cells
from hexdag_lab.lab.pull.project import Project
from tests.queues.coaching.desks import graph_in
from tests.queues.walking import PATIENCE

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("error::UserWarning")]

#: Like the OpenAI Agents SDK's, its agents are dataclasses without a client, and its tools cannot be written out.
STAND_IN = """\
from dataclasses import dataclass, field


@dataclass
class Agent:
    name: str
    model: str
    instructions: str
    tools: list = field(default_factory=list)
    handoffs: list = field(default_factory=list)


class function_tool:
    def __init__(self, function):
        self.function = function


class Runner:
    run_sync = staticmethod(print)
"""
DESK = """\
from LIBRARY import Agent, Runner, function_tool

import hexdag_lab as hx

LIMIT = 500
MODEL = "gpt-4o"
GREETING = "Hello. "


@function_tool
@hx.tool(approve=lambda amount: amount > LIMIT)
def pay(amount: float) -> str:
    return "paid"


payments = Agent(name="Payments", model=MODEL, instructions="You pay.", tools=[pay])
intake = Agent(name="Intake", model=MODEL, instructions="You sort.")
intake.handoffs.append(payments)  # added later


@hx.node(each="claims")
def solve(claim):
    return Runner.run_sync(intake, GREETING + claim)
"""
WRITTEN = {
    "prompt": ("You pay.", "You pay politely."),
    "model": ("gpt-4o", "gpt-4o-mini"),
    "limit": ("500", "900"),
    "constant": ("Hello", "Good morning"),
    "function": ("GREETING + claim", "claim + GREETING"),
}
NAMED = {
    "one of two models": ('"Payments", model=MODEL', '"Payments", model="o3"', "'gpt-4o' has become 'o3'"),
    "a known string": ('"Payments", model=MODEL', '"Payments", model="Intake"', "'gpt-4o' has become 'Intake'"),
    "a tool's code": ('"paid"', '"done"', "ben has changed pay in v2"),
}


@pytest.fixture(params=["plain_agents", "agents"])
def mine(request, tmp_path, monkeypatch):
    if request.param == "agents":
        pytest.importorskip("agents.run")
    else:
        packages = tmp_path / "site-packages"
        packages.mkdir()
        (packages / "plain_agents.py").write_text(STAND_IN)
        monkeypatch.syspath_prepend(packages)
    yield DESK.replace("LIBRARY", request.param)
    for module in ("plain_agents", "claims_desk"):
        sys.modules.pop(module, None)


@pytest.fixture
def run_cell(tmp_path):
    @contextmanager
    def run(user, text):
        file = tmp_path / "claims_desk.py"
        file.write_text(text)
        with hx.Lab(pool="inline", store=f"sqlite:///{tmp_path}/lab.db", owner=user) as lab:
            if user == "dana":
                lab.add_agent(hx.HumanAgent("ben"))
            yield lab.queue("claims", graph_in(file))

    return run


def apply_bens_edit(run_cell, mine, theirs):
    with run_cell("dana", mine):
        pass
    with run_cell("ben", theirs) as desk:
        (change,) = desk.inbox()
        change.vote("dana", "approve")
        assert change.wait(PATIENCE) == "APPLIED"


def pull_into_notebook(desk, text, folder):
    folder.mkdir(exist_ok=True)
    notebook = folder / "claims.ipynb"
    nbformat.write(nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(text)]), notebook)
    desk.pull(notebook)
    return nbformat.read(notebook, 4).cells[0].source


@pytest.mark.parametrize("edit", WRITTEN)
def test_a_script_a_notebook_and_its_kernel_get_exactly_the_edit(run_cell, mine, tmp_path, edit):
    theirs = mine.replace(*WRITTEN[edit])
    apply_bens_edit(run_cell, mine, theirs)
    with run_cell("dana", mine) as desk:
        tried = mine.replace("You sort.", "An earlier try.")
        kernel = Project(executed_cells([tried, mine]), executed=True)
        assert cell_edits(desk.state, ["solve"], kernel, lambda spec: "", user="dana").cells == ((mine, theirs),)
        assert pull_into_notebook(desk, mine, tmp_path / "notebooks") == theirs
        script = tmp_path / "claims_desk.py"
        desk.pull(script)
        assert script.read_text() == theirs
        assert not desk.pull(script)
    with run_cell("dana", theirs) as desk:
        assert not desk.cell_status.differs


@pytest.mark.parametrize("edit", NAMED)
@pytest.mark.records_warnings
def test_an_edit_that_cannot_be_written_is_named_and_the_next_cell_does_not_undo_it(run_cell, mine, tmp_path, edit):
    old, new, warning = NAMED[edit]
    apply_bens_edit(run_cell, mine, mine.replace(old, new))
    with run_cell("dana", mine) as desk, pytest.warns(UserWarning, match=warning):
        assert pull_into_notebook(desk, mine, tmp_path / "notebooks") == mine
    with run_cell("dana", mine.replace(*WRITTEN["constant"])) as desk:
        assert (desk.inbox(), desk.cell_status.conflicts) == ([], ("solve",))
