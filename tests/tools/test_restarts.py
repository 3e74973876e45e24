"""What runs again when a scope starts again."""

import asyncio
import os
import threading
import time

import pytest

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ScriptedEndpoint, ToolCall
from tests.tools.desk import (
    ME,
    chat,
    error_of,
    is_first,
    lines,
    look_up,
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


def test_after_a_failure_what_led_to_an_action_is_replayed_and_the_rest_is_fresh(any_lab, book, model):
    @hx.node(retries=1, backoff=0)
    def work(book, url):
        steps = [
            chat(url, "plan"),
            look_up(book, "a"),
            pay(book, 10),
            pay(book, 10),
            look_up(book, "b"),
            chat(url, "sum up"),
        ]
        if is_first(book):
            raise ValueError("a bad summary")
        return steps

    assert result(start(any_lab, work, book=book, url=model.url)) == [
        "draft 1",
        1,
        "receipt 1",
        "receipt 2",
        3,
        "draft 3",
    ]
    assert lines(book) == ["10", "10"]


def test_an_edit_replays_all_and_a_rerun_only_the_actions(lab, book, model):
    @hx.node(effects=True)
    def work(book, url):
        return [chat(url, "plan"), look_up(book, "a"), pay(book, 10)]

    run = start(lab, work, book=book, url=model.url)
    result(run)

    @hx.node(effects=True)
    def work(book, url):
        return [chat(url, "plan").upper(), look_up(book, "a"), pay(book, 10)]

    run.reload(work, rerun=True)
    assert result(run) == ["DRAFT 1", 1, "receipt 1"]
    run.rerun("work")
    assert result(run) == ["DRAFT 2", 2, "receipt 1"]


def test_a_read_only_tool_with_new_code_runs_and_an_action_does_not(lab, book):
    def version(read, act):
        read.__name__, act.__name__ = "read", "act"
        read, act = hx.tool(read, read_only=True), hx.tool(act)

        def work():
            return [read(), act()]

        return hx.node(work)

    run = start(lab, version(lambda: "old", lambda: "old"))
    result(run)
    run.reload(version(lambda: "new", lambda: "new"), rerun=True)
    assert result(run) == ["new", "old"]


def test_an_action_that_raised_runs_again_only_if_none_has_finished_since(lab, book):
    @hx.tool
    def flaky(book, name):
        note(book, f"{name} {hx.context().idempotency_key}")
        if is_first(book, name):
            raise KeyError(name)

    @hx.node(retries=1, backoff=0)
    def work(book):
        with pytest.raises(KeyError):
            flaky(book, "early")
        pay(book, 10)
        flaky(book, "late")

    result(start(lab, work, book=book))
    early, paid, late, again = lines(book)
    assert (paid, late) == ("10", again)
    assert early.split()[1] != late.split()[1]


def test_retry_asks_again_only_after_the_last_action(lab, book):
    @hx.node
    def work(book):
        pay(book, hx.context().question("How much?"))
        return int(hx.context().question("A number?"))

    run = start(lab, work, book=book)
    request(lab).answer(ME, "10")
    request(lab).answer(ME, "a typo")
    error_of(run)
    run.retry()
    assert request(lab).text == "A number?"
    request(lab).answer(ME, "7")
    assert (result(run), lines(book)) == (7, ["10"])


def test_an_automatic_retry_keeps_the_draft_that_was_approved(lab, book, model):
    @hx.node(retries=1, backoff=0)
    def work(book, url):
        draft = chat(url, "a mail")
        hx.context().question("Send it?", ["yes"])
        if is_first(book):
            raise OSError("the mail server is down")
        return draft

    run = start(lab, work, book=book, url=model.url)
    request(lab).answer(ME, "yes")
    assert result(run) == "draft 1"


def seat(name):
    def work(book):
        return [pay(book, name), pay(book, f"{name} confirmed")]

    return hx.node(work)


def test_off_the_record_needs_one_vote_and_a_superseded_action_is_asked_about(lab, book):
    run = start(lab, seat("12A"), book=book)
    result(run)
    run.reload(seat("14C"), rerun=True)
    vote = request(lab)
    assert (vote.kind, lines(book)) == ("tool_call", ["12A", "12A confirmed"])
    vote.vote(ME, "approve")
    result(run)
    run.reload(seat("12A"), rerun=True)
    request(lab).answer(ME, "run it again")
    request(lab).answer(ME, "it was done")
    assert result(run) == ["receipt 5", "receipt 2"]
    run.reload(seat("14C"), rerun=True)
    assert list(request(lab).options) == ["keep it", "do it again"]


def test_another_customer_does_not_get_the_first_ones_action(lab, book):
    @hx.node
    def work(book, customer):
        @hx.tool
        def close_account():
            note(book, customer)

        close_account()

    run = start(lab, work, book=book, customer="Ann")
    result(run)
    run.set_params("work", {"customer": "Bob"})
    request(lab).answer(ME, "run it again")
    result(run)
    assert lines(book) == ["Ann", "Bob"]


@pytest.mark.parametrize(
    ("answer", "supplied", "value", "runs"),
    [
        ("it was done", {}, "charge was done, but its result was lost.", 1),
        ("it was done", {"result": {"id": 7}}, {"id": 7}, 1),
        ("run it again", {}, "paid", 2),
    ],
)
def test_people_say_whether_an_action_that_timed_out_was_done(lab, book, answer, supplied, value, runs):
    @hx.tool
    def charge(book):
        note(book, "charge")
        if is_first(book):
            raise TimeoutError
        return "paid"

    @hx.node(retries=3)
    def work(book):
        return charge(book)

    run = start(lab, work, book=book)
    request(lab).answer(ME, answer, **supplied)
    assert (result(run), len(lines(book))) == (value, runs)


def test_an_idempotent_action_runs_again_unasked_with_its_key(lab, book):
    @hx.tool(idempotent=True)
    def charge(book):
        note(book, hx.context().idempotency_key)
        if is_first(book):
            raise ConnectionResetError

    @hx.node
    def work(book):
        charge(book)
        charge(book)

    result(start(lab, work, book=book))
    first, again, second = lines(book)
    assert first == again != second


@pytest.mark.slow
@pytest.mark.dask
def test_a_worker_that_dies_repeats_no_action_and_is_asked_about_the_one_in_flight(book):
    @hx.tool
    def fatal(book):
        note(book, "fatal")
        os._exit(1)

    @hx.node
    def work(book):
        first = pay(book, 1)
        if is_first(book):
            os._exit(1)
        fatal(book)
        return first, pay(book, 2)

    with hx.Lab(workers=1, store="memory://", owner=ME) as lab:
        run = start(lab, work, book=book)
        request(lab).answer(ME, "it was done")
        assert (result(run), lines(book)) == (("receipt 1", "receipt 3"), ["1", "fatal", "2"])


def test_an_approval_can_come_after_a_restart(restartable, book, model):
    @hx.node(each="names")
    async def work(name, book, url):
        pay(book, name)
        return await send(book, chat(url, name))

    run = start(restartable.lab, work, book=book, url=model.url, names=["a", "b", "c"])
    before = {vote.id for vote in requests(restartable.lab, 3)}
    run = restartable.restart(run)
    first, *others = requests(restartable.lab, 3)
    first.vote(ME, "approve")
    suspended(run)
    for vote in others:
        vote.vote(ME, "approve")
    assert result(run) == ["sent"] * 3
    assert set(run.proposals) == before
    assert sorted(lines(book)) == ["a", "b", "c", "draft 1", "draft 2", "draft 3"]


def test_code_with_a_checkpointer_of_its_own_does_not_get_the_first_yes(restartable, book, model):
    @hx.node(effects=True, retries=1)
    def work(book, url):
        for amount in [40, 900][len(lines(book)) :]:
            chat(url, f"refund {amount}")
            if hx.context().question("May it run?", ["yes", "no"]) == "yes":
                note(book, amount)

    run = start(restartable.lab, work, book=book, url=model.url)
    request(restartable.lab).answer(ME, "yes")
    request(restartable.lab)
    run = restartable.restart(run)
    suspended(run)
    request(restartable.lab).answer(ME, "no")
    result(run)
    assert lines(book) == ["40"]


def test_an_equal_action_after_skipped_steps_is_not_taken_for_the_first(lab, book, model):
    @hx.node(retries=1, backoff=0)
    def work(book, url):
        for month in ["May", "June"][len(lines(book)) :]:
            chat(url, month)
            pay(book, 10)
            if is_first(book):
                raise OSError

    run = start(lab, work, book=book, url=model.url)
    request(lab).answer(ME, "run it again")
    result(run)
    assert lines(book) == ["10", "10"]


def test_a_checkpoint_saves_the_counts(lab, book):
    @hx.node(retries=2, backoff=0)
    def work(book):
        ctx = hx.context()
        for month in range(ctx.restored or 0, 4):
            pay(book, 10)
            if month in (1, 3) and is_first(book, month):
                raise OSError
            ctx.checkpoint(month + 1)

    result(start(lab, work, book=book))
    assert lines(book) == ["10"] * 4


@pytest.mark.parametrize("key", [None, "send"])
def test_a_clock_in_the_prompt_asks_once_more_and_then_waits_in_place(lab, model, key):
    @hx.node(exclusive="mail")
    def work(url):
        draft = chat(url, f"It is {time.time()}.")
        hx.context().question(f"Send {draft}?", ["yes"], key=key)
        return draft

    run = start(lab, work, url=model.url)
    request(lab).answer(ME, "yes")
    assert request(lab).text == "Send draft 2?"
    request(lab).answer(ME, "yes")
    assert result(run) == "draft 2"


def test_actions_that_one_answer_asked_for_come_in_any_order(lab, book):
    @hx.node(retries=1, backoff=0)
    def work(book, url):
        chat(url, "pay all")
        if is_first(book):
            pay(book, 1)
            pay(book, 2)
            raise OSError
        return pay(book, 3), pay(book, 2), pay(book, 1)

    with ScriptedEndpoint([ToolCall("pay")] * 3, fresh_ids=True) as model:
        assert result(start(lab, work, book=book, url=model.url)) == ("receipt 3", "receipt 2", "receipt 1")


def test_an_action_that_a_clean_up_may_have_undone_is_asked_about(lab, book):
    @hx.node
    def work(book):
        pay(book, "start cluster")

    @hx.node(always=True)
    def stop(work):
        pass

    run = start(lab, work, stop.after("work"), book=book)
    result(run)
    run.rerun("work")
    request(lab).answer(ME, "run it again")
    result(run)
    assert lines(book) == ["start cluster"] * 2


@hx.node(each="tickets")
def settle(ticket, book):
    return pay(book, ticket["id"])


@pytest.mark.parametrize(("answer", "paid"), [("yes", 4), ("no", 2)])
def test_people_are_asked_once_if_items_that_acted_have_changed(lab, book, answer, paid):
    run = start(lab, settle, book=book, tickets=[{"id": 1}, {"id": 2}])
    result(run, "settle")
    run.set_params("settle", {"tickets": [{"id": 1, "updated": True}, {"id": 2, "updated": True}]})
    suspended(run, "settle")
    request(lab).answer(ME, answer)
    until(lambda: run.status != "RUNNING")
    assert (len(lines(book)), len(run.questions)) == (paid, 1)


def test_added_items_act_unasked(lab, book):
    run = start(lab, settle, book=book, tickets=[{"id": 1}])
    result(run, "settle")
    run.set_params("settle", {"tickets": [{"id": 0}, {"id": 1}]})
    assert result(run, "settle") == ["receipt 2", "receipt 1"]


def test_a_renamed_node_asks_before_it_acts(lab, book):
    def work(book):
        return pay(book, 10)

    run = start(lab, hx.node(work), book=book)
    result(run)
    run.propose(hx.Changeset.on(run.dag).add_node(hx.NodeSpec("renamed", work)))
    request(lab).answer(ME, "no")
    error_of(run)
    assert lines(book) == ["10"]


def test_a_new_run_acts_again_in_spite_of_the_cache(lab, book):
    @hx.node(cache=True)
    def work(book):
        return pay(book, 10)

    assert [result(start(lab, work, book=book)) for _ in range(2)] == ["receipt 1", "receipt 2"]


@pytest.mark.parametrize("models", [hx.Models(replay=False), hx.Models(text=False)])
def test_actions_are_recorded_whatever_the_settings_for_models(book, model, models):
    @hx.node(retries=1, backoff=0)
    def work(book, url):
        chat(url, chat(url, "plan"))
        receipt = pay(book, 10)
        if is_first(book):
            raise OSError
        return receipt

    with hx.Lab(pool="inline", store="memory://", models=models) as lab:
        assert result(start(lab, work, book=book, url=model.url)) == "receipt 1"


@pytest.mark.parametrize("is_async", [False, True])
def test_a_stop_lets_an_action_finish_and_the_next_attempt_gets_its_result(any_lab, book, is_async):
    @hx.tool
    def slow(book):
        note(book, "begun")
        pass_gate(book)
        return "whole"

    @hx.tool
    async def slow_async(book):
        return await asyncio.to_thread(slow.__wrapped__, book)

    def version(number):
        def work(book):
            note(f"{book}.starts", number)
            return slow_async(book) if is_async else slow(book)

        return hx.node(work)

    run = start(any_lab, version(1), book=book)
    until(lambda: lines(book))
    run.propose(hx.Changeset.on(run.dag).replace_node("work", version(2), running="restart"))
    until(lambda: lines(f"{book}.starts") == ["1", "2"])
    open_gate(book)
    assert (result(run), lines(book)) == ("whole", ["begun"])


def test_steps_inside_a_tool_belong_to_that_call(lab, book):
    @hx.tool
    def settle_up(book):
        return pay(book, 10)

    @hx.node(retries=1, backoff=0)
    def work(book):
        inner = settle_up(book)
        if is_first(book):
            raise OSError
        return inner, pay(book, 10)

    assert result(start(lab, work, book=book)) == ("receipt 1", "receipt 2")


def test_an_action_whose_result_does_not_pickle_is_not_forgotten(lab, book):
    @hx.tool
    def connect(book):
        note(book, "connect")
        return threading.Lock()

    @hx.node(retries=1, backoff=0)
    def work(book):
        connect(book)
        if is_first(book):
            raise OSError

    run = start(lab, work, book=book)
    request(lab).answer(ME, "it was done")
    result(run)
    assert lines(book) == ["connect"]


def test_an_exception_that_does_not_pickle_is_replayed_with_its_class(lab, book):
    class Declined(Exception):
        def __init__(self, *, code):
            super().__init__(f"code {code}")
            self.code, self.lock = code, threading.Lock()

    @hx.tool
    def charge(book):
        note(book, "charge")
        raise Declined(code=51)

    @hx.node(retries=1, backoff=0)
    def work(book):
        try:
            charge(book)
        except Declined as error:
            pay(book, error.code)
        if is_first(book):
            raise OSError

    result(start(lab, work, book=book))
    assert lines(book) == ["charge", "51"]


def test_a_yes_is_used_once(lab, book):
    @hx.node
    def work(book):
        return refund(book, 90), refund(book, 90), refund(book, 90), refund(book, 5)

    run = start(lab, work, book=book)
    request(lab).vote(ME, "approve")
    request(lab).vote(ME, "reject", "paid already")
    first, second, third, small = result(run)
    assert (first, small, lines(book)) == ("receipt 1", "receipt 2", ["90", "5"])
    assert isinstance(second, hx.Rejected)
    assert "paid already" in second == third
