"""What a person does on the served pages of one run: decide by a key, see an approval become void, see results, mend a
failed node, compare versions, look back in time, in the light and in the dark. All tests share one lab and one server;
each has its run.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any

import pytest
from playwright.sync_api import expect

import hexdag_lab as hx
from tests.lab import gates
from tests.lab.conftest import fit, held, load, report
from tests.runtime.kit import until

from .conftest import Pages, Serving, approve_button, computed, graph_of, node_of, tab
from .keyboard import press

pytestmark = [
    pytest.mark.timeout(120),
]


class Desk:
    """A lab of Dana's, whose critic may propose, and its pages."""

    def __init__(self) -> None:
        self.lab = hx.Lab(pool="inline", store="memory://", owner="dana", workers=3)
        self.lab.add_agent(hx.Agent("critic"))
        self.serving = Serving(self.lab, {"t": "dana"})

    def start(self, *more: hx.NodeSpec) -> hx.Run:
        """load -> fit, load -> held, which waits at its gate; and more."""
        gates.reset()
        run = self.lab.start(hx.Dag.of(load, fit.after("load"), held.after("load"), *more))
        until(lambda: (run.nodes["fit"].state, run.nodes["held"].state) == ("SUCCEEDED", "RUNNING"))
        return run

    def open(self, pages: Pages, run: hx.Run, more: str = "", **options: Any) -> Any:
        page = pages.open(f"{self.serving.address}?token=t&run={run.id}&page=Run{more}", **options)
        graph_of(page).get_by_role("button").first.wait_for(timeout=30_000)
        return page

    def close(self) -> None:
        gates.reset()
        self.serving.close()
        self.lab.close()


@pytest.fixture(scope="module")
def desk() -> Iterator[Desk]:
    made = Desk()
    yield made
    made.close()


def shows(page: Any, text: str | re.Pattern[str]) -> Any:
    found = page.get_by_text(text).locator("visible=true").first
    found.wait_for(timeout=10_000)
    return found


def test_somebody_who_only_approves_decides_each_proposal_by_one_press_with_its_loss_in_sight(pages: Pages) -> None:
    desk = Desk()
    run = desk.start()
    base = hx.Changeset.on(run.dag)
    more = run.propose(base.add_node(report.after("fit")), by="critic", reason="a summary for marie")
    other = run.propose(base.replace_node("fit", fit.as_node("fit", depth=9), finished="rerun"), by="critic")
    less = run.propose(base.remove_node("held", running="restart"), by="critic")
    page = pages.open(f"{desk.serving.address}?token=t")  # the address as it was sent to her
    for p, told, button in (
        (more, ["Add report", "a summary for marie", "none"], "Approve"),
        (other, ["Change fit", "yes, back to v2", "0 s fit"], "Approve"),
        (less, ["Remove held", "growing held"], "Reject"),
    ):
        card = page.locator(f"article[data-proposal='{p.id}']")
        card.wait_for(timeout=30_000)
        assert [text for text in told if text not in card.inner_text()] == []
        card.get_by_role("button", name=button, exact=True).click()
        if p is other:  # meanwhile there is a report, which it would throw away as well
            card.get_by_text("it now throws away other work than was voted on").wait_for(timeout=10_000)
            card.get_by_text(re.compile(r"\d s fit, report")).wait_for(timeout=10_000)
            card.get_by_role("button", name=button, exact=True).click()
        card.wait_for(state="detached", timeout=10_000)
        until(lambda: more.state != "APPLIED" or run.nodes["report"].state == "SUCCEEDED")
    assert [p.state for p in (more, other, less)] == ["APPLIED", "APPLIED", "REJECTED"]
    shows(page, "Nothing waits for a decision")
    desk.close()


def test_enter_on_its_button_approves_and_the_card_folds_to_a_line(desk: Desk, pages: Pages) -> None:
    run = desk.start()
    p = run.propose(hx.Changeset.on(run.dag).add_node(report.after("fit")), by="critic")
    page = desk.open(pages, run)
    tab(page, "Discussion")
    page.get_by_role("tab", name="Discussion", selected=True).wait_for()  # the graph's tab has the button too
    press(approve_button(page))
    shows(page, "Applied by dana")
    assert approve_button(page).count() == 0
    page.get_by_text("Applied by dana").click()
    assert page.get_by_role("img", name=re.compile("needed$")).count() == 0, "a vote that is over has no bar"
    assert p.state == "APPLIED"
    assert [(b.voter, b.choice, b.via) for b in p.tally.ballots] == [("dana", "approve", "token")]


