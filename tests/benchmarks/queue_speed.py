"""A queue beside DBOS and LangGraph, with 1,000 asking cases, and with 100,000 cases in one `add`.

python -m tests.benchmarks.queue_speed [stages] [calls] [asking] [add] [--rounds N] [--scale FRACTION]

Each way runs in a new process and folder, on SQLite, after a warm-up. The lab has its default pool. Times include
adding the cases, and CPU times include the workers. The figures are medians of the rounds. A peer that is not
installed is left out.

stages  A case has three stages with one action each, and 16 run at once. DBOS has WAL, and polls every 50 ms.
calls   A case makes one call of 200 ms with the OpenAI SDK, and 100 run at once.
asking  The cases of `stages` go through a queue before and after 1,000 others have asked for approval.
"""

import argparse
import asyncio
import multiprocessing
import os
import sqlite3
import statistics
import sys
import tempfile
import time
from collections import Counter
from concurrent.futures import ProcessPoolExecutor
from contextlib import chdir, closing, contextmanager
from functools import partial
from importlib.util import find_spec
from pathlib import Path
from typing import NamedTuple, TypedDict
from uuid import uuid4

import psutil

import hexdag_lab as hx
from tests.benchmarks.maps import CLIENT, State, served

STAGES = ("triage", "solve", "reply")
CASES_AT_ONCE, CALLS_AT_ONCE, WARM_UP, VOTES = 16, 100, 100, 20
MAX_CPU_RATIO, MIN_RATE = 0.8, 0.8
PATIENCE = 600


class Cost(NamedTuple):
    seconds: float
    cpu: float


def cpu_seconds():
    this = psutil.Process()
    return sum(sum(process.cpu_times()[:2]) for process in (this, *this.children(recursive=True)))


def cost_of(work, *arguments):
    cpu, began = cpu_seconds(), time.perf_counter()
    work(*arguments)
    return Cost(time.perf_counter() - began, cpu_seconds() - cpu)


def new_tickets(count, amount=10):
    keys = (uuid4().hex[:12] for _ in range(count))
    return {key: {"id": key, "amount": amount, "text": os.urandom(100).hex()} for key in keys}


def median_cost(work, count, rounds):
    costs = [cost_of(work, new_tickets(count)) for _ in range(rounds)]
    return Cost(*map(statistics.median, zip(*costs, strict=True)))


def measure(way, count, rounds):
    with way() as work:
        work(new_tickets(min(count, WARM_UP)))
        return median_cost(work, count, rounds)


def in_new_folder(function, *arguments):
    with tempfile.TemporaryDirectory() as folder, chdir(folder):
        sys.path.insert(0, folder)
        return function(*arguments)


def in_new_process(function, *arguments):
    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as process:
        return process.submit(in_new_folder, function, *arguments).result()


def compare(title, ways, count, rounds):
    """Print a table, and return the costs. The first way is the queue."""
    costs = [in_new_process(measure, way, count, rounds) for way in ways.values()]
    print(f"\n| {count:,} {title} | seconds | CPU seconds | the queue's time against it | its CPU time |")
    print("| --- | --- | --- | --- | --- |")
    for name, (seconds, cpu) in zip(ways, costs, strict=True):
        print(f"| {name} | {seconds:.1f} | {cpu:.1f} | {costs[0].seconds / seconds:.2f}x | {costs[0].cpu / cpu:.2f}x |")
    return costs


# -- three stages


def write_line(path, line):
    with Path(path).open("a") as file:
        file.write(f"{line}\n")
    return "done"


def check_actions(tickets):
    counts = Counter(Path("actions.txt").read_text().splitlines())
    assert all(counts[f"{stage} {key}"] == 1 for stage in STAGES for key in tickets), "an action is missing or repeated"


@hx.tool(approve=lambda amount: amount > 50)
def act(stage, key, amount=0):
    return write_line("actions.txt", f"{stage} {key}")


@hx.node(each="tickets")
def triage(ticket):
    write_line("starts.txt", ticket["id"])
    return {**ticket, "triage": act("triage", ticket["id"], ticket["amount"])}


