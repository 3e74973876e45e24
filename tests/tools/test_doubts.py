"""Ways in which an action could be forgotten, and so run twice."""

import pytest

import hexdag_lab as hx
from tests.tools.desk import ME, chat, error_of, is_first, lines, note, pay, request, result, start


def time_out(how):
    try:
        raise TimeoutError
    except TimeoutError as error:
        if how == "handled":
            raise RuntimeError("the bank has failed") from None
        group = ExceptionGroup("tasks", [ValueError(), error])
    raise group


@pytest.mark.parametrize("how", ["handled", "in a group"])
def test_a_timeout_inside_another_error_is_asked_about(lab, book, how):
    @hx.tool
    def charge(book, how):
        note(book, "charge")
        time_out(how)

    @hx.node(retries=1, backoff=0)
    def work(book, how):
        return charge(book, how)

    run = start(lab, work, book=book, how=how)
    request(lab).answer(ME, "it was done")
    result(run)
    assert lines(book) == ["charge"]


def test_a_timeout_that_the_caller_handles_is_not_that_of_the_tool(lab):
    @hx.tool
    def apologise():
        raise ValueError("no such address")

    @hx.node
    def work():
        try:
            raise TimeoutError
        except TimeoutError:
            apologise()

    assert "no such address" in error_of(start(lab, work))


def test_a_repeat_that_raises_does_not_hide_the_call_that_may_have_acted(lab, book, model):
    @hx.tool(idempotent=True)
    def charge(book, text):
        note(book, f"{text} {hx.context().idempotency_key}")
        if is_first(book):
            raise TimeoutError
        if is_first(book, "repeat"):
            raise ValueError("a request with this key is in progress")

    @hx.node(retries=1, backoff=0)
    def work(book, url):
        charge(book, chat(url, "plan"))

    result(start(lab, work, book=book, url=model.url))
    assert lines(book) == lines(book)[:1] * 3


def test_an_error_for_another_customer_does_not_hide_the_first_ones_action(lab, book):
    @hx.node
    def work(book, customer):
        @hx.tool
        def close_account():
            note(book, customer)
            if customer == "Bob":
                raise ValueError("no such account")

        try:
            close_account()
        except ValueError:
            return "failed"
        return "closed"

    run = start(lab, work, book=book, customer="Ann")
    result(run)
    for customer, answer in [("Bob", "run it again"), ("Carl", "it was done")]:
        run.set_params("work", {"customer": customer})
        request(lab).answer(ME, answer)
        result(run)
    assert lines(book) == ["Ann", "Bob"]


@pytest.mark.parametrize("by", ["retry", "fork"])
def test_an_action_inside_a_tool_that_raises_is_not_repeated(lab, book, model, by):
    @hx.tool
    def order(book, text):
        pay(book, 10)
        if is_first(book):
            raise ValueError("no confirmation")

    @hx.node
    def work(book, url):
        order(book, url and chat(url, "plan"))

    run = start(lab, work, book=book, url=model.url if by == "retry" else "")
    error_of(run)
    if by == "retry":
        run.retry()
    else:
        run = run.fork()
    result(run)
    assert lines(book) == ["10"]


def one(amounts, book):
    return pay(book, amounts)


def loop(amounts, book):
    return [pay(book, amount) for amount in amounts]


@pytest.mark.parametrize("order", [1, -1])
def test_people_are_asked_if_a_map_becomes_a_loop_or_the_other_way(lab, book, order):
    old, new = [hx.NodeSpec("work", one, each="amounts"), hx.NodeSpec("work", loop)][::order]
    run = start(lab, old, book=book, amounts=[10])
    result(run)
    run.propose(hx.Changeset.on(run.dag).replace_node("work", new, finished="rerun"))
    request(lab).answer(ME, "no")
    error_of(run)
    assert lines(book) == ["10"]


def test_a_node_that_has_its_old_name_back_asks_about_what_it_did_meanwhile(lab, book):
    def rename(old, new, amounts):
        spec = hx.NodeSpec(new, loop, params={"amounts": amounts})
        run.propose(hx.Changeset.on(run.dag).remove_node(old, finished="rerun").add_node(spec))

    run = start(lab, hx.NodeSpec("work", loop, params={"amounts": [10]}), book=book)
    result(run)
    rename("work", "renamed", [20])
    request(lab).answer(ME, "yes")
    result(run, "renamed")
    rename("renamed", "work", [10, 20])
    request(lab).answer(ME, "no")
    error_of(run)
    assert lines(book) == ["10", "20"]


def test_a_tool_that_its_framework_pauses_does_not_repeat_the_action_inside_it(lab, book):
    class GraphInterrupt(Exception):
        pass

    @hx.tool
    def delegate(book):
        receipt = pay(book, 10)
        if is_first(book):
            raise GraphInterrupt
        return receipt

    @hx.node
    def work(book):
        with pytest.raises(GraphInterrupt):
            delegate(book)
        return delegate(book)

    assert result(start(lab, work, book=book)) == "receipt 1"


def test_another_customer_does_not_get_the_idempotency_key_of_a_call_that_raised(lab, book):
    @hx.node
    def work(book, customer):
        @hx.tool
        def close_account():
            note(book, hx.context().idempotency_key)
            return {"Bob": "closed"}[customer]

        return close_account()

    run = start(lab, work, book=book, customer="Ann")
    error_of(run)
    run.set_params("work", {"customer": "Bob"})
    assert (result(run), len(set(lines(book)))) == ("closed", 2)
