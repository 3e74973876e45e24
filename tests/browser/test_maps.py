"""A map in the dashboard: its box, its items, and its two buttons."""

from __future__ import annotations

from contextlib import closing
from pathlib import Path

import pytest
from playwright.sync_api import expect

import hexdag_lab as hx
from tests.runtime.kit import open_gate, pass_gate, until

from .conftest import Pages, Serving

pytestmark = pytest.mark.timeout(180)


@hx.node
def papers() -> list[str]:
    return [f"<b>paper {number}</b>" for number in range(50)]


@hx.node(each="papers")
def read(paper: str, folder: str) -> int:
    number = hx.context().item
    with Path(folder, "calls").open("a") as calls:
        calls.write(f"{number}\n")
    if number == 49:
        pass_gate(f"{folder}/gate")
    if number == 30 and not Path(folder, "repaired").exists():
        raise ValueError(f"cannot read {paper}")
    return len(paper)


def test_a_map_lists_its_items_and_a_retry_repeats_only_the_failed_one(pages: Pages, tmp_path: Path) -> None:
    def calls() -> list[str]:
        return (tmp_path / "calls").read_text().split()

    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab, closing(Serving(lab, {"t": "dana"})) as serving:
        run = lab.start(hx.Dag.of(papers, read.spec.but(params={"folder": str(tmp_path)})))
        page = pages.open(f"{serving.address}?token=t&page=Run&run={run.id}")
        page.get_by_role("button", name="Table").click(timeout=60_000)
        page.get_by_text("running, 48 of 50, 1 failed").wait_for()
        page.get_by_role("button", name="read", exact=True).click()
        items = page.get_by_role("list", name="Items of read").get_by_role("listitem")
        items.first.get_by_text("ValueError: cannot read <b>paper 30</b>").click()
        items.first.get_by_text("raise ValueError").wait_for()
        expect(items.nth(1)).to_contain_text("running")
        page.get_by_role("button", name="Last page").click()
        page.get_by_text("41 to 50 of 50").wait_for()
        expect(items).to_have_count(10)

        open_gate(tmp_path / "gate")
        (tmp_path / "repaired").touch()
        page.get_by_role("button", name="Retry 1 failed item").click()
        page.get_by_text("succeeded, 50 of 50").wait_for()
        assert calls()[50:] == ["30"]

        page.get_by_role("button", name="Run all items again").click()
        page.get_by_role("button", name="Run 50 items again?").click()
        until(lambda: len(calls()) == 101)
        run.wait(60)
    assert pages.errors == []
