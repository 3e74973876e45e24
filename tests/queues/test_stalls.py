"""People hear of it when cases cannot go on, although none has failed."""

from __future__ import annotations

import time

import pytest

import hexdag_lab as hx
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.machine.queues import evolve_queue
from hexdag_lab.core.machine.queues.state import LoadFailure
from hexdag_lab.core.machine.queues.troubles import load_failures
from hexdag_lab.core.runs.failure import Failure
from hexdag_lab.core.runs.run import RunStatus
from hexdag_lab.core.runs.shards import MAX_LOSSES
from hexdag_lab.runtime.notices.notices import as_message, notices
from hexdag_lab.views.model.queue_panel import queue_head
from tests.queues.walking import (
    ME,
    PATIENCE,
    change_to,
    lines,
    open_desk,
    refund,
    request_of,
    settle,
    write,
)


@pytest.fixture
def book(tmp_path):
    return str(tmp_path / "book")


def only_notice(desk):
    desk.feed.wait(lambda state: any(notices(state, time.time())), PATIENCE)
    (notice,) = notices(desk.state, time.time())
    text = " ".join(as_message(notice.body))
    assert "ann@" not in text
    return text


def test_an_approved_case_whose_old_version_cannot_be_loaded(tmp_path, book, monkeypatch, capsys):
    def connect():
        assert len(lines(book, "switch")) != 1, "no login for ann@example.com"

    @hx.node(each="tickets", setup=connect)
    def solve(ticket, book):
        return refund(book, "A", ticket)

    @hx.node(each="tickets")
    def ignore(ticket, book):
        return None

    monkeypatch.setattr(evolve_queue, "FIRST_RELOAD", 0.01)
    store = f"sqlite:///{tmp_path}/lab.db"
    with hx.Lab(pool="inline", store=store, owner=ME) as lab:
        desk = open_desk(lab, book, solve)
        desk.add({"A": 500})
        settle(desk)
        change_to(desk, ignore)
    write(book, "switch off")
    with hx.Lab(pool="inline", store=store, owner=ME) as lab:
        desk = lab.queue("desk")
        request_of(desk, "A").vote(ME, "approve")
        desk.feed.wait(lambda state: bool(state.queue.unloadable), PATIENCE)
        assert "cannot load v1" in only_notice(desk)
        assert "v1 cannot be loaded" in queue_head(desk.state)["warnings"][0]
        with pytest.raises(TimeoutError, match="no login"):
            desk.wait(0.1)
        assert capsys.readouterr().err.count("v1 cannot be loaded") == 1
        write(book, "switch on")
        assert desk.wait_for_inbox(PATIENCE) == []
        assert not any(notices(desk.state, time.time()))
    assert lines(book, "refund") == ["refund A 500"]


def test_a_failed_node_that_every_case_needs(lab, book):
    def prices(book):
        assert lines(book), "no login for ann@example.com"

    @hx.node(each="tickets")
    def solve(ticket, prices):
        return ticket

    desk = open_desk(lab, book, prices, solve)
    desk.add({"A": 5})
    assert "prices has failed" in only_notice(desk)
    write(book, "up")
    assert desk.retry("prices").wait(PATIENCE) == "APPLIED"
    assert desk.wait(PATIENCE)["solve"] == {"A": 5}
    assert not any(notices(desk.state, time.time()))


@pytest.mark.parametrize(("losses", "is_reported"), [(2, False), (MAX_LOSSES, True)])
def test_a_version_is_blamed_for_lost_workers_only_if_that_keeps_happening(losses, is_reported):
    with hx.Lab(pool="inline", store="memory://") as lab:
        desk = lab.queue("desk", hx.Dag.of(hx.NodeSpec("solve", lambda ticket: ticket, each="tickets")))
        desk.pause()
        desk.add({"T1": "tea"})
        state = desk.state
    failed = LoadFailure(Failure("AttemptLost", "its worker is gone"), frozenset(), losses, None, 0.0)
    state = state._replace(status=RunStatus.RUNNING, queue=state.queue._replace(unloadable=FrozenDict({"1": failed})))
    assert bool(load_failures(state)) == is_reported
