"""MCP's `isError` does not say that nothing was done, so a person is asked before such a call is repeated."""

import subprocess
import sys
from pathlib import Path

import pytest

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ScriptedEndpoint, ToolCall
from tests.tools.desk import ME, PATIENCE, error_of, lines, note, request, result, start

BANK = str(Path(__file__).with_name("mcp_bank.py"))


def send(book, failures=1, text=""):
    note(book, "sent")
    return {"isError": len(lines(book)) <= failures, "content": [{"type": "text", "text": "HTTP 504"}]}


refund = hx.tool(send, name="refund")


def checked(answer):
    if isinstance(answer, dict) and answer["isError"]:
        raise OSError("it was told")
    return answer


def retrying(call, retries=1, **options):
    return hx.NodeSpec("work", lambda book: checked(call(book)), retries=retries, backoff=0, **options)


@pytest.mark.parametrize(("answer", "sent"), [("it was done", 1), ("run it again", 2), ("it failed", 2)])
def test_one_answer_settles_a_flagged_call_also_after_a_restart(restartable, book, answer, sent):
    run = start(restartable.lab, retrying(refund, retries=2), book=book)
    assert "MCP server" in request(restartable.lab).text
    run = restartable.restart(run)
    assert lines(book) == ["sent"]
    request(restartable.lab).answer(ME, answer)
    assert run.wait_for_inbox(PATIENCE) == []
    result(run)
    assert len(lines(book)) == sent


def test_the_item_of_a_map_asks_too(lab, book):
    run = start(lab, retrying(refund, each="books"), books={"a": book})
    assert (len(run.wait_for_inbox(PATIENCE)), lines(book)) == (1, ["sent"])


def test_an_edit_does_not_answer_the_question(lab, book):
    run = start(lab, hx.NodeSpec("work", lambda book, size=1: checked(refund(book)), retries=1, backoff=0), book=book)
    request(lab)
    run.set_params("work", {"size": 2})
    request(lab).answer(ME, "it was done")
    result(run)
    assert lines(book) == ["sent"]


def test_an_idempotent_tool_is_repeated_unasked(lab, book):
    run = start(lab, retrying(hx.tool(send, idempotent=True)), book=book)
    assert (run.wait_for_inbox(PATIENCE), len(lines(book))) == ([], 2)


def test_the_flag_of_another_protocol_is_repeated_unasked(lab, book):
    def as_anthropic(book):
        return {"tool_use_id": "1", "is_error": send(book)["isError"], "content": "closed"}

    tool = hx.tool(as_anthropic)
    run = start(lab, retrying(lambda book: {"isError": tool(book)["is_error"]}), book=book)
    assert (run.wait_for_inbox(PATIENCE), len(lines(book))) == ([], 2)


def test_a_persons_retry_of_a_case_is_not_asked_about(lab, book):
    desk = lab.queue("desk", hx.Dag.of(retrying(refund, retries=0, each="books")))
    desk.add({"a": book})
    desk.wait_for_inbox(PATIENCE)
    assert desk.cases["a"].state == "failed"
    desk.retry()
    assert (desk.wait_for_inbox(PATIENCE), len(lines(book))) == ([], 2)


def test_a_retry_that_follows_a_persons_retry_asks_again(lab, book):
    run = start(lab, retrying(lambda book: refund(book, failures=9)), book=book)
    request(lab).answer(ME, "run it again")
    error_of(run)
    run.retry()
    assert (len(run.wait_for_inbox(PATIENCE)), len(lines(book))) == (1, 3)


@hx.tool
def settle(book):
    return refund(book)


@hx.tool
def settle_quietly(book, failures=1):
    answer = refund(book, failures)
    return "sorry" if isinstance(answer, dict) and answer["isError"] else "paid"


def test_a_tool_around_a_flagged_call_costs_one_question(lab, book):
    run = start(lab, retrying(settle), book=book)
    assert "Was refund" in request(lab).text
    request(lab).answer(ME, "run it again")
    assert (run.wait_for_inbox(PATIENCE), len(lines(book))) == ([], 2)


@pytest.mark.parametrize(
    ("calls", "asks"),
    [
        (lambda book: [refund(book), refund(book)], True),
        (lambda book: [settle(book), settle(book)], True),
        (lambda book: [settle_quietly(book), settle_quietly(book)], True),
        (lambda book: [settle_quietly(book), refund(book, 1)], True),
        (lambda book: [refund(book, 1), settle_quietly(book)], True),
        (lambda book: [settle_quietly(book, 0), settle_quietly(book, 0)], False),
        (lambda book: [refund(book), refund(book, text="again")], False),
        (lambda book: [refund(book, 0), refund(book, 0)], False),
        (lambda book: [hx.tool(send, idempotent=True)(book) for _ in range(2)], False),
    ],
    ids=[
        "equal",
        "inside a tool",
        "hidden by a tool",
        "hidden, then direct",
        "direct, then hidden",
        "nothing to hide",
        "other arguments",
        "no error",
        "idempotent",
    ],
)
def test_a_loop_waits_for_a_person_if_its_call_is_equal(lab, book, calls, asks):
    run = start(lab, hx.NodeSpec("work", calls), book=book)
    assert (len(run.wait_for_inbox(PATIENCE)), len(lines(book))) == (asks, 2 - asks)


