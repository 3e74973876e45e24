"""Programs of frameworks that have no recipe, with global objects, as their manuals show them.

Each follows `START`. It is told of the model's server only by `URL`: the providers' default addresses lead elsewhere.
"""

import re

START = '''\
import os

import hexdag_lab as hx
from tests.tools.desk import note

URL = os.environ["MODEL_URL"]
CLAUDE = "global.anthropic.claude-sonnet-4-5-20250929-v1:0"


def needs_vote():
    note("workers", os.getpid())
    return True


@hx.tool(approve=needs_vote)
def refund(order: str) -> str:
    """Pay money back.

    Args:
        order: The order's number.
    """
    note("book", order)
    return "paid-back"
'''

#: The user's own module, which holds a connection.
SHOP = """\
import sqlite3
from types import SimpleNamespace

from openai import OpenAI

settings = SimpleNamespace(url=None, model="gpt-3.5-turbo")
db = sqlite3.connect(":memory:", check_same_thread=False)


def ask(messages):
    client = OpenAI(base_url=settings.url)
    return client.chat.completions.create(model=settings.model, messages=messages).choices[0].message
"""

#: By the module that each needs.
PROGRAMS = {}

PROGRAMS["agno"] = """
from agno.agent import Agent
from agno.models.openai import OpenAIChat

agent = Agent(model=OpenAIChat(id="gpt-4o", base_url=URL), tools=[refund], telemetry=False)

@hx.node(each="tickets")
def solve(ticket):
    return agent.run(ticket).content
"""

PROGRAMS["agent_framework"] = """
from agent_framework import Agent
from agent_framework.openai import OpenAIChatClient

agent = Agent(client=OpenAIChatClient(model="gpt-4o", base_url=URL), instructions="Help.", tools=[refund])

@hx.node(each="tickets")
async def solve(ticket):
    return (await agent.run(ticket)).text
"""

PROGRAMS["haystack"] = """
from haystack.components.agents import Agent
from haystack.components.generators.chat import OpenAIChatGenerator
from haystack.dataclasses import ChatMessage
from haystack.tools import tool

agent = Agent(chat_generator=OpenAIChatGenerator(model="gpt-4o", api_base_url=URL), tools=[tool(refund)])

@hx.node(each="tickets")
def solve(ticket):
    return agent.run(messages=[ChatMessage.from_user(ticket)])["last_message"].text
"""

PROGRAMS["deepagents"] = """
from deepagents import create_deep_agent
from langchain_openai import ChatOpenAI

agent = create_deep_agent(model=ChatOpenAI(model="gpt-4o", base_url=URL), tools=[refund])

@hx.node(each="tickets")
def solve(ticket):
    return agent.invoke({"messages": [ticket]})["messages"][-1].content
"""

PROGRAMS["google.adk"] = '''
from google.adk.agents import Agent
from google.adk.models import Gemini
from google.adk.runners import InMemoryRunner
from google.adk.tools import ToolContext
from google.genai import types

@hx.tool(approve=needs_vote)
def refund(order: str, tool_context: ToolContext) -> str:
    """Pay money back."""
    note("book", order)
    return "paid-back"

agent = Agent(name="desk", model=Gemini(model="gemini-2.5-flash", base_url=URL), tools=[refund])
runner = InMemoryRunner(agent=agent, app_name="desk")

@hx.node(each="tickets")
async def solve(ticket):
    session = await runner.session_service.create_session(app_name="desk", user_id="ann", state={"tier": "gold"})
    message = types.Content(role="user", parts=[types.Part(text=ticket)])
    events = [event async for event in runner.run_async(user_id="ann", session_id=session.id, new_message=message)]
    return events[-1].content.parts[0].text
'''

PROGRAMS["anthropic"] = '''
from anthropic import Anthropic, beta_tool

client = Anthropic(base_url=URL)

@beta_tool
@hx.tool(approve=needs_vote)
def refund(order: str) -> str:
    """Pay money back."""
    note("book", order)
    return "paid-back"

@hx.node(each="tickets")
def solve(ticket):
    messages = [{"role": "user", "content": ticket}]
    runner = client.beta.messages.tool_runner(
        model="claude-sonnet-4-6", max_tokens=999, tools=[refund], messages=messages
    )
    return runner.until_done().content[0].text
'''

PROGRAMS["dspy"] = """
import dspy

dspy.configure(lm=dspy.LM("openai/gpt-4o", api_base=URL, cache=False))
agent = dspy.ReAct("ticket -> answer", tools=[refund])

@hx.node(each="tickets")
def solve(ticket):
    return agent(ticket=ticket).answer
"""

PROGRAMS["llama_index"] = """
from llama_index.core import Settings
from llama_index.core.agent.workflow import FunctionAgent
from llama_index.llms.openai import OpenAI

Settings.llm = OpenAI(model="gpt-4o", api_base=URL)
agent = FunctionAgent(tools=[refund])

@hx.node(each="tickets")
async def solve(ticket):
    return str(await agent.run(ticket))
"""

