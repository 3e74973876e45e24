"""The page around a run's graph: its buttons are in sight and work, and no text is too small."""

from __future__ import annotations

import re
from contextlib import closing, contextmanager
from fractions import Fraction
from pathlib import Path

import pytest
from playwright.sync_api import expect

import hexdag_lab as hx
from tests.browser.jupyter_pages import jupyterlab as jupyterlab
from tests.browser.jupyter_pages import open_notebook as open_notebook
from tests.runtime.kit import until
from tests.views.boxes.graphs import forever

from .conftest import PHONE, Serving, lab_script, node_of, run_cell, tab

pytestmark = pytest.mark.timeout(180)
LAPTOP = {"viewport": {"width": 1280, "height": 720}}
SCREENS = {"laptop": LAPTOP, "phone": PHONE, "dark": {**LAPTOP, "color_scheme": "dark"}}

SMALLEST_FONT = """() => {
  const deep = function* (root) {
    for (const e of root.querySelectorAll("*")) { yield e; if (e.shadowRoot) yield* deep(e.shadowRoot); } };
  const hasText = (e) => [...e.childNodes].some((node) => node.nodeType === Node.TEXT_NODE && node.data.trim());
  const texts = [...deep(document)].filter((e) => hasText(e) && e.checkVisibility());
  return Math.min(...texts.map((e) => parseFloat(getComputedStyle(e).fontSize))); }"""


def alert() -> str:
    return "checkout is slow"


def pull_logs(alert: str, service: str = "checkout", minutes: int = 30) -> str:
    """Fetch the logs of a service."""
    return f"{minutes} minutes of {service}"


def root_cause(**logs: str) -> list[str]:
    return sorted(logs.values())


def restart(alert: str) -> str:
    return "restarted"


@contextmanager
def incident(agents=("sre", "skeptic")):
    """A run of 16 nodes, and its page for dana. A change needs her and marie if sre is for it and skeptic is not."""
    policy = hx.Supermajority(Fraction(2, 3))
    with hx.Lab(pool="inline", store="memory://", owner="dana", policy=policy, catalog=hx.Catalog(pull_logs)) as lab:
        for name in ("dana", "marie"):
            lab.add_agent(hx.HumanAgent(name))
        for name in agents:
            lab.add_agent(hx.Agent(name, trust=0.8 if name == "sre" else 0.4))
        lab.add_agent(hx.Agent("dba", role="executor"))
        lab.add_agent(hx.Agent("writer", does="Writes reports", run=lambda inputs: inputs["task"]))
        logs = [hx.NodeSpec(f"logs_{n}", pull_logs, params={"service": f"pod-{n}"}) for n in range(14)]
        cause = hx.NodeSpec("root_cause", root_cause).after(*(spec.name for spec in logs))
        run = lab.start(hx.Dag.of(alert, *logs, cause), run_id="inc")
        run.wait(60)
        with closing(Serving(lab, {"t": "dana"})) as serving:
            yield run, f"{serving.address}?token=t&page=Run"


def look_at(run, service, by="dba"):
    spec = hx.NodeSpec(f"logs_{service}", pull_logs, params={"service": service})
    return run.propose(
        run.dag.add_node(spec), by=by, reason=f"<b>{service}</b> may be slow", title=f"Look at {service}"
    )


def card_of(page, proposal):
    return page.locator(f'.dock [data-proposal="{proposal.id}"]')


def line_of(scope, title):
    return scope.get_by_role("region", name="Open decisions").get_by_role("button", name=title, expanded=False)


def click(scope, name):
    """Playwright would scroll to a button, which a person should not have to."""
    button = scope.get_by_role("button", name=name, exact=True)
    expect(button).to_be_in_viewport(ratio=1)
    assert button.page.evaluate(SMALLEST_FONT) >= 11
    assert button.page.evaluate("document.documentElement.scrollWidth <= innerWidth")
    button.click()


def newest(run):
    return until(lambda: run.inbox())[-1]