@hx.node(each="triage")
def solve(ticket):
    return {**ticket, "solve": act("solve", ticket["id"])}


@hx.node(each="solve")
def reply(ticket):
    return {**ticket, "reply": act("reply", ticket["id"])}


def open_desk(lab):
    return lab.queue("desk", hx.Dag.of(triage, solve, reply), concurrency=CASES_AT_ONCE)


def handle(desk, tickets):
    desk.add(tickets)
    desk.wait_for_inbox(PATIENCE)
    check_actions(tickets)


@contextmanager
def stages_in_queue():
    with hx.Lab() as lab:
        yield partial(handle, open_desk(lab))


@contextmanager
def stages_in_dbos():
    from dbos import DBOS, SetWorkflowID

    with closing(sqlite3.connect("dbos.db")) as database:
        database.execute("PRAGMA journal_mode = WAL")
    quiet = {"enable_otlp": False, "run_admin_server": False, "log_level": "ERROR"}
    DBOS(config={"name": "desk", "system_database_url": "sqlite:///dbos.db", **quiet})

    @DBOS.step()
    def stage(name, ticket):
        return {**ticket, name: write_line("actions.txt", f"{name} {ticket['id']}")}

    @DBOS.workflow()
    def case(ticket):
        write_line("starts.txt", ticket["id"])
        for name in STAGES:
            ticket = stage(name, ticket)
        return ticket

    def work(tickets):
        workflows = []
        for key, ticket in tickets.items():
            with SetWorkflowID(key):
                workflows.append(queue.enqueue(case, ticket))
        for workflow in workflows:
            workflow.get_result(polling_interval_sec=0.05)
        check_actions(tickets)

    DBOS.launch()
    # With its default of one poll a second, the polls would set the pace.
    queue = DBOS.register_queue("desk", worker_concurrency=CASES_AT_ONCE, polling_interval_sec=0.05)
    try:
        yield work
    finally:
        DBOS.destroy()


def stages(scale, rounds):
    ways = {"a queue": stages_in_queue}
    if find_spec("dbos"):
        ways["a DBOS queue"] = stages_in_dbos
    ours, *peers = compare("cases of three stages", ways, round(2000 * scale), rounds)
    return all(ours.cpu <= MAX_CPU_RATIO * peer.cpu and ours.seconds <= peer.seconds for peer in peers)


# -- one model call


@hx.node(each="tickets")
async def answer(ticket):
    import model

    return await model.ask(ticket["text"])


def texts_of(tickets):
    return sorted(ticket["text"] for ticket in tickets.values())


@contextmanager
def calls_in_queue(url):
    def work(tickets):
        desk.add(tickets)
        desk.wait(PATIENCE)
        cases = desk.cases
        assert sorted(cases[key].results["answer"] for key in tickets) == texts_of(tickets)

    Path("model.py").write_text(CLIENT.format(url=url))
    with hx.Lab() as lab:
        desk = lab.queue("desk", hx.Dag.of(answer), concurrency=CALLS_AT_ONCE)
        yield work


class Conversation(TypedDict):
    ticket: dict
    answer: str


async def in_threads(saver, ask, tickets):
    """Each case has its own checkpoints, so it can wait and resume by itself, as in a queue."""
    from langgraph.graph import START, StateGraph

    async def node(state):
        return {"answer": await ask(state["ticket"]["text"])}

    graph = StateGraph(Conversation).add_node("ask", node).add_edge(START, "ask").compile(saver)
    configs = [{"configurable": {"thread_id": key}, "max_concurrency": CALLS_AT_ONCE} for key in tickets]
    states = await graph.abatch([{"ticket": ticket} for ticket in tickets.values()], configs)
    return [state["answer"] for state in states]


async def in_one_batch(saver, ask, tickets):
    from langgraph.graph import START, StateGraph
    from langgraph.types import Send

    async def node(ticket):
        return {"answers": [await ask(ticket["text"])]}

    graph = StateGraph(State).add_node("ask", node)
    graph.add_conditional_edges(START, lambda _: [Send("ask", ticket) for ticket in tickets.values()])
    config = {"configurable": {"thread_id": uuid4().hex}, "max_concurrency": CALLS_AT_ONCE}
    return (await graph.compile(saver).ainvoke({"answers": []}, config))["answers"]


