"""A run and the dashboard in cells of a real JupyterLab: live, with buttons that decide, and after a kernel restart."""

from __future__ import annotations

import json
import re
from pathlib import Path
from typing import Any

import pytest
from playwright.sync_api import expect

from tests.browser.jupyter_pages import SHOW
from tests.browser.jupyter_pages import jupyterlab as jupyterlab
from tests.browser.jupyter_pages import open_notebook as open_notebook
from tests.depth import deep
from tests.runtime.kit import until

from .conftest import JupyterLab, Pages, computed, graph_of, node_of, run_cell, tab

pytestmark = pytest.mark.timeout(240)
NOTEBOOKS = Path(__file__).parents[2] / "notebooks"

AWAIT = """
results = await run
print("ended", run.status, "extra" in results, p.state, [b.reason for b in p.tally.ballots])
"""
EDITED = """
import asyncio
while p.state == "OPEN":
    await asyncio.sleep(0.05)
results = await run
print("ended", run.status, results["extra"], p.state)
"""
COMPUTE = """
while p.state == "OPEN":  # the cell never gives way
    pass
print("ended", p.state, [b.reason for b in p.tally.ballots])
"""
COUNT = """
import asyncio, threading
def watching():
    return [thread.name for thread in threading.enumerate()].count("hexdag-observer")
while watching() > 2:  # the output of a cell that runs again says goodbye
    await asyncio.sleep(0.05)
print("watching:", watching())
"""
BLOCK = """
try:
    p.wait(20)
except hx.WouldBlock as refused:
    print("refused:", refused.rule)
"""

DASHBOARD = SHOW.rstrip().removesuffix("run").rstrip() + "\nlab.dashboard()\n"

BEFORE = """
import time, hexdag_lab as hx
from pathlib import Path
lab = hx.Lab(pool="inline", workers=2)
def note(name):
    with open("witness", "a") as file:
        file.write(name + "\\n")
def first():
    note("first")
    print("first is done")
    return 1
def slow(first):
    note("slow")
    while not Path("go").exists():
        time.sleep(0.02)
    return first + 1
def broken(first):
    print("close to the edge")
    return [][first]
run = lab.start(hx.Dag.of(first, slow, broken), run_id="held")
run
"""
AFTER = """
import hexdag_lab as hx
lab = hx.Lab(pool="inline", workers=2)
again = lab.attach("held")
again
"""
WAIT = """
try:
    await again
except hx.RunFailed as failed:
    print("ended with", failed.results["slow"], again.nodes["broken"].state)
"""


CLOSED = """
import hexdag_lab as hx
def work(**ups):
    return 1
dag = hx.Dag.of(*[hx.NodeSpec(f"n{i}", work).after(*([f"n{i-3}"] if i >= 3 else [])) for i in range(9)])
with hx.Lab(pool="inline", store="memory://") as lab:
    run = lab.start(dag)
    await run
run
"""


def test_the_toolbar_offers_a_check_only_while_the_notebook_scores_something(open_notebook: Any) -> None:
    page = open_notebook("model.fit(rows)")
    check = page.get_by_role("button", name="Check this notebook")
    expect(check).to_be_visible()
    page.locator(".jp-Cell .cm-content").first.click()
    page.keyboard.insert_text("\nlab = hx.Lab()\n")
    expect(check).to_be_hidden()