PROGRAMS["strands"] = """
from strands import Agent, tool
from strands.models import BedrockModel

model = BedrockModel(model_id=CLAUDE, endpoint_url=URL)
agent = Agent(model=model, tools=[tool(refund)])

@hx.node(each="tickets")
def solve(ticket):
    return str(agent(ticket))
"""

PROGRAMS["boto3"] = """
import boto3

client = boto3.client("bedrock-runtime", endpoint_url=URL)

@hx.node(each="tickets")
def solve(ticket):
    messages = [{"role": "user", "content": [{"text": ticket}]}]
    while True:
        message = client.converse(modelId=CLAUDE, messages=messages)["output"]["message"]
        if not (call := message["content"][0].get("toolUse")):
            return message["content"][0]["text"]
        told = {"toolUseId": call["toolUseId"], "content": [{"text": refund(**call["input"])}]}
        messages += [message, {"role": "user", "content": [{"toolResult": told}]}]
"""

PROGRAMS["langchain_community"] = """
from langchain.agents import create_agent
from langchain_community.agent_toolkits import FileManagementToolkit, SQLDatabaseToolkit
from langchain_community.utilities import SQLDatabase
from langchain_openai import ChatOpenAI

llm = ChatOpenAI(model="gpt-4o", base_url=URL)
db = SQLDatabase.from_uri("sqlite:///shop.db")
tools = hx.tool(SQLDatabaseToolkit(db=db, llm=llm).get_tools(), read_only=True)
tools += hx.tool(FileManagementToolkit(root_dir="."), approve=needs_vote)
agent = create_agent(llm, tools)

@hx.node(each="tickets")
def solve(ticket):
    return agent.invoke({"messages": [ticket]})["messages"][-1].content
"""

PROGRAMS["minisweagent"] = """
from minisweagent.agents.default import DefaultAgent
from minisweagent.environments.local import LocalEnvironment
from minisweagent.models.litellm_model import LitellmModel

class Shell(LocalEnvironment):
    @hx.tool(
        name="bash",
        approve=needs_vote,
        read_only=lambda action: "COMPLETE_TASK" in action["command"],
        key=lambda action: action["command"],
        rejected=lambda text: {"output": text, "returncode": 1, "exception_info": ""},
    )
    def execute(self, action):
        return super().execute(action)

model = LitellmModel(model_name="openai/gpt-4o", model_kwargs={"api_base": URL})

@hx.node(each="tickets")
def solve(ticket):
    agent = DefaultAgent(model, Shell(), system_template="Help.", instance_template="{{task}}")
    return agent.run(ticket)["submission"]
"""
#: That agent keeps its messages. This has it as a global, where the program above follows the lab's advice.
SHARED_AGENT = re.sub(r"(@hx.node.*\n.*\n)    (agent = .*\n)", r"\2\1", PROGRAMS["minisweagent"])

PROGRAMS["sqlite3"] = """
import json

import shop

shop.settings.url = URL
shop.settings.model = "gpt-4o"

@hx.node(each="tickets")
def solve(ticket):
    messages = [{"role": "user", "content": ticket}]
    while (message := shop.ask(messages)).tool_calls:
        (call,) = message.tool_calls
        result = refund(**json.loads(call.function.arguments))
        messages += [message, {"role": "tool", "tool_call_id": call.id, "content": result}]
    return message.content
"""

#: Kills the worker while both calls wait. Then it approves one, and rejects the other.
END = """
if __name__ == "__main__":
    import json
    from pathlib import Path

    import psutil

    from tests.tools.desk import lines, until

    with hx.Lab(workers=1, store="memory://", owner="dana") as lab:
        run = lab.start(hx.Dag.of(solve), inputs={"tickets": ["order-A", "order-B"]})
        run.wait_for_inbox(200) or run.wait(1)
        until(lambda: len(lab.inbox()) == 2)
        (worker,) = (each for each in psutil.Process().children(recursive=True) if str(each.pid) in lines("workers"))
        worker.kill()
        cards = [[each.step.name, each.step.arguments, each.step.injected] for each in lab.inbox()]
        for each in lab.inbox():
            if "order-A" in str(each.step.arguments):
                each.vote("dana", "approve")
            else:
                each.vote("dana", "reject", "too-late")
        answers = [answer.strip() for answer in run.wait(200)["solve"]]
        totals = run.calls.totals
        bill = [totals.calls - totals.replayed, float(totals.cost)]
        shown = run.conversation("solve", item=0).to_text(full=True)
        Path("report").write_text(json.dumps({"answers": answers, "bill": bill, "cards": cards, "shown": shown}))
"""

APPROVE_UNTIL_FAILED = """
if __name__ == "__main__":
    import sys

    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        run = lab.start(hx.Dag.of(solve), inputs={"tickets": ["order-A", "order-B"]})
        try:
            while waiting := run.wait_for_inbox(60):
                waiting[0].vote("dana", "approve")
            run.wait(60)
        except hx.RunFailed as error:
            print(error, file=sys.stderr)
"""
