"""Tools: a desk under kills, the time of a call against DBOS, and many approvals.

python -m tests.benchmarks.tools [desk] [speed] [approvals]

All runs use SQLite. The desk and the approvals use the default pool, with one worker.
"""

import asyncio
import json
import os
import random
import secrets
import statistics
import subprocess
import sys
import tempfile
import time
from collections import Counter
from contextlib import suppress
from pathlib import Path

import psutil

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ScriptedEndpoint, ToolCall

CONVERSATIONS, TURNS, AT_ONCE, KILLS = 100, 12, 20, 20
DOLLARS = 0.33  #: the budget and each raise; a call costs a tenth of a cent
CALLS, ROUNDS = 1000, 3


def open_lab(folder, **options):
    return hx.Lab(store=f"sqlite:///{folder}/lab.db", **(options or {"workers": 1}))


def in_process(*arguments, **options):
    return subprocess.Popen([sys.executable, "-m", "tests.benchmarks.tools", *map(str, arguments)], **options)


# -- the desk


def entries(folder):
    return Path(folder, "ledger").read_text().splitlines()


def enter(folder, entry):
    Path(folder, f"worker-{os.getpid()}").touch()
    with Path(folder, "ledger").open("a") as ledger:
        ledger.write(f"{entry}\n")


@hx.tool
async def act(folder, entry):
    """A write, or a message to the customer."""
    await asyncio.sleep(0.01)
    enter(folder, entry)
    await asyncio.sleep(0.01)
    return f"receipt {secrets.token_hex(4)}"


@hx.node(each="customers", concurrency=AT_ONCE)
async def serve(customer, folder, url):
    import httpx

    messages = [{"role": "user", "content": customer}]
    async with httpx.AsyncClient(verify=False, timeout=60) as client:  # loading certificates is slow
        for _ in range(TURNS):
            body = {"model": "desk", "max_tokens": 10, "messages": messages}
            message = (await client.post(f"{url}/chat/completions", json=body)).json()["choices"][0]["message"]
            arguments = json.loads(message["tool_calls"][0]["function"]["arguments"])
            messages.append({"role": "tool", "content": await act(folder, **arguments)})


def next_action(prompt):
    customer, *results = prompt.splitlines()
    return ToolCall("act", {"entry": f"{customer} turn {len(results):02} {secrets.token_hex(3)}"})  # ten tokens


def lead(folder, url):
    """Lead the desk, raise its budget, and answer its questions from the ledger, as a person would."""
    with open_lab(folder, workers=1, models=hx.Models(prices={"desk": (0, 100)})) as lab:
        inputs = {"customers": [f"customer {n:03}" for n in range(CONVERSATIONS)], "folder": folder, "url": url}
        if lab.runs():
            run = lab.attach("desk")
        else:
            run = lab.start(hx.Dag.of(serve), inputs=inputs, run_id="desk", budget=DOLLARS)
        while run.status not in ("SUCCEEDED", "FAILED"):
            for request in lab.inbox():
                with suppress(hx.AlreadyDecided):
                    if not isinstance(request, hx.ProposalHandle):
                        was_done = any(entry in request.text for entry in entries(folder))
                        request.answer(lab.owner.id, "it was done" if was_done else "run it again")
                    else:
                        assert request.kind == "budget", request
                        run.raise_budget(cost=DOLLARS)
            time.sleep(0.05)
        run.wait()
        raises = sum(proposal.state == "APPLIED" for proposal in run.proposals.values())
        print(f"desk: {raises} raises, {len(run.questions)} questions whether an action was done")


