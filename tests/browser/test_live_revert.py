"""A revert in the History of a live run, in a real JupyterLab."""

import re

import pytest
from playwright.sync_api import expect

from tests.browser.jupyter_pages import jupyterlab as jupyterlab
from tests.browser.jupyter_pages import open_notebook as open_notebook

from .conftest import run_cell

pytestmark = pytest.mark.timeout(240)


def test_the_next_cell_leaves_a_revert_alone(open_notebook):
    page = open_notebook(
        "import hexdag_lab as hx\nlab = hx.Lab(pool='inline', store='memory://')\nrun = lab.live()",
        "@hx.node\ndef most():\n    return 3\n\nprint('first', most.result())",
        "run",
        "@hx.node\ndef most():\n    return 6",
        "1 + 1",
        "print('last', most.result(), 'in version', len(run.versions))",
    )
    for number in range(3):
        run_cell(page, number)
    page.get_by_role("tab", name="History").click(timeout=90_000)
    run_cell(page, 3)  # no cell follows, so the idle kernel applies the edit
    back = page.get_by_role("row", name=re.compile("^v2")).get_by_role("button", name="Go back to it")
    back.click(timeout=60_000)
    page.get_by_text("Propose to go back to v2?").click()
    expect(page.get_by_role("row", name=re.compile("^v4"))).to_be_visible(timeout=60_000)
    run_cell(page, 4)
    run_cell(page, 5)
    expect(page.get_by_text("last 3 in version 4")).to_be_visible(timeout=60_000)
