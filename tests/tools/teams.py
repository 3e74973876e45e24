"""Ten programs with several agents, written as their frameworks' manuals show them, and a model that serves them all.

Each gets the marked tool `refund`, and defines `solve(ticket)`.
"""
# ruff: noqa: E501

import itertools
import json
import re
from typing import NamedTuple

from hexdag_lab.testing.endpoint import ToolCall


class Team(NamedTuple):
    """`calls` is how many calls of a model a case takes. `options` are those of its node."""

    library: str
    speakers: set[str]
    calls: int
    cell: str
    options: str = ""


REFUND = '''
@hx.tool(approve=lambda order: order != "O-0")
def refund(order: str) -> str:
    """Pay money back.

    Args:
        order: The order's number.
    """
    with open(BOOK, "a") as book:
        book.write(order + "\\n")
    return "paid back"
'''

SUPERVISOR = """
from langchain.agents import create_agent
from langchain_openai import ChatOpenAI
from langgraph_supervisor import create_supervisor

model = ChatOpenAI(model="gpt-4o")
billing = create_agent(model, [refund], name="billing", system_prompt="You handle refunds.")
shipping = create_agent(model, [], name="shipping", system_prompt="You track parcels.")
app = create_supervisor([billing, shipping], model=model, prompt="You manage a support team.").compile()

def solve(ticket):
    return app.invoke({"messages": [{"role": "user", "content": ticket}]})["messages"][-1].content
"""

SWARM = """
from langchain.agents import create_agent
from langchain_openai import ChatOpenAI
from langgraph.checkpoint.memory import InMemorySaver
from langgraph_swarm import create_handoff_tool, create_swarm

model = ChatOpenAI(model="gpt-4o")
triage = create_agent(model, [create_handoff_tool(agent_name="billing")], name="triage", system_prompt="You sort.")
billing = create_agent(
    model, [refund, create_handoff_tool(agent_name="triage")], name="billing", system_prompt="You handle refunds."
)
app = create_swarm([triage, billing], default_active_agent="triage").compile(checkpointer=InMemorySaver())

def solve(ticket):
    config = {"configurable": {"thread_id": ticket}}
    return app.invoke({"messages": [{"role": "user", "content": ticket}]}, config)["messages"][-1].content
"""

SEMANTIC_KERNEL = """
from semantic_kernel.agents import ChatCompletionAgent
from semantic_kernel.connectors.ai.open_ai import OpenAIChatCompletion
from semantic_kernel.functions import kernel_function

class Payments:
    @kernel_function(description="Pay money back.")
    @hx.tool(approve=lambda order: order != "O-0")
    def refund(self, order: str) -> str:
        with open(BOOK, "a") as book:
            book.write(order + "\\n")
        return "paid back"

service = OpenAIChatCompletion(ai_model_id="gpt-4o")
billing = ChatCompletionAgent(service=service, name="Billing", instructions="You handle refunds.", plugins=[Payments()])
triage = ChatCompletionAgent(service=service, name="Triage", instructions="You forward requests.", plugins=[billing])

async def solve(ticket):
    return str(await triage.get_response(messages=ticket))
"""

CAMEL = """
from camel.agents import ChatAgent
from camel.messages import BaseMessage
from camel.models import ModelFactory
from camel.toolkits import FunctionTool
from camel.types import ModelPlatformType, ModelType

model = ModelFactory.create(model_platform=ModelPlatformType.OPENAI, model_type=ModelType.GPT_4O)
triage = ChatAgent(BaseMessage.make_assistant_message("Triage", "You sum up tickets."), model=model)
billing = ChatAgent(
    BaseMessage.make_assistant_message("Billing", "You handle refunds."), model=model, tools=[FunctionTool(refund)]
)

def solve(ticket):
    summary = triage.step(ticket).msgs[0].content
    return billing.step(summary).msgs[0].content
"""

LANGROID = """
import langroid as lr
import langroid.language_models as lm

class Refund(lr.ToolMessage):
    request: str = "refund"
    purpose: str = "To pay back an <order>."
    order: str

    def handle(self) -> str:
        return refund(self.order)

llm = lm.OpenAIGPTConfig(chat_model="gpt-4o")
billing = lr.ChatAgent(lr.ChatAgentConfig(name="Billing", llm=llm, system_message="You handle refunds."))
billing.enable_message(Refund)
triage = lr.ChatAgent(lr.ChatAgentConfig(name="Triage", llm=llm, system_message="You pass tickets on."))
task = lr.Task(triage, interactive=False)
task.add_sub_task(lr.Task(billing, interactive=False))

def solve(ticket):
    return task.run(ticket).content
"""

