"""The review of a plan in a browser: its steps, its rival, and buttons that are in sight."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing

import pytest
from playwright.sync_api import expect

import hexdag_lab as hx
from tests.browser.accessibility import (
    axe,  # noqa: F401  # a fixture
    no_faults,
)
from tests.browser.phone import sideways
from tests.runtime.kit import until
from tests.views.plans import MARKUP, OWN_CODE, add_members, alert, new_lab, plan, root_cause, start

from .conftest import PHONE, Pages, Serving

pytestmark = pytest.mark.timeout(120)
LAPTOP = {"viewport": {"width": 1280, "height": 720}}
SCREENS = pytest.mark.parametrize("screen", [LAPTOP, PHONE], ids=["laptop", "phone"])
SERVICES = [f"service_{number}" for number in range(40)]
SMALLEST_FONT = """(all) => Math.min(...all.filter((one) => one.checkVisibility() && one.textContent)
  .map((one) => parseFloat(getComputedStyle(one).fontSize)))"""


@pytest.fixture(scope="module")
def served() -> Iterator[tuple[hx.Lab, str]]:
    with new_lab() as lab, closing(Serving(lab, {"t": "dana"})) as serving:
        add_members(lab)
        lab.add_agent(hx.Agent("writer", does="Writes", run=len))
        lab.add_agent(hx.HumanAgent("marie"))
        yield lab, f"{serving.address}?token=t"


@pytest.fixture
def run(served) -> Iterator[hx.Run]:
    lab, _ = served
    yield start(lab)
    for proposal in lab.inbox():
        proposal.withdraw()


def review_of(proposal, served, pages, screen=LAPTOP):
    page = pages.open(f"{served[1]}&page=Review&proposal={proposal.id}", **screen)
    expect(page.locator("[data-step]").first).to_be_attached()
    return page


def expect_in_sight(place, *names):
    for name in names:
        expect(place.get_by_role("button", name=name).first).to_be_in_viewport(ratio=1)


@SCREENS
def test_a_long_plan_has_its_buttons_and_the_labs_own_words_in_sight(served, run, pages: Pages, screen) -> None:
    proposal = run.propose(plan(run, SERVICES), by="sre", title="Only a small thing")
    page = review_of(proposal, served, pages, screen)
    footer = page.locator(".review > footer")
    expect_in_sight(footer, "Approve", "Reject", "Ask for changes")
    expect(footer.locator("[data-part=action]")).to_contain_text("add ")
    expect(page.locator(".worded-steps > li")).to_have_count(3)
    expect(page.locator("[data-step]")).to_have_count(2 * len(SERVICES) + 1)
    assert "NodeSpec" not in page.locator(".review").inner_text()
    assert page.locator(".worded-steps *").evaluate_all(SMALLEST_FONT) >= 11
    assert sideways(page) == 0
    graph, steps = page.locator("[data-node=alert]"), page.locator(".worded-steps")
    assert graph.bounding_box()["y"] < steps.bounding_box()["y"]
    page.reload()
    footer.get_by_role("button", name="Approve").click()
    assert (proposal.wait(30), pages.errors) == ("APPLIED", [])


@SCREENS
def test_decide_has_the_graph_the_steps_and_the_buttons_at_once(served, run, pages: Pages, screen) -> None:
    proposal = run.propose(plan(run, SERVICES), by="sre")
    page = pages.open(f"{served[1]}&page=Decide", **screen)
    card = page.locator(f".card[data-proposal='{proposal.id}']")
    expect(card).to_contain_text("Fetch the logs of a service.")
    expect(card.locator("[data-node=alert]")).to_be_visible()
    expect_in_sight(card, "Approve", "Reject")
    assert sideways(page) == 0
    assert page.get_by_role("button", name="Studies").count() == 0


def test_a_voter_leaves_a_step_out_and_edits_a_value(served, run, pages: Pages) -> None:
    original = run.propose(plan(run, ["cart", "stock", "mail"]), by="sre")
    page = review_of(original, served, pages)
    page.get_by_role("checkbox", name="mail_check").uncheck()
    expect(page.locator("[data-node][aria-label$='left out']")).to_have_attribute("data-node", "mail_check")
    expect(page.get_by_text("your edit keeps 5 of 6 nodes")).to_be_visible()
    page.get_by_label("cart_logs: service").fill("'basket'")
    page.get_by_role("button", name="Propose this edit").click()
    expect(page.get_by_role("heading", name="(edited)")).to_be_visible()
    edit = [*run.proposals.values()][-1].changeset
    assert edit.new_specs["cart_logs"].params == {"service": "basket"}
    assert set(original.changeset.added) - set(edit.added) == {"mail_check"}


def test_an_edit_that_waits_for_a_vote_is_not_offered_again(served, pages: Pages) -> None:
    run = served[0].start(hx.Dag.of(alert, root_cause), policy=hx.Majority())
    original = run.propose(plan(run, ["cart", "mail"]), by="sre")
    page = review_of(original, served, pages)
    page.get_by_role("checkbox", name="mail_check").uncheck()
    page.get_by_role("button", name="Propose this edit").click()
    footer = page.locator(".review > footer")
    expect(footer).to_contain_text("An edit of A: it leaves out mail_check")
    expect(page.get_by_role("button", name="Propose this edit")).to_have_count(0)
    page = review_of(original, served, pages)
    expect(page.locator(".review > footer")).to_contain_text("Suspended until its edit B is decided")
    page.get_by_text("Open your edit").click()
    expect(page.get_by_role("heading", name="(edited)")).to_be_visible()
    [*run.proposals.values()][-1].withdraw()


def test_a_task_has_its_whole_text_as_text_and_a_voter_can_edit_it(served, run, pages: Pages) -> None:
    text = f"Write the runbook. {'Be brief. ' * 20}\nName {MARKUP} first."
    task = hx.task("writer", text, title=MARKUP, name="runbook").after("alert")
    page = review_of(run.propose(run.dag.add_node(task), by="sre"), served, pages, PHONE)
    step = page.locator("[data-step=runbook]")
    expect(step).to_contain_text(f"A task for writer: {MARKUP}")
    assert step.locator("blockquote").inner_text() == text
    assert (page.locator("img, .diff-row").count(), sideways(page)) == (0, 0)
    step.get_by_text("Edit the text").click()
    page.get_by_label("runbook: task").fill("'Write one page.'")
    page.get_by_role("button", name="Propose this edit").click()
    until(lambda: "runbook" in run.dag)
    assert (run.dag.nodes["runbook"].params["task"], pages.errors) == ("Write one page.", [])


@SCREENS
def test_a_review_says_that_it_was_decided_meanwhile_and_takes_no_vote(served, run, pages: Pages, screen) -> None:
    proposal = run.propose(plan(run, ["cart"]), by="sre")
    page = review_of(proposal, served, pages, screen)
    proposal.withdraw(reason=MARKUP)
    outcome = page.locator(".review > footer [role=status]")
    expect(outcome).to_contain_text("Withdrawn")
    expect(outcome).to_be_in_viewport()
    expect(page.locator("[data-act=approve], [data-act=reject], .worded-steps :is(input, textarea)")).to_have_count(0)
    assert (proposal.tally.ballots, page.locator("img").count(), pages.errors) == ((), 0, [])


@SCREENS
def test_a_weighted_vote_is_shown_once_and_stands_beside_the_buttons_if_there_is_room(served, pages, screen) -> None:
    lab, _ = served
    run = lab.start(hx.Dag.of(alert, root_cause), policy=hx.Supermajority(0.66))
    run.wait(30)
    proposal = run.propose(plan(run, SERVICES), by="sre")
    page = review_of(proposal, served, pages, screen)
    expect(page.get_by_text("passes at")).to_have_count(1)
    expect(page.locator(".review > footer").get_by_text("passes at")).to_have_count(int(screen is LAPTOP))
    expect_in_sight(page.locator(".review > footer"), "Approve", "Reject")
    proposal.withdraw()


@pytest.fixture
def served_to_three() -> Iterator[tuple[hx.Lab, str]]:
    with new_lab() as lab, closing(Serving(lab, {"t": "dana"})) as serving:
        for name in ("dana", "marie", "sam"):
            lab.add_agent(hx.HumanAgent(name))
        yield lab, f"{serving.address}?token=t"


@SCREENS
def test_buttons_stay_in_place_and_have_the_values_and_the_rival_in_sight(served_to_three, pages, screen) -> None:
    lab, _ = served_to_three
    run = lab.start(hx.Dag.of(alert, root_cause), policy=hx.Supermajority(0.5))
    run.wait(30)
    proposal, _ = (run.set_params("root_cause", {"depth": n}, by=by) for n, by in ((3, "marie"), (5, "sam")))
    page = review_of(proposal, served_to_three, pages, screen)
    footer = page.locator(".review > footer")
    for text in ("root_cause: depth 1 → 3", "Competes with B (root_cause: depth 1 → 5)"):
        expect(footer.get_by_text(text)).to_be_in_viewport(ratio=1)
    buttons = [footer.locator(f"[data-act={act}]") for act in ("approve", "reject")]
    places = [button.bounding_box() for button in buttons]
    buttons[1].click()
    expect(footer).to_contain_text("You have rejected it. Waits for sam")
    assert [button.bounding_box() for button in buttons] == places
    footer.get_by_role("button", name="Try it").click()
    expect(page.get_by_text("tried by dana")).to_be_attached()
    assert [button.bounding_box() for button in buttons] == places


def test_the_history_keeps_its_rows_in_place_and_scrolls_to_a_diff(served, run, pages: Pages) -> None:
    for depth in range(2, 16):
        run.set_params("root_cause", {"depth": depth}).wait(30)
    page = pages.open(f"{served[1]}&page=Run&run={run.id}", **LAPTOP)
    page.get_by_role("tab", name="History").click()
    button = page.locator(".go-back").first
    place = button.bounding_box()
    button.click()
    expect(button).to_have_text("Propose to go back to v14?")
    assert button.bounding_box() == place
    page.get_by_role("button", name="Changes").first.click()
    expect(page.locator("[data-step=root_cause]")).to_be_in_viewport()


def test_a_version_diff_and_a_revert_have_the_graph_and_then_the_steps(served, run, pages: Pages) -> None:
    run.propose(plan(run, ["cart"]), by="sre").vote("dana", "approve")
    run.wait(30)
    revert = run.revert(1, by="sre")
    for query in (f"page=Compare&run={run.id}", f"page=Review&proposal={revert.id}"):
        page = pages.open(f"{served[1]}&{query}", **LAPTOP)
        node, step = page.locator("[data-node=cart_logs]"), page.locator("[data-step=cart_logs]")
        expect(step).to_be_in_viewport()
        assert node.bounding_box()["y"] < step.bounding_box()["y"]
        assert page.locator(".diff-row").count() == 0


def test_remarks_on_steps_are_one_request_for_changes_to_those_nodes(served, run, pages: Pages) -> None:
    proposal = run.propose(plan(run, ["cart"]), by="sre")
    page = review_of(proposal, served, pages)
    for node, text in (("cart_logs", MARKUP), ("root_cause", "Too early")):
        page.get_by_role("button", name=f"Remark on {node}").click()
        page.get_by_label(f"What should change in {node}").fill(text)
    page.keyboard.press("Enter")
    page.get_by_role("button", name="Ask sre for these 2 changes").last.click()  # gone if Enter had sent them
    expect(page.locator("li:has([data-step=cart_logs]) p.step-remark")).to_contain_text(MARKUP)
    assert proposal.requests == (("dana", f"cart_logs: {MARKUP} · root_cause: Too early", ("cart_logs", "root_cause")),)
    assert (page.locator("img").count(), pages.errors) == (0, [])


def test_a_rival_stands_beside_it_and_its_victory_ends_the_open_review(served, run, pages: Pages, axe) -> None:  # noqa: F811
    proposal = run.rewrite("root_cause", OWN_CODE, by="sre", reason=MARKUP, title=MARKUP)
    rival = run.set_params("root_cause", {"depth": MARKUP}, by="dba", reason=MARKUP, title=MARKUP)
    page = review_of(proposal, served, pages)
    beside = page.get_by_role("region", name="Its rival B")
    expect(beside).to_contain_text("Only one can pass: both change root_cause.")
    expect(beside.locator("[data-step]")).to_contain_text(MARKUP)
    expect(page.get_by_role("heading", level=2)).to_have_text(MARKUP)
    own_step = page.locator("[data-step]").first.bounding_box()
    assert own_step["x"] + own_step["width"] < beside.bounding_box()["x"]
    no_faults(page, axe)
    rival.vote("dana", "approve")
    expect(page.locator(".review > footer")).to_contain_text("In conflict with another change")
    expect(page.get_by_role("button", name="Approve")).to_have_count(0)
    assert (proposal.state, proposal.tally.ballots) == ("CONFLICTED", ())
    assert (page.locator("img").count(), pages.errors) == (0, [])
