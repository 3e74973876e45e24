"""A dict's key names its item, and a table's row does not depend on the types of its columns."""

import pandas as pd
import pytest

import hexdag_lab as hx
from tests.tools.desk import ME, PATIENCE, chat, error_of, lines, note, pay, refund, result, start
from tests.tools.item_changes import change


def pay_key(amount, book):
    pay(book, hx.context().item)
    return hx.context().item


PAY_KEY = hx.NodeSpec("work", pay_key, each="owed")


@hx.node(each="tickets")
def draft(ticket, url):
    return chat(url, ticket["text"])


@hx.node(each="draft")
def send(text, book, suffix=""):
    return pay(book, text) + suffix


def tickets(*keys):
    return {key: {"text": f"ticket {number}"} for number, key in enumerate(keys)}


def test_a_new_key_with_an_equal_value_acts_and_has_its_own_result(lab, book):
    result(run := start(lab, PAY_KEY, book=book, owed={"bo": 10}))
    assert not change(run, "work", owed={"ann": 10, "bo": 10})
    assert (result(run), lines(book)) == ({"ann": "ann", "bo": "bo"}, ["bo", "ann"])


def test_keys_come_and_go_without_a_question(lab, book):
    result(run := start(lab, PAY_KEY, book=book, owed={"a": 1, "b": 1}))
    assert not change(run, "work", owed={"b": 1, "c": 3})
    assert (result(run), sorted(lines(book))) == ({"b": "b", "c": "c"}, ["a", "b", "c"])


def test_an_answer_of_a_model_belongs_to_the_key(lab, model):
    result(run := start(lab, draft, url=model.url, tickets=tickets("T1")), "draft")
    assert not change(run, "draft", tickets={"T0": {"text": "ticket 0"}, "T1": {"text": "ticket 0", "seen": True}})
    assert result(run, "draft") == {"T0": "draft 2", "T1": "draft 1"}


@pytest.mark.parametrize("workers", [None, "all"])
@pytest.mark.parametrize(("answer", "paid"), [("yes", "abxyz"), ("same cases", "abz")])
def test_one_question_covers_all_keys_that_may_be_renamed(any_lab, book, workers, answer, paid):
    work = hx.NodeSpec("work", pay_key, each="owed", workers=workers)
    result(run := start(any_lab, work, book=book, owed={"a": 1, "b": 2}))
    (question,) = change(run, "work", owed={"x": 1, "y": 2, "z": 3})
    assert sorted(lines(book)) == ["a", "b", "z"]
    question.answer(ME, answer)
    assert (list(result(run)), sorted(lines(book))) == (["x", "y", "z"], list(paid))


def test_after_a_no_a_retry_asks_again(lab, book):
    result(run := start(lab, PAY_KEY, book=book, owed={"jan": 1}))
    change(run, "work", owed={"feb": 1})[0].answer(ME, "no")
    error_of(run)
    run.retry().wait(PATIENCE)
    run.wait_for_inbox(PATIENCE)[0].answer(ME, "yes")
    result(run)
    assert not change(run, "work", owed={"feb": 1, "mar": 1})
    assert lines(book) == ["jan", "feb", "mar"]


def test_a_key_that_has_come_back_is_asked_about_again(lab, book):
    result(run := start(lab, PAY_KEY, book=book, owed={"a": 1}))
    change(run, "work", owed={"b": 1})[0].answer(ME, "yes")
    result(run)
    assert not change(run, "work", owed={"a": 1, "b": 1})
    assert change(run, "work", owed={"c": 1, "b": 1})


@pytest.mark.parametrize(("answer", "count"), [("yes", 4), ("same cases", 2)])
def test_the_first_map_asks_for_those_below_and_the_answer_lasts(restartable, book, model, answer, count):
    run = start(restartable.lab, draft, send, book=book, url=model.url, tickets=tickets("T0", "T1"))
    result(run, "send")
    change(run, "draft", tickets=tickets("ticket-0", "ticket-1"))
    run = restartable.restart(run)
    (question,) = run.wait_for_inbox(PATIENCE)
    question.answer(ME, answer)
    result(run, "send")
    run = restartable.restart(run)
    assert not change(run, "send", suffix="!")
    assert (len(lines(book)), len(model.asked), len(run.questions)) == (count, count, 1)
    assert [step.item for step in run.steps("send", item="ticket-1")] == ["ticket-1"]


