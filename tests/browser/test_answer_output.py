"""The card of an answer shows what its function has warned of and drawn."""

from contextlib import closing

import pytest
from playwright.sync_api import expect

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ScriptedEndpoint, in_turn
from tests.agents.llm.computing.kit import COMPUTES, python, sales_of

from .conftest import Serving

pytestmark = [*COMPUTES, pytest.mark.slow, pytest.mark.timeout(600)]
CODE = "def answer(sales):\n    plt.bar(['north', 'south'], [0, 21])\n    plt.show()\n    return float(np.log(0))\n"


def test_a_card_has_the_figure_the_warning_and_each_alert_once(lab, pages):
    with ScriptedEndpoint(in_turn(python(CODE), "Endless.")) as server, closing(Serving(lab, {"t": "dana"})) as serving:
        lab.add_agent(hx.LLMAgent("analyst", model="scripted", url=server.url, python=True))
        run = lab.start(goal="How many units?", inputs={"sales": sales_of(0, 21)}, policy="pair")
        run.wait_for_inbox(300)
        page = pages.open(f"{serving.address}?token=t&page=Decide")
        card = page.locator(".answer-card")

        expect(card.locator(".finding-remark")).to_contain_text("divide by zero", timeout=120_000)
        expect(card.locator("img")).to_have_count(1)
        expect(card.get_by_text("reads none of its inputs")).to_have_count(1)
    assert pages.errors == []