def test_one_click_takes_the_approved_version_into_its_cell(open_notebook: Any) -> None:
    code = {
        "two": "from math import floor\n\ndef two():\n    return floor(2.5)",
        "fit": "def half(x, two):\n    return x / two\n\ndef fit(two, n=1):\n    return half(n, two)",
    }
    page = open_notebook(
        "import hexdag_lab as hx\nlab = hx.Lab(pool='inline', store='memory://')\nrun = lab.live()",
        "@hx.node  # mine\ndef fit(n=1):\n    return n",
        f"run.wait()\nrun.edit(code={code!r}, params={{'fit': {{'n': 9}}}}).wait()\nrun.wait()",
        "print('ended', fit(two(), 4), fit.result(), len(run.versions), run.state.nodes['fit'].started)",
    )
    for number in range(3):
        run_cell(page, number)
    page.get_by_role("button", name="Take this version").click(timeout=60_000)
    page.get_by_text("Taken.").wait_for()
    editor = page.locator(".jp-Cell").nth(1).locator(".cm-content")
    assert "@hx.node  # mine\ndef fit(two, n=9):" in editor.inner_text()
    assert "from math import floor" in page.locator(".jp-Cell").first.locator(".cm-content").inner_text()
    editor.click()
    page.keyboard.press("Shift+Enter")
    run_cell(page, 3)
    page.get_by_text("ended 2.0 4.5 3 2").wait_for(timeout=60_000)
    assert page.get_by_text("The run has an approved version").count() == 0


def test_approve_in_a_cell_while_another_cell_waits(open_notebook: Any, pages: Pages) -> None:
    page = open_notebook(SHOW, AWAIT)
    run_cell(page, 0)
    page.get_by_role("button", name="Approve").wait_for(timeout=60_000)
    graph_of(page).wait_for()
    run_cell(page, 1)  # an awaiting cell: the button below another cell must still work
    page.get_by_role("button", name="Review").click()  # it opens in this cell
    page.get_by_label("Reason").fill("good catch")
    page.get_by_role("button", name="Approve").click()
    page.get_by_text("ended SUCCEEDED True APPLIED ['good catch']").wait_for(timeout=60_000)
    page.get_by_text("10 of 10 done").wait_for(timeout=10_000)
    page.get_by_role("button", name="Approve").wait_for(state="detached")  # a decided proposal has no buttons
    assert pages.foreign() == []
    assert pages.errors == []


@pytest.mark.slow
def test_a_run_is_there_after_its_lab_was_closed_and_when_the_cell_runs_again(open_notebook: Any, pages: Pages) -> None:
    page = open_notebook(CLOSED)
    for _ in range(2):
        run_cell(page, 0)
        page.get_by_text("9 of 9 done").wait_for(timeout=60_000)
        page.get_by_text("the lab is closed").wait_for()
        graph_of(page).wait_for()
    assert pages.errors == []


@pytest.mark.slow
def test_a_cell_that_runs_again_leaves_nothing_that_watches(open_notebook: Any, pages: Pages) -> None:
    page = open_notebook(SHOW, "lab.open_run(run.id)", COUNT)
    run_cell(page, 0)
    page.get_by_role("button", name="Approve").wait_for(timeout=60_000)
    cell = page.locator(".jp-Cell").nth(1)
    for number in range(2, 6):
        cell.locator(".jp-InputArea-editor").click()
        page.keyboard.press("Shift+Enter")
        cell.get_by_text(f"[{number}]:").first.wait_for()
        cell.get_by_role("button", name="Approve").wait_for(timeout=30_000)
    run_cell(page, 2)
    page.get_by_text("watching: 2", exact=True).wait_for(timeout=30_000)
    page.get_by_role("button", name="Approve").last.click()
    page.get_by_text("10 of 10 done").nth(1).wait_for(timeout=30_000)  # both outputs are still live
    assert pages.errors == []


@deep
@pytest.mark.slow
def test_approve_in_a_cell_while_another_cell_never_gives_way(open_notebook: Any, pages: Pages) -> None:
    page = open_notebook(SHOW, COMPUTE)
    run_cell(page, 0)
    page.get_by_role("button", name="Approve").wait_for(timeout=60_000)
    run_cell(page, 1)
    page.locator(".jp-Cell").nth(1).get_by_text("[*]:").wait_for()
    tab(page, "Discussion")
    page.get_by_placeholder("reason").fill("good catch")
    page.get_by_role("button", name="Approve").click()
    page.get_by_text("ended APPLIED ['good catch']").wait_for(timeout=60_000)
    assert pages.errors == []