@contextmanager
def calls_in_langgraph(url, run_graph):
    async def work(tickets):
        import model
        from langgraph.checkpoint.sqlite.aio import AsyncSqliteSaver

        async with AsyncSqliteSaver.from_conn_string("graph.db") as saver:
            assert sorted(await run_graph(saver, model.ask, tickets)) == texts_of(tickets)

    Path("model.py").write_text(CLIENT.format(url=url))
    with asyncio.Runner() as loop:
        yield lambda tickets: loop.run(work(tickets))


def calls(scale, rounds):
    with served() as (url, _):
        ways = {"a queue": partial(calls_in_queue, url)}
        if find_spec("aiosqlite") and find_spec("langgraph.checkpoint.sqlite"):
            ways["LangGraph, a thread for each case"] = partial(calls_in_langgraph, url, in_threads)
            ways["LangGraph, all cases in one `Send`"] = partial(calls_in_langgraph, url, in_one_batch)
        ours, *peers = compare("cases of one model call", ways, round(1000 * scale), rounds)
    return all(ours.seconds < peer.seconds for peer in peers)


# -- many cases that ask, or wait


def approve(desk, request, person):
    """Return the seconds of the vote, and how many cases have started again by the end of its case."""
    starts, done = len(Path("starts.txt").read_text().split()), desk.state.queue.count("done")
    seconds = cost_of(request.vote, person, "approve").seconds
    desk.feed.wait(lambda state: state.queue.count("done") > done, PATIENCE)
    desk.wait_for_inbox(PATIENCE)
    return seconds, len(Path("starts.txt").read_text().split()) - starts


def asking(scale, rounds):
    count, others = round(1000 * scale), round(400 * scale)
    with hx.Lab() as lab:
        desk = open_desk(lab)
        handle(desk, new_tickets(WARM_UP))
        alone = median_cost(partial(handle, desk), others, rounds)
        desk.add(new_tickets(count, amount=900))
        requests = desk.wait_for_inbox(PATIENCE)
        assert len(requests) == count
        beside = median_cost(partial(handle, desk), others, rounds)
        votes = [approve(desk, request, lab.owner.id) for request in requests[:: max(1, count // VOTES)]]
    seconds, restarts = zip(*votes, strict=True)
    rate = alone.seconds / beside.seconds
    print(
        f"\n{count:,} asking cases: the others keep {rate:.0%} of their rate of {others / alone.seconds:.0f} a second"
    )
    print(f"they take {beside.cpu / alone.cpu:.2f} times their CPU time")
    print(f"a vote takes {1000 * statistics.median(seconds):.0f} ms, and restarts at most {max(restarts)}")
    return rate >= MIN_RATE and max(restarts) <= 1


def add(scale, rounds):
    tickets = new_tickets(round(100_000 * scale))
    with hx.Lab() as lab:
        desk = open_desk(lab)
        desk.pause()
        memory = psutil.Process().memory_info().rss
        seconds, cpu = cost_of(desk.add, tickets)
        growth = psutil.Process().memory_info().rss - memory
        print(f"\n{len(tickets):,} cases in one add: {seconds:.1f} s, {cpu:.1f} s of CPU time, {growth / 1e6:.0f} MB")
        desk.resume()
        desk.feed.wait(lambda state: state.queue.count("done") >= min(len(tickets), WARM_UP), PATIENCE)
        return len(desk.cases) == len(tickets)


PARTS = {
    "stages": stages,
    "calls": calls,
    "asking": partial(in_new_process, asking),
    "add": partial(in_new_process, add),
}


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("parts", nargs="*", default=list(PARTS))
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--scale", type=float, default=1.0, help="multiplies the numbers of cases")
    options = parser.parse_args()
    for name in options.parts:
        if not PARTS[name](options.scale, options.rounds):
            print(f"{name}: the goal is missed")


if __name__ == "__main__":
    main()
