"""A colleague's edit of a global agent or of its tools reaches the user's file, or the pull says that it has not."""

import sys

import pytest

import hexdag_lab as hx
from hexdag_lab.lab.pull.cell_edits import cell_edits, executed_cells
from hexdag_lab.lab.pull.project import Project
from hexdag_lab.views.notebook.reload_offers import offers
from tests.queues.coaching.desks import graph_in
from tests.queues.walking import ME, PATIENCE

DESK = """\
from pydantic_ai import Agent
from pydantic_ai.models.openai import OpenAIChatModel
from pydantic_ai.providers.openai import OpenAIProvider

import hexdag_lab as hx


@hx.tool(approve=lambda amount: amount > 500)
def pay(amount):
    return amount


model = OpenAIChatModel("gpt-4o", provider=OpenAIProvider(api_key="none"))  # no case runs, so it is never asked
booker = Agent(
    model,
    tools=[pay],  # keep this short
    instructions="You book.",
)


@hx.node(each="requests")
def solve(request):
    return booker.run_sync(request).output
"""
POLITE = DESK.replace("You book.", "You book. Be polite.")
HIGHER_LIMIT = DESK.replace("500", "950")
NEW_TOOL = DESK.replace("booker =", "@hx.tool\ndef mail(text):\n    return text\n\n\nbooker =").replace(
    "[pay]", "[pay, mail]"
)


@pytest.fixture(autouse=True)
def _forget_module(file):
    yield
    sys.modules.pop(file.stem, None)


def graph_of(file, text):
    file.write_text(text)
    return graph_in(file)


def changed_desk(lab, file, theirs):
    """Return a queue that runs `theirs`, while the file still has the first version."""
    lab.queue("desk", graph_of(file, DESK))
    desk = lab.queue("desk", graph_of(file, theirs))
    (change,) = desk.inbox()
    change.vote(ME, "approve")
    assert change.wait(PATIENCE) == "APPLIED"
    file.write_text(DESK)
    return desk


@pytest.mark.parametrize("theirs", [POLITE, HIGHER_LIMIT], ids=["prompt", "tool"])
def test_a_pull_writes_an_edit_of_an_agent_and_its_revert(lab, file, theirs):
    desk = changed_desk(lab, file, theirs)
    assert desk.pull(file)
    assert file.read_text() == theirs
    assert not desk.pull(file)

    revert = desk.revert(to=1)
    assert revert.wait(PATIENCE) == "APPLIED"
    desk.pull(file)
    assert file.read_text() == DESK


def test_a_notebook_is_offered_the_new_prompt(lab, file):
    desk = changed_desk(lab, file, POLITE)
    project = Project(executed_cells([DESK]), executed=True)
    assert cell_edits(desk.state, ["solve"], project, lambda spec: "").cells == ((DESK, POLITE),)


@pytest.mark.parametrize(
    ("mine", "theirs"), [(DESK.replace("You book.", "Mine."), POLITE), (DESK, NEW_TOOL)], ids=["own edit", "new tool"]
)
def test_a_pull_names_an_agent_that_it_cannot_write(lab, file, mine, theirs):
    desk = changed_desk(lab, file, theirs)
    file.write_text(mine)
    with pytest.warns(UserWarning, match="booker stays as it is .* differs from v2"):
        desk.pull(file)
    assert file.read_text() == mine


OBJECT = """\
import re
from types import SimpleNamespace

import hexdag_lab as hx

booker = SimpleNamespace(pattern=re.compile("leak"), prompt="You book.")


@hx.node(each="requests")
def solve(request):
    return booker.prompt
"""


def desk_with_polite_object(lab, file, proposer):
    lab.add_agent(hx.HumanAgent("omar"))
    desk = lab.queue("desk", graph_of(file, OBJECT))
    polite = graph_of(file, OBJECT.replace("You book.", "Be polite."))
    change = desk.propose(hx.Changeset.between(desk.dag, polite), by=proposer)
    if change.state == "OPEN":
        change.vote(ME, "approve")
    assert change.wait(PATIENCE) == "APPLIED"
    file.write_text(OBJECT)
    return desk


@pytest.mark.filterwarnings("error::UserWarning")
def test_a_pull_names_a_colleagues_object_that_has_no_source(lab, file):
    desk = desk_with_polite_object(lab, file, "omar")
    with pytest.warns(UserWarning, match="omar has changed booker in v2, but the run has no source for it"):
        assert not desk.pull(file)
    assert desk.revert(to=1).wait(PATIENCE) == "APPLIED"
    assert not desk.pull(file)


@pytest.mark.filterwarnings("error::UserWarning")
def test_a_pull_does_not_warn_of_the_owners_own_object(lab, file):
    assert not desk_with_polite_object(lab, file, ME).pull(file)


def test_an_unchanged_cell_is_not_told_that_its_code_has_changed(lab, file):
    def said(text):
        names = {"solve": graph_of(file, text).nodes["solve"]}
        return list(offers("def solve(): ...", names, {"desk": desk.state}))

    desk = changed_desk(lab, file, POLITE)
    assert said(DESK) == ["desk: this cell has solve as in v1; the queue runs v2"]
    assert "has changed" in said(HIGHER_LIMIT)[0]
    assert said(POLITE) == []
