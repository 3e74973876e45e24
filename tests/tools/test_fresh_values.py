"""Injected values that a pass draws for itself make no call new. Those that it reads from elsewhere do."""

import random
import secrets
import time
from pathlib import Path
from typing import Annotated
from uuid import uuid4

import pytest

import hexdag_lab as hx
from hexdag_lab.worker.steps.fresh_values import FreshValues
from tests.tools.desk import ME, PATIENCE, is_first, lines, note, result, start

pytestmark = pytest.mark.filterwarnings("ignore:.*has a new random value")

FRESH = {
    "uuid": uuid4,
    "hex": lambda: uuid4().hex,
    "short": lambda: f"job-{uuid4().hex[:8]}-eu",
    "token": lambda: secrets.token_hex(8),
    "urlsafe": secrets.token_urlsafe,
    "fraction": lambda: random.random(),
    "nanoseconds": time.time_ns,
    "milliseconds": lambda: f"job-{round(time.time() * 1000)}",
    "monotonic": time.monotonic,
}


@pytest.mark.parametrize(
    ("value", "rest"),
    [
        ("ann-1b9d6bcd-eu", "ann-*-eu"),
        ("1b9d6bcd-ebfd-4b2d-9b5d-ab8dfbbd4bed/7", "*/7"),
        ("1b9d6bcd77", "1b9d6bcd77"),
        (1_500_000_000, 1_500_000_000),
    ],
)
def test_only_what_was_drawn_is_blanked(value, rest):
    fresh = FreshValues()
    fresh.note(bytes.fromhex("1b9d6bcdebfd0b2d1b5dab8dfbbd4bed"), "work")
    assert fresh.blank(value)[0] == rest


@hx.tool(approve=lambda amount: amount > 50)
def credit(book, deps: Annotated[dict, "InjectedToolArg"], amount=10):
    name = deps.get("_name", "paid")
    note(book, name)
    return name


def failing_once(serve, **options):
    def work(case, book):
        served = serve(book)
        if is_first(book):
            raise OSError
        return served

    return hx.NodeSpec("work", work, retries=1, backoff=0, **options)


@pytest.mark.parametrize("options", [{}, {"each": "case"}])
@pytest.mark.parametrize("kind", FRESH)
def test_a_retry_replays_an_action_with_a_fresh_value_and_says_so(lab, book, kind, options, recwarn):
    work = failing_once(lambda book: credit(book, {"customer": "Ann", "tag": FRESH[kind]()}), **options)
    run = start(lab, work, book=book, case=[1])
    assert not run.wait_for_inbox(PATIENCE)
    result(run)
    assert lines(book) == ["paid"]
    if kind == "uuid":  # a clock may not have moved
        assert sum("has a new random value" in str(each.message) for each in recwarn) == 1


@pytest.mark.parametrize("spell", [lambda id_: {"for": id_, "tag": uuid4()}, lambda id_: {"for": f"{id_}/{uuid4()}"}])
def test_unchanged_code_that_reads_the_next_customers_uuid_gets_no_replay(lab, book, spell):
    customers = [str(uuid4()), str(uuid4())]
    work = failing_once(lambda book: credit(book, spell(customers[len(lines(book))])))
    run = start(lab, work, book=book, case=1)
    (call,) = run.wait_for_inbox(PATIENCE)
    assert customers[1] in call.step.injected["deps"]["for"]


def test_an_id_that_the_first_pass_has_saved_still_finds_its_record(lab, book):
    def serve(book):
        saved = Path(f"{book}.id")
        if not saved.exists():
            saved.write_text(str(uuid4()))
        return credit(book, {"for": saved.read_text()})

    run = start(lab, failing_once(serve), book=book, case=1)
    assert (result(run), lines(book)) == ("paid", ["paid"])


def test_an_id_from_a_tool_names_a_customer(lab, book):
    sign_up = hx.tool(lambda: str(uuid4()), read_only=True)
    run = start(lab, hx.NodeSpec("work", lambda book: credit(book, {"for": sign_up()})), book=book)
    result(run)
    run.rerun("work").wait(PATIENCE)
    assert len(run.wait_for_inbox(PATIENCE)) == 1


def with_sessions(first, later):
    def serve(book):
        sessions = {name: {"_name": name, "tag": uuid4()} for name in ("Ann", "Bo")}
        return {name: credit(book, sessions[name]) for name in (later if lines(book) else first)}

    return serve


def test_calls_that_differ_only_in_random_ids_go_by_the_order_of_their_draws(lab, book):
    run = start(lab, hx.NodeSpec("work", with_sessions(["Ann", "Bo"], ["Bo", "Ann"])), book=book)
    result(run)
    run.rerun("work").wait(PATIENCE)
    assert (result(run), lines(book)) == ({"Ann": "Ann", "Bo": "Bo"}, ["Ann", "Bo"])


def test_a_retry_goes_on_to_the_next_equal_call(lab, book):
    run = start(lab, failing_once(with_sessions(["Ann"], ["Ann", "Bo"])), book=book, case=1)
    assert (result(run), lines(book)) == ({"Ann": "Ann", "Bo": "Bo"}, ["Ann", "Bo"])


def test_a_call_whose_record_another_has_taken_needs_a_vote(lab, book):
    run = start(lab, failing_once(with_sessions(["Ann"], ["Bo", "Ann"])), book=book, case=1)
    assert (len(run.wait_for_inbox(PATIENCE)), lines(book)) == (1, ["Ann"])


def serving(names, amount=10, edit=""):
    def work(book):
        return [credit(book, {"_name": name, "tag": uuid4()}, amount) + edit for name in names]

    return hx.node(work)


def test_after_an_edit_a_further_equal_call_needs_a_vote(lab, book):
    run = start(lab, serving(["Bo"]), book=book)
    result(run)
    run.reload(serving(["Ann", "Bo"]), rerun=True)
    assert (len(run.wait_for_inbox(PATIENCE)), lines(book)) == (1, ["Bo"])


def test_a_request_outlasts_a_restart_and_its_no_covers_no_other_id(lab, book):
    run = start(lab, serving(["Ann", "Bo"], 900), book=book)
    (call,) = run.wait_for_inbox(PATIENCE)
    run.reload(serving(["Ann", "Bo"], 900, "!")).wait(PATIENCE)
    assert [each.id for each in run.wait_for_inbox(PATIENCE)] == [call.id]
    call.vote(ME, "reject")
    (second,) = run.wait_for_inbox(PATIENCE)
    second.vote(ME, "approve")
    assert (result(run)[1], lines(book)) == ("Bo!", ["Bo"])
