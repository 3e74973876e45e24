"""Cases that wait for messages: beside DBOS, by the thousand, through restarts, and after 50,000 done ones.

python -m tests.benchmarks.groups [exchange] [listening] [journal] [done] [--rounds N] [--scale FRACTION]

Each way runs in a new process and folder, on SQLite. The figures are medians of the rounds. DBOS may be missing.

exchange   2,000 cases act, wait for a message and act again, on the default pool. The messages are sent once all
           have acted. DBOS starts the workflows without a queue, since one that waits in `recv` would keep its place.
listening  400 cases of three stages go through a queue before and after 10,000 others have begun to listen, on the
           default pool. CPU time and memory include the workers.
journal    One case answers 40 messages, each with a model call, a look-up and an action. Its lab is closed after each.
done       A message goes to a case that listens, and a new case reads `earlier`, with 500 and with 50,000 done. The
           store is filled as in `queue_archive`. These are CPU times on the inline pool.
"""

import argparse
import asyncio
import gc
import json
import multiprocessing
import sqlite3
import statistics
import time
from collections import Counter
from concurrent.futures import ProcessPoolExecutor
from contextlib import closing, contextmanager
from functools import partial
from importlib.util import find_spec
from itertools import count as count_up
from pathlib import Path

import psutil

import hexdag_lab as hx
from hexdag_lab.core.base.serial import dumps
from tests.benchmarks import queue_archive
from tests.benchmarks.queue_speed import (
    CASES_AT_ONCE,
    PATIENCE,
    WARM_UP,
    act,
    compare,
    cost_of,
    handle,
    in_new_process,
    median_cost,
    new_tickets,
    reply,
    solve,
    write_line,
)
from tests.tools.providers import Provider

MAX_CPU_RATIO = 0.8  #: against DBOS
MIN_RATE, MAX_IDLE_RATIO = 0.9, 2.0
MAX_GROWTH = 1.1  #: the bytes of a conversation's last quarter against those of its second
MAX_DONE_RATIO = 1.3
IDLE_SECONDS, SETTLE_SECONDS = 10.0, 3.0
GROUP_SIZE = 10  #: of the done cases


def read_actions():
    path = Path("actions.txt")
    return Counter(path.read_text().splitlines() if path.exists() else ())


def replies_to(tickets):
    return {f"{key}-reply": {"id": key, "text": "yes"} for key in tickets}


# -- act, wait, act


@hx.node(each="tickets")
def ask(ticket):
    act("ask", ticket["id"])
    answer = hx.context().receive()
    return act(f"got {answer['text']}", ticket["id"])


def check_exchanges(tickets):
    counts = read_actions()
    assert all(counts[f"{action} {key}"] == 1 for action in ("ask", "got yes") for key in tickets)


@contextmanager
def exchange_in_queue():
    def work(tickets):
        desk.add(tickets)
        desk.wait_for_inbox(PATIENCE)
        desk.add(replies_to(tickets))
        desk.wait_for_inbox(PATIENCE)
        check_exchanges(tickets)

    with hx.Lab() as lab:
        desk = lab.queue("desk", hx.Dag.of(ask), group="id", concurrency=CASES_AT_ONCE)
        yield work


@contextmanager
def exchange_in_dbos():
    from dbos import DBOS, SetWorkflowID

    with closing(sqlite3.connect("dbos.db")) as database:
        database.execute("PRAGMA journal_mode = WAL")
    quiet = {"enable_otlp": False, "run_admin_server": False, "log_level": "ERROR"}
    DBOS(config={"name": "desk", "system_database_url": "sqlite:///dbos.db", **quiet})
    have_acted = set()

    @DBOS.step()
    def action(name, key):
        return write_line("actions.txt", f"{name} {key}")

    @DBOS.workflow()
    def case(ticket):
        action("ask", ticket["id"])
        have_acted.add(ticket["id"])
        answer = DBOS.recv(timeout_seconds=PATIENCE)
        return action(f"got {answer['text']}", ticket["id"])

    def work(tickets):
        workflows = []
        for key, ticket in tickets.items():
            with SetWorkflowID(key):
                workflows.append(DBOS.start_workflow(case, ticket))
        deadline = time.monotonic() + PATIENCE
        while not have_acted.issuperset(tickets):
            assert time.monotonic() < deadline, "some workflows have not acted"
            time.sleep(0.05)
        for message in replies_to(tickets).values():
            DBOS.send(message["id"], message)
        for workflow in workflows:
            workflow.get_result()
        check_exchanges(tickets)

    DBOS.launch()
    try:
        yield work
    finally:
        DBOS.destroy()


