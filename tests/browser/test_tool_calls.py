"""The card for calls of a tool: a yes covers what was ticked and could be read."""

from contextlib import closing

import pytest
from playwright.sync_api import expect

import hexdag_lab as hx
from hexdag_lab.lab.notebook.live_options import apply_options
from hexdag_lab.testing.endpoint import ScriptedEndpoint
from tests.tools.desk import ME, chat, lines, open_gate, pass_gate, pay, request, requests, result, start, until
from tests.tools.shipping import shipping

from .conftest import PHONE, Serving

pytestmark = pytest.mark.timeout(240)

MARKUP = "<img src=x onerror=alert(1)>"


@hx.tool(approve=True)
def refund(order):
    return "paid"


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


@hx.tool(approve=True, edited=lambda result, arguments: result)
def send_offer(amount: int, body: str):
    return [amount, body]


@hx.node(each="tickets")
def solve(ticket):
    return str(refund(len(ticket)))


def button(within, name):
    return within.get_by_role("button", name=name, exact=True)


@pytest.mark.parametrize("width", [390, 1200])
def test_a_row_shows_its_age_and_the_fields_of_its_item_as_text(lab, address, pages, width):
    text = MARKUP + " and so on" * 50
    start(lab, solve, tickets={"T1": {"customer": "Ann", "text": text}})
    page = pages.open(address, viewport={"width": width, "height": 800})
    button(page, "Show all").click(timeout=90_000)
    fields = page.get_by_role("group", name="Item").locator("span")
    expect(fields).to_have_text(["customer Ann", f"text {text}"])
    box = fields.last.bounding_box()
    assert box["x"] + box["width"] <= width
    expect(page.locator("[data-call] time")).to_contain_text("min")
    button(page, "Why no edit?").click()
    page.get_by_text("edited=").wait_for()
    assert pages.errors == []


def test_waiting_calls_get_the_whole_width_and_all_ticks_only_those_in_sight(lab, address, pages):
    start(lab, solve, tickets={f"T{number}": f"parcel {number} is late" for number in range(9)})
    requests(lab, 9)
    page = pages.open(address.replace("Decide", "Run"), viewport={"width": 1200, "height": 640})
    page.get_by_label("Select all").check(timeout=90_000)
    footer = page.locator(".card footer")
    expect(footer).to_be_in_viewport(ratio=0.99)
    assert footer.bounding_box()["width"] > 1000
    ticked = page.locator("[data-call]:has(:checked)")
    assert 0 < ticked.count() < 9
    assert ticked.last.bounding_box()["y"] < footer.bounding_box()["y"]

    last = page.locator("[data-call] .which").last.inner_text()
    page.get_by_label("Filter the calls").fill(last)
    page.get_by_label("Select all 1 shown").check()
    button(page, "Approve 1 selected").click()
    assert last not in [call.step.item for call in requests(lab, 8)]


def test_a_card_with_two_policies_says_for_which_rows_a_vote_is_advice(lab, pages, tmp_path):
    @hx.node(each="orders")
    def work(order, book):
        if order == 10:
            pass_gate(book)
        return refund(order)

    lab.add_agent(hx.HumanAgent("marie"))
    book = str(tmp_path / "book")
    run = start(lab, work, orders=list(range(11)), book=book)
    requests(lab, 10)
    apply_options(lab._connection, run.id, {"tool_policy": hx.HumanApproval()})
    open_gate(book)
    requests(lab, 11)
    with closing(Serving(lab, {"t": "marie"})) as serving:
        page = pages.open(f"{serving.address}?token=t&page=Decide")
        expect(page.get_by_text("advice only")).to_have_count(10, timeout=90_000)
        expect(page.get_by_text("Your vote is advice")).to_have_count(0)
        button(page, "Show 1 more").click()
        page.get_by_label("Select item 0").check()
        page.get_by_label("Select item 10").check()
        page.get_by_text("counts for 1 of the selected calls, and is advice on 1").wait_for()
        button(page, "Approve 2 selected").click()
        assert [step.item for step in until(lambda: [step for step in run.actions if step.state == "done"])] == [10]


def test_the_buttons_stay_in_sight_where_the_host_cuts_a_card_off(lab, address, pages):
    start(lab, solve, tickets=list("abcdefghi"))
    requests(lab, 9)
    page = pages.open(address)
    page.get_by_text("9 times").wait_for(timeout=90_000)
    page.locator(".hexdag-workbench").evaluate("host => host.style.cssText = 'height: 300px; overflow: auto'")
    expect(button(page, "Reject")).to_be_in_viewport(ratio=1)


