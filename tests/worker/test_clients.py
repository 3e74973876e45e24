"""A model client counts, and travels, as the statements that make it. What a worker could not make again is refused."""

from __future__ import annotations

import importlib
import os
import subprocess
import sys
from collections.abc import Callable, Iterator
from hashlib import sha256
from importlib.util import find_spec
from itertools import count
from pathlib import Path
from typing import Any

import pytest

import hexdag_lab as hx
from hexdag_lab.core.dag.code.identity import content_digest
from hexdag_lab.core.dag.code.identity.function_code import code_of
from hexdag_lab.core.dag.code.source.capture import source_of_node
from hexdag_lab.demo.team import scripted_team
from hexdag_lab.pickling import ship
from hexdag_lab.testing.endpoint import Misbehaviour, ScriptedEndpoint, ToolCall
from tests.worker.sandbox.confined import MARKS

pytestmark = [pytest.mark.slow, pytest.mark.skipif(not find_spec("langgraph"), reason="needs the libraries for tests")]
Cells = Callable[..., dict[str, Any]]
KEY = "key-from-the-environment"
_runs = count()


@pytest.fixture(scope="module")
def endpoint() -> Iterator[ScriptedEndpoint]:
    def answer(prompt: str) -> Any:
        if "weather" not in prompt:
            return "hello"
        return "wet" if "rain" in prompt else ToolCall("weather")

    with ScriptedEndpoint(answer) as server:
        yield server


def environment_for(endpoint: ScriptedEndpoint) -> dict[str, str]:
    keys = {"OPENAI_API_KEY": KEY, "ANTHROPIC_API_KEY": KEY}
    addresses = {"OPENAI_BASE_URL": endpoint.url, "ANTHROPIC_BASE_URL": endpoint.url.removesuffix("/v1")}
    quiet = {"LANGSMITH_TRACING": "false", "LANGCHAIN_TRACING_V2": "false", "OTEL_SDK_DISABLED": "true"}
    return keys | addresses | quiet


@pytest.fixture
def cells(endpoint: ScriptedEndpoint, monkeypatch: pytest.MonkeyPatch, tmp_path: Path, request) -> Iterator[Cells]:
    """`cells(*texts)` runs cells in a real shell, also failing ones, and returns its globals."""
    from IPython.core.interactiveshell import InteractiveShell
    from traitlets.config import Config

    for name, value in {**environment_for(endpoint), "IPYTHONDIR": str(tmp_path)}.items():
        monkeypatch.setenv(name, value)
    monkeypatch.setitem(sys.modules, "__main__", sys.modules["__main__"])  # the shell replaces it
    monkeypatch.syspath_prepend(str(tmp_path))
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    shell = InteractiveShell(config=Config(HistoryManager={"enabled": False}))

    def run(*texts: str) -> dict[str, Any]:
        for text in texts:
            shell.run_cell(text, store_history=getattr(request, "param", "history") == "history")
        return shell.user_ns

    run(IMPORTS)
    yield run
    sys.modules.pop("own_models", None)


IMPORTS = """
import os
from typing import TypedDict
from langchain_core.prompts import ChatPromptTemplate
from langchain_openai import ChatOpenAI
from langgraph.graph import START, StateGraph
from openai import OpenAI
from pydantic_ai import Agent
"""
USE = "def f(): return it"
LLM = "MODEL = 'small'", "llm = ChatOpenAI(model=MODEL)"
CHAIN = *LLM, "prompt = ChatPromptTemplate.from_template('Say {word}')", "it = prompt | llm"
AGENT = (
    "def forecast(): return 'rain'",
    "it = Agent('openai-chat:small')",
    "@it.tool_plain\ndef weather() -> str:\n    'The weather.'\n    return forecast()",
)
GRAPH = (
    *LLM,
    "class State(TypedDict):\n    text: str",
    "def write(state: State): return {'text': llm.invoke(state['text']).content}",
    "builder = StateGraph(State)",
    "for name in ('a', 'b'):\n    builder.add_node(name, write)\nbuilder.add_edge(START, 'a')",
    "it = builder.compile()",
)


def on_worker(*functions: Any) -> list[Any]:
    """Return functions as a worker loads them for one run."""
    token = ship.run_code.set(ship.RunCode(f"run-{next(_runs)}", lambda *_: None))
    try:
        packed = [ship.pack(hx.NodeSpec("n", fn)) for fn in functions]
        return [ship.load(data, sha256(data).hexdigest()).fn for data in packed]
    finally:
        ship.run_code.reset(token)


