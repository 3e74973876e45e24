"""The graph on a run's page: whatever its shape, each node is named or counted, and no text is too small."""

import re
from contextlib import closing, contextmanager

import pytest
from playwright.sync_api import expect

import hexdag_lab as hx
from tests.views.boxes import graphs
from tests.views.boxes.graphs import apply, node, with_services

from .conftest import PHONE, Serving, computed

pytestmark = pytest.mark.timeout(180)
LAPTOP = {"viewport": {"width": 1280, "height": 720}}

READ = """(graph) => {
  const all = (selector) => [...graph.querySelectorAll(selector)];
  const hasText = (e) => [...e.childNodes].some((node) => node.nodeType === Node.TEXT_NODE && node.data.trim());
  const isCut = (e) => e.scrollWidth > e.clientWidth + 1 || e.scrollHeight > e.clientHeight + 1;
  const rects = all("[data-node]").map((e) => e.getBoundingClientRect());
  const reaches = (a, b) => a.left < b.right - 1 && a.top < b.bottom - 1;
  return {
    named: all("button[data-node]").map((e) => e.dataset.node),
    counted: all("[data-count]").reduce((sum, e) => sum + Number(e.dataset.count), 0),
    font: Math.min(...all("*").filter(hasText).map((e) => parseFloat(getComputedStyle(e).fontSize))),
    cut: all(".box-name, .box-label").filter((e) => isCut(e) || isCut(e.closest("button"))).map((e) => e.textContent),
    overlaps: rects.filter((a, k) => rects.slice(0, k).some((b) => reaches(a, b) && reaches(b, a))).length,
  }; }"""
RED = """(_, color) => {
  const pen = Object.assign(document.createElement("canvas").getContext("2d"), { fillStyle: color });
  pen.fillRect(0, 0, 1, 1);
  return pen.getImageData(0, 0, 1, 1).data[0]; }"""


@contextmanager
def served(dag):
    with graphs.proposing_lab() as lab:
        run = lab.start(dag)
        with closing(Serving(lab, {"t": "dana"})) as serving:
            yield run, f"{serving.address}?token=t&page=Run"
        if not run.feed.state.resting:
            run.cancel()


def graph_at(pages, address, screen=LAPTOP):
    graph = pages.open(address, **screen).get_by_role("group", name="Nodes by wave").first
    graph.locator("button").first.wait_for()
    return graph


def check_readable(graph, nodes):
    seen = graph.evaluate(READ)
    assert len(seen["named"]) + seen["counted"] == nodes
    assert len(set(seen["named"])) == len(seen["named"])
    assert seen["font"] >= 11
    assert (seen["cut"], seen["overlaps"]) == ([], 0)
    assert graph.page.evaluate("document.documentElement.scrollWidth <= innerWidth")
    return seen


def button(graph, name):
    return graph.locator(f'button[data-node="{name}"]')


def on(run):
    return hx.Changeset.on(run.dag)


def rest(run):
    run.feed.until(lambda state: state.resting).result(60)


@pytest.mark.parametrize(
    ("dag", "named"),
    [(graphs.unlike(40), 40), (graphs.chain(60), 60), (graphs.star(500), 2), (graphs.long_names(), 4)],
    ids=["unlike", "chain", "star", "long-names"],
)
def test_any_shape_stays_readable(pages, dag, named):
    with served(dag) as (run, address):
        rest(run)
        for screen in (LAPTOP, PHONE):
            assert len(check_readable(graph_at(pages, address, screen), len(dag))["named"]) >= named
    assert pages.errors == []


def test_twenty_open_proposals_are_all_drawn_with_their_letters(pages):
    with served(hx.Dag.of(hx.NodeSpec("alert", graphs.forever))) as (run, address):
        for number in range(20):
            run.propose(on(run).add_node(node(graphs.word(number), "alert")), by="sre", title=f"<b>Idea {number}</b>")
        graph = graph_at(pages, address)
        assert len(check_readable(graph, 21)["named"]) == 21
        assert graph.locator(".box-head .box-letter").all_inner_texts() == list("ABCDEFGHIJKLMNOPQRST")
        expect(graph.get_by_text("<b>Idea 0</b>")).to_be_visible()


@pytest.fixture(scope="module")
def incident():
    """150 nodes in sixteen boxes. The logs of cdn have failed, and the metrics of kafka never come."""
    with served(hx.Dag.of(node("alert"))) as (run, address):
        apply(run, with_services(on(run), ["kafka", "cdn", *"abcdefgh"], "alert"), title="Look at the edge")
        for number in range(15):
            services = [f"pod{number}{letter}" for letter in "xyz"[: 2 + (number < 10)]]
            apply(run, with_services(on(run), services, "alert"), by="dba", title=f"Look at zone {number}")
        unfinished = {"pull_logs_cdn", "pull_metrics_kafka", "diagnose_cdn", "diagnose_kafka"}
        finished = set(run.dag) - unfinished
        run.feed.until(lambda state: all(state.nodes[name].state == "SUCCEEDED" for name in finished)).result(60)
        yield run, address


@pytest.mark.parametrize("screen", [LAPTOP, PHONE], ids=["laptop", "phone"])
def test_finished_boxes_fold_and_what_runs_or_has_failed_stays_open(pages, incident, screen):
    run, address = incident
    graph = graph_at(pages, address, screen)
    assert check_readable(graph, len(run.dag))["counted"] > 100
    expect(button(graph, "pull_logs_cdn")).to_have_accessible_name("pull_logs_cdn: failed, ValueError, wave 2")
    expect(button(graph, "pull_metrics_kafka")).to_have_accessible_name("pull_metrics_kafka: running, wave 2")
    expect(graph.get_by_role("button", name="Look at zone 0, dba · v3, 9 succeeded")).to_have_attribute(
        "data-count", "9"
    )
    assert graph.get_by_role("list").count() == (screen is PHONE)