def test_on_a_phone_a_long_draft_is_edited_in_place_and_outlasts_an_error(lab, address, pages):
    draft = "Dear Ann,\n\n" + "We are sorry about the sofa.\n" * 40
    run = start(lab, hx.NodeSpec("work", lambda draft: send_offer(900, draft)), draft=draft)
    page = pages.open(address, **PHONE)
    button(page, "Edit").click(timeout=90_000)
    body = page.get_by_label("body")
    expect(body).to_have_value(draft)
    expect(button(page, "Approve with changes")).to_be_in_viewport()
    assert body.evaluate("field => field.scrollHeight <= field.clientHeight")
    body.press("Control+End")
    body.press_sequentially("Regards")
    page.get_by_label("amount").fill("half")
    button(page, "Approve with changes").click()
    expect(page.get_by_role("status")).to_contain_text("amount")
    page.get_by_label("amount").fill("450")
    button(page, "Approve with changes").click()
    assert result(run) == [450, f"{draft}Regards"]

    page.get_by_text("amount: 900 → 450").click()
    button(page, "Conversation").click()
    expect(page.locator(".talk del").first).to_have_text("900")
    expect(page.get_by_role("alert")).to_have_count(0)
    assert pages.errors == []


def test_an_edit_is_not_lost_when_somebody_else_decides_first(lab, address, pages):
    start(lab, hx.NodeSpec("work", lambda: send_offer(900, "Sorry")))
    page = pages.open(address)
    button(page, "Edit").click(timeout=90_000)
    page.get_by_label("body").fill("We are very sorry")
    page.locator("ins").first.wait_for()
    request(lab).vote(ME, "reject")
    expect(page.get_by_role("alert")).to_contain_text("We are very sorry")


def test_a_late_vote_is_told_so_after_its_card_has_gone(lab, address, pages, monkeypatch):
    run = start(lab, hx.NodeSpec("work", lambda: refund(7)))
    vote = hx.Lab.vote

    def vote_late(*args, **kwargs):
        run.reload(hx.NodeSpec("work", lambda: 1), rerun=True)
        result(run)
        return vote(*args, **kwargs)

    monkeypatch.setattr(hx.Lab, "vote", vote_late)
    page = pages.open(address)
    button(page, "Approve").click(timeout=90_000)
    expect(page.get_by_role("alert")).to_contain_text("withdrawn", ignore_case=True)


def test_one_answer_keeps_all_reworded_calls_but_not_one_with_another_amount(lab, address, pages):
    def offers(word, amounts):
        return hx.NodeSpec("work", lambda name: send_offer(amounts[name], f"We are {word} sorry"), each="names")

    run = start(lab, offers("very", {"a": 5, "b": 5, "c": 5}), names=list("abc"))
    for call in requests(lab, 3):
        call.vote(ME, "approve")
    before = result(run)
    run.reload(offers("truly", {"a": 5, "b": 5, "c": 9}), rerun=True)
    requests(lab, 3)
    page = pages.open(address)
    button(page, "All were done").click(timeout=90_000)
    expect(page.locator(".card ins")).to_have_text(["9", "truly"])
    page.get_by_text("This call differs from what was done").wait_for()
    page.get_by_label("Select item 2").check()
    button(page, "It was done").click()
    assert result(run) == before
    expect(page.get_by_text("Marked as done by dana")).to_have_count(3)


def test_doubts_with_one_cause_share_a_card_whose_rows_can_differ(lab, address, pages, tmp_path):
    run = start(lab, shipping, book=str(tmp_path / "book"), parcels={name: name for name in ("P1", "P2", "P3", "P4")})
    requests(lab, 4)
    page = pages.open(address)
    expect(page.locator(".card h3")).to_contain_text("Were 4 calls of ship done?", timeout=90_000)
    done, failed = (page.locator("[data-call]", has_text=name) for name in ("P1", "P2"))
    button(done, "Answer this one").click()
    done.get_by_label("Result").fill("5531")
    button(done, "it was done").click()
    page.get_by_text("For all 3").wait_for()
    button(failed, "Answer this one").click()
    button(failed, "it failed").click()
    page.get_by_text("For all 2").wait_for()
    button(page, "run it again").click()
    assert result(run, "shipping") == {"P1": 5531, "P2": "failed", "P3": "shipped", "P4": "shipped"}
    assert pages.errors == []


def test_the_finished_actions_below_a_note_are_kept_with_one_click(lab, address, pages, tmp_path):
    def currency():
        return len(hx.context().notes())

    book = str(tmp_path / "book")
    payers = [hx.NodeSpec(name, lambda currency, book: pay(book, 10)) for name in ("work", "other")]
    run = start(lab, currency, *payers, book=book)
    result(run)
    run.steer("currency", "In euros")
    requests(lab, 2)
    page = pages.open(address)
    heading = "2 calls of pay are already done. Keep it, or do it again?"
    expect(page.locator(".card h3")).to_contain_text(heading, timeout=90_000)
    expect(page.locator(".call-choices button")).to_have_text(["keep it", "do it again"])
    button(page, "keep it").click()
    result(run)
    assert (lines(book), pages.errors) == (["10", "10"], [])
