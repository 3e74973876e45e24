"""A result in a page: its files, and texts that try to be more than text."""

import csv
from contextlib import closing

import pytest
from playwright.sync_api import expect

import hexdag_lab as hx
from tests.views.test_results import picture

from .conftest import Serving

pytestmark = pytest.mark.timeout(180)

TAG = "<img src=//example.invalid/a onerror='window.ran=1'>"
ARABIC = "ارتفعت المبيعات في الجنوب."
TEXT = f"# Report\n\n{ARABIC}\n\n{TAG} ![chart](https://example.invalid/b.png) [more](javascript:window.ran=1)"


def test_a_result_stays_text_and_its_table_and_picture_are_saved_whole(pages):
    rows = [{TAG: f"={row}", "units": 1000 * row} for row in range(700)]
    result = {"text": TEXT, "chart": picture(), "rows": rows}
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        lab.add_agent(hx.Agent("writer", run=lambda _: result))
        lab.start(hx.Dag.of(hx.task("writer", "Write it", name="report"))).wait(60)
        with closing(Serving(lab, {"t": "dana"})) as serving:
            page = pages.open(f"{serving.address}?token=t&page=Run")
            shown = page.locator(".hx-result")
            expect(shown).to_contain_text("first 200 of 700 rows")
            expect(shown.get_by_role("cell", name="199,000")).to_have_count(1)
            expect(shown.get_by_text(ARABIC)).to_have_css("direction", "rtl")
            expect(shown.locator("img")).to_have_count(1)
            assert shown.locator(".part-table").evaluate("box => box.scrollHeight > box.clientHeight")

            files = {}
            for label in ("Save as CSV", "Save picture"):
                with page.expect_download() as saving:
                    shown.get_by_role("button", name=label).press("Enter")
                files[saving.value.suggested_filename] = saving.value.path().read_bytes()
            assert page.evaluate("window.ran") is None

    lines = list(csv.reader(files["report-rows.csv"].decode("utf-8-sig").splitlines()))
    assert (lines[0], lines[-1], len(lines)) == ([TAG, "units"], ["'=699", "699000"], 701)
    assert files["report-chart.png"] == picture().png
    assert (pages.foreign(), pages.errors) == ([], [])
