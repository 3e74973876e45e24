"""An answer that arrives while its notebook is closed, in a JupyterLab that does not draw the cells out of sight."""

import json
import re

import pytest

from tests.agents.llm.computing.kit import COMPUTES
from tests.notebooks.question_kit import ASK_TOTAL, DATA, WORDS, Models
from tests.runtime.kit import until

from .jupyter_pages import jupyterlab as jupyterlab
from .jupyter_pages import open_notebook as open_notebook

pytestmark = [*COMPUTES, pytest.mark.slow, pytest.mark.timeout(400)]
OTHER_CELLS = [f"x = {number}\n\n\n" for number in range(30)]


def save(page, path):
    """Return the outputs of the question, as the file has them."""
    page.keyboard.press("Control+s")
    cells = json.loads(path.read_text())["cells"]
    return json.dumps(cells[-1]["outputs"])


@pytest.mark.parametrize("is_seen", [True, False], ids=["seen at work", "never seen"])
def test_the_file_gets_an_answer_that_has_come_while_the_tab_was_closed(
    open_notebook, jupyterlab, pages, tmp_path, is_seen
):
    path = tmp_path / "live.ipynb"
    with Models() as models, jupyterlab.default_settings():
        models.answers["total"].insert(1, gate := models.gate())
        page = open_notebook(models.first_cell('pool="inline"'), DATA, *OTHER_CELLS, ASK_TOTAL)
        page.get_by_role("menuitem", name="Run", exact=True).click()
        page.locator(".lm-Menu").get_by_text("Run All Cells", exact=True).click()
        if not is_seen:
            page.mouse.move(800, 400)
            page.mouse.wheel(0, -100_000)
        until(lambda: len(models.analyst.asked) == 2, seconds=200)
        if is_seen:
            page.get_by_text("is reading the output of try 1").wait_for(timeout=120_000)
        until(lambda: "No result yet" in save(page, path))
        page.close()
        gate.set()
        until(lambda: models.reviewer.asked)

        page = pages.open(f"{jupyterlab.address}/lab/tree/{tmp_path.name}/live.ipynb?token=tok&reset")
        page.get_by_text(re.compile(r"Python 3.*\| Idle")).first.wait_for(timeout=120_000)
        page.mouse.move(800, 400)

        def shows_answer():
            page.mouse.wheel(0, 600)
            return page.get_by_role("button", name="Take the code").is_visible()

        until(shows_answer, seconds=120)
        until(lambda: WORDS in save(page, path), "the answer in the file", seconds=20)
        assert "No result yet" not in save(page, path)
