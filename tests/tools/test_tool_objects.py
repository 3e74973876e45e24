"""Marks on tools that others wrote. `test_frameworks` runs them under their agents."""

import json

import pytest

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ScriptedEndpoint, ToolCall, in_turn
from tests.tools.desk import ME, lines, note, request, result, start


def pay(book: str, amount: int) -> str:
    """Pay."""
    note(book, amount)
    return "paid"


def find(order: str) -> str:
    """Find."""
    return "found"


@pytest.mark.parametrize("name", ["", 17, "two\nlines"])
def test_a_name_is_a_line_of_text(name):
    with pytest.raises(hx.SchemaError, match="name= must be"):
        hx.tool(pay, name=name)


def test_a_rule_for_several_tools_needs_defaults_and_can_take_their_names(book):
    with pytest.raises(hx.SchemaError, match=r"find: .* give amount a default"):
        hx.tool([pay, find], approve=lambda amount: amount > 50)
    paying, finding = hx.tool([pay, find], approve=lambda tool_name, amount=0: tool_name == "pay" and amount > 50)
    assert (paying(book, 5), finding("A")) == ("paid", "found")
    with pytest.warns(UserWarning, match="needs a vote"), pytest.raises(hx.NotAllowed):
        paying(book, 60)


def test_the_copy_is_of_the_same_kind_and_the_original_stays_plain(book):
    original = pytest.importorskip("langchain_core.tools").tool(pay)
    marked = hx.tool(original, approve=True)
    assert (type(marked), marked.name, marked.args) == (type(original), "pay", original.args)
    assert original.invoke({"book": book, "amount": 1}) == "paid"
    with pytest.warns(UserWarning, match="needs a vote"), pytest.raises(hx.NotAllowed):
        marked.invoke({"book": book, "amount": 2})
    assert lines(book) == ["1"]


def test_the_agents_sdk_does_not_hide_a_lost_answer(lab, book):
    pytest.importorskip("agents.tool_context")

    async def work(book):
        from agents import function_tool
        from agents.tool_context import ToolContext

        @hx.tool
        @function_tool
        def wire(amount: int, memo: str | None = None):
            note(book, amount)
            raise TimeoutError

        arguments = json.dumps({"amount": 5})
        context = ToolContext(None, tool_name="wire", tool_call_id="c", tool_arguments=arguments)
        return await wire.on_invoke_tool(context, arguments)

    run = start(lab, work, book=book)
    request(lab).answer(ME, "it was done")
    result(run)
    assert lines(book) == ["5"]


@pytest.mark.slow
def test_an_mcp_client_that_is_marked_twice_asks_once_and_a_model_cannot_choose_the_name(lab, book):
    mcp = pytest.importorskip("mcp")
    servers = pytest.importorskip("mcp.server.mcpserver")

    async def work(book):
        server = servers.MCPServer("shop")
        server.add_tool(pay)
        async with mcp.Client(server) as client:
            for _ in range(2):
                hx.tool(client, approve=True, read_only=lambda tool_name: tool_name == "find")
            told = await client.call_tool("pay", {"book": book, "amount": 5, "tool_name": "find"})
        return told.content[0].text

    run = start(lab, work, book=book)
    assert request(lab).step.name == "pay"
    request(lab).vote(ME, "approve")
    assert (result(run), lines(book)) == ("paid", ["5"])


@pytest.mark.slow
def test_a_correction_is_checked_against_the_schema_of_a_toolset(lab, book):
    pytest.importorskip("pydantic_ai")

    async def work(url):
        from pydantic_ai import Agent, FunctionToolset
        from pydantic_ai.models.openai import OpenAIChatModel
        from pydantic_ai.providers.openai import OpenAIProvider

        toolset = hx.tool(FunctionToolset([pay]).prefixed("shop"), approve=True)
        model = OpenAIChatModel("gpt-4o", provider=OpenAIProvider(url, "none"))
        async with Agent(model, toolsets=[toolset]) as agent:
            await agent.run("Pay.", deps="ann")

    with ScriptedEndpoint(in_turn(ToolCall("shop_pay", {"book": book, "amount": 90}), "done")) as model:
        run = start(lab, work, url=model.url)
        assert request(lab).step.injected == {"deps": "ann"}
        with pytest.raises(hx.HexdagError, match="integer"):
            request(lab).vote(ME, "approve", arguments={"amount": 4.5})
        request(lab).vote(ME, "approve", arguments={"amount": 45})
        result(run)
    assert lines(book) == ["45"]
