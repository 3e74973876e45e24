"""*Ask again* on the card of an answer whose reviewer has failed, on the dashboard and in a question's cell."""

from contextlib import closing

import pytest
from playwright.sync_api import expect

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import Misbehaviour, ScriptedEndpoint, in_turn
from tests.agents.llm.computing.kit import APPROVE, COMPUTES, sales_of
from tests.notebooks.question_kit import ASK_TOTAL, DATA, Models

from .conftest import Serving
from .jupyter_pages import jupyterlab as jupyterlab
from .jupyter_pages import open_notebook as open_notebook

pytestmark = [*COMPUTES, pytest.mark.slow, pytest.mark.timeout(400), pytest.mark.filterwarnings("ignore:.*to vote")]
REFUSED = Misbehaviour(status=401)


def test_words_without_code_can_be_approved_after_a_second_failure(lab, pages):
    endpoint = ScriptedEndpoint("About 600.", by_model={"other": in_turn(REFUSED, Misbehaviour(status=404))})
    with endpoint, closing(Serving(lab, {"t": "dana"})) as dashboard:
        lab.add_agent(hx.LLMAgent("analyst", model="scripted", url=endpoint.url, python=True))
        lab.add_agent(hx.LLMAgent("reviewer", model="other", url=endpoint.url))
        run = lab.start(goal="How many units?", inputs={"sales": sales_of(600, 21)})
        run.wait_for_inbox(120)
        page = pages.open(f"{dashboard.address}?token=t&page=Decide")
        card = page.locator(".answer-card")
        for text in ("You decide, because its review has failed.", "Not computed", "HTTP 401"):
            expect(card).to_contain_text(text)
        card.get_by_role("button", name="Ask again").click()
        expect(card).to_contain_text("HTTP 404", timeout=60_000)
        card.get_by_role("button", name="Approve").click()
        assert run.wait(120)["answer"] == "About 600."
    assert pages.errors == []


def test_the_cell_gets_the_review_after_a_click(open_notebook):
    with Models() as models:
        models.reviewer.close()
        models.reviewer = ScriptedEndpoint(in_turn(REFUSED, APPROVE))
        page = open_notebook(models.first_cell(), DATA, ASK_TOTAL)
        for number in range(3):
            page.locator(".jp-Cell .cm-content").nth(number).click()
            page.keyboard.press("Shift+Enter")
        page.get_by_role("button", name="Ask again").click(timeout=180_000)
        expect(page.get_by_text("read by reviewer")).to_be_visible(timeout=60_000)
        assert len(models.analyst.asked) == 2
