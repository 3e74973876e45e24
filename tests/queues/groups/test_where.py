"""`receive(where=)` takes only its reply, and leaves the other messages of the group as they are."""

import asyncio
import re
import threading
from contextvars import copy_context
from dataclasses import dataclass
from functools import partial

import pytest

import hexdag_lab as hx
from hexdag_lab.core.machine.case_tests.results import summary_of
from hexdag_lab.lab.queues.status import queue_status
from hexdag_lab.runtime.leader import archiving
from hexdag_lab.worker.steps.callers import caller_of, numbers_of
from hexdag_lab.worker.steps.scope import current_scope
from tests.queues.groups.desks import add, message, open_desk, text_of, until_state
from tests.queues.walking import ME, PATIENCE, change_to, lines, states, write
from tests.tools.desk import until


@hx.tool(approve=True)
def grant(reply: str) -> str:
    return reply


@hx.node(each="mails")
def access(first, book):
    def is_reply(other):
        write(book, f"looked at {other['id']}")
        return other["text"].startswith("yes")

    if first["text"] != "request":
        return first["text"]
    reply = text_of(hx.context().receive(first.get("seconds"), where=is_reply))
    return grant(reply) if first.get("asks") else reply


def test_other_messages_keep_their_order_and_start_their_own_cases(pool, book):
    with hx.Lab(pool=pool, store="memory://", owner=ME) as lab:
        desk = open_desk(lab, book, access)
        for number, text in enumerate(["request", "has left", "thanks"]):
            add(desk, message("A", number, text))
            desk.wait_for_inbox(PATIENCE)
        assert states(desk) == {"A/0": "listening", "A/1": "waiting", "A/2": "waiting"}
        add(desk, message("A", 3, "yes"), message("A", 4, "yes, again"))
        results = desk.wait(PATIENCE)["access"]
        assert results == {"A/0": "yes", "A/1": "has left", "A/2": "thanks", "A/4": "yes, again"}
        assert [event.key for event in desk.events() if event.kind == "CaseEnded"] == list(results)
        assert lines(book) == ["looked at 1", "looked at 2", "looked at 3"]


def test_a_restart_calls_the_function_for_no_message_again(tmp_path, book):
    batches = [[message("A", 0, "request", asks=True), message("A", 1, "has left")], [message("A", 2, "yes")], []]
    for batch in batches:
        with hx.Lab(pool="inline", store=f"sqlite:///{tmp_path / 'lab.db'}", owner=ME) as lab:
            desk = open_desk(lab, book, access)
            add(desk, *batch)
            requests = desk.wait_for_inbox(PATIENCE)
            if not batch:
                requests[0].vote(ME, "approve")
                assert desk.wait(PATIENCE)["access"] == {"A/0": "yes", "A/1": "has left"}
    assert lines(book) == ["looked at 1", "looked at 2"]


def test_passed_messages_are_unread_to_an_approver_and_count_for_max_wait(lab, book):
    desk = open_desk(lab, book, access)
    texts = ["has left", "yes", "hello"]
    add(desk, message("A", 0, "request", asks=True), *(message("A", n, text) for n, text in enumerate(texts, 1)))
    (call,) = desk.wait_for_inbox(PATIENCE)
    assert [each["id"] for each in call.messages] == [1, 3]
    assert queue_status(desk.state, is_led=True)["longest_wait"]["case"] > 0


def test_an_edited_message_is_looked_at_again(lab, book):
    desk = open_desk(lab, book, access)
    add(desk, message("A", 0, "request"), message("A", 1, "no"))
    desk.wait_for_inbox(PATIENCE)
    add(desk, message("A", 1, "yes after all"))
    assert desk.wait(PATIENCE)["access"] == {"A/0": "yes after all"}


def test_a_moved_case_looks_again_with_its_new_function(lab, book):
    @hx.node(each="mails", name="access")
    def lenient(first, book):
        return text_of(hx.context().receive(where=lambda other: other["text"] == "ok"))

    desk = open_desk(lab, book, access)
    add(desk, message("A", 0, "request"), message("A", 1, "ok"))
    desk.wait_for_inbox(PATIENCE)
    change_to(desk, lenient)
    desk.retry(items=["A/0"])
    assert desk.wait(PATIENCE)["access"] == {"A/0": "ok"}


@pytest.mark.parametrize("seconds", [0, 0.05, -1])
def test_other_messages_do_not_put_off_a_silence(lab, book, seconds):
    desk = open_desk(lab, book, access)
    add(desk, message("A", 0, "request", seconds=seconds), message("A", 1, "has left"))
    until_state(desk, "A/1", "done")
    assert desk.wait(PATIENCE)["access"] == {"A/0": None, "A/1": "has left"}


