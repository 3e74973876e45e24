"""Tutorials say the same to a reader who takes her time: between two cells, all that can go on by itself has ended.

`make notebooks` runs them without any pause, and compares the same outputs.
It also presses no button, as a reader may.
"""

import json
from pathlib import Path

import pytest

from tests.depth import first_or_all

from .kernels import Kernel

NOTEBOOKS = Path(__file__).parents[2] / "notebooks"
TUTORIALS = ["05_a_living_graph", "10_many_documents", "07_versions_and_drafts", "13_failures_and_clusters"]
READING = """
import time as _time
from hexdag_lab.core.dag.followers import followers as _followers
from hexdag_lab.lab.lab import open_labs as _labs
from hexdag_lab.lab.waiting import people_only as _people

def _moves(state):
    return not state.resting and not _people(state)

for _follower in _followers:  # a pause also ends the wait for further cells
    _follower.update()
_connections = [_lab._connection for _lab in _labs()]
while any(_moves(_each.feed(_run).state) for _each in _connections for _run in _each.held.unfinished()):
    _time.sleep(0.02)
"""


@pytest.fixture
def kernel(tmp_path):
    for name in ("data", "helpers"):
        (tmp_path / name).symlink_to(NOTEBOOKS / name)
    made = Kernel(tmp_path)
    yield made
    made.close()


def code_cells(name):
    cells = json.loads((NOTEBOOKS / f"{name}.ipynb").read_text("utf-8"))["cells"]
    return [cell for cell in cells if cell["cell_type"] == "code"]


def committed(cell):
    """What a cell has printed, and the text of its value."""
    printed = "".join("".join(output.get("text", ())) for output in cell["outputs"])
    shown = ["".join(output["data"]["text/plain"]) for output in cell["outputs"] if "data" in output]
    return printed, shown


@pytest.mark.slow
@pytest.mark.dask
@pytest.mark.timeout(300)
@pytest.mark.parametrize("name", first_or_all(TUTORIALS))
def test_a_tutorial_says_the_same_to_a_reader_who_takes_her_time(kernel, name):
    for cell in code_cells(name):
        source = "".join(cell["source"])
        ran = kernel.run(source)
        if "nbval-ignore-output" not in cell["metadata"].get("tags", ()):
            shown = [ran.shown["text/plain"]] if ran.shown else []
            assert (ran.text, shown) == committed(cell), source
        kernel.run(READING)


@pytest.mark.slow
@pytest.mark.dask
@pytest.mark.timeout(300)
@pytest.mark.parametrize(
    ("name", "choice", "expected"),
    first_or_all(
        [
            ("04_from_a_goal", "reject", "--- write_1\nno result"),
            ("04_from_a_goal", "approve", "--- write_1\nBorealis is the quietest"),
            ("08_an_agent_with_tools", "approve", "B-04 refund $900\n"),
            ("08_an_agent_with_tools", "reject", "E-05 refund $180\n"),
        ]
    ),
)
def test_a_tutorial_goes_on_after_the_reader_has_decided_each_card(kernel, name, choice, expected):
    printed = ""
    for cell in code_cells(name):
        source = "".join(cell["source"])
        printed += kernel.run(source).text
        _, shown = committed(cell)
        if any(text.startswith("<Proposal") for text in shown):
            kernel.run(f"_card = {source.splitlines()[-1]}")
            kernel.run(f"if not _card.terminal: _card.vote('dana', {choice!r})")
    assert expected in printed


@pytest.mark.slow
@pytest.mark.dask
@pytest.mark.timeout(600)
@pytest.mark.parametrize(
    ("choices", "changes", "payments"),
    first_or_all(
        [
            # The payment, the deputy, his payments, the limit, the mini model, its revert, and the last payments.
            ("approve reject reject approve reject - reject", "REJECTED APPLIED REJECTED", 37),
            ("reject approve approve reject approve reject approve", "APPLIED REJECTED APPLIED REJECTED", 35),
        ]
    ),
)
def test_the_month_goes_on_if_the_reader_decides_otherwise_and_asks_for_nothing_else(
    kernel, choices, changes, payments
):
    choices = choices.split()
    printed = ""
    *cells, closing = code_cells("09_a_month")
    for cell in cells:
        printed += kernel.run("".join(cell["source"])).text
        _, shown = committed(cell)
        if any(text.startswith(("<Proposal", "<Approvals")) for text in shown):
            cards = "desk.inbox()" if "<Approvals" in shown[0] else f"[{cell['source'][-1]}]"
            kernel.run(f"for _card in {cards}: _card.vote('lena', {choices.pop(0)!r})")
    assert choices == []
    assert f"{payments} payments for {payments} invoices" in printed
    states = kernel.run("print(*(each.state for each in desk.proposals.values() if each.kind != 'tool_call'))")
    assert states.text.strip() == changes
    assert kernel.run("print(desk.inbox(), desk.questions)").text == "[] {}\n"
    kernel.run("".join(closing["source"]))
