"""Nothing on the main pages that axe-core calls serious or critical. axe is fetched by npm when this runs, and is no
part of the package; without npm or its registry the test is left out, and says so.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

import hexdag_lab as hx
from hexdag_lab.views.session.workbench import PAGES
from tests.browser.accessibility import axe as axe
from tests.browser.accessibility import faults, settled

from .conftest import PHONE, Pages, approve_button, dashboard_of, lab_script, starting, tab

pytestmark = [pytest.mark.slow, pytest.mark.timeout(400)]


@pytest.fixture(scope="module")
def home(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """Where there is a lab whose run waits for a decision on one proposal; nobody decides here."""
    folder = tmp_path_factory.mktemp("lab")
    with starting(folder) as start:
        lab_script(start, folder).line("ready")
        yield folder


@pytest.mark.parametrize("screen", [{}, PHONE], ids=["desktop", "phone"])
def test_the_pages_of_the_dashboard_have_no_serious_fault(
    home: Path, pages: Pages, axe: str, screen: dict[str, Any]
) -> None:
    found: dict[str, list[str]] = {}
    with dashboard_of(home) as address:
        page = pages.open(address, **screen)
        for scheme, options in (("light", {}), ("dark", {"runOnly": ["color-contrast"]})):
            page.emulate_media(color_scheme=scheme)
            page.goto(address)
            approve_button(page).wait_for(timeout=60_000)
            page.evaluate(axe)
            for name in (page_name for page_name in reversed(PAGES) if page_name != "Studies"):  # there is none
                tab(page, name)
                page.wait_for_url(re.compile(rf"page={name}\b"))  # the server has turned to it
                page.get_by_text("Loading …").wait_for(state="detached")
                for pane in ("Timeline", "Log", "Results", "History") if name == "Run" else ("",):
                    if pane:
                        tab(page, pane)
                    found[f"{name} {pane}, {scheme}"] = settled(lambda options=options: faults(page, **options))
    assert not any(found.values()), found


def test_a_report_has_no_serious_fault(home: Path, pages: Pages, axe: str, tmp_path: Path) -> None:
    with hx.Lab(store=f"sqlite:///{home}/.hexdag/lab.db", leader=False) as watching:
        file = watching.open_run("run-1").report(tmp_path / "run.html")
    page = pages.open(file.as_uri(), bypass_csp=True)
    page.locator("#cards [data-proposal]").first.wait_for()
    page.evaluate(axe)
    assert faults(page) == []
