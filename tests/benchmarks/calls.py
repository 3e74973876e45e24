"""Where one leader ends: its memory for each model call, and the most calls a second.

python -m tests.benchmarks.calls [memory [CALLS ...] | rate [CALLS]]

Each item of a map makes one call, with a prompt of 1 kB and an answer of 150 characters. The model is a mock transport
of httpx, so that no SDK and no server take the cores. The lab has SQLite, the default pool and a budget.
"""

import asyncio
import contextlib
import gc
import random
import subprocess
import sys
import tempfile
import time

import httpx
import psutil

import hexdag_lab as hx
from hexdag_lab.runtime.thread import return_free_memory

MAX_BYTES = 1000
SIZES = (30_000, 100_000)
AT_ONCE, WARM_UP = 100, 200
WORDS = ["a", "claim", "holds", "if", "its", "source", "says", "so", "and", "no", "later", "paper", "doubts", "that"]


async def answer(request):
    await asyncio.sleep(0.01)
    draw = random.Random(request.content)
    message = {"role": "assistant", "content": " ".join(draw.choices(WORDS, k=60))[:150]}
    usage = {"prompt_tokens": draw.randrange(200, 300), "completion_tokens": draw.randrange(20, 40)}
    return httpx.Response(200, json={"model": "gpt-4o", "choices": [{"index": 0, "message": message}], "usage": usage})


@hx.node(each="numbers", concurrency=AT_ONCE)
async def ask(number):
    body = {"model": "gpt-4o", "messages": [{"role": "user", "content": f"{number} " + "word " * 200}]}
    async with httpx.AsyncClient(transport=httpx.MockTransport(answer), trust_env=False) as client:
        response = await client.post("http://model.invalid/v1/chat/completions", json=body)
    return response.json()["choices"][0]["message"]["content"]


def make_calls(lab, count, maps=1):
    dag = hx.Dag.of(*(ask.as_node(f"ask_{number}") for number in range(maps)))
    run = lab.start(dag, inputs={"numbers": list(range(count // maps))}, budget=10_000)
    state = run.feed.wait(lambda state: state.resting, 1800)  # `wait` would also load the results
    assert (state.status, state.ledger.totals.calls) == ("SUCCEEDED", count // maps * maps)
    return run


@contextlib.contextmanager
def warm_lab(workers):
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder), hx.Lab(workers=workers) as lab:
        make_calls(lab, WARM_UP, workers)
        yield lab


def resident_bytes():
    gc.collect()
    return_free_memory()
    return psutil.Process().memory_info().rss


def memory_at(count):
    with warm_lab(1) as lab:
        before = resident_bytes()
        run = make_calls(lab, count)
        each = (resident_bytes() - before) / count
        assert len(run.calls) == count
        listed = (resident_bytes() - before) / count
    print(f"{count:,} calls: the leader grows by {each:,.0f} bytes a call; by {listed:,.0f} once all were listed")
    return each <= MAX_BYTES


def memory(*counts):
    commands = [[sys.executable, "-m", __spec__.name, "memory_at", str(count)] for count in counts or SIZES]
    return not sum(subprocess.call(command) for command in commands)  # each needs a new process


def rate(count=20_000):
    """On few cores the workers end first. The leader's CPU time then tells how far it would go."""
    workers = max(1, psutil.cpu_count() - 1)
    with warm_lab(workers) as lab:
        began, cpu_before = time.perf_counter(), time.process_time()
        make_calls(lab, count, workers)
        seconds, cpu = time.perf_counter() - began, time.process_time() - cpu_before
    print(f"{count / seconds:,.0f} calls a second from {workers} workers, with the leader {cpu / seconds:.0%} busy")
    print(f"a call takes {1000 * cpu / count:.2f} ms of the leader's CPU, so it ends at {count / cpu:,.0f} a second")
    return True


if __name__ == "__main__":
    parts = {"memory": memory, "memory_at": memory_at, "rate": rate}
    met = [parts[name](*map(int, sys.argv[2:])) for name in sys.argv[1:2] or ("rate", "memory")]
    sys.exit(not all(met))