def digest(names: dict[str, Any]) -> bytes:
    code = code_of(names["f"])
    assert code.known
    return code.digest


@pytest.mark.parametrize(
    ("made", "use"),
    [
        (["it = OpenAI()"], "it.chat.completions.create(model='small', messages=[])"),
        (CHAIN, "it.invoke({'word': 'hi'})"),
        (AGENT, "it.run_sync('hi')"),
        (GRAPH, "it.invoke({'text': 'hi'})"),
    ],
)
def test_use_another_key_and_cells_that_run_again_change_no_digest(cells, endpoint, monkeypatch, made, use):
    first, asked = digest(cells(*made, USE)), len(endpoint.asked)
    assert digest(cells(use)) == first
    assert len(endpoint.asked) == asked + 1
    assert digest(cells(IMPORTS, *reversed(made[:-3]))) == first
    monkeypatch.setenv("OPENAI_API_KEY", "another")
    assert digest(cells(*made)) == first
    [fn] = on_worker(cells()["f"])
    assert type(fn()) is type(cells()["it"])
    assert len(endpoint.asked) == asked + 1


@pytest.mark.parametrize(
    ("made", "old", "new"),
    [
        (CHAIN, "small", "large"),
        (CHAIN, "Say", "Spell"),
        (AGENT, "rain", "snow"),
        (AGENT, "The weather.", "Today's weather."),
        (AGENT, "return forecast()", "return forecast() * 2"),
        (GRAPH, "START, 'a'", "START, 'b'"),
        (GRAPH, "small", "large"),
    ],
)
def test_an_edit_changes_the_digest_and_its_undoing_restores_it(cells, made, old, new):
    first = digest(cells(*made, USE))
    assert digest(cells(*(cell.replace(old, new) for cell in made))) != first
    assert digest(cells(*made)) == first


@pytest.mark.parametrize(
    ("texts", "read"),
    [
        ([*LLM, "it = llm", "MODEL = 'large'"], "it.model_name"),
        ([*CHAIN, "llm = ChatOpenAI(model='large')"], "it.last.model_name"),
        (["M = 'a'", "def make(): return ChatOpenAI(model=M)", "it = make()", "M = 'b'"], "it.model_name"),
        (["M = os.getenv('NONE', 'a')", "it = ChatOpenAI(model=M)", "M = os.getenv('NONE', 'a')"], "it.model_name"),
        (["it = ChatOpenAI(model='a')", "it = it.bind(stop=['x'])"], "it.kwargs"),
        (["it = OpenAI()", "it.max_retries = 7"], "it.max_retries"),
        (["it = OpenAI(max_retries=1)\n1 / 0\nit = OpenAI(max_retries=2)"], "it.max_retries"),
        (["%%time\nit = OpenAI(max_retries=1)"], "it.max_retries"),
        (["if os.getenv('NONE'):\n    it = None\nelse:\n    it = OpenAI(max_retries=1)"], "it.max_retries"),
        (["it = {'fast': [OpenAI(max_retries=1)]}"], "it['fast'][0].max_retries"),
        (["class Bot:\n    def __init__(self): self.c = OpenAI()", "it = Bot()", "it.n = 3"], "it.n, it.c.api_key"),
        (["it = OpenAI(max_retries=1).chat.completions.create"], "it.__self__._client.max_retries"),
        ([*AGENT, AGENT[-1]], "list(it.toolsets[0].tools)"),
        ([*GRAPH, GRAPH[-2], "builder.add_node('late', write)"], "list(it.nodes)"),
        ([*GRAPH, "def write(state): return {'text': 'edited'}"], "it.invoke({'text': 'hi'})"),
        (
            [
                "it, other = Agent('openai-chat:a'), None",
                "other = Agent('openai-chat:b')",
                "@it.tool_plain\ndef ask() -> str: return other.model.model_name",
                "@other.tool_plain\ndef back() -> str: return it.model.model_name",
            ],
            "it.toolsets[0].tools['ask'].function()",
        ),
    ],
)
def test_a_worker_has_the_client_that_the_notebook_has(cells, texts, read):
    names = cells(*texts, f"def f(): return {read}")
    assert on_worker(names["f"])[0]() == names["f"]()


