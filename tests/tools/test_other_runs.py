"""What forks and new runs know of a run's actions."""

import json

import pytest

import hexdag_lab as hx
from hexdag_lab.views.web.api import state_of
from tests.tools.desk import (
    ME,
    lines,
    note,
    open_gate,
    pass_gate,
    pay,
    refund,
    request,
    requests,
    result,
    start,
    suspended,
    until,
)


@pytest.mark.parametrize("each", [None, "amounts"])
def test_a_fork_from_the_beginning_replays_all_actions(any_lab, book, each):
    @hx.node(each=each)
    def work(amounts, book):
        return pay(book, amounts), pay(book, amounts)

    result(run := start(any_lab, work, amounts=list(range(11)), book=book))
    run.rerun(work, actions=True)
    receipts, paid = result(run), lines(book)
    fork = run.fork(at=1)
    assert result(fork) == receipts
    assert result(fork.fork(at=1)) == receipts
    assert lines(book) == paid
    assert {step.replayed for step in fork.steps(work)} == {True}
    fork.rerun(work, actions=True)
    assert result(fork) != receipts


def test_a_fork_needs_its_own_yes_and_keeps_its_actions_over_a_restart(restartable, book):
    def work(book):
        return pay(book, 1), refund(book, 60)

    run = start(restartable.lab, work, book=book)
    suspended(run)
    run.pause()
    run = restartable.restart(run)
    request(restartable.lab).vote(ME, "approve")  # the paused run cannot use it
    fork = restartable.restart(run.fork())
    request(restartable.lab).vote(ME, "reject")
    assert result(fork)[0] == "receipt 1"
    assert lines(book) == ["1"]


def test_a_fork_asks_about_an_action_that_was_running(lab, book):
    @hx.tool
    def wire(book):
        note(book, "wired")
        pass_gate(book)

    def work(book):
        return wire(book)

    run = start(lab, work, book=book)
    until(lambda: lines(book))
    fork = run.fork()
    open_gate(book)
    request(lab).answer(ME, "it was done", result="ok")
    assert (result(fork), lines(book)) == ("ok", ["wired"])


def test_a_fork_asks_about_an_action_before_a_clean_up(lab, book):
    def work(book):
        return pay(book, 1)

    @hx.node(always=True)
    def tidy(work=None):
        pass

    result(run := start(lab, work, tidy, book=book))
    fork = run.fork(at=1)
    request(lab).answer(ME, "run it again")
    assert result(fork) == "receipt 2"


def test_a_fork_that_renames_a_node_asks_before_it_acts(lab, book):
    def work(book):
        return pay(book, 1)

    def renamed(book):
        return pay(book, 1)

    result(run := start(lab, work, book=book))
    run.fork(change=hx.Changeset.on(run.dag).remove_node("work").add_node(renamed))
    assert (request(lab).options, lines(book)) == (("yes", "no", "same cases"), ["1"])


def test_a_new_run_marks_a_call_that_an_earlier_one_has_run(restartable, book):
    @hx.node(each="amounts")
    def work(amount, book):
        return refund(book, amount)

    first = start(restartable.lab, work, amounts=[60, 70], book=book)
    for call in requests(restartable.lab, 2):
        call.vote(ME, "approve" if call.step.item == 0 else "reject")
    result(first)
    restartable.restart(first)
    start(lab := restartable.lab, work, amounts=[70, 60], book=book)
    assert {call.step.arguments["amount"]: call.earlier_run for call in requests(lab, 2)} == {60: first.id, 70: ""}
    assert f"equal call has run in {first.id}" in json.dumps(state_of(lab, ME))
