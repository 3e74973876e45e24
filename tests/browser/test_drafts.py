"""The page Drafts: who has a copy and who is behind, a conflict with both intents, and its buttons."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

import pytest

import hexdag_lab as hx
from tests.depth import deep

from .conftest import PHONE, Pages, Process, Start, dashboard_apart, lab_script, tab

pytestmark = [pytest.mark.slow, pytest.mark.timeout(240)]


@pytest.fixture
def lab_process(start: Start, tmp_path: Path) -> Process:
    """A lab with a draft in which lea and the owner disagree about the node `look`."""
    process = lab_script(start, tmp_path, "9", "marie")
    process.line("ready")
    return process


@pytest.fixture
def address(lab_process: Process, start: Start) -> str:
    """From a process of its own: what is settled there is read here."""
    return dashboard_apart(start)


def opened(pages: Pages, address: str, **screen: Any) -> Any:
    page = pages.open(address, **screen)
    page.get_by_text("signed in").first.wait_for(timeout=60_000, state="attached")  # a phone shows it in the menu
    tab(page, "Drafts")
    page.get_by_text("weekend").first.wait_for(timeout=60_000)
    return page


def conflicts(tmp_path: Path) -> list[str]:
    """The conflicts of the draft, as another process reads them."""
    with hx.Lab(store=f"sqlite:///{tmp_path}/.hexdag/lab.db", owner="watcher", leader=False) as watching:
        (draft,) = watching.drafts()
        return [str(conflict) for conflict in draft.conflicts] + [str(draft.dag.nodes["look"].params["seconds"])]


@pytest.mark.parametrize("screen", [pytest.param({}, marks=deep), PHONE], ids=["desktop", "phone"])
def test_a_conflict_shows_both_intents_and_a_members_button_settles_it_for_all(
    lab_process: Process, address: str, pages: Pages, tmp_path: Path, screen: dict[str, Any]
) -> None:
    colleague = opened(pages, address, **screen)
    colleague.get_by_role("article", name="Conflict").wait_for()
    assert len(conflicts(tmp_path)) == 2
    page = opened(pages, address, **screen)
    for words in ("2 changes behind", "up to date", r"seconds=0\.2", r"seconds=0\.3"):
        page.get_by_text(re.compile(words)).locator("visible=true").first.wait_for()
    button = page.get_by_role("button", name="Keep marie's").locator("visible=true")
    button.tap() if screen else button.click()
    button.wait_for(state="detached")
    colleague.get_by_role("article", name="Conflict").wait_for(state="detached")
    assert conflicts(tmp_path) == ["0.3"]
    assert pages.foreign() == []
    assert pages.errors == []