@pytest.mark.parametrize(("answer", "sent"), [("it was done", 1), ("run it again", 2), ("it failed", 1)])
def test_one_answer_settles_the_repeat_of_a_loop_also_after_a_restart(restartable, book, answer, sent):
    run = start(restartable.lab, hx.NodeSpec("work", lambda book: [refund(book), refund(book)]), book=book)
    assert request(restartable.lab).text.startswith("Was refund(")
    run = restartable.restart(run)
    request(restartable.lab).answer(ME, answer)
    assert run.wait_for_inbox(PATIENCE) == []
    result(run)
    assert len(lines(book)) == sent


@pytest.mark.parametrize(("answer", "sent"), [("it was done", 1), ("run it again", 2), ("it failed", 1)])
def test_one_answer_settles_an_error_that_a_tool_has_hidden(lab, book, answer, sent):
    run = start(lab, hx.NodeSpec("work", lambda book: [settle_quietly(book), settle_quietly(book)]), book=book)
    assert request(lab).text.startswith("Was refund(")
    request(lab).answer(ME, answer)
    assert (run.wait_for_inbox(PATIENCE), len(lines(book))) == ([], sent)


def test_a_hidden_error_concerns_neither_other_items_nor_a_rerun_of_the_actions(lab, book):
    node = hx.NodeSpec("work", lambda name, book: settle_quietly(book, 9), each="names", concurrency=1)
    run = start(lab, node, book=book, names=["a", "b"])
    assert run.wait_for_inbox(PATIENCE) == []
    run.rerun("work", actions=True).wait(PATIENCE)
    assert (run.wait_for_inbox(PATIENCE), len(lines(book))) == ([], 4)


# -- the real SDK


@pytest.fixture(scope="module")
def bank_url():
    with subprocess.Popen([sys.executable, BANK, "http"], stdout=subprocess.PIPE, text=True) as server:
        try:
            yield f"http://127.0.0.1:{int(server.stdout.readline())}/mcp"
        finally:
            server.kill()


@hx.node(each="tickets", retries=1, backoff=0)
async def solve(ticket):
    from mcp import Client, StdioServerParameters

    async with Client(ticket["url"] or StdioServerParameters(command=sys.executable, args=[BANK])) as client:
        answer = await hx.tool(client).call_tool(ticket["tool"], {"book": ticket["book"]})
    if answer.is_error:
        raise OSError(answer.content[0].text)
    return answer.content[0].text


@pytest.mark.slow
@pytest.mark.process
@pytest.mark.parametrize("transport", ["stdio", "http"])
@pytest.mark.parametrize(("tool", "asks"), [("refund", 1), ("set_limit", 0), ("balance", 0)])
def test_a_servers_tool_is_asked_about_unless_its_hints_say_that_a_repeat_is_harmless(
    lab, book, bank_url, transport, tool, asks
):
    desk = lab.queue("desk", hx.Dag.of(solve))
    desk.add({"T1": {"url": bank_url if transport == "http" else "", "tool": tool, "book": str(book)}})
    questions = desk.wait_for_inbox(PATIENCE)
    assert (len(questions), len(lines(book))) == (asks, 2 - asks)
    for question in questions:
        question.answer(ME, "it was done")
    assert ("was done" if asks else "paid") in desk.wait(PATIENCE)["solve"]["T1"]


@pytest.mark.slow
@pytest.mark.process
@pytest.mark.parametrize(("tool", "asks"), [("refund", 1), ("set_limit", 0)])
def test_pydantic_ai_raises_for_the_flag_and_is_asked_about_too(lab, book, tool, asks):
    pytest.importorskip("fastmcp")

    @hx.node(retries=1, backoff=0)
    async def work(url):
        from fastmcp.client.transports import StdioTransport
        from pydantic_ai import Agent
        from pydantic_ai.mcp import MCPToolset
        from pydantic_ai.models.openai import OpenAIChatModel
        from pydantic_ai.providers.openai import OpenAIProvider

        server = MCPToolset(StdioTransport(sys.executable, [BANK], keep_alive=False), init_timeout=60, max_retries=0)
        provider = OpenAIProvider(base_url=url, api_key="invented")
        async with provider.client:
            agent = Agent(OpenAIChatModel("gpt-4o", provider=provider), toolsets=[hx.tool(server)])
            return (await agent.run("Refund it.")).output

    def answer(_):
        return "Done." if len(lines(book)) == 2 else ToolCall(tool, {"book": str(book)})

    with ScriptedEndpoint(answer) as model:
        run = start(lab, work, url=model.url)
        assert (len(run.wait_for_inbox(PATIENCE)), len(lines(book))) == (asks, 2 - asks)