def exchange(scale, rounds):
    ways = {"a queue": exchange_in_queue}
    if find_spec("dbos"):
        ways["DBOS with `send` and `recv`"] = exchange_in_dbos
    ours, *peers = compare("cases that act, wait and act", ways, round(2000 * scale), rounds)
    return all(ours.cpu <= MAX_CPU_RATIO * peer.cpu and ours.seconds <= peer.seconds for peer in peers)


# -- many cases that listen


@hx.node(each="tickets")
def triage(ticket):
    done = act("triage", ticket["id"])
    if ticket.get("listens"):
        hx.context().receive()
    return {**ticket, "triage": done}


def memory():
    gc.collect()
    this = psutil.Process()
    return this.memory_info().rss, sum(child.memory_info().rss for child in this.children(recursive=True))


def idle_share():
    """Return the share of one core that the lab takes while nothing happens."""
    time.sleep(SETTLE_SECONDS)
    seconds, cpu = cost_of(time.sleep, IDLE_SECONDS)
    return cpu / seconds


def listening(scale, rounds):
    count, others = round(10_000 * scale), max(WARM_UP, round(400 * scale))
    with hx.Lab() as lab:
        desk = lab.queue("desk", hx.Dag.of(triage, solve, reply), group="id", concurrency=CASES_AT_ONCE)
        handle(desk, new_tickets(WARM_UP))
        alone = median_cost(partial(handle, desk), others, rounds)
        usual = idle_share()
        before = memory()
        desk.add({key: {**ticket, "listens": True} for key, ticket in new_tickets(count).items()})
        desk.wait_for_inbox(PATIENCE)
        assert desk.state.queue.count("listening") == count
        idle = idle_share()
        leader, workers = ((after - then) / count / 1000 for then, after in zip(before, memory(), strict=True))
        beside = median_cost(partial(handle, desk), others, rounds)
    rate = alone.seconds / beside.seconds
    print(f"\n{count:,} listening cases: the others keep {rate:.0%} of {others / alone.seconds:.0f} a second")
    print(f"they take {beside.cpu / alone.cpu:.2f} times their CPU time")
    print(f"an idle lab takes {idle:.1%} of a core, against {usual:.1%} without them: {idle / usual:.2f}x")
    print(f"each takes {leader:.1f} kB of the leader's memory, and {workers:.1f} kB of the workers'")
    return rate >= MIN_RATE and idle <= MAX_IDLE_RATIO * usual


# -- one conversation with many restarts


@hx.tool(read_only=True)
def look_up(text):
    return text.upper()


@hx.node(each="tickets")
def chat(message, url):
    from openai import OpenAI

    history = []
    with OpenAI(base_url=url, api_key="none") as client:
        while True:
            history.append({"role": "user", "content": look_up(message["text"])})
            answer = client.chat.completions.create(model="gpt-4o-mini", messages=history).choices[0].message.content
            history.append({"role": "assistant", "content": answer})
            act(answer, message["text"])
            message = hx.context().receive()


def journal(scale, rounds):
    quarter = max(1, round(10 * scale))
    sizes = [0]
    with Provider(lambda request: f"answer {len(json.loads(request)['messages'])}") as provider:
        for number in range(4 * quarter):
            with queue_archive.open_lab(Path.cwd()) as lab:
                desk = lab.queue("desk", hx.Dag.of(chat), inputs={"url": f"{provider.url}/v1"}, group="id")
                desk.add({f"m{number}": {"id": "A", "text": f"message {number}"}})
                desk.wait_for_inbox(PATIENCE)
                assert desk.state.queue.received == number
                if (number + 1) % quarter == 0:
                    sizes.append(sum(len(dumps(event)) for event in desk.events()))
    assert len(provider.asked) == read_actions().total() == 4 * quarter, "a call or an action is missing or repeated"
    print("\n| messages, with a restart at each | kB of events | kB for each further message |\n| --- | --- | --- |")
    for part in range(1, 5):
        print(
            f"| {part * quarter} | {sizes[part] / 1000:.0f} | {(sizes[part] - sizes[part - 1]) / quarter / 1000:.1f} |"
        )
    growth = (sizes[4] - sizes[3]) / (sizes[2] - sizes[1])
    print(f"the last quarter takes {growth:.2f} times the bytes of the second")
    return growth <= MAX_GROWTH