BANK = """
import sqlite3
from dataclasses import dataclass

from pydantic import BaseModel
from pydantic_ai import Agent, RunContext

def connect():
    global connection
    connection = sqlite3.connect(":memory:", check_same_thread=False)

connect()

@dataclass
class SupportDependencies:
    customer_id: int
    db: sqlite3.Connection

class SupportOutput(BaseModel):
    support_advice: str
    block_card: bool

billing = Agent("openai-chat:gpt-4o", name="billing", instructions="You handle refunds.", tools=[refund])
support = Agent("openai-chat:gpt-4o", name="support", deps_type=SupportDependencies, output_type=SupportOutput)

@support.instructions
async def add_customer_name(ctx: RunContext[SupportDependencies]) -> str:
    return f"The customer's name is {ctx.deps.db.execute('select ?', ['John']).fetchone()[0]!r}"

@support.tool
async def ask_billing(ctx: RunContext[SupportDependencies], question: str) -> str:
    return (await billing.run(question, usage=ctx.usage)).output

async def solve(ticket):
    return (await support.run(ticket, deps=SupportDependencies(123, connection))).output.support_advice
"""

AG2 = """
from autogen import ConversableAgent, LLMConfig
from autogen.agentchat import initiate_group_chat
from autogen.agentchat.group.patterns import AutoPattern

llm_config = LLMConfig({"api_type": "openai", "model": "gpt-4o"})

def solve(ticket):
    triage = ConversableAgent("triage", system_message="You sort tickets.", llm_config=llm_config)
    billing = ConversableAgent("billing", system_message="You handle refunds.", llm_config=llm_config, functions=[refund])
    pattern = AutoPattern(initial_agent=triage, agents=[triage, billing], group_manager_args={"llm_config": llm_config})
    result, _, _ = initiate_group_chat(pattern=pattern, messages=ticket, max_rounds=5)
    return result.summary
"""

FINANCIAL_RESEARCH = """
from agents import Agent, Runner, function_tool
from pydantic import BaseModel
from rich.console import Console
from rich.live import Live

class SearchPlan(BaseModel):
    searches: list[str]

planner = Agent(name="Planner", instructions="You plan searches.", output_type=SearchPlan)
searcher = Agent(name="Searcher", instructions="You search.")
analyst = Agent(name="Analyst", instructions="You know the risks.")
writer = Agent(
    name="Writer", instructions="You write.", tools=[analyst.as_tool("ask_billing", "Risks."), function_tool(refund)]
)

async def search(term):
    return (await Runner.run(searcher, term)).final_output

async def solve(ticket):
    with Live(console=Console(force_terminal=True)) as live:
        plan = (await Runner.run(planner, ticket)).final_output
        found = []
        for task in asyncio.as_completed([asyncio.create_task(search(term)) for term in plan.searches]):
            found.append(await task)
            live.update(f"Searching... {len(found)} completed")
        return (await Runner.run(writer, f"{ticket} {found}")).final_output
"""

CUSTOMER_SERVICE = """
from agents import Agent, RunContextWrapper, Runner, function_tool, handoff
from agents.extensions.handoff_prompt import RECOMMENDED_PROMPT_PREFIX
from pydantic import BaseModel

class AirlineContext(BaseModel):
    flight_number: str | None = None

async def on_billing_handoff(context: RunContextWrapper[AirlineContext]) -> None:
    context.context.flight_number = "FLT-579"

billing = Agent[AirlineContext](
    name="Billing", instructions=f"{RECOMMENDED_PROMPT_PREFIX} You handle refunds.", tools=[function_tool(refund)]
)
triage = Agent[AirlineContext](
    name="Triage",
    instructions=f"{RECOMMENDED_PROMPT_PREFIX} You delegate.",
    handoffs=[handoff(agent=billing, on_handoff=on_billing_handoff)],
)
billing.handoffs.append(triage)

async def solve(ticket):
    return (await Runner.run(triage, ticket, context=AirlineContext())).final_output
"""

