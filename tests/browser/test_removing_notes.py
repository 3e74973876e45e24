"""A note that the model fails on leaves the earlier answer on the screen, and its bin takes it back."""

from contextlib import closing

import pytest

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import Misbehaviour
from tests.agents.llm.computing.kit import COMPUTES, sales_of
from tests.notebooks.question_kit import ASK_TOTAL, DATA, WORDS, Models
from tests.runtime.kit import until

from .conftest import Serving, tab
from .jupyter_pages import jupyterlab as jupyterlab
from .jupyter_pages import open_notebook as open_notebook

pytestmark = [*COMPUTES, pytest.mark.slow, pytest.mark.timeout(400)]
NOTE = "Leave out the south"
BIN = f"Remove the note “{NOTE}”"
DOWN = Misbehaviour(status=400)


@pytest.fixture
def models():
    with Models() as made:
        yield made


def test_a_cell_and_its_file_keep_the_answer_until_the_note_is_removed(open_notebook, pages, models, tmp_path):
    from playwright.sync_api import expect

    page = open_notebook(models.first_cell('pool="inline"'), DATA, ASK_TOTAL)
    page.set_viewport_size({"width": 1280, "height": 720})
    for number in range(3):
        page.locator(".jp-Cell .cm-content").nth(number).click()
        page.keyboard.press("Shift+Enter")
    page.get_by_role("button", name="Take the code").wait_for(timeout=120_000)
    models.answers["total"] = [gate := models.gate(), DOWN]
    page.get_by_role("textbox", name="Note for analyst").fill(NOTE)
    page.keyboard.press("Enter")
    earlier = page.get_by_role("region", name="Earlier answer")
    expect(earlier).to_contain_text(WORDS)
    gate.set()
    page.get_by_role("button", name="Ask again").wait_for(timeout=120_000)
    expect(earlier).to_contain_text("345")

    def is_saved():
        page.keyboard.press("Control+s")
        return all(part in (tmp_path / "live.ipynb").read_text() for part in ("Failed", "Earlier answer", WORDS))

    until(is_saved)
    page.get_by_role("button", name=BIN).click()
    page.get_by_role("button", name="Take the code").wait_for(timeout=120_000)
    expect(earlier).to_have_count(0)
    expect(page.get_by_text(NOTE)).to_have_count(0)
    assert pages.errors == []


def test_the_dashboard_keeps_the_answer_and_removes_notes_in_findings_and_in_the_panel(lab, pages, models):
    from playwright.sync_api import expect

    lab.add_agent(hx.LLMAgent("analyst", model="scripted", url=models.analyst.url, python=True))
    run = lab.start(hx.Dag.of(hx.task("analyst", "How many units?", name="total")), inputs={"sales": sales_of(300, 45)})
    run.wait(120)
    models.answers["total"] = [DOWN]
    for text in (NOTE, "Be brief"):
        run.steer("total", text).wait(120)
        with pytest.raises(hx.RunFailed):
            run.wait(120)

    with closing(Serving(lab, {"t": "dana"})) as serving:
        page = pages.open(f"{serving.address}?token=t&page=Run", viewport={"width": 1280, "height": 720})
        tab(page, "Findings")
        expect(page.get_by_role("region", name="Earlier answer").first).to_contain_text(WORDS)
        page.get_by_role("button", name=BIN).first.click()
        until(lambda: run.state.nodes["total"].notes.texts == ("Be brief",))

        tab(page, "Graph")
        page.locator('[data-node="total"]').click()
        notes = page.get_by_role("list", name="Notes for total")
        notes.get_by_role("button", name="Remove the note “Be brief”").click()
        expect(notes).to_have_count(0)
        assert run.wait(120)["total"] == 345
    assert pages.errors == []
