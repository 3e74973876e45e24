"""A notebook's agents, graphs with a saver and vector stores work as globals, and the items of a map stay apart.

Rows whose library is missing are skipped. `make test-frameworks` has more of them.
"""

import importlib
import json
import re
import sys
from typing import NamedTuple

import pytest

import hexdag_lab as hx
from hexdag_lab.core.dag.code.identity.function_code import code_of
from hexdag_lab.testing.endpoint import Misbehaviour, ScriptedEndpoint
from tests.runtime.kit import until
from tests.worker.notebook_cells import new_notebook

pytestmark = pytest.mark.slow
QUIET = {
    "LANGSMITH_TRACING": "false",
    "OTEL_SDK_DISABLED": "true",
    "CREWAI_DISABLE_TELEMETRY": "true",
    "CREWAI_DISABLE_VERSION_CHECK": "true",
    "CREWAI_TRACING_ENABLED": "false",
    "OPENAI_AGENTS_DISABLE_TRACING": "1",
    "HF_HUB_OFFLINE": "1",
}
TICKETS = [f"ticket-{number}" for number in range(6)]


@pytest.fixture
def endpoint():
    def answer(prompt):
        if "input" in server.asked[-1].body:
            vectors = {"model": "small", "data": [{"index": 0, "embedding": [1.0, 0.5]}]}
            return Misbehaviour(status=200, body=json.dumps(vectors).encode())
        return "Final Answer: <code>final_answer('hello')</code>"

    with ScriptedEndpoint(answer) as server:
        yield server


@pytest.fixture
def cells(endpoint, monkeypatch, tmp_path):
    places = {"OPENAI_BASE_URL": endpoint.url, "XDG_DATA_HOME": str(tmp_path)}
    for name, value in {**QUIET, **places, "OPENAI_API_KEY": "invented-key"}.items():
        monkeypatch.setenv(name, value)
    monkeypatch.syspath_prepend(str(tmp_path))
    yield new_notebook(monkeypatch, tmp_path)
    sys.modules.pop("own_agents", None)


class Example(NamedTuple):
    library: str
    made: str
    call: str

    @property
    def node(self):
        return f"{'async ' * ('await' in self.call)}def solve(ticket): return str({self.call})"


GRAPH = """
from langchain_openai import ChatOpenAI
from langgraph.checkpoint.memory import InMemorySaver
from langgraph.graph import START, MessagesState, StateGraph
llm = ChatOpenAI(model='gpt-4o')
def chat(state): return {'messages': [llm.invoke(state['messages'])]}
builder = StateGraph(MessagesState)
builder.add_node(chat).add_edge(START, 'chat')
THREAD = {'configurable': {'thread_id': '1'}}
"""
CHAT = "it.invoke({'messages': [ticket]}, THREAD)['messages'][-1].content"
AUTOGEN = """
from autogen_agentchat.agents import AssistantAgent
from autogen_agentchat.conditions import MaxMessageTermination
from autogen_agentchat.teams import RoundRobinGroupChat
from autogen_ext.models.openai import OpenAIChatCompletionClient
client = OpenAIChatCompletionClient(model='gpt-4o')
writer = AssistantAgent('writer', model_client=client)
critic = AssistantAgent('critic', model_client=client)
end = MaxMessageTermination(3)
it = RoundRobinGroupChat([writer, critic], termination_condition=end)
"""
SMOLAGENTS = '''
from smolagents import CodeAgent, OpenAIServerModel, tool
@tool
def weather() -> str:
    """Look it up."""
    return 'rain'
model = OpenAIServerModel('gpt-4o')
it = CodeAgent(tools=[weather], model=model, verbosity_level=-1)
'''
CREWAI = '''
from crewai import LLM, Agent, Crew, Task
from crewai.tools import tool
@tool('weather')
def weather() -> str:
    """Look it up."""
    return 'rain'
llm = LLM(model='gpt-4o', base_url=os.environ['OPENAI_BASE_URL'])
clerk = Agent(role='clerk', goal='help', backstory='none', llm=llm, tools=[weather])
task = Task(description='Solve {ticket}', expected_output='a word', agent=clerk)
it = Crew(agents=[clerk], tasks=[task])
'''
OPENAI_AGENTS = """
from agents import Agent, OpenAIChatCompletionsModel, Runner
from openai import AsyncOpenAI
it = Agent(name='clerk', model=OpenAIChatCompletionsModel('gpt-4o', AsyncOpenAI()))
"""
EXAMPLES = {
    "saver": Example("langgraph", GRAPH + "it = builder.compile(checkpointer=InMemorySaver())", CHAT),
    "named saver": Example("langgraph", GRAPH + "saver = InMemorySaver()\nit = builder.compile(saver)", CHAT),
    "langchain": Example(
        "langchain",
        GRAPH + "from langchain.agents import create_agent\nit = create_agent(llm, checkpointer=InMemorySaver())",
        CHAT,
    ),
    "any holder": Example(
        "openai",
        "import openai, types\nit = types.SimpleNamespace(client=openai.OpenAI())",
        "it.client.chat.completions.create(model='gpt-4o', messages=[{'role': 'user', 'content': ticket}])",
    ),
    "pydantic-ai": Example(
        "pydantic_ai", "from pydantic_ai import Agent\nit = Agent('openai-chat:gpt-4o')", "await it.run(ticket)"
    ),
    "openai-agents": Example("agents.run", OPENAI_AGENTS, "(await Runner.run(it, ticket)).final_output"),
    "autogen team": Example("autogen_ext", AUTOGEN, "await it.run(task=ticket)"),
    "autogen agent": Example("autogen_ext", AUTOGEN, "await writer.run(task=ticket)"),
    "smolagents": Example("smolagents", SMOLAGENTS, "it.run(ticket)"),
    "crewai": Example("crewai", CREWAI, "it.kickoff(inputs={'ticket': ticket})"),
}