def test_the_keyboard_reaches_a_node_and_folds_a_box(pages, incident):
    run, address = incident
    graph = graph_at(pages, address)
    keyboard = graph.page.keyboard
    assert graph.locator("[tabindex='0']").count() == 0, "the graph itself is the only stop"
    button(graph, "alert").focus()
    keyboard.press("ArrowRight")
    head = graph.get_by_role("button", name="Look at the edge")
    expect(head).to_be_focused()
    keyboard.press("Enter")
    expect(head).to_have_attribute("data-count", "30")
    keyboard.press("Enter")
    keyboard.press("ArrowDown")
    keyboard.press("Enter")
    expect(graph.locator("[data-node][aria-pressed=true]")).to_be_focused()
    check_readable(graph, len(run.dag))
    keyboard.press("Tab")
    assert graph.locator(":focus").count() == 0
    keyboard.press("Shift+Tab")
    expect(graph.locator("[data-node][aria-pressed=true]")).to_be_focused()


def test_a_search_finds_names_and_states_and_opens_their_boxes(pages, incident):
    graph = graph_at(pages, incident[1])
    page = graph.page
    button(graph, "alert").focus()
    page.keyboard.press("/")
    search = page.get_by_role("searchbox", name="Search nodes")
    expect(search).to_be_focused()
    for text, count in {"pod3x": 3, "failed": 1, "+diagnose_pod3x": 4, "pull_logs_pod3x+": 2, "nothing": 0}.items():
        search.fill(text)
        expect(page.get_by_text(f"{count} found", exact=True)).to_be_visible()
    search.fill("diagnose_pod14y")
    search.press("Enter")
    expect(button(graph, "diagnose_pod14y")).to_have_attribute("aria-pressed", "true")
    expect(button(graph, "diagnose_pod14y")).to_be_in_viewport()


def test_it_is_dark_with_the_page(pages, incident):
    def lightness(screen):
        name = button(graph_at(pages, incident[1], screen), "alert")
        return [name.evaluate(RED, computed(name, style)) for style in ("color", "backgroundColor")]

    text, background = lightness(LAPTOP)
    assert text < background
    text, background = lightness({**LAPTOP, "color_scheme": "dark"})
    assert text > background


def test_an_open_page_follows_proposals_and_versions_and_no_box_moves_past_another(pages):
    with served(hx.Dag.of(hx.NodeSpec("alert", graphs.forever))) as (run, address):
        graph = graph_at(pages, address)
        first = run.propose(with_services(on(run), "ab", "alert"), by="sre", title="First")
        second = run.propose(with_services(on(run), "cd", "alert"), by="dba", title="Second")
        expect(button(graph, "diagnose_c")).to_have_accessible_name("diagnose_c: proposed, new wave")
        second.vote("dana", "approve")
        first.vote("dana", "approve")
        expect(button(graph, "diagnose_a")).to_have_accessible_name("diagnose_a: waiting, wave 3")
        assert button(graph, "diagnose_a").bounding_box()["y"] < button(graph, "diagnose_c").bounding_box()["y"]
        check_readable(graph, 13)


def unfold(graph, title, *, is_open=True):
    head = graph.get_by_role("button", name=title)
    if head.get_attribute("aria-expanded") != str(is_open).lower():
        head.click()
    expect(head).to_have_attribute("aria-expanded", str(is_open).lower())
    return head


@pytest.mark.parametrize("screen", [LAPTOP, PHONE], ids=["laptop", "phone"])
def test_a_folded_box_a_stack_and_the_last_row_of_a_table_count_their_stale_nodes(pages, screen):
    with served(hx.Dag.of(node("alert"))) as (run, address):
        graphs.finished_sites(run)
        graph = graph_at(pages, address, screen)
        head = unfold(graph, "Audit Graz", is_open=False)
        for title in ("Ten sites", "Four fits"):  # only a box that was opened by hand stays so with less room
            unfold(graph, title, is_open=False)
            unfold(graph, title)
        expect(graph).not_to_contain_text("stale")
        graphs.edit_alert(run)
        expect(head).to_contain_text("2 nodes · 2 stale")
        expect(head).to_have_accessible_name(re.compile("2 succeeded, 2 stale$"))
        expect(graph.get_by_role("button", name="fit × 4: 4 succeeded, 4 stale")).to_contain_text("4 stale")
        expect(graph.locator(".box-more")).to_have_text("2 more · 6 stale")
        check_readable(graph, len(run.dag))


def test_the_head_of_a_box_says_who_has_changed_its_nodes_and_has_room_for_that(pages):
    with served(hx.Dag.of(node("alert"))) as (run, address):
        graphs.finished_sites(run)
        for editor in ("dba", "sre"):
            for name in ("pull_logs_a", "pull_metrics_a", "diagnose_a"):
                run.set_params(name, {"service": editor}, by=editor).vote("dana", "approve")
                run.wait(60)
        graph = graph_at(pages, address)
        head = unfold(graph, "Audit Graz", is_open=False)
        expect(head).to_contain_text("sre · v4 · 1 changed by dba · v5")
        expect(head).to_have_attribute("title", "Audit Graz\nsre · v4 · 1 changed by dba · v5 · scan, assess")
        byline = unfold(graph, "Ten sites").get_by_text("changed by")
        assert byline.evaluate("(text) => [text.clientWidth > 170, text.scrollWidth <= text.clientWidth]") == [
            True,
            True,
        ]
