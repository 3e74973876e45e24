"""The served dashboard in a real browser: another process than the lab's, reading its store, voting through it."""

from __future__ import annotations

import re
import sys
from pathlib import Path

import pytest

from .conftest import (
    Pages,
    Process,
    Start,
    approve_button,
    dashboard_apart,
    graph_of,
    lab_script,
    node_of,
    open_proposals,
    tab,
    without_token,
)

pytestmark = pytest.mark.timeout(180)


@pytest.fixture
def lab_process(start: Start, tmp_path: Path) -> Process:
    """A lab whose run waits for a decision on one proposal."""
    process = lab_script(start, tmp_path)
    process.line("ready")
    return process


@pytest.mark.smoke
def test_approve_by_click_and_see_the_new_node_succeed(lab_process: Process, start: Start, pages: Pages) -> None:
    page = pages.open(dashboard_apart(start))
    open_proposals(page)
    page.get_by_text("one more look").locator("visible=true").first.wait_for()
    assert page.locator("b", has_text="one more look").count() == 0, "an agent's markup stays text"
    approve_button(page).click()
    assert "True APPLIED" in lab_process.line("ended")
    page.get_by_text("Applied").first.wait_for(timeout=15_000)
    tab(page, "History")
    page.get_by_text("extra succeeded").first.wait_for(timeout=15_000)
    page.get_by_role("rowheader", name="v2").wait_for()
    assert pages.foreign() == []
    assert pages.errors == []


def test_reject_with_a_reason(lab_process: Process, address: str, pages: Pages) -> None:
    page = pages.open(address)
    open_proposals(page)
    page.get_by_placeholder("reason").locator("visible=true").first.fill("not worth the time")
    page.get_by_role("button", name="Reject").locator("visible=true").first.click()
    assert "False REJECTED" in lab_process.line("ended")
    page.get_by_text(re.compile("Rejected by")).click(timeout=15_000)
    page.get_by_text("not worth the time").first.wait_for()
    page.get_by_text(re.compile("Proposed by .* against: ")).first.wait_for()


def test_two_tabs_show_one_state_also_after_a_reload_in_mid_run(
    lab_process: Process, address: str, pages: Pages
) -> None:
    first, second = pages.open(address), pages.open(address)
    for page in (first, second):
        open_proposals(page)
    first.reload()
    open_proposals(first)
    approve_button(first).click()
    assert "True APPLIED" in lab_process.line("ended")
    second.get_by_text("Applied by").first.wait_for(timeout=15_000)
    second.get_by_text("Nothing waits for a decision").wait_for(timeout=15_000)


def test_a_visitor_without_a_token_sees_nothing_and_one_with_it_also_an_orphaned_run(
    lab_process: Process, address: str, pages: Pages
) -> None:
    for query in ("", "?token=guess"):
        visitor = pages.open(without_token(address) + query)
        assert visitor.locator("body").inner_text().startswith("This lab is not public")
        assert "extra" not in visitor.content()
    page = pages.open(address)
    lab_process.kill()
    page.reload()
    tab(page, "Runs")
    page.get_by_text("its program has ended").first.wait_for(timeout=30_000)
    tab(page, "Run")
    graph_of(page).wait_for()
    approve_button(page).click()
    page.get_by_text("Your vote is saved").first.wait_for()
    page.reload()
    page.locator("header.top").get_by_text("Your vote is saved").wait_for()
    assert page.get_by_text("Waits for you").count() == 0


def test_the_graph_is_drawn_and_walks_by_keyboard(lab_process: Process, address: str, pages: Pages) -> None:
    page = pages.open(f"{address}&page=Run")
    node_of(page, "work × 3", "3 succeeded").first.press("Enter", timeout=30_000)
    node_of(page, "n0").wait_for()
    page.keyboard.press("ArrowDown")
    page.keyboard.press("Enter")
    page.get_by_role("region", name="Node n0").wait_for(timeout=10_000)
    page.get_by_text("0.1").first.wait_for()
    assert pages.errors == []


def test_panels_own_server_serves_the_same_pages(lab_process: Process, start: Start, pages: Pages, port: int) -> None:
    script = Path(__file__).parents[2] / "notebooks" / "dashboard.py"
    served = start(sys.executable, "-m", "panel", "serve", str(script), f"--port={port}", "--address=127.0.0.1")
    served.line("Starting Bokeh server with process id")
    page = pages.open(f"http://127.0.0.1:{port}/dashboard")
    page.get_by_text("This lab is not public").wait_for(timeout=60_000)
    address = served.line("token=").split()[-1]
    token = address.rpartition("token=")[2]
    page = pages.open(address)
    assert token not in page.evaluate("location.href")
    page.reload()
    open_proposals(page)
    approve_button(page).click()
    assert "True APPLIED" in lab_process.line("ended")
    assert pages.foreign() == []


def test_what_happens_while_a_slow_browser_makes_the_page_is_on_it(start: Start, tmp_path: Path, pages: Pages) -> None:
    lab = lab_script(start, tmp_path, "9", "", "go")
    lab.line("open")
    page = pages.open("about:blank")
    slow = page.context.new_cdp_session(page)
    slow.send("Emulation.setCPUThrottlingRate", {"rate": 20})
    served = dashboard_apart(start)
    with page.expect_websocket(timeout=60_000) as waiting:  # the page is sent over it, and long in the making
        page.goto(served, wait_until="commit")
    waiting.value.wait_for_event("framereceived")
    (tmp_path / "go").touch()
    lab.line("ready")
    page.wait_for_timeout(3000)  # the page is still in the making, and looks at the runs meanwhile
    slow.send("Emulation.setCPUThrottlingRate", {"rate": 1})
    approve_button(page).click(timeout=60_000)
    assert "True APPLIED" in lab.line("ended")
