"""She unticks parts or answers no for a column, and approves the smaller proposal."""

from __future__ import annotations

from contextlib import closing
from pathlib import Path

import pytest
from playwright.sync_api import expect

import hexdag_lab as hx
from extensions.judge.tests.plain_files.visits import MODEL, READ, SPLIT, XY, write_script
from tests.browser.conftest import Pages, Serving
from tests.worker.sandbox.confined import MARKS

pytestmark = [pytest.mark.slow, pytest.mark.timeout(240), *MARKS]


def test_no_for_a_column_leads_to_a_smaller_proposal(tmp_path: Path, pages: Pages) -> None:
    path = write_script(tmp_path, READ + XY + SPLIT + MODEL)
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab, closing(Serving(lab, {"t": "dana"})) as serving:
        study = hx.improve(path, lab=lab, agents=[hx.FeatureFinder()], experiments=1, folds=1)
        first = study.wait(150)
        page = pages.open(f"{serving.address}?token=t&page=Review&proposal={first.id}")
        evidence = page.get_by_role("group", name="Evidence")
        expect(evidence).to_contain_text("Better, if you know c when you predict", timeout=60_000)
        expect(page.get_by_role("group", name="Parts").get_by_role("checkbox", checked=True)).to_have_count(
            len(first.parts)
        )

        page.get_by_role("group", name="Column c").get_by_role("button", name="No").click()
        expect(page.locator(f'[data-proposal="{first.id}.2"]')).to_be_visible(timeout=120_000)
        expect(evidence).not_to_contain_text("if you know")
        page.get_by_role("button", name="Approve", exact=True).click()
        assert study.proposal.wait(60) == "APPLIED"
        assert (study.answers, pages.errors) == ({"c": False}, [])


def test_she_unticks_a_part_and_a_no_that_leaves_nothing_is_final(tmp_path: Path, pages: Pages) -> None:
    path = write_script(tmp_path, READ + XY + SPLIT + MODEL)
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab, closing(Serving(lab, {"t": "dana"})) as serving:
        study = hx.improve(path, lab=lab, agents=[], experiments=3, folds=1)
        experiment = study.baseline
        for old, new in (("df[FEATURES]", "df[FEATURES + ['c']]"), ("Ridge()", "Ridge(0.1)")):
            cells = {number: text.replace(old, new) for number, text in experiment.cells.items()}
            experiment = study.submit(cells=cells, base=experiment, reason=new).wait(60)
        first = study.propose(experiment)
        page = pages.open(f"{serving.address}?token=t&page=Review&proposal={first.id}")
        page.set_default_timeout(120_000)
        boxes = page.get_by_role("group", name="Parts").get_by_role("checkbox")
        submit = page.get_by_role("button", name="Propose only the ticked parts")
        boxes.nth(0).uncheck()
        boxes.nth(1).uncheck()
        expect(submit).to_be_disabled()
        boxes.nth(0).check()
        submit.click()
        page.locator(f'[data-proposal="{first.id}.2"]').wait_for()
        assert [part.columns for part in study.proposal.parts] == [("c",)]

        page.get_by_role("group", name="Column c").get_by_role("button", name="No").click()
        page.get_by_text("no part is left without c").wait_for()
        page.get_by_role("button", name="Propose again").click()
        page.get_by_role("button", name="Propose it as your own?").click()
        page.get_by_text("which dana does not know when predicting").wait_for()
        assert (study.run.state.version, pages.errors) == (1, [])
