"""The proposal of a notebook's study, in a browser."""

from __future__ import annotations

from collections.abc import Iterator

import pytest
from playwright.sync_api import expect

import hexdag_lab as hx
from extensions.judge.tests.plain_files.samples import NEIGHBOURS, write_notebook
from tests.browser.accessibility import axe, faults, no_faults, settled  # noqa: F401  # a fixture
from tests.browser.conftest import Serving

pytestmark = pytest.mark.timeout(120)


def serving_a_lab() -> Iterator[tuple[hx.Lab, str]]:
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        serving = Serving(lab, {"t": "dana"})
        yield lab, f"{serving.address}?token=t"
        serving.close()


served = pytest.fixture(serving_a_lab, scope="module", name="served")


def test_the_proposal_for_a_notebook_shows_her_cell_and_is_pulled_after_one_click(served, pages, tmp_path) -> None:
    lab, address = served
    path = write_notebook(tmp_path)
    study = hx.improve(path, lab=lab, agents=[], sandbox=False)
    study.submit(cells={6: NEIGHBOURS}, reason="the border is round").wait(60)
    proposal = study.propose()
    page = pages.open(f"{address}&page=Review&run={study.run.id}&proposal={proposal.id}")
    expect(page.locator(".diff-line.added").last).to_contain_text("KNeighborsClassifier()", timeout=30_000)
    shown = page.locator(".review").inner_text()
    assert "cell [6]" in shown
    assert not [word for word in ("plain_files", "NodeSpec", "test_predictions") if word in shown]
    page.get_by_role("button", name="Approve").click()
    page.get_by_text("Applied by dana.").wait_for()
    study.run.pull(path)
    assert "KNeighborsClassifier()" in path.read_text()
