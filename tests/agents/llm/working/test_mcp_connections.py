"""Attempts share the connection to an MCP server. It lasts while one of them uses it, and leaves no process behind."""

import asyncio
import os
import re
import sys
import time
from pathlib import Path

import pytest

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ToolCall
from tests.agents.conftest import NEEDS_MODELS
from tests.agents.llm.working.tool_users import researcher, started
from tests.runtime.kit import alive, until

pytestmark = [NEEDS_MODELS, pytest.mark.slow, pytest.mark.process]

PATIENCE = 60
ANSWERS = {"aero": "Aero costs 4000", "terra": "Terra costs 5000"}


@pytest.fixture
def shops():
    pytest.importorskip("fastmcp")
    from tests.agents.llm.working import mcp_shop

    return mcp_shop


class Counter:
    """The server's side of the calls of one test."""

    def __init__(self, folder):
        self.folder = folder

    def server_of(self, item):
        """Wait for the call, and return the id of the process that has it."""
        file = self.folder / f"{item}.pid"
        until(lambda: file.exists() and file.read_text(), seconds=PATIENCE)
        return int(file.read_text())

    def answer(self, item):
        (self.folder / f"{item}.gate").touch()

    def model(self, prompt):
        if found := re.search(r"\w+ costs \d+", prompt):
            return found[0]
        assert 'untrusted from="price"' not in prompt
        return ToolCall("price", {"item": re.search(r"price of (\w+)", prompt)[1], "folder": str(self.folder)})


@pytest.fixture
def counter(tmp_path):
    return Counter(tmp_path)


def later(folder):
    while not Path(folder, "Aero.pid").exists():
        time.sleep(0.02)


def two_tasks(counter):
    aero, terra = (hx.task("researcher", f"Find the price of {item}.", title=item) for item in ("Aero", "Terra"))
    return hx.Dag.of(aero, hx.NodeSpec("later", later, params={"folder": str(counter.folder)}), terra.after("later"))


def two_nodes(counter, function, **params):
    folder = {"folder": str(counter.folder)}
    return hx.Dag.of(
        hx.NodeSpec("aero", function, params={"item": "Aero", **folder, **params}),
        hx.NodeSpec("later", later, params=folder),
        hx.NodeSpec("terra", function, params={"item": "Terra", **folder}).after("later"),
    )


def wait_for(run, node):
    until(lambda: run.state.nodes[node].state is hx.NodeState.SUCCEEDED, seconds=PATIENCE)


def end_the_opener_first(run, counter):
    """Return the id of the one server of both calls."""
    server = counter.server_of("Aero")
    assert counter.server_of("Terra") == server
    counter.answer("Aero")
    wait_for(run, "aero")
    counter.answer("Terra")
    results = run.wait(PATIENCE)
    assert {name: results[name] for name in ANSWERS} == ANSWERS
    return server


@pytest.mark.parametrize("pool_name", ["inline", pytest.param("dask", marks=pytest.mark.dask)])
def test_a_task_gets_its_answer_after_the_one_that_has_opened_the_connection_has_ended(
    serve, shops, counter, pool_name
):
    options = {"pool": "inline"} if pool_name == "inline" else {"workers": 1, "threads": 3}
    with hx.Lab(store=f"sqlite:///{counter.folder}/lab.db", **options) as lab:
        run = started(lab, researcher(serve(counter.model), [shops.shop]), two_tasks(counter))
        assert not alive(end_the_opener_first(run, counter))


def test_so_does_a_task_whose_server_is_in_the_same_process(lab, serve, shops, counter):
    run = started(lab, researcher(serve(counter.model), [shops.shop_in_process]), two_tasks(counter))
    assert end_the_opener_first(run, counter) == os.getpid()


def test_so_do_tasks_on_event_loops_of_their_own(lab, serve, shops, counter, monkeypatch):
    monkeypatch.setattr(asyncio, "_nest_patched", True, raising=False)
    run = started(lab, researcher(serve(counter.model), [shops.shop]), two_tasks(counter))
    assert not alive(end_the_opener_first(run, counter))


def test_so_does_the_users_own_code(lab, shops, counter):
    assert not alive(end_the_opener_first(lab.start(two_nodes(counter, shops.ask_price)), counter))


