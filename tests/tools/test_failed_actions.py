"""An action that has raised gives its caller the error. If it may have acted, it is not repeated unasked."""

import contextlib
import sqlite3
import urllib.request

import httpx
import pytest

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import Misbehaviour, ScriptedEndpoint
from tests.tools.desk import ME, PATIENCE, chat, error_of, is_first, lines, note, pay, request, requests, result, start


@pytest.fixture
def shop():
    """It answers with the statuses in `statuses`, and then with 200."""
    statuses = []
    with ScriptedEndpoint(lambda _: Misbehaviour(status=statuses.pop(0) if statuses else 200, body=b"{}")) as server:
        server.statuses = statuses
        yield server


def post(url):
    return httpx.post(f"{url}/refunds", json={}, verify=False).raise_for_status()


def with_urllib(url):
    try:
        urllib.request.urlopen(f"{url}/refunds", b"{}").close()
    except urllib.error.HTTPError as error:
        error.close()
        raise


def with_own_error(url):
    import requests

    if not requests.post(f"{url}/refunds", json={}).ok:
        raise RuntimeError("the refund has failed")


@hx.tool
def charge(url, reason=""):
    post(url)
    return "paid"


def in_a_loop(call):
    for _ in range(3):
        with contextlib.suppress(httpx.HTTPStatusError):
            return call()
    return "gave up"


@hx.node(name="work")
def looping(url):
    return in_a_loop(lambda: charge(url))


@hx.node(name="work", retries=2, backoff=0)
def retrying(url):
    return charge(url)


@pytest.mark.parametrize("send", [post, with_urllib, with_own_error])
@pytest.mark.parametrize(("status", "asks"), [(500, 1), (502, 1), (504, 1), (429, 0), (503, 0)])
def test_the_status_decides_whether_a_retry_asks(lab, shop, send, status, asks):
    @hx.node(retries=1, backoff=0)
    def work(url):
        hx.tool(send)(url)

    shop.statuses.append(status)
    asked = start(lab, work, url=shop.url).wait_for_inbox(PATIENCE)
    assert (len(asked), len(shop.asked)) == (asks, 2 - asks)


def test_without_a_repeat_the_caller_gets_the_error_and_nobody_is_asked(lab, shop):
    shop.statuses.append(504)
    run = start(lab, hx.NodeSpec("work", lambda url: charge(url)), url=shop.url)
    assert "504" in error_of(run)
    assert not run.questions
    run.retry()
    request(lab).answer(ME, "it was done", result="seen in the shop")
    assert (result(run), len(shop.asked)) == ("seen in the shop", 1)


@pytest.mark.parametrize("node", [looping, retrying], ids=["loop", "retries"])
@pytest.mark.parametrize(("answer", "sent"), [("it was done", 1), ("run it again", 2), ("it failed", 2)])
def test_one_answer_settles_it_through_a_restart_and_a_rerun(restartable, shop, node, answer, sent):
    shop.statuses.append(504)
    run = start(restartable.lab, node, url=shop.url)
    request(restartable.lab)
    run = restartable.restart(run)
    request(restartable.lab).answer(ME, answer)
    assert run.wait_for_inbox(PATIENCE) == []
    first = result(run)
    run.rerun("work")
    assert run.wait_for_inbox(PATIENCE) == []
    assert (result(run), len(shop.asked), len(run.questions)) == (first, sent, 1)


@pytest.mark.parametrize(("reason", "asks"), [("order 7 has come in pieces", 1), ("order 8 has come in pieces", 0)])
def test_a_repeat_in_other_words_is_a_repeat(lab, shop, reason, asks):
    @hx.node
    def work(url):
        reasons = iter(["the mug of order 7 was broken", reason])
        in_a_loop(lambda: charge(url, next(reasons)))

    shop.statuses.append(504)
    assert len(start(lab, work, url=shop.url).wait_for_inbox(PATIENCE)) == asks


def test_the_question_shows_the_call_that_was_sent(lab, shop):
    @hx.tool(approve=True, edited=lambda result, arguments: result)
    def refund(url, amount, reason):
        post(url)

    @hx.node
    def work(url):
        reasons = iter(["the mug was broken", "it came in pieces"])
        in_a_loop(lambda: refund(url, 900, next(reasons)))

    shop.statuses.append(504)
    start(lab, work, url=shop.url)
    request(lab).vote(ME, "approve", arguments={"amount": 450})
    assert "amount=450, reason='the mug was broken') done?" in request(lab).text


