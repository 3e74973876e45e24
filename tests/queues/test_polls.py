"""Queues whose cases come from a node."""

from __future__ import annotations

import time
from datetime import date
from pathlib import Path

import pytest

import hexdag_lab as hx
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.decide import apply
from hexdag_lab.core.machine.execution import attempts
from hexdag_lab.runtime.notices.notices import notices
from tests.queues.walking import ME, PATIENCE, lines, open_desk, reply, solve, states, wait_for_line, write


@pytest.fixture
def book(tmp_path):
    return str(tmp_path / "book")


def read_tickets(book: str) -> dict[str, int]:
    return {key: int(amount) for _, key, amount in map(str.split, lines(book, "open"))}


@hx.node
def tickets(book):
    return read_tickets(book)


def wait_until_done(desk: hx.Queue, count: int) -> None:
    desk.feed.wait(lambda state: state.queue.count("done") == count, PATIENCE)


@pytest.mark.parametrize("options", [{"pool": "inline"}, pytest.param({"workers": 1}, marks=pytest.mark.dask)])
def test_a_poll_makes_no_version_and_a_case_that_has_left_still_finishes(book, options):
    write(book, "open a 500")
    with hx.Lab(store="memory://", owner=ME, **options) as lab:
        desk = open_desk(lab, book, tickets, solve)
        (request,) = desk.wait_for_inbox(PATIENCE)
        Path(book).write_text("open b 5\n")
        for _ in range(2):
            desk.poll()
            assert [one.id for one in desk.wait_for_inbox(PATIENCE)] == [request.id]
            assert states(desk) == {"a": "asking", "b": "done"}
        request.vote(ME, "approve")
        assert desk.wait(PATIENCE)["solve"] == {"a": "paid 500", "b": "paid 5"}
        assert (desk.state.version, lines(book, "start")) == (1, ["start b"])


@pytest.mark.parametrize("read", [read_tickets, hx.tool(read_tickets), hx.tool(read_only=True)(read_tickets)])
def test_no_poll_is_cached_or_replayed(lab, book, read):
    @hx.node(cache=True)
    def tickets(book):
        return read(book)

    desk = open_desk(lab, book, tickets, solve)
    for key in "abc":
        write(book, f"open {key} 5")
        desk.poll()
        assert key in desk.wait(PATIENCE)["solve"]


def test_a_poll_that_is_asked_for_during_another_follows_it(lab, book):
    @hx.node
    def tickets(book):
        found = read_tickets(book)
        write(book, "read")
        wait_for_line(book, "go")
        return found

    desk = open_desk(lab, book, tickets, solve)
    wait_for_line(book, "read")
    write(book, "open a 5")
    desk.poll()
    desk.poll()
    write(book, "go")
    assert desk.wait(PATIENCE)["solve"] == {"a": "paid 5"}
    assert len(lines(book, "read")) == 2


def test_polls_go_on_under_the_next_leader(book, tmp_path):
    for count, key in enumerate("ab", 1):
        with hx.Lab(pool="inline", store=f"sqlite:///{tmp_path}/lab.db", owner=ME) as lab:
            desk = open_desk(lab, book, tickets, solve, every=0.05)
            desk.wait(PATIENCE)
            write(book, f"open {key} 5")
            wait_until_done(desk, count)
    assert lines(book, "refund") == ["refund a 5", "refund b 5"]


def test_a_poll_takes_large_and_pickled_values(lab):
    @hx.node
    def days():
        return {number: (date(2020, 1, number), bytes(range(256)) * 10 * number) for number in range(1, 30)}

    @hx.node(each="days")
    def day(value):
        return value[0].day

    assert lab.queue("days", hx.Dag.of(days, day)).wait(PATIENCE)["day"] == {str(n): n for n in range(1, 30)}


@pytest.mark.parametrize("fault", ["Connection", "Timeout", "dict by key", "key is empty", "Permission"])
def test_a_failed_poll_is_told_and_tried_again(lab, book, fault, monkeypatch):
    if fault == "Timeout":
        monkeypatch.setattr(attempts, "POLL_TIMEOUT", 0.2)

    @hx.node
    def login(book):
        if fault == "Permission" and not lines(book, "up"):
            raise PermissionError

    @hx.node
    def tickets(book, login):
        if fault == "Timeout":
            wait_for_line(book, "up")
        if lines(book, "up"):
            return {"a": 5}
        if fault == "Connection":
            raise ConnectionError
        return {"": 5} if fault == "key is empty" else [5]

    desk = open_desk(lab, book, login, tickets, solve, every=0.05)
    desk.add({"by hand": 1})
    with pytest.warns(UserWarning, match=f"poll.*{fault}"):
        assert desk.wait(PATIENCE)["solve"] == {"by hand": "paid 1"}
    desk.feed.wait(lambda state: any(notices(state, time.time())), PATIENCE)
    write(book, "up")
    wait_until_done(desk, 2)
    assert not any(notices(desk.state, time.time()))


