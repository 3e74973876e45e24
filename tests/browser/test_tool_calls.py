"""The card for calls of a tool: a yes covers what was ticked and could be read."""

from contextlib import closing

import pytest
from playwright.sync_api import expect

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ScriptedEndpoint
from tests.tools.desk import ME, chat, open_gate, pass_gate, requests, result, start

from .conftest import Serving

pytestmark = pytest.mark.timeout(240)

MARKUP = "<img src=x onerror=alert(1)>"


@hx.tool(approve=True)
def refund(order):
    return "paid"


@pytest.fixture
def lab():
    with hx.Lab(pool="inline", store="memory://", owner=ME) as made:
        yield made


@pytest.fixture
def address(lab):
    with closing(Serving(lab, {"t": ME})) as serving:
        yield f"{serving.address}?token=t&page=Decide"


def test_approve_selected_covers_neither_hidden_rows_nor_later_ones(lab, address, pages, tmp_path):
    @hx.node(each="orders")
    def work(order, book):
        if order == 12:
            pass_gate(book)
        return str(refund(order))

    book = str(tmp_path / "book")
    run = start(lab, work, orders=list(range(13)), book=book)
    requests(lab, 12)
    page = pages.open(address)
    page.get_by_label("Select all 10 shown").check(timeout=90_000)
    shown = page.locator(".card .argument").all_inner_texts()
    open_gate(book)
    page.get_by_text("work wants to call refund, 13 times").wait_for()
    page.get_by_role("button", name="Show 3 more").click()
    page.get_by_role("button", name="Approve 10 selected").click()
    page.get_by_label("Select all 3 shown").check()
    page.get_by_label("Reason").fill("ask for a photo")
    page.get_by_role("button", name="Ask for changes").click()
    outcomes = result(run)
    assert {str(order) for order, outcome in enumerate(outcomes) if outcome == "paid"} == set(shown)
    assert "ask for a photo" in outcomes[12]
    assert pages.errors == []


def test_on_a_phone_a_long_argument_is_read_before_it_is_approved(lab, address, pages):
    @hx.node
    def work(order, url):
        chat(url, "my kettle is broken")
        return refund(order)

    order = MARKUP + "z" * 1000
    with ScriptedEndpoint("I will refund it") as model:
        run = start(lab, work, order=order, url=model.url)
        page = pages.open(address, viewport={"width": 390, "height": 800})
        page.get_by_role("button", name="Conversation").click(timeout=90_000)
    page.get_by_text("my kettle is broken").wait_for()
    approve = page.get_by_role("button", name="Approve", exact=True)
    expect(approve).to_be_disabled()
    page.get_by_role("button", name="Read all").click()
    box = page.get_by_text(order).bounding_box()
    assert box["x"] + box["width"] <= 390
    approve.click()
    assert result(run) == "paid"
    assert pages.errors == []


@pytest.mark.slow
def test_a_colleague_rejects_one_call_and_approves_the_rest(lab, pages):
    @hx.node(each="orders")
    def work(order):
        return str(refund(order))

    lab.add_agent(hx.HumanAgent("marie"))
    start(lab, work, orders=[507, 547, 587])
    calls = list(requests(lab, 3))
    with closing(Serving(lab, {"t": "marie"})) as serving:
        page = pages.open(f"{serving.address}?token=t&page=Decide", viewport={"width": 390, "height": 800})
        page.get_by_text("Your vote is advice").wait_for(timeout=90_000)
        rows = page.locator("[data-call]")
        rows.first.get_by_role("checkbox").check()
        page.get_by_label("Reason").fill("signed for")
        page.get_by_role("button", name="Reject").click()
        page.get_by_label("Select all 2 without your vote").check()
        page.get_by_role("button", name="Approve 2 selected").click()
        expect(rows).to_contain_text(["rejects: signed for", "approves", "approves"], timeout=30_000)
        calls[0].vote(ME, "reject")
        order = calls[0].step.arguments["order"]
        expect(page.locator(".decided summary")).to_contain_text(f"order: {order}", timeout=30_000)
    assert pages.errors == []


@pytest.mark.parametrize("width", [390, 1200])
def test_a_row_shows_its_item_as_one_line_of_text(lab, address, pages, width):
    @hx.node(each="tickets")
    def work(ticket):
        return refund(len(ticket))

    start(lab, work, tickets=["Bed B16 looks dry", MARKUP + " and so on" * 50])
    page = pages.open(address, viewport={"width": width, "height": 800})
    lines = page.locator(".item-preview")
    expect(lines).to_have_count(2, timeout=90_000)
    short, long = (lines.filter(has_text=text).bounding_box() for text in ("Bed B16 looks dry", MARKUP))
    assert long["height"] == short["height"]
    assert long["x"] + long["width"] <= width
    assert pages.errors == []
