"""What the done cases of a queue cost: time for the next one, the leader's memory, and time to open it.

python -m tests.benchmarks.queue_archive [cases]

Each case has 200 random characters, and three stages with one action each. To run 50,000 would take a quarter of an
hour, so a hundred are run, and their journal rows are repeated with other keys, ids, hashes and texts. These rows are
folded, archived and compacted by the leader's own code. With `--real`, all cases are run instead, and the growth of
that leader's process is printed too.

Each measurement is a new process, on SQLite and the inline pool, so its CPU time includes the worker's.
"""

from __future__ import annotations

import argparse
import asyncio
import base64
import gc
import hashlib
import json
import os
import re
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import psutil

import hexdag_lab as hx
from hexdag_lab.core.base.serial import dumps, loads
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.evolve import replayed
from hexdag_lab.lab.admin.storage_admin import storage_of
from hexdag_lab.runtime.journal import compaction
from hexdag_lab.runtime.journal.hash_chain import continued, last_link
from hexdag_lab.runtime.journal.journal import Journal
from hexdag_lab.runtime.leader import archiving
from hexdag_lab.runtime.leader.batch import Batch
from hexdag_lab.runtime.thread import return_free_memory
from hexdag_lab.views.session.case_pages import CasePages

FEW, ITEMS, SAMPLE = 500, 2000, 100
ROUNDS, REPEATS = 3, 15
TAIL = compaction.SEGMENT // 2  #: rows after the last snapshot, as on average
_KEPT = re.compile(rb'"json",(\d+),"[0-9a-f]{64}",\{"!":"b","v":"([^"]*)"\}')


@hx.tool
def act(stage: str, key: str) -> str:
    return "done"


@hx.node
def tickets():
    """The same open tickets in each poll, which are among the oldest cases."""
    return {f"open-{number}": {"id": number} for number in range(20)}


@hx.node(each="tickets", concurrency=16)
def triage(ticket):
    return {**ticket, "triage": act("triage", ticket["id"])}


@hx.node(each="triage", concurrency=16)
def solve(ticket):
    return {**ticket, "solve": act("solve", ticket["id"])}


@hx.node(each="solve", concurrency=16)
def reply(ticket):
    return {**ticket, "reply": act("reply", ticket["id"])}


def new_tickets(prefix: str, count: int) -> dict[str, dict[str, str]]:
    keys = (f"{prefix}-{number}" for number in range(count))
    return {key: {"id": key, "text": os.urandom(100).hex()} for key in keys}


def open_lab(home: Path) -> hx.Lab:
    return hx.Lab(pool="inline", store=f"sqlite:///{home}/lab.db", owner="dana")


def memory() -> int:
    gc.collect()
    return_free_memory()
    return psutil.Process().memory_info().rss


# -- filling a store


def handle(desk: hx.Queue, prefix: str, count: int) -> None:
    desk.add(new_tickets(prefix, count))
    desk.wait()


