"""The leader packs the older records and events of a large map. Nothing that a user sees depends on that."""

import tempfile

import pytest

import hexdag_lab as hx
from hexdag_lab.core.base.persistent import packed
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.evolve import replayed
from hexdag_lab.runtime.journal import event_pages
from hexdag_lab.runtime.journal.journal import EventHistory
from hexdag_lab.support.interpreter_settings import Borrowed
from hexdag_lab.worker.reporter import attempt_calls
from tests.lab.conftest import until
from tests.model_calls.billing import ask

EVENTS = [ev.CallsReserved(seq, 0.0) for seq in range(1, 41)]


@pytest.fixture(autouse=True)
def small_pages(monkeypatch):
    monkeypatch.setattr(packed, "GENERATION", 2)
    monkeypatch.setattr(event_pages, "RECENT", 2)
    monkeypatch.setattr(event_pages, "PAGE", 4)


def test_packed_calls_are_replayed_and_listed(inline_lab, model):
    @hx.node(each="numbers")
    def read(number, url):
        return ask(url, number)

    run = inline_lab.start(hx.Dag.of(read), inputs={"url": model.url, "numbers": list(range(12))})
    answers = run.wait(60)["read"]

    @hx.node(each="numbers")
    def read(number, url):
        return ask(url, number) + "!"

    run.reload(read, rerun=True).wait(60)
    assert run.wait(60)["read"] == [f"{answer}!" for answer in answers]
    assert [call.replayed for call in run.calls] == [False] * 12 + [True] * 12
    inline_lab.close()
    assert replayed(run.feed.events).ledger == run.feed.state.ledger


def past_of_events():
    past = EventHistory(unread=5, read=lambda: EVENTS[:5])
    for event in EVENTS[5:]:
        past.extend([event])
    return past


@pytest.mark.parametrize("index", [0, 9, -1, slice(None), slice(3, 20, 3), slice(30, 7, -2), slice(9, 2), slice(7, 99)])
def test_events_are_read_as_from_a_list(index):
    assert past_of_events()[index] == EVENTS[index]
    assert past_of_events().first(25)[index] == EVENTS[:25][index]


def test_older_events_leave_the_memory_unless_there_is_no_room_on_the_disk(monkeypatch, tmp_path):
    assert past_of_events()[9] is not EVENTS[9]
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path / "missing"))
    assert past_of_events()[9] is EVENTS[9]


def test_a_crowd_of_calls_gives_the_garbage_collector_its_settings_back(inline_lab, model, monkeypatch):
    settings = []
    monkeypatch.setattr(attempt_calls, "CROWD", 1)
    monkeypatch.setattr(attempt_calls, "garbage", Borrowed(lambda: "usual", settings.append, lambda usual: "rare"))
    inline_lab.start(hx.Dag.of(hx.node(name="one")(lambda url: ask(url, "hello"))), {"url": model.url}).wait(60)
    until(lambda: settings == ["rare", "usual"])
