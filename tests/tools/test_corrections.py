"""An approver corrects a call: it runs once with the new values, and its caller learns of them."""

import json
import os
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from datetime import date
from typing import Annotated, Literal

import pytest
from pydantic import AfterValidator, Field

import hexdag_lab as hx
from hexdag_lab.agents.assistants.tools.toolbox import Toolbox
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.proposals.signatures import why_invalid
from hexdag_lab.core.runs.correction import Correction
from hexdag_lab.testing.endpoint import ScriptedEndpoint, ToolCall
from hexdag_lab.views.web.api import state_of
from hexdag_lab.worker.steps.bound_call import BoundCall, ToolOptions
from hexdag_lab.worker.steps.corrections import corrected_result
from tests.tools import shop
from tests.tools.corrected_refund import refund, with_amount, work
from tests.tools.desk import ME, PATIENCE, error_of, is_first, lines, note, request, result, start, until
from tests.tools.voters import QUICK, TwoPeople


def correct(call, by=ME, amount=450):
    return call.vote(by, "approve", arguments={"amount": amount})


def test_a_corrected_call_runs_once_and_stands_through_a_restart_edits_and_a_fork(restartable, book):
    run = start(restartable.lab, work, book=book)
    call = request(restartable.lab)
    correct(call)
    assert (result(run), call.step.arguments["amount"]) == ("paid 450", 450)
    assert "amount=450" in call.summary
    run = restartable.restart(run)
    run.set_params("work", {"edits": 1})
    assert result(run) == "paid 450"
    run.set_params("work", {"reason": "it is broken"})
    call = request(restartable.lab)
    assert call.earlier_step.arguments["amount"] == 450
    call.vote(ME, "it was done")
    assert result(run) == "paid 450"
    fork = run.fork()
    fork.rerun("work")
    assert (result(fork), lines(book)) == ("paid 450", ["450"])
    for (step,) in (run.actions, run.steps("work"), fork.actions, fork.steps("work")):
        assert (step.arguments["amount"], step.proposed_arguments["amount"], step.corrected_by) == (450, 900, ME)


def test_a_model_is_told_in_the_same_words_on_a_replay(lab):
    @hx.node
    def work(url, edits=0):
        return shop.serve("ticket", url)

    with ScriptedEndpoint(lambda prompt: prompt if "paid" in prompt else ToolCall("refund", {"amount": 900})) as model:
        run = start(lab, work, url=model.url)
        request(lab).vote(ME, "approve", "half is used", arguments={"amount": 450})
        heard = result(run)
        assert "amount=450" in heard
        assert "half is used" in heard
        run.set_params("work", {"edits": 1})
        assert (result(run), len(model.asked)) == (heard, 2)


@pytest.mark.parametrize(("value", "is_told"), [("ok", True), (None, True), ({"id": 7}, True), (7, False)])
def test_a_result_tells_the_model_or_the_user_is_warned(value, is_told):
    call, warnings = BoundCall(lambda amount: value, "pay", ToolOptions(), (900,), {}), []
    told = corrected_result(call, Correction('{"amount": 450}', ME, tells_model=True), value, warnings.append)
    assert ("450" in str(told), not warnings) == (is_told, is_told)


def test_a_call_from_code_needs_edited_and_the_advice_works(lab, book):
    def node_with(**options):
        tool = hx.tool(refund.__wrapped__, approve=True, **options)

        def work(book):
            return tool(book, 900)

        return hx.node(work)

    run = start(lab, node_with(), book=book)
    old = request(lab)
    with pytest.raises(hx.Refused, match="edited="):
        correct(old)
    run.reload(node_with(edited=with_amount))
    old.wait(PATIENCE)
    correct(request(lab))
    assert (result(run), lines(book)) == ("paid 450", ["450"])