def run_cases(home: Path, count: int) -> None:
    with open_lab(home) as lab:
        desk = lab.queue("desk", hx.Dag.of(tickets, triage, solve, reply))
        sizes = []
        for start in range(0, count, SAMPLE):
            handle(desk, f"T{start}", SAMPLE)
            if start % FEW == 0:
                sizes.append((start, memory()))
    if len(later := sizes[len(sizes) // 2 :]) > 1:  # by then the caches are full
        slope = statistics.linear_regression(*zip(*later, strict=True)).slope
        print(f"the working leader grows by {slope:,.0f} bytes for a case")


def run_sample(home: Path) -> list[ev.AnyEvent]:
    with open_lab(home) as lab:
        desk = lab.queue("desk", hx.Dag.of(tickets, triage, solve, reply))
        desk.wait()
        start = desk.feed.wait(lambda state: not state.queue.walkers, 60).seq
        handle(desk, "case0", SAMPLE)
        desk.feed.wait(lambda state: not state.queue.walkers, 60)
        return list(desk.events(start))


def copy_of(sample: list[bytes], number: int, seq: int) -> list[ev.AnyEvent]:
    """Return the events of the sample for other cases, after event `seq`."""

    def other_hash(match: re.Match[bytes]) -> bytes:
        digest = hashlib.shake_128(b"%d" % number + match[0]).hexdigest(len(match[0]))
        return digest[: len(match[0])].encode()

    def renamed(text: bytes) -> bytes:
        return re.sub(rb'(?<=")[0-9a-f]{12,}', other_hash, text).replace(b"case0-", b"case%d-" % number)

    def other_value(match: re.Match[bytes]) -> bytes:
        data = renamed(base64.b64decode(match[2]))
        digest = hashlib.sha256(data).hexdigest().encode()
        return b'"json",%d,"%b",{"!":"b","v":"%b"}' % (len(data), digest, base64.b64encode(data))

    events = (loads(_KEPT.sub(other_value, renamed(row))) for row in sample)
    return [replace(event, seq=place, at=time.time()) for place, event in enumerate(events, seq + 1)]


async def repeat_sample(home: Path, sample: list[bytes], count: int) -> None:
    async with storage_of(f"sqlite:///{home}/lab.db") as storage:
        store, blobs, key = storage.store, storage.blobs, storage.hmac_key
        state, _ = await Journal(store, blobs, key).state("desk")
        links = {"desk": continued("desk", await last_link(store, "desk", state.seq), state.seq)}
        copies = count // SAMPLE
        for number in range(1, copies):
            if number == copies - round(TAIL / len(sample)):
                await compaction.Compaction(store, blobs, key).compact("desk", state)
            events = copy_of(sample, number, state.seq)
            batch = Batch({})
            batch.states["desk"] = state = replayed(events, state)
            batch.rows["desk"] = [dumps(event) for event in events]
            keys = archiving._due_keys(state)
            while keys:
                batch.apply("desk", archiving._write_page(state, keys, blobs), None)
            await store.commit({}, *batch.writes("nobody", links, key))
            state, links = batch.state("desk"), batch.links


def copy_cases(home: Path, count: int) -> None:
    asyncio.run(repeat_sample(home, [dumps(event) for event in run_sample(home)], count))


def run_maps(home: Path, count: int) -> None:
    with open_lab(home) as lab:
        lab.start(hx.Dag.of(triage, solve, reply), inputs={"tickets": new_tickets("T", count)}, run_id="maps").wait()

    async def compact() -> None:
        async with storage_of(f"sqlite:///{home}/lab.db") as storage:
            await compaction.Compaction(storage.store, storage.blobs, storage.hmac_key).compact("maps")

    asyncio.run(compact())


# -- measuring


def cpu_ms(work: Callable[[], object], repeats: int = REPEATS) -> float:
    times = []
    for _ in range(repeats):
        began = time.process_time()
        work()
        times.append(time.process_time() - began)
    return 1000 * statistics.median(times)


def measure(home: Path) -> dict[str, float]:
    with open_lab(home) as lab:
        if home.name == "maps":
            return {"opening, ms": cpu_ms(lambda: lab.attach("maps"), 1)}
        found = {"opening, ms": cpu_ms(lambda: lab.queue("desk"), 1)}
        desk = lab.queue("desk")
        return found | {
            "one more case, ms": cpu_ms(lambda: handle(desk, os.urandom(4).hex(), 1)),
            "first page, ms": cpu_ms(lambda: CasePages().parts(desk.view, "", {"node": ""})),
            "poll, ms": cpu_ms(lambda: (desk.poll(), desk.wait())),
            "memory, kB": memory() / 1000,
        }


def medians_of(homes: list[Path]) -> list[dict[str, float]]:
    """The stores take turns, so that a slow minute hits them all."""
    rounds: dict[Path, list[dict[str, float]]] = {home: [] for home in homes}
    for home in homes * ROUNDS:
        command = [sys.executable, "-m", __spec__.name, "--measure", str(home)]
        rounds[home].append(json.loads(subprocess.check_output(command).splitlines()[-1]))
    return [{name: statistics.median(one[name] for one in found) for name in found[0]} for found in rounds.values()]


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("cases", type=int, nargs="?", default=50_000)
    parser.add_argument("--real", action="store_true")
    parser.add_argument("--items", type=int, default=ITEMS)
    parser.add_argument("--measure", type=Path, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.measure:
        print(json.dumps(measure(options.measure)))
        return
    fill = run_cases if options.real else copy_cases
    with tempfile.TemporaryDirectory() as folder:
        homes = [Path(folder, name) for name in ("few", "many", "maps")]
        fill(homes[0], FEW)
        fill(homes[1], options.cases)
        run_maps(homes[2], options.items)
        few, many, maps = medians_of(homes)
    print(f"| | {FEW} done | {options.cases:,} done | ratio |\n| --- | --- | --- | --- |")
    for name in few:
        print(f"| {name} | {few[name]:,.1f} | {many[name]:,.1f} | {many[name] / few[name]:.2f} |")
    print(f"a done case: {(many['memory, kB'] - few['memory, kB']) / (options.cases - FEW):.2f} kB of the leader")
    ratio = many["opening, ms"] / maps["opening, ms"]
    print(f"opening: {ratio:.2f} times that of three maps of {options.items:,} items ({maps['opening, ms']:,.0f} ms)")


if __name__ == "__main__":
    main()
