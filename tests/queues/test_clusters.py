"""A queue whose workers come, leave and are killed."""

from __future__ import annotations

import os
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import pytest

import hexdag_lab as hx
from tests.model_calls.billing import MODELS, Model, ask_async
from tests.queues.walking import ME, PATIENCE, lines, mail, open_desk, refund, request_of, wait_for_line, write
from tests.runtime.kit import until

pytestmark = [pytest.mark.dask, pytest.mark.slow]

TURNS = 3


@pytest.fixture
def book(tmp_path):
    return str(tmp_path / "book")


@pytest.mark.filterwarnings("ignore:.*settings:UserWarning")
def test_cases_follow_a_cluster_that_grows_and_shrinks(book):
    from distributed import Client, LocalCluster

    @hx.node(each="tickets")
    def solve(amount, book):
        context = hx.context()
        paid = refund(book, context.item, amount)
        write(book, f"on {context.worker}")
        wait_for_line(book, "go on")
        return mail(book, context.item, paid)

    with (
        LocalCluster(n_workers=1, threads_per_worker=1, host="127.0.0.1", dashboard_address="127.0.0.1:0") as cluster,
        Client(cluster) as client,
        hx.Lab(pool=client, store="memory://", owner=ME) as lab,
        ThreadPoolExecutor() as threads,
    ):
        desk = open_desk(lab, book, solve)
        desk.add({"asks": 500, **dict.fromkeys(range(12), 1)})
        until(lambda: len(lines(book, "on 0")) == 4)
        cluster.scale(2)
        wait_for_line(book, "on 1")

        drained = threads.submit(lab.drain, "0", timeout=PATIENCE)
        desk.feed.wait(lambda state: any(walker.is_closing for walker in state.queue.walkers.values()), PATIENCE)
        write(book, "go on")
        drained.result()
        desk.wait_for_inbox(PATIENCE)
        assert len(lines(book, "on 0")) == 4

        desk.add({"asks-too": 500})
        desk.wait_for_inbox(PATIENCE)
        cluster.scale(0)
        until(lambda: not client.nthreads() and not cluster.workers)
        for key in ("asks", "asks-too"):
            request_of(desk, key).vote(ME, "approve")
        desk.add({"late": 1})
        cluster.scale(1)
        desk.wait(PATIENCE)
        assert (desk.cases.counts, len(desk.proposals)) == ({"done": 15}, 2)
    assert len(lines(book, "refund")) == len(lines(book, "mail")) == 15


def test_conversations_go_through_three_kills_and_a_change_and_repeat_no_write(book, tmp_path):
    @hx.node(each="customers")
    async def support(is_fatal, book, url, policy="old"):
        key = hx.context().item
        for turn in range(TURNS):
            mail(book, f"{key}.{turn}", f"{policy} {await ask_async(url, f'{policy} {key} {turn}')}")
            if is_fatal and not lines(book, f"kill {key}"):
                write(book, f"kill {key}")
                os._exit(1)

    with Model() as model, hx.Lab(workers=1, store=tmp_path / "lab.db", owner=ME, models=MODELS) as lab:
        desk = lab.queue("desk", hx.Dag.of(support), inputs={"book": book, "url": model.url}, concurrency=4)
        change = desk.set_params("support", {"policy": "new"})
        desk.add({number: number in (2, 9) for number in range(12)})
        wait_for_line(book, "kill")
        change.vote(ME, "approve")
        change.wait(PATIENCE)
        desk.add({12: True, 13: False})
        assert desk.wait_for_inbox(3 * PATIENCE) == []
        policies = {key: ("old", "new")[case.version - 1] for key, case in desk.cases.items()}
    written = Counter(tuple(line.split()[1:3]) for line in lines(book, "mail"))
    assert written == {(f"{key}.{turn}", policies[key]): 1 for key in policies for turn in range(TURNS)}
    assert (len(lines(book, "kill")), policies["2"], policies["13"]) == (3, "old", "new")


@pytest.mark.filterwarnings("ignore:.*settings:UserWarning")
def test_cases_that_wait_on_one_worker_get_all_the_room_beside_an_idle_one(book):
    from distributed import Client, LocalCluster

    @hx.node(each="mails", concurrency=4)
    def chat(first, book):
        context = hx.context()
        context.receive()
        write(book, f"got one on {context.worker}")
        wait_for_line(book, "go on")

    with (
        LocalCluster(n_workers=1, threads_per_worker=1, host="127.0.0.1", dashboard_address="127.0.0.1:0") as cluster,
        Client(cluster) as client,
        hx.Lab(pool=client, store="memory://", owner=ME) as lab,
    ):
        desk = lab.queue("desk", hx.Dag.of(chat), inputs={"book": book}, group="ticket")
        desk.add({f"{ticket}/1": {"ticket": ticket} for ticket in "ABCD"})
        desk.feed.wait(lambda state: state.queue.count("listening") == 4, PATIENCE)
        cluster.scale(2)
        desk.feed.wait(lambda state: state.slots == 2, PATIENCE)
        desk.add({f"{ticket}/2": {"ticket": ticket} for ticket in "ABCD"})
        desk.feed.wait(lambda state: state.queue.count("running") > 0, PATIENCE)
        running = desk.state.queue.count("running")
        write(book, "go on")
        desk.wait(PATIENCE)
        assert running == 4
        assert len(lines(book, "got one on 0")) == 4
