"""If the caller of a sync tool or question has gone, its request is withdrawn, and a late yes runs nothing."""

import asyncio
import contextlib
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import pytest

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ScriptedEndpoint
from hexdag_lab.worker.process import jobs
from hexdag_lab.worker.steps import waiting
from hexdag_lab.worker.steps.scope import current_scope
from tests.tools.desk import (
    ME,
    chat,
    is_first,
    lines,
    look_up,
    note,
    open_gate,
    pass_gate,
    refund,
    request,
    result,
    start,
    suspended,
    until,
)
from tests.tools.impatient_callers import CALLERS, asyncio_timeout


@pytest.fixture
def impatient(monkeypatch):
    monkeypatch.setattr(jobs, "MAX_ABSENCE", 0.3)


@hx.node(effects=True)
async def work(book, caller, asks=False):
    def call():
        try:
            return note(book, hx.context().question("Which?")) if asks else refund(book, 90)
        finally:
            open_gate(book, "ended")

    await CALLERS[caller](call, book)
    open_gate(book, "gone")
    await asyncio.to_thread(pass_gate, book, "end")
    return asyncio.current_task().cancelling()


@pytest.mark.usefixtures("impatient")
@pytest.mark.parametrize(("caller", "asks"), [*((name, False) for name in CALLERS), ("to_thread", True)])
def test_a_timeout_withdraws_the_request(lab, book, caller, asks):
    run = start(lab, work, book=book, caller=caller, asks=asks)
    request(lab)
    open_gate(book)
    until(lambda: not lab.inbox())
    open_gate(book, "end")
    assert (result(run), lines(book)) == (0, [])


@pytest.mark.usefixtures("impatient")
@pytest.mark.parametrize("caller", ["to_thread", "anyio abandons", "result"])
def test_a_yes_that_comes_before_the_withdrawal_runs_nothing(lab, book, caller, monkeypatch):
    monkeypatch.setattr(waiting, "POLL_INTERVAL", 60)
    run = start(lab, work, book=book, caller=caller)
    vote = request(lab)
    open_gate(book)
    pass_gate(book, "gone")
    vote.vote(ME, "approve")
    pass_gate(book, "ended")
    open_gate(book, "end")
    assert (result(run), lines(book)) == (0, [])


@pytest.mark.slow
def test_the_tool_timeout_of_pydantic_ai_withdraws_the_request(lab, book):
    ai = pytest.importorskip("pydantic_ai")
    from pydantic_ai.models.function import FunctionModel

    async def model(messages, info):
        if len(messages) == 1:
            return ai.ModelResponse([ai.ToolCallPart("refund", {"book": book, "amount": 90})])
        await asyncio.to_thread(pass_gate, book)
        return ai.ModelResponse([ai.TextPart("too late")])

    @hx.node
    async def work():
        return (await ai.Agent(FunctionModel(model), tools=[refund], tool_timeout=1).run("refund")).output

    run = start(lab, work)
    until(lambda: [vote.state for vote in run.proposals.values()] == ["WITHDRAWN"])
    open_gate(book)
    assert (result(run), lines(book)) == ("too late", [])


def test_a_caller_that_polls_has_not_gone(lab, book):
    @hx.node
    def work(book):
        future = ThreadPoolExecutor().submit(refund, book, 90)
        while True:
            with contextlib.suppress(TimeoutError):
                return future.result(timeout=0.01)
            open_gate(book)

    run = start(lab, work, book=book)
    pass_gate(book)
    request(lab).vote(ME, "approve")
    assert result(run) == "receipt 1"


def test_an_abandoned_wait_for_money_keeps_no_result(lab, book):
    @hx.node(effects=True)
    async def work(book, url):
        if hx.context().attempt > 1:
            return await asyncio.to_thread(chat, url, "hello")
        await asyncio_timeout(asyncio.to_thread, partial(chat, url, "hello"), book)
        open_gate(book, "gone")
        return "fallback"

    with ScriptedEndpoint("answer") as model:
        run = start(lab, work, book=book, url=model.url, budget=0.0001)
        suspended(run)
        open_gate(book)
        pass_gate(book, "gone")
        run.raise_budget(cost=1)
        assert (result(run), len(model.asked)) == ("answer", 1)


@hx.tool(read_only=True)
def research(url, text):
    return chat(url, text)


@pytest.mark.parametrize("each", [None, "names"])
@pytest.mark.parametrize("ask", [chat, research], ids=["own call", "inside a tool"])
def test_a_pass_that_leaves_a_wait_for_money_behind_keeps_no_result(lab, book, ask, each):
    @hx.node(each=each, effects=True)
    def work(names, book, url):
        look_up(book, "prices")  # after a tool, a call waits in place
        answer = ThreadPoolExecutor().submit(ask, url, "hello")
        if is_first(book):
            until(lambda: current_scope().calls.wait_kind() == "money")
            return "fallback"
        return answer.result()

    with ScriptedEndpoint("answer") as model:
        run = start(lab, work, names=["a"], book=book, url=model.url, budget=0.0001)
        until(lambda: (record := run.state.nodes["work"]).started and not record.submitted)
        run.raise_budget(cost=1)
        assert result(run) == (["answer"] if each else "answer")
