"""What a saved notebook says of proposals that were decided after their cells had run."""

import json

import nbformat
import pytest
from nbclient import NotebookClient

pytestmark = [pytest.mark.kernel, pytest.mark.slow]

CELLS = {
    "open": """
import time
import hexdag_lab as hx
lab = hx.Lab(pool="inline", store="memory://", owner="dana", policy=hx.Unanimous())
lab.add_agent(hx.HumanAgent("marie"))
lab.add_agent(hx.Agent("scout", role="executor"))
run = lab.live("r")

def decide(choice):
    while not lab.inbox():
        time.sleep(0.02)
    proposal = lab.inbox()[0]
    if proposal.by != "dana":
        proposal.vote("dana", "approve")
    proposal.vote("marie", choice)
    proposal.wait(30)
""",
    "nodes": """
@hx.node
def load():
    return "a preview"

@hx.node
def fit(load, depth=1):
    return depth
""",
    "approve": "run.status\ndecide('approve')\nrun.wait(30);",
    "card": "run.set_params('fit', {'depth': 6}, by='scout')",
    "inbox": "lab.inbox()",
    "magic": "%load_ext hexdag_lab\n%lab inbox",
    "approve again": "decide('approve')\nrun.wait(30);",
    "helper": "def dig(topic):\n    return topic",
    "finder": """
@hx.node
def finder():
    context = hx.context()
    context.propose(context.dag.add_node(hx.NodeSpec("deeper", dig, params={"topic": "sales"})))
""",
    "approve the node": "run.status\ndecide('approve')\nwhile not lab.inbox():\n    time.sleep(0.02)",
    "diff": "print(lab.inbox()[0].diff)\ndecide('reject')",
    "edit": "@hx.node\ndef extra():\n    return 1",
    "reject": "run.status\ndecide('reject')",
    "end": "time.sleep(0.3)\nrun.unfollow()\nlab.close()",
}


@pytest.fixture(scope="module")
def outputs(tmp_path_factory):
    book = nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(cell) for cell in CELLS.values()])
    folder = str(tmp_path_factory.mktemp("decided"))
    NotebookClient(book, timeout=120, resources={"metadata": {"path": folder}}).execute()
    return {name: json.dumps(cell.outputs) for name, cell in zip(CELLS, book.cells, strict=True)}


def test_no_cell_says_that_a_decided_proposal_waits(outputs):
    assert [name for name, text in outputs.items() if "waits for" in text.lower() or "OPEN" in text] == []
    assert "r/p1 is applied" in outputs["nodes"] + outputs["approve"]
    assert all("APPLIED" in outputs[name] for name in ("card", "inbox", "magic"))
    assert "extra has not run" in outputs["edit"]
    assert "REJECTED" in outputs["edit"]


def test_a_nodes_proposal_shows_a_cells_function_under_its_own_name(outputs):
    assert "dig" in outputs["diff"]
    assert "dig_2" not in outputs["diff"]


def test_the_offer_of_a_version_stands_above_the_results_and_shows_a_diff(outputs):
    above, _, _ = outputs["nodes"].partition("'a preview'")
    assert "<hexdag-take-version" in above
    assert ">+def fit(load, depth=6):<" in above
