"""The tab Findings in a browser: when it opens, what stays in place, its search, and its widget."""

from contextlib import closing
from pathlib import Path

import pytest
from playwright.sync_api import expect

import hexdag_lab as hx
from tests.runtime.kit import open_gate
from tests.views.teams import catalogue, team

from .accessibility import axe as axe
from .accessibility import faults, settled
from .conftest import PHONE, Serving

pytestmark = pytest.mark.timeout(180)

MARKUP = "<img src=x onerror=alert(1)>"


@pytest.fixture
def lab_agents():
    return team()


@pytest.fixture
def address(lab):
    with closing(Serving(lab, {"t": "dana"})) as serving:
        yield f"{serving.address}?token=t&page=Run"


def open_tab(page):
    return page.get_by_role("tablist", name="Views of the run").get_by_role("tab", selected=True)


def load() -> int:
    return 41


def test_a_rested_run_opens_on_its_whole_answer_and_its_graph_comes_when_asked_for(lab, address, pages):
    lab.start(catalogue(report="# Done\n\n" + "- a point\n" * 30)).wait(30)
    page = pages.open(address)
    expect(open_tab(page)).to_have_text("Findings")
    answer = page.locator(".is-answer")
    expect(answer.get_by_role("listitem")).to_have_count(30)
    assert answer.bounding_box()["height"] > 30 * 20
    expect(page.locator("[data-node]")).to_have_count(0)
    page.get_by_role("tab", name="Graph").click()
    page.locator("[data-node=letter]").click()
    expect(page.get_by_role("region", name="Node letter")).to_be_visible()
    page.reload()  # the address now names a node
    expect(open_tab(page)).to_have_text("Graph")
    assert pages.errors == []


def test_the_tab_comes_with_the_first_task_and_does_not_take_the_readers_place(lab, address, pages):
    run = lab.start(hx.Dag.of(load))
    run.wait(30)
    page = pages.open(address)
    expect(page.get_by_role("region", name="Result of the run")).to_contain_text("41")
    expect(page.get_by_role("tab", name="Findings")).to_have_count(0)
    run.propose(run.dag.add_node(hx.task("writer", "Explain it").after("load")))
    run.wait(30)
    expect(page.get_by_role("tab", name="Findings")).to_be_visible()
    expect(page.locator(".top")).to_contain_text("2 of 2 done")
    expect(open_tab(page)).to_have_text("Graph")
    expect(page.get_by_role("region", name="Result of the run")).to_have_count(0)


def test_an_open_row_neither_moves_nor_folds_while_the_run_goes_on(lab, address, pages, tmp_path):
    run = lab.start(catalogue(report=f"wait {tmp_path / 'gate'}"))
    page = pages.open(address)
    page.get_by_role("tab", name="Findings").click()
    expect(page.locator("[data-row='Final answer']")).to_contain_text("look_up")
    page.get_by_role("button", name="Review × 3").press("Enter")
    page.get_by_role("button", name="Review French").press("Space")
    result = page.locator("[data-row='Review French'] .hx-result")
    expect(result).to_have_text("A snap hook in French")
    top = result.bounding_box()["y"]

    open_gate(tmp_path / "gate")
    expect(page.locator(".is-answer .hx-result")).to_have_text("rope")
    assert result.bounding_box()["y"] == pytest.approx(top, abs=1)
    run.propose(run.dag.add_node(hx.task("writer", "A summary").after("report")))
    expect(page.locator(".is-answer .hx-result")).to_have_text("A summary")
    expect(page.locator("[data-row=Report] .hx-result")).to_have_text("rope")
    assert (result.bounding_box()["y"], pages.errors) == (pytest.approx(top, abs=1), [])


def test_a_search_marks_its_hits_as_text_and_fits_a_phone(lab, address, pages):
    lab.start(catalogue(first=f"{MARKUP} Snap Hook " + "x" * 300), goal="A catalogue").wait(30)
    page = pages.open(address, **PHONE)
    field = page.get_by_role("searchbox", name="Search the results")
    expect(field).to_have_attribute("placeholder", "Search 6 results")
    field.fill("snap hook")
    tab = page.get_by_role("region", name="Findings")
    expect(tab.get_by_role("status")).to_have_text("“snap hook” is in 4 of 6 results")
    expect(tab.locator("mark")).to_have_text(["snap hook"] * 3 + ["Snap Hook"])
    expect(tab.locator("[data-row=Glossary]")).to_contain_text(MARKUP)
    assert tab.evaluate("tab => tab.scrollWidth <= tab.clientWidth")
    tab.get_by_role("button", name="Review Dutch").click()
    field.fill("")
    expect(tab.locator(".is-member .hx-result")).to_have_text("A snap hook in Dutch")
    assert (tab.locator("img").count(), pages.errors, pages.foreign()) == (0, [], [])


def test_an_opened_hit_shows_its_row_of_a_long_table(lab, address, pages):
    lab.add_agent(hx.Agent("clerk", run=lambda inputs: [{"note": f"n{row}", "units": row} for row in range(300)]))
    lab.start(hx.Dag.of(hx.task("clerk", "Count"))).wait(30)
    page = pages.open(address)
    page.get_by_role("searchbox").fill("n150")
    page.locator(".is-hit").get_by_role("button", name="Count").click()
    expect(page.locator(".has-match")).to_contain_text("n150")
    expect(page.locator(".has-match")).to_be_in_viewport()


def test_a_chip_of_the_header_finds_its_node_in_a_graph_that_was_not_loaded(lab, address, pages):
    with pytest.raises(hx.RunFailed):
        lab.start(catalogue(report="fail no ink")).wait(30)
    page = pages.open(address)
    expect(page.locator(".findings-row.is-failed")).to_contain_text("ValueError: no ink")
    page.get_by_role("button", name="1 failed").click()
    expect(page.get_by_role("region", name="Node report")).to_be_visible()


APP = """
import panel as pn
import hexdag_lab as hx
from hexdag_lab import widgets
from tests.views.teams import catalogue, team

lab = hx.Lab("inline", "memory://")
for agent in team():
    lab.add_agent(agent)
lab.add_agent(hx.Agent("clerk", run=lambda inputs: [{"units": row} for row in range(300)]))
dag = catalogue().add_node(hx.task("clerk", "Count"))
pn.Column(widgets.Findings(lab.start(dag), height=400)).servable()
"""


def test_the_widget_shows_saves_and_searches_the_findings_in_a_panel_app(start, port, pages, tmp_path, axe):
    (tmp_path / "app.py").write_text(APP)
    where = ["--address=127.0.0.1", f"--port={port}", f"--allow-websocket-origin=127.0.0.1:{port}"]
    start("panel", "serve", "app.py", *where, PYTHONPATH=str(Path(__file__).parents[2])).line("process id", 120)
    page = pages.open("about:blank")
    page.set_default_timeout(90_000)
    page.goto(f"http://127.0.0.1:{port}/app")
    page.locator(".is-answer").get_by_text("All is").wait_for()
    page.get_by_role("button", name="Review × 3").click()
    page.get_by_role("button", name="Review German").click()
    expect(page.locator(".is-member .hx-result")).to_have_text("A snap hook in German")
    with page.expect_download() as saved:
        page.get_by_text("Save as CSV").click()
    assert saved.value.path().read_text("utf-8").split()[-1] == "299"
    page.evaluate(axe)
    assert settled(lambda: faults(page, ".hexdag-workbench")) == []
    page.get_by_role("searchbox").fill("dealers")
    expect(page.locator("mark")).to_have_text("dealers")
    assert (pages.errors, pages.foreign()) == ([], [])
