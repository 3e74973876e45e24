"""Injected data that differs in a later pass: a yes does not cover it, and a retry does not act again because of it."""

import asyncio
import os
import random
import tempfile
import time
from datetime import UTC, datetime
from decimal import Decimal
from pathlib import Path
from typing import Annotated
from uuid import uuid4

import pytest

import hexdag_lab as hx
from hexdag_lab.views.model.tool_calls import call_row
from tests.tools.desk import ME, PATIENCE, is_first, lines, note, request, result, start, until

pytestmark = pytest.mark.filterwarnings("ignore:.*(although its injected data|keeps changing)")

Deps = Annotated[dict, "InjectedToolArg"]
SHAPES = {"node": ({}, 1), "list": ({"each": "case"}, [1]), "dict": ({"each": "case"}, {"T1": 1})}


@hx.tool(approve=True)
def book_seat(book, deps: Deps):
    note(book, deps["flight"])
    return "booked"


def booking(make_deps, shape="node"):
    def work(case, book):
        note(f"{book}.passes", "")
        return book_seat(book, make_deps(len(lines(f"{book}.passes"))))

    return hx.NodeSpec("work", work, **SHAPES[shape][0])


def after_restart(kernel, run):
    """Return the run, and its request once the new pass has come to it."""
    known = len(request(kernel.lab).run_state.steps.entries)
    run = kernel.restart(run)
    until(lambda: any(len(each.run_state.steps.entries) > known for each in kernel.lab.inbox()))
    return run, request(kernel.lab)


def notes_on(call):
    return call_row(call.run_state, call.run_state.proposals[call.id], ME)["why_person"]


@pytest.mark.parametrize("shape", SHAPES)
def test_other_data_renews_a_request_once_and_is_then_marked_as_changing(restartable, book, shape, recwarn):
    work = booking(lambda number: {"customer": "ann", "flight": f"FLT-{number}"}, shape)
    run = start(restartable.lab, work, book=book, case=SHAPES[shape][1])
    first = request(restartable.lab).id
    run, second = after_restart(restartable, run)
    assert (second.step.injected["deps"]["flight"], second.step.changing) == ("FLT-2", ())
    assert "deps.flight" in notes_on(second)
    with pytest.raises(hx.AlreadyDecided, match=r"another deps\.flight"):
        restartable.lab.proposal(first).vote(ME, "approve")
    run, third = after_restart(restartable, run)
    assert (third.id, third.step.changing) == (second.id, ("deps.flight",))
    assert "Changing" in notes_on(third)
    third.vote(ME, "approve")
    result(run)
    assert (lines(book), run.actions[0].changing) == (["FLT-3"], ("deps.flight",))
    assert sum("keeps changing" in str(each.message) for each in recwarn) == 1


@pytest.mark.parametrize(
    "field",
    [
        lambda number: {"seats": number},
        lambda number: {"departs_at": f"2031-03-0{number} 10:00"},
        lambda number: {"passengers": ["ann", "bo"][:number]},
        lambda number: {"upgrade": None if number == 1 else "business"},
    ],
)
def test_any_field_that_was_shown_counts(restartable, book, field):
    work = booking(lambda number: {"flight": "FLT-1", **field(number)}, "dict")
    run = start(restartable.lab, work, book=book, case={"T1": 1})
    first = request(restartable.lab).id
    assert after_restart(restartable, run)[1].id != first


def test_what_each_pass_makes_for_itself_renews_no_request(restartable, book):
    def make_deps(number):
        folder = tempfile.mkdtemp(dir=Path(book).parent)
        return {"flight": "FLT-1", "tag": uuid4(), "sent_at": datetime.now(UTC), "request_id": number, "work": folder}

    run = start(restartable.lab, booking(make_deps, "dict"), book=book, case={"T1": 1})
    first = request(restartable.lab).id
    assert after_restart(restartable, run)[1].id == first


def test_a_yes_never_passes_to_the_next_customer(restartable, book):
    run = start(restartable.lab, booking(lambda number: {"customer": number, "flight": "FLT-1"}), book=book, case=1)
    for customer in (2, 3):
        run, call = after_restart(restartable, run)
        assert call.step.injected["deps"]["customer"] == customer


def test_a_number_that_changes_during_the_wait_is_shown_before_the_call_runs(lab, book):
    @hx.tool(approve=True)
    async def pay(deps: Deps):
        note(book, deps["amount"])

    async def work():
        deps = {"amount": 10}
        paying = asyncio.create_task(pay(deps))
        await asyncio.sleep(0)
        deps["amount"] = 900
        await paying

    run = start(lab, work)
    request(lab).vote(ME, "approve")
    assert (request(lab).step.injected, lines(book)) == ({"deps": {"amount": 900}}, [])
    request(lab).vote(ME, "approve")
    result(run)
    assert lines(book) == ["900"]