def test_bad_values_are_refused_and_the_vote_stays_open(lab, monkeypatch):
    @hx.tool(approve=True, edited=lambda result, arguments: result)
    def ship(
        count: Annotated[int, Field(le=10)],
        speed: "Literal['slow', 'fast']",  # noqa: UP037
        tags: list[str],
        day: date,
        code: Annotated[str, AfterValidator(str.upper)],
        password: str,
        remark: str | None = None,
        **more,
    ):
        return [count, speed, tags, password, remark, more]

    @hx.node
    def work():
        return ship(3, "slow", [], date(2026, 1, 1), "A", "hunter2hunter2", weight=2)

    run = start(lab, work)
    call = request(lab)
    monkeypatch.setenv("SHOP_API_KEY", "correcthorse42battery")
    bad = {
        "count": ["4", 4.5, 4.0, True, None, 11, float("nan"), object()],
        "speed": ["warp"],
        "tags": ["a", [1]],
        "day": ["2026-02-30", "2.1.2026", 20260102],
        "code": ["b"],
        "password": ["other"],
        "remark": [5, "it is <hidden>", "postgres://ann:hunter2hunter2@db", "correcthorse42battery", "x " * 60_000],
        "weight": ["heavy"],
        "cuont": [1],
    }
    for arguments in ["count=4", *({name: value} for name, values in bad.items() for value in values)]:
        with pytest.raises(hx.Refused) as error:
            call.vote(ME, "approve", arguments=arguments)
        assert error.value.rule == "bad-arguments"
    with pytest.raises(hx.Refused):
        call.vote(ME, "reject", arguments={"count": 4})
    assert not call.tally.ballots
    typed = call.typed_arguments({"count": "4", "speed": "fast", "tags": '["a"]', "remark": "17", "weight": "2.5"})
    call.vote(ME, "approve", arguments=call.step.arguments | typed)
    assert result(run) == [4, "fast", ["a"], "hunter2hunter2", "17", {"weight": 2.5}]


def test_equal_values_are_a_plain_yes(lab, book):
    run = start(lab, work, book=book)
    correct(request(lab), amount=900)
    assert (result(run), run.actions[0].proposed_arguments) == ("paid", None)


@pytest.mark.parametrize(("policy", "voter"), [(None, "marie"), (hx.Majority(), "bot"), (TwoPeople(), ME)])
def test_only_a_person_whose_yes_alone_decides_may_edit(lab, book, policy, voter):
    lab.add_agent(hx.HumanAgent("marie"))
    lab.add_agent(hx.Agent("bot", role="orchestrator"))
    lab.start(hx.Dag.of(work), {"book": book}, tool_policy=policy)
    call = request(lab)
    if voter == ME:
        call.vote("marie", "approve")  # which does not cover other values
    with pytest.raises(hx.NotAllowed):
        correct(call, voter, 9000)
    assert call.state == "OPEN"


def test_of_two_people_who_edit_at_once_one_is_told_that_it_is_too_late(lab, book):
    lab.add_agent(hx.HumanAgent("marie"))
    run = lab.start(hx.Dag.of(work), {"book": book}, tool_policy=hx.HumanApproval())
    call, amounts = request(lab), {ME: 450, "marie": 300}
    with ThreadPoolExecutor() as threads:
        votes = {name: threads.submit(correct, call, name, amount) for name, amount in amounts.items()}
    winner, loser = sorted(votes, key=lambda name: votes[name].exception() is not None)
    assert isinstance(votes[loser].exception(), hx.AlreadyDecided)
    assert result(run) == f"paid {amounts[winner]}"
    correct(call, winner, amounts[winner])
    for amount in (1, 900):
        with pytest.raises(hx.AlreadyDecided):
            correct(call, winner, amount)


