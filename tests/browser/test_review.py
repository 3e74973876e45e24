"""A study in a browser: its board, and its proposal from Decide to the approval."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import closing

import pytest
from playwright.sync_api import expect

import hexdag_lab as hx
from hexdag_lab.views.model import board
from hexdag_lab.views.render.module import bundle_text
from tests.browser.accessibility import axe, faults, no_faults, settled  # noqa: F401  # a fixture
from tests.browser.phone import sideways
from tests.lab.study.conftest import DAG, improved, slope

from .conftest import PHONE, Pages, Serving

pytestmark = pytest.mark.timeout(120)
MARKUP = "<img src=x onerror=alert(1)>"
LONG = "def features(rows):\n" + "".join(f"    x{n} = {n}  # {MARKUP}\n" for n in range(25)) + "    return rows\n"


def serving_a_lab() -> Iterator[tuple[hx.Lab, str]]:
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        serving = Serving(lab, {"t": "dana"})
        yield lab, f"{serving.address}?token=t"
        serving.close()


served = pytest.fixture(serving_a_lab, scope="module", name="served")
own_lab = pytest.fixture(serving_a_lab, name="own_lab")


def opened(lab: hx.Lab) -> tuple[hx.Run, hx.Study]:
    run = lab.start(DAG)
    run.wait(30)
    return run, improved(run, sandbox=False)


def test_a_study_is_read_and_approved_in_two_taps_and_no_button_covers_its_diff(
    served: tuple[hx.Lab, str],
    pages: Pages,
    axe: str,  # noqa: F811
) -> None:
    lab, address = served
    _, study = opened(lab)
    study.submit(code={"features": LONG}, **slope(3.0), reason=MARKUP).wait(30)
    p = study.propose()
    page = pages.open(address, **PHONE)
    expect(page.get_by_role("group", name="Evidence")).to_contain_text("Better", timeout=30_000)
    approve = page.get_by_role("button", name="Approve")
    assert approve.count() == 0, "Decide shows no diff of it"
    page.get_by_role("button", name="Review").tap()
    page.wait_for_url(re.compile("page=Review.*proposal="))
    expect(page.locator(".diff-line.added").last).to_be_attached()
    wanted = [line for line in p.diff.splitlines() if not line.startswith(("--- ", "+++ ", "@@"))]
    assert page.locator(".diff-line").all_text_contents() == wanted
    reading, buttons = (page.locator(part).bounding_box() for part in (".reading", ".review > footer"))
    assert reading["y"] + reading["height"] <= buttons["y"] < PHONE["viewport"]["height"] - buttons["height"]
    page.get_by_role("button", name="Read the rest of the diff").tap()
    expect(page.locator(".py-keyword").first).to_be_in_viewport()
    assert (p.state, page.locator("img").count()) == ("OPEN", 0)
    no_faults(page, axe)
    approve.tap()
    page.get_by_text("Applied by dana as v2").wait_for()
    assert (p.state, pages.errors, pages.foreign()) == ("APPLIED", [], [])


def test_a_late_reviewer_asks_for_changes_and_sees_the_revision_in_its_thread(pages: Pages) -> None:
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        _, study = opened(lab)
        study.submit(**slope(2.0)).wait(30)
        first = study.propose()
        with closing(Serving(lab, {"m": "marie"})) as serving:
            page = pages.open(f"{serving.address}?token=m")
            page.get_by_text("Review", exact=True).first.click(timeout=30_000)
            expect(page.get_by_text("Its owner can add you")).to_be_visible()
            lab.add_agent(hx.HumanAgent("marie"))
            page.get_by_label("Reason").fill("try 3")
            page.get_by_role("button", name="Ask for changes").click()
            expect(page.get_by_text("has reopened for up to 99 experiments")).to_be_visible()
            study.submit(**slope(3.0)).wait(30)
            second = study.propose()
            page.get_by_role("button", name=second.id).click()
            expect(page.get_by_text("marie asked for changes to")).to_be_visible()
            assert ("token" in page.url, first.state) == (False, "SUPERSEDED")


def test_a_board_is_live_shows_text_as_text_and_proposes(
    served: tuple[hx.Lab, str],
    pages: Pages,
    axe: str,  # noqa: F811
) -> None:
    lab, address = served
    _, study = opened(lab)
    page = pages.open(f"{address}&page=Studies&study={study.id}")
    page.get_by_text("No experiment yet.").wait_for(timeout=30_000)
    study.submit(**slope(3.0), reason=MARKUP)
    study.submit(code={"predict": f"def predict(features):\n    print('{MARKUP}')\n    return 1 / 0\n"}).wait(30)
    page.get_by_role("row", name=re.compile("e2 Failed")).click()
    selected = page.get_by_role("region", name="Experiment e2")
    expect(selected).to_contain_text("ZeroDivisionError")
    selected.get_by_role("button", name="Output").click()
    expect(selected.locator(".outputs")).to_contain_text(MARKUP)
    no_faults(page, axe)
    page.get_by_role("button", name="Propose best (e1)").click()
    page.get_by_role("button", name="End the study and propose e1?").click()
    page.get_by_role("button", name=re.compile("^Review ")).wait_for(timeout=30_000)
    assert (page.locator("img").count(), pages.errors, pages.foreign()) == (0, [], [])
    study.proposal.withdraw()


@pytest.mark.slow
def test_a_board_stops_discards_and_extends(served: tuple[hx.Lab, str], pages: Pages) -> None:
    lab, address = served
    _, study = opened(lab)
    study.submit(**slope(3.0)).wait(30)
    trains = "def predict(features):\n    import time\n    print('loss 5.0', flush=True)\n    time.sleep(600)\n"
    running = study.submit(code={"predict": trains})
    page = pages.open(f"{address}&page=Studies&study={study.id}")
    page.get_by_role("button", name="Discard e1").click(timeout=30_000)
    page.get_by_role("button", name="Discard e1 and all that builds on it?").click()
    page.get_by_role("row", name=re.compile("e1 Discarded")).wait_for()
    page.get_by_role("row", name=re.compile("e2 Running")).click()
    selected = page.get_by_role("region", name="Experiment e2")
    selected.get_by_role("button", name="Output").click()
    expect(selected.locator(".outputs")).to_contain_text("loss 5.0")
    selected.get_by_role("button", name="Cut e2 short").click()
    selected.get_by_role("button", name="Stop e2?").click()
    expect(selected).to_contain_text("dana stopped it")
    page.get_by_text("More experiments or time").click()
    page.get_by_role("button", name="Extend").click()
    expect(page.locator(".limits")).to_contain_text("of 150")
    assert (running.state, study.best, pages.errors) == ("FAILED", "baseline", [])
    study.stop()


#: The numbers that take more than one line, leave the screen, or are cut off by their cell.
BROKEN = """(figures) => figures.filter((figure) => figure.checkVisibility() && figure.textContent).filter((figure) => {
  const limit = figure.closest("td, .evidence, .limits, .panel").getBoundingClientRect().right;
  return figure.getClientRects().length > 1 || figure.getBoundingClientRect().right > Math.min(limit, innerWidth);
}).map((figure) => figure.textContent)"""


@pytest.mark.slow
def test_on_a_phone_no_number_of_a_study_wraps_or_overflows(served: tuple[hx.Lab, str], pages: Pages) -> None:
    lab, address = served
    _, study = opened(lab)
    for value in (1e19, 3 + 1e-12, -123456789012.0):
        study.submit(**slope(value), base="baseline").wait(30)
    p = study.propose("e3")
    page = pages.open("about:blank", **PHONE)
    for place, words in ((f"Review&proposal={p.id}", "Worse"), (f"Studies&study={study.id}", "Reproducible")):
        page.goto(f"{address}&page={place}")
        page.get_by_text(words).first.wait_for(timeout=30_000)
        for width in (390, 360):
            page.set_viewport_size({"width": width, "height": 800})
            figures = page.locator(".figure-text")
            assert figures.count() > 8
            assert (figures.evaluate_all(BROKEN), sideways(page)) == ([], 0), (place, width)
    assert pages.errors == []
    p.withdraw()


MOUNT = """async ([code, head]) => {
  const { board, diff } = await import(URL.createObjectURL(new Blob([code], { type: "text/javascript" })));
  const root = document.body.attachShadow({ mode: "open" });
  const rows = Array.from({ length: 1001 }, (_, n) => ({ id: n ? `e${n}` : "baseline", number: n, by: "bot", error: "",
    parent: n ? "baseline" : "", reason: "", state: "succeeded", score: (n * 37) % 1001, seconds: 1 }));
  window.said = [];
  window.parts = [board(root, (message) => said.push(message.t)), diff(root), diff(root)];
  parts[0].receive({ t: "ledger", study: head.id, seq: 0, error: "", head, rows });
  const source = ["--- a/x", "+++ b/x", "@@ -1 +1 @@", "-x = 1", "+x = 2"];
  for (const one of parts.slice(1)) one.update({ source, unseen: [] });
}"""


def test_components_stand_in_any_element_and_a_long_ledger_draws_only_rows_in_sight(
    served: tuple[hx.Lab, str], pages: Pages
) -> None:
    run, study = opened(served[0])
    page = pages.open("about:blank")
    page.evaluate(MOUNT, [bundle_text("workbench"), board.head(run.feed.state, study.feed.state, study.id)])
    page.locator(".diff-row").last.scroll_into_view_if_needed()
    expect(page.locator(".diff-line.added mark")).to_have_text(["2", "2"])
    rows = page.locator("tbody tr[aria-rowindex]")
    expect(rows.first).to_contain_text("e1000")
    page.get_by_role("button", name="Score").click()
    expect(rows.first.locator(".of-score")).to_have_text("1")
    page.locator(".ledger .hx-table").evaluate("(box) => box.scrollTo(0, box.scrollHeight)")
    expect(rows.last.locator(".of-score")).to_have_text("1,000")
    assert rows.count() < 40
    assert page.evaluate(
        "parts.forEach((one) => one.dispose()), [document.body.shadowRoot.innerHTML, said.at(-1)]"
    ) == [
        "",
        "bye",
    ]


@pytest.mark.slow
def test_the_first_screen_of_a_review_has_the_verdict_the_start_of_the_diff_and_the_buttons(own_lab, pages) -> None:
    lab, address = own_lab
    for number in range(5):  # many votes and many steps must not push the diff down
        lab.add_agent(hx.Agent(f"adviser{number}", role="executor", vote=lambda context: True))
    _, study = opened(lab)
    for value in (1.5, 2.0, 2.5, 2.8, 3.0):
        study.submit(**slope(value), reason="a steeper line, because the residuals still grow with x").wait(30)
    study.submit(code={"features": LONG}).wait(30)
    p = study.propose("e6")
    page = pages.open(f"{address}&page=Review&proposal={p.id}", viewport={"width": 1280, "height": 800})
    expect(page.locator(".vote")).to_have_count(5, timeout=30_000)
    expect(page.locator(".steps li")).to_have_count(6)
    buttons = page.locator(".review > footer").bounding_box()
    for part in (page.locator(".evidence .pill"), page.locator(".diff-head").first, page.locator(".diff-row").nth(9)):
        box = part.bounding_box()
        assert 0 <= box["y"] < box["y"] + box["height"] <= buttons["y"]
    for name in ("Approve", "Reject", "Ask for changes"):
        expect(page.get_by_role("button", name=name)).to_be_in_viewport(ratio=1)
    p.withdraw()
