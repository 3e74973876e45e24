"""An edit of a prompt, of a tool's body or of `approve=` is in the diff, under each framework that the manual names.

Rows whose library is missing are skipped. `make test-frameworks` has them. No model is called.
"""

import re
import runpy
from contextlib import suppress
from typing import NamedTuple

import pytest

import hexdag_lab as hx
from tests.tools import recipes, teams, unlisted
from tests.tools.providers import AWS_ENVIRONMENT, Provider

pytestmark = [
    pytest.mark.slow,
    pytest.mark.filterwarnings("ignore::ResourceWarning", "ignore:The .__version__. attribute"),
]

PROMPT = "You handle refunds."
QUEUE = '\ndesk = lab.queue("desk", hx.Dag.of(solve))\n'
KEYS = "ANTHROPIC_API_KEY GOOGLE_API_KEY OPENAI_API_KEY"
ADDRESSES = "ANTHROPIC_BASE_URL AWS_ENDPOINT_URL MODEL_URL OPENAI_API_BASE OPENAI_BASE_URL http_proxy https_proxy"
OFFLINE = {
    "CREWAI_DISABLE_TELEMETRY": "true",
    "CREWAI_TRACING_ENABLED": "false",
    "HAYSTACK_TELEMETRY_ENABLED": "false",
    "LITELLM_LOCAL_MODEL_COST_MAP": "True",
    "OPENAI_AGENTS_DISABLE_TRACING": "true",
    "OTEL_SDK_DISABLED": "true",
    "no_proxy": "127.0.0.1,localhost",
}


class Program(NamedTuple):
    """A script with `PROMPT`. `body` is a piece of its tool's body, and `rule` ends the tool's `approve=`."""

    library: str
    text: str
    body: str
    rule: str


def with_prompt(text: str, piece: str, prompted: str) -> str:
    assert piece in text
    return text.replace(piece, prompted.replace("PROMPT", repr(PROMPT)))


def recipe(library: str, name: str, piece: str, prompted: str) -> Program:
    text = recipes.program(name, "sync").removesuffix("run = start(solve)\n")
    return Program(library, with_prompt(text, piece, prompted), "return pay_back(order, amount)", "amount > 50")


def without_recipe(library: str, piece: str, prompted: str, text: str = "") -> Program:
    text = with_prompt(unlisted.START + (text or unlisted.PROGRAMS[library]), piece, prompted)
    body = "return super().execute(action)" if library == "minisweagent" else 'return "paid-back"'
    return Program(library, text, body, "approve=needs_vote")


def team(name: str) -> Program:
    row = teams.TEAMS[name]
    cell = row.cell.replace('"You write."', repr(PROMPT))
    node = f'solve = hx.NodeSpec("solve", solve, each="tickets", {row.options})'
    text = "\n".join(["import asyncio", "import hexdag_lab as hx", 'BOOK = "book"', teams.REFUND, cell, node])
    return Program(row.library, text, 'return "paid back"', 'order != "O-0"')


ADK_TEAM = """
from google.adk.agents import Agent
from google.adk.models import Gemini
from google.adk.runners import Runner
from google.adk.sessions import InMemorySessionService

model = Gemini(model="gemini-2.5-flash", base_url=URL)
billing = Agent(name="billing", model=model, tools=[refund])
triage = Agent(name="triage", model=model, instruction="You sort tickets.", sub_agents=[billing])
runner = Runner(agent=triage, app_name="desk", session_service=InMemorySessionService())

@hx.node(each="tickets")
async def solve(ticket):
    return [event async for event in runner.run_async(user_id="ann", session_id=ticket)]
"""
#: The node makes the `Runner`, so its global is an agent whose sub-agents lead back to it.
ADK_AGENTS = re.sub(r"(runner = .*\n)\n(@hx.node.*\n.*\n)", r"\n\2    \1", ADK_TEAM)

SDK_AGENT = """
from agents import Agent, Runner, function_tool

@function_tool
@hx.tool(approve=needs_vote)
def refund(order: str) -> str:
    return "paid-back"

agent = Agent(name="desk", model="gpt-4o", tools=[refund])

@hx.node(each="tickets")
async def solve(ticket):
    return (await Runner.run(agent, ticket)).final_output
"""