def test_an_approval_that_became_stale_is_void_and_the_card_says_why_and_asks_again(desk: Desk, pages: Pages) -> None:
    run = desk.start(report.after("held", "fit"))
    new = hx.NodeSpec("report", lambda fit: "new")
    change = hx.Changeset.on(run.dag).replace_node("report", new, finished="rerun")
    p = run.propose(change, by="critic")
    page = desk.open(pages, run)
    tab(page, "Discussion")
    approve_button(page).wait_for()
    gates.open_gate("held")
    shows(page, "would now also discard the work of report")
    run.propose(run.dag.add_node(hx.NodeSpec("mail", lambda report: report))).wait(10)
    shows(page, "would now discard more work than it says here; if approved, it needs a new vote")
    approve_button(page).click()
    shows(page, "needs a new vote, earlier ballots no longer count: it now throws away other work than was voted on")
    assert (p.state, run.dag.version) == ("OPEN", 2)  # the second version has only added "mail"
    approve_button(page).click()
    run.wait(20)
    assert (p.state, run.result("report")) == ("APPLIED", "new")
    assert pages.errors == []


def test_parameters_are_edited_on_the_card_before_it_is_approved(desk: Desk, pages: Pages) -> None:
    run = desk.start()
    change = hx.Changeset.on(run.dag)
    for name, depth in (("deep", 5), ("deeper", 9)):
        change = change.add_node(fit.as_node(name, depth=depth).after("load"))
    p = run.propose(change, by="critic")
    page = desk.open(pages, run)
    tab(page, "Discussion")
    page.get_by_label("deep: depth").fill("7 +")
    page.get_by_role("button", name="Propose this edit").click()
    shows(page, "deep: depth must be a Python literal")
    page.get_by_label("deep: depth").fill("7")
    page.get_by_role("checkbox", name="deeper").uncheck()
    page.get_by_role("button", name="Propose this edit").click()
    until(lambda: run.dag.version == 2)
    assert (run.dag.nodes["deep"].params["depth"], "deeper" in run.dag) == (7, False)
    assert p.wait(30) == "SUPERSEDED"


def test_results_are_seen_a_failed_node_is_mended_from_its_panel_and_versions_are_compared(
    desk: Desk, pages: Pages
) -> None:
    def table() -> Any:
        import pandas

        return pandas.DataFrame({"price": [1.5, 2.5]})

    def train(table: Any, rate: float) -> dict[str, float]:
        for step in range(5):
            hx.context().metric("loss", 1 / (step + 1), step=step)
        return {"score": 1 / rate}

    models = [hx.NodeSpec(f"train_{n}", train, params={"rate": rate}) for n, rate in enumerate((0.0, 2.0, 4.0))]
    run = desk.lab.start(hx.Dag.of(table, *models))
    until(lambda: run.resting)
    page = desk.open(pages, run, "&node=table")
    shows(page, "2 x 1: price")
    shows(page, "float64")
    page.get_by_role("button", name="1 failed", exact=True).click()
    panel = page.get_by_role("region", name="Node train_0")
    panel.get_by_text("ZeroDivisionError: division by zero").first.wait_for()
    panel.get_by_role("button", name="Change parameters…").click()
    panel.get_by_label("rate").fill("0.5")
    panel.get_by_role("button", name="Run with these").click()
    panel.get_by_text("1st of 3").wait_for()
    panel.get_by_role("img", name=re.compile("loss: 1 to 0.2 in 5 points")).wait_for()
    assert run.result("train_0") == {"score": 2.0}
    tab(page, "Results")
    results = page.get_by_role("table", name="Results")
    for names in (["train_2", "train_1", "train_0"], ["train_0", "train_1", "train_2"]):
        results.get_by_role("button", name="score").click()
        expect(results.get_by_role("rowheader")).to_have_text([*names, "table"])  # it has no score, so it stays last
    assert [run.feed.state.nodes[f"train_{n}"].started for n in range(3)] == [2, 1, 1], "the others kept their results"
    tab(page, "Compare")
    row = page.get_by_role("row", name=re.compile("^train_0 score"))
    expect(row.get_by_role("cell")).to_have_text(["score", "–", "2", ""])
    assert pages.foreign() == []
    assert pages.errors == []


