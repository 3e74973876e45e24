"""A further try of an action: when it gets a new idempotency key, and when a message has to be seen first."""

from contextlib import suppress

import pytest

import hexdag_lab as hx
from hexdag_lab.views.model.questions import asked
from tests.queues.groups.desks import add, message, open_desk, until_state
from tests.queues.walking import ME, PATIENCE, lines, mail, write
from tests.tools.desk import Kernel
from tests.tools.senders import send, serving


@pytest.fixture
def bank():
    with serving() as server:
        yield server


def post(book, url, writes):
    write(book, f"key {hx.context().idempotency_key}")
    for _ in range(writes):
        if (status := send("urllib", url)) >= 400:
            raise RuntimeError(status)
    return "paid"


charge = hx.tool(post, name="charge", idempotent=True)


def keys(book):
    """Return "aab" if the third try had another key."""
    found = lines(book, "key")
    return "".join("abc"[list(dict.fromkeys(found)).index(key)] for key in found)


@pytest.mark.parametrize(
    ("statuses", "writes", "retries", "expected"),
    [
        ([402], 1, 0, "ab"),
        ([402, 402], 1, 0, "abc"),
        ([402, 402], 1, 1, "aab"),
        ([402, 503], 1, 0, "abb"),
        ([429], 1, 0, "aa"),
        ([500, 402], 1, 0, "aaa"),
        ([200, 402], 2, 0, "aa"),
        ([200, 429, 402], 2, 0, "aaa"),
    ],
)
@pytest.mark.parametrize("kind", ["queue", "run"])
def test_a_retry_of_a_402_gets_a_new_key_unless_a_try_may_have_acted(
    lab, book, bank, kind, statuses, writes, retries, expected
):
    bank.statuses += statuses
    solve = hx.NodeSpec("solve", lambda url, book: charge(book, url, writes), each="urls", retries=retries, backoff=0)
    inputs = {"book": book, "urls": {"A": bank.url}}
    if kind == "queue":
        run = lab.queue("desk", hx.Dag.of(solve), inputs=inputs)
    else:
        run = lab.start(hx.Dag.of(solve), inputs=inputs)
    while True:
        with suppress(hx.RunFailed):
            assert run.wait_for_inbox(PATIENCE) == []
        if (run.cases["A"].state if kind == "queue" else run.status.lower()) != "failed":
            break
        run.retry()
    assert keys(book) == expected


@hx.tool
def charge_inside(book, url, writes):
    return charge(book, url, writes)


def test_an_action_inside_a_tool_gets_its_new_key_too(lab, book, bank):
    bank.statuses += [402]
    solve = hx.NodeSpec("solve", lambda url, book: charge_inside(book, url, 1), each="urls")
    desk = lab.queue("desk", hx.Dag.of(solve), inputs={"book": book, "urls": {"A": bank.url}})
    until_state(desk, "A", "failed")
    desk.retry()
    desk.wait(PATIENCE)
    assert keys(book) == "ab"


@hx.node(each="mails")
def collect(first, book):
    while True:
        with suppress(RuntimeError):
            return charge(book, first["url"], first["writes"])
        mail(book, "A", "Please check your card")
        if (reply := hx.context().receive(first.get("seconds"))) and reply["text"] == "bug" and not lines(book, "fix"):
            with suppress(RuntimeError):
                charge(book, first["url"], first["writes"])
            raise ValueError("a bug")


@pytest.mark.parametrize(
    ("statuses", "writes", "seconds", "expected"),
    [
        ([402], 1, None, "ab"),
        ([400], 1, None, "ab"),
        ([402], 1, 0, "aa"),
        ([500], 1, None, "aa"),
        ([200, 402], 2, None, "aa"),
    ],
    ids=["declined", "refused", "a silence", "may have acted", "a write was accepted"],
)
def test_a_received_message_gives_a_refused_call_a_new_key(lab, book, bank, statuses, writes, seconds, expected):
    bank.statuses += statuses
    desk = open_desk(lab, book, collect)
    add(desk, message("A", 1, url=bank.url, writes=writes, seconds=seconds))
    if seconds is None:
        add(desk, message("A", 2, "My card is renewed"))
    until_state(desk, "A/1", "done")
    assert keys(book) == expected


def test_a_retry_keeps_the_new_key_although_the_first_error_is_replayed(lab, book, bank):
    bank.statuses += [402, 503]
    desk = open_desk(lab, book, collect)
    add(desk, message("A", 1, url=bank.url, writes=1), message("A", 2, "bug"))
    until_state(desk, "A/1", "failed")
    write(book, "fix")
    desk.retry()
    until_state(desk, "A/1", "done")
    assert keys(book) == "abb"


