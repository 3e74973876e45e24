"""Queues in which all cases fail for a while."""

from __future__ import annotations

import time
from itertools import pairwise

import pytest

import hexdag_lab as hx
from hexdag_lab.core.machine.queues import outages
from hexdag_lab.runtime.notices.notices import as_message, notices
from tests.queues.walking import ME, PATIENCE, lines, open_desk, refund, states, write


@pytest.fixture
def book(tmp_path):
    return str(tmp_path / "book")


@pytest.fixture
def desk(book):
    @hx.node(each="tickets")
    def solve(amount, book):
        if not amount and not lines(book, "up"):
            raise ConnectionError("no mail for ann@example.com")
        return refund(book, hx.context().item, amount)

    with hx.Lab(pool="inline", store="memory://", owner=ME) as lab:
        yield open_desk(lab, book, solve, concurrency=1)


def test_cases_are_tried_at_growing_intervals_until_one_succeeds(desk, book, monkeypatch):
    monkeypatch.setattr(outages, "FIRST_INTERVAL", 0.05)
    desk.add(dict.fromkeys(range(30), 0))
    desk.feed.wait(lambda state: state.queue.count("failed") >= 13, PATIENCE)
    write(book, "up")
    with pytest.warns(UserWarning, match="failed cases"):
        desk.wait(PATIENCE)
    tried = [desk.state.queue.cases[str(number)] for number in range(9, 14)]
    for number, (earlier, later) in enumerate(pairwise(tried)):
        assert later.began_at >= earlier.ended_at + 0.05 * 2**number
    assert (desk.state.queue.outage, desk.cases["29"].state) == (None, "done")


def test_people_are_told_and_a_retry_is_tried_at_once(desk, book, monkeypatch, capsys):
    monkeypatch.setattr(outages, "FIRST_INTERVAL", 1000)
    desk.add(dict.fromkeys(range(15), 0))
    desk.feed.wait(lambda state: state.queue.outage is not None, PATIENCE)
    with pytest.raises(TimeoutError, match="10 cases in a row"):
        desk.wait(0.1)
    assert capsys.readouterr().err.count("10 cases in a row") == 1
    (notice,) = notices(desk.state, time.time())
    title, text = as_message(notice.body)
    assert "outage" in title
    assert "ann@" not in text
    write(book, "up")
    desk.retry()
    assert len(desk.wait(PATIENCE)["solve"]) == 15
    assert not any(notices(desk.state, time.time()))


def test_a_tried_case_that_asks_holds_up_no_other(desk, monkeypatch):
    monkeypatch.setattr(outages, "FIRST_INTERVAL", 0.01)
    desk.add({**dict.fromkeys(range(10), 0), "large": 500, "small": 5})
    desk.wait_for_inbox(PATIENCE)
    assert (states(desk)["large"], states(desk)["small"]) == ("asking", "done")


def test_failures_with_a_success_between_them_are_no_outage(desk):
    desk.add(dict(enumerate([0] * 9 + [5] + [0] * 9)))
    desk.wait_for_inbox(PATIENCE)
    assert desk.state.queue.outage is None