@pytest.mark.parametrize("cells", ["no history"], indirect=True)
def test_a_client_travels_from_a_kernel_that_keeps_no_history_as_under_nbval(cells):
    names = cells(*LLM, "MODEL = 'large'", "it = ChatOpenAI(model=MODEL)", "def f(): return it.model_name")
    assert not any(names["In"])
    assert on_worker(names["f"])[0]() == "large"


REFUSED = [
    (["it = OpenAI()", "def tune(c): c.max_retries = 9", "tune(it)"], "the function `tune` changes `it`"),
    (["it = None", "def init():\n    global it\n    it = OpenAI()", "init()"], "the function `init` changes `it`"),
    (["it = OpenAI()", "other = it\nother.max_retries = 9"], "changed through the name `other`"),
    (["M = str(1)", "it = ChatOpenAI(model=M)", "M = str(2)"], "`M` has changed since `it` was made"),
    ([*LLM, "it = ChatOpenAI(model=llm.invoke('Which?').content)"], "calls a model"),
    (["exec('it = OpenAI()')"], "no top-level statement"),
]


@pytest.mark.parametrize(("texts", "reason"), REFUSED)
def test_what_cannot_be_made_again_is_refused_by_name_and_works_from_a_module(cells, tmp_path, texts, reason):
    names = cells(*texts, USE)
    with pytest.raises(hx.SchemaError, match=f"the model client `it` .*{reason}.*into a module"):
        on_worker(names["f"])
    assert not code_of(names["f"]).known

    (tmp_path / "own_models.py").write_text("\n".join([IMPORTS, *texts]))
    importlib.invalidate_caches()
    assert on_worker(cells("from own_models import it")["f"])[0]() is sys.modules["own_models"].it


def test_a_helper_that_does_not_use_its_modules_client_still_travels_by_value(cells, tmp_path):
    text = f"{IMPORTS}\nclient = OpenAI()\ndef clean(): return 1\ndef ask(): return client"
    (tmp_path / "own_models.py").write_text(text)
    importlib.invalidate_caches()
    names = cells("from own_models import ask, clean", "def f(): return clean", "def g(): return ask")
    assert on_worker(names["f"])[0]() is not names["clean"]
    assert on_worker(names["g"])[0]() is names["ask"]


def test_the_search_for_clients_does_not_read_the_package_behind_one_of_its_functions(cells, tmp_path, monkeypatch):
    (tmp_path / "own_models.py").write_text(f"{IMPORTS}\nclient = OpenAI()")
    importlib.invalidate_caches()
    cells("import own_models")
    read = []
    monkeypatch.setattr(content_digest, "source_of", lambda code: read.append(code.__name__))
    ship.pack_value(scripted_team()[0].on_event, "the scout")
    assert read == []


def test_nodes_share_one_client_unless_its_tools_share_a_variable_with_them(cells):
    names = cells(*CHAIN, "def f(): return it.last", "def g(): return llm")
    f, g = on_worker(names["f"], names["g"])
    assert f() is g() is not names["llm"]

    tool = "seen = []\n@it.tool_plain\ndef note() -> None: seen.append(1)"
    use = "def {}(): return it.toolsets[0].tools['note'].function() or seen"
    names = cells(AGENT[1], tool, use.format("f"), use.format("g"))
    assert [fn() for fn in on_worker(names["f"], names["g"])] == [[1], [1]]


def test_a_key_from_the_environment_stays_there_and_a_worker_without_it_names_it(cells, monkeypatch):
    data = ship.pack(hx.NodeSpec("n", cells(*GRAPH, USE)["f"]))
    assert KEY.encode() not in data
    monkeypatch.setattr(ship, "pack", lambda spec: data)
    for variable in ("OPENAI_BASE_URL", "OPENAI_API_KEY"):
        monkeypatch.delenv(variable)
        with pytest.raises(hx.HexdagError, match=f"this worker lacks {variable}"):
            on_worker(cells()["f"])


