"""A user's own app under `panel serve`, with a prefix and a stock template."""

from __future__ import annotations

import sys
from pathlib import Path

import pytest
from playwright.sync_api import expect

from tests.browser.accessibility import axe, faults, settled  # noqa: F401  # a fixture

from .conftest import Pages, Start, approve_button, node_of

pytestmark = [pytest.mark.slow, pytest.mark.timeout(240)]
APP = Path(__file__).parents[2] / "notebooks" / "own_app.py"
ENDLESS = """
import threading
import hexdag_lab as hx

def endless():
    threading.Event().wait()

run = hx.Lab(pool="inline").start(hx.Dag.of(endless), run_id="r")
print("started", flush=True)
run.wait()
"""
WATCHING = """
import panel as pn
import hexdag_lab as hx
from hexdag_lab import widgets

run = hx.Lab(leader=False).open_run("r")
pn.Column(widgets.Waves(run), pn.panel(run)).servable()
"""
WHOLE_RUN = """
import panel as pn
import hexdag_lab as hx

lab = hx.Lab(pool="inline", store="memory://")
pn.panel(lab.start(hx.Dag.of(hx.NodeSpec("one", lambda: 1)), goal="Count to one")).servable()
"""


def test_an_own_app_shows_live_waves_and_takes_a_vote(start: Start, port: int, pages: Pages, axe: str) -> None:  # noqa: F811
    where = ["--address=127.0.0.1", f"--port={port}", f"--allow-websocket-origin=127.0.0.1:{port}", "--prefix=team"]
    start("panel", "serve", str(APP), *where).line("process id", 120)
    page = pages.open("about:blank")
    page.set_default_timeout(90_000)
    page.goto(f"http://127.0.0.1:{port}/team/own_app")
    waves = page.get_by_role("region", name="Waves of")
    waves.get_by_text("Wave 2").wait_for()
    assert page.get_by_text("My lab").is_visible()
    node_of(waves, "smooth", "succeeded").click()
    page.wait_for_function("[...Bokeh.documents[0].all_models].some((model) => model.text === 'smooth')")  # the plot
    page.evaluate(axe)
    assert settled(lambda: faults(page, ".hexdag-workbench")) == []
    approve_button(page).click()
    waves.get_by_text("v2", exact=True).wait_for()
    page.get_by_role("table", name="Parameters").wait_for()  # the diff of the new version
    assert waves.get_by_role("button", name="Save report").count() == 0, "a report has more than the app shows"
    assert settled(lambda: faults(page, ".hexdag-workbench")) == []
    assert pages.foreign() == []
    assert pages.errors == []


def test_an_app_without_a_template_fits_a_phone(start: Start, port: int, pages: Pages, tmp_path: Path) -> None:
    app = tmp_path / "app.py"
    app.write_text(APP.read_text().replace('template.BootstrapTemplate(title="My lab", main=main)', "Column(*main)"))
    where = ["--address=127.0.0.1", f"--port={port}", f"--allow-websocket-origin=127.0.0.1:{port}"]
    start("panel", "serve", str(app), *where).line("process id", 120)
    page = pages.open("about:blank")
    page.set_default_timeout(90_000)
    page.goto(f"http://127.0.0.1:{port}/app")
    approve_button(page).wait_for()
    assert "width=device-width" in page.locator("meta[name=viewport]").get_attribute("content")


def test_a_whole_run_in_an_app_saves_its_report(start: Start, port: int, pages: Pages, tmp_path: Path) -> None:
    app = tmp_path / "app.py"
    app.write_text(WHOLE_RUN)
    where = ["--address=127.0.0.1", f"--port={port}", f"--allow-websocket-origin=127.0.0.1:{port}"]
    start("panel", "serve", str(app), *where).line("process id", 120)
    page = pages.open("about:blank")
    page.set_default_timeout(90_000)
    page.goto(f"http://127.0.0.1:{port}/app")
    with page.expect_download() as download:
        page.get_by_role("button", name="Save report").click()
    assert "<title>Count to one</title>" in download.value.path().read_text("utf-8")


def test_a_saved_template_says_that_its_widgets_need_a_server(pages: Pages, tmp_path: Path) -> None:
    import panel as pn

    from hexdag_lab import Lab, widgets

    with Lab(pool="inline", store="memory://") as lab:
        pn.template.VanillaTemplate(main=[widgets.Approvals(lab)]).save(tmp_path / "app.html", resources="inline")
    page = pages.open("about:blank")
    page.context.set_offline(True)
    page.goto((tmp_path / "app.html").as_uri())
    page.get_by_text("needs a running server or kernel").wait_for(timeout=90_000)


def test_an_app_says_so_when_the_program_of_its_run_has_ended(
    start: Start, port: int, pages: Pages, tmp_path: Path
) -> None:
    (tmp_path / "slow.py").write_text(ENDLESS)
    (tmp_path / "app.py").write_text(WATCHING)
    program = start(sys.executable, "slow.py")
    program.line("started")
    where = ["--address=127.0.0.1", f"--port={port}", f"--allow-websocket-origin=127.0.0.1:{port}"]
    start("panel", "serve", "app.py", *where).line("process id", 120)
    page = pages.open(f"http://127.0.0.1:{port}/app")
    expect(node_of(page, "endless", "running")).to_have_count(2, timeout=90_000)
    program.kill()
    expect(page.get_by_text("its program has ended")).to_have_count(2)
    expect(node_of(page, "endless", "interrupted")).to_have_count(2)
    expect(page.get_by_text("Running", exact=True)).to_have_count(0)