@pytest.mark.parametrize(
    ("bad", "problem"),
    [
        (lambda: {"x": bytes(12_000_000)}, "the limit is 10"),
        (lambda: {"x": (number for number in [1])}, "cannot store"),
        (lambda: {None: 5}, "key is missing"),
        (lambda: {"x" * 400: 5}, "400 characters"),
        (lambda: {"a ": 5}, "same key"),
        (lambda: {f"line\n{number}": 5 for number in range(12)}, "line break"),
    ],
)
@pytest.mark.filterwarnings("ignore:.*failed")
def test_a_bad_case_of_a_poll_fails_alone_and_once(lab, book, bad, problem):
    @hx.node
    def tickets():
        return {"a": 5, **bad(), "b": 6}

    desk = open_desk(lab, book, tickets, solve)
    for _ in range(2):
        assert desk.wait(PATIENCE)["solve"] == {"a": "paid 5", "b": "paid 6"}
        desk.poll()
    failed = desk.cases.page(only="failed").cases
    assert [problem in case.error for case in failed] == [True] * len(bad())
    assert desk.retry() == []
    with pytest.raises(hx.Refused, match="add it with a value"):
        desk.retry(items=[failed[0].key])


@pytest.mark.filterwarnings("ignore:.*failed")
def test_a_case_that_was_too_large_holds_no_group_and_takes_another_value(lab):
    @hx.node
    def mails():
        return {key: {"thread": "T", "file": bytes(size)} for key, size in {"a": 1, "b": 12_000_000, "c": 3}.items()}

    @hx.node(each="mails")
    def measure(mail):
        return len(mail["file"])

    desk = lab.queue("desk", hx.Dag.of(mails, measure), group="thread")
    desk.wait(PATIENCE)
    assert states(desk) == {"a": "done", "b": "failed", "c": "done"}
    desk.add({"b": {"thread": "T", "file": bytes(2)}})
    desk.poll()
    desk.wait(PATIENCE)
    assert desk.retry() == ["b"]
    assert desk.wait(PATIENCE)["measure"] == {"a": 1, "b": 2, "c": 3}
    assert not desk.cases["b"].is_flagged


def test_a_refused_addition_leaves_no_blob(tmp_path, book):
    with hx.Lab(pool="inline", store="memory://", blobs=tmp_path / "blobs", owner=ME) as lab:
        desk = open_desk(lab, book)
        with pytest.raises(hx.SchemaError, match="the limit is 10"):
            desk.add({"fits": "marker" * 20_000, "large": "marker" * 2_000_000})
    assert not [path for path in tmp_path.rglob("*") if path.is_file() and b"marker" in path.read_bytes()]


def test_a_clock_that_jumps_causes_one_poll(lab, book):
    desk = open_desk(lab, book, tickets, solve, every=600)
    desk.wait(PATIENCE)
    state = desk.state
    later = state.at + 1e7
    assert apply(state, ms.Tick(state.at - 1e7))[1] == []
    state, events, _ = apply(state, ms.Tick(later))
    assert list(map(type, events)) == [ev.PollStarted]
    state, _, _ = apply(state, ms.Dispatch(later))
    state, _, _ = apply(state, ms.Succeeded(later, "tickets", state.nodes["tickets"].fence, 0.0, attempts.NOTHING))
    assert state.next_due() == later + 600


def test_an_input_cannot_be_polled(lab, book):
    with pytest.raises(hx.Refused, match="is an input"):
        open_desk(lab, book).poll()


def test_a_change_and_its_revert_cross_polls(lab, book):
    desk = open_desk(lab, book, tickets, solve, reply, every=0.01)
    change = desk.set_params("reply", {"greeting": "dear"})
    ended = desk.state.queue.polls.ended
    desk.feed.wait(lambda state: state.queue.polls.ended > ended + 2, PATIENCE)
    change.vote(ME, "approve")
    assert change.wait(PATIENCE) == "APPLIED"
    write(book, "open a 1")
    wait_until_done(desk, 1)
    assert desk.revert(1).wait(PATIENCE) == "APPLIED"
    write(book, "open b 2")
    wait_until_done(desk, 2)
    assert lines(book, "mail") == ["mail a dear, paid 1", "mail b hi, paid 2"]


def test_a_revert_does_not_bring_back_an_old_poll(lab, book):
    write(book, "open a 1")
    desk = open_desk(lab, book, tickets, solve, reply)
    desk.wait(PATIENCE)
    change = desk.set_params("reply", {"greeting": "dear"})
    change.vote(ME, "approve")
    write(book, "open b 2")
    desk.poll()
    desk.wait(PATIENCE)
    assert desk.revert(1).wait(PATIENCE) == "APPLIED"
    assert desk.wait(PATIENCE)["tickets"] == {"a": 1, "b": 2}
    assert desk.revert(1).wait(PATIENCE) == "APPLIED", "the same revert again is no error"


@pytest.mark.dask
@pytest.mark.slow
def test_an_asking_case_does_not_keep_a_worker_whose_poll_hangs(book):
    @hx.node(timeout=1)
    def tickets(book):
        if lines(book, "hang") and not lines(book, "up"):
            write(book, "up")
            time.sleep(1000)
        return read_tickets(book)

    write(book, "open a 500")
    with hx.Lab(workers=1, store="memory://", owner=ME) as lab:
        desk = open_desk(lab, book, tickets, solve)
        (request,) = desk.wait_for_inbox(PATIENCE)
        write(book, "hang\nopen b 5")
        desk.poll()
        wait_until_done(desk, 1)
        request.vote(ME, "approve")
        assert desk.wait(PATIENCE)["solve"] == {"a": "paid 500", "b": "paid 5"}
