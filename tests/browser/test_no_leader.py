"""No page says of a run without a leader that somebody works on it."""

import re
import sys

import pytest
from playwright.sync_api import expect

from .conftest import dashboard_of, tab

pytestmark = pytest.mark.timeout(240)
PROGRAM = """
import time, hexdag_lab as hx
lab = hx.Lab(pool="inline")
lab.add_agent(hx.Agent("writer", does="Writes", run=lambda inputs: time.sleep(600)))
run = lab.start(hx.Dag.of(hx.task("writer", "Write a draft", name="draft")))
print("started", flush=True)
time.sleep(600)
"""


def test_the_team_the_findings_and_the_results_say_that_a_task_was_interrupted(start, pages, tmp_path):
    (tmp_path / "program.py").write_text(PROGRAM)
    program = start(sys.executable, "program.py")
    program.line("started")
    with dashboard_of(tmp_path) as address:
        page = pages.open(f"{address}&page=Run")
        team = page.get_by_role("list", name="Team")
        expect(team).to_contain_text("writer is running draft", timeout=90_000)
        program.kill()
        expect(team).to_contain_text("writer was interrupted")
        for name, place in (("Findings", ".findings-tab"), ("Results", ".pane")):
            tab(page, name)
            expect(page.locator(place).first).to_contain_text(re.compile("interrupted", re.IGNORECASE))
            expect(page.get_by_role("main")).not_to_contain_text(re.compile("running", re.IGNORECASE))
    assert pages.errors == []
