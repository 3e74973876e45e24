"""Cases that listen on real workers, and under services that are killed."""

import os
from pathlib import Path

import pytest

import hexdag_lab as hx
from hexdag_lab.core.machine.invariants import violations
from hexdag_lab.core.runs.shards import MAX_ASKING, MAX_LOSSES
from hexdag_lab.lab.admin.storage_admin import audit
from tests import servers
from tests.queues.groups.desks import add, ask, ask_async, message, open_desk, text_of, until_state
from tests.queues.walking import ME, PATIENCE, lines, mail, write
from tests.runtime.failover import LEADS, STANDS_BY, served

pytestmark = pytest.mark.slow

REPOSITORY = Path(__file__).parents[3]


@pytest.fixture(params=["sqlite", pytest.param("redis", marks=pytest.mark.server)])
def store(request, tmp_path):
    if request.param == "sqlite":
        yield f"sqlite:///{tmp_path}/.hexdag/lab.db"
        return
    server = servers.started("redis", tmp_path / "redis")
    yield server.url
    server.kill()


def assert_no_mail_is_repeated(book, count):
    assert len(lines(book, "mail")) == len(set(lines(book, "mail"))) == count


@pytest.mark.dask
def test_a_killed_worker_loses_no_message_of_its_cases(store, book):
    @hx.node(each="mails")
    def talk(first, book):
        ctx, texts = hx.context(), []
        write(book, f"on {ctx.worker}")
        while (text := text_of(ctx.receive())) != "bye":
            if text == "kill" and not lines(book, "killed"):
                write(book, "killed")
                os._exit(1)
            texts.append(mail(book, ctx.item, text))
        return texts

    tickets = range(12)
    with hx.Lab(workers=2, store=store, owner=ME) as lab:
        desk = open_desk(lab, book, talk)
        add(desk, *(message(ticket, 0) for ticket in tickets), *(message(ticket, 1, "one") for ticket in tickets))
        desk.wait(PATIENCE)
        add(desk, message(0, 2, "kill"))
        desk.wait(2 * PATIENCE)
        add(desk, *(message(ticket, 3, "bye") for ticket in tickets))
        results = desk.wait(2 * PATIENCE)["talk"]
        assert violations(desk.state) == []
    assert results == {**{f"{ticket}/0": ["one"] for ticket in tickets}, "0/0": ["one", "kill"]}
    assert lines(book, "killed")
    assert_no_mail_is_repeated(book, 13)


@pytest.mark.dask
@pytest.mark.parametrize("stage", [ask, ask_async], ids=["sync", "async"])
def test_cases_that_a_full_worker_has_given_back_are_woken(dask, book, stage):
    count = 2 * MAX_ASKING + 20
    with hx.Lab(pool=dask, store="memory://", owner=ME) as lab:
        desk = open_desk(lab, book, stage)
        add(desk, *(message(ticket, 1) for ticket in range(count)))
        desk.wait(PATIENCE)
        desk.feed.wait(lambda state: not all(case.walker for case in state.queue.cases.values()), PATIENCE)
        assert desk.cases.counts == {"listening": count}
        add(desk, *(message(ticket, 2, f"PO-{ticket}") for ticket in range(count)))
        assert desk.wait(PATIENCE)["ask"] == {f"{ticket}/1": f"got PO-{ticket}" for ticket in range(count)}
    assert_no_mail_is_repeated(book, 2 * count)


@pytest.mark.process
def test_a_standby_takes_over_the_cases_that_listen_and_their_deadlines(store, book, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PYTHONPATH", str(REPOSITORY))  # the services import the desk
    with served(tmp_path, store, ("--workers", "1"), ()) as serve:
        leader = serve("up")
        leader.says(LEADS)
        serve("standby").says(STANDS_BY)
        with hx.Lab(store=store, leader=False, owner=ME) as lab:
            desk = open_desk(lab, book, ask)
            add(desk, message("during", 1), message("after", 1))
            desk.wait(PATIENCE)
            add(desk, message("silent", 1, seconds=3))
            until_state(desk, "silent/1", "listening")
            leader.kill()
            add(desk, message("during", 2, "PO-7"))
            until_state(desk, "silent/1", "done")
            add(desk, message("after", 2, "PO-8"))
            results = desk.wait(PATIENCE)["ask"]
    assert results == {"during/1": "got PO-7", "after/1": "got PO-8", "silent/1": "got None"}
    assert_no_mail_is_repeated(book, 6)
    assert audit(store, "desk").findings == ()


@pytest.mark.dask
def test_lost_workers_do_not_add_up_for_a_case_that_listens_in_between(book):
    @hx.node(each="mails")
    def talk(first, book):
        def is_reply(other):
            if len(lines(book, "killed")) < other["kills"]:
                write(book, "killed")
                os._exit(1)
            return other["text"] == "yes"

        return text_of(hx.context().receive(where=is_reply)) if first["id"] == 0 else None

    with hx.Lab(workers=1, store="memory://", owner=ME) as lab:
        desk = open_desk(lab, book, talk)
        add(desk, message("A", 0), message("A", 1, kills=MAX_LOSSES - 1))
        until_state(desk, "A/0", "listening")
        add(desk, message("A", 2, "yes", kills=MAX_LOSSES))
        assert desk.wait(2 * PATIENCE)["talk"]["A/0"] == "yes"