def test_a_function_that_raises_is_false_with_a_warning(lab, book):
    desk = open_desk(lab, book, access)
    with pytest.warns(UserWarning, match="where= of receive .* has raised AttributeError"):  # noqa: PT031
        add(desk, message("A", 0, "request"), message("A", 1, 7), message("A", 2, "yes"))
        results = desk.wait(PATIENCE)["access"]
    assert results == {"A/0": "yes", "A/1": 7}


async def is_any(other):
    return True


@pytest.mark.parametrize("where", ["manager", is_any, lambda other: is_any(other)])
def test_what_is_no_plain_function_fails_the_case_and_loses_no_message(lab, book, where):
    @hx.node(each="mails")
    def ask(first):
        return hx.context().receive(where=where)

    desk = open_desk(lab, book, ask)
    add(desk, message("A", 0), message("A", 1))
    desk.wait_for_inbox(PATIENCE)
    assert "not async" in desk.cases["A/0"].error
    assert desk.cases["A/1"].state == "waiting"


@pytest.mark.slow
def test_ten_thousand_messages_that_never_match_are_looked_at_once(lab, book):
    desk = open_desk(lab, book, access)
    add(desk, message("A", 0, "request"), *(message("A", number, "spam") for number in range(1, 10_001)))
    desk.wait_for_inbox(PATIENCE)
    add(desk, message("A", 10_001, "spam"), message("B", 0, "other"))
    desk.wait_for_inbox(PATIENCE)
    assert (desk.cases["A/0"].state, desk.cases["B/0"].state) == ("listening", "done")
    assert len(lines(book)) == 10_001
    assert len(list(desk.events())) < 100


@pytest.mark.parametrize(("text", "expected"), [("yes", "yes"), ("no", None)])
def test_the_message_of_a_dry_run_has_to_match(lab, text, expected):
    @hx.node
    def ask():
        return hx.context().receive(5, dry_run=text, where=lambda other: other == "yes")

    assert lab.start(hx.Dag.of(ask), dry_run=True).wait(PATIENCE)["ask"] == expected


@hx.node(each="mails", retries=1, backoff=0)
def impatient(first, book):
    """Its first try fails while a thread looks at a message."""

    def is_reply(other):
        write(book, "looks")
        until(lambda: "retried" in lines(book))
        return True

    def listen():
        try:
            write(book, f"lost {text_of(hx.context().receive(where=is_reply))}")
        except hx.NotAllowed:
            write(book, "refused")

    if not lines(book):
        threading.Thread(target=copy_context().run, args=[listen], daemon=True).start()
        until(lambda: lines(book))
        raise ValueError("too slow")
    write(book, "retried")
    until(lambda: len(lines(book)) == 3)
    return text_of(hx.context().receive(0))


def test_a_thread_that_was_left_behind_takes_no_message(lab, book):
    desk = open_desk(lab, book, impatient)
    add(desk, message("A", 0), message("A", 1, "yes"))
    assert desk.wait(PATIENCE)["impatient"] == {"A/0": "yes"}
    assert lines(book) == ["looks", "retried", "refused"]


def reply_of(sender, seconds=None):
    return text_of(hx.context().receive(seconds, where=lambda other: other["by"] == sender))


def nested_reply_of(sender):
    people = [Person(sender)]
    return text_of(hx.context().receive(where=lambda other: other["by"] == people[0].name))


@hx.node(each="mails")
async def ask_both(first, book):
    """Its calls change their order with each pass, as a framework's parallel tools may."""
    write(book, "pass")
    senders = ["ann", "bob"] if len(lines(book)) % 2 else ["bob", "ann"]
    tracker = current_scope().calls
    tasks = {}
    for sender in senders:
        tasks[sender] = asyncio.create_task(asyncio.to_thread(nested_reply_of if first["text"] else reply_of, sender))
        while not (tracker.open_handles() or tasks[sender].done()):  # noqa: ASYNC110 (no event says it)
            await asyncio.sleep(0.01)
    return {sender: await task for sender, task in tasks.items()}


@pytest.mark.parametrize("replies", [("ann", "bob"), ("bob", "ann")])
@pytest.mark.parametrize("is_moved", [False, True])
@pytest.mark.parametrize("text", ["", "nested"])
def test_calls_side_by_side_keep_their_own_replies(tmp_path, book, replies, is_moved, text):
    for number, sender in enumerate(replies, 1):
        with hx.Lab(pool="inline", store=f"sqlite:///{tmp_path / 'lab.db'}", owner=ME) as lab:
            desk = open_desk(lab, book, ask_both)
            add(desk, message("A", 0, text))
            if number == 1:
                desk.feed.wait(lambda state: len(state.queue.cases["A/0"].listeners) == 2, PATIENCE)
            elif is_moved:
                desk.retry(items=["A/0"])
            add(desk, message("A", number, f"from {sender}", by=sender))
            results = desk.wait(PATIENCE)
    assert results["ask_both"] == {"A/0": {"ann": "from ann", "bob": "from bob"}}