#: The module `own_desk`, which the next program imports.
OWN_PACKAGE = """
import json, logging

import hexdag_lab as hx
from openai import OpenAI
from pydantic_settings import BaseSettings
from sqlalchemy import create_engine, text
from sqlalchemy.orm import sessionmaker

class Settings(BaseSettings):
    desk_model: str = "gpt-4o-mini"
    desk_book: str = ""

settings = Settings()
log = logging.getLogger(__name__)
SessionLocal = sessionmaker(bind=create_engine("sqlite:///live.db"))
TOOLS = [{"type": "function", "function": {"name": "refund", "parameters": {"properties": {"order": {"type": "string"}}}}}]

@hx.tool(approve=lambda order: order != "O-0")
def refund(order):
    with SessionLocal.begin() as session, open(settings.desk_book, "a") as book:
        session.execute(text("create table if not exists refunds (name)"))
        book.write(order + "\\n")
    log.info("refunded %s", order)
    return "paid back"

def run_agent(role, question, **options):
    messages = [{"role": "system", "content": f"You are {role}."}, {"role": "user", "content": question}]
    while True:
        message = OpenAI().chat.completions.create(model=settings.desk_model, messages=messages, **options).choices[0].message
        if not message.tool_calls:
            return message.content
        messages.append(message)
        for call in message.tool_calls:
            messages.append({"role": "tool", "tool_call_id": call.id, "content": refund(**json.loads(call.function.arguments))})
"""

OWN = """
from own_desk import TOOLS, SessionLocal, run_agent, settings
from sqlalchemy import create_engine

settings.desk_model, settings.desk_book = "gpt-4o", BOOK
SessionLocal.configure(bind=create_engine("sqlite:///staging.db"))

def solve(ticket):
    return run_agent("billing", run_agent("triage", ticket), tools=TOOLS)
"""

#: The `setup=` with which a worker has that session too.
BIND = """
def bind():
    from own_desk import SessionLocal

    SessionLocal.configure(bind=create_engine("sqlite:///staging.db"))
"""

TEAMS = {
    "supervisor": Team("langgraph_supervisor", {"supervisor", "billing"}, 4, SUPERVISOR),
    "swarm": Team("langgraph_swarm", {"triage", "billing"}, 3, SWARM),
    "semantic_kernel": Team("semantic_kernel", {"Triage", "Billing"}, 4, SEMANTIC_KERNEL),
    "camel": Team("camel", {"Triage", "Billing"}, 3, CAMEL),
    "langroid": Team("langroid", {"Triage", "Billing"}, 4, LANGROID),
    "ag2": Team("autogen", {"triage", "billing"}, 4, AG2),
    "bank": Team("pydantic_ai", {"support", "billing"}, 4, BANK, options="setup=connect"),
    "financial_research": Team("agents", {"Planner", "Searcher", "Analyst", "Writer"}, 8, FINANCIAL_RESEARCH),
    "customer_service": Team("agents", {"Triage", "Billing"}, 3, CUSTOMER_SERVICE),
    "own_package": Team("sqlalchemy", {"You are triage.", "You are billing."}, 3, OWN),
}

_replies = itertools.count(1)


def answer(request):
    """Ask billing, then refund, then reply. Like a real model, it never says the same twice."""
    body = json.loads(request)
    (order,) = set(re.findall(r"O-\d", request))  # or a case has seen another one's messages
    history = json.dumps(body.get("messages") or body["input"])
    tools = {each["name"]: each for each in (tool.get("function", tool) for tool in body.get("tools", []))}
    is_paid = "paid back" in history
    if "select the next role" in history.lower():
        return "billing"
    if '"searches"' in request:
        return json.dumps({"searches": [f"{order} in source {number}" for number in range(3)]})
    if "To pay back an" in history and not is_paid:  # Langroid describes its tools in the prompt
        return json.dumps({"request": "refund", "order": order})
    for name in sorted(tools):
        is_due = "billing" in name.lower() and f'"name": "{name}"' not in history
        if is_due or (name.endswith("refund") and not is_paid):
            fields = tools[name].get("parameters", {}).get("properties", {})
            wanted = fields.keys() & {"order", "input", "messages", "question"}
            return ToolCall(name, dict.fromkeys(wanted, order))
    reply = f"{'DONE, paid back' if is_paid else 'Noted'}: reply {next(_replies)} about {order}"
    if "final_result" in tools:
        return ToolCall("final_result", {"support_advice": reply, "block_card": False})
    return reply


def use_bytes_as_tokens(monkeypatch):
    """CAMEL and Langroid would download a tokenizer."""
    import tiktoken

    ranks = {bytes([byte]): byte for byte in range(256)}
    for name in ("cl100k_base", "o200k_base"):
        encoding = tiktoken.Encoding(name, pat_str=r"\S+|\s+", mergeable_ranks=ranks, special_tokens={})
        monkeypatch.setitem(tiktoken.registry.ENCODINGS, name, encoding)
