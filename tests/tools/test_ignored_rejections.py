"""A rejected call raises if its caller throws the result away, and otherwise returns `hx.Rejected`."""

import asyncio
import textwrap

import pytest

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ScriptedEndpoint, ToolCall
from tests.tools.desk import ME, error_of, lines, note, pay, refund, request, requests, result, send, start, until

#: It has no source, like the code of a cell on a worker.
PROGRAM = """
class Shop:
    @hx.tool(approve=True)
    def cancel(self): ...

def helper(book):
    return refund(book, 60)

async def async_helper(book):
    return await send(book, "hi")

@hx.tool
def outer(book):
    return refund(book, 60)

async def work(book):
    kept = []
    try:
{}
    except hx.CallRejected as error:
        return "raised" if "fraud" in str(error) else error
    return "returned" if isinstance(kept[0], hx.Rejected) else kept
"""
IGNORING = [
    "refund(book, 60)",
    "_ = refund(book, 60)",
    "_ = refund(book, 60); kept.append(book)",
    "refund(book, 60) if book else None",
    "for amount in [60]:\n    refund(*[book, amount])",
    "Shop().cancel()",
    "helper(book)",
    "outer(book)",
    "await send(book, 'hi')",
    "await async_helper(book)",
    "[refund(book, amount) for amount in [60] if amount]",
    "{amount: await send(book, text) for amount in [60] for text in ['hi']}",
    "await asyncio.gather(async_helper(book), asyncio.sleep(0))",
]
KEEPING = [
    "receipt = refund(book, 60)\nkept = [receipt]",
    "kept.append(helper(book))",
    "kept.extend(map(refund, [book], [60]))",
    "kept.append(await async_helper(book))",
    "kept = [refund(book, amount) for amount in [60]]",
    "kept = await asyncio.gather(send(book, 'hi'))",
    "task = asyncio.create_task(send(book, 'hi'))\nawait asyncio.gather(task)\nkept = [task.result()]",
    "kept.append(await asyncio.to_thread(refund, book, 60))",
]


def outcome_of(lab, book, statement):
    variables = {"__name__": "__main__", "asyncio": asyncio, "hx": hx, "refund": refund, "send": send}
    exec(PROGRAM.format(textwrap.indent(statement, " " * 8)), variables)
    run = start(lab, variables["work"], book=book)
    request(lab).vote(ME, "reject", reason="fraud")
    return result(run)


@pytest.mark.parametrize("statement", IGNORING + KEEPING)
def test_the_calling_statement_decides_whether_a_rejection_is_raised(lab, book, statement):
    assert outcome_of(lab, book, statement) == ("raised" if statement in IGNORING else "returned")


def test_it_is_raised_on_any_pool(any_lab, book):
    assert outcome_of(any_lab, book, "helper(book)") == "raised"


def test_the_approved_calls_of_a_gather_end_before_it_raises(lab, book):
    @hx.tool(approve=True)
    async def post(book, text):
        for _ in range(200):
            await asyncio.sleep(0)
        note(book, text)

    async def work(book):
        await asyncio.gather(*(post(book, text) for text in "abc"))

    run = start(lab, work, book=book)
    for call in requests(lab, 3):
        call.vote(ME, "approve" if call.step.arguments["text"] == "c" else "reject")
    assert "CallRejected" in error_of(run)
    assert (lines(book), [action.state for action in run.actions]) == (["c"], ["done"])


def test_an_uncaught_rejection_fails_the_node_without_a_retry(lab, book):
    @hx.node(retries=3, backoff=0)
    def work(book):
        refund(book, 60)
        pay(book, "we have refunded")

    run = start(lab, work, book=book)
    request(lab).vote(ME, "reject", reason="fraud")
    assert "CallRejected" in error_of(run)
    assert (lines(book), run.nodes["work"].attempt) == ([], 1)


def test_a_case_that_fails_of_a_rejection_is_no_sign_of_an_outage(lab, book):
    @hx.node(each="tickets")
    def work(amount):
        refund(book, amount)

    desk = lab.queue("desk", hx.Dag.of(work))
    desk.add({"T1": 60})
    request(lab).vote(ME, "reject")
    until(lambda: desk.cases["T1"].state == "failed")
    assert desk.state.queue.failed_in_a_row == 0


def test_the_model_of_an_agent_reads_a_rejection_that_its_tool_has_ignored(lab, book):
    @hx.tool
    def settle() -> str:
        refund(book, 60)
        return "We have refunded."

    with ScriptedEndpoint(lambda prompt: "declined" if "fraud" in prompt else ToolCall("settle", {})) as model:
        lab.add_agent(hx.LLMAgent("clerk", model="scripted", url=model.url, tools=[settle]))
        run = start(lab, hx.task("clerk", "Settle the claim.", name="work"))
        request(lab).vote(ME, "reject", reason="fraud")
        assert result(run) == "declined"


def test_a_tool_with_its_own_rejected_keeps_that(lab):
    notify = hx.tool(lambda: None, name="notify", approve=True, rejected=lambda text: None)

    def work():
        notify()
        return "went on"

    run = start(lab, work)
    request(lab).vote(ME, "reject")
    assert result(run) == "went on"