@pytest.mark.slow
def test_the_card_in_a_cell_is_edited_and_decided_by_keyboard_alone(open_notebook: Any, pages: Pages) -> None:
    page = open_notebook(SHOW, EDITED)
    run_cell(page, 0)
    page.get_by_role("tab", name="Discussion").press("Enter", timeout=60_000)
    page.locator(".discussion").get_by_role("button", name="Approve").focus()
    order = []
    for _ in range(3):
        order.append(focused(page))
        page.keyboard.press("Tab")
    assert order == ["Approve", "Reject", "Ask for changes"], "none is more than two keys away"
    page.get_by_label("extra: seconds").focus()
    page.keyboard.press("Control+a")
    page.keyboard.type("0.25")
    page.get_by_role("button", name="Propose this edit").focus()
    page.keyboard.press("Enter")
    run_cell(page, 1)
    page.get_by_text("ended SUCCEEDED 0.25 SUPERSEDED").wait_for(timeout=60_000)
    assert pages.errors == []


def focused(page: Any) -> str:
    """The name of what has the focus: what a button says, what a field asks for."""
    name: str = page.evaluate("""() => { let at = document.activeElement;
        while (at.shadowRoot?.activeElement) at = at.shadowRoot.activeElement;
        return (at.placeholder || at.innerText || "").trim(); }""")
    return name


def test_a_cell_that_would_wait_for_a_click_for_ever_refuses(open_notebook: Any) -> None:
    page = open_notebook(SHOW, BLOCK, AWAIT)
    run_cell(page, 0)
    page.get_by_role("button", name="Reject").wait_for(timeout=60_000)
    run_cell(page, 1)
    page.get_by_text("refused: would-block").wait_for(timeout=60_000)
    page.get_by_role("button", name="Reject").click()
    run_cell(page, 2)
    page.get_by_text("ended SUCCEEDED False REJECTED").wait_for(timeout=60_000)


def test_the_dashboard_in_a_cell_decides_and_asks_no_other_host(open_notebook: Any, pages: Pages) -> None:
    page = open_notebook(DASHBOARD)
    run_cell(page, 0)
    approve = page.get_by_role("button", name="Approve").locator("visible=true").first
    approve.wait_for(timeout=60_000)
    tab(page, "Run")
    graph_of(page).wait_for()
    expect(node_of(page, "extra")).to_have_accessible_name(re.compile("proposed"))
    approve.click()
    node_of(page, "extra", "succeeded").wait_for(timeout=30_000)
    page.get_by_text("10 of 10 done").first.wait_for(timeout=10_000)
    assert pages.foreign() == []
    assert pages.errors == []


@pytest.mark.slow
def test_a_run_and_the_dashboard_are_dark_where_jupyterlab_is(open_notebook: Any) -> None:
    page = open_notebook(SHOW, "lab.dashboard()", theme="JupyterLab Dark")
    for number in (0, 1):
        run_cell(page, number)
        cell = page.locator(".jp-Cell").nth(number)
        if number:
            tab(cell, "Run")
        for place in (".title", "[data-node]"):
            each = cell.locator(place).locator("visible=true").first
            each.wait_for(timeout=60_000)
            colour = computed(each, "color")
            bright = sum(float(part) for part in re.findall(r"[\d.]+", colour)[:3]) > 3 * 128
            assert bright, f"{place} of cell {number} is written in {colour}"


