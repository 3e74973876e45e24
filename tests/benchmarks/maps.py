"""A map of model calls beside `asyncio.gather` and LangGraph, and how a map grows with its items.

python -m tests.benchmarks.maps [rounds]

Each way makes 1,000 calls of 200 ms, 100 at once, with the OpenAI SDK and a server on this machine. The ways take
turns, after one round to warm up. LangGraph needs `langgraph-checkpoint-sqlite`, and is left out without it.
The lab journals, prices and stores each call of the map.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import operator
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from importlib.util import find_spec
from typing import Annotated, TypedDict
from uuid import uuid4

import psutil

import hexdag_lab as hx
from hexdag_lab.core.base.serial import dumps

CALLS, AT_ONCE, LATENCY, ROUNDS = 1000, 100, 0.2, 5
MAX_RATIO, MAX_GROWTH = 1.2, 11.0
SIZES = (10_000, 100_000)
CLIENT = """\
from openai import AsyncOpenAI

def new_client():
    return AsyncOpenAI(base_url={url!r}, api_key="none")

client = new_client()

async def ask(number, client=client):
    reply = await client.chat.completions.create(model="gpt-4o-mini", messages=[dict(role="user", content=str(number))])
    return reply.choices[0].message.content
"""


# -- the server, in a process of its own


async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with contextlib.suppress(asyncio.IncompleteReadError, ConnectionError), contextlib.closing(writer):
        while True:
            head = (await reader.readuntil(b"\r\n\r\n")).lower()
            length = int(head.partition(b"content-length:")[2].split()[0])
            question = json.loads(await reader.readexactly(length))["messages"][0]["content"]
            await asyncio.sleep(LATENCY)
            choice = {"index": 0, "message": {"role": "assistant", "content": question}}
            body = json.dumps({"choices": [choice], "usage": {"prompt_tokens": 10, "completion_tokens": 10}})
            writer.write(f"HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: {len(body)}".encode())
            writer.write(f"\r\n\r\n{body}".encode())


async def serve() -> None:
    server = await asyncio.start_server(answer, "127.0.0.1", 0, backlog=1000)
    print(server.sockets[0].getsockname()[1], flush=True)
    await server.serve_forever()


@contextlib.contextmanager
def served() -> Iterator[tuple[str, int]]:
    """The server's address, and the id of its process."""
    with subprocess.Popen([sys.executable, "-P", __file__, "serve"], stdout=subprocess.PIPE, text=True) as server:
        try:
            yield f"http://127.0.0.1:{server.stdout.readline().strip()}/v1", server.pid
        finally:
            server.kill()


# -- the ways


async def gathered() -> list[str]:
    import model

    limit = asyncio.Semaphore(AT_ONCE)
    async with model.new_client() as client:

        async def ask(number: int) -> str:
            async with limit:
                return await model.ask(number, client)

        return await asyncio.gather(*map(ask, range(CALLS)))


class State(TypedDict):
    answers: Annotated[list, operator.add]


async def sent() -> list[str]:
    import model
    from langgraph.checkpoint.sqlite.aio import AsyncSqliteSaver
    from langgraph.graph import START, StateGraph
    from langgraph.types import Send

    async with model.new_client() as client, AsyncSqliteSaver.from_conn_string("graph.db") as saver:

        async def ask(number: int) -> State:
            return {"answers": [await model.ask(number, client)]}

        graph = StateGraph(State).add_node("ask", ask)
        graph.add_conditional_edges(START, lambda _: [Send("ask", number) for number in range(CALLS)])
        config = {"configurable": {"thread_id": uuid4().hex}, "max_concurrency": AT_ONCE}
        return (await graph.compile(saver).ainvoke({"answers": []}, config))["answers"]


@hx.node(each="numbers", concurrency=AT_ONCE)
async def answers(number: int) -> str:
    import model

    return await model.ask(number)


@hx.node(each="numbers", concurrency=AT_ONCE, workers="all")
async def spread_answers(number: int) -> str:
    import model

    return await model.ask(number)


@hx.node(each="numbers")
async def doubled(number: int) -> int:
    return 2 * number


def run_map(lab: hx.Lab, node: hx.Node, count: int) -> hx.Run:
    run = lab.start(hx.Dag.of(node), inputs={"numbers": list(range(count))})
    run.wait(600)
    return run


# -- measuring


def cpu_seconds(without: int) -> float:
    """The CPU time of this process and of its children, but one."""
    this = psutil.Process()
    return sum(sum(one.cpu_times()[:2]) for one in (this, *this.children(recursive=True)) if one.pid != without)


def compare(lab: hx.Lab, server: int, rounds: int) -> bool:
    ways: dict[str, Callable[[], list[str]]] = {
        "`asyncio.gather`": lambda: asyncio.run(gathered()),
        "a map": lambda: run_map(lab, answers, CALLS).result("answers"),
        'a map with `workers="all"`': lambda: run_map(lab, spread_answers, CALLS).result("spread_answers"),
    }
    if find_spec("aiosqlite") and find_spec("langgraph.checkpoint.sqlite"):
        ways["LangGraph's `Send`, with its SQLite checkpointer"] = lambda: asyncio.run(sent())
    walls, cpus = {name: [] for name in ways}, {name: [] for name in ways}
    for _ in range(1 + rounds):
        for name, way in ways.items():
            began, cpu_before = time.perf_counter(), cpu_seconds(server)
            assert sorted(map(int, way())) == list(range(CALLS))
            walls[name].append(time.perf_counter() - began)
            cpus[name].append(cpu_seconds(server) - cpu_before)
    wall, cpu = ([statistics.median(times[1:]) for times in found.values()] for found in (walls, cpus))
    print("| way | seconds | against `gather` | CPU time against `gather` |\n| --- | --- | --- | --- |")
    for place, name in enumerate(ways):
        print(f"| {name} | {wall[place]:.1f} | {wall[place] / wall[0]:.2f}x | {cpu[place] / cpu[0]:.2f}x |")
    return wall[1] <= MAX_RATIO * wall[0] and all(wall[1] < other for other in wall[3:])


def grow(lab: hx.Lab) -> bool:
    seconds, sizes = [], []
    for count in SIZES:
        began = time.perf_counter()
        run = run_map(lab, doubled, count)
        seconds.append(time.perf_counter() - began)
        sizes.append(sum(len(dumps(event)) for event in run.events()))
        print(f"{count:,} items that do nothing: {seconds[-1]:.1f} s, {sizes[-1] / 1e6:.1f} MB of journal")
    growth = (seconds[1] / seconds[0], sizes[1] / sizes[0])
    print(f"ten times the items: {growth[0]:.1f} times the time, {growth[1]:.1f} times the journal")
    return max(growth) <= MAX_GROWTH


def main(rounds: int = ROUNDS) -> int:
    os.environ["LANGSMITH_TRACING"] = "false"
    with served() as (url, server), tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
        with open("model.py", "w") as file:  # noqa: PTH123
            file.write(CLIENT.format(url=url))
        sys.path.insert(0, folder)
        with hx.Lab() as lab:
            met = [compare(lab, server, rounds), grow(lab)]
    return int(not all(met))


if __name__ == "__main__":
    sys.exit(asyncio.run(serve()) if sys.argv[1:] == ["serve"] else main(*map(int, sys.argv[1:])))
