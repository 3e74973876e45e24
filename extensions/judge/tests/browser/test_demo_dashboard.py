"""The dashboard of the notebook demo, in a real browser."""

from __future__ import annotations

import re
import sys
from pathlib import Path

import pytest

from tests.browser.conftest import (
    Pages,
    Process,
    Start,
    approve_button,
    lab_script,
    tab,
)
from tests.depth import deep

pytestmark = pytest.mark.timeout(180)


@pytest.fixture
def lab_process(start: Start, tmp_path: Path) -> Process:
    """A lab whose run waits for a decision on one proposal."""
    process = lab_script(start, tmp_path)
    process.line("ready")
    return process


@deep
def test_the_person_in_the_demo_decides_on_the_address_that_it_prints(start: Start, pages: Pages) -> None:
    demo = start(sys.executable, "-u", "-m", "hexdag_lab", "demo", "notebook", "--serve", "--pool", "inline")
    match = re.search(r"http://127\.0\.0\.1:\d+/\?token=\S+", demo.line("token=", timeout=600))
    assert match
    page = pages.open(match.group())
    page.locator(".review .diff-row").first.wait_for(timeout=60_000)
    page.get_by_text("test rows confirm the gain").wait_for()
    page.locator(".review .diff-row").last.scroll_into_view_if_needed()
    approve_button(page).click()
    demo.line("The dashboard stays open", timeout=90)
    tab(page, "Run")
    page.get_by_role("button", name="Diff of v3").wait_for(timeout=30_000)  # after her original and its fix
    assert "The change is pulled into your file" in demo.text()
    demo.stop()
    with pytest.raises(Exception, match="ERR_CONNECTION_REFUSED"):
        page.reload()
