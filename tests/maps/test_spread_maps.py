"""A map with `workers=`, on real pools."""

import asyncio
import os
import signal
import threading
import time
from collections import Counter
from itertools import accumulate

import pytest

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import Misbehaviour, ScriptedEndpoint
from hexdag_lab.worker.maps import cpu_watch
from tests.tools.desk import (
    ME,
    chat,
    lines,
    note,
    open_gate,
    pass_gate,
    request,
    requests,
    result,
    start,
    suspended,
    until,
)


@pytest.fixture
def shared_lab(dask):
    with hx.Lab(pool=dask, store="memory://", owner=ME) as made:
        yield made


@pytest.fixture
def own_lab():
    with hx.Lab(workers=2, store="memory://", owner=ME) as made:
        yield made


@hx.tool(approve=True)
def send(book, number):
    note(book, f"sent {number}")


@hx.tool
def reserve(book, number):
    note(book, f"reserved {number}")


def meet(book):
    """Wait until items run on two workers."""
    note(f"{book}-workers", hx.context().task.fence)  # in two regions, they may have the same name
    until(lambda: len(set(lines(f"{book}-workers"))) > 1)


@pytest.mark.parametrize("workers", [0, -1, 2.0, True, "ALL", "4", ["w0"]])
def test_a_bad_number_of_workers_is_refused(workers):
    with pytest.raises(hx.SchemaError, match='1 or more, or "all"'):
        hx.node(each="numbers", workers=workers)(meet)


def test_only_a_map_has_workers():
    with pytest.raises(hx.SchemaError, match="each="):
        hx.node(workers=2)(meet)


@pytest.mark.parametrize("count", [0, 1, 30])
def test_more_workers_than_the_pool_has_run_each_item_once(any_lab, book, count):
    @hx.node(each="numbers", workers=50, cost=1)
    def work(number, book):
        note(book, number)
        return -number

    run = start(any_lab, work, book=book, numbers={f"n{number}": number for number in range(count)})
    assert list(result(run).items()) == [(f"n{number}", -number) for number in range(count)]
    assert run.items("work").results() == result(run)
    assert run.nodes["work"].items == (count, count, {})
    assert len(lines(book)) == run.state.paid == count


def test_retries_and_trials_run_only_their_items(any_lab, book):
    @hx.node(each="numbers", workers=2, retries=1, backoff=0)
    def work(number, book):
        note(book, number)
        if number == 3 and lines(book).count("3") < 3:
            raise ValueError("not yet")
        return number

    @hx.node(name="work", each="numbers", workers=2)
    def doubled(number):
        return 2 * number

    run = start(any_lab, work, book=book, numbers=list(range(8)))
    with pytest.raises(hx.RunFailed, match="item 3 failed"):
        run.wait(30)
    run.retry()
    assert result(run) == list(range(8))
    assert Counter(lines(book)) - Counter("01234567") == {"3": 2}
    assert list(run.try_out(doubled, items=3).changed_items()["after"]) == [2, 4]


@pytest.mark.parametrize("effects", [False, True])
def test_a_raised_budget_repeats_no_call(any_lab, effects):
    @hx.node(each="names", workers=2, concurrency=4, effects=effects)
    def work(name, url):
        return chat(url, f"write to {name}"), chat(url, f"sum up {name}")

    with ScriptedEndpoint("word " * 800) as model:
        run = start(any_lab, work, url=model.url, names=list("abcdefgh"), budget=0.04)
        request(any_lab)
        until(lambda: run.nodes["work"].state != "RUNNING")
        assert run.state.paid <= 0.04
        run.raise_budget(cost=1)
        assert (len(result(run)), len(model.asked)) == (8, 16)