class Person:
    def __init__(self, name, log=()):
        self.name, self.log = name, log

    def has_sent(self, other):
        return other["by"] == self.name


@dataclass(slots=True)
class Desk:
    person: Person

    def __call__(self, other):
        return self.person.has_sent(other)


def enclosing(value, *others):
    return lambda other: (value, others)


FILTERS = {
    "an object in a list": lambda name, log: enclosing([[Person(name)], log]),
    "an object beside its log": lambda name, log: enclosing(Desk(Person(name, log))),
    "a dict in a dict": lambda name, log: enclosing({"to": {"name": name}, "log": log}),
    "a set": lambda name, log: enclosing({name, "hr"}),
    "a pattern": lambda name, log: enclosing(re.compile(name)),
    "another function": lambda name, log: enclosing(enclosing(name)),
    "a method": lambda name, log: Desk(Person(name)).__call__,
    "a callable object": lambda name, log: Desk(Person(name)),
    "a partial": lambda name, log: partial(Desk.__call__, Desk(Person(name))),
    "behind a large table": lambda name, log: enclosing(list(range(100_000)), [[Person(name)]]),
}


@pytest.mark.parametrize("make", FILTERS.values(), ids=FILTERS)
def test_a_call_is_known_again_by_values_at_any_depth_although_others_have_changed(make):
    earlier = {0: caller_of(make("ann", []), "code"), 1: caller_of(make("bob", ["asked ann"]), "code")}
    assert numbers_of(caller_of(make("bob", []), "code"), earlier)[0] == 1
    assert numbers_of(caller_of(make("ann", ["asked bob"]), "code"), earlier)[0] == 0


def test_calls_that_release_0_10_has_stored_keep_their_order_before_newer_ones():
    caller = caller_of(enclosing([Person("ann")]), "code")
    assert numbers_of(caller, {0: caller.partition("/")[0], 1: caller, 2: "other code"}) == [0, 1]


def test_a_retry_does_not_hand_a_reply_to_an_earlier_call_that_got_a_silence(lab, book):
    @hx.node(each="mails")
    def ask(first, book):
        replies = [reply_of("hr", seconds=0), reply_of("ann")]
        write(book, "pass")
        if len(lines(book)) == 1:
            raise ConnectionError
        return replies

    desk = open_desk(lab, book, ask)
    add(desk, message("A", 0), message("A", 1, "yes", by="ann"))
    until_state(desk, "A/0", "failed")
    desk.retry()
    assert desk.wait(PATIENCE)["ask"] == {"A/0": [None, "yes"]}


def test_the_test_of_a_proposal_gives_each_call_its_own_reply_in_any_order(lab, book):
    def asking(*senders):
        @hx.node(each="mails")
        def ask(first):
            return sorted((sender, reply_of(sender, seconds=5)) for sender in senders)

        return ask

    desk = open_desk(lab, book, asking("ann", "bob"))
    add(desk, message("A", 0), message("A", 1, "yes", by="ann"), message("A", 2, "no", by="bob"))
    desk.wait(PATIENCE)
    lab.add_agent(hx.Agent("clerk"))
    proposal = desk.propose(hx.Changeset.between(desk.dag, hx.Dag.of(asking("bob", "ann"))), by="clerk")
    assert proposal.test().wait(PATIENCE).not_checked == []
    assert summary_of(desk.state, proposal.id).other_results == []


def test_a_passed_message_starts_its_case_after_a_later_one_was_archived(lab, book, monkeypatch):
    monkeypatch.setattr(archiving, "KEEP", 0)
    monkeypatch.setattr(archiving, "PAGE", 1)
    monkeypatch.setattr(archiving, "POLL_INTERVAL", 0.01)
    desk = open_desk(lab, book, access)
    add(desk, message("A", 0, "request"), message("A", 1, "request", asks=True), message("A", 2, "has left"))
    add(desk, message("A", 3, "yes"))
    desk.feed.wait(lambda state: state.queue.archived_count == 2, PATIENCE)
    add(desk, message("A", 4, "yes, too"), message("A", 5, "bye"))
    (call,) = desk.wait_for_inbox(PATIENCE)
    assert [each["id"] for each in call.messages] == [2, 5]
    call.vote(ME, "approve")
    assert desk.wait(PATIENCE)["access"] == {"A/0": "yes", "A/1": "yes, too", "A/2": "has left", "A/5": "bye"}
