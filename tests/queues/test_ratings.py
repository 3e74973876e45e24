"""People rate cases, and test functions run on real ones."""

from __future__ import annotations

import asyncio
import threading
import time
from dataclasses import replace
from pathlib import Path

import httpx
import pytest
from tornado.httpserver import HTTPServer
from tornado.testing import bind_unused_port
from tornado.web import Application

import hexdag_lab as hx
from hexdag_lab.cli import main
from hexdag_lab.core.base.errors import NotAllowed, Refused, SchemaError
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.evolve import replayed
from hexdag_lab.core.machine.invariants import violations
from hexdag_lab.core.runs.ratings import Rating
from hexdag_lab.lab.admin.storage_admin import audit
from hexdag_lab.runtime.journal import snapshots
from hexdag_lab.runtime.leader import case_checks
from hexdag_lab.views.web import api
from hexdag_lab.worker.queues import grading
from tests.model_calls.billing import MODELS, PRICE, Model, ask
from tests.model_calls.budgets import next_day  # noqa: F401
from tests.queues.archiving import archive, open_lab
from tests.queues.walking import ME, PATIENCE, lines, open_desk, refund, request_of, wait_for_line, write
from tests.runtime.failover import LEADS, served
from tests.runtime.kit import until


@hx.tool(approve=True, edited=lambda result, arguments: result)
def credit(account: str, amount: int) -> str:
    return "credited"


@hx.node(each="tickets")
def solve(amount: int, book: str) -> dict:
    key = hx.context().item
    outcome = credit(key, amount) if amount > 100 else refund(book, key, amount)
    return {"outcome": str(outcome), "order": {"total": amount}}


def small(actions):
    return all(action.arguments["amount"] < 10 for action in actions)


@pytest.fixture
def book(tmp_path):
    return str(tmp_path / "book")


@pytest.fixture
def lab_options(tmp_path):
    return {"store": f"sqlite:///{tmp_path}/lab.db", "owner": ME, "models": MODELS}


@pytest.fixture
def lab_agents():
    return [hx.Agent("bot")]


@pytest.fixture
def desk(lab, book):
    desk = open_desk(lab, book, solve)
    desk.add({"T1": 5, "T2": 50})
    desk.wait(PATIENCE)
    return desk


def keys(desk, only):
    return [case.key for case in desk.cases.page(only=only).cases]


def check(lab, *tests):
    desk = lab.queue("desk", tests=tests)
    desk.wait(PATIENCE)
    return desk.cases["T2"].checks


def test_a_rating_can_be_changed_and_removed_and_each_step_is_signed(lab, desk):
    archive(desk)
    desk.rate("T2", "good")
    for _ in range(2):
        desk.rate("T2", "bad", note="used", expect={"refund": None, "solve": {"order": {"total": 0}}})
    rating = desk.ratings["T2"]
    assert (rating.value, rating.note, rating.by, rating.stages) == ("bad", "used", ME, ("solve",))
    assert [keys(desk, only) for only in ("good", "bad", "unrated")] == [[], ["T2"], ["T1"]]
    assert desk.cases.to_pandas().loc["T2", "expect"] == rating.expect
    desk.rate("T2", None)
    assert desk.ratings == {}
    report = audit(lab.address, "desk")
    assert [vote.said for vote in report.votes] == ["rated good", "rated bad", "removed the rating"]
    assert all(vote.key for vote in report.votes)
    assert report.findings == ()


def test_no_agent_rates_or_changes_tests_and_a_signature_covers_the_rating(desk):
    connection = desk._connection
    with pytest.raises(NotAllowed):
        desk.rate("T1", "good", by="bot")
    with pytest.raises(NotAllowed):
        connection.command("desk", ms.SetChecks(time.time(), "bot", ()))
    signed = connection.keys.signed(desk.state, ms.RateCase(time.time(), ME, "T1", Rating("bad")))
    with pytest.raises(NotAllowed, match="that was signed"):
        connection.command("desk", replace(signed, rating=Rating("good")))


