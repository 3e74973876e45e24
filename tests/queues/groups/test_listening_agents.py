"""A case listens inside an agent's unmarked tool. `make test-frameworks` installs those that the lock lacks."""

import json

import pytest

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ToolCall
from hexdag_lab.worker.queues import walker
from tests.queues.groups.desks import add, message, open_desk, until_state
from tests.queues.walking import ME, PATIENCE, lines, mail
from tests.tools.providers import Provider

# The agents leave their clients open, as the manuals do.
pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore::ResourceWarning")]


def tool_for(book, is_async):
    def ask_supplier(question: str) -> str:
        """Ask the supplier, and wait for the reply."""
        mail(book, hx.context().item, question)
        return hx.context().receive()["text"]

    async def ask_async(question: str) -> str:
        """Ask the supplier, and wait for the reply."""
        return ask_supplier(question)

    ask_async.__name__ = "ask_supplier"
    return ask_async if is_async else ask_supplier


async def pydantic_ai_agent(url, tool, text):
    from pydantic_ai import Agent
    from pydantic_ai.models.openai import OpenAIChatModel
    from pydantic_ai.providers.openai import OpenAIProvider

    model = OpenAIChatModel("gpt-4o-mini", provider=OpenAIProvider(base_url=url, api_key="invented"))
    return (await Agent(model, tools=[tool]).run(text)).output


async def openai_agent(url, tool, text):
    from agents import Agent, OpenAIChatCompletionsModel, RunConfig, Runner, function_tool
    from openai import AsyncOpenAI

    model = OpenAIChatCompletionsModel("gpt-4o-mini", AsyncOpenAI(base_url=url, api_key="invented"))
    agent = Agent("clerk", model=model, tools=[function_tool(tool)])
    return (await Runner.run(agent, text, run_config=RunConfig(tracing_disabled=True))).final_output


async def langgraph_agent(url, tool, text):
    from langchain.agents import create_agent
    from langchain_openai import ChatOpenAI

    agent = create_agent(ChatOpenAI(model="gpt-4o-mini", base_url=url, api_key="invented"), [tool])
    return (await agent.ainvoke({"messages": [("user", text)]}))["messages"][-1].content


AGENTS = {"pydantic_ai": pydantic_ai_agent, "agents": openai_agent, "langchain": langgraph_agent}


def stage_for(agent, url, is_async):
    @hx.node(each="mails")
    async def match(first, book):
        return await agent(url, tool_for(book, is_async), first["text"])

    return match


def script(request):
    last = json.loads(request)["messages"][-1]
    return f"booked {last['content']}" if last["role"] == "tool" else ToolCall("ask_supplier", {"question": "order?"})


@pytest.mark.parametrize("is_async", [False, True], ids=["sync", "async"])
@pytest.mark.parametrize("module", AGENTS)
def test_it_is_given_back_and_restarts_without_a_second_call_or_mail(tmp_path, book, monkeypatch, module, is_async):
    monkeypatch.setenv("OPENAI_AGENTS_DISABLE_TRACING", "true")
    monkeypatch.setattr(walker, "MAX_ASKING", 1)
    pytest.importorskip(module)
    options = {"pool": "inline", "store": f"sqlite:///{tmp_path}/lab.db", "owner": ME}
    with Provider(script) as provider:
        stage = stage_for(AGENTS[module], f"{provider.url}/v1", is_async)
        with hx.Lab(**options) as lab:
            desk = open_desk(lab, book, stage)
            for ticket in "ABC":
                add(desk, message(ticket, 1, f"invoice {ticket}"))
                until_state(desk, f"{ticket}/1", "listening")
            desk.feed.wait(lambda state: not state.queue.cases["A/1"].walker, PATIENCE)
            add(desk, message("C", 2, "PO-3"))
            until_state(desk, "C/1", "done")
            add(desk, message("A", 2, "PO-1"))
            until_state(desk, "A/1", "done")
        with hx.Lab(**options) as lab:
            desk = open_desk(lab, book, stage)
            add(desk, message("B", 2, "PO-2"))
            assert desk.wait(PATIENCE)["match"] == {"A/1": "booked PO-1", "B/1": "booked PO-2", "C/1": "booked PO-3"}
            assert not desk.state.steps.of_node("match").unmarked
    assert (len(provider.asked), len(lines(book))) == (6, 3)


@pytest.mark.parametrize("module", AGENTS)
def test_in_a_dry_run_the_framework_does_not_swallow_the_end_of_the_item(lab, book, module):
    pytest.importorskip(module)
    with Provider(script) as provider:
        stage = stage_for(AGENTS[module], f"{provider.url}/v1", is_async=False)
        run = lab.start(hx.Dag.of(stage), inputs={"mails": {"A": message("A", 1, "hi")}, "book": book}, dry_run=True)
        assert run.wait(PATIENCE)["match"] == {"A": "<would listen>"}
    assert (len(provider.asked), len(run.planned_actions)) == (1, 1)


def test_a_tool_that_only_listens_is_not_named_as_unmarked_and_its_wait_counts_for_no_timeout(lab, book):
    pytest.importorskip("pydantic_ai.models.openai")

    def ask_supplier(question: str) -> str:
        """Wait for the reply."""
        return hx.context().receive(3.5) or "nothing"

    with Provider(script) as provider:
        url = f"{provider.url}/v1"

        @hx.node(each="mails", timeout=3)
        async def match(first):
            return await pydantic_ai_agent(url, ask_supplier, "hi")

        desk = open_desk(lab, book, match)
        add(desk, message("A", 1))
        until_state(desk, "A/1", "done")
    assert not desk.state.steps.of_node("match").unmarked
