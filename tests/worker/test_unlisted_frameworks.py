"""Globals of frameworks that the lab has no list for work in a map, with votes, also after they were tried in a cell.

Rows whose library is missing are skipped. `make test-frameworks` has them.
"""

import re
import warnings

import pytest

import hexdag_lab as hx
from hexdag_lab.core.dag.code.identity.function_code import code_of
from hexdag_lab.testing.endpoint import ToolCall
from tests.tools.providers import AWS_ENVIRONMENT, Provider
from tests.worker.notebook_cells import new_notebook

pytestmark = pytest.mark.slow
TICKETS = ["ticket-1", "ticket-2", "ticket-3"]
REFUND = '''
def refund(order: str) -> str:
    """Pay money back."""
    return 'has-paid'
'''
MARK = "hx.tool(approve=lambda order: order != 'ticket-0')"
PROGRAMS = {
    "boto3": f"""
import boto3
@{MARK}{REFUND}
client = boto3.client('bedrock-runtime', endpoint_url=URL)
def solve(ticket):
    answer = client.converse(modelId='small', messages=[{{'role': 'user', 'content': [{{'text': ticket}}]}}])
    return refund(**answer['output']['message']['content'][0]['toolUse']['input'])
""",
    "strands": f"""
from strands import Agent, tool
from strands.models import BedrockModel
@tool
@{MARK}{REFUND}
model = BedrockModel(model_id='small', endpoint_url=URL)
agent = Agent(model=model, tools=[refund], callback_handler=None)
def solve(ticket): return str(agent(ticket))
""",
    "google.adk": f"""
from google.adk.agents import Agent
from google.adk.runners import InMemoryRunner
@{MARK}{REFUND}
agent = Agent(name='clerk', model='gemini-2.5-flash', tools=[refund])
runner = InMemoryRunner(agent=agent)
async def solve(ticket): return str(await runner.run_debug(ticket, session_id=ticket, quiet=True))
""",
    "anthropic": f"""
from anthropic import Anthropic, beta_tool
@beta_tool
@{MARK}{REFUND}
client = Anthropic(base_url=URL, api_key='invented')
def solve(ticket):
    messages = [{{'role': 'user', 'content': ticket}}]
    runner = client.beta.messages.tool_runner(model='small', max_tokens=9, tools=[refund], messages=messages)
    return str(runner.until_done())
""",
    "langchain": f"""
from langchain.agents import create_agent
from langchain_core.tools import tool
from langchain_openai import ChatOpenAI
@tool{REFUND}
tools = [refund]
for each in tools:
    each.func = {MARK}(each.func)
agent = create_agent(ChatOpenAI(model='small', base_url=URL, api_key='invented'), tools)
def solve(ticket): return agent.invoke({{'messages': [ticket]}})['messages'][-1].content
""",
}


def answer(request):
    if "has-paid" in request:
        return "has-paid"
    (ticket,) = set(re.findall(r"ticket-\d", request))
    return ToolCall("refund", {"order": ticket})


@pytest.fixture
def cells(monkeypatch, tmp_path):
    with Provider(answer) as provider:
        google = {"GOOGLE_API_KEY": "invented", "GOOGLE_GEMINI_BASE_URL": provider.url}
        quiet = {"LANGSMITH_TRACING": "false", "OTEL_SDK_DISABLED": "true"}
        for name, value in (AWS_ENVIRONMENT | google | quiet).items():
            monkeypatch.setenv(name, value)
        run = new_notebook(monkeypatch, tmp_path)
        run(f"URL = {provider.url!r}")
        yield run


def solve_with_votes(lab, names):
    dag = hx.Dag.of(hx.NodeSpec("solve", names["solve"], each="tickets"))
    run = lab.start(dag, inputs={"tickets": TICKETS})
    votes = 0
    while proposals := run.wait_for_inbox(200):
        for proposal in proposals:
            proposal.vote("dana", "approve")
            votes += 1
    assert all("has-paid" in result for result in run.wait(200)["solve"])
    assert votes == len(TICKETS)


@pytest.mark.parametrize("library", PROGRAMS)
def test_a_global_of_any_framework_serves_a_map(cells, library):
    pytest.importorskip(library)
    names = cells(PROGRAMS[library])
    unused = code_of(names["solve"])
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        with warnings.catch_warnings(record=True, action="always") as said:
            solve_with_votes(lab, names)
        assert not [str(each.message) for each in said if re.search("share|differs", str(each.message))]
        cells("await solve('ticket-0');" if "async def" in PROGRAMS[library] else "solve('ticket-0');")
        with warnings.catch_warnings(action="default"):  # the copy lacks that conversation
            solve_with_votes(lab, names)
    if library != "google.adk":  # its agent can be pickled, so it counts by its content, which a call changes
        assert code_of(names["solve"]) == unused