def desk():
    total = CONVERSATIONS * TURNS
    with tempfile.TemporaryDirectory() as folder, ScriptedEndpoint(next_action) as model:
        Path(folder, "ledger").touch()
        leader = in_process("lead", folder, model.url)
        for kill in range(1, KILLS + 1):
            done = len(entries(folder))
            while len(entries(folder)) < max(done + AT_ONCE, total * kill // (KILLS + 3)):
                assert leader.poll() is None, "the desk has ended before its last kill"
                time.sleep(0.01)
            time.sleep(random.uniform(0, 0.05))
            children = psutil.Process(leader.pid).children(recursive=True)
            workers = [child for child in children if Path(folder, f"worker-{child.pid}").exists()]
            for process in workers if kill % 4 else [leader, *children]:
                with suppress(psutil.NoSuchProcess):
                    process.kill()
            if not kill % 4:
                leader.wait()
                leader = in_process("lead", folder, model.url)
        assert leader.wait() == 0
        counts = Counter(entry.rpartition(" ")[0] for entry in entries(folder))
    repeated, missing = counts.total() - len(counts), total - len(counts)
    print(f"desk: {KILLS} kills, {total} actions, {repeated} repeated, {missing} missing")
    print(f"desk: {len(model.asked) - total} model calls were paid again")
    return not repeated and not missing


# -- the time of a call


def double(number):
    return 2 * number


recorded_double = hx.tool(double)


@hx.node(each="items", concurrency=100)
def count_up(item, calls):
    return sum(recorded_double(number) for number in range(calls))


def median_seconds(work):
    times = []
    for _ in range(1 + ROUNDS):
        began = time.perf_counter()
        work()
        times.append(time.perf_counter() - began)
    return statistics.median(times[1:])


def in_the_lab(items, **options):
    inputs = {"items": list(range(items)), "calls": CALLS // items}
    with tempfile.TemporaryDirectory() as folder, open_lab(folder, **options) as lab:
        return median_seconds(lambda: lab.start(hx.Dag.of(count_up), inputs=inputs).wait())


def in_dbos(items):
    from dbos import DBOS

    with tempfile.TemporaryDirectory() as folder:
        url = f"sqlite:///{folder}/dbos.db"
        DBOS(config={"name": "bench", "system_database_url": url, "run_admin_server": False, "log_level": "ERROR"})
        step = DBOS.step()(double)

        @DBOS.workflow()
        def workflow():
            return sum(step(number) for number in range(CALLS // items))

        def work():
            for handle in [DBOS.start_workflow(workflow) for _ in range(items)]:
                handle.get_result()

        DBOS.launch()
        try:
            return median_seconds(work)
        finally:
            DBOS.destroy(destroy_registry=True)


def speed():
    ratios = []
    for items in (1, 100):
        theirs, inline, default = in_dbos(items), in_the_lab(items, pool="inline"), in_the_lab(items)
        ratios.append(default / theirs)
        print(
            f"{CALLS} actions in {items} items: DBOS {theirs:.2f} s, inline {inline / theirs:.2f}x, "
            f"default pool {default / theirs:.2f}x"
        )
    return max(ratios) <= 1


# -- many approvals


@hx.tool(approve=True)
async def guarded(number):
    return number


@hx.node(each="numbers")
async def ask_once(number):
    return await guarded(number)


def approve(count):
    """Print the seconds that this many approvals take, and the bytes by which the leader grows."""

    def work(count):
        run = lab.start(hx.Dag.of(ask_once), inputs={"numbers": list(range(count))})
        while run.status == "RUNNING":
            for vote in lab.inbox():
                vote.vote(lab.owner.id, "approve")
            time.sleep(0.005)
        assert run.wait()["ask_once"] == list(range(count))
        return run

    with tempfile.TemporaryDirectory() as folder, open_lab(folder) as lab:
        work(10)
        memory, began = psutil.Process().memory_info().rss, time.perf_counter()
        work(int(count))
        print(time.perf_counter() - began, psutil.Process().memory_info().rss - memory)


def approvals():
    outputs = [in_process("approve", count, stdout=subprocess.PIPE).communicate()[0] for count in (500, 5000)]
    (few_seconds, few_bytes), (seconds, size) = (map(float, output.split()) for output in outputs)
    print(f"5,000 approvals: {seconds:.0f} s, {seconds / few_seconds:.1f} times those of 500")
    print(f"5,000 approvals: the leader grows by {size / 1e6:.0f} MB, {size / few_bytes:.1f} times that of 500")
    return max(seconds / few_seconds, size / few_bytes) <= 11


PARTS = {"desk": desk, "speed": speed, "approvals": approvals}
CHILDREN = {"lead": lead, "approve": approve}

if __name__ == "__main__":
    names = sys.argv[1:] or list(PARTS)
    if names[0] in CHILDREN:
        CHILDREN[names[0]](*names[1:])
    else:
        for name in names:
            if not PARTS[name]():
                print(f"{name}: the goal is missed")