MESSAGES = ("messages = [", 'messages = [{"role": "system", "content": PROMPT}, ')
INSTRUCTIONS = ("tools=[", "instructions=PROMPT, tools=[")
SYSTEM_PROMPT = ("tools=[", "system_prompt=PROMPT, tools=[")
INSTRUCTION = ("tools=[", "instruction=PROMPT, tools=[")
PROGRAMS = {
    "own loop": recipe("openai", "Your own loop", *MESSAGES),
    "pydantic-ai": recipe("pydantic_ai", "pydantic-ai", *INSTRUCTIONS),
    "pydantic-ai's tool": recipe("pydantic_ai", "a tool of pydantic-ai", *INSTRUCTIONS),
    "pydantic-ai's toolset": recipe(
        "pydantic_ai", "a toolset of pydantic-ai", "toolsets=", "instructions=PROMPT, toolsets="
    ),
    "Agents SDK": recipe("agents", "OpenAI Agents SDK", *INSTRUCTIONS),
    "Agents SDK's tool": recipe("agents", "a tool of the Agents SDK", *INSTRUCTIONS),
    "Agents SDK's decorator": without_recipe("agents", *INSTRUCTIONS, SDK_AGENT),
    "LangChain": recipe("langchain", "LangChain", "[refund]", "[refund], system_prompt=PROMPT"),
    "LangChain's tool": recipe("langchain", "a tool of LangChain", "50)]", "50)], system_prompt=PROMPT"),
    "LangGraph": recipe("langgraph", "LangGraph", 'invoke(state["messages"])', 'invoke([PROMPT, *state["messages"]])'),
    "AutoGen": recipe("autogen_agentchat", "AutoGen", "tools=[", "system_message=PROMPT, tools=["),
    "smolagents": recipe("smolagents", "smolagents", '"gpt-4o")', '"gpt-4o"), instructions=PROMPT'),
    "CrewAI": recipe("crewai", "CrewAI", '"kind"', "PROMPT"),
    "Agno": without_recipe("agno", *INSTRUCTIONS),
    "Agent Framework": without_recipe("agent_framework", '"Help."', "PROMPT"),
    "Haystack": without_recipe("haystack", *SYSTEM_PROMPT),
    "deepagents": without_recipe("deepagents", *SYSTEM_PROMPT),
    "ADK": without_recipe("google.adk", *INSTRUCTION),
    "ADK's team": without_recipe("google.adk", *INSTRUCTION, ADK_TEAM),
    "ADK's agents": without_recipe("google.adk", *INSTRUCTION, ADK_AGENTS),
    "Anthropic": without_recipe("anthropic", "tools=[", "system=PROMPT, tools=["),
    "DSPy": without_recipe("dspy", '"ticket -> answer"', 'dspy.Signature("ticket -> answer", PROMPT)'),
    "LlamaIndex": without_recipe("llama_index", *SYSTEM_PROMPT),
    "Strands": without_recipe("strands", *SYSTEM_PROMPT),
    "boto3": without_recipe("boto3", "messages=messages", 'messages=messages, system=[{"text": PROMPT}]'),
    "mini-swe-agent": without_recipe("minisweagent", '"Help."', "PROMPT"),
    **{name: team(name) for name in teams.TEAMS if name != "own_package"},
}


@pytest.fixture
def offline(monkeypatch, tmp_path):
    """Any request, also to another host, goes to a local server."""
    with Provider(lambda request: "unused") as server:
        keys = dict.fromkeys(KEYS.split(), "invented")
        for name, value in (keys | dict.fromkeys(ADDRESSES.split(), server.url) | AWS_ENVIRONMENT | OFFLINE).items():
            monkeypatch.setenv(name, value)
        monkeypatch.setenv("HOME", str(tmp_path))  # some keep a cache there
        monkeypatch.chdir(tmp_path)
        with suppress(ImportError):
            teams.use_bytes_as_tokens(monkeypatch)
        yield


def added_lines(diff: str) -> str:
    return "\n".join(line for line in diff.splitlines() if line.startswith("+"))


@pytest.mark.parametrize("name", PROGRAMS)
def test_each_edit_is_in_the_diff(name, offline, tmp_path):
    program = PROGRAMS[name]
    pytest.importorskip(program.library, reason="see make test-frameworks")
    scripts = (tmp_path / f"desk_{number}.py" for number in range(9))

    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:

        def queue_of(text):
            script = next(scripts)
            script.write_text(text + QUEUE)
            return runpy.run_path(str(script), {"lab": lab}, "__main__")["desk"]

        desk = queue_of(program.text)
        code = desk.code()
        assert program.body in code.replace("'", '"')
        assert "on_invoke_tool" not in code
        edits = {
            "You never pay.": (PROMPT, "You never pay."),
            "7001": (program.body, f"{program.body} or 7001"),
            "7002": (program.rule, f"{program.rule} and (lambda: 7002)"),
        }
        for expected, (old, new) in edits.items():
            (change,) = queue_of(program.text.replace(old, new)).inbox()
            diff = change.diff
            assert expected in added_lines(diff)
            assert "# Changed" not in diff
