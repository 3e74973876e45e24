"""The served dashboard when things go wrong: a store that is away or locked, two votes at once, tabs that close."""

from __future__ import annotations

import asyncio
import gc
import logging
import re
import sqlite3
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
from bokeh.client import pull_session
from bokeh.document.callbacks import DocumentCallbackManager
from bokeh.document.events import SessionCallbackAdded
from bokeh.models import ImportedStyleSheet

import hexdag_lab as hx
from hexdag_lab.lab.lab import lab_of
from hexdag_lab.views.notebook.widget import RunWidget
from hexdag_lab.views.session.user_session import Identity, UserSession
from hexdag_lab.views.session.workbench import Workbench
from tests.runtime.kit import open_gate, until

from .conftest import Pages, Process, Serving, Start, approve_button, graph_of, lab_script, open_proposals, tab

pytestmark = [
    pytest.mark.slow,
    pytest.mark.timeout(180),
]


@pytest.fixture
def lab_process(start: Start, tmp_path: Path) -> Process:
    """A lab whose run waits for a decision on one proposal."""
    process = lab_script(start, tmp_path)
    process.line("ready")
    return process


def test_a_store_that_is_away_is_told_and_the_page_goes_on_when_it_is_back(
    lab_process: Process, address: str, pages: Pages, tmp_path: Path
) -> None:
    page = pages.open(address)
    open_proposals(page)
    (tmp_path / ".hexdag").rename(tmp_path / "away")
    page.get_by_text("The store does not answer").wait_for(timeout=15_000)
    page.get_by_text("was deleted or replaced").locator("visible=true").first.wait_for()
    approve_button(page).click()
    page.get_by_role("status").get_by_text("was deleted or replaced").wait_for(timeout=10_000)
    (tmp_path / "away").rename(tmp_path / ".hexdag")
    page.get_by_text("The store does not answer").wait_for(state="detached", timeout=15_000)
    approve_button(page).click()
    assert "True APPLIED" in lab_process.line("ended"), "the lab itself has lived through it"
    tab(page, "History")
    page.get_by_text("extra succeeded").first.wait_for(timeout=15_000)
    assert pages.errors == []


def test_a_vote_while_another_process_locks_the_store_is_answered_in_a_sentence(
    lab_process: Process, address: str, pages: Pages, tmp_path: Path
) -> None:
    page = pages.open(address)
    open_proposals(page)
    with closing(sqlite3.connect(tmp_path / ".hexdag" / "lab.db", isolation_level=None)) as other:
        other.execute("BEGIN EXCLUSIVE")
        approve_button(page).click()
        page.get_by_text("database is locked").locator("visible=true").first.wait_for(timeout=20_000)
        other.execute("ROLLBACK")
    approve_button(page).click()
    assert "True APPLIED" in lab_process.line("ended")


def test_of_two_votes_at_once_one_counts_and_the_other_is_told(
    lab_process: Process, address: str, pages: Pages
) -> None:
    both = [pages.open(address), pages.open(address)]
    for page in both:
        open_proposals(page)
    at = time.time() * 1000 + 1500
    for page, name in zip(both, ("Approve", "Reject"), strict=True):
        button = page.get_by_role("button", name=name).locator("visible=true").last
        button.evaluate("(button, at) => void setTimeout(() => button.click(), at - Date.now())", at)
    lab_process.line("ended")
    for page in both:  # both see the decision
        page.get_by_text(re.compile(r"Applied by|Rejected by")).first.wait_for(timeout=15_000)
    late = re.compile(r"proposal run-1/p1 (is|was) .*propose it again|run run-1 is .*run\.fork")
    give_up = time.monotonic() + 10
    while not any(page.get_by_text(late).count() for page in both) and time.monotonic() < give_up:
        both[0].wait_for_timeout(100)
    told = [page.get_by_text(late).locator("visible=true").count() > 0 for page in both]
    assert sorted(told) == [False, True], "exactly one of them was too late, and reads so"


# -- tabs that close


def waits(gate: str) -> None:
    while not Path(gate).exists():
        time.sleep(0.02)


