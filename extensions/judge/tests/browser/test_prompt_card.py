"""The card of a prompt's edit in the dashboard: its rows, its changed words, and Keep anyway."""

from __future__ import annotations

from contextlib import closing
from pathlib import Path

import pytest
from playwright.sync_api import expect

import hexdag_lab as hx
from extensions.judge.tests.browser.installed_jupyter import PATIENCE, screenshot
from extensions.judge.tests.views.prompts import INPUT, LARGE, SMALL, changes_of, evidence_of, record_edit
from hexdag_lab.core.evidence.file_check import BaseComparison
from tests.browser.conftest import PHONE, Pages, Serving
from tests.browser.phone import sideways

pytestmark = [pytest.mark.slow, pytest.mark.timeout(240)]


def test_a_cheaper_model_shows_its_rows_and_is_kept_anyway(pages: Pages, tmp_path: Path) -> None:
    evidence = evidence_of(changes_of(5, 7, before=LARGE, after=SMALL), "unclear", (-0.03, 0.02))
    comparison = BaseComparison("v1", evidence, 1, keep_reason="no_gain", go_back_to=1)
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab, closing(Serving(lab, {"t": "dana"})) as serving:
        record_edit(lab, tmp_path / "intents.py", comparison)
        page = pages.open(f"{serving.address}?token=t&page=Runs")
        page.set_default_timeout(PATIENCE)
        page.get_by_role("button", name="intents.py").click()
        card = page.get_by_role("group", name="Evidence")
        expect(card).to_contain_text("saves $0.09 a pass (75 %), and may score up to 0.03 worse", timeout=PATIENCE)
        expect(card.locator(".is-added mark")).to_have_text("with the intent only")
        rows = card.get_by_role("region", name="Changed rows").locator("tbody tr")
        expect(rows).to_have_count(6)
        expect(rows.first.get_by_role("cell")).to_have_text([f"{INPUT} 0?", "arrival", "lost_card", "arrival"])
        expect(rows.last).to_contain_text("<img src=x onerror=alert(1)> {text} `a`")
        screenshot(page, "prompt 1 cheaper")

        card.get_by_role("button", name="Show all 12 rows").click()
        expect(rows).to_have_count(12)
        page.get_by_role("button", name="Keep anyway").click()
        expect(card).to_contain_text("Kept anyway: it is cheaper", timeout=PATIENCE)
        page.set_viewport_size(PHONE["viewport"])
        assert sideways(page) <= 0
        screenshot(page, "prompt 2 phone")
    assert pages.errors == []
