"""`preview=False` and `Lab(previews=False)` hide a result at once, however it has come about."""

import gzip
import re
from base64 import b64decode

import pytest

import hexdag_lab as hx
from hexdag_lab.core.runs.result_metrics import is_hidden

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


WAYS = {
    "the node's option": lambda run, options: run.reload(hx.node(preview=False)(salaries)).wait(60),
    "the lab's option": lambda run, options: hx.Lab(**options, previews=False),
}


@pytest.mark.parametrize("way", WAYS)
def test_a_result_that_was_shown_is_hidden_and_so_are_later_ones(way, tmp_path):
    options = {"pool": "inline", "store": "memory://late-hiding"}
    with hx.Lab(**options) as lab:
        run = lab.start(hx.Dag.of(salaries))
        run.wait(60)
        assert "91234" in shown_of(run, tmp_path)

        WAYS[way](run, options)
        run.wait(60)
        assert "91234" not in shown_of(run, tmp_path)

        run.set_result("salaries", "Ann earns 77777").wait(60)
        assert "77777" not in shown_of(run, tmp_path)

        run.rerun("salaries").wait(60)
        assert run.wait(60)["salaries"] == "Ann earns 91234"
        assert is_hidden(run.state.nodes["salaries"])


def test_a_cell_that_only_adds_the_option_hides_the_result_until_new_code_lacks_it(notebook):
    notebook.cells("lab = hx.Lab(pool='inline')", "run = lab.live('r')", NODE.format(""), "run.wait(60)")
    run = notebook.get("run")

    notebook.cell(NODE.format("preview=False"))
    assert is_hidden(run.state.nodes["salaries"])

    notebook.cells(NODE.format("version='2'"), "run.wait(60)")
    assert not is_hidden(run.state.nodes["salaries"])
