"""No screen goes on with what is past: a form after a revert, a cell after a reload, a card after its kernel."""

import re

import pytest
from playwright.sync_api import expect

import hexdag_lab as hx
from tests.browser.jupyter_pages import SHOW
from tests.browser.jupyter_pages import jupyterlab as jupyterlab
from tests.browser.jupyter_pages import open_notebook as open_notebook
from tests.runtime.kit import until

from .conftest import Serving, run_cell

pytestmark = [pytest.mark.slow, pytest.mark.timeout(400)]

LIVE = 'import hexdag_lab as hx\nrun = hx.Lab(pool="inline", store="memory://").live()'
FIT = "@hx.node(params={'depth': 1})\ndef fit(depth):\n    return 307 // depth"


def fit(depth=1, width=1):
    return [depth, width]


def restart_kernel(page):
    page.get_by_role("menuitem", name="Kernel").click()
    page.get_by_text("Restart Kernel…", exact=True).click()
    page.locator(".jp-Dialog button.jp-mod-accept").click()


def test_a_form_begins_with_the_present_values_and_no_earlier_reason(lab, pages):
    lab.start(hx.Dag.of(fit), goal="Find flats in Zürich", run_id="flats").wait(30)
    run = lab.start(hx.Dag.of(hx.NodeSpec("fit", fit, params={"depth": 1, "width": 1})), goal="Fit a model")
    run.wait(30)
    serving = Serving(lab, {"t": lab.owner.id})
    try:
        page = pages.open(f"{serving.address}?token=t&run={run.id}&page=Run&node=fit")
        page.get_by_role("button", name="Change parameters…").click(timeout=90_000)
        page.get_by_label("depth", exact=True).fill("9")
        page.get_by_label("Reason", exact=True).fill("deeper")
        page.get_by_role("button", name="Run with these").click()
        expect(page.get_by_label("depth", exact=True)).to_have_count(0)
        run.revert(to=1)

        page.get_by_role("button", name="Change parameters…").click()
        expect(page.get_by_label("depth", exact=True)).to_have_value("1")
        page.get_by_label("width", exact=True).fill("2")
        page.get_by_role("button", name="Run with these").click()
        until(lambda: len(run.versions) == 4)
        assert run.wait(30)["fit"] == [1, 2]
        assert "deeper" not in run.versions[-1].reason

        expect(page.get_by_role("option", name="flats · Find flats in Zürich")).to_have_count(1)
        page.get_by_role("button", name="Runs", exact=True).click()
        expect(page.get_by_role("row", name=re.compile("^flats"))).to_contain_text("Find flats in Zürich")
    finally:
        serving.close()


def test_a_nodes_cell_follows_its_run_after_a_reload_until_the_kernel_ends(open_notebook, tmp_path):
    changes = [f"run.set_params('fit', {{'depth': {depth}}});" for depth in (2, 0)]
    page = open_notebook(LIVE, FIT, *changes)
    outputs = page.locator(".jp-Cell").nth(1).locator(".jp-OutputArea")
    run_cell(page, 0)
    run_cell(page, 1)
    expect(outputs).to_contain_text("307", timeout=120_000)
    page.keyboard.press("Control+s")
    until(lambda: "ran in" in (tmp_path / "live.ipynb").read_text())
    run_cell(page, 2)
    expect(outputs).to_contain_text("153")

    page.goto(page.url.partition("?")[0] + "?token=tok&reset")
    expect(outputs).to_contain_text("153", timeout=60_000)  # which the saved notebook lacks
    expect(outputs).not_to_contain_text("Saved output")
    page.get_by_text(re.compile(r"Python 3.*\| Idle")).first.wait_for(timeout=90_000)
    run_cell(page, 3)
    expect(outputs).to_contain_text("✗ fit failed")
    expect(outputs).to_contain_text("ZeroDivisionError")
    expect(outputs).not_to_contain_text("153")

    restart_kernel(page)
    expect(outputs).to_contain_text("no longer follows the run")


def test_a_card_has_no_buttons_once_its_kernel_has_stopped(open_notebook):
    page = open_notebook(SHOW, "p")
    for number in range(2):
        run_cell(page, number)
    buttons = page.locator(".jp-OutputArea").get_by_role("button", name=re.compile("^(Approve|Reject)"))
    for number in range(2):
        page.locator(".jp-Cell").nth(number).get_by_role("button", name="Reject").first.wait_for(timeout=120_000)
    restart_kernel(page)
    expect(page.get_by_text("The kernel of this cell has stopped, so")).to_have_count(2)
    expect(buttons).to_have_count(0)