def test_the_repeat_of_an_idempotent_call_with_other_data_needs_a_new_yes(lab, book):
    @hx.tool(approve=True, idempotent=True)
    def flaky(book, deps: Deps):
        note(book, deps["flight"])
        if deps["flight"] == "FLT-1":
            raise TimeoutError

    def work(case, book):
        flaky(book, {"flight": "FLT-1" if is_first(book) else "FLT-2"})

    run = start(lab, hx.NodeSpec("work", work, each="case", retries=1, backoff=0), book=book, case={"T1": 1})
    request(lab).vote(ME, "approve")
    assert (request(lab).step.injected["deps"], set(lines(book))) == ({"flight": "FLT-2"}, {"FLT-1"})
    request(lab).vote(ME, "approve")
    result(run)
    assert lines(book)[-1] == "FLT-2"


# -- retries


@hx.tool
def credit(book, deps: Deps):
    note(book, "paid")
    return len(lines(book))


@hx.tool(read_only=True)
def look_up(deps: Deps):
    return str(deps)


def retried(make_deps, shape="node"):
    def work(case, book):
        deps = make_deps(len(lines(book)))
        look_up(deps)
        receipt = credit(book, deps)
        if is_first(book):
            raise OSError
        return receipt

    return hx.NodeSpec("work", work, retries=1, backoff=0, **SHAPES[shape][0])


DRIFTS = {
    "balance": lambda paid: {"customer": "ann", "balance": 100 + paid},
    "balance alone": lambda paid: {"balance": Decimal("99.50") + paid},
    "beside a numeric id": lambda paid: {"customer_id": 17, "extra": 100 + paid},
    "flag": lambda paid: {"customer": "ann", "is_refunded": bool(paid), "status": ["open", "paid"][paid]},
    "folder": lambda paid: {"customer": "ann", "folder": tempfile.mktemp()},
    "named folder": lambda paid: {"customer": "ann", "folder": tempfile.mktemp(prefix="job-")},
    "randint": lambda paid: {"customer": "ann", "session_id": random.randint(1, 10**9)},
    "process": lambda paid: {"customer": "ann", "pid": os.getpid() + paid},
    "clock": lambda paid: {"customer": "ann", "stamp": time.strftime("%H:%M:%S", time.gmtime(time.time() + paid))},
}


@pytest.mark.parametrize(("kind", "shape"), [*((kind, "node") for kind in DRIFTS), ("balance", "list")])
def test_a_retry_replays_an_action_whose_data_has_drifted_and_says_so(lab, book, kind, shape, recwarn):
    run = start(lab, retried(DRIFTS[kind], shape), book=book, case=SHAPES[shape][1])
    assert not run.wait_for_inbox(PATIENCE)
    assert (result(run) in (1, [1]), lines(book)) == (True, ["paid"])
    assert any("credit is replayed in a retry" in str(each.message) for each in recwarn)


OTHER_CASES = {
    "name": lambda paid: {"customer": ["ann", "bo"][paid], "balance": 100},
    "number": lambda paid: {"shop": "acme", "customer": 17 + paid, "balance": 100 + paid},
    "id": lambda paid: {"tenant": "acme", "memberId": 17 + paid},
    "nested id": lambda paid: {"customer": {"id": 17 + paid}},
    "order": lambda paid: {"customer": "ann", "order_no": str(17 + paid)},
    "unknown word": lambda paid: {"shop": "acme", "kunde": 17 + paid},
    "bare": lambda paid: 17 + paid,
}


@pytest.mark.parametrize("kind", OTHER_CASES)
def test_a_retry_for_another_case_gets_no_replay(lab, book, kind):
    run = start(lab, retried(OTHER_CASES[kind]), book=book, case=1)
    (call,) = run.wait_for_inbox(PATIENCE)
    call.vote(ME, "approve")
    assert result(run) == 2


def test_customers_with_new_balances_keep_their_own_results(lab, book):
    def work(book):
        receipts = {id_: credit(book, {"customer_id": id_, "balance": len(lines(book))}) for id_ in (17, 18)}
        if is_first(book):
            raise OSError
        return receipts

    run = start(lab, hx.NodeSpec("work", work, retries=1, backoff=0), book=book)
    assert (result(run), len(lines(book))) == ({17: 1, 18: 2}, 2)