def test_the_values_are_signed_and_kept_from_those_who_do_not_vote(lab, book):
    lab.add_agent(hx.HumanAgent("marie"))
    lab.add_agent(hx.Agent("bot", role="orchestrator"))
    run = start(lab, work, book=book)
    call = request(lab)
    call.vote("marie", "approve")
    before = call.run_state
    call.vote(ME, "approve", arguments={"reason": "of-ann"})
    result(run)
    ballot = call.run_state.proposals[call.id].cast()[ME]
    sent = ms.CastBallot(0, call.id, ME, ballot.choice, via=ballot.via, proof=ballot.proof, arguments=ballot.arguments)
    assert why_invalid(before, sent, ballot.at) is None
    for other in ("", '{"amount": 1}'):
        assert why_invalid(before, replace(sent, arguments=other), ballot.at).rule == "signed-edited"
    assert run.actions[0].approved_by == (ME,)
    assert "of-ann" not in json.dumps([Toolbox(lab, "bot").proposal(call.id), str(run.story("work"))])
    run.report(f"{book}.html")
    assert "of-ann" not in "".join(lines(f"{book}.html"))


def test_a_correction_overrules_the_agents(lab, book):
    lab.add_agent(hx.Agent("reviewer", role="orchestrator", vote=lambda context: True))
    lab.start(hx.Dag.of(work), {"book": book}, tool_policy=QUICK)
    call = request(lab)
    until(lambda: call.tally.ballots)
    correct(call)
    assert call.tool_trust.overruled_calls == (call.id,)


def failing_once(error, **options):
    @hx.tool(approve=True, edited=with_amount, **options)
    def pay(book, amount):
        note(book, amount)
        note(f"{book}.keys", hx.context().idempotency_key)
        if is_first(book):
            raise os._exit(1) if error is None else error
        return "paid"

    @hx.node
    def work(book):
        try:
            return pay(book, 900)
        except ValueError:
            return pay(book, 900)

    return work


@pytest.mark.parametrize(("answer", "runs"), [("run it again", 2), ("it was done", 1), (None, 2)])
def test_a_doubt_and_a_retry_are_about_the_corrected_values(lab, book, answer, runs):
    run = start(lab, failing_once(TimeoutError, idempotent=answer is None), book=book)
    correct(request(lab))
    if answer:
        question = request(lab)
        assert "amount=450" in state_of(lab, ME)["questions"][0]["text"]
        question.answer(ME, answer)
    assert result(run).endswith(" 450")
    assert (lines(book), len(set(lines(f"{book}.keys")))) == (["450"] * runs, 1)
    assert [step.arguments["amount"] for step in run.actions] == [450] * runs


@pytest.mark.parametrize(("amount", "keys"), [(450, 1), (300, 2)])
def test_after_an_error_a_person_decides_again_and_other_values_get_another_key(lab, book, amount, keys):
    run = start(lab, failing_once(ValueError), book=book)
    correct(request(lab))
    again = request(lab)
    assert again.run_state.proposals[again.id].call.needs_person
    correct(again, amount=amount)
    assert (result(run), len(set(lines(f"{book}.keys")))) == (f"paid {amount}", keys)


@pytest.mark.slow
@pytest.mark.dask
def test_a_worker_that_dies_keeps_the_correction(book):
    with hx.Lab(workers=1, store="memory://", owner=ME) as lab:
        run = start(lab, failing_once(None), book=book)
        correct(request(lab))
        request(lab).answer(ME, "run it again")
        assert (result(run), lines(book)) == ("paid 450", ["450", "450"])


def test_a_mistake_in_edited_can_be_fixed_without_acting_again(lab, book):
    broken = hx.tool(refund.__wrapped__, approve=True, edited=lambda result, arguments: arguments["sum"])
    run = start(lab, hx.node(lambda book: broken(book, 900), name="work"), book=book)
    correct(request(lab))
    assert "edited= has raised KeyError" in error_of(run)
    run.reload(work)
    assert (result(run), lines(book)) == ("paid 450", ["450"])


@pytest.mark.parametrize("edited", [True, lambda result: result])
def test_an_unfit_edited_is_refused_at_once(edited):
    with pytest.raises(hx.SchemaError, match="edited="):
        hx.tool(refund.__wrapped__, edited=edited)