def test_a_version_shows_its_changes_and_one_goes_back_to_it_by_a_proposal(desk: Desk, pages: Pages) -> None:
    run = desk.start()
    for name, reason in (("deep", "a first look"), ("wide", "a second look")):
        run.propose(hx.Changeset.on(run.dag).add_node(fit.as_node(name).after("load")), by="dana", reason=reason)
    until(lambda: run.dag.version == 3)
    page = desk.open(pages, run)
    tab(page, "History")
    page.get_by_role("row", name=re.compile("^v3")).get_by_role("button", name="Changes").click()
    added = page.locator("[data-node].is-added")
    expect(added).to_have_text(re.compile("^wide"))
    tab(page, "Compare")
    page.get_by_role("combobox").first.select_option("v1")
    expect(added).to_have_text([re.compile("^deep"), re.compile("^wide")])
    tab(page, "Run")
    tab(page, "History")
    back = page.get_by_role("row", name=re.compile("^v1")).get_by_role("button")
    back.click()
    back.get_by_text("Propose to go back to v1?").click()
    until(lambda: run.dag.version == 4)
    assert run.dag.digest == run.versions[0].dag.digest


def test_looking_back_shows_graph_votes_and_words_as_of_then_and_nothing_runs_again(desk: Desk, pages: Pages) -> None:
    run = desk.start(hx.NodeSpec("talks", lambda load: print("said late")).after("held"))
    p = run.propose(hx.Changeset.on(run.dag).add_node(report.after("fit")), by="critic", reason="one more look")
    opened = run.events()[-1].at
    p.vote("dana", "approve", "good catch")
    gates.open_gate("held")
    run.wait(20)
    calls, events = list(gates.calls), run.seq
    page = desk.open(pages, run)
    tab(page, "Log")
    shows(page, "said late")
    shows(page, "5 of 5 done")
    tab(page, "Timeline")
    page.get_by_role("button", name=re.compile(r"^v1(–\d+)?$")).click()
    shows(page, "Earlier")
    shows(page, re.compile("^0 of 4 done"))
    tab(page, "Log")
    page.get_by_text("said late").wait_for(state="detached")
    tab(page, "History")
    slider = page.get_by_role("slider", name="Time")
    first, last = run.events()[0].at, run.events()[-1].at
    slider.fill(str(min(999, int((opened - first) / (last - first) * 1000) + 1)))
    tab(page, "Graph")
    expect(node_of(page, "report")).to_have_accessible_name(re.compile("proposed"))
    assert approve_button(page).count() == 0, "what is past cannot be decided"
    page.get_by_role("button", name="Back to now").click()
    shows(page, "5 of 5 done")
    shows(page, "Applied by dana")
    assert (gates.calls, run.seq) == (calls, events)
    assert pages.errors == []


@pytest.mark.slow
@pytest.mark.parametrize(
    ("asked", "options", "dark"),
    [
        ("", {"color_scheme": "light"}, False),
        ("", {"color_scheme": "dark"}, True),
        ("&theme=dark", {"color_scheme": "light"}, True),
    ],
    ids=["the system's light", "the system's dark", "Panel's dark"],
)
def test_all_of_a_page_is_dark_or_none_of_it(
    desk: Desk, pages: Pages, asked: str, options: dict[str, str], dark: bool
) -> None:
    run = desk.start()
    run.propose(hx.Changeset.on(run.dag).add_node(report.after("fit")), by="critic")
    page = desk.open(pages, run, asked, **options)
    for each in (page.locator(".title"), page.locator(".brief h3"), node_of(page, "load")):
        red, green, blue = map(int, re.findall(r"\d+", computed(each, "color"))[:3])
        assert (red + green + blue > 3 * 128) == dark, f"{each} is written in {red}, {green}, {blue}"
    under = page.evaluate("getComputedStyle(document.body).backgroundColor")
    assert (sum(map(int, re.findall(r"\d+", under)[:3])) < 3 * 128) == dark, under


def test_version_marks_that_would_touch_are_one_mark_that_steps_through_them(desk: Desk, pages: Pages) -> None:
    run = desk.start()
    for number in range(12):
        run.propose(hx.Changeset.on(run.dag).add_node(fit.as_node(f"fit_{number}").after("load")), by="dana")
    until(lambda: [node.state for node in run.nodes.values()].count("SUCCEEDED") == 14)  # the scale ends here
    page = desk.open(pages, run)
    tab(page, "Timeline")
    marks = page.locator(".scale .version")
    expect(marks.last).to_contain_text("13")
    scale = page.locator(".scale").bounding_box()
    edges = marks.evaluate_all("all => all.map(m => m.getBoundingClientRect()).flatMap(box => [box.left, box.right])")
    assert edges == sorted(edges)
    joined = marks.filter(has_text="–").first
    first = int(joined.inner_text()[1:].partition("–")[0])
    for number in (first, first + 1):
        joined.click()
        expect(page.locator("header.top .about > .dim")).to_have_text(f"v{number}")
        assert page.locator(".scale").bounding_box()["width"] == scale["width"], "the marks stay under the pointer"
