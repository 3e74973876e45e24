"""After a 5xx, a tool is repeated unasked only if each of its writes can be sent twice."""

import contextlib
import uuid

import pytest

import hexdag_lab as hx
from hexdag_lab.core.machine.steps import doubts
from tests.tools.desk import ME, PATIENCE, chat, lines, note, request, result, start
from tests.tools.senders import HTTP_LIBRARIES, send, serving


@pytest.fixture
def shop():
    with serving() as server:
        yield server


@hx.tool
def act(url, writes, library="httpx"):
    """Each write is a method, and maybe a key."""
    for number, write in enumerate(writes):
        method, _, key = write.partition(" ")
        key = {"random": uuid.uuid4().hex, "of the call": hx.context().idempotency_key}.get(key, key)
        status = send(library, f"{url}/{number}", method, headers={"Idempotency-Key": key} if key else {})
        if status >= 400:
            raise RuntimeError(status)
    return "done"


@hx.node(name="work", retries=3, backoff=0)
def retrying(url, writes, library="httpx"):
    return act(url, writes, library)


@hx.node(name="work")
def looping(url, writes):
    for _ in range(4):
        with contextlib.suppress(RuntimeError):
            return act(url, writes)
    return "gave up"


@pytest.mark.parametrize("node", [retrying, looping], ids=["retries", "loop"])
@pytest.mark.parametrize(
    ("writes", "statuses", "asks", "sent"),
    [
        (["PUT"], [502], 0, 2),
        (["DELETE"], [500, 504], 0, 3),
        (["POST k"], [502, 429], 0, 3),
        (["POST of the call"], [502], 0, 2),
        (["PUT", "POST k", "POST l"], [200, 200, 502], 0, 6),
        (["POST k", "POST"], [502], 0, 3),
        (["POST"], [502], 1, 1),
        (["PATCH"], [502], 1, 1),
        (["POST", "PUT"], [200, 502], 1, 2),
        (["POST random"], [502], 1, 1),
        (["POST k", "POST random"], [200, 502], 1, 3),
        (["POST k", "POST"], [502, 200, 502], 1, 3),
        (["GET", "POST random"], [200, 502, 404], 1, 4),
    ],
)
def test_the_writes_decide_whether_a_repeat_asks(lab, shop, node, writes, statuses, asks, sent):
    shop.statuses += statuses
    asked = start(lab, node, url=shop.url, writes=writes).wait_for_inbox(PATIENCE)
    assert (len(asked), len(shop.seen)) == (asks, sent)


@pytest.mark.parametrize("library", HTTP_LIBRARIES)
@pytest.mark.parametrize(("key", "asks"), [("k", 0), ("random", 1)])
def test_each_library_has_its_key_checked_before_it_is_sent(lab, shop, library, key, asks):
    shop.statuses.append(502)
    asked = start(lab, retrying, url=shop.url, writes=[f"POST {key}"], library=library).wait_for_inbox(PATIENCE)
    assert (len(asked), len(shop.seen)) == (asks, 2 - asks)


@hx.tool
def put(url, body, library):
    if (status := send(library, url, "PUT", body)) >= 400:
        raise RuntimeError(status)


@hx.node(name="work", retries=1, backoff=0)
def putting(url, body, library="httpx"):
    put(url, body, library)


REPLY = {"ticket": {"comment": {"body": "We have refunded $40."}}}
SOLVED = {"ticket": {"status": "solved", "subject": 'About your "comment": "late"', "comment": None}}


@pytest.mark.parametrize("library", HTTP_LIBRARIES)
@pytest.mark.parametrize(("body", "asks"), [(REPLY, 1), (SOLVED, 0)], ids=["reply", "solved"])
def test_a_put_that_adds_a_comment_to_a_ticket_is_no_harmless_repeat(lab, shop, library, body, asks):
    shop.statuses.append(504)
    run = start(lab, putting, url=f"{shop.url}/api/v2/tickets/7.json", body=body, library=library)
    assert (len(run.wait_for_inbox(PATIENCE)), len(shop.seen)) == (asks, 2 - asks)


@pytest.mark.parametrize(
    ("path", "asks"),
    [
        ("tickets/7", 1),
        ("tickets/update_many.json?ids=7,8", 1),
        ("requests/7", 1),
        ("tickets/7/tags", 0),
        ("notes/7", 0),
    ],
)
def test_a_comment_counts_only_where_each_put_adds_one(lab, shop, path, asks):
    shop.statuses.append(504)
    run = start(lab, putting, url=f"{shop.url}/api/v2/{path}", body=REPLY)
    assert len(run.wait_for_inbox(PATIENCE)) == asks


@pytest.mark.parametrize(("answer", "sent"), [("it was done", 1), ("run it again", 2), ("it failed", 2)])
def test_one_answer_settles_a_stopped_repeat_also_after_a_restart(restartable, shop, answer, sent):
    shop.statuses.append(502)
    run = start(restartable.lab, retrying, url=shop.url, writes=["POST random"])
    assert "HTTP 502" in request(restartable.lab).text
    run = restartable.restart(run)
    request(restartable.lab).answer(ME, answer)
    assert run.wait_for_inbox(PATIENCE) == []
    result(run)
    assert len(shop.seen) == sent


def test_a_stopped_repeat_runs_no_fallback_of_the_tool(lab, shop, book):
    @hx.tool
    def pay(url):
        try:
            status = send("requests", url, headers={"Idempotency-Key": uuid.uuid4().hex})
        except Exception:
            return note(book, "paid by cheque")
        raise RuntimeError(status)

    shop.statuses.append(502)
    run = start(lab, hx.NodeSpec("work", lambda url: pay(url), retries=1, backoff=0), url=shop.url)
    assert (len(run.wait_for_inbox(PATIENCE)), lines(book)) == (1, [])


@pytest.mark.parametrize(("write", "asks"), [("POST k", 1), ("PUT", 0)])
def test_a_key_counts_for_a_limited_time(lab, shop, monkeypatch, write, asks):
    monkeypatch.setattr(doubts, "KEY_SECONDS", -1)
    shop.statuses.append(502)
    assert len(start(lab, retrying, url=shop.url, writes=[write]).wait_for_inbox(PATIENCE)) == asks


def test_a_write_to_a_path_like_a_providers_is_no_model_call(lab, shop, model):
    @hx.tool
    def apologise(url, model_url):
        text = chat(model_url, "Apologise.")
        raise RuntimeError(send("requests", f"{url}/channels/7/messages", body={"content": text}))

    shop.statuses.append(504)
    node = hx.NodeSpec("work", lambda url, model_url: apologise(url, model_url), retries=1, backoff=0)
    asked = start(lab, node, url=shop.url, model_url=model.url).wait_for_inbox(PATIENCE)
    assert (len(asked), len(shop.seen)) == (1, 1)


@pytest.mark.parametrize(
    ("first", "asks", "sent"), [("POST", 1, 2), ("POST random", 1, 2), ("POST k", 0, 4), ("PUT", 0, 4)]
)
def test_an_accepted_write_is_repeated_unasked_only_if_that_is_harmless(lab, shop, first, asks, sent):
    shop.statuses += [200, 429]
    run = start(lab, retrying, url=shop.url, writes=[first, "POST"])
    assert (len(run.wait_for_inbox(PATIENCE)), len(shop.seen)) == (asks, sent)