def answering(book):
    """Its tries end as the book's lines say, and then succeed."""
    write(book, f"key {hx.context().idempotency_key}")
    endings = lines(book, "ends")[len(lines(book, "key")) - 1 :]
    if endings:
        raise TimeoutError if "timeout" in endings[0] else ConnectionRefusedError
    return "paid"


def paying(**options):
    pay = hx.tool(answering, approve=True, **options)
    return hx.node(each="mails", name="solve")(lambda mail, book: pay(book) if mail["id"] == 1 else "noted")


def approve(desk):
    (call,) = desk.wait_for_inbox(PATIENCE)
    call.vote(ME, "approve")


def test_a_message_that_comes_while_the_question_is_open_is_shown_and_calls_for_a_vote(lab, book):
    write(book, "ends timeout")
    desk = open_desk(lab, book, paying())
    add(desk, message("A", 1))
    approve(desk)
    (question,) = desk.wait_for_inbox(PATIENCE)
    add(desk, message("A", 2, "Do not refund"))
    (card,) = asked(desk.state, ME)
    assert "Do not refund" in card["notes"][-1]
    assert "Do not refund" in str(question)
    assert asked(desk.state, "a stranger")[0]["notes"] == ()
    question.answer(ME, "run it again")
    (call,) = desk.wait_for_inbox(PATIENCE)
    assert (len(call.messages), keys(book)) == (1, "a")
    call.vote(ME, "approve")
    desk.wait(PATIENCE)
    assert keys(book) == "aa"


@pytest.mark.slow
def test_a_yes_that_was_first_used_after_a_restart_lapses_too(tmp_path, book):
    write(book, "ends timeout\n" * 2 + "ends timeout")
    kernel = Kernel(tmp_path, owner=ME)
    desk = open_desk(kernel.lab, book, paying(idempotent=True))
    add(desk, message("A", 1))
    (call,) = desk.wait_for_inbox(PATIENCE)
    desk.pause()
    call.vote(ME, "approve")
    desk = kernel.restart(desk)
    with kernel.lab:
        desk.resume()
        until_state(desk, "A/1", "failed")
        add(desk, message("A", 2, "Do not refund"))
        desk.retry()
        (question,) = desk.wait_for_inbox(PATIENCE)
        assert (question.kind, keys(book)) == ("question", "aaa")


def test_a_clean_failure_does_not_end_the_doubt_about_the_try_before(lab, book):
    write(book, "ends timeout\nends refused")
    desk = open_desk(lab, book, paying(idempotent=True))
    add(desk, message("A", 1))
    approve(desk)
    until_state(desk, "A/1", "failed")
    add(desk, message("A", 2, "Do not refund"))
    desk.retry()
    (question,) = desk.wait_for_inbox(PATIENCE)
    question.answer(ME, "it was done")
    desk.wait(PATIENCE)
    assert keys(book) == "aa"


@pytest.mark.parametrize("why", ["it was shown", "it was cancelled", "no vote was needed"])
def test_a_message_that_lapses_no_yes_asks_nobody(lab, book, why):
    write(book, "ends timeout\n" * 2 + "ends timeout")
    pay = hx.tool(answering, approve=why != "no vote was needed", idempotent=True)
    solve = hx.node(each="mails", name="solve")(lambda mail, book: pay(book) if mail["id"] == 1 else "noted")
    desk = open_desk(lab, book, solve)
    add(desk, *(message("A", number) for number in range(1, 3 if why == "it was shown" else 2)))
    if why != "no vote was needed":
        approve(desk)
    until_state(desk, "A/1", "failed")
    add(desk, message("A", 2))
    if why == "it was cancelled":
        desk.cancel(items=["A/2"])
    desk.retry()
    assert (desk.wait_for_inbox(PATIENCE), keys(book)) == ([], "aaaa")


def test_a_finished_action_is_replayed_whatever_has_come(lab, book):
    pay = hx.tool(answering, approve=True)

    @hx.node(each="mails")
    def solve(mail, book):
        return mail["id"] > 1 or [pay(book), lines(book, "fix")[0]]

    desk = open_desk(lab, book, solve)
    add(desk, message("A", 1))
    approve(desk)
    until_state(desk, "A/1", "failed")
    add(desk, message("A", 2, "Do not refund"))
    write(book, "fix")
    desk.retry()
    assert (desk.wait_for_inbox(PATIENCE), keys(book), desk.cases["A/1"].state) == ([], "a", "done")