@pytest.mark.parametrize("screen", SCREENS)
def test_a_person_approves_adds_a_step_withdraws_it_and_removes_a_node(pages, screen) -> None:
    with incident() as (run, address):
        replica = look_at(run, "replica")
        replica.vote("sre", "approve")
        replica.vote("skeptic", "reject", "Postgres was healthy at 14:02.")
        page = pages.open(address, **SCREENS[screen])
        card = card_of(page, replica)
        expect(card).to_be_visible(timeout=90_000)
        for text in (
            "0.8 of 3.2 say yes",
            "passes at 2.14",
            "from you and marie",
            "<b>replica</b>",
            "add logs_replica",
        ):
            expect(card).to_contain_text(text)
        click(card, "Approve")
        expect(card).to_contain_text("Needs a yes from marie")
        replica.vote("marie", "approve")
        assert replica.wait(30) == "APPLIED"

        click(page, "Add a node")
        form = page.get_by_role("form", name="Add a node")
        form.get_by_label("service").fill("cache")
        form.get_by_label("minutes").fill("soon")
        click(form, "Propose")
        expect(form.get_by_role("status")).to_contain_text("minutes: Input should be a valid integer")
        form.get_by_label("minutes").fill("5")
        form.get_by_label("Its result goes to").fill("root_cause")
        click(form, "Propose")
        own = newest(run)
        assert own.by == "dana"
        assert own.changeset.nodes["pull_logs_1"].new.params == {"service": "cache", "minutes": 5}
        expect(card_of(page, own)).to_contain_text("Needs a yes from")
        expect(card_of(page, own).get_by_role("button", name="Approve")).to_have_count(0)
        click(card_of(page, own), "Withdraw")
        assert own.wait(30) == "WITHDRAWN"

        page.goto(f"{address}&node=logs_replica")
        click(page, "Remove…")
        click(page, "Propose to remove it")
        removal = newest(run)
        assert list(removal.changeset.removed) == ["logs_replica"]
        expect(card_of(page, removal).get_by_role("button", name="Withdraw")).to_be_in_viewport()
    assert pages.errors == []


@pytest.mark.parametrize("screen", ["laptop", "phone"])
def test_twenty_proposals_and_sixteen_agents_leave_the_graph_its_room(pages, screen) -> None:
    agents = [f"agent_{n}" for n in range(16)]
    with incident(agents) as (run, address):
        proposals = [look_at(run, f"db{n}", by=agents[n % 16]) for n in range(20)]
        page = pages.open(address, **SCREENS[screen])
        expect(page.get_by_role("list", name="Team")).to_contain_text("agent_0 waits for the vote on A", timeout=90_000)
        line_of(page, "Look at db19").click()
        assert page.locator(".team-line").bounding_box()["height"] < 50
        assert page.get_by_role("region", name="Graph").bounding_box()["height"] > 250
        click(card_of(page, proposals[-1]), "Approve")
        until(lambda: [ballot.voter for ballot in proposals[-1].tally.ballots] == ["dana"])
    assert pages.errors == []


def test_new_code_has_no_approve_beside_the_graph_and_the_rest_of_the_page_is_in_reach(pages) -> None:
    with incident() as (run, address):
        proposal = run.propose(run.dag.add_node(restart), by="marie")
        page = pages.open(address, **LAPTOP)
        card = card_of(page, proposal)
        expect(card).to_be_visible(timeout=90_000)
        expect(card.get_by_role("button", name="Approve")).to_have_count(0)
        expect(page.get_by_role("button", name="Studies")).to_have_count(0)

        click(page, "Fill the window")
        until(lambda: page.get_by_role("region", name="Graph").bounding_box()["width"] == 1280)
        page.keyboard.press("Escape")
        tab(page, "Discussion")
        expect(page.get_by_text('return "restarted"')).to_be_visible()
        tab(page, "Timeline")
        click(card, "Review")
        expect(page.get_by_text('return "restarted"')).to_be_visible()
        expect(page.get_by_role("button", name="Approve")).to_be_in_viewport()
    assert pages.errors == []


@pytest.mark.parametrize("screen", ["laptop", "phone"])
def test_a_person_gives_an_agent_a_task_below_the_selected_node(pages, screen) -> None:
    with incident() as (run, address):
        page = pages.open(address, **SCREENS[screen])
        node_of(page, "root_cause").click(timeout=90_000)
        page.get_by_role("region", name="Node root_cause").wait_for()
        click(page, "Add a node")
        form = page.get_by_role("form", name="Add a node")
        form.get_by_label("Node", exact=True).select_option("A task for writer")
        form.get_by_role("textbox", name="Task").fill("Tell the customers what happened.")
        form.get_by_label("Title").fill("Status update")
        click(form, "Propose")
        own = newest(run)
        task = hx.task("writer", "Tell the customers what happened.", title="Status update")
        assert own.changeset.new_specs["status_update"].params == task.params
        assert list(own.changeset.edges) == [("root_cause", "status_update")]
        click(card_of(page, own), "Withdraw")
    assert pages.errors == []