def example_of(name):
    pytest.importorskip(EXAMPLES[name].library)
    return EXAMPLES[name]


def solve_all(lab, names, **options):
    dag = hx.Dag.of(hx.NodeSpec("solve", names["solve"], each="tickets", **options))
    run = lab.start(dag, inputs={"tickets": TICKETS})
    assert all("hello" in answer for answer in run.wait(300)["solve"])
    return run


def tickets_by_request(endpoint):
    return [set(re.findall(r"ticket-\d", json.dumps(request.body))) for request in endpoint.asked]


@pytest.mark.parametrize("name", EXAMPLES)
def test_an_agent_serves_each_item_alone_also_after_it_was_tried_in_a_cell(cells, endpoint, name):
    example = example_of(name)
    names = cells(example.made, example.node)
    with hx.Lab(pool="inline", store="memory://") as lab:
        solve_all(lab, names)
        cells("ticket = 'a try'", example.call + ";")
        endpoint.asked.clear()
        run = solve_all(lab, names)
        assert len(run.calls) == len(endpoint.asked)
    assert {tuple(seen) for seen in tickets_by_request(endpoint)} == {(ticket,) for ticket in TICKETS}


@pytest.mark.parametrize("name", ["any holder", "smolagents", "crewai"])
def test_use_changes_no_digest_but_an_edit_does(cells, name):
    example = example_of(name)
    first = code_of(cells(example.made, example.node)["solve"])
    assert first.known
    assert code_of(cells("solve('a try');")["solve"]) == first
    edited = example.made.replace("rain", "snow").replace("OpenAI()", "OpenAI(timeout=9)")
    assert code_of(cells(edited)["solve"]) != first


@pytest.mark.parametrize("name", ["saver", "smolagents", "crewai"])
def test_an_agent_of_a_module_works_and_the_map_says_that_its_items_share_it(cells, tmp_path, name):
    example = example_of(name)
    (tmp_path / "own_agents.py").write_text(f"import os\nTHREAD = None\n{example.made}")
    importlib.invalidate_caches()
    names = cells("from own_agents import THREAD, it", example.node)
    dag = hx.Dag.of(hx.NodeSpec("solve", names["solve"], each="tickets"))
    with hx.Lab(pool="inline", store="memory://") as lab, pytest.warns(UserWarning, match=r"share `[\w.]*it`"):
        assert "hello" in lab.start(dag, inputs={"tickets": TICKETS[:1]}).wait(300)["solve"][0]


