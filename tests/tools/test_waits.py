"""A node that may have acted waits where it stands."""

import asyncio
import contextlib
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ScriptedEndpoint
from hexdag_lab.worker.maps import places
from tests.tools.desk import (
    ME,
    chat,
    error_of,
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


def approve_all(lab, run):
    def has_ended():
        for vote in lab.inbox():
            vote.vote(ME, "approve")
        return run.status != "RUNNING"

    until(has_ended)


def test_three_approvals_pay_three_times(any_lab, book):
    @hx.node(effects=True)
    def work(book):
        for order in "ABC":
            hx.context().question(f"Refund {order}?", ["yes"])
            note(book, order)

    run = start(any_lab, work, book=book)
    for order in "ABC":
        suspended(run)
        assert f"Refund {order}?" in run.why("work")
        request(any_lab).answer(ME, "yes")
    result(run)
    assert lines(book) == ["A", "B", "C"]


def test_threads_and_tasks_can_ask(lab):
    def ask():
        return hx.context().question("Which?")

    async def ask_in_task():
        return ask()

    @hx.node
    async def work():
        async with asyncio.TaskGroup() as group:
            task = group.create_task(ask_in_task())
        with ThreadPoolExecutor() as threads:
            return task.result(), await asyncio.wrap_future(threads.submit(ask)), hx.context().attempt

    run = start(lab, work)
    request(lab).answer(ME, "one")
    request(lab).answer(ME, "two")
    assert result(run) == ("one", "two", 1)


def test_each_item_gets_its_own_answer(any_lab):
    @hx.node(each="names", concurrency=2)
    def work(name):
        return hx.context().question(f"{name}?")

    run = start(any_lab, work, names=list("abcde"))
    for question in requests(any_lab, 5):
        question.answer(ME, question.text.upper())
    assert result(run) == ["A?", "B?", "C?", "D?", "E?"]


@pytest.mark.parametrize(("concurrency", "asking"), [(1, 1), (8, 100)])
def test_items_give_up_their_places_until_a_hundred_ask(lab, book, concurrency, asking):
    @hx.node(each="numbers", concurrency=concurrency)
    async def work(number, book):
        return await send(book, number)

    run = start(lab, work, book=book, numbers=list(range(asking + 5)))
    suspended(run)
    assert len(lab.inbox()) == asking
    approve_all(lab, run)
    assert sorted(map(int, lines(book))) == list(range(asking + 5))


def test_approved_items_keep_to_the_concurrency(lab, book):
    @hx.tool(approve=True)
    def act(book, number):
        note(book, 1)
        pass_gate(book)
        note(book, -1)

    @hx.node(each="numbers", concurrency=2)
    def work(number, book):
        act(book, number)

    run = start(lab, work, book=book, numbers=list(range(6)))
    for vote in requests(lab, 6):
        vote.vote(ME, "approve")
    until(lambda: len(lines(book)) >= 2)
    open_gate(book)
    result(run)
    changes = list(map(int, lines(book)))
    assert max(sum(changes[:end]) for end in range(13)) == 2


LOCKS = {}


def lock_of(book):
    return LOCKS.setdefault(book, asyncio.Lock())


def test_an_item_that_waits_with_a_lock_goes_on_although_others_have_all_places(lab, book, monkeypatch):
    monkeypatch.setattr(places, "STUCK_SECONDS", 0.05)

    @hx.node(each="numbers", concurrency=2)
    async def work(number, book):
        note(f"{book}.starts", number)
        async with lock_of(book):
            await send(book, number)

    run = start(lab, work, book=book, numbers=[0, 1, 2, 3])
    until(lambda: len(lines(f"{book}.starts")) == 3)
    assert request(lab).id in run.why("work")
    approve_all(lab, run)
    assert lines(book) == ["0", "1", "2", "3"]


@pytest.mark.parametrize("each", [None, "names"])
def test_a_raised_budget_repeats_nothing(any_lab, book, each):
    @hx.node(each=each, concurrency=2, effects=True)
    def work(names, book, url):
        chat(url, f"write to {names}")
        note(book, names)
        return chat(url, f"sum up {names}")

    with ScriptedEndpoint("word " * 800) as model:
        run = start(any_lab, work, book=book, url=model.url, names=list("abcd"), budget=0.015)
        suspended(run)
        assert "budget" in run.why("work")
        run.raise_budget(cost=1)
        result(run)
        assert len(set(lines(book))) == len(lines(book)) == len(model.asked) / 2


def test_a_late_yes_runs_nothing(lab, book):
    @hx.node
    async def work(book):
        call = asyncio.create_task(send(book, "late"))
        await asyncio.to_thread(pass_gate, book)
        call.cancel()
        await asyncio.to_thread(pass_gate, book, "end")

    run = start(lab, work, book=book)
    vote = request(lab)
    open_gate(book)
    until(lambda: vote.state == "WITHDRAWN")
    with pytest.raises(hx.AlreadyDecided):
        vote.vote(ME, "approve")
    open_gate(book, "end")
    result(run)
    assert lines(book) == []


def test_a_cancel_withdraws_the_requests_and_nothing_acts_although_the_code_swallows_it(any_lab, book):
    @hx.node(each="amounts", effects=True)
    def work(amount, book):
        try:
            with contextlib.suppress(BaseException):
                refund(book, amount)
            pay(book, "anyway")
        finally:
            note(f"{book}.ends", amount)

    run = start(any_lab, work, book=book, amounts=[60, 70])
    suspended(run)
    run.cancel()
    until(lambda: len(lines(f"{book}.ends")) == 2)
    assert (any_lab.inbox(), lines(book)) == ([], [])
    run.retry()
    approve_all(any_lab, run)
    assert sorted(lines(book)) == ["60", "70", "anyway", "anyway"]


def test_new_code_keeps_the_requests_that_it_reaches_again(any_lab, book):
    def version(amounts):
        def work(name, book):
            return name in amounts and refund(book, amounts[name])

        return hx.node(each="names")(work)

    run = start(any_lab, version({"same": 60, "other": 70, "none": 80}), book=book, names=["same", "other", "none"])
    old = {vote.step.arguments["amount"]: vote for vote in requests(any_lab, 3)}
    run.reload(version({"same": 60, "other": 75}), rerun=True)
    until(lambda: old[70].state == old[80].state == "WITHDRAWN")
    approve_all(any_lab, run)
    assert (old[60].state, sorted(lines(book))) == ("APPLIED", ["60", "75"])


def test_a_map_goes_on_after_a_pause_while_an_item_asks(lab, book):
    @hx.node(each="amounts", concurrency=2)
    def work(amount, book):
        note(f"{book}.starts", amount)
        if amount < 50:
            pass_gate(book)
        refund(book, amount)

    run = start(lab, work, book=book, amounts=[90, 1, 2, 3, 4])
    until(lambda: len(lines(f"{book}.starts")) == 3)
    run.pause()
    open_gate(book)
    suspended(run)
    run.resume()
    until(lambda: len(lines(book)) == 4)
    request(lab).vote(ME, "approve")
    result(run)
    assert len(lines(f"{book}.starts")) == 5


@pytest.mark.slow
def test_a_wait_does_not_count_for_the_timeout(lab, book):
    def blocking(amounts, book):
        return refund(book, 90)

    async def awaiting(amounts, book):
        return await send(book, 90)

    nodes = [
        hx.NodeSpec(f"{fn.__name__}_{each}", fn, each=each, timeout=3)
        for fn in (blocking, awaiting)
        for each in (None, "amounts")
    ]
    run = start(lab, *nodes, book=book, amounts=[90])
    requests(lab, 4)
    time.sleep(3.5)  # the timeout has to pass
    approve_all(lab, run)
    assert (run.status, len(lines(book))) == ("SUCCEEDED", 4)


def test_a_loop_that_repeats_a_rejected_call_for_ever_is_ended(lab, book, model):
    @hx.node
    def work(book, url):
        while True:
            chat(url, "what now?")
            with contextlib.suppress(Exception):
                refund(book, 900)

    run = start(lab, work, book=book, url=model.url)
    request(lab).vote(ME, "reject", "no")
    assert "refund was rejected" in error_of(run)
    assert (len(run.proposals), lines(book)) == (1, [])


def test_a_vote_inside_an_action_waits_in_place(lab, book):
    @hx.tool
    def delegate(book):
        note(book, "begun")
        return refund(book, 90)

    @hx.node
    def work(book):
        return delegate(book)

    run = start(lab, work, book=book)
    suspended(run)
    request(lab).vote(ME, "approve")
    assert (result(run), lines(book)) == ("receipt 2", ["begun", "90"])


def test_the_request_for_money_counts_the_items_that_are_under_way(lab, book):
    @hx.node(each="names", concurrency=4)
    def work(name, book, url):
        pay(book, name)
        until(lambda: len(lines(book)) == 4)
        return [chat(url, f"{name} {turn}") for turn in range(20)]

    with ScriptedEndpoint("word " * 800) as model:  # a cent each
        run = start(lab, work, book=book, url=model.url, names=list("abcd"), budget=0.1)
        asked = request(lab)
        assert 0.09 <= run.state.proposals[asked.id].raises.cost <= 0.11