def test_a_data_scientist_fixes_a_node_and_approves_an_idea_in_the_graph_tutorial(
    open_notebook: Any, pages: Pages
) -> None:
    tutorial = json.loads((NOTEBOOKS / "05_a_living_graph.ipynb").read_text())["cells"]
    cells = ["".join(cell["source"]) for cell in tutorial if cell["cell_type"] == "code"]
    cells = [cell.replace('"data/', f'"{NOTEBOOKS}/data/').replace("(preview=False)", "") for cell in cells]
    linear = next(number for number, cell in enumerate(cells) if "SimpleImputer()," in cell)
    cells[linear:linear] = [cells[linear].replace("SimpleImputer(), ", ""), "run  # with a mistake"]
    page = open_notebook(*cells)

    shown, numbers = page.locator(".jp-Notebook .jp-Cell"), iter(range(len(cells)))

    def play(text: str) -> Any:
        """Run the cells up to the next one with this text, each once the one before it is done. Returns that one."""
        for number in numbers:
            run_cell(page, number)
            shown.nth(number).locator(".jp-InputPrompt", has_text=re.compile(r"\[\d+\]")).wait_for(timeout=60_000)
            if text in cells[number]:
                return shown.nth(number)
        raise AssertionError(f"no further cell has {text!r}")

    run = play("with a mistake")
    shown.nth(linear).get_by_text("Input X contains NaN").first.wait_for(timeout=60_000)
    run.get_by_role("button", name="1 failed", exact=True).click()
    run.get_by_text("Input X contains NaN").first.wait_for()
    play("errors.result()").get_by_text("mean absolute error: $50,696").wait_for()
    run.get_by_text("4 of 4 done").wait_for()
    play("def error_map").locator("[data-mime-type='image/png']").wait_for()
    play("times run").get_by_text("'features': 1, 'load': 1").last.wait_for()
    play("run.diff").get_by_text("RandomForestRegressor").first.wait_for()
    card = play('by="scout"').locator("[data-widget=ProposalCard]")
    card.get_by_text("the model ignores the coast").first.wait_for()
    card.get_by_text("trust 0.30").wait_for()
    card.get_by_role("button", name="Approve").click()
    run.get_by_text("6 of 6 done").wait_for()
    play("proposal.vote").get_by_text("APPLIED with 0.72").last.wait_for()
    assert pages.foreign() == []
    assert pages.errors == []


def test_a_reader_corrects_a_refund_and_tests_a_fix_in_the_first_tutorial(
    open_notebook: Any, pages: Pages, tmp_path: Path
) -> None:
    (tmp_path / "helpers").symlink_to(NOTEBOOKS / "helpers")
    tutorial = json.loads((NOTEBOOKS / "08_an_agent_with_tools.ipynb").read_text())["cells"]
    cells = ["".join(cell["source"]) for cell in tutorial if cell["cell_type"] == "code"]
    page = open_notebook(*cells)
    shown = page.locator(".jp-Notebook .jp-Cell")
    card_cell = cells.index('calls["T3"]')
    fix_cell = next(number for number, code in enumerate(cells) if code.endswith("\nfix"))

    for number in range(card_cell + 1):
        run_cell(page, number)
    card = shown.nth(card_cell).locator(".jp-OutputArea")
    card.get_by_role("button", name="Edit").first.click(timeout=120_000)
    card.get_by_label("amount").first.fill("300")
    card.get_by_role("button", name="Approve with changes").click()
    card.get_by_role("button", name="Approve with changes").wait_for(state="hidden")

    for number in range(card_cell + 1, fix_cell + 1):
        run_cell(page, number)
    card = shown.nth(fix_cell).locator("[data-widget=ProposalCard]")  # its hidden picture has the same words
    card.get_by_role("button", name="Test on 6 past cases").click(timeout=120_000)
    card.get_by_text("Fixes 1 rated case").wait_for(timeout=120_000)
    card.get_by_role("button", name="Approve").click()

    for number in range(fix_cell + 1, len(cells) - 1):
        run_cell(page, number)
    outputs = page.locator(".jp-OutputArea-output")
    outputs.get_by_text("broken: ['T5']").wait_for(timeout=120_000)
    outputs.get_by_text("B-04 refund $300").wait_for(state="attached")
    assert pages.foreign() == []
    assert pages.errors == []


