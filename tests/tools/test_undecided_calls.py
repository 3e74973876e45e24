"""If a caller stops waiting for a vote, its call is withdrawn, and a warning and the log name the tool."""

import asyncio
import contextlib
import threading
import warnings
from contextvars import copy_context

import pytest

import hexdag_lab as hx
from tests.tools.desk import (
    ME,
    PATIENCE,
    lines,
    note,
    open_gate,
    pass_gate,
    refund,
    request,
    requests,
    result,
    send,
    start,
    until,
)

GAVE_UP = "stopped waiting for the decision on"


async def with_timeout(book):
    """As a framework that swallows its own timeout."""
    call = asyncio.create_task(send(book, "sorry"))
    await asyncio.to_thread(pass_gate, book)
    with contextlib.suppress(TimeoutError):
        await asyncio.wait_for(call, 0)
    return "handed over"


def leaving_a_thread(tool):
    def work(book):
        def call():
            with contextlib.suppress(hx.HexdagError):
                tool(book, 100)

        threading.Thread(target=copy_context().run, args=[call], daemon=True).start()
        pass_gate(book)
        return "handed over"

    return work


@hx.tool
def settle(book, amount):
    return refund(book, amount)


@pytest.mark.parametrize(
    ("work", "tool"),
    [(with_timeout, "send"), (leaving_a_thread(refund), "refund"), (leaving_a_thread(settle), "refund")],
    ids=["timeout", "thread", "inside a tool"],
)
def test_a_node_ends_as_its_code_says_and_names_the_call(lab, book, work, tool):
    run = start(lab, hx.NodeSpec("work", work), book=book)
    request(lab)
    with pytest.warns(UserWarning, match=f"{GAVE_UP} {tool}"):  # noqa: PT031 (either call may show it)
        open_gate(book)
        assert result(run) == "handed over"
    assert (lab.inbox(), lines(book)) == ([], [])
    assert str(run.log("work")).count(f"{GAVE_UP} {tool}") == 1


def in_background(function, book, *arguments):
    def call():
        try:
            function(book, *arguments)
        except BaseException as error:
            note(f"{book}.errors", type(error).__name__)

    threading.Thread(target=copy_context().run, args=[call], daemon=True).start()


@hx.tool
def settle_later(book, amount):
    in_background(refund, book, amount)


def two_items(tool):
    @hx.node(each="roles", concurrency=2)
    def work(role, book):
        if role == "asks":
            in_background(tool, book, 100)
        pass_gate(book, role)

    return work


@pytest.mark.filterwarnings(f"ignore:.*{GAVE_UP}")
@pytest.mark.parametrize("tool", [refund, settle, settle_later])
def test_an_item_that_ends_withdraws_the_request_of_its_thread(lab, book, tool):
    run = start(lab, two_items(tool), roles=["asks", "stays"], book=book)
    request(lab)
    if tool is settle_later:
        until(lambda: [action.state for action in run.actions] == ["done"])
    open_gate(book, "asks")
    assert until(lambda: lines(f"{book}.errors")) == ["NotAllowed"]
    until(lambda: not lab.inbox())
    open_gate(book, "stays")
    assert (result(run), lines(book)) == ([None, None], [])
    assert f"{GAVE_UP} refund" in str(run.log("work"))


def is_large(book):
    open_gate(book, "asks")
    pass_gate(book, "late")
    return True


@hx.tool(approve=is_large)
def refund_late(book, amount):
    note(book, amount)


@pytest.mark.filterwarnings(f"ignore:.*{GAVE_UP}")
def test_a_call_that_was_about_to_ask_when_its_item_ended_asks_nobody(lab, book):
    run = start(lab, two_items(refund_late), roles=["asks", "stays"], book=book)
    until(lambda: run.nodes["work"].items.done)
    open_gate(book, "late")
    until(lambda: lines(f"{book}.errors") or lab.inbox())
    open_gate(book, "stays")
    assert (result(run), len(run.proposals), lines(f"{book}.errors")) == ([None, None], 0, ["NotAllowed"])
    assert f"{GAVE_UP} refund_late" in str(run.log("work"))


def test_the_log_names_each_case_that_has_lost_a_call(lab, book):
    desk = lab.queue("desk", hx.Dag.of(hx.NodeSpec("work", with_timeout, each="books")), concurrency=2)
    desk.add({"T1": str(book), "T2": str(book)})
    requests(lab, 2)
    with pytest.warns(UserWarning, match=f"{GAVE_UP} send"):  # noqa: PT031 (either call may show it)
        open_gate(book)
        assert result(desk) == {"T1": "handed over", "T2": "handed over"}
    assert all(f"work['{key}'] has {GAVE_UP} send" in str(desk.log("work")) for key in desk.cases)


async def waiting(book):
    return await send(book, "sorry")


@pytest.mark.parametrize("ending", ["approve", "reject", "cancel"])
def test_a_call_that_people_end_gets_no_warning_also_after_a_restart(restartable, book, ending):
    desk = restartable.lab.queue("desk", hx.Dag.of(hx.NodeSpec("work", waiting, each="books")))
    desk.add({"T1": str(book)})
    request(restartable.lab)
    with warnings.catch_warnings(record=True) as heard:
        warnings.simplefilter("always")
        desk = restartable.restart(desk)
        call = request(restartable.lab)
        if ending == "cancel":
            desk.cancel(items=["T1"])
        else:
            call.vote(ME, ending)
        desk.wait(PATIENCE)
    assert GAVE_UP not in f"{[str(each.message) for each in heard]} {desk.log('work')}"
