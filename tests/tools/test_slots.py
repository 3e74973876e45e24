"""What waits in place holds up neither its slot, nor its event loop, nor a thread pool."""

import asyncio
import os
import random
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from functools import cache
from multiprocessing.pool import ThreadPool
from pathlib import Path

import anyio
import pytest

import hexdag_lab as hx
from hexdag_lab.runtime.pools.dask.pool import DaskPool
from hexdag_lab.runtime.pools.dask.tasks import Bundler
from hexdag_lab.testing.endpoint import ScriptedEndpoint
from hexdag_lab.worker.process import shared_loop, slots
from tests.tools.desk import (
    ME,
    PATIENCE,
    chat,
    lines,
    note,
    open_gate,
    pass_gate,
    pay,
    refund,
    request,
    requests,
    result,
    send,
    start,
    suspended,
    until,
)


@pytest.fixture(scope="module", params=["inline", pytest.param("dask", marks=[pytest.mark.dask, pytest.mark.slow])])
def one_slot(request):
    with hx.Lab(pool=request.param, workers=1, store="memory://", owner=ME) as made:
        yield made


@pytest.fixture(params=["shared loop", "own loop"])
def either_loop(request, monkeypatch):
    monkeypatch.setattr(shared_loop, "OVERTAKE_AFTER", 0.2)
    monkeypatch.setattr(slots.SlotClaim, "blocks", request.param == "own loop")


def approve(lab, count=1):
    for vote in requests(lab, count):
        vote.vote(ME, "approve")


def story(run):
    return " ".join(run.story("work"))


def blocking(book):
    pay(book, "once")
    refund(book, 90)
    return hx.context().attempt


async def awaiting(book):
    pay(book, "once")
    await send(book, 90)
    return hx.context().attempt


async def blocking_item(numbers, book):
    return blocking(book)


@hx.node
def other():
    return "done"


WAITERS = {
    "sync": hx.NodeSpec("work", blocking),
    "async": hx.NodeSpec("work", awaiting),
    "timeout": hx.NodeSpec("work", blocking, timeout=PATIENCE),
}

# -- the slot


