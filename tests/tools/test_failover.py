"""An approval outlives the leader that asked for it. The leader and its standby are real processes."""

from pathlib import Path

import pytest

import hexdag_lab as hx
from tests.runtime.failover import LEADS, STANDS_BY, served
from tests.tools.desk import ME, chat, lines, pay, request, result, send, start

REPOSITORY = Path(__file__).parents[2]


@pytest.mark.slow
def test_an_approval_can_come_after_a_failover(tmp_path, monkeypatch, book, model):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PYTHONPATH", str(REPOSITORY))  # the services import the desk
    store = f"sqlite:///{tmp_path}/.hexdag/lab.db"

    @hx.node
    async def work(book, url):
        pay(book, 10)
        return await send(book, chat(url, "write a reply"))

    with served(tmp_path, store, ("--pool", "inline"), ()) as serve:
        leader = serve("up")
        leader.says(LEADS)
        standby = serve("standby")
        standby.says(STANDS_BY)
        with hx.Lab(store=store, leader=False, owner=ME) as lab:
            run = start(lab, work, book=book, url=model.url)
            proposal = request(lab)
            leader.kill()
            standby.says(LEADS)
            assert lines(book) == ["10"]

            proposal.vote(ME, "approve")
            assert result(run) == "sent"
            assert list(run.proposals) == [proposal.id]
    assert lines(book) == ["10", "draft 1"]
