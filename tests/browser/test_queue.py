"""A queue on the dashboard: a case is one row, and opens with all its stages."""

from contextlib import closing

import pytest
from playwright.sync_api import expect

from tests.views.test_queue_screens import desk as desk
from tests.views.test_queue_screens import lab as lab

from .conftest import Serving

pytestmark = pytest.mark.timeout(240)


def test_a_case_is_found_read_and_decided_in_its_row(lab, desk, pages):
    with closing(Serving(lab, {"t": "dana"})) as serving:
        page = pages.open(f"{serving.address}?token=t&page=Run")
        expect(page.locator(".node-strip")).to_contain_text("1 asking, 1 done", timeout=90_000)
        page.get_by_label("Search the cases").fill("sofa")
        expect(page.locator(".item-grid tbody tr")).to_have_count(1)
        page.locator(".item-grid tbody tr").click()
        case = page.get_by_role("region", name="Case T2", exact=True)
        expect(case.locator(".case-stages > li > b")).to_have_text(["triage", "solve", "reply"])
        case.get_by_role("button", name="Approve").click()
        expect(case).to_contain_text("We have paid 900")
        expect(page.locator(".item-grid tbody tr")).to_contain_text("●●● done")
        assert pages.errors == []