@pytest.mark.timeout(900)
def test_a_reader_presses_each_button_of_the_month(open_notebook: Any, pages: Pages, tmp_path: Path) -> None:
    (tmp_path / "helpers").symlink_to(NOTEBOOKS / "helpers")
    tutorial = json.loads((NOTEBOOKS / "09_a_month.ipynb").read_text())["cells"]
    cells = ["".join(cell["source"]) for cell in tutorial if cell["cell_type"] == "code"]
    page = open_notebook(*cells)
    page.set_default_timeout(240_000)
    left = iter(enumerate(cells))

    def run_through(words: str) -> Any:
        """Run the next cells up to the one with these words, and return its output."""
        for number, code in left:
            run_cell(page, number)
            if words in code:
                return page.locator(".jp-Notebook .jp-Cell").nth(number).locator(".jp-OutputArea")
        raise AssertionError(f"no further cell has {words}")

    def read(output: Any, text: str) -> None:
        output.get_by_text(text).locator("visible=true").first.wait_for()  # a card's hidden picture has the same words

    def press(output: Any, name: str) -> None:
        button = output.get_by_role("button", name=name)
        button.click()
        button.wait_for(state="hidden")

    def approve_both(inbox: Any) -> None:
        heading = inbox.get_by_text("settle wants to call pay, 2 times")
        heading.evaluate("heading => heading.scrollIntoView()")  # the box counts only rows that have been on screen
        inbox.get_by_label("Select all 2 shown").check()
        press(inbox, "Approve 2 selected")

    card = run_through("get_credit_note")
    read(card, "we have billed you by mistake")
    read(card, "The total agrees with PO-4")
    press(card, "Reject")

    press(run_through("propose_rules"), "Approve")
    approve_both(run_through("by=approver"))
    read(run_through("approved_by"), "'amount': 2600} approved by omar")
    card = run_through("LIMIT = 5000")
    read(card, "2 past calls of pay would lose their vote")
    press(card, "Reject")

    card = run_through("cheaper.test")
    read(card, "all past invoices look alike")
    press(card, "Approve")
    health = run_through("widgets.Health")
    health.get_by_role("button", name="Propose the revert").click()
    read(health, "Proposed.")
    inbox = run_through("propose_revert")
    read(inbox, "the large model has read every invoice")
    press(inbox, "Approve")
    read(run_through("lab.trust"), "reviewer 0.67")

    approve_both(run_through("new-office"))
    read(run_through("firm.payments"), "40 payments for 40 invoices")
    assert page.locator("[data-mime-type='application/vnd.jupyter.stderr']").all_inner_texts() == []
    assert pages.foreign() == []
    assert pages.errors == []


def test_a_kernel_restart_in_mid_run(open_notebook: Any, pages: Pages, tmp_path: Path) -> None:
    page = open_notebook(BEFORE, AFTER, WAIT)
    run_cell(page, 0)
    graph_of(page).wait_for(timeout=60_000)
    node_of(page, "slow", "running").wait_for()
    before = page.locator(".jp-Cell").nth(0)
    before.get_by_text("first | first is done").wait_for()
    before.locator(".failure pre", has_text="return [][first]").wait_for()
    page.get_by_role("menuitem", name="Kernel").click()
    page.get_by_text("Restart Kernel…", exact=True).click()
    page.locator(".jp-Dialog .jp-mod-accept").click()
    before.get_by_text('To continue the run, call lab.attach("held") in a new cell').wait_for(timeout=30_000)
    assert before.get_by_text("broken | close to the edge").is_visible(), "what it saw last stays"
    assert before.get_by_text("Traceback").count() == 0
    run_cell(page, 1)
    after = page.locator(".jp-Cell").nth(1)
    graph_of(after).wait_for(timeout=60_000)
    node_of(after, "slow", "running").wait_for()
    (tmp_path / "go").touch()
    run_cell(page, 2)
    page.get_by_text("ended with 2 FAILED").wait_for(timeout=60_000)
    node_of(after, "slow", "succeeded").wait_for()
    assert sorted((tmp_path / "witness").read_text().split()) == ["first", "slow", "slow"]
    assert pages.errors == []


EDITS = """
import hexdag_lab as hx
lab = hx.Lab(pool="inline", store="memory://", owner="dana")
lab.add_agent(hx.Agent("sam"))
run = lab.start(hx.Dag.of(hx.NodeSpec("one", lambda: 1)))
for n in range(3):
    run.propose(run.dag.add_node(hx.NodeSpec(f"n{n}", lambda: 1)))
run
"""