def test_of_two_proposals_that_clash_only_the_one_in_the_graph_has_approve(pages) -> None:
    with incident() as (run, address):
        both = hx.Changeset.on(run.dag).add_node(hx.NodeSpec("gate", forever))
        for name in ("one", "two"):
            both = both.add_node(hx.NodeSpec(name, forever).after("gate"))
        added = run.propose(both, by="dba")
        for voter in ("dana", "marie", "sre"):
            added.vote(voter, "approve")
        added.wait(60)
        base = hx.Changeset.on(run.dag)
        first, second = (
            run.propose(base.add_edge(up, down), by="dba", title=f"{up} first")
            for up, down in (("one", "two"), ("two", "one"))
        )
        page = pages.open(address, **LAPTOP)
        for drawn, hidden in ((first, second), (second, first), (first, second)):
            expect(card_of(page, drawn).get_by_role("button", name="Approve")).to_be_visible(timeout=90_000)
            expect(card_of(page, hidden).get_by_role("button", name="Approve")).to_have_count(0)
            expect(page.locator(".box-clash")).to_contain_text(hidden.title)
            line_of(page, hidden.title).click()
        run.cancel()


APP = """
import panel as pn, hexdag_lab as hx
from hexdag_lab import widgets
from tests.browser.test_run_page import alert, look_at, pull_logs
lab = hx.Lab(pool="inline", store="memory://", owner="dana", catalog=hx.Catalog(pull_logs))
lab.add_agent(hx.Agent("dba", role="executor"))
run = lab.start(hx.Dag.of(alert), policy=hx.OwnerDecides())
run.wait()
look_at(run, "replica")
widgets.RunPanel(run, by="dana").servable()
"""


@pytest.mark.parametrize("host", ["dashboard", "panel serve"])
def test_a_page_says_that_its_connection_is_lost_and_takes_no_vote(host, start, port, pages, tmp_path) -> None:
    if host == "dashboard":
        lab_script(start, tmp_path).line("ready")
        server = start("hexdag-lab", "serve", "--port", "0")
        address = re.search(r"http://\S+", server.line("token="))[0] + "&page=Run"
    else:
        (tmp_path / "app.py").write_text(APP)
        where = ["--address=127.0.0.1", f"--port={port}", f"--allow-websocket-origin=127.0.0.1:{port}"]
        server = start("panel", "serve", "app.py", *where, PYTHONPATH=str(Path(__file__).parents[2]))
        server.line("process id", 120)
        address = f"http://127.0.0.1:{port}/app"
    page = pages.open(address, **LAPTOP)
    page.get_by_role("button", name="Add a node").click(timeout=90_000)
    page.get_by_role("form", name="Add a node").wait_for()  # the server has answered
    server.kill()
    expect(page.get_by_role("alert").filter(has_text="The connection to the server is lost")).to_be_in_viewport()
    click(page, "Approve")
    expect(page.locator(".brief").get_by_role("status")).to_contain_text("The connection to the server is lost")


CELL = """
from contextlib import ExitStack
from tests.browser.test_run_page import incident, look_at, restart
run, _ = (stack := ExitStack()).enter_context(incident())
look_at(run, "replica").vote("sre", "approve")
run.propose(run.dag.add_node(restart), by="marie")
run
"""


def test_a_cell_has_its_buttons_in_sight_and_opens_the_review_of_new_code_in_place(open_notebook, pages) -> None:
    page = open_notebook(f"import sys; sys.path.insert(0, {str(Path(__file__).parents[2])!r})", CELL)
    page.set_viewport_size(LAPTOP["viewport"])
    run_cell(page, 0)
    run_cell(page, 1)
    cell = page.locator(".jp-Cell").nth(1).locator(".hexdag-workbench")
    cell.get_by_role("button", name="Approve").wait_for(timeout=90_000)
    cell.evaluate("(cell) => cell.scrollIntoView()")
    click(cell, "Approve")
    line_of(cell, "Add restart").click()
    click(cell.get_by_role("article", name="Add restart"), "Review")
    expect(cell.get_by_text('return "restarted"')).to_be_visible()
    expect(cell.get_by_role("button", name="Approve")).to_be_in_viewport(ratio=1)
    click(cell, "Fill the window")
    expect(cell.get_by_role("button", name="Approve")).to_be_in_viewport(ratio=1)
    click(cell, "Leave the full window")
    click(cell, "← Back to the run")
    click(cell, "More")
    with page.expect_download() as download:
        click(cell, "Download as SVG")
    assert "root_cause" in download.value.path().read_text()
    with page.expect_download() as download:
        click(cell, "Save report")
    assert "Decisions of people" in download.value.path().read_text("utf-8")
    assert pages.errors == []


