"""A run as one file: the same views, a slider, nothing asked of any server, and no word of theirs becomes markup."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

import hexdag_lab as hx
from hexdag_lab.views.render import report
from tests.runtime.kit import open_gate, pass_gate

from .conftest import Pages, Serving

NASTY = "</script><script>alert(1)</script><img src=x onerror=alert(2)> one more look \u202e"


def first() -> int:
    print("<b>first</b> is here")
    return 1


def second(first: int, gate: str = "") -> int:
    if gate:
        pass_gate(gate)
    return first + 1


def breaks(first: int) -> int:
    return [1][first]


@pytest.fixture
def file(tmp_path: Path) -> Iterator[Path]:
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        lab.add_agent(hx.Agent("critic"))
        held = hx.NodeSpec("second", second, params={"gate": str(tmp_path / "gate")})
        run = lab.start(hx.Dag.of(first, held, breaks), run_id="r1")
        third = hx.NodeSpec("third", lambda first: 3)
        p = run.propose(hx.Changeset.on(run.dag).add_node(third), by="critic", reason=NASTY)
        p.vote("dana", "approve", NASTY)
        open_gate(tmp_path / "gate")
        with pytest.raises(hx.RunFailed):
            run.wait(30)
        yield run.report(tmp_path / "run.html")


def slide(page: Any, to: str) -> None:
    page.locator("#slider").focus()
    page.keyboard.press(to)


def test_the_file_shows_the_run_and_any_earlier_moment_and_asks_nobody_for_anything(file: Path, pages: Pages) -> None:
    page = pages.open(file.as_uri())
    page.get_by_text("Failed", exact=True).first.wait_for()
    page.locator("#head").get_by_text("4 of 4 done").wait_for()
    page.locator("#graph").get_by_role("button", name="third: succeeded").wait_for()
    assert "third" in page.locator("#events").inner_text()
    slide(page, "Home")
    page.locator("#head").get_by_text("0 of 3 done").wait_for()
    page.locator("#graph").get_by_role("button", name="first: ready").wait_for()
    assert page.locator("#head .chip").inner_text().strip() == "Running"
    assert "third" not in page.locator("#events").inner_text()
    page.get_by_text("No proposals yet").wait_for()
    slide(page, "End")
    page.locator("#cards").get_by_text("Add third").first.wait_for()
    assert [url for url in pages.requests if not url.startswith(("file:", "data:", "blob:"))] == []
    assert pages.errors == []


@pytest.mark.parametrize("width", [1280, 400])
def test_its_beginning_looks_the_same_without_javascript_and_fits_the_screen(file: Path, pages: Pages, width) -> None:
    viewport = {"width": width, "height": 720}
    plain = pages.open(file.as_uri(), java_script_enabled=False, viewport=viewport)
    scripted = pages.open(file.as_uri(), viewport=viewport)
    scripted.locator("#head").wait_for()
    assert "dana approved Add third" in plain.locator("article.reading").inner_text()
    assert plain.locator("article.reading").bounding_box() == scripted.locator("article.reading").bounding_box()
    assert scripted.evaluate("document.documentElement.scrollWidth") <= width


def test_a_button_of_the_dashboard_saves_it(pages: Pages) -> None:
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        lab.start(hx.Dag.of(first), run_id="r1", goal="Count to one").wait(30)
        with closing(Serving(lab, {"t": "dana"})) as serving:
            page = pages.open(f"{serving.address}?token=t&page=Run")
            with page.expect_download() as saved:
                page.get_by_role("button", name="Save report").press("Enter")
            assert saved.value.suggested_filename == "r1-report.html"
            assert "<title>Count to one</title>" in saved.value.path().read_text("utf-8")


def test_below_findings_the_history_is_folded(pages: Pages, tmp_path: Path) -> None:
    with hx.Lab(pool="inline", store="memory://") as lab:
        lab.add_agent(hx.Agent("writer", run=lambda inputs: "Done"))
        run = lab.start(hx.Dag.of(hx.task("writer", "Write")))
        run.wait(30)
        page = pages.open(run.report(tmp_path / "run.html").as_uri())
    page.locator("#graph [data-node=write]").wait_for()
    assert not page.get_by_role("table", name="Versions").is_visible()
    page.get_by_role("heading", name="Versions").click()
    page.get_by_role("table", name="Versions").wait_for()


def test_words_of_others_stay_words(file: Path, pages: Pages) -> None:
    said: list[str] = []
    context = pages.open("about:blank").context
    page = context.new_page()
    page.on("dialog", lambda dialog: said.append(dialog.message))
    page.goto(file.as_uri())
    page.get_by_role("table", name="Versions").get_by_text("one more look").wait_for()
    assert page.locator("img").count() == 0
    assert said == []
    assert "\u202e" not in file.read_text("utf-8")


def test_a_selected_node_shows_its_own_events_and_output(file: Path, pages: Pages) -> None:
    page = pages.open(file.as_uri())
    page.locator("[data-node=first]").click()
    page.get_by_text("Events of first").wait_for()
    lines = page.locator("#events").inner_text().splitlines()
    assert lines
    assert all(re.match(r"\s*\d+ first ", line) for line in lines)
    assert page.locator("#lines").inner_text().strip() == "first | <b>first</b> is here"


def test_playing_goes_from_the_beginning_to_the_end(file: Path, pages: Pages) -> None:
    page = pages.open(file.as_uri())
    page.get_by_role("button", name="Play").click()
    page.locator("#head").get_by_text("0 of 3 done").wait_for()
    page.get_by_role("button", name="Play").wait_for(timeout=30_000)
    assert page.locator("#slider").input_value() == page.locator("#slider").get_attribute("max")


def test_of_a_long_run_the_slider_stops_at_some_moments_and_at_the_last(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(report, "MOST_FRAMES", 4)
    with hx.Lab(pool="inline", store="memory://") as lab:
        run = lab.start(hx.Dag.of(first, second))
        run.wait(30)
        frames, state = report._frames(run.events(), report._Cards("", report._Diffs(), None), None)
        assert len(frames) <= 5
        assert frames[-1]["seq"] == run.seq
        assert state == run.feed.state


def test_results_follow_the_slider_and_the_selection(file: Path, pages: Pages) -> None:
    page = pages.open(file.as_uri())
    page.locator("#results").get_by_text("third").wait_for()
    shown = {section.inner_text().replace("\n", "") for section in page.locator("#results section").all()}
    assert shown == {"first1", "second2", "third3"}
    page.locator("[data-node=second]").click()
    page.get_by_text("Result of second").wait_for()
    assert page.locator("#results .figure").all_inner_texts() == ["2"]
    slide(page, "Home")
    page.get_by_text("No results yet").wait_for()