def test_bad_ratings_are_explained_and_lose_nothing(desk):
    desk.add({"old": 1}, done=True)
    desk.rate("T1", "bad", expect={"credit": {"amount": 5}})  # no case has called it
    before = desk.ratings
    for key, value, expect, text in [
        ("T9", "bad", None, "no case 'T9'"),
        ("old", "bad", None, "has not run"),
        ("T1", "fine", None, '"good" or "bad"'),
        ("T1", "good", {"refund": None}, "leave out expect"),
        ("T1", "bad", {"refund": {"key": "x" * 20_000}}, "the limit"),
        ("T1", "bad", "no refund", "must be a dict"),
        ("T1", "bad", {"refnud": None}, "credit, refund. Its stages are: solve"),
        ("T1", "bad", {"refund": 450}, "None or arguments"),
        ("T1", "bad", {"refund": {"sum": 1}}, "no argument 'sum'"),
        ("T1", "bad", {"credit": {"sum": 1}}, "account, amount"),
        ("T1", "bad", {"solve": {"order": {"sum": 1}}}, "no field 'sum'. It has: total"),
        ("T1", "bad", {"solve": {"outcome": {"text": 1}}}, "has no fields"),
        ("T1", "bad", {"solve": lambda result: True}, "plain values"),
    ]:
        with pytest.raises((SchemaError, Refused), match=text):
            desk.rate(key, value, expect=expect)
    assert desk.ratings == before


def test_a_corrected_or_rejected_call_offers_a_rating(desk):
    desk.add({"less": 900, "no": 800, "yes": 700})
    desk.wait_for_inbox(PATIENCE)
    request_of(desk, "less").vote(ME, "approve", arguments={"amount": 450})
    request_of(desk, "no").vote(ME, "reject", "used for months")
    request_of(desk, "yes").vote(ME, "approve")
    desk.feed.wait(lambda state: not any(case.is_open for case in state.queue.cases.values()), PATIENCE)
    archive(desk)
    less, no, yes = (desk.cases[key].offered_rating for key in ("less", "no", "yes"))
    assert less.expect == {"credit": {"amount": 450}}
    assert (no.note, no.expect, yes) == ("used for months", {"credit": None}, None)
    desk.rate("no", no.value, no.note, no.expect)
    assert desk.cases["no"].offered_rating is None


def test_a_new_or_edited_test_runs_once_on_all_done_cases(lab, desk, book):
    def limited_to(limit):
        async def modest(tickets, solve, actions):
            write(book, "tested")
            return actions[0].result == solve["outcome"] and tickets < limit

        return modest

    archive(desk)
    desk.add({"old": 1}, done=True)
    check(lab, limited_to(10))
    desk.add({"T3": 20})
    check(lab, limited_to(10))
    assert desk.cases.to_pandas()["modest"].tolist() == [True, False, None, False]
    assert (keys(desk, "fails_test"), len(lines(book, "tested"))) == (["T3", "T2"], 3)
    check(lab, limited_to(30))
    assert keys(lab.queue("desk"), "fails_test") == ["T2"]
    assert replayed(desk.events()).queue.tests == desk.state.queue.tests
    assert snapshots.unpacked(snapshots.packed(desk.state)).queue.tests == desk.state.queue.tests
    assert check(lab) == {}


def test_bad_tests_are_explained(lab, desk):
    for tests, text in [
        (small, "a list"),
        ([solve], "plain function"),
        ([small, small], "two tests"),
        ([lambda ticket: True], "tickets, solve, actions"),
    ]:
        with pytest.raises(SchemaError, match=text):
            lab.queue("desk", tests=tests)


def test_a_test_that_raises_or_tries_to_act_is_not_checked(lab, desk, book):
    def raises(solve):
        return solve["missing"]

    def exits():
        raise SystemExit

    def forgets_to_return(solve):
        bool(solve)

    def acts():
        try:
            refund(book, "again", 1)
        except Exception:
            return True

    def posts():
        return httpx.post(f"{url}/ledger", verify=False)

    def looks_up():
        return hx.tool(lambda: True, name="lookup", read_only=True)()

    with Model() as model:
        url = model.url
        checks = check(lab, raises, exits, forgets_to_return, acts, posts, looks_up)
    assert [each.passed for each in checks.values()] == [None] * 5 + [True]
    assert "was refused" in checks["posts"].why
    assert (len(lines(book, "refund")), keys(desk, "fails_test")) == (2, [])


def test_a_slow_test_holds_up_no_case_and_no_other_test(lab, desk, book):
    def slow():
        wait_for_line(book, "go on")
        return True

    lab.queue("desk", tests=[slow, small]).add({"T3": 1})
    until(lambda: desk.cases["T3"].tests == {"small": True})
    write(book, "go on")
    desk.wait(PATIENCE)
    assert desk.cases["T2"].tests == {"slow": True, "small": False}