class Served:
    """A lab in this process whose dashboard is served from a thread of its own."""

    def __init__(self, home: Path) -> None:
        gc.collect()
        gc.freeze()  # `held` need not go through the objects of earlier tests
        self.gate = home / "gate"
        self._others = set(threading.enumerate())  # what earlier tests have left is not this lab's
        self.lab = hx.Lab(pool="inline", store=f"sqlite:///{home}/lab.db", workers=2)
        self.run = self.lab.start(hx.Dag.of(hx.NodeSpec("waits", waits, params={"gate": str(self.gate)})))
        soon = {"unused_session_lifetime_milliseconds": 300, "check_unused_sessions_milliseconds": 100}
        self.serving = Serving(self.lab, {"t": "dana"}, **soon)

    def held(self) -> dict[str, int]:
        """What views hold on to."""
        gc.collect()
        feed = self.run.feed
        names = [thread.name for thread in threading.enumerate() if thread not in self._others]
        return {
            "views": sum(name == "hexdag-view" for name in names),
            "observers": sum(name == "hexdag-observer" for name in names),
            "observing": len(feed._observers),
            "listening": len(feed._readers),
            "sessions": len(self.serving.server.get_sessions("/")),
            "pages": sum(isinstance(thing, Workbench) and thing.user.lab is self.lab for thing in gc.get_objects()),
            "tasks": len(asyncio.all_tasks(self.serving.loop)),
            "timers": sum(type(timer).__name__ == "PeriodicCallback" for timer in gc.get_objects()),
        }

    def close(self) -> None:
        open_gate(self.gate)
        self.run.wait(20)
        self.serving.close()
        self.lab.close()


@pytest.fixture
def served(tmp_path: Path) -> Iterator[Served]:
    found = Served(tmp_path)
    yield found
    found.close()


def open_things(held: dict[str, int]) -> dict[str, int]:
    """What of it only an open page holds."""
    return {what: held[what] for what in ("views", "observers", "sessions", "pages") if held[what]}


def left(before: dict[str, int], held: Callable[[], dict[str, int]]) -> dict[str, int]:
    """What is held beyond what was before, once that is nothing; after a while, what it is then. It may be less: what
    began the server, or an earlier test, ends meanwhile."""
    give_up = time.monotonic() + 60
    while True:
        now = held()
        more = {what: count for what, count in now.items() if count > before.get(what, 0)}
        if not more or time.monotonic() > give_up:
            return more
        time.sleep(0.2)


def test_a_page_that_connects_after_its_session_has_expired_asks_no_other_host(served: Served) -> None:
    def styles() -> list[str]:
        with closing(pull_session(url=served.serving.address, arguments={"token": "t"})) as session:
            return [style.url for style in session.document.select({"type": ImportedStyleSheet})]

    with ThreadPoolExecutor(1) as apart:  # the browser's event loop runs in this thread
        found = apart.submit(styles).result(60)
    assert found
    assert [url for url in found if not url.startswith("static/extensions/panel/")] == []


def test_a_page_goes_on_when_bokeh_loses_a_callback(
    served: Served, pages: Pages, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It does so now and then, when another thread adds one while the server sends changes."""
    page = pages.open(f"{served.serving.address}?token=t&page=Run")
    graph_of(page).wait_for(timeout=30_000)
    tell = DocumentCallbackManager.trigger_on_change

    def lossy(self: Any, event: Any) -> None:
        thread = threading.current_thread()
        # Bokeh applies a page's message on a thread of its loop, and holds the document's lock meanwhile.
        is_of_server = thread is served.serving.thread or thread.name.startswith("asyncio_")
        if is_of_server or not isinstance(event, SessionCallbackAdded):
            tell(self, event)

    monkeypatch.setattr(DocumentCallbackManager, "trigger_on_change", lossy)
    tab(page, "Workers")
    page.get_by_text("inline").first.wait_for(timeout=10_000)
    open_gate(served.gate)
    tab(page, "Runs")
    page.get_by_text("Succeeded").first.wait_for(timeout=10_000)


@pytest.fixture
def unlogged() -> Iterator[None]:
    """pytest's records of what is logged hold on to pages."""
    logging.disable()
    yield
    logging.disable(logging.NOTSET)


@pytest.mark.usefixtures("unlogged")
def test_closed_tabs_leave_nothing_behind(served: Served, pages: Pages) -> None:
    url = f"{served.serving.address}?token=t&page=Run"
    first = pages.open(url)  # what is made once stays
    graph_of(first).wait_for(timeout=30_000)
    first.context.close()
    assert left({}, lambda: open_things(served.held())) == {}, "a page that is closed holds nothing"
    before = served.held()
    tabs = [pages.open(url) for _ in range(4)]
    for page in tabs:
        graph_of(page).wait_for(timeout=30_000)
    until(lambda: [served.held()[what] for what in ("sessions", "views", "listening")] == [4, 4, 4])
    for page in tabs:
        page.context.close()
    assert left(before, served.held) == {}


def test_a_closed_cell_leaves_nothing_behind(served: Served) -> None:
    before, here = served.held(), UserSession(lab_of(served.run), Identity("dana", "notebook"))
    cells = [RunWidget(served.run, here) for _ in range(5)]
    for cell in cells:
        cell.bench.receive({"t": "hello"})  # as the page of a cell does
    until(lambda: served.held()["listening"] == before["listening"] + 5)
    for cell in cells:
        cell.close()
    del cells, cell
    assert left(before, served.held) == {}
