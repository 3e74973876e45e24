"""A queue without a notebook. Its leaders and its Redis are real processes, which are killed."""

from __future__ import annotations

from functools import partial
from pathlib import Path
from unittest import mock

import pytest

import hexdag_lab as hx
from hexdag_lab.lab.admin.storage_admin import audit
from hexdag_lab.lab.connection import connection
from tests import servers
from tests.queues.walking import (
    ME,
    PATIENCE,
    lines,
    mail,
    open_desk,
    request_of,
    solve,
    wait_for_line,
    write,
)
from tests.runtime.failover import LEADS, STANDS_BY, served

pytestmark = [pytest.mark.slow, pytest.mark.process]

REPOSITORY = Path(__file__).parents[2]


@pytest.fixture
def book(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PYTHONPATH", str(REPOSITORY))  # the services import the desk
    return str(tmp_path / "book")


@pytest.fixture
def sqlite(tmp_path):
    return f"sqlite:///{tmp_path}/.hexdag/lab.db"


@pytest.fixture
def redis(tmp_path):
    server = servers.started("redis", tmp_path / "redis")
    yield server
    server.kill()


@hx.node
def tickets(book: str) -> dict[str, int]:
    return {key: int(amount) for _, key, amount in map(str.split, lines(book, "ticket"))}


@hx.node(each="solve")
def late_reply(outcome: str, book: str) -> str:
    key = hx.context().item
    write(book, f"waits {key}")
    wait_for_line(book, "go on")
    return mail(book, key, outcome)


def wait_until_done(desk, count):
    desk.feed.wait(lambda state: state.queue.count("done") + state.queue.count("failed") == count, PATIENCE)
    assert [case.error for case in desk.cases.values() if case.error] == []


def assert_each_acted_once(book, keys):
    for action in ("refund", "mail"):
        assert sorted(line.split()[1] for line in lines(book, action)) == sorted(keys)


@pytest.mark.parametrize("kind", ["sqlite", pytest.param("redis", marks=pytest.mark.server)])
def test_a_standby_polls_and_works_on_while_no_notebook_is_open(request, tmp_path, book, sqlite, kind):
    store = sqlite if kind == "sqlite" else request.getfixturevalue("redis").url
    write(book, "ticket asks 500\nticket begun 1")
    with served(tmp_path, store, ("--workers", "1"), ()) as serve:
        leader = serve("up")
        leader.says(LEADS)
        standby = serve("standby")
        with hx.Lab(store=store, leader=False, owner=ME) as lab:
            desk = open_desk(lab, book, tickets, solve, late_reply, every=1)
            desk.feed.wait(lambda state: state.queue.count("asking"), PATIENCE)
            asked = request_of(desk, "asks").id
        wait_for_line(book, "waits begun")
        standby.says(STANDS_BY)
        leader.kill()
        write(book, "ticket later 2\ngo on")
        wait_for_line(book, "mail later")

        with hx.Lab(store=store, leader=False, owner=ME) as lab:
            desk = open_desk(lab, book, tickets, solve, late_reply, every=1)
            lab.proposal(asked).vote(ME, "approve")
            desk.add({"by-hand": 3})
            wait_until_done(desk, 4)
            assert list(desk.proposals) == [asked]
    assert_each_acted_once(book, ["asks", "begun", "later", "by-hand"])
    assert audit(store, "desk").findings == ()


def test_a_service_is_not_idle_between_two_polls(tmp_path, book, sqlite):
    @hx.node
    def tickets(book):
        write(book, "poll")
        return {"A": 1} if len(lines(book, "poll")) > 3 else {}

    with hx.Lab(pool="inline", store=sqlite, owner=ME) as lab:
        open_desk(lab, book, tickets, solve, every=2)
    with served(tmp_path, sqlite, ("--pool", "inline", "--idle", "0.5"), ()) as serve:
        serve("up")
        wait_for_line(book, "refund A")


@pytest.mark.server
def test_cases_outlast_a_crash_of_redis(book, redis):
    with hx.Lab(pool="inline", store=redis.url, owner=ME) as lab:
        desk = open_desk(lab, book, solve, late_reply, concurrency=1)
        keys = desk.add({"asks": 500, "begun": 1, "waiting": 2})
        wait_for_line(book, "waits begun")
        impatient = partial(connection.answer, timeout=0.5)
        redis.kill()
        write(book, "go on")
        with (
            mock.patch.object(connection, "answer", impatient),
            pytest.raises(TimeoutError, match="check that its store is running"),
        ):
            desk.add({"again": 3})
        redis.start()
        desk.add({"again": 3})
        request_of(desk, "asks").vote(ME, "approve")
        wait_until_done(desk, 4)
    assert_each_acted_once(book, [*keys, "again"])
