"""The README says what a user gets, its examples can be pasted and run twice, and each picture is on a page."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from hexdag_lab.testing.endpoint import ScriptedEndpoint, ToolCall
from tests.docs import readme_picture
from tests.docs.test_docs import NOTEBOOK, run

ROOT = Path(__file__).parents[2]
README = (ROOT / "README.md").read_text("utf-8")
GRAPH, APPROVE_CHANGE, DESK, APPROVE_CALLS = re.findall(r"(?ms)^```python[^\n]*\n(.*?)^```", README)


def desk_clerk(prompt):
    if done := re.search(r"Refunded .*", prompt):
        return done[0]
    order, amount = re.search(r"order (\S+), \$(\d+)", prompt).groups()
    return ToolCall("refund", {"order": order, "amount": int(amount)})


def printed_by(cells, script, tmp_path, monkeypatch):
    """Return what some cells print in one notebook, and the requests that its model gets."""
    (tmp_path / "0").mkdir()
    (tmp_path / "0/program.py").write_text(NOTEBOOK.format(cells=cells), "utf-8")
    with ScriptedEndpoint(script) as endpoint:
        monkeypatch.setenv("OPENAI_BASE_URL", endpoint.url)
        monkeypatch.setenv("OPENAI_API_KEY", "none")
        (printed,) = run(tmp_path, 1, seconds=110)
    return printed, endpoint.asked


def test_the_first_screen_has_the_promise_one_picture_and_both_commands():
    first_screen = README.partition("\n## ")[0]
    wanted = ("LLM", "prompt", "Jupyter", "version", "Dask", "vote", "Panel", "\nmake demo ", "\nmake test ")
    assert [word for word in wanted if word not in first_screen] == []
    assert re.findall(r"!\[.*\]\((.*)\)", README) == ["docs/images/research.png"]


@pytest.mark.parametrize("example", [GRAPH, DESK], ids=["graph", "desk"])
def test_an_example_has_about_fifteen_lines(example):
    assert len([line for line in example.splitlines() if line]) <= 17


@pytest.mark.slow
@pytest.mark.dask
def test_both_examples_run_twice_in_one_notebook_and_only_the_latest_run_is_approved(tmp_path, monkeypatch):
    cells = []
    for example, approve in ((GRAPH, APPROVE_CHANGE), (DESK, APPROVE_CALLS)):
        cells += [example, "first = run; waiting = run.wait_for_inbox()", example, approve]
        cells.append("print(first.status, run.status)")
    cells.append("print(list(run.agents))")
    printed, _ = printed_by(cells, desk_clerk, tmp_path, monkeypatch)
    lines = printed.splitlines()
    assert "{'total': 9910, 'outliers': [9000]}" in lines
    assert lines.count("Bo {'order': 'B-4', 'amount': 900}") == 1
    assert "{'Ann': 'Refunded $12 for A-17.', 'Bo': 'Refunded $900 for B-4.'}" in lines
    assert lines.count("RUNNING SUCCEEDED") == 2
    assert "scout" not in lines[-1]


@pytest.mark.slow
@pytest.mark.dask
def test_in_the_run_of_the_picture_the_voters_disagree_and_the_approved_step_reaches_the_report(tmp_path, monkeypatch):
    cells = [
        readme_picture.CELL,
        'print(sorted(f"{ballot.voter} {ballot.choice}" for ballot in run.wait_for_inbox()[0].tally.ballots))',
        'run.inbox()[0].vote(lab.owner.id, "approve")',
        'print(run.wait()["report"], len(run.calls.table()))',
        "lab.close()",
    ]
    printed, asked = printed_by(cells, readme_picture.answer, tmp_path, monkeypatch)
    assert "['critic approve', 'treasurer reject']" in printed
    assert f"Heat pumps work.\nThe second figure is doubtful. {len(asked)}" in printed


def test_every_picture_is_on_a_page():
    pages = README + "".join(page.read_text("utf-8") for page in ROOT.glob("docs/*.md"))
    assert [image.name for image in ROOT.glob("docs/images/*") if f"images/{image.name})" not in pages] == []
