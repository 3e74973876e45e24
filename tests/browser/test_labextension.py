"""The JupyterLab extension in a real JupyterLab: it shows what the labs of this machine do, and decides there."""

from __future__ import annotations

import re
import shutil
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from playwright.sync_api import expect

from tests.browser.jupyter_pages import SHOW, notebook, side_bar, with_side_bar
from tests.runtime.kit import until

from .conftest import JupyterLab, Pages, Process, Start, run_cell

pytestmark = pytest.mark.timeout(240)
SCRIPT = Path(__file__).parent / "lab_script.py"
BUSY = """
import time, hexdag_lab as hx
lab = hx.Lab(pool="inline", workers=2)
lab.add_agent(hx.Agent("critic", trust=0.8))
def hold():
    time.sleep(1)
def extra(hold):
    return "looked"
run = lab.start(hx.Dag.of(hold))
p = run.propose(hx.Changeset.on(run.dag).add_node(hx.NodeSpec("extra", extra).after("hold")), by="critic")
print("busy from now on")
while not p.state == "APPLIED":  # the cell never gives way
    pass
print("ended", run.wait(30)["extra"], p.tally.ballots[0].via)
"""


@pytest.fixture(scope="module")
def home(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("jupyter")


@pytest.fixture(scope="module")
def server(home: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[JupyterLab]:
    with with_side_bar(home, tmp_path_factory.getbasetemp()) as jupyterlab:
        yield jupyterlab


@pytest.fixture
def jupyterlab(server: JupyterLab, pages: Pages) -> Iterator[Any]:
    def opened(file: Path | None = None) -> Any:
        where = f"lab/tree/{file.parent.name}/{file.name}" if file else "lab"
        page = pages.open(f"{server.address}/{where}?reset&token=tok")
        page.locator("#jp-main-dock-panel").wait_for(timeout=90_000)
        return page

    yield opened
    server.end_kernels()


def lab_in(start: Start, home: Path, nodes: int = 9) -> tuple[Process, str]:
    """A lab with an open proposal, and the proposal's id."""
    lab = start(sys.executable, str(SCRIPT), str(nodes), **JupyterLab.variables(home))
    return lab, lab.line("ready").split()[2]


def test_a_proposal_is_toasted_reviewed_and_approved_in_the_side_bar(
    start: Start, home: Path, jupyterlab: Any, pages: Pages
) -> None:
    page = jupyterlab()
    side = side_bar(page)
    side.get_by_text("No lab is open here").wait_for(timeout=30_000)
    lab, proposal = lab_in(start, home)
    page.get_by_role("button", name="Review").click(timeout=60_000)
    card = side.locator(f'[data-proposal="{proposal}"]')
    card.wait_for()
    assert "Add extra" in card.inner_text()
    assert "<b>one more look</b> at n1" in card.inner_text()  # words of an agent are words
    assert re.search(r"refused automatically in \d+ min", card.inner_text())
    page.locator('[data-id="hexdag-lab:sidebar"][data-hexdag-waiting="1"]').wait_for()
    page.locator(".hexdag-status", has_text="1 running · 1 needs you").wait_for()
    card.get_by_label("Reason").fill("good catch")
    card.get_by_role("button", name="Approve").click()
    assert "ended SUCCEEDED True APPLIED" in lab.line("ended", 60)
    card.wait_for(state="detached")
    page.locator("[data-hexdag-waiting]").wait_for(state="detached")
    assert pages.foreign() == []
    assert pages.errors == []


@pytest.mark.slow
def test_asking_for_changes_takes_a_reason_and_a_rejection_ends_it(start: Start, home: Path, jupyterlab: Any) -> None:
    lab, proposal = lab_in(start, home)
    side = side_bar(jupyterlab())
    card = side.locator(f'[data-proposal="{proposal}"]')
    card.get_by_role("button", name="Ask for changes").click(timeout=60_000)
    card.get_by_text("Say in the text field what should change.").wait_for()
    card.get_by_label("Reason").fill("not now")
    card.get_by_role("button", name="Reject").click()
    assert "ended SUCCEEDED False REJECTED" in lab.line("ended", 60)


@pytest.mark.slow
def saves_the_tab(response: Any) -> bool:
    """Whether JupyterLab has saved a layout with the dashboard in its main area."""
    if response.request.method != "PUT" or "/api/workspaces/" not in response.url:
        return False
    return "hexdag" in str(response.request.post_data_json["data"].get("layout-restorer:data", {}).get("main"))


def test_the_dashboard_opens_in_a_tab_votes_as_the_owner_and_is_there_after_a_reload(
    start: Start, home: Path, jupyterlab: Any, pages: Pages
) -> None:
    lab, _ = lab_in(start, home)
    page = jupyterlab()
    side = side_bar(page)
    side.get_by_role("button", name="Approve").wait_for(timeout=60_000)
    with page.expect_response(saves_the_tab, timeout=60_000):
        side.get_by_role("button", name="Dashboard").click()
        page.frame_locator("iframe").get_by_text("1 decision waits").wait_for(timeout=60_000)
    page.goto(page.url.replace("reset", "").split("&token")[0])
    frame = page.frame_locator("iframe")
    frame.get_by_text("1 decision waits").wait_for(timeout=60_000)
    frame.get_by_role("button", name="Approve").locator("visible=true").first.click()
    assert "ended SUCCEEDED True APPLIED" in lab.line("ended", 60)
    assert pages.foreign() == []


def test_a_button_invites_an_agent_of_the_chat(
    start: Start, home: Path, jupyterlab: Any, tmp_path_factory: pytest.TempPathFactory
) -> None:
    lab_in(start, home)
    page = jupyterlab()
    side_bar(page).get_by_role("button", name="Invite an agent").click()
    page.get_by_role("button", name="Next").click()
    page.get_by_text("hexdag-claude").wait_for(timeout=60_000)
    settings = tmp_path_factory.getbasetemp() / ".jupyter" / "mcp_settings.json"
    assert not settings.exists()
    try:
        page.get_by_role("button", name="Invite", exact=True).click()
        page.get_by_text("claude is invited").first.wait_for(timeout=60_000)
        assert "hexdag-claude" in settings.read_text()
    finally:  # the folder is above those of other tests, whose chats would find it
        shutil.rmtree(settings.parent, ignore_errors=True)


def test_it_decides_while_the_kernel_that_leads_the_lab_is_busy(jupyterlab: Any, tmp_path: Path) -> None:
    notebook(tmp_path / "busy.ipynb", BUSY)
    page = jupyterlab(tmp_path / "busy.ipynb")
    page.get_by_text(re.compile(r"Python 3.*\| Idle")).first.wait_for(timeout=90_000)
    run_cell(page, 0)
    page.get_by_text("busy from now on", exact=True).wait_for(timeout=60_000)
    side = side_bar(page)
    side.get_by_role("button", name="Approve").click(timeout=60_000)
    page.get_by_text("ended looked token").wait_for(timeout=60_000)


@pytest.mark.slow
def test_a_notebook_that_is_opened_without_its_kernel_shows_runs_as_pictures_and_is_not_changed(
    server: JupyterLab, jupyterlab: Any, tmp_path: Path
) -> None:
    notebook(tmp_path / "saved.ipynb", SHOW)
    page = jupyterlab(tmp_path / "saved.ipynb")
    address = page.url.partition("?")[0] + "?token=tok&reset"
    page.get_by_text(re.compile(r"Python 3.*\| Idle")).first.wait_for(timeout=90_000)
    run_cell(page, 0)
    page.get_by_role("button", name="Approve").click(timeout=60_000)
    page.get_by_text("10 of 10 done").wait_for(timeout=60_000)
    page.keyboard.press("Control+s")
    until(lambda: "image/svg+xml" in (tmp_path / "saved.ipynb").read_text())
    page.goto(address)
    page.get_by_text("10 of 10 done").wait_for(timeout=90_000)  # its kernel lives: so does the view
    server.end_kernels()
    page.goto(address)
    page.locator(".jp-OutputArea-output[data-mime-type='image/svg+xml']").wait_for(timeout=90_000)
    assert page.get_by_text("model not found").count() == 0
    assert page.locator(".jp-mod-dirty").count() == 0


@pytest.mark.slow
def test_the_launcher_has_a_tile_that_opens_the_only_lab(start: Start, home: Path, jupyterlab: Any) -> None:
    lab_in(start, home, 300)
    page = jupyterlab()
    side_bar(page).get_by_role("button", name="Dashboard").wait_for(timeout=60_000)
    page.locator(".jp-LauncherCard", has_text="hexdag-lab dashboard").click()
    page.frame_locator("iframe").get_by_text("1 decision waits").wait_for(timeout=60_000)


REFUNDS = """
import hexdag_lab as hx

@hx.tool(approve=True)
def refund(order):
    return order

@hx.node(each="orders")
def solve(order):
    return refund(order)

if __name__ == "__main__":
    with hx.Lab(workers=1) as lab:
        run = lab.start(hx.Dag.of(solve), {"orders": [1, 2]})
        results = run.wait(150)
        print("ended", results["solve"], [p.ballots[0].in_bulk for p in run.state.proposals.values()], flush=True)
"""


@pytest.mark.slow
def test_a_call_is_corrected_in_the_side_bar(start: Start, home: Path, jupyterlab: Any, tmp_path: Path) -> None:
    (tmp_path / "refunds.py").write_text(
        REFUNDS.replace("approve=True", "approve=True, edited=lambda result, _: result")
    )
    lab = start(sys.executable, "refunds.py", **JupyterLab.variables(home))
    side = side_bar(jupyterlab())
    side.get_by_label("Select item 1").check(timeout=120_000)
    side.locator("[data-call]", has_text="item 0").get_by_role("button", name="Edit").click()
    side.locator("textarea").fill("7")
    side.get_by_role("button", name="Approve with changes").click()
    side.get_by_role("button", name="Approve 1 selected").click()
    assert "ended [7, 2]" in lab.line("ended", 60)


@pytest.mark.slow
def test_calls_of_a_tool_share_a_card_in_the_side_bar(
    start: Start, home: Path, jupyterlab: Any, tmp_path: Path
) -> None:
    (tmp_path / "refunds.py").write_text(REFUNDS)
    lab = start(sys.executable, "refunds.py", **JupyterLab.variables(home))
    side = side_bar(jupyterlab())
    side.get_by_label("Select all 2 shown").check(timeout=120_000)
    side.get_by_role("button", name="Approve 2 selected").click()
    assert "ended [1, 2] [True, True]" in lab.line("ended", 60)


QUESTION = """
import hexdag_lab as hx

def target():
    return hx.context().question("Which column is the target?")

if __name__ == "__main__":
    with hx.Lab(pool="inline") as lab:
        run = lab.attach("flats") if lab.runs() else lab.start(hx.Dag.of(target), run_id="flats")
        print("ended", run.wait(200)["target"], flush=True)
"""


@pytest.mark.slow
def test_a_question_is_counted_and_answered_in_the_side_bar_and_announced_only_once(
    start: Start, home: Path, jupyterlab: Any, tmp_path: Path
) -> None:
    (tmp_path / "asks.py").write_text(QUESTION)
    lab = start(sys.executable, "asks.py", **JupyterLab.variables(home))
    page = jupyterlab()
    toast = page.get_by_text("flats: Which column is the target?")
    expect(toast).to_be_visible(timeout=90_000)
    status = page.locator(".hexdag-status")
    expect(status).to_contain_text("1 needs you")
    lab.kill()
    expect(status).to_be_empty()
    expect(toast).to_have_count(0)
    lab = start(sys.executable, "asks.py", **JupyterLab.variables(home))
    expect(status).to_contain_text("1 needs you", timeout=90_000)
    side = side_bar(page)
    side.get_by_label("Answer").fill("price")
    side.get_by_role("button", name="Answer").hover()
    assert toast.count() == 0
    side.get_by_role("button", name="Answer").click()
    assert lab.line("ended") == "ended price"


LOW_CARD = """
import hexdag_lab as hx
lab = hx.Lab(pool="inline")
lab.add_agent(hx.Agent("critic"))
run = lab.start(hx.Dag.of(hx.NodeSpec("fit", lambda depth=1: depth)))
run.wait(60)
run.set_params("fit", {"depth": 2}, by="critic")
run
"""


@pytest.mark.slow
def test_no_toast_stays_over_the_buttons_of_a_cell(jupyterlab: Any, tmp_path: Path) -> None:
    notebook(tmp_path / "low.ipynb", LOW_CARD)
    page = jupyterlab(tmp_path / "low.ipynb")
    page.set_viewport_size({"width": 1280, "height": 720})
    page.get_by_text(re.compile(r"Python 3.*\| Idle")).first.wait_for(timeout=90_000)
    run_cell(page, 0)
    reject = page.locator(".hexdag-workbench").get_by_role("button", name="Reject")
    reject.evaluate("button => button.scrollIntoView({block: 'end'})", timeout=90_000)
    expect(page.locator(".hexdag-status")).to_contain_text("1 needs you", timeout=90_000)
    assert reject.bounding_box()["y"] > 600
    expect(page.locator(".Toastify__toast")).to_have_count(0, timeout=10_000)  # by itself, it would stay for 15 s


RESTARTS = """
import threading, hexdag_lab as hx
lab = hx.Lab(pool="inline", workers=2)
lab.add_agent(hx.Agent("critic"))
def fit(depth=1):
    threading.Event().wait(200)
run = lab.start(hx.Dag.of(fit), run_id="working")
for number in range(8):
    lab.start(hx.Dag.of(hx.NodeSpec("one", lambda: 1))).wait(60)
p = run.set_params("fit", {"depth": 2}, by="critic")
print("ready", flush=True)
while not p.tally.ballots:
    threading.Event().wait(0.1)
print("limit", p.tally.ballots[0].most_lost, flush=True)
threading.Event().wait()
"""


@pytest.mark.slow
def test_a_card_of_the_side_bar_names_its_run_follows_the_theme_and_keeps_the_limit_of_a_yes(
    start: Start, home: Path, jupyterlab: Any, tmp_path: Path
) -> None:
    (tmp_path / "restarts.py").write_text(RESTARTS)
    lab = start(sys.executable, "restarts.py", **JupyterLab.variables(home))
    lab.line("ready")
    page = jupyterlab()
    side = side_bar(page)
    card = side.locator("[data-proposal]")
    expect(card.locator(".about")).to_contain_text("critic in working", timeout=90_000)
    expect(side.locator(".hexdag-runs li").first).to_contain_text("working")
    side.evaluate("side => { side.style.background = '#111'; document.body.dataset.jpThemeLight = 'false' }")
    side.locator(".wb.dark").wait_for()
    card.get_by_label("Approve only if at most").fill("1")
    card.get_by_role("button", name="Approve").click()
    expect(card).to_contain_text("accepts 1 s at most")  # JupyterLab alone takes longer to start
    card.get_by_label("Approve only if at most").fill("500")
    # The refusal moves the button, so a click can fall into its rest. A person would then click again.
    for _ in range(3):
        card.get_by_role("button", name="Approve").click()
        page.wait_for_timeout(3000)
        if "limit" in lab.text():
            break
    assert lab.line("limit") == "limit 500.0"


@pytest.mark.slow
def test_the_dashboards_tab_follows_a_lab_that_is_opened_again(start: Start, home: Path, jupyterlab: Any) -> None:
    lab, _ = lab_in(start, home)
    page = jupyterlab()
    side_bar(page).get_by_role("button", name="Dashboard").click(timeout=60_000)
    frame = page.frame_locator("iframe")
    waiting = frame.get_by_text("1 decision waits")
    waiting.wait_for(timeout=60_000)
    # The first view comes with the page. Only a server that has answered can be lost.
    frame.get_by_role("button", name="Runs", exact=True).click()
    frame.get_by_role("table").wait_for(timeout=60_000)
    frame.get_by_role("button", name="Decide").click()
    waiting.wait_for(timeout=60_000)
    lab.kill()
    page.frame_locator("iframe").get_by_text("The connection to the server is lost").wait_for(timeout=60_000)
    lab_in(start, home)
    page.frame_locator("iframe").get_by_text("2 decisions wait").wait_for(timeout=90_000)


@pytest.mark.slow
def test_after_a_reload_a_cell_claims_to_be_up_to_date_only_while_its_kernel_lives(
    jupyterlab: Any, tmp_path: Path
) -> None:
    setup = 'import hexdag_lab as hx\nrun = hx.Lab(pool="inline", store="memory://").live()'
    notebook(tmp_path / "live.ipynb", setup, "@hx.node\ndef total():\n    return 552")
    page = jupyterlab(tmp_path / "live.ipynb")
    page.get_by_text(re.compile(r"Python 3.*\| Idle")).first.wait_for(timeout=90_000)
    line = page.locator(".hexdag-state")
    run_cell(page, 0)
    for words in ("ran in", "is up to date"):
        run_cell(page, 1)
        expect(line).to_contain_text(words, timeout=90_000)
    page.keyboard.press("Control+s")
    until(lambda: "is up to date" in (tmp_path / "live.ipynb").read_text())
    page.goto(page.url.partition("?")[0] + "?token=tok&reset")
    page.get_by_text(re.compile(r"Python 3.*\| Idle")).first.wait_for(timeout=90_000)
    expect(line).to_contain_text("is up to date", timeout=90_000)
    expect(line).not_to_contain_text("no longer follows the run")

    page.get_by_role("menuitem", name="Kernel").click()
    page.get_by_text("Shut Down Kernel", exact=True).click()
    expect(line).to_contain_text("no longer follows the run")
    page.goto(page.url.partition("?")[0] + "?token=tok&reset")
    page.get_by_text(re.compile(r"Python 3.*\| Idle")).first.wait_for(timeout=90_000)
    expect(line).to_contain_text("no longer follows the run")
    expect(line).not_to_contain_text("up to date")
