"""Every page at the width of a desktop, a tablet and a phone: nothing is cut off, covers its neighbour or makes the
page scroll sideways, and what decides is on the first screen.

These facts are compared in place of stored pictures: text has another size on each machine, as pages use its own font.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

import pytest
from pydantic import BaseModel

import hexdag_lab as hx
from hexdag_lab.views.session.workbench import PAGES
from tests.depth import either
from tests.runtime.kit import until

from .conftest import PHONE, Pages, Serving, approve_button, tab

pytestmark = pytest.mark.timeout(180)
SCREENS = {
    "1280": {"viewport": {"width": 1280, "height": 800}},
    "700": {"viewport": {"width": 700, "height": 900}},
    "390": PHONE,
}

FAULTS = """() => {
  const deep = function* (root) {
    for (const e of root.querySelectorAll("*")) { yield e; if (e.shadowRoot) yield* deep(e.shadowRoot); } };
  const words = (e) => (e.textContent || e.placeholder || e.value || e.tagName).trim().slice(0, 40);
  const seen = (e) => e.checkVisibility({ visibilityProperty: true }) && e.getBoundingClientRect().width > 1;
  const common = (a, b) => Math.min(Math.min(a.right, b.right) - Math.max(a.left, b.left),
                                    Math.min(a.bottom, b.bottom) - Math.max(a.top, b.top));
  const above = ".version, .badge, .box-search, [type=range]"; // these lie over others on purpose
  const { scrollWidth } = document.scrollingElement, faults = [];
  if (scrollWidth > document.documentElement.clientWidth) faults.push("the page scrolls sideways");
  for (const e of [...deep(document)].filter((e) => e.matches("button, select, h2, h3, dt, th, .chip") && seen(e))) {
    const text = document.createRange(), box = e.getBoundingClientRect();
    text.selectNodeContents(e);
    const lines = new Set([...text.getClientRects()].map((line) => Math.round(line.top / 8)));
    if (lines.size > 3 && !e.matches("h2, h3")) faults.push(`letters below each other: ${words(e)}`);
    const whole = e.scrollWidth <= e.clientWidth + 1 || !e.matches("button:not([role=tab]), .chip");
    if (!whole) faults.push(`cut off: ${words(e)}`);
    for (const other of e.parentElement?.children ?? []) {
      if (other === e || e.matches(above) || other.matches(above) || !seen(other)) continue;
      if (common(box, other.getBoundingClientRect()) > 2) faults.push(`${words(e)} covers ${words(other)}`);
    }
  }
  return faults; }"""


class Publish(BaseModel):
    title: str = "The report of November"
    copies: int = 2
    public: bool = False


def load() -> int:
    print("1797 rows")
    return 1797


def fit(load: int, rate: float = 0.5, epochs_before_stopping: int = 10) -> dict[str, float]:
    return {"score": load * rate}


def calibrate(load: int) -> float:
    return load / 0


def publish(load: int) -> str:
    title: str = hx.context().question("How shall the report be published?", form=Publish).title
    return title


@pytest.fixture(scope="module")
def address() -> Iterator[str]:
    """A run with something of everything: results, a failure, a question with a form, three proposals."""
    with hx.Lab(pool="inline", store="memory://", owner="dana", workers=2) as lab:
        lab.add_agent(hx.Agent("Explorer"))
        fits = [hx.NodeSpec(f"fit_{n}", fit, params={"rate": n / 8}) for n in range(9)]
        run = lab.start(hx.Dag.of(load, calibrate, publish, *fits), run_id="digits-search")
        until(lambda: run.feed.state.open_questions() and run.nodes["fit_8"].state == "SUCCEEDED")
        base = hx.Changeset.on(run.dag)
        more = base
        for n in range(10, 16):
            more = more.add_node(hx.NodeSpec(f"fit_{n}", fit, params={"rate": n / 8}))
        run.propose(more, by="Explorer", reason="0.960 is the best score so far, and its neighbours are untried")
        again = hx.NodeSpec("fit_5", fit, params={"rate": 0.7})
        run.propose(base.replace_node("fit_5", again, finished="rerun"), by="Explorer")
        run.propose(base.remove_node("fit_1", finished="keep"), by="Explorer").vote("dana", "reject", "I need it")
        serving = Serving(lab, {"t": "dana"})
        yield f"{serving.address}?token=t"
        serving.close()


@pytest.mark.parametrize("width", either(["1280", "390"], list(SCREENS)))
def test_nothing_is_cut_off_or_covered_and_what_decides_is_on_the_first_screen(
    address: str, pages: Pages, width: str
) -> None:
    page, found = pages.open(f"{address}&page=Decide", **SCREENS[width]), dict[str, list[str]]()
    for name in (page_name for page_name in PAGES if page_name not in ("Drafts", "Studies")):  # there are none
        tab(page, name)
        page.wait_for_url(re.compile(rf"page={name}\b"))
        page.get_by_text("Loading …").wait_for(state="detached")
        found[name] = page.evaluate(FAULTS)
        if name in ("Decide", "Run"):  # the question is open, and each proposal has a line
            page.locator(".decision-lines").get_by_role("button").first.click()
            box = approve_button(page).bounding_box()
            found[name] += (
                [] if box["y"] + box["height"] <= page.viewport_size["height"] else ["Approve is below the fold"]
            )
    tab(page, "Run")
    page.get_by_role("button", name="1 failed", exact=True).click()
    page.get_by_text("division by zero").first.wait_for()
    for name in ("Log", "Results", "History"):
        tab(page, name)
        found[name] = page.evaluate(FAULTS)
    assert {name: faults for name, faults in found.items() if faults} == {}
    assert pages.errors == []
