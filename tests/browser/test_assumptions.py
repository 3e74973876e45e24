"""From a click on another reading to a decision and a remembered note, on the dashboard and in a question's cell."""

from contextlib import closing

import pytest
from playwright.sync_api import expect

from tests.agents.conftest import serve as serve
from tests.agents.llm.computing.kit import COMPUTES, python
from tests.notebooks.question_kit import Models
from tests.runtime.kit import until
from tests.views.assuming_run import NORTH, TOTAL, assuming_run

from .accessibility import axe as axe
from .accessibility import faults
from .conftest import Serving
from .jupyter_pages import jupyterlab as jupyterlab
from .jupyter_pages import open_notebook as open_notebook
from .keyboard import press

pytestmark = [*COMPUTES, pytest.mark.slow, pytest.mark.timeout(400)]
SLOW = {"timeout": 120_000}


@pytest.fixture
def lab_options(tmp_path):
    return {"rules": tmp_path / "HEXDAG.md"}


def has_rule(folder, text):
    return (folder / "HEXDAG.md").exists() and text in (folder / "HEXDAG.md").read_text()


def test_the_keyboard_decides_on_the_dashboard(lab, serve, pages, axe, tmp_path):
    run, _ = assuming_run(lab, serve)
    with closing(Serving(lab, {"t": "dana"})) as dashboard:
        page = pages.open(f"{dashboard.address}?token=t&page=Run", script=axe, viewport={"width": 1280, "height": 720})
        page.get_by_role("button", name="How many units").click()
        row = page.locator("[data-row^='How many units']")
        expect(row.locator("mark")).to_have_text("1.9 million")
        expect(row.get_by_role("button", name="1 more gives the same result")).to_be_visible(**SLOW)
        line = row.get_by_role("group", name=NORTH)
        line.get_by_role("button", name="174 → 121").press("Enter")
        expect(line.get_by_text("3 of 3 answers move", exact=True)).to_be_visible(**SLOW)
        line.get_by_role("button", name="show").first.click()
        expect(line.locator(".moved-result small").first).to_contain_text("now ")  # nothing is decided yet
        assert faults(page, ".assumptions") == []

        press(line.get_by_role("button", name="Only this answer"))
        line.get_by_role("button", name="Follow the other answers again").click(**SLOW)
        line.get_by_role("button", name="174 → 121").click(**SLOW)
        line.get_by_role("button", name="Decide for all").click()
        until(lambda: has_rule(tmp_path, 'north = "does not count"'), seconds=120)
        assert run.wait(120)["double"] == 242
    assert pages.errors == []


def test_a_cell_gets_its_readings_decides_and_remembers(open_notebook, tmp_path):
    data = "import pandas as pd\nsales = pd.DataFrame({'region': ['north', 'south'], 'units': [53, 121]})"
    with Models() as models:
        models.answers["total"] = [python(TOTAL), "We sold 174 units."]
        page = open_notebook(models.first_cell('pool="inline"'), data, "%%ask total(sales)\nHow many units?")
        for number in range(3):
            page.locator(".jp-Cell .cm-content").nth(number).click()
            page.keyboard.press("Shift+Enter")
        view = page.locator(".hexdag-workbench")
        view.get_by_role("button", name="174 → 121").click(**SLOW)
        view.get_by_role("button", name="Decide for all").click()
        expect(view.locator(".part-number")).to_have_text("121", **SLOW)

        models.answers["total"] = [python(TOTAL), "We sold 121 pieces."]
        view.get_by_role("checkbox", name="Remember").check()
        view.get_by_role("textbox", name="Note for analyst").fill("Call units pieces")
        page.keyboard.press("Enter")
        until(lambda: has_rule(tmp_path, "Call units pieces") and has_rule(tmp_path, "does not count"), seconds=120)
        expect(view.get_by_role("checkbox", name="Remember")).not_to_be_checked()