@pytest.mark.parametrize("made", ["it = OpenAI(api_key='{}')", "mine = '{}'\nit = OpenAI(api_key=mine)"])
def test_a_literal_key_travels_but_is_in_no_digest_and_no_source(cells, made):
    names = cells(made.format("first"), "def f(): return it.api_key")
    before = digest(names)
    assert "first" not in repr(source_of_node(hx.NodeSpec("n", names["f"])))
    with hx.Lab(pool="inline", store="memory://") as lab:
        run = lab.start(hx.Dag.of(names["f"]))
        assert run.wait()["f"] == "first"
        assert digest(cells(made.format("second"))) == before
        run.reload(names["f"], rerun=True).wait()
        assert run.wait()["f"] == "second"


FRAMEWORKS = """
from typing import Annotated
from anthropic import Anthropic, AsyncAnthropic
from langchain_core.output_parsers import StrOutputParser
from langchain_core.tools import tool
from langgraph.graph.message import add_messages
from langgraph.prebuilt import ToolNode, tools_condition
from openai import AsyncOpenAI
from pydantic_ai import RunContext

openai, async_openai, claude, async_claude = OpenAI(), AsyncOpenAI(), Anthropic(), AsyncAnthropic()
HI = {"model": "small", "max_tokens": 9, "messages": [{"role": "user", "content": "hi"}]}

def agent_with_tool():
    agent = Agent("openai-chat:small", deps_type=str)
    @agent.tool
    def weather(ctx: RunContext[str]) -> str:
        return ctx.deps
    return agent

sync_agent = agent_with_tool()
agent = Agent("openai-chat:small", deps_type=str)

@agent.tool
async def weather(ctx: RunContext[str]) -> str:
    return ctx.deps

llm = ChatOpenAI(model="small")
chain = ChatPromptTemplate.from_template("Say {word}") | llm | StrOutputParser()

@tool("weather")
def forecast() -> str:
    "Look it up."
    return "rain"

class State(TypedDict):
    messages: Annotated[list, add_messages]

tools = [forecast]
with_tools = llm.bind_tools(tools)
builder = StateGraph(State)
builder.add_node("model", lambda state: {"messages": [with_tools.invoke(state["messages"])]})
builder.add_node("tools", ToolNode(tools))
builder.add_edge(START, "model").add_edge("tools", "model")
builder.add_conditional_edges("model", tools_condition)
graph = builder.compile()
"""
CALLS = [
    ("openai.chat.completions.create(**HI).choices[0].message.content", "hello"),
    ("(await async_openai.chat.completions.create(**HI)).choices[0].message.content", "hello"),
    ("claude.messages.create(**HI).content[0].text", "hello"),
    ("(await async_claude.messages.create(**HI)).content[0].text", "hello"),
    ("sync_agent.run_sync('The weather?', deps='rain').output", "wet"),
    ("(await agent.run('The weather?', deps='rain')).output", "wet"),
    ("agent.run_sync('The weather?', deps='rain').output", "wet"),
    ("llm.invoke('hi').content", "hello"),
    ("chain.invoke({'word': 'hi'})", "hello"),
    ("await chain.ainvoke({'word': 'hi'})", "hello"),
    ("graph.invoke({'messages': ['The weather?']})['messages'][-1].content", "wet"),
    ("(await graph.ainvoke({'messages': ['The weather?']}))['messages'][-1].content", "wet"),
]
NODES = [
    f"{'async ' * ('await' in call)}def call_{number}(turn: int): return str({call})"
    for number, (call, _) in enumerate(CALLS)
]


def test_sdks_and_frameworks_run_in_nodes_as_their_manuals_show(cells):
    names = cells("from __future__ import annotations", FRAMEWORKS, *NODES)
    expected = {f"call_{number}_{turn}": answer for number, (_, answer) in enumerate(CALLS) for turn in (0, 1)}
    specs = [hx.NodeSpec(name, names[name[:-2]], params={"turn": int(name[-1])}) for name in expected]
    with hx.Lab(pool="inline", store="memory://") as lab:
        assert dict(lab.start(hx.Dag.of(*specs)).wait()) == expected


