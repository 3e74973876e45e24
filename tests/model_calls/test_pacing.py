"""A map keeps to a provider's limit. `test_pace_rule` has the rule itself."""

import asyncio
import json
import threading
import time

import pytest

import hexdag_lab as hx
from hexdag_lab.core.machine.decide import decide
from hexdag_lab.core.machine.events import CallsReserved, ModelCalled
from hexdag_lab.core.machine.messages import Lost, StopNode
from hexdag_lab.model_calls.pacing import rule
from hexdag_lab.testing.endpoint import Misbehaviour, in_turn
from hexdag_lab.views.model.models import progress_with_calls
from hexdag_lab.worker import node_calls
from tests.lab.conftest import until
from tests.model_calls.billing import PRICE, ask, ask_async


def busy(seconds=0.01, message="slow down"):
    return Misbehaviour(429, json.dumps({"error": {"message": message}}).encode(), retry_after=seconds)


def blocking(text, url: str):
    return ask(url, text)


async def awaiting(text, url: str):
    return await ask_async(url, text)


def start(lab, model, texts, function=blocking, budget=None, **options):
    node = hx.node(function, name="answers", each="texts", **options)
    return lab.start(hx.Dag.of(node), inputs={"texts": list(texts), "url": model.url}, budget=budget)


def until_paced(run):
    until(lambda: "paced" in (run.why("answers") or ""))


@pytest.mark.parametrize("function", [blocking, awaiting])
def test_a_refused_call_is_sent_again_and_counts_once(lab, model, function):
    model.script = in_turn(None, busy(), busy(), None)
    run = start(lab, model, range(6), function, budget=0.3)
    assert len(set(run.wait(60)["answers"])) == 6
    totals = run.state.ledger.totals
    assert (len(model.asked), totals.calls, totals.cost, run.state.ledger.held) == (8, 6, 6 * PRICE, 0)
    assert run.state.nodes["answers"].items.started == 6
    assert run.why("answers") is None


@pytest.mark.parametrize("function", [blocking, awaiting])
@pytest.mark.parametrize(
    "refusal",
    [
        Misbehaviour(529, b'{"error": {"type": "overloaded_error"}}', retry_after=0.01),
        busy(message="You exceeded your current quota, see error-code#token-limit"),
    ],
)
def test_an_overload_and_alibabas_limit_on_tokens_are_outlasted(inline_lab, model, function, refusal):
    model.script = in_turn(refusal, refusal, None)
    assert start(inline_lab, model, "a", function).wait(60)["answers"] == ["2"]


def test_one_refusal_among_answers_paces_no_other_call(inline_lab, model):
    model.script = in_turn(None, busy(), None)
    run = start(inline_lab, model, range(6))
    run.wait(60)
    assert not any(event.kind == "NodePaced" for event in run.events())


def impatient(gate, *, in_thread=False, catches=RuntimeError):
    """Return an item with a fallback. Its own time runs out once, when the gate opens."""

    async def expire(limit):
        while not gate.exists():  # noqa: ASYNC110 - the test may be in another process
            await asyncio.sleep(0.01)
        gate.unlink()
        limit.reschedule(0)

    async def label(text, url: str):
        first = await ask_async(url, "first")
        try:
            async with asyncio.timeout(None) as limit:
                clock = asyncio.create_task(expire(limit))
                return await (asyncio.to_thread(ask, url, text) if in_thread else ask_async(url, text))
        except catches:
            return f"fallback after {first}"
        finally:
            clock.cancel()

    return label


def time_out(lab, model, gate, function, **options):
    model.script = in_turn(None, busy(100))
    run = start(lab, model, "a", function, budget=1, **options)
    until_paced(run)
    gate.touch()
    return run


@pytest.mark.parametrize("in_thread", [False, True])
def test_an_item_that_fails_of_its_own_timeout_runs_again_and_gets_the_429(lab, model, tmp_path, in_thread):
    gate = tmp_path / "gate"
    run = time_out(lab, model, gate, impatient(gate, in_thread=in_thread))
    assert run.wait(60)["answers"] == ["fallback after 0"]
    assert model.prompts == ["first", "a", "a"]
    until(lambda: run.state.ledger.held == 0)
    assert run.spent == PRICE


def test_the_429_does_not_cost_an_item_its_retries_on_a_timeout(inline_lab, model, tmp_path, monkeypatch):
    gate = tmp_path / "gate"
    run = time_out(inline_lab, model, gate, impatient(gate, catches=()), retries=1, backoff=0, retry_on=TimeoutError)
    until(lambda: any(call.fault for call in run.calls))
    model.script = lambda prompt: "yes"
    monkeypatch.setattr(rule, "FORGET_AFTER", -100)
    assert run.wait(60)["answers"] == ["yes"]


def test_an_item_that_catches_its_timeout_is_warned(inline_lab, model, tmp_path):
    gate = tmp_path / "gate"
    with pytest.warns(UserWarning, match="'answers' gave up on a call"):
        time_out(inline_lab, model, gate, impatient(gate, catches=TimeoutError)).wait(60)
    assert model.prompts == ["first", "a"]


