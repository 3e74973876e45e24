"""*Take this version* brings an added stage into the graph of a queue's cell."""

import sys

import pytest
from IPython.core.interactiveshell import InteractiveShell

import hexdag_lab as hx
from hexdag_lab.lab.queues import cell
from hexdag_lab.views.notebook import version_offers
from tests.queues.walking import ME, PATIENCE

STAGES = """@hx.node(each="invoices")
def match(one):
    return one

@hx.node(each="match")
def pay(one):
    return one"""
SCREEN = "@hx.node(each='match')\ndef screen(one):\n    return 'clear'"
QUEUE = "desk = lab.queue('ap', hx.Dag.of(match, pay))"


@pytest.fixture
def shell(monkeypatch):
    monkeypatch.setitem(sys.modules, "__main__", sys.modules["__main__"])  # a shell replaces it
    InteractiveShell.clear_instance()
    yield InteractiveShell.instance()
    InteractiveShell.clear_instance()


@pytest.mark.slow
@pytest.mark.parametrize("comes_first", [False, True])
def test_the_cells_with_the_offer_are_the_queues_version(shell, monkeypatch, comes_first):
    offered = []
    monkeypatch.setattr(cell, "in_cell", lambda: True)
    monkeypatch.setattr(version_offers, "_offer_of", lambda head, edits, advice: offered.extend(edits) or {})

    def run(*texts):
        for text in texts:
            shell.run_cell(text, store_history=True).raise_error()

    with hx.Lab(pool="inline", store="memory://", owner=ME) as lab:
        shell.user_ns["lab"] = lab
        run("import hexdag_lab as hx", STAGES, QUEUE, SCREEN)
        desk = shell.user_ns["desk"]
        change = desk.dag.add_node(shell.user_ns["screen"])
        proposal = desk.propose(change.add_edge("screen", "pay") if comes_first else change)
        proposal.vote(ME, "approve")
        assert proposal.wait(PATIENCE) == "APPLIED"
        run(QUEUE)
        assert dict(offered)[QUEUE] == "desk = lab.queue('ap', hx.Dag.of(match, pay, screen))"
        run(*dict(offered).values())
        assert not shell.user_ns["desk"].cell_status.differs
