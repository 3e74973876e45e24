"""`preview=False` and `Lab(previews=False)` hide a result at once, however it has come about."""

import gzip
import re
from base64 import b64decode

import pytest

import hexdag_lab as hx
from hexdag_lab.core.runs.result_metrics import is_hidden
from hexdag_lab.views.model.replay import Replay

NODE = """
@hx.node({})
def salaries():
    return "Ann earns " + str(91_000 + 234)
"""


def salaries():
    return "Ann earns " + str(91_000 + 234)


def shown_of(run, tmp_path):
    """Return the node's preview, the diffs that voters get, and the report with the frames of its slider."""
    report = run.report(tmp_path / "report.html").read_text()
    frames = gzip.decompress(b64decode(re.search(r'"history": ?"([^"]+)"', report)[1])).decode()
    return str([run.result_preview("salaries"), [proposal.diff for proposal in run.proposals.values()], report, frames])


HIDDEN = hx.node(preview=False)(salaries)
WAYS = {
    "the node's option": lambda run, options: run.reload(HIDDEN).wait(60),
    "a proposed graph": lambda run, options: run.propose(run.dag.replace_node("salaries", HIDDEN)).wait(60),
    "a changeset": lambda run, options: run.propose(hx.Changeset.on(run.dag).replace_node("salaries", HIDDEN)).wait(60),
    "the lab's option": lambda run, options: hx.Lab(**options, previews=False),
}


@pytest.mark.parametrize("way", WAYS)
def test_a_result_that_was_shown_is_hidden_and_so_are_later_ones(way, tmp_path):
    options = {"pool": "inline", "store": "memory://late-hiding"}
    with hx.Lab(**options) as lab:
        run = lab.start(hx.Dag.of(salaries))
        run.wait(60)
        assert "91234" in shown_of(run, tmp_path)
        seq = run.state.seq

        WAYS[way](run, options)
        run.wait(60)
        assert "91234" not in shown_of(run, tmp_path)
        assert is_hidden(run.at(seq).state.nodes["salaries"])
        assert is_hidden(Replay(run.feed).at(seq).state.nodes["salaries"])

        run.set_result("salaries", "Ann earns 77777").wait(60)
        assert "77777" not in shown_of(run, tmp_path)

        run.rerun("salaries").wait(60)
        assert run.wait(60)["salaries"] == "Ann earns 91234"
        assert is_hidden(run.state.nodes["salaries"])


def test_exported_code_keeps_the_result_hidden(lab):
    run = lab.start(hx.Dag.of(salaries))
    run.reload(HIDDEN)
    assert 'hx.NodeSpec("salaries", salaries, preview=False)' in run.code()


def test_an_agent_hides_nothing_by_proposing_it(lab):
    lab.add_agent(hx.Agent("scout", role="executor"))
    run = lab.start(hx.Dag.of(salaries))
    run.wait(60)
    with pytest.raises(hx.DagError, match="no effect"):
        run.propose(run.dag.replace_node("salaries", HIDDEN), by="scout")
    assert not is_hidden(run.state.nodes["salaries"])


def test_a_queue_that_is_opened_with_the_option_hides_its_stage(lab):
    def solve(ticket):
        return ticket

    lab.queue("desk", hx.Dag.of(hx.node(each="tickets")(solve)))
    desk = lab.queue("desk", hx.Dag.of(hx.node(each="tickets", preview=False)(solve)))
    assert desk.state.hides_result("solve")


def test_a_cell_that_only_adds_the_option_hides_the_result_until_new_code_lacks_it(notebook):
    notebook.cells("lab = hx.Lab(pool='inline')", "run = lab.live('r')", NODE.format(""), "run.wait(60)")
    run = notebook.get("run")

    notebook.cell(NODE.format("preview=False"))
    assert is_hidden(run.state.nodes["salaries"])

    notebook.cells(NODE.format("version='2'"), "run.wait(60)")
    assert not is_hidden(run.state.nodes["salaries"])
