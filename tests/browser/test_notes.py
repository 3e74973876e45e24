"""A person corrects an agent at work from the dashboard."""

from __future__ import annotations

from contextlib import closing
from pathlib import Path

import pytest
from playwright.sync_api import expect

import hexdag_lab as hx
from tests.runtime.kit import open_gate, pass_gate

from .conftest import Pages, Serving, tab

pytestmark = pytest.mark.timeout(180)


def write(inputs):
    hx.context().notes()
    pass_gate(inputs["gate"])
    return hx.context().notes()


def test_a_selected_node_takes_a_note_and_shows_where_it_was_read(pages: Pages, tmp_path: Path) -> None:
    gate = tmp_path / "gate"
    report = hx.NodeSpec("report", lambda gate: None, agent="writer")
    deaf = hx.NodeSpec("deaf", lambda gate: pass_gate(gate))
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab, closing(Serving(lab, {"t": "dana"})) as serving:
        lab.add_agent(hx.Agent("writer", run=write, reply=lambda turn, context: "Sure."))
        run = lab.start(hx.Dag.of(report, deaf), inputs={"gate": str(gate)})
        page = pages.open(f"{serving.address}?token=t&page=Run")

        def select(node: str) -> None:
            page.locator(f'[data-node="{node}"]').click()
            page.get_by_role("region", name=f"Node {node}").wait_for()

        def tell(node: str, text: str) -> None:
            select(node)
            page.get_by_role("button", name="Tell it…").click()
            expect(page.get_by_label(f"Note for {node}")).to_be_focused()
            page.keyboard.type(text)  # no letter may be a shortcut here
            page.keyboard.press("Enter" if node == "report" else "Control+Enter")
            expect(page.get_by_role("list", name=f"Notes for {node}")).to_contain_text(f"{text} not read yet")

        tab(page, "Discussion")
        page.get_by_label("Message to writer").fill("Be brief")
        page.locator("p", has_text="A message does not reach").get_by_role("button", name="report").click()
        expect(page.get_by_label("Message to writer")).to_have_value("")
        tab(page, "Graph")
        tell("deaf", "hurry")
        tell("report", "a <b>rate</b> / year")
        open_gate(gate)
        with pytest.warns(UserWarning, match="was not read"):
            assert run.wait(30)["report"] == ["Be brief", "a <b>rate</b> / year"]
        notes = page.get_by_role("list", name="Notes for report").get_by_role("listitem")
        expect(notes).to_have_text(["dana Be brief read at step 2", "dana a <b>rate</b> / year read at step 2"])
        select("deaf")
        expect(page.get_by_role("list", name="Notes for deaf")).to_have_text("dana hurry not read")
        expect(page.get_by_role("button", name="Tell it…")).to_have_count(0)
    assert pages.errors == []


@hx.tool
def pay(amount):
    return "paid"


def test_the_form_for_a_note_names_the_nodes_that_may_repeat_effects_or_leave_out_actions(pages: Pages) -> None:
    refund = hx.NodeSpec("refund", lambda: hx.context().notes() or pay(900))
    newsletter = hx.NodeSpec("newsletter", lambda refund: None, effects=True)
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab, closing(Serving(lab, {"t": "dana"})) as serving:
        lab.start(hx.Dag.of(refund, newsletter)).wait(30)
        page = pages.open(f"{serving.address}?token=t&page=Run")
        page.locator('[data-node="refund"]').click()
        page.get_by_role("button", name="Tell it…").click()
        risks = page.locator(".node-notes form .warn")
        expect(risks).to_contain_text(["will ask before it runs newsletter again", "refund has called pay"])
    assert pages.errors == []
