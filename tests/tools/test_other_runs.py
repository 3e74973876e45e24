"""What forks and new runs know of a run's actions."""

import json

import pytest

import hexdag_lab as hx
from hexdag_lab.views.web.api import state_of
from tests.tools.desk import (
    ME,
    PATIENCE,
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


# -- a second start after a failure


@hx.node(name="work", each="amounts", concurrency=1)
def pay_until_zero(amount, book):
    if not amount and not lines(f"{book}.mended"):
        raise hx.NoRetry("the helpdesk is down")
    return pay(book, amount)


@pytest.mark.parametrize("amounts", [[1, 1, 0], {"a": 1, "b": 1, "c": 0}], ids=["list", "dict"])
@pytest.mark.parametrize(("answer", "paid"), [("it was done", "110"), ("run it again", "11110")])
def test_a_start_after_a_failure_asks_once_whether_its_actions_count(restartable, book, amounts, answer, paid):
    error_of(first := start(restartable.lab, pay_until_zero, amounts=amounts, book=book))
    note(f"{book}.mended", "yes")
    run = start(restartable.lab, pay_until_zero, amounts=amounts, book=book)
    assert first.id in request(restartable.lab).text
    run = restartable.restart(run)
    request(restartable.lab).answer(ME, answer)
    result(run)
    assert ("".join(lines(book)), len(run.questions), len(run.actions)) == (paid, 1, len(paid) - 2)
    with pytest.warns(UserWarning, match="already acted|repeats a call"):  # that run has succeeded
        result(start(restartable.lab, pay_until_zero, amounts=amounts, book=book))


def test_the_actions_count_after_several_failures_and_for_all_nodes(any_lab, book):
    def greet(book):
        return pay(f"{book}.mails", 7)

    for _ in range(3):
        run = start(any_lab, pay_until_zero, greet, amounts=[1, 0], book=book)
        for question in run.wait_for_inbox(PATIENCE):
            question.answer(ME, "it was done")
        error_of(run)
    assert (lines(book), lines(f"{book}.mails"), len(run.questions)) == (["1"], ["7"], 1)


def test_the_question_outlasts_the_node_that_has_asked_it(lab, book):
    def greet(book):
        return pay(book, 7)

    error_of(start(lab, pay_until_zero, greet, amounts=[1, 0], book=book))
    run = start(lab, pay_until_zero, greet, amounts=[1, 0], book=book)
    (question,) = run.wait_for_inbox(PATIENCE)
    run.propose(hx.Changeset.on(run.dag).remove_node(question.node, running="restart")).wait(PATIENCE)
    note(f"{book}.mended", "yes")
    assert "Do its actions count" in json.dumps(state_of(lab, ME))
    request(lab).answer(ME, "it was done")
    run.wait(PATIENCE)
    assert [line for line in sorted(lines(book)) if line != "0"] == ["1", "7"]


def test_a_program_that_was_stopped_in_an_action_asks_about_that_too(restartable, book):
    @hx.tool
    def wire(book):
        note(book, "wired")
        raise TimeoutError

    def work(book):
        return pay(book, 1), wire(book)

    start(restartable.lab, work, book=book)
    request(restartable.lab)
    restartable.lab.close()
    restartable.lab = hx.Lab(**restartable._options)
    run = start(restartable.lab, work, book=book)
    for text in ("Do its actions count", "Was wire"):
        (question,) = run.wait_for_inbox(PATIENCE)
        assert text in question.text
        question.answer(ME, "it was done")
    assert (result(run)[0], lines(book)) == ("receipt 1", ["1", "wired"])


@pytest.mark.filterwarnings("ignore:work repeats a call")
def test_a_start_with_other_inputs_asks_nothing(lab, book):
    error_of(start(lab, pay_until_zero, amounts=[1, 0], book=book))
    assert result(start(lab, pay_until_zero, amounts=[1], book=book)) == ["receipt 2"]