@pytest.mark.parametrize("count", [4, pytest.param(140, marks=pytest.mark.slow)])
def test_a_slot_is_lent_to_its_own_run(one_slot, book, count):
    kinds = [(fn, timeout) for fn in (blocking, awaiting) for timeout in (None, PATIENCE)] * (count // 4)
    nodes = [hx.NodeSpec(f"n{number}", fn, timeout=timeout) for number, (fn, timeout) in enumerate(kinds)]
    run = start(one_slot, *nodes, book=book)
    until(lambda: len(lines(book)) == count)  # to poll so large an inbox would slow the lab down
    approve(one_slot, count)
    assert list(run.wait(PATIENCE).values()) == [1] * count


@pytest.mark.parametrize("kind", WAITERS)
def test_a_wait_is_given_up_for_another_run(one_slot, book, kind):
    run = start(one_slot, WAITERS[kind], book=book)
    vote = request(one_slot)
    assert result(start(one_slot, other), "other") == "done"
    until(lambda: "needed for another run" in story(run))
    vote.vote(ME, "approve")
    assert (result(run), lines(book)) == (2, ["once", "90"])


@pytest.mark.usefixtures("either_loop")
def test_a_map_that_is_given_up_keeps_its_requests(one_slot, book):
    run = start(one_slot, hx.NodeSpec("work", blocking_item, each="numbers"), book=book, numbers=[1, 2, 3])
    votes = requests(one_slot, 3)
    assert result(start(one_slot, other), "other") == "done"
    for vote in votes:
        vote.vote(ME, "approve")
    result(run)
    assert lines(book) == ["once"] * 3 + ["90"] * 3


def test_a_wait_for_money_is_given_up_too(one_slot, book):
    @hx.node(each="names")
    async def work(name, book, url):
        pay(book, name)
        return chat(url, name)

    with ScriptedEndpoint("answer") as model:
        run = start(one_slot, work, book=book, url=model.url, names=["a", "b"], budget=0.0001)
        suspended(run)
        assert result(start(one_slot, other), "other") == "done"
        run.raise_budget(cost=1)
        assert (result(run), sorted(lines(book))) == (["answer"] * 2, ["a", "b"])


def test_the_items_have_cleaned_up_before_another_run_gets_their_slot(one_slot, book):
    @hx.node(each="amounts")
    def work(amount, book):
        try:
            refund(book, amount)
        finally:
            time.sleep(0.2)  # the other run would be faster
            note(book, "cleaned")

    run = start(one_slot, work, book=book, amounts=[60, 70])
    suspended(run)
    assert result(start(one_slot, hx.NodeSpec("work", lambda book: lines(book)), book=book)) == ["cleaned"] * 2
    run.cancel()


def test_a_wait_stays_if_another_worker_is_free(any_lab, book, monkeypatch):
    run = start(any_lab, WAITERS["sync"], book=book)
    suspended(run)
    taken = run.nodes["work"].worker
    monkeypatch.setattr(DaskPool, "_choose_worker", lambda self, task: self._table.address(taken))  # as Dask may
    assert result(start(any_lab, other), "other") == "done"
    approve(any_lab)
    assert result(run) == 1


def test_a_wait_inside_an_action_keeps_its_slot(one_slot, book):
    @hx.tool
    def delegate(book):
        return blocking(book)

    run = start(one_slot, hx.NodeSpec("work", lambda book: delegate(book)), book=book)
    suspended(run)
    second = start(one_slot, other)
    until(lambda: f"work of run {run.id} waits inside an action" in (second.why("other") or ""))
    assert "inside the action delegate" in story(run)
    approve(one_slot)
    assert (result(run), result(second, "other")) == (1, "done")


@pytest.mark.dask
@pytest.mark.slow
@pytest.mark.parametrize("one_slot", ["dask"], indirect=True)
def test_a_workers_heartbeat_draws_none_of_a_seeded_nodes_numbers(one_slot):
    def draw():
        from distributed import get_worker
        from distributed.utils import sync

        random.seed(1)
        sync(get_worker().loop, get_worker().heartbeat)
        return random.random()

    assert result(start(one_slot, hx.NodeSpec("work", draw))) == random.Random(1).random()


def test_a_waiter_keeps_its_seed(one_slot, book):
    def draw(book):
        random.seed(1)
        refund(book, 90)
        return random.random()

    run = start(one_slot, hx.NodeSpec("a", draw), hx.NodeSpec("b", draw), book=book)
    for vote in requests(one_slot, 2):
        suspended(run, vote.step.node)
    for vote in one_slot.inbox():
        vote.vote(ME, "approve")
        until(lambda vote=vote: run.nodes[vote.step.node].state == "SUCCEEDED")
    assert set(run.wait(PATIENCE).values()) == {random.Random(1).random()}


@pytest.mark.dask
def test_a_waiter_holds_up_nothing_of_its_bundle(dask, book, monkeypatch):
    def group(self, tasks, slots):
        bundle = tuple(sorted((task for task in tasks if task.shares and len(task.node) == 1), key=lambda t: t.node))
        return [*([bundle] if bundle else []), *((task,) for task in tasks if task not in bundle)]

    monkeypatch.setattr(Bundler, "group", group)
    functions = {"a": lambda: 1, "b": blocking, "c": lambda: 2, "below": lambda a, c: a + c}
    with hx.Lab(pool=dask, store="memory://", owner=ME) as lab:
        run = start(lab, *(hx.NodeSpec(name, fn) for name, fn in functions.items()), book=book)
        until(lambda: run.nodes["below"].state == "SUCCEEDED")
        approve(lab)
        assert run.wait(PATIENCE) == {"a": 1, "b": 1, "c": 2, "below": 3}


@pytest.mark.dask
@pytest.mark.slow
def test_a_waiter_is_moved_drained_and_displaced_and_sees_only_its_own_surroundings(book, tmp_path, monkeypatch):
    def enter(name):
        (tmp_path / name).mkdir()
        monkeypatch.chdir(tmp_path / name)
        monkeypatch.setenv("DESK", name)

    def where():
        return Path.cwd().name + os.environ["DESK"]

    @hx.node
    def work(book):
        note(f"{book}.workers", hx.context().worker)
        try:
            blocking(book)
            refund(book, 95)
        finally:
            note(f"{book}.places", where())

    with hx.Lab(workers=2, store="memory://", owner=ME) as lab:
        until(lambda: len(lab.workers()) == 2)
        enter("a")
        run = start(lab, work, book=book)
        suspended(run)
        run.migrate("work")
        until(lambda: len(set(lines(f"{book}.workers"))) == 2)
        lab.drain(lines(f"{book}.workers")[-1], PATIENCE)
        until(lambda: "its worker is drained" in story(run))
        approve(lab)
        until(lambda: "90" in lines(book))
        enter("b")
        assert result(start(lab, hx.NodeSpec("work", where))) == "bb"
        approve(lab)
        result(run)
    assert (lines(book), lines(f"{book}.places")) == (["once", "90", "95"], ["aa"] * 4)


@pytest.mark.dask
@pytest.mark.slow
def test_a_waiter_does_not_keep_a_counted_capability_from_others(book):
    @hx.node(requires={"gpu"}, effects=True)
    def asks():
        return hx.context().question("Which?"), hx.context().attempt

    with hx.Lab(workers=1, capabilities=["gpu=1"], store="memory://", owner=ME) as lab:
        run = start(lab, hx.NodeSpec("work", blocking, requires={"gpu"}), book=book)
        vote = request(lab)
        second = start(lab, asks)
        next(each for each in requests(lab, 2) if each.id != vote.id).answer(ME, "this")
        assert result(second, "asks") == ("this", 2)
        vote.vote(ME, "approve")
        assert result(run) == 2


ENDS_WITH_WAITERS = """
import asyncio, sys
import hexdag_lab as hx
from tests.tools.desk import refund, requests, start

@hx.node(each="amounts")
async def work(amount):
    return refund("", amount) if amount == 60 else await asyncio.to_thread(refund, "", amount)

closed, left_open = (hx.Lab(pool=sys.argv[1], workers=1, store="memory://", owner="dana") for _ in range(2))
for lab in (closed, left_open):
    start(lab, work, amounts=[60, 70])
    requests(lab, 2)
closed.close()
"""


@pytest.mark.process
@pytest.mark.slow
@pytest.mark.parametrize("kind", ["inline", pytest.param("dask", marks=pytest.mark.dask)])
def test_a_program_ends_although_tools_wait(kind):
    command = [sys.executable, "-c", ENDS_WITH_WAITERS, kind]
    ended = subprocess.run(
        command, cwd=Path(__file__).parents[2], timeout=2 * PATIENCE, capture_output=True, check=True
    )
    assert b"Traceback" not in ended.stderr


# -- the event loop


@pytest.mark.usefixtures("either_loop")
def test_sync_code_that_waits_stalls_no_other_item(lab):
    @hx.node(each="names", timeout=PATIENCE, concurrency=3)
    async def work(name):
        await asyncio.sleep(0)
        answer = hx.context().question(name)
        await asyncio.sleep(0)
        return answer

    run = start(lab, work, names=list("abcdefgh"))
    for question in reversed(requests(lab, 8)):
        question.answer(ME, question.text.upper())
    assert result(run) == list("ABCDEFGH")


@pytest.mark.usefixtures("either_loop")
def test_a_cancel_ends_the_items_that_wait_on_stand_ins(lab, book):
    before = set(threading.enumerate())
    run = start(lab, hx.NodeSpec("work", blocking_item, each="numbers"), book=book, numbers=[1, 2, 3])
    requests(lab, 3)
    run.cancel()
    until(lambda: all(thread.name != "hexdag-stand-in" for thread in set(threading.enumerate()) - before))
    assert (lab.inbox(), lines(book)) == ([], ["once"] * 3)


@pytest.mark.slow
@pytest.mark.usefixtures("either_loop")
def test_an_item_times_out_beside_one_that_waits_for_longer(lab, book):
    @hx.node(each="amounts", timeout=2, on_error=lambda error: open_gate(book))
    async def work(amount):
        return refund(book, amount) if amount else await asyncio.Event().wait()

    run = start(lab, work, amounts=[90, 0])
    pass_gate(book)
    approve(lab)
    assert result(run) == ["receipt 1", None]


@cache
def shared(kind, book):
    return kind()


@pytest.mark.usefixtures("either_loop")
@pytest.mark.parametrize("is_async", [False, True])
def test_a_waiter_may_hold_a_lock_that_other_items_want(lab, book, is_async):
    @hx.node(each="amounts")
    async def work(amount, book):
        with shared(threading.Lock, book):
            return await send(book, amount) if is_async else refund(book, amount)

    run = start(lab, work, book=book, amounts=[60, 70, 80])
    for _ in range(3):
        approve(lab)
    result(run)
    assert sorted(lines(book)) == ["60", "70", "80"]


# -- thread pools


@pytest.mark.parametrize("count", [45, pytest.param(100, marks=pytest.mark.slow)])
@pytest.mark.parametrize("in_thread", [asyncio.to_thread, anyio.to_thread.run_sync])
def test_waiting_tools_do_not_use_up_a_thread_pool(lab, book, in_thread, count):
    @hx.node(each="amounts")
    async def work(amount, book):
        await in_thread(refund, book, amount)

    run = start(lab, work, book=book, amounts=list(range(100, 100 + count)))
    suspended(run)
    assert all(vote.step.arguments["amount"] == 100 + vote.step.item for vote in requests(lab, count))
    approve(lab, count)
    result(run)
    assert len(set(lines(book))) == count


def test_a_pool_that_shuts_down_waits_for_all_its_jobs(lab, book):
    @hx.node
    def work(book):
        with ThreadPoolExecutor(2) as threads:
            futures = [threads.submit(refund, book, amount) for amount in range(60, 66)]
        return [future.done() for future in futures]

    run = start(lab, work, book=book)
    approve(lab, 6)
    assert result(run) == [True] * 6


@pytest.mark.filterwarnings("ignore:the files that work reads in other processes")
def test_a_thread_that_items_share_works_for_each_in_turn(lab, book):
    @hx.node(each="amounts", concurrency=1)
    def work(amount, book):
        threads = shared(ThreadPool, book)
        threads.apply(refund, (book, amount))
        if amount == 70:
            threads.close()

    run = start(lab, work, book=book, amounts=[60, 70])
    for item in (0, 1):
        assert request(lab).step.item == item
        approve(lab)
    result(run)
