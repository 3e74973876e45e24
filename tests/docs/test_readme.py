"""The first screen of the README says what a user gets, its cell runs, and each picture is on a page."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from hexdag_lab.testing.endpoint import ScriptedEndpoint
from tests.docs.readme_example import CELL, README, answer
from tests.docs.test_docs import NOTEBOOK, run

ROOT = Path(__file__).parents[2]
APPROVE = 'run.inbox()[0].vote(lab.owner.id, "approve")'
WAIT_FOR_VOTES = """\
import time
while not run.inbox() or len(run.inbox()[0].tally.ballots) < 2:
    time.sleep(0.05)
print(sorted(f"{ballot.voter} {ballot.choice}" for ballot in run.inbox()[0].tally.ballots))
"""


def test_the_first_screen_has_the_promise_both_commands_one_picture_and_its_code() -> None:
    first_screen = README.partition("\n## ")[0]
    wanted = ("LLM", "prompt", "Jupyter", "version", "Dask", "vote", "Panel", "\nmake demo ", "\nmake test ", CELL)
    assert [word for word in wanted if word not in first_screen] == []
    assert re.findall(r"!\[.*\]\((.*)\)", first_screen) == ["docs/images/research.png"]


@pytest.mark.slow
@pytest.mark.dask
def test_the_cell_runs_as_it_is_and_the_approved_step_reaches_the_report(tmp_path, monkeypatch) -> None:
    assert APPROVE in README
    cells = [CELL, WAIT_FOR_VOTES, APPROVE, 'print(run.wait()["report"], len(run.calls.table()))', "lab.close()"]
    (tmp_path / "0").mkdir()
    (tmp_path / "0/program.py").write_text(NOTEBOOK.format(cells=cells), "utf-8")
    with ScriptedEndpoint(answer) as endpoint:
        monkeypatch.setenv("OPENAI_BASE_URL", endpoint.url)
        monkeypatch.setenv("OPENAI_API_KEY", "none")
        (printed,) = run(tmp_path, 1, seconds=110)
    assert "['critic approve', 'treasurer reject']" in printed
    assert f"Heat pumps work.\nThe second figure is doubtful. {len(endpoint.asked)}" in printed


def test_every_picture_is_on_a_page() -> None:
    pages = README + "".join(page.read_text("utf-8") for page in ROOT.glob("docs/*.md"))
    assert [image.name for image in ROOT.glob("docs/images/*") if f"images/{image.name})" not in pages] == []
