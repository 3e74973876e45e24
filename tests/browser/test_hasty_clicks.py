"""A click does what its person has meant, once, and the page says what has come of it."""

from contextlib import closing

import pytest
from playwright.sync_api import expect

import hexdag_lab as hx
from tests.tools.desk import ME, PATIENCE, open_gate, pass_gate, pay, requests, start, until

from .conftest import Serving, node_of

pytestmark = pytest.mark.timeout(240)


@hx.tool(approve=True)
def publish(language):
    return "published"


def edition(language):
    return publish(language)


def price(rate=2):
    return 4500 * rate


def broken():
    raise ValueError("no data")


@pytest.fixture
def lab_options():
    return {"owner": ME}


@pytest.fixture
def open_page(lab, pages):
    with closing(Serving(lab, {"t": ME})) as serving:
        yield lambda query: pages.open(f"{serving.address}?token=t&{query}")
    assert pages.errors == []


def test_a_double_click_retries_once_and_the_search_reads_labels_and_the_names_of_metrics(lab, open_page):
    run = lab.start(hx.Dag.of(price, broken))
    until(lambda: run.state.resting)
    page = open_page("page=Run")
    page.get_by_role("button", name="Retry failed nodes").dblclick(timeout=90_000)
    until(lambda: run.state.version == 2 and run.state.resting)
    node_of(page, "price").press("/")
    for text, dimmed in (("9,000", 1), ("nosuch>10", 2), ("value>8,000", 1)):
        page.get_by_role("searchbox").fill(text)
        expect(page.locator("[data-node].is-dimmed")).to_have_count(dimmed)
    assert [proposal.state for proposal in run.state.proposals.values()] == ["APPLIED"]


def test_a_request_for_changes_is_no_rejection_and_proposing_again_asks_first(lab, open_page):
    lab.add_agent(hx.Agent("scout", role="executor"))
    run = lab.start(hx.Dag.of(price), policy=hx.OwnerDecides())
    run.wait(PATIENCE)
    proposal = run.set_params("price", {"rate": 3}, by="scout")
    page = open_page(f"page=Review&proposal={proposal.id}")
    page.get_by_label("Reason").fill("Too dear", timeout=90_000)
    expect(page.get_by_text("scout has no reply function")).to_be_visible()
    page.get_by_role("button", name="Ask for changes").click()
    expect(page.locator(".heading")).to_contain_text("Sent back by dana")
    page.get_by_role("button", name="Propose again").click()
    page.get_by_role("button", name="It may apply at once").click()
    expect(page.get_by_text("It needed no further vote, and is applied.")).to_be_visible()


def test_beside_the_bar_of_a_vote_the_review_says_that_no_revision_will_come(lab, open_page):
    lab.add_agent(hx.Agent("scout", role="executor"))
    lab.add_agent(hx.Agent("critic", vote=lambda context: "approve"))
    run = lab.start(hx.Dag.of(price), policy=hx.Majority() & hx.OwnerDecides())
    run.wait(PATIENCE)
    proposal = run.set_params("price", {"rate": 3}, by="scout")
    page = open_page(f"page=Review&proposal={proposal.id}")
    page.get_by_label("Reason").fill("Too dear", timeout=90_000)
    expect(page.locator(".review > footer .tally")).to_be_visible()
    expect(page.get_by_text("scout has no reply function")).to_be_visible()


def test_a_call_that_arrives_with_the_first_is_listed_with_it(lab, open_page):
    page = open_page("page=Decide")
    page.get_by_text("Nothing waits").wait_for(timeout=90_000)
    run = start(lab, hx.NodeSpec("dutch", edition, params={"language": "Dutch"}))
    page.locator("[data-call]").wait_for()
    run.propose(run.dag.add_node(hx.NodeSpec("czech", edition, params={"language": "Czech"})))
    first, second = (run.state.proposals[call.id].at for call in requests(lab, 2))
    # A stalled machine may take longer than the five seconds that count as together.
    label = "Approve all 2" if abs(second - first) <= 5 else "Show 1 more"
    expect(page.get_by_role("button", name=label)).to_be_enabled()


def test_after_a_note_the_panel_stays_at_the_note(lab, open_page, tmp_path):
    @hx.node
    def work(book):
        for amount in range(30):
            pay(book, amount)
        if hx.context().notes():
            pass_gate(book)

    book = str(tmp_path / "book")
    start(lab, work, book=book).wait(PATIENCE)
    page = open_page("page=Run")
    node_of(page, "work").click(timeout=90_000)
    page.locator(".talk .turns").wait_for()
    page.get_by_role("button", name="Tell it…").click()
    page.get_by_label("Note for work").fill("In euros")
    page.get_by_role("button", name="Send", exact=True).click()
    notes = page.get_by_role("list", name="Notes for work")
    expect(notes).to_contain_text("read at step", timeout=90_000)
    expect(notes).to_be_in_viewport()
    open_gate(book)