PLAN_AND_RIVALS = """
import hexdag_lab as hx
from tests.views.boxes.graphs import node
from tests.views.plans import alert, new_lab, root_cause
lab = new_lab()
for name in ("east", "north", "planner", "researcher", "security", "south", "west", "writer"):
    lab.add_agent(hx.Agent(name, trust=0.5))
for name in ("dana", "marco"):
    lab.add_agent(hx.HumanAgent(name))
goal = "Find out why the checkout of all shops is slow"
run = lab.start(hx.Dag.of(alert, root_cause), policy=hx.Majority(), goal=goal, done_when=lambda results: False)
change = hx.Changeset.on(run.dag)
for name in ("cart", "mail", "stock", "search", "login", "pay"):
    change = change.add_node(node(name, "alert"))
run.propose(change, by="planner", title="Six steps", reason="Look at each service")
for depth, agent in ((3, "east"), (5, "west")):
    run.set_params("root_cause", {"depth": depth}, by=agent, title=f"Depth {depth}", reason="Look deeper")
run
"""


def test_a_review_in_a_cell_of_a_laptop_shows_the_graph_the_first_steps_and_the_buttons(open_notebook, pages) -> None:
    page = open_notebook(f"import sys; sys.path.insert(0, {str(Path(__file__).parents[2])!r})", PLAN_AND_RIVALS)
    page.set_viewport_size(LAPTOP["viewport"])
    page.get_by_role("tab", name="File Browser").click()  # a wide cell has the bar of the vote above its buttons
    run_cell(page, 0)
    run_cell(page, 1)
    cell = page.locator(".jp-Cell").nth(1).locator(".hexdag-workbench")
    cell.get_by_role("article", name="Six steps").wait_for(timeout=90_000)
    for title, parts in (("Six steps", [".stack:not(.beside)"]), ("Depth 3", [".stack:not(.beside)", ".rival"])):
        if title != "Six steps":
            line_of(cell, title).click()
        cell.get_by_role("article", name=title).get_by_role("button", name="Review").click()
        expect(cell.locator(".review [data-node]").first).to_be_visible()
        cell.evaluate("(cell) => cell.scrollIntoView()")
        for part in parts:
            expect(cell.locator(f"{part} [data-step]").first).to_be_in_viewport(ratio=1)
        expect(cell.get_by_role("button", name="Approve")).to_be_in_viewport(ratio=1)
        click(cell, "← Back to the run")
    assert pages.errors == []


@contextmanager
def small_run_with_plans():
    """Two nodes, and four proposals of five branches each."""
    with hx.Lab(pool="inline", store="memory://", owner="dana", catalog=hx.Catalog(pull_logs)) as lab:
        lab.add_agent(hx.Agent("dba", role="executor"))
        run = lab.start(hx.Dag.of(alert, root_cause), policy=hx.OwnerDecides())
        run.wait(60)
        for site in ("east", "west", "north", "south"):
            change = hx.Changeset.on(run.dag)
            for n in range(5):
                change = change.add_node(hx.NodeSpec(f"{site}_{n}", pull_logs, params={"service": f"{site}-{n}"}))
                change = change.add_node(hx.NodeSpec(f"{site}_sum_{n}", root_cause).after(f"{site}_{n}"))
            run.propose(change, by="dba", title=f"Look {site}")
        with closing(Serving(lab, {"t": "dana"})) as serving:
            yield f"{serving.address}?token=t&page=Run"


def test_proposals_on_a_small_graph_get_the_window_and_a_wave_names_what_is_scrolled_away(pages) -> None:
    with small_run_with_plans() as address:
        page = pages.open(address, viewport={"width": 1600, "height": 1100})
        node_of(page, "south_4").wait_for(timeout=90_000)
        click(page, "Fill the window")
        expect(node_of(page, "south_4")).to_be_in_viewport(ratio=1)
        expect(page.get_by_text("↑")).to_have_count(0)
        page.set_viewport_size(LAPTOP["viewport"])
        node_of(page, "south_4").click()
        expect(page.get_by_text("↑ alert, root_cause")).to_be_in_viewport()
    assert pages.errors == []
