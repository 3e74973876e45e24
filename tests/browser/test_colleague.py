"""A colleague is asked for a review, and gives it on a phone or a laptop."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing
from typing import Any

import pytest
from playwright.sync_api import expect

import hexdag_lab as hx
from tests.lab.study.conftest import DAG, improved, slope

from .conftest import PHONE, Pages, Serving

pytestmark = [pytest.mark.slow, pytest.mark.timeout(180)]
LAPTOP = {"viewport": {"width": 1280, "height": 800}}
LONG = "def {}({}):\n" + "".join(f"    x{n} = {n}\n" for n in range(30)) + "    return {}\n"


@pytest.fixture
def served() -> Iterator[tuple[hx.Run, hx.Lab, str]]:
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab, closing(Serving(lab, {"t": "dana"})) as serving:
        run = lab.start(DAG, run_id="fit")
        run.wait(30)
        yield run, lab, f"{serving.address}?token=t"


def button(page: Any, name: str) -> Any:
    return page.get_by_role("button", name=name, exact=True).first


def test_a_colleague_gets_an_address_and_each_button_answers_on_his_first_screen(served: Any, pages: Pages) -> None:
    run, _, address = served
    study = improved(run, sandbox=False)
    study.submit(**slope(3.0), code={"features": LONG.format("features", "rows", "rows")}, reason="steeper").wait(30)
    proposal = study.propose()
    hers = pages.open(
        f"{address}&page=Review&proposal={proposal.id}", permissions=["clipboard-read", "clipboard-write"]
    )
    button(hers, "Request a review").click(timeout=60_000)
    hers.keyboard.type("marie\n")

    phone = pages.open(hers.locator(".address").inner_text(), **PHONE)
    expect(phone.get_by_role("heading", name="Steeper")).to_be_in_viewport(ratio=1, timeout=60_000)
    expect(phone.locator(".evidence .pill")).to_be_in_viewport(ratio=1)
    expect(button(phone, "Approve")).to_have_class("primary")
    for name, reason, answer in (
        ("Ask for changes", "too slow", "You have asked for changes. Waits for dana."),
        ("Reject", "still slow", "You have rejected it. Waits for dana."),
        ("Approve", "", "You have approved it. Waits for dana."),
    ):
        expect(button(phone, name)).to_be_in_viewport(ratio=1)
        phone.get_by_label("Reason").press_sequentially(reason)
        button(phone, name).tap()
        expect(phone.locator(".said.ok", has_text=answer)).to_be_in_viewport(ratio=1)
        expect(phone.get_by_label("Reason")).to_have_value("")
        assert [ballot.reason for ballot in proposal.tally.ballots] == [reason]
        expect(button(phone, "Approve")).not_to_have_class("primary")
        # The owner has not voted, so only her colleague's objection keeps her button plain.
        expect(button(hers, "Approve")).to_have_class("primary" if name == "Approve" else "")

    expect(hers.locator(".votes .vote")).to_contain_text("approves")
    button(hers, "Copy as Markdown").click()
    hers.get_by_text("Copied.").wait_for()
    assert (hers.evaluate("navigator.clipboard.readText()"), pages.errors) == (proposal.to_markdown(), [])


@pytest.mark.parametrize("screen", [PHONE, LAPTOP], ids=["phone", "laptop"])
def test_a_proposal_with_several_changes_has_title_and_buttons_on_the_first_screen(
    served: Any, pages: Pages, screen: dict[str, Any]
) -> None:
    run, lab, address = served
    lab.add_agent(hx.Agent("scout", role="executor"))
    lab.add_agent(hx.Agent("critic"))
    code = {name: LONG.format(name, "rows", "rows") for name in ("features", "clean", "scaled", "ranked")}
    proposal = run.edit(code=code, **slope(2.0), by="scout", reason="The residuals grow with x. " * 8)
    proposal.vote("critic", "reject", "Too long to read")
    page = pages.open("about:blank", **screen)
    page.goto(f"{address}&page=Run&run=fit")
    expect(page.get_by_role("heading", name=proposal.title)).to_be_in_viewport(timeout=60_000)
    expect(page.get_by_text("critic objects: Too long to read")).to_be_in_viewport()
    expect(button(page, "Review")).to_be_in_viewport(ratio=1)
    for place in ("Decide", f"Review&proposal={proposal.id}"):
        page.goto(f"{address}&page={place}")
        expect(page.get_by_role("heading", name=proposal.title)).to_be_in_viewport(ratio=1, timeout=60_000)
        expect(page.locator(".diff-line").first).to_be_attached()
        expect(page.locator(".votes .vote")).to_contain_text(["Too long to read"])
        expect(button(page, "Approve")).not_to_have_class("primary")
        rejection = page.locator(".votes .vote" if place == "Decide" else "footer .opponents")
        expect(rejection.filter(has_text="critic")).to_be_in_viewport()
        for name in ("Approve", "Reject"):
            expect(button(page, name)).to_be_in_viewport(ratio=1)