def test_it_is_paced_and_a_wrong_key_stops_it(any_lab):
    @hx.node(each="numbers", workers=2)
    def work(number, url):
        return chat(url, str(number))

    with ScriptedEndpoint(lambda prompt: Misbehaviour(401, b"{}")) as model:
        with pytest.raises(hx.RunFailed, match="refused the key"):
            start(any_lab, work, url=model.url, numbers=list(range(200))).wait(30)
        assert len(model.asked) < 30
    with ScriptedEndpoint(lambda prompt: Misbehaviour(429, b"{}", retry_after=100)) as model:
        run = start(any_lab, work, url=model.url, numbers=[1, 2])
        until(lambda: "paced" in (run.why("work") or ""))
        run.cancel()


@pytest.mark.slow
def test_a_map_that_is_short_of_cpu_says_so(own_lab):
    @hx.node(each="numbers")
    def work(number):
        from hexdag_lab.worker.maps import cpu_watch

        cpu_watch.WINDOW, cpu_watch.BUSY = 0.01, 0.0  # the machine may be busy with other tests
        return sum(range(300_000))

    until(lambda: len(own_lab.workers()) == 2)
    with pytest.warns(Warning, match="work is short of CPU"):
        result(start(own_lab, work, numbers=list(range(40))))


@pytest.mark.dask
def test_concurrency_counts_for_all_workers_and_a_slow_item_holds_up_no_other(shared_lab, book):
    @hx.node(each="numbers", workers="all", concurrency=3)
    async def work(number, book):
        note(book, 1)
        await asyncio.to_thread(meet, book)
        if number == 0:
            await asyncio.to_thread(pass_gate, book)
        note(book, -1)
        return os.getpid()

    run = start(shared_lab, work, book=book, numbers=list(range(30)))
    until(lambda: run.nodes["work"].items.done == 29)
    open_gate(book)
    assert len(set(result(run))) == 2
    assert max(accumulate(map(int, lines(book)))) == 3


@pytest.mark.slow
def test_a_hundred_items_ask_on_all_workers_together(shared_lab, book):
    @hx.node(each="numbers", workers=2)
    def work(number, book):
        meet(book)
        return hx.context().question(f"Number {number}?")

    run = start(shared_lab, work, book=book, numbers=list(range(110)))
    suspended(run)
    assert len(shared_lab.inbox()) == 100
    for count in (100, 10):
        for question in requests(shared_lab, count):
            question.answer(ME, "yes")
    assert result(run) == ["yes"] * 110


@pytest.mark.dask
def test_an_argument_that_pickles_differently_each_time_repeats_no_item(shared_lab, book):
    class Weights:
        def __getstate__(self):
            return {"address": time.time_ns()}

        def __setstate__(self, state):
            note(f"{book}-copies", "read")

    @hx.node
    def weights():
        return Weights()

    @hx.node(each="numbers", workers=2)
    def work(number, weights, book):
        meet(book)
        note(book, number)

    result(shared_lab.start(hx.Dag.of(weights, work), inputs={"book": book, "numbers": list(range(20))}))
    assert len(lines(book)) == 20
    assert len(lines(f"{book}-copies")) <= 5, "it is read by each task, and not for each item"


@pytest.mark.dask
@pytest.mark.parametrize("without", [["w0"], ["w1"], ["w0", "w1"]])
def test_a_worker_without_the_key_leaves_its_items_to_the_others(shared_lab, book, without):
    @hx.node(each="numbers", workers=2)
    def work(number, book, without):
        meet(book)
        return os.environ["NO_SUCH_API_KEY"] if hx.context().worker in without else number

    run = start(shared_lab, work, book=book, without=without, numbers=list(range(20)))
    if len(without) == 1:
        assert result(run) == list(range(20))
    else:
        with pytest.raises(hx.RunFailed, match="NO_SUCH_API_KEY"):
            run.wait(30)
    assert f"worker {without[0]} cannot run the items" in str(run.story("work"))