@pytest.mark.slow
def test_open_cards_stand_above_own_edits_also_in_a_reopened_tab(open_notebook: Any) -> None:
    page = open_notebook(EDITS, "p = run.propose(run.dag.add_node(hx.NodeSpec('idea', lambda: 2)), by='sam')")
    run_cell(page, 0)
    page.get_by_role("tab", name="Discussion").click(timeout=60_000)
    page.get_by_text("2 earlier edits of yours").wait_for()
    decided = page.get_by_text("Applied by the policy").locator("visible=true")
    assert decided.count() == 1
    run_cell(page, 1)
    card = page.get_by_text("Add idea").locator("visible=true").first
    card.wait_for()
    assert card.bounding_box()["y"] < decided.bounding_box()["y"]
    page.keyboard.press("Control+s")
    page.locator(".lm-TabBar-tab.jp-mod-dirty").wait_for(state="detached")
    page.locator("#jp-main-dock-panel .lm-TabBar-tab", has_text="live.ipynb").locator(".lm-TabBar-tabCloseIcon").click()
    card.wait_for(state="detached")
    page.locator(".jp-DirListing-item", has_text="live.ipynb").dblclick()
    card.wait_for(timeout=60_000)


@pytest.mark.slow
def test_widgets_are_live_alone_in_a_cell_and_in_a_panel_layout(open_notebook: Any) -> None:
    alone = EDITS.removesuffix("run\n") + "from hexdag_lab import widgets\nwaves = widgets.Waves(run)\nwaves"
    layout = "import panel as pn\npn.extension(inline=True)\npn.Row(widgets.NodeResult(run, waves.param.selected))"
    page = open_notebook(alone, layout)
    run_cell(page, 0)
    graph_of(page).wait_for(timeout=60_000)
    run_cell(page, 1)
    page.get_by_text("Select a node to see its result.").wait_for(timeout=60_000)
    node_of(page, "one", "succeeded").click()
    page.get_by_role("region", name="Node one").wait_for()


STUDY = """
import hexdag_lab as hx
lab = hx.Lab(pool="inline", store="memory://", owner="dana")
def predict(k=1):
    return k
def error(predict):
    return abs(predict - 3)
run = lab.start(hx.Dag.of(predict, error))
run.wait()
study = run.improve("error", best="min", may_change=["predict"], sandbox=False)
study.submit(code={"predict": "def predict(k=3):\\n" + "    k += 0\\n" * 80 + "    return k"}).wait()
proposal = study.propose()
"""


@pytest.mark.slow
def test_a_proposal_shows_its_card_with_the_buttons_in_sight_and_a_picture_without_a_kernel(
    open_notebook: Any, jupyterlab: JupyterLab, pages: Pages, tmp_path: Path
) -> None:
    page = open_notebook(STUDY, "proposal")
    page.set_viewport_size({"width": 1280, "height": 800})
    run_cell(page, 0)
    run_cell(page, 1)
    card, picture = page.locator("[data-widget=ProposalCard]"), page.get_by_text("as it was when the cell ran")
    expect(card.locator(".diff-row").nth(80)).to_be_attached(timeout=60_000)
    expect(card.locator("[data-node=predict]")).to_contain_text("would change")
    expect(picture).to_be_hidden()
    whole, approve = card.bounding_box(), card.get_by_role("button", name="Approve")
    assert whole["height"] < page.locator(".jp-WindowedPanel-outer").bounding_box()["height"]
    assert whole["y"] < approve.bounding_box()["y"] < whole["y"] + whole["height"] - approve.bounding_box()["height"]
    approve.click()
    card.get_by_text("Applied by dana as v2").wait_for(timeout=30_000)
    page.locator(".jp-Cell").nth(0).click()
    page.keyboard.press("Control+s")
    until(lambda: "as it was when the cell ran" in (tmp_path / "live.ipynb").read_text())
    assert (pages.errors, pages.foreign()) == ([], [])

    jupyterlab.end_kernels()
    page.reload()
    expect(picture).to_be_visible(timeout=60_000)
    expect(page.get_by_alt_text("The changed nodes in the graph")).to_be_visible()
    expect(page.get_by_text("model not found")).to_be_hidden()