@pytest.mark.parametrize("status", [500, 503])
def test_an_idempotent_action_keeps_its_key_in_a_loop(lab, shop, book, status):
    @hx.tool(idempotent=True)
    def book_it(url):
        note(book, hx.context().idempotency_key)
        post(url)

    @hx.node
    def work(url):
        in_a_loop(lambda: book_it(url))
        book_it(url)

    shop.statuses += [status, status]
    result(start(lab, work, url=shop.url))
    first, second, third, other = lines(book)
    assert first == second == third != other


@pytest.mark.parametrize(("status", "asks"), [(503, 0), (504, 1)])
def test_a_loop_around_a_tool_does_not_repeat_the_actions_inside_it(lab, shop, book, status, asks):
    @hx.tool
    def settle(url):
        pay(book, 10)
        return charge(url)

    shop.statuses.append(status)
    run = start(lab, hx.NodeSpec("work", lambda url: in_a_loop(lambda: settle(url))), url=shop.url)
    for question in run.wait_for_inbox(PATIENCE):
        question.answer(ME, "run it again")
    assert (result(run), lines(book), len(run.questions)) == ("paid", ["10"], asks)


def misread_reply(url):
    return post(url).json()["receipt"]


def token_then_write(url):
    httpx.post(f"{url}/oauth/token", json={}, verify=False)
    post(url)


def lost_commit(url):
    raise sqlite3.OperationalError("consuming input failed: server closed the connection unexpectedly")


def locked_database(url):
    raise sqlite3.OperationalError("database is locked")


@pytest.mark.parametrize(
    ("action", "statuses", "asks"),
    [
        (misread_reply, [], 1),
        (lost_commit, [], 1),
        (locked_database, [], 0),
        (token_then_write, [200, 402], 0),
        (lambda url: chat(url, "draft it"), [500], 0),
    ],
)
def test_only_what_the_other_side_may_have_taken_is_asked_about(lab, shop, action, statuses, asks):
    @hx.node(retries=1, backoff=0)
    def work(url):
        hx.tool(action)(url)

    shop.statuses += statuses
    assert len(start(lab, work, url=shop.url).wait_for_inbox(PATIENCE)) == asks


def test_it_failed_raises_the_timeout_in_the_caller_also_after_a_restart(restartable, book):
    @hx.tool
    def shell(book):
        note(book, "sleep")
        raise TimeoutError("too slow")

    @hx.node
    def work(book):
        try:
            shell(book)
        except TimeoutError as error:
            return pay(book, str(error))

    run = start(restartable.lab, work, book=book)
    request(restartable.lab)
    run = restartable.restart(run)
    request(restartable.lab).answer(ME, "it failed")
    result(run)
    assert lines(book) == ["sleep", "too slow"]
    assert [step.state for step in run.actions] == ["raised", "done"]


def test_unknown_outcomes_share_their_cause_and_each_has_its_own_answer(lab, book):
    @hx.tool
    def send(book, name):
        note(book, name)
        if is_first(book, name):
            raise TimeoutError

    node = hx.NodeSpec("work", lambda name, book: send(book, name), each="names")
    run = start(lab, node, book=book, names={"a": "a", "b": "b"})
    for question in requests(lab, 2):
        question.answer(ME, {"a": "it was done", "b": "run it again"}[question.item])
    result(run)
    assert sorted(lines(book)) == ["a", "b", "b"]
    assert len({question.ask.cause for question in run.view.state.questions.values()}) == 1


@pytest.mark.parametrize(("status", "asks"), [(200, 0), (504, 1)])
def test_an_error_that_a_result_flags_is_in_doubt_only_after_a_write_without_a_clear_answer(lab, shop, status, asks):
    @hx.tool
    def send(url):
        httpx.post(f"{url}/refunds", json={}, verify=False)
        return {"tool_use_id": "1", "is_error": True, "content": []}  # not the flag of MCP, which is always in doubt

    @hx.node
    def work(url):
        return [send(url), send(url)]

    shop.statuses.append(status)
    asked = start(lab, work, url=shop.url).wait_for_inbox(PATIENCE)
    assert (len(asked), len(shop.asked)) == (asks, 2 - asks)