def test_an_edit_a_restart_and_a_rerun_repeat_no_action_in_any_region(tmp_path, book):
    @hx.node(each="numbers", workers=2)
    def work(number, book):
        meet(book)
        reserve(book, number)
        send(book, number)

    @hx.node(name="work", each="numbers", workers="all")
    def edited(number, book):
        reserve(book, number)
        send(book, number)
        note(f"{book}-ends", number)
        return number

    options = {"regions": {"eu": "inline", "us": "inline"}, "store": f"sqlite:///{tmp_path}/lab.db", "owner": ME}
    with hx.Lab(**options) as lab:
        run = start(lab, work, book=book, numbers=list(range(6)))
        requests(lab, 6)
        run.reload(edited)
        suspended(run)
    with hx.Lab(**options) as lab:
        run = lab.attach(run.id)
        for vote in requests(lab, 6):
            vote.vote(ME, "approve")
        assert result(run) == list(range(6))
        run.rerun("work", items=[4])
        assert result(run) == list(range(6))
    assert sorted(lines(f"{book}-ends")) == list("0123445")
    assert len(set(lines(book))) == len(lines(book)) == 12


@pytest.mark.slow
def test_votes_and_actions_outlive_either_worker(own_lab, book):
    @hx.node(each="numbers", workers=2)
    def work(number, book):
        note(f"{book}-pids", os.getpid())
        meet(book)
        reserve(book, number)
        send(book, number)

    run = start(own_lab, work, book=book, numbers=list(range(12)))
    votes = requests(own_lab, 12)
    for pid in set(lines(f"{book}-pids")):
        suspended(run)
        passes = lines(f"{book}-pids")
        os.kill(int(pid), signal.SIGKILL)
        count = len(passes) + passes.count(pid)
        until(lambda count=count: len(lines(f"{book}-pids")) == count)
    for vote in votes:
        vote.vote(ME, "approve")
    result(run)
    assert len(set(lines(book))) == len(lines(book)) == len(run.actions) == 24


@pytest.mark.slow
def test_an_item_that_kills_its_worker_fails_alone(own_lab):
    @hx.node(each="numbers", workers=2)
    def work(number):
        if number == 5:
            os._exit(1)
        time.sleep(0.02)

    run = start(own_lab, work, numbers=list(range(30)))
    with pytest.raises(hx.RunFailed, match="item 5 failed: its worker has died 4 times"):
        run.wait(120)
    assert run.nodes["work"].items.done == 29


@pytest.mark.slow
def test_workers_with_the_capability_join_and_leave(book):
    from distributed import Client, LocalCluster

    @hx.node(each="numbers", workers="all", requires={"gpu"})
    def work(number, book):
        note(book, hx.context().worker)
        pass_gate(book)
        return number

    options = {"threads_per_worker": 2, "processes": False, "dashboard_address": "127.0.0.1:0"}
    with (
        LocalCluster(n_workers=1, **options) as cluster,
        Client(cluster) as client,
        hx.Lab(pool=client, store="memory://") as lab,
    ):
        cluster.new_spec["options"]["resources"] = {"gpu": 1}
        cluster.scale(2)
        until(lambda: len(lab.workers()) == 2)
        run = start(lab, work, book=book, numbers=list(range(10)))
        until(lambda: lines(book) == ["1"])
        cluster.scale(3)
        until(lambda: lines(book) == ["1", "2"])
        draining = threading.Thread(target=lab.drain, args=["1"])
        draining.start()
        until(lambda: run.state.nodes["work"].spread.shards["1"].is_closing)
        open_gate(book)
        assert result(run) == list(range(10))
        draining.join()
        assert Counter(lines(book)) == {"1": 1, "2": 9}


@pytest.mark.parametrize(
    ("cores", "count", "is_short"), [(1, 100, True), (0.2, 100, False), (4, 100, False), (1, 25, False)]
)
def test_a_long_map_that_fills_one_core_is_short_of_cpu(monkeypatch, cores, count, is_short):
    class Clock:
        now = 0.0

        def monotonic(self):
            self.now += 0.1
            return self.now

        def process_time(self):
            return cores * self.now

    monkeypatch.setattr(cpu_watch, "time", Clock())
    watch = cpu_watch.CpuWatch(count)
    assert any(watch.is_short_after_item() for _ in range(count)) is is_short