# -- many done cases


@hx.node(each="tickets")
def follow_up(ticket):
    ctx = hx.context()
    if ticket.get("reads"):
        return [case.value["text"] for case in ctx.earlier]
    if ticket.get("listens"):
        ctx.receive()
    return queue_archive.act("answer", ticket["id"])


def fill(home, count):
    tickets = queue_archive.new_tickets("case0", queue_archive.SAMPLE)
    for number, ticket in enumerate(tickets.values()):
        ticket["thread"] = f"case0-thread{number // GROUP_SIZE}"
    with queue_archive.open_lab(home) as lab:
        desk = lab.queue("desk", hx.Dag.of(follow_up), group="thread")
        desk.add({"first": {"id": "first", "thread": None}})
        desk.wait_for_inbox(PATIENCE)
        start = desk.feed.wait(lambda state: not state.queue.walkers, PATIENCE).seq
        desk.add(tickets)
        desk.wait_for_inbox(PATIENCE)
        desk.feed.wait(lambda state: not state.queue.walkers, PATIENCE)
        sample = [dumps(event) for event in desk.events(start)]
    asyncio.run(queue_archive.repeat_sample(home, sample, count))


def costs_with_done(home, turn):
    """Return the CPU times of a message and of a read. Each read is of a group that nobody has read before."""
    numbers = count_up(turn * queue_archive.REPEATS * 3)

    def add(thread, **fields):
        key = f"new-{next(numbers)}"
        desk.add({key: {"id": key, "thread": thread, "text": "", **fields}})
        desk.wait(PATIENCE)
        return key

    messages, reads = [], []
    with queue_archive.open_lab(home) as lab:
        desk = lab.queue("desk")
        threads = [f"case{copy}-thread{number}" for copy in range(1, 5) for number in range(10)]
        for thread in threads[turn % 4 :: 4]:
            began = time.process_time()
            reader = add(thread, reads=True)
            reads.append(time.process_time() - began)
            listener = add(thread, listens=True)
            began = time.process_time()
            message = add(thread)
            messages.append(time.process_time() - began)
            assert len(desk.cases[reader].results["follow_up"]) >= GROUP_SIZE
            assert desk.state.queue.case(message).received_by == listener
    return 1000 * statistics.median(messages), 1000 * statistics.median(reads)


def in_same_folder(function, *arguments):
    """The inline pool runs a version only in the working directory in which it was made."""
    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as process:
        return process.submit(function, *arguments).result()


def done(scale, rounds):
    counts = queue_archive.FEW, max(queue_archive.FEW, round(500 * scale) * 100)
    homes = [Path(name).resolve() for name in ("few", "many")]
    for home, count in zip(homes, counts, strict=True):
        home.mkdir()
        fill(home, count)
    # The stores take turns, so that a slow minute hits them both.
    turns = [[in_same_folder(costs_with_done, home, turn) for home in homes] for turn in range(rounds)]
    few, many = (list(map(statistics.median, zip(*costs, strict=True))) for costs in zip(*turns, strict=True))
    print(f"\n| CPU time | {counts[0]:,} done | {counts[1]:,} done | ratio |\n| --- | --- | --- | --- |")
    names = "a message, until its case is done", f"a case that reads {GROUP_SIZE} earlier ones"
    for name, then, now in zip(names, few, many, strict=True):
        print(f"| {name} | {then:.1f} ms | {now:.1f} ms | {now / then:.2f}x |")
    return all(now <= MAX_DONE_RATIO * then for then, now in zip(few, many, strict=True))


PARTS = {
    "exchange": exchange,
    "listening": partial(in_new_process, listening),
    "journal": partial(in_new_process, journal),
    "done": partial(in_new_process, done),
}


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("parts", nargs="*", default=list(PARTS))
    parser.add_argument("--rounds", type=int, default=1)
    parser.add_argument("--scale", type=float, default=1.0, help="multiplies the numbers of cases and messages")
    options = parser.parse_args()
    for name in options.parts:
        if not PARTS[name](options.scale, options.rounds):
            print(f"{name}: the goal is missed")


if __name__ == "__main__":
    main()