def test_a_test_that_hangs_is_stopped_and_then_rests(lab, desk, book, monkeypatch):
    def spins():
        write(book, "spins")
        while True:
            time.sleep(0.001)

    monkeypatch.setattr(grading, "TEST_SECONDS", 0.1)
    desk.add(dict.fromkeys("abcd", 1))
    assert check(lab, spins)["spins"].passed is None
    assert len(lines(book, "spins")) <= case_checks.MAX_POSTPONED
    until(lambda: all(thread.name != "hexdag-test" for thread in threading.enumerate()))


def test_a_judge_leaves_money_for_real_cases_and_goes_on_the_next_day(next_day, lab, book, monkeypatch):  # noqa: F811
    def polite(solve):
        return bool(ask(url, f"Is this polite? {solve}", max_tokens=10))

    def passed():
        return sum(case.tests == {"polite": True} for case in desk.cases.values())

    monkeypatch.setattr(case_checks, "REST_SECONDS", 0.2)
    with Model() as model:
        url = model.url
        desk = open_desk(lab, book, solve, tests=[polite], budget=hx.Budget(cost=6 * PRICE, per="day"))
        desk.add({f"T{amount}": amount for amount in range(5)})
        desk.wait(PATIENCE)
        assert (passed(), desk.spent, model.bill, desk.status) == (3, 3 * PRICE, 3 * PRICE, "RUNNING")
        assert "polite (judge)" in desk.cases.to_pandas()
        next_day()
        until(lambda: passed() == 5)
    assert all(call.why_no_text for call in desk.view.seen_by("bot").calls)
    assert not list(violations(desk.state))


def test_the_terminal_rates_without_a_leader_and_an_export_has_it_all(lab, desk, tmp_path, capsys):
    check(lab, small)
    store, file = ["--store", lab.address], str(tmp_path / "desk.hexdag")
    lab.close()
    assert (
        main(["rate", "desk", "T2", "bad", "--note", "used", "--expect", '{"refund": null}', "--by", ME, *store]) == 0
    )
    assert main(["export", "desk", file, *store]) == 0
    copy = ["--store", f"sqlite:///{tmp_path}/copy/lab.db"]
    assert main(["import", file, *copy]) == 0
    assert main(["cases", "desk", "--state", "fails_test", *copy]) == 0
    assert main(["cases", "desk", "--show", "T2", *copy]) == 0
    printed = capsys.readouterr().out
    for text in ("done, bad, fails a test", "test small: 1 passed, 1 failed", "used", '{"refund": null}'):
        assert text in printed
    assert "T1" not in printed


def test_a_person_rates_over_http_and_a_program_reads_no_note(lab, desk):
    said = {"note": "used", "expect": {"refund": None}}
    asked = {"queue": "desk", "key": "T2", "rating": "bad", **said}

    async def talk():
        listening, port = bind_unused_port()
        server = HTTPServer(Application(api.routes(lab, {ME: ME, "bot": "bot"})))
        server.add_sockets([listening])
        async with httpx.AsyncClient(base_url=f"http://127.0.0.1:{port}", verify=False) as client:
            client.headers["Authorization"] = f"Bearer {ME}"
            answers = [await client.post("/api/rate", json=body) for body in (asked, [1], {**asked, "key": "T9"})]
            client.headers["Authorization"] = "Bearer bot"
            answers += [await client.get(f"/api/cases?{query}") for query in ("", "queue=desk&only=rated")]
        server.stop()
        await server.close_all_connections()
        return answers

    check(lab, small)
    rated, *refused, listed = asyncio.run(talk())
    assert rated.json()["case"]["rating"] == {"value": "bad", "by": ME, **said}
    assert [answer.status_code for answer in refused] == [400, 409, 400]
    (case,) = listed.json()["cases"]
    assert (case["tests"], case["rating"]["note"]) == ({"small": False}, "")


@pytest.mark.slow
@pytest.mark.process
def test_a_service_calls_the_tests(tmp_path, book, monkeypatch):
    def polite(solve):
        return bool(ask(url, "Is this polite?"))

    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PYTHONPATH", str(Path(__file__).parents[2]))
    with Model() as model:
        url = model.url
        with open_lab(tmp_path) as lab:
            open_desk(lab, book, solve, tests=[small, polite])
        with served(tmp_path, lab.address, ("--workers", "1"), ()) as serve:
            serve("up").says(LEADS)
            with open_lab(tmp_path, leader=False) as other:
                desk = other.queue("desk")
                desk.add({"T2": 50})
                desk.wait(PATIENCE)
                assert desk.cases["T2"].tests == {"small": False, "polite": True}
                desk.rate("T2", "bad", expect={"refund": None})
                assert list(desk.ratings) == ["T2"]
                assert list(check(other, small)) == ["small"]
