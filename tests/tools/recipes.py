"""An agent with one tool in each framework, as its manual shows it. Each returns its last answer to a ticket."""

import asyncio
import inspect
import json
import sys
from pathlib import Path

import hexdag_lab as hx

MCP_SERVER = str(Path(__file__).with_name("mcp_shop.py"))


async def own_loop(url, refund, ticket):
    from openai import AsyncOpenAI

    async def call(wanted):
        value = refund(**json.loads(wanted.function.arguments))
        text = await value if inspect.isawaitable(value) else value
        return {"role": "tool", "tool_call_id": wanted.id, "content": text}

    messages = [{"role": "user", "content": ticket}]
    async with AsyncOpenAI(base_url=url, api_key="none") as client:
        while True:
            message = (await client.chat.completions.create(model="gpt-4o", messages=messages)).choices[0].message
            if not message.tool_calls:
                return message.content
            messages += [message.model_dump(exclude_none=True), *await asyncio.gather(*map(call, message.tool_calls))]


async def langchain(url, refund, ticket):
    from langchain.agents import create_agent
    from langchain.tools import tool
    from langchain_openai import ChatOpenAI

    agent = create_agent(ChatOpenAI(model="gpt-4o", base_url=url, api_key="none"), [tool(refund)])
    return (await agent.ainvoke({"messages": [ticket]}))["messages"][-1].content


def langgraph(url, refund, ticket):
    from langchain_openai import ChatOpenAI
    from langgraph.graph import START, MessagesState, StateGraph
    from langgraph.prebuilt import ToolNode, tools_condition

    model = ChatOpenAI(model="gpt-4o", base_url=url, api_key="none").bind_tools([refund])
    builder = StateGraph(MessagesState)
    builder.add_node("model", lambda state: {"messages": [model.invoke(state["messages"])]})
    builder.add_node("tools", ToolNode([refund]))
    builder.add_edge(START, "model").add_conditional_edges("model", tools_condition).add_edge("tools", "model")
    return builder.compile().invoke({"messages": [ticket]})["messages"][-1].content


async def _run_openai_agent(url, ticket, **tools):
    from agents import Agent, OpenAIChatCompletionsModel, Runner
    from openai import AsyncOpenAI

    model = OpenAIChatCompletionsModel("gpt-4o", AsyncOpenAI(base_url=url, api_key="none"))
    return (await Runner.run(Agent("desk", model=model, **tools), ticket)).final_output


async def openai_agents(url, refund, ticket):
    from agents import function_tool

    return await _run_openai_agent(url, ticket, tools=[function_tool(refund)])


async def _run_pydantic_agent(url, ticket, **tools):
    from pydantic_ai import Agent
    from pydantic_ai.models.openai import OpenAIChatModel
    from pydantic_ai.providers.openai import OpenAIProvider

    model = OpenAIChatModel("gpt-4o", provider=OpenAIProvider(base_url=url, api_key="none"))
    return (await Agent(model, **tools).run(ticket)).output


async def pydantic_ai(url, refund, ticket):
    return await _run_pydantic_agent(url, ticket, tools=[refund])


async def autogen(url, refund, ticket):
    from autogen_agentchat.agents import AssistantAgent
    from autogen_ext.models.openai import OpenAIChatCompletionClient

    model = OpenAIChatCompletionClient(model="gpt-4o-2024-08-06", base_url=url, api_key="none")
    agent = AssistantAgent("desk", model, tools=[refund], max_tool_iterations=3)
    return (await agent.run(task=ticket)).messages[-1].content


def smolagents(url, refund, ticket):
    from smolagents import OpenAIServerModel, ToolCallingAgent, tool

    model = OpenAIServerModel("gpt-4o", api_base=url, api_key="none")
    return str(ToolCallingAgent([tool(refund)], model, verbosity_level=-1).run(ticket))


def crewai(url, refund, ticket):
    from crewai import LLM, Agent, Crew, Task
    from crewai.tools import tool

    model = LLM(model="openai/gpt-4o", base_url=url, api_key="none")
    agent = Agent(role="desk", goal="help", backstory="kind", llm=model, tools=[tool("refund")(refund)])
    return Crew(agents=[agent], tasks=[Task(description=ticket, expected_output="a word", agent=agent)]).kickoff().raw


async def mcp_in_pydantic_ai(url, refund, ticket):
    from fastmcp.client.transports import StdioTransport
    from pydantic_ai.mcp import MCPToolset

    server = MCPToolset(StdioTransport(sys.executable, [MCP_SERVER], keep_alive=False), init_timeout=60)
    server.call_tool = hx.tool(server.call_tool, approve=lambda tool_args: tool_args["amount"] > 50)
    return await _run_pydantic_agent(url, ticket, toolsets=[server])


async def mcp_in_openai_agents(url, refund, ticket):
    from agents.mcp import MCPServerStdio
    from mcp.types import CallToolResult, TextContent

    def rejected(text):
        return CallToolResult(content=[TextContent(type="text", text=text)], is_error=True)

    command = {"command": sys.executable, "args": [MCP_SERVER]}
    async with MCPServerStdio(command, client_session_timeout_seconds=60) as server:
        server.call_tool = hx.tool(
            server.call_tool, approve=lambda arguments: arguments["amount"] > 50, rejected=rejected
        )
        return await _run_openai_agent(url, ticket, mcp_servers=[server])