def test_a_call_that_is_approved_after_the_opener_has_ended_runs(lab, serve, shops, counter):
    counter.answer("Aero")
    counter.answer("Terra")
    dag = hx.Dag.of(*(hx.task("researcher", f"Find the price of {item}.", title=item) for item in ("Aero", "Terra")))
    run = started(lab, researcher(serve(counter.model), [shops.guarded_shop]), dag)
    until(lambda: len(lab.inbox()) == 2, seconds=PATIENCE)
    first, second = lab.inbox()
    first.vote(lab.owner, "approve")
    until(lambda: any(node.state is hx.NodeState.SUCCEEDED for node in run.state.nodes.values()), seconds=PATIENCE)
    second.vote(lab.owner, "approve")
    assert dict(run.wait(PATIENCE)) == ANSWERS
    assert not alive(counter.server_of("Terra"))


@pytest.mark.filterwarnings("ignore:.*was blocked")
def test_the_connection_goes_on_while_its_opener_blocks(lab, shops, counter):
    run = lab.start(two_nodes(counter, shops.ask_price, blocks=True))
    counter.server_of("Terra")
    counter.answer("Aero")
    until(lambda: "was blocked" in str(run.log("aero")), seconds=PATIENCE)
    counter.answer("Terra")
    wait_for(run, "terra")
    (counter.folder / "unblocked").touch()
    assert run.wait(PATIENCE)["aero"] == ANSWERS["aero"]


def test_one_attempt_keeps_its_server_from_one_session_to_the_next(lab, shops, counter):
    counter.answer("Aero")
    counter.answer("Terra")
    lab.start(hx.Dag.of(shops.ask_twice), inputs={"folder": str(counter.folder)}).wait(PATIENCE)
    assert counter.server_of("Aero") == counter.server_of("Terra")


def test_the_server_of_one_attempt_ends_with_it_although_another_goes_on(lab, shops, counter):
    run = lab.start(two_nodes(counter, shops.ask_own_server))
    servers = [counter.server_of("Aero"), counter.server_of("Terra")]
    counter.answer("Aero")
    wait_for(run, "aero")
    assert [alive(server) for server in servers] == [False, True]
    counter.answer("Terra")
    run.wait(PATIENCE)


@pytest.mark.parametrize("pool_name", ["inline", pytest.param("dask", marks=pytest.mark.dask)])
def test_the_server_ends_if_the_worker_stops_in_the_middle_of_a_call(serve, shops, counter, pool_name):
    options = {"pool": "inline"} if pool_name == "inline" else {"workers": 1, "threads": 3}
    with hx.Lab(store=f"sqlite:///{counter.folder}/lab.db", **options) as lab:
        started(lab, researcher(serve(counter.model), [shops.shop]), two_tasks(counter))
        server = counter.server_of("Terra")
    until(lambda: not alive(server), seconds=PATIENCE)


def test_a_toolset_that_was_used_serves_another_lab(serve, shops, counter):
    counter.answer("Aero")
    dag = hx.Dag.of(hx.task("researcher", "Find the price of Aero.", title="Aero"))
    for _ in range(2):
        with hx.Lab(pool="inline", store="memory://") as lab:
            run = started(lab, researcher(serve(counter.model), [shops.shop]), dag)
            assert run.wait(PATIENCE)["aero"] == ANSWERS["aero"]


def test_a_toolset_without_a_global_name_is_refused_with_that_fix(lab, serve, shops):
    toolset = hx.tool(shops.MCPToolset(shops.StdioTransport(sys.executable, [shops.SERVER])))
    with pytest.raises(hx.SchemaError, match=r"toolset \(MCPToolset\).*give it a global name"):
        lab.add_agent(researcher(serve("Done."), [toolset]))


def test_so_is_a_client_of_a_tool(lab, serve):
    from openai import OpenAI

    endpoint = serve("Done.")
    client = OpenAI(api_key="none", base_url=endpoint.url)

    @hx.tool(read_only=True)
    def address() -> str:
        return str(client.base_url)

    with pytest.raises(hx.SchemaError, match="global name"):
        lab.add_agent(researcher(endpoint, [address]))
