"""A person talks to a planner on a phone, through a dashboard that does not lead the lab."""

from __future__ import annotations

from contextlib import closing
from pathlib import Path

import pytest
from playwright.sync_api import expect

import hexdag_lab as hx
from tests.agents.turns import plan, start

from .conftest import Pages, Serving, approve_button, dashboard_of, tab

pytestmark = pytest.mark.timeout(180)


def reply(turn, context):
    return "**Because** <img src=x>" if turn.text == "why?" else plan(turn, context)


def test_a_message_gets_a_revision_and_after_the_end_an_answer(pages: Pages, tmp_path: Path) -> None:
    with hx.Lab(pool="inline", store=f"sqlite:///{tmp_path}/.hexdag/lab.db") as lab, dashboard_of(tmp_path) as address:
        run = start(lab, reply)
        page = pages.open(f"{address}&page=Run&run={run.id}", viewport={"width": 390, "height": 844})
        tab(page, "Discussion")
        thread = page.get_by_role("list", name="Discussion")

        def tell(text: str) -> None:
            page.get_by_label("Message to planner").press_sequentially(text)  # "a" and "r" must not vote here
            page.get_by_role("button", name="Send").click()

        tell("a longer report")
        expect(thread).to_contain_text("Changes since revision 1", timeout=30_000)
        expect(thread.locator("[data-node=write]")).to_have_count(2)
        approve_button(page).click()
        assert run.wait(30) == {"write": "2 words on pumps"}
        tell("why?")
        expect(thread).to_contain_text("Because <img src=x>", timeout=30_000)
        page.evaluate("() => { const now = Date.now; Date.now = () => now() + 3 * 3600_000; }")
        expect(thread.locator(".post-head").last).to_contain_text("3 h")
        assert page.evaluate("document.documentElement.scrollWidth") <= 390
    assert pages.errors == []


def test_the_header_has_the_goal_and_its_check(pages: Pages) -> None:
    def is_long(result):
        return not result.startswith("1 "), "<b>one word</b> is too short"

    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab, closing(Serving(lab, {"t": "dana"})) as serving:
        run = start(lab, done_when=is_long)
        page = pages.open(f"{serving.address}?token=t&page=Run")
        check = page.locator(".run-check")
        expect(page.locator(".run-goal")).to_have_text("Write a report", timeout=90_000)
        expect(check).to_have_text("The goal is not checked yet; is_long() checks it when the work is done")
        run.wait_for_inbox(30)[0].vote("dana", "approve")
        expect(check.locator(".bad")).to_have_text("not met in v2: <b>one word</b> is too short", timeout=30_000)
        tab(page, "Discussion")
        expect(page.get_by_role("list", name="Discussion")).to_contain_text("asked planner for a repair")
        run.wait_for_inbox(30)[0].vote("dana", "reject")
        expect(page.locator(".chip.needs")).to_have_text("Goal not met", timeout=30_000)
        tab(page, "Runs")
        expect(page.locator(".chip.paused")).to_have_text("Goal not met", timeout=30_000)
        tab(page, "Run")
        run.set_result("write", "2 words")
        expect(check.locator(".ok")).to_have_text("met in v3", timeout=30_000)
    assert pages.errors == []


@hx.tool(approve=True)
def refund(amount: int) -> int:
    return amount


@hx.node(each="tickets")
def solve(ticket):
    return refund(ticket)


def test_an_old_discussion_does_not_hide_a_new_decision(pages: Pages) -> None:
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab, closing(Serving(lab, {"t": "dana"})) as serving:
        lab.add_agent(hx.Agent("coach", reply=lambda turn, context: "A long answer.\n\n" * 60))
        desk = lab.queue("desk", hx.Dag.of(solve))
        desk.tell("coach", "Why?").wait(30)
        page = pages.open(f"{serving.address}?token=t&page=Run")
        expect(page.get_by_text("A long answer.").first).to_be_in_viewport(timeout=90_000)
        desk.add({"T1": 900})
        heading = page.get_by_role("heading", name="solve wants to call refund")
        expect(heading).to_be_in_viewport(timeout=30_000)
        page.reload()
        expect(heading).to_be_in_viewport(timeout=30_000)