def test_calls_of_a_tool_are_decided_below_their_node_in_the_inbox_and_on_their_own_card(open_notebook: Any) -> None:
    page = open_notebook(
        "import hexdag_lab as hx\nlab = hx.Lab(pool='inline', store='memory://')\nrun = lab.live()",
        "@hx.tool(approve=True)\ndef refund(amount):\n    return amount\n"
        "@hx.node\ndef solve():\n    print('so', 'far')\n    return refund(100) + refund(20) + refund(3)",
        "lab.inbox()",
        "lab.inbox()[0]",
    )
    run_cell(page, 0)
    outputs = page.locator(".jp-Cell .jp-OutputArea")
    for number, amount in enumerate(("100", "20", "3"), 1):
        run_cell(page, number)
        expect(outputs.nth(number).locator(".argument")).to_have_text(amount, timeout=90_000)
        expect(outputs.nth(1)).to_contain_text("so far", timeout=30_000)
        outputs.nth(number).get_by_role("button", name="Approve", exact=True).click()
        expect(outputs.nth(1).get_by_text(("20", "3", "123")[number - 1], exact=True)).to_be_attached(timeout=30_000)


def test_a_live_cell_asks_before_it_spends_and_can_be_stopped(open_notebook: Any) -> None:
    page = open_notebook(
        "import httpx, time, hexdag_lab as hx\nfrom hexdag_lab.testing.endpoint import ScriptedEndpoint\n"
        "endpoint = ScriptedEndpoint('fine').__enter__()\nURL = endpoint.url + '/chat/completions'\n"
        "lab = hx.Lab(pool='inline', store='memory://', models=hx.Models(prices={'m': (0, 10**6)}))\n"
        "run = lab.live()\n@hx.node\ndef cases():\n    return [0]",
        "@hx.node(each='cases')\ndef solve(case):\n"
        "    httpx.post(URL, json={'model': 'm', 'messages': [{'role': 'user', 'content': str(case)}]})\n"
        "    while case == 8:\n        time.sleep(0.1)\n    return f'answer {case}'",
        "@hx.node\ndef cases():\n    return list(range(9))",
    )
    output = page.locator(".jp-Cell .jp-OutputArea").nth(1)
    run_cell(page, 0)
    run_cell(page, 1)
    expect(output).to_contain_text("answer 0", timeout=90_000)
    run_cell(page, 2)
    expect(output).to_contain_text("8 items, about $", timeout=30_000)
    for label, shown in (("Try 5", "answer 5"), ("Run all", "8 of 9"), ("Stop", "stopped by"), ("Continue", "running")):
        output.get_by_role("button", name=label).click(timeout=30_000)
        expect(output).to_contain_text(shown, timeout=30_000)


GATED = """
@hx.node
def answer():
    while not Path("go").exists():
        time.sleep(0.02)
    return 6 * 7
"""


def test_a_node_ends_before_a_slow_page_has_drawn_its_stop_button(open_notebook, pages, tmp_path):
    page = open_notebook(
        "import time, hexdag_lab as hx\nfrom pathlib import Path\n"
        "lab = hx.Lab(pool='inline', store='memory://')\nrun = lab.live()",
        GATED,
    )
    # The kernel's messages queue up until these scripts are there, and are then handled in one burst.
    scripts = "**/jupyterlab-manager/static/*"
    page.route(scripts, lambda route: None)
    run_cell(page, 0)
    with page.expect_request(scripts, timeout=90_000):
        run_cell(page, 1)
    kernel = [socket for socket in pages.sockets if "/channels" in socket.url and not socket.is_closed()][-1]
    with kernel.expect_event("framereceived", lambda frame: b"ran in" in frame):
        (tmp_path / "go").touch()
    page.unroute(scripts)

    output = page.locator(".jp-Cell .jp-OutputArea").nth(1)
    expect(output.get_by_text("42", exact=True)).to_be_visible(timeout=30_000)
    expect(output.get_by_role("button", name="Stop")).to_have_count(0)
    assert pages.errors == []
