"""A question's cell in JupyterLab and Notebook 7: its note, its saved output, and *Take the code*."""

import json
import re

import pytest

from tests.agents.llm.computing.kit import COMPUTES, python
from tests.notebooks.question_kit import ASK_HALF, ASK_TOTAL, DATA, TOTAL, WORDS, Models
from tests.runtime.kit import until

from .jupyter_pages import jupyterlab as jupyterlab
from .jupyter_pages import open_notebook as open_notebook

pytestmark = [*COMPUTES, pytest.mark.slow, pytest.mark.timeout(400)]
REPORT = "print('sum', total.result() + half.result())"


@pytest.fixture
def models():
    with Models() as made:
        yield made


def cell(page, number):
    return page.locator(".jp-Cell").nth(number)


def editor(page, number):
    return cell(page, number).locator(".cm-content")


def run(page, *numbers):
    for number in numbers:
        editor(page, number).click()
        page.keyboard.press("Shift+Enter")


def press(page, number, label):
    cell(page, number).get_by_role("button", name=label).click(timeout=120_000)


def test_an_answer_is_on_the_present_data_only_until_a_cell_changes_its_variable(open_notebook, models):
    page = open_notebook(models.first_cell('pool="inline"'), DATA, ASK_TOTAL, "sales.loc[0, 'units'] = 1")
    live_view = cell(page, 2).locator(".hexdag-workbench")
    run(page, 0, 1, 2)
    live_view.get_by_text("on the present data").wait_for(timeout=120_000)

    run(page, 3)
    live_view.get_by_text("a cell has changed sales since").wait_for()
    assert "on the present data" not in cell(page, 2).text_content()


def test_a_note_is_typed_while_the_answer_arrives_and_the_file_keeps_the_latest(
    open_notebook, jupyterlab, pages, models, tmp_path
):
    from playwright.sync_api import expect

    models.answers["total"].insert(1, gate := models.gate())
    page = open_notebook(models.first_cell(), DATA, ASK_TOTAL)
    run(page, 0, 1, 2)
    page.get_by_text("is reading the output of try 1").wait_for(timeout=120_000)
    page.keyboard.press("Control+s")
    until(lambda: "widget-view" in (tmp_path / "live.ipynb").read_text())
    page.reload()  # JupyterLab now ignores the kernel's updates of the saved output

    cells = page.locator(".jp-Cell")
    page.get_by_role("textbox", name="Note for analyst").click(timeout=120_000)
    count = cells.count()
    page.keyboard.type("add a ")  # in a notebook, these keys add and delete cells
    gate.set()
    page.get_by_role("button", name="Take the code").wait_for()
    expect(page.get_by_text(WORDS)).to_have_count(1)
    models.answers["total"] = [python(TOTAL.replace("return", "return 100 +")), "With the bonus."]
    page.keyboard.type("bonus\n")
    expect(page.get_by_text("With the bonus.")).to_be_visible()
    page.get_by_role("button", name="Take the code").wait_for()
    assert "add a bonus" in models.analyst.asked[-1].prompt
    assert cells.count() == count

    def is_saved():
        page.keyboard.press("Control+s")
        return all(part in (tmp_path / "live.ipynb").read_text() for part in ("With the bonus.", "read by"))

    until(is_saved)
    saved = json.loads((tmp_path / "live.ipynb").read_text())
    (tmp_path / "trusted.ipynb").write_text(json.dumps(saved))
    (tmp_path / "foreign.ipynb").write_text(json.dumps({**saved, "metadata": {**saved["metadata"], "title": "Sales"}}))
    for address in ("lab/tree/{}/trusted.ipynb", "notebooks/{}/foreign.ipynb"):
        page = pages.open(f"{jupyterlab.address}/{address.format(tmp_path.name)}?token=tok&reset")
        expect(page.get_by_text("With the bonus.")).to_be_visible(timeout=120_000)
        expect(cell(page, 2).get_by_text("445", exact=True)).to_be_visible()
        cell(page, 2).get_by_text("Code, 2 lines").click()
        expect(cell(page, 2).get_by_text("return 100 +")).to_be_visible()
        expect(cell(page, 2).locator(".jupyter-widgets:visible")).to_have_count(0)
    assert pages.foreign() == []


def test_take_the_code_replaces_only_its_own_cell_and_can_be_undone(open_notebook, pages, models):
    from playwright.sync_api import expect

    page = open_notebook(models.first_cell(), DATA, ASK_TOTAL, ASK_HALF, REPORT, ASK_TOTAL)
    run(page, 0, 1, 2, 3)
    editor(page, 2).click()
    page.keyboard.press("Control+End")
    page.keyboard.type("x")
    press(page, 2, "Take the code")
    expect(page.get_by_role("group", name="Code to copy")).to_contain_text("total = total(sales)")
    for number in (2, 5):
        expect(editor(page, number)).to_contain_text("%%ask")

    editor(page, 2).click()
    # Not Backspace: the editor would join that edit and the next to one undo, if they came within half a second.
    page.keyboard.press("Control+z")
    expect(editor(page, 2)).to_have_text(re.compile(r"sold\?$"))
    press(page, 3, "Take the code")
    expect(editor(page, 3)).to_contain_text("half = half(total.result())")
    press(page, 2, "Take the code")
    expect(editor(page, 3)).to_contain_text("half = half(total)")
    expect(editor(page, 5)).to_contain_text("%%ask")

    editor(page, 2).click()
    page.keyboard.press("Control+z")
    expect(editor(page, 2)).to_contain_text("%%ask")
    expect(editor(page, 4)).to_have_text("print('sum', total.result() + half)")
    press(page, 2, "Take the code")
    expect(editor(page, 4)).to_have_text("print('sum', total + half)")
    expect(cell(page, 2).locator(".jp-InputPrompt")).to_have_text("[3]:")

    calls = len(models.analyst.asked)
    run(page, 2, 3, 4)
    expect(cell(page, 4).get_by_text("sum 517.5")).to_be_visible()
    assert len(models.analyst.asked) == calls
    expect(page.get_by_text("no cell defines")).to_have_count(0)
    assert pages.errors == []