@pytest.mark.parametrize("first", [{"a": 10, "b": 20}, [10, 20]])
def test_items_keep_their_actions_through_several_names_and_a_fork(lab, book, first):
    @hx.node(each="owed")
    def work(amount, book, suffix=""):
        return pay(book, amount) + suffix

    result(run := start(lab, work, book=book, owed=first))
    for one, two in ["cd", "ef", "cd"]:
        (question,) = change(run, "work", owed={one: 10, two: 20}, suffix=one)
        question.answer(ME, "same cases")
        result(run)
    fork = run.fork()
    assert not change(fork, "work", suffix="!")
    assert (list(result(fork)), sorted(lines(book))) == (["c", "d"], ["10", "20"])


def test_renamed_keys_do_not_repeat_unmarked_effects(lab, book):
    @hx.node(each="owed", effects=True)
    def work(amount, book):
        note(book, amount)

    result(run := start(lab, work, book=book, owed={"a": 1}))
    run.set_params("work", {"owed": {"b": 1}}).wait(PATIENCE)
    if run.stale:
        run.run_stale().wait(PATIENCE)
    run.wait_for_inbox(PATIENCE)[0].answer(ME, "same cases")
    assert (result(run), lines(book)) == ({"b": None}, ["1"])


@pytest.mark.parametrize("new", [3.5, None])
def test_a_row_that_changes_the_type_of_a_column_is_the_only_new_one(lab, book, new):
    def table(amounts):
        return pd.DataFrame({"amount": list(amounts)})

    @hx.node(each="table")
    def work(row, book, suffix=""):
        return refund(book, row["amount"]) + suffix

    run = start(lab, table, work, book=book, amounts=[1, 90])
    (call,) = run.wait_for_inbox(PATIENCE)
    assert [each.id for each in change(run, "table", amounts=[1, 90, new])] == [call.id]
    call.vote(ME, "approve")
    result(run)
    assert not change(run, "work", suffix="!")
    assert len(lines(book)) == 3


def test_records_whose_numbers_have_become_floats_can_be_the_same_cases(lab, book):
    @hx.node(each="rows")
    def work(row, book):
        return pay(book, row["amount"])

    result(run := start(lab, work, book=book, rows=[{"amount": 1}]))
    change(run, "work", rows=[{"amount": 1.0}, {"amount": 3.5}])[0].answer(ME, "same cases")
    assert (run.wait_for_inbox(PATIENCE), lines(book)) == ([], ["1", "3.5"])


def test_a_request_below_names_the_renamed_key(lab, book):
    @hx.node(each="owed")
    def checked(amount):
        return amount

    @hx.node(each="checked")
    def work(amount, book):
        return refund(book, amount)

    run = start(lab, checked, work, book=book, owed={"a": 1, "b": 90})
    run.wait_for_inbox(PATIENCE)
    change(run, "checked", owed={"x": 1, "y": 90})[-1].answer(ME, "same cases")
    assert ([call.step.item for call in run.wait_for_inbox(PATIENCE)], lines(book)) == (["y"], ["1"])


@hx.node(each="people")
def letters(who, greeting="Hi"):
    return f"{greeting} {who}"


@hx.node(each="letters")
def post(letter, book, is_live=True, edits=0):
    return pay(book, letter) if is_live else letter


@pytest.mark.parametrize("is_forked", [False, True])
def test_new_items_that_first_ran_without_acting_are_still_asked_about(lab, book, is_forked):
    run = start(lab, letters, post, people=["ann", "bob"], book=book)
    result(run, "post")
    assert not change(run, "post", is_live=False)
    assert not change(run, "letters", greeting="Dear")
    assert not change(run, "post", edits=1)
    run = run.fork() if is_forked else run
    (question,) = change(run, "post", is_live=True)
    assert len(lines(book)) == 2
    question.answer(ME, "yes")
    result(run, "post")
    assert len(lines(book)) == 4
