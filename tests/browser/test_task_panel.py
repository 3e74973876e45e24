"""A task in the panel of a node."""

from contextlib import closing

import pytest
from playwright.sync_api import expect

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ScriptedEndpoint
from tests.agents.llm.working.tool_users import buyer, researcher, shop

from .conftest import Serving

pytestmark = pytest.mark.timeout(180)

TEXT = "Find the price of <b>one</b> pump.\nThen order it."


def test_a_task_shows_its_title_its_agent_and_its_words_and_opens_as_a_conversation(pages, tmp_path):
    with ScriptedEndpoint(buyer) as endpoint, hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        lab.add_agent(researcher(endpoint, shop(tmp_path)))
        lab.start(hx.Dag.of(hx.task("researcher", TEXT, "Order a pump")), goal="A warm house").wait(60)
        with closing(Serving(lab, {"t": "dana"})) as serving:
            page = pages.open(f"{serving.address}?token=t&page=Run")
            page.get_by_role("tab", name="Graph").click()
            page.locator("[data-node=order_a_pump]").click()
            panel = page.get_by_role("region", name="Node order_a_pump")
            expect(panel.get_by_role("heading", name="Order a pump")).to_be_visible()
            expect(panel.locator("header").first).to_contain_text("task for researcher")
            expect(panel.locator(".task-text")).to_have_text(TEXT)
            expect(panel.get_by_role("tab", name="Result")).to_be_visible()
            expect(panel.get_by_role("tab", name="Code")).to_have_count(0)
            conversation = panel.locator(".talk")
            for part in ("search", "found $9,000", "It is on its way."):
                expect(conversation).to_contain_text(part)