def test_items_that_take_turns_are_one_conversation_and_the_map_says_so(cells, endpoint):
    example = example_of("saver")
    with hx.Lab(pool="inline", store="memory://") as lab, pytest.warns(UserWarning, match="share `it`"):
        solve_all(lab, cells(example.made, example.node), concurrency=1)
    assert tickets_by_request(endpoint)[-1] == set(TICKETS)


@pytest.mark.parametrize("name", ["saver", "named saver"])
def test_each_attempt_starts_from_the_conversation_that_the_notebook_has(cells, name):
    node = "def count(): return len(it.invoke({'messages': ['hi']}, THREAD)['messages'])"
    names = cells(example_of(name).made, node, "count();")
    with hx.Lab(pool="inline", store="memory://") as lab:
        run = lab.start(hx.Dag.of(names["count"]))
        assert run.wait(100)["count"] == 4
        run.rerun("count").wait()
        assert run.wait(100)["count"] == 4


STORE = """
from langchain_core.tools import create_retriever_tool
from langchain_core.vectorstores import InMemoryVectorStore as Store
from langchain_openai import OpenAIEmbeddings
from langgraph.prebuilt import ToolNode
def embedder(): return OpenAIEmbeddings(model='small', check_embedding_ctx_length=False)
"""
FILLED = "store = Store(embedder())\nit = store.as_retriever()\nstore.add_texts(['a fact'])\n"
RAG = """
search = create_retriever_tool(it, 'search', 'Find facts.')
builder = StateGraph(MessagesState)
builder.add_node('find', lambda state: {'messages': [search.invoke('q')]}).add_edge(START, 'find')
builder.add_node('tools', ToolNode([search]))
graph = builder.compile()
"""


@pytest.mark.parametrize(
    ("library", "made", "call"),
    [
        ("langgraph", "it = Store.from_texts(['a fact'], embedder())", "it.similarity_search('q')"),
        ("langgraph", "it = Store.from_texts(['a fact'], embedder()).as_retriever()", "it.invoke('q')"),
        (
            "langgraph",
            "def index(): return Store.from_texts(['a fact'], embedder())\nit = index()",
            "it.search('q', 'mmr')",
        ),
        ("langgraph", FILLED, "it.invoke('q')"),
        ("langgraph", GRAPH + FILLED + RAG, "graph.invoke({'messages': []})"),
        (
            "faiss",
            "from langchain_community.vectorstores import FAISS\nit = FAISS.from_texts(['a fact'], embedder())",
            "it.similarity_search('q')",
        ),
    ],
    ids=["store", "retriever", "from a helper", "filled later", "in a graph", "faiss"],
)
def test_a_vector_store_travels_with_its_vectors(cells, endpoint, library, made, call):
    pytest.importorskip(library)
    names = cells(STORE, made, f"def find(): return str({call})")
    with hx.Lab(pool="inline", store="memory://") as lab:
        run = lab.start(hx.Dag.of(names["find"]))
        assert "a fact" in run.wait(100)["find"]
    assert [request.body["input"] for request in endpoint.asked] == [["a fact"], ["q"]]
    assert endpoint.asked[-1].body["model"] == "small"
    before = code_of(names["find"])
    assert code_of(cells(made.replace("a fact", "another"))["find"]) != before


INDEX = """
from openai import OpenAI
index = OpenAI().chat.completions.create(model='gpt-4o', messages=[], max_tokens=1000)
client = OpenAI()
def search(): return client and index.choices[0].message.content
"""


@pytest.mark.dask
def test_what_a_module_pays_on_a_worker_waits_for_the_budget_and_is_on_the_bill(cells, endpoint, tmp_path):
    (tmp_path / "own_agents.py").write_text(INDEX)
    importlib.invalidate_caches()
    names = cells("import own_agents", "def find(): return own_agents.search()")
    endpoint.asked.clear()
    with hx.Lab(workers=1, store="memory://") as lab:
        run = lab.start(hx.Dag.of(names["find"]), budget=0.000001)
        until(lambda: run.status == "PAUSED", seconds=100)
        assert not endpoint.asked
        run.raise_budget(cost=1)
        assert "hello" in run.wait(100)["find"]
        assert len(run.calls) == len(endpoint.asked) == 1
