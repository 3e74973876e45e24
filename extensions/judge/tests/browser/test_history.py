"""From the history of a notebook to a diff and to Restore: in the dashboard, on a phone, and in the open notebook."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
from playwright.sync_api import expect

import hexdag_lab as hx
from extensions.judge.tests.browser.installed_jupyter import PATIENCE, opened, screenshot, server  # noqa: F401
from extensions.judge.tests.views.histories import cells, record, record_week
from hexdag_lab.judge.file_changes.histories import open_history
from hexdag_lab.judge.file_changes.history.reading import read_code
from tests.browser.conftest import PHONE, Pages, Serving, run_cell, tab
from tests.browser.phone import THUMB, seen, sideways
from tests.runtime.kit import until

pytestmark = [pytest.mark.slow, pytest.mark.timeout(400)]
HOSTILE = "<img src=x onerror=alert(1)>"


def test_she_restores_a_version_in_the_dashboard_and_her_lead_sees_it_on_his_phone(
    pages: Pages, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    path = tmp_path / "circle.ipynb"
    with hx.Lab(pool="inline", owner="dana") as lab:
        record_week(lab, path)
        record(lab, path, 7, 0.88, "unclear", rows="new rows", title=HOSTILE)
        serving = Serving(lab, {"hers": "dana", "his": "omar"})
        try:
            page = pages.open(f"{serving.address}?token=hers&page=Runs")
            page.set_default_timeout(PATIENCE)
            expect(page.get_by_role("row", name=path.name)).to_contain_text("0.880")
            page.get_by_role("button", name=path.name).click()
            page.get_by_text(HOSTILE, exact=True).wait_for()
            expect(page.locator(".score-chart .untrue")).to_have_count(1)
            page.get_by_role("button", name="Diff of v2").click()
            expect(page.locator(".diff-line.added")).to_contain_text("max_depth=2", timeout=PATIENCE)
            page.get_by_role("button", name="Restore v2").click()
            assert "max_depth=7" in path.read_text()
            page.get_by_role("button", name="Yes, restore").click()
            page.get_by_text("Restored v2 in circle.ipynb, as v8").wait_for()
            assert "max_depth=2" in path.read_text()
            screenshot(page, "history 1 restored")

            phone = pages.open(f"{serving.address}?token=his", **PHONE)
            phone.get_by_role("button", name="Diff of v8").tap(timeout=PATIENCE)
            expect(phone.locator(".diff-line.removed")).to_contain_text("max_depth=7", timeout=PATIENCE)
            expect(phone.locator(".cell-node")).to_have_count(3)
            expect(phone.get_by_role("button", name="Restore")).to_have_count(0)
            assert [each for each in seen(phone, "button, select") if each["high"] < THUMB] == []
            screenshot(phone, "history 2 phone")
            for name in ("Run", "Runs", "Compare"):
                tab(phone, name)
                phone.get_by_text(path.name).first.wait_for()
                assert sideways(phone) <= 0, name
        finally:
            serving.close()
    assert pages.errors == []


def test_a_restore_in_the_open_notebook_keeps_her_unsaved_edit_as_a_version(opened: Any) -> None:  # noqa: F811
    call = 'import hexdag_lab as hx\nhx.history("circle.ipynb")'
    book = opened([*cells(2), call])
    page, path, saved = book.page, book.path, book.path.read_bytes()
    store = f"sqlite:///{path.parent}/.hexdag/lab.db"
    with hx.Lab(pool="inline", store=store) as lab:
        # Her notebook is open, so its first version is recorded under a name that it had before.
        record(lab, earlier := path.with_name("old.ipynb"), 1, 0.7)
        earlier.unlink()
        open_history(lab, path).record(read_code(path))
    assert path.read_bytes() == saved
    run_cell(page, 4)
    page.get_by_role("button", name="Restore v1").wait_for()
    book.append(2, "\nunsaved = 1")
    page.get_by_role("button", name="Restore v1").click()
    page.get_by_role("button", name="Yes, restore").click()
    page.get_by_text("Restored v1 in circle.ipynb, as v4").wait_for()
    expect(book.editor(2)).to_have_text(cells(1)[2])
    expect(page.locator(".restored")).to_contain_text("output")
    page.get_by_role("button", name="Diff of v3").click()
    expect(page.locator(".diff-line.added")).to_contain_text("unsaved = 1")
    screenshot(page, "history 3 cell")
    until(lambda: book.saved_text(2) == cells(1)[2], 60)
    assert "max_depth=2 instead of 1" in "".join(book.saved()[4]["outputs"][0]["data"]["text/plain"])