SCRIPT = """
from openai import OpenAI
import hexdag_lab as hx
import own_models

client = OpenAI(max_retries=0)

def ask():
    return client.chat.completions.create(model="small", messages=[]).choices[0].message.content

def plan():
    ctx = hx.context()
    return str(ctx.wait_for(ctx.propose(ctx.dag.add_node(hx.NodeSpec("proposed", ask)), reason="more")))

def answers(calls: int = 0):
    return [client.max_retries, own_models.client.max_retries, *(ask() for _ in range(calls))]

def score(answers):
    return len(answers)

if __name__ == "__main__":
    catalog = hx.Catalog(ask)
    with hx.Lab(workers=1, catalog=catalog) as lab:
        dag = hx.Dag.of(plan, catalog.operation("ask").node("listed", {}, []))
        print(sorted(lab.start(dag, policy="autopilot").wait().items()))
        run = lab.start(hx.Dag.of(answers, score))
        run.wait()
        study = run.improve("score", best="max", may_change=["answers"])
        print(study.submit(params={"answers": {"calls": 1}}, reason="ask").wait().error)
    client.max_retries = 5  # this has not run yet when the nodes are sent
"""


@pytest.mark.process
@MARKS[-1]
def test_a_scripts_client_works_in_proposed_and_listed_nodes_and_explains_the_sandbox(endpoint, tmp_path):
    (tmp_path / "job.py").write_text(SCRIPT)
    (tmp_path / "own_models.py").write_text("from openai import AsyncOpenAI\nclient = AsyncOpenAI()")
    environment = os.environ | environment_for(endpoint)
    done = subprocess.run([sys.executable, "job.py"], cwd=tmp_path, env=environment, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    assert "[('listed', 'hello'), ('plan', 'APPLIED'), ('proposed', 'hello')]" in done.stdout
    assert "the sandbox denied" in done.stdout
    assert 'hx.Sandbox(env=["OPENAI_API_KEY"], network=True)' in done.stdout


def test_the_threads_of_a_map_can_share_an_agent_that_reopens_its_connections(cells, monkeypatch):
    with ScriptedEndpoint(Misbehaviour(text="hi", seconds=0.05)) as slow:
        monkeypatch.setenv("OPENAI_BASE_URL", slow.url)
        made = "from pydantic_ai import Agent\nagent = Agent('openai-chat:small')"
        names = cells(made, "def ask(ticket):\n    return agent.run_sync(ticket).output")
        with hx.Lab(pool="inline", store="memory://") as lab:
            dag = hx.Dag.of(hx.NodeSpec("ask", names["ask"], each="tickets"))
            assert lab.start(dag, inputs={"tickets": ["help"] * 40}).wait(90)["ask"] == ["hi"] * 40


def exported(cells: Cells, *texts: str) -> str:
    function = cells(*texts)["f"]
    with hx.Lab(pool="inline", store="memory://") as lab:
        run = lab.start(hx.Dag.of(function))
        run.wait(30)
        return run.code()


@pytest.mark.parametrize(
    ("texts", "expression", "value"),
    [
        (["it = OpenAI()"], "it.max_retries", 2),
        (
            ["N = 5", "it = OpenAI(api_key=os.environ['OPENAI_API_KEY'], max_retries=N)"],
            "it.max_retries",
            5,
        ),
        (CHAIN, "it.last.model_name + llm.model_name", "smallsmall"),
        (AGENT, "it.run_sync('weather').output", "wet"),
        (GRAPH, "it.invoke({'text': 'hi'})", {"text": "hello"}),
    ],
)
def test_exported_code_makes_its_clients(cells: Cells, tmp_path: Path, texts, expression, value) -> None:
    code = exported(cells, *texts, f"def f(): return {expression}")
    assert "It lacks" not in code, code
    assert KEY not in code
    (tmp_path / "own_models.py").write_text(code)
    [function] = on_worker(importlib.import_module("own_models").f)
    assert function() == value


@pytest.mark.parametrize("text", ["it = OpenAI(api_key='opensesame')", "K = 'opensesame'\nit = OpenAI(api_key=K)"])
def test_exported_code_runs_without_a_written_key_and_warns(cells: Cells, tmp_path: Path, text: str) -> None:
    with pytest.warns(UserWarning, match="it: its key"):
        code = exported(cells, text, "def f(): return it.max_retries")
    assert "opensesame" not in code
    (tmp_path / "own_models.py").write_text(code)
    assert importlib.import_module("own_models").f() == 2


@pytest.mark.parametrize(("later", "name"), [("llm = ChatOpenAI(model='big')", "llm"), ("MODEL = 'big'", "MODEL")])
def test_exported_code_leaves_out_a_client_whose_names_mean_something_else_now(cells: Cells, later, name) -> None:
    with pytest.warns(UserWarning, match="it: a model client"):
        exported(cells, *CHAIN, later, f"def f(): return bool({name} and it)")
