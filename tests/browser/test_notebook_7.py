"""A run in a cell looks and works in Notebook 7 as it does in JupyterLab, from the width of a screen to a phone's."""

from __future__ import annotations

import io
from collections.abc import Iterator
from contextlib import suppress
from itertools import pairwise
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from PIL import Image

from tests.browser.jupyter_pages import notebook
from tests.runtime.kit import until

from .conftest import JupyterLab, Pages, starting

pytestmark = [pytest.mark.slow, pytest.mark.timeout(240)]
WIDTHS = (1280, 700, 390)
HOSTS = {"JupyterLab": "lab/tree", "Notebook 7": "notebooks"}
SHOW = """
import hexdag_lab as hx
lab = hx.Lab(pool="inline", store="memory://", owner="dana")
lab.add_agent(hx.Agent("critic"))
def load():
    return 20
def fit(load):
    return load / 100
run = lab.start(hx.Dag.of(load, fit), run_id="hosts")
await run
extra = hx.NodeSpec("report", lambda fit: f"{fit:.0%}")
p = run.propose(hx.Changeset.on(run.dag).add_node(extra), by="critic", reason="for the team")
run
"""
#: takes the output with the widget out of its page, at a given width
ALONE = """(main, width) => {
  let at = main;
  while (!at.closest(".jp-OutputArea-output")) at = at.getRootNode().host;
  const box = at.closest(".jp-OutputArea-output");
  box.style.cssText = `position: fixed; z-index: 9999; inset: 0 auto auto 0; padding: 0; background: white;
    width: ${width}px`;
}"""


#: hides what the clock says
TIMELESS = """(main) => {
  const texts = document.createTreeWalker(main, NodeFilter.SHOW_TEXT);
  while (texts.nextNode())
    if (/ago|[AP]M/.test(texts.currentNode.data)) texts.currentNode.parentElement.style.display = "none";
}"""


@pytest.fixture
def home(tmp_path: Path) -> Path:
    for number in range(len(HOSTS)):  # an autosave of one page would show the next a cell that seems to have run
        notebook(tmp_path / f"run{number}.ipynb", SHOW)
    return tmp_path


@pytest.fixture
def server(home: Path) -> Iterator[JupyterLab]:
    with starting(home) as start:
        yield JupyterLab(start, home, home)


def test_it_looks_the_same_at_three_widths_and_decides(home: Path, server: JupyterLab, pages: Pages) -> None:
    seen: dict[str, list[Any]] = {}
    for number, (host, place) in enumerate(HOSTS.items()):
        address = f"{server.address}/{place}/run{number}.ipynb?token=tok"
        page = pages.open(address, viewport={"width": 1800, "height": 1500})
        # A cell that runs earlier makes JupyterLab start a second kernel, whose widgets it never draws.
        until(server.has_ready_kernel, "the notebook's kernel", 90)
        run_first_cell(page)
        seen[host] = [picture(page, width) for width in WIDTHS]
        page.get_by_role("button", name="Review").click()
        page.get_by_role("button", name="Approve").click()
        page.get_by_text("3 of 3 done").first.wait_for(timeout=30_000)
        server.end_kernels()
    for width, one, other in zip(WIDTHS, *seen.values(), strict=True):
        assert one.shape == other.shape, width
        differs = (np.abs(one - other) > 64).any(axis=2).mean()
        assert differs < 0.01, f"{differs:.1%} of it is different at {width}"
    assert pages.foreign() == []


def run_first_cell(page: Any) -> None:
    """Until the kernel has it: a key that comes while the page is still loading may be lost."""
    from playwright.sync_api import TimeoutError as PageTimeout

    page.locator(".jp-Notebook-ExecutionIndicator[data-status=idle]").first.wait_for(state="attached", timeout=90_000)
    cell = page.locator(".jp-CodeCell").first
    while cell.get_by_text("[ ]:").count() or not cell.count():
        cell.locator(".cm-content").click(timeout=90_000)
        page.keyboard.press("Shift+Enter")
        with suppress(PageTimeout):
            cell.get_by_text("[ ]:").first.wait_for(state="detached", timeout=3000)
    page.get_by_role("button", name="Review").wait_for(timeout=90_000)


def picture(page: Any, width: int) -> Any:
    """The widget alone, as pixels."""
    widget = page.locator("main.run")
    widget.evaluate(ALONE, width)
    widget.evaluate(TIMELESS)
    shots = (widget.screenshot(animations="disabled") for _ in range(20))
    settled = next((shot for before, shot in pairwise(shots) if shot == before), None)
    assert settled, "the widget keeps changing"
    return np.asarray(Image.open(io.BytesIO(settled)).convert("RGB")).astype(int)