def test_an_item_with_effects_is_warned_and_does_not_run_again(inline_lab, model, tmp_path):
    gate = tmp_path / "gate"
    with pytest.warns(UserWarning, match="'answers' gave up on a call"), pytest.raises(hx.RunFailed, match="Timeout"):
        time_out(inline_lab, model, gate, impatient(gate), effects=True).wait(60)
    assert model.prompts == ["first", "a"]


def test_after_five_resends_the_item_gets_the_providers_error(inline_lab, model):
    model.script = lambda prompt: busy() if prompt == "1" else None
    run = start(inline_lab, model, range(4), concurrency=1)
    with pytest.raises(hx.RunFailed, match="slow down"):
        run.wait(60)
    assert model.prompts == ["0", *["1"] * 6, "2", "3"]


@pytest.mark.parametrize("refusal", [busy(message="insufficient_quota"), busy(3600), busy(message="Request too large")])
def test_what_waiting_cannot_cure_is_not_sent_again(inline_lab, model, refusal):
    model.script = lambda prompt: refusal
    with pytest.raises(hx.RunFailed):
        start(inline_lab, model, "a").wait(60)
    assert len(model.asked) == 1


def test_a_provider_that_refuses_all_gets_few_resends(inline_lab, model, monkeypatch):
    monkeypatch.setattr(rule, "SHORT_PATIENCE", 0.0)
    model.script = lambda prompt: busy(None)
    with pytest.raises(hx.RunFailed, match="30 of 30"):
        start(inline_lab, model, range(30)).wait(60)
    assert len(model.asked) <= 35


@pytest.mark.parametrize("function", [blocking, awaiting])
def test_the_wait_holds_for_other_runs_and_a_cancel_ends_it_for_free(lab, model, function):
    model.script = in_turn(busy(100), None)
    for text in "ab":
        run = start(lab, model, text, function, budget=1)
        until_paced(run)
        assert "paced" in progress_with_calls(run.state.nodes["answers"], None)
        run.cancel()
        until(lambda run=run: run.state.paid == run.state.ledger.held == 0)
        assert "paced" not in progress_with_calls(run.state.nodes["answers"], None)
    assert model.prompts == ["a"]


@pytest.mark.parametrize("options", [{}, {"workers": "all"}])
def test_after_stop_a_map_goes_on_with_the_answers_that_it_has(lab, model, monkeypatch, options):
    def twice(text, url: str):
        return [ask(url, "first"), ask(url, "second")]

    model.script = in_turn(busy(), None, busy(100), None)
    run = start(lab, model, "a", twice, **options)
    until_paced(run)
    until(lambda: len(model.asked) == 3)
    run._connection.command(run.id, StopNode(time.time(), node="answers", by="dana"))
    until(lambda: not run.state.nodes["answers"].submitted)
    monkeypatch.setattr(rule, "FORGET_AFTER", -100)
    run.resume()
    assert run.wait(60)["answers"] == [["1", "3"]]


@pytest.mark.slow
@pytest.mark.parametrize("function", [blocking, awaiting])
def test_the_wait_does_not_use_up_the_timeout_of_an_item(inline_lab, model, function):
    model.script = in_turn(busy(4), None)
    assert start(inline_lab, model, "a", function, timeout=3).wait(60)["answers"] == ["1"]


def test_a_lost_attempt_is_charged_only_for_the_call_that_had_its_slot(inline_lab, model, tmp_path):
    may_answer = threading.Event()

    def script(prompt):
        if len(model.asked) == 2:
            may_answer.wait(30)
            return None
        return busy(0.01 if len(model.asked) == 1 else 100)

    def after_the_first(text, url: str):
        while text and not (tmp_path / "go").exists():
            time.sleep(0.01)
        return ask(url, text)

    model.script = script
    run = start(inline_lab, model, range(5), after_the_first, concurrency=5)
    try:
        until(lambda: len(model.asked) == 2)
        (tmp_path / "go").touch()
        until(lambda: len(model.asked) > 2 and sum(call.is_queued for call in run.state.ledger.open.values()) == 4)
        state = run.state
        events, _ = decide(state, Lost(time.time(), "answers", state.nodes["answers"].fence, "killed"))
        assert [event.source.item for event in events if isinstance(event, ModelCalled)] == [0]
        assert sum(len(event.released) for event in events if isinstance(event, CallsReserved)) == 4
    finally:
        may_answer.set()
        run.cancel()


def test_if_the_lab_gives_no_slots_a_queued_call_waits_for_the_next_attempt(inline_lab, model, monkeypatch):
    report = node_calls._Link.report
    silences = []

    def silent_about_slots_once(link, news):
        if news.pace is not None and not silences:
            silences.append(len(model.asked))
            raise hx.HexdagError("the lab does not answer")
        return report(link, news)

    monkeypatch.setattr(node_calls._Link, "report", silent_about_slots_once)
    model.script = in_turn(busy(), None)
    run = start(inline_lab, model, "a", budget=1)
    assert run.wait(60)["answers"] == ["1"]
    assert silences == [1]
    assert sum(event.kind == "NodeStarted" for event in run.events()) == 2
    assert (len(model.asked), run.spent) == (2, PRICE)
