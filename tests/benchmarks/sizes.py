"""Ten times the usual size: do time and memory grow faster than the job?

    python -m tests.benchmarks.sizes [ROUNDS]

Each job is done in a fresh process at its full size and at a tenth of it, in turns; medians. `time` is that of the job
alone, `memory` the most that the process (for a page also browser and server) has had over what it had before. "growth"
is the full size's figure over the small one's: 10x is what the job needs, less is what is there in any case. Up to 15x
counts as no faster. Linux only: it tells the peak of a process.
"""

from __future__ import annotations

import asyncio
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ProcessPoolExecutor
from contextlib import contextmanager
from functools import partial
from multiprocessing import get_context
from pathlib import Path
from typing import Any, NamedTuple

import psutil

import hexdag_lab as hx
from hexdag_lab.lab.lab import connection_of
from tests.benchmarks import attach, views
from tests.benchmarks.overhead import layered
from tests.benchmarks.page import command, machine

CHILD = "--child"
MOST = 15  #: times as much for ten times the size
SHORT, FEW = 5.0, 5  #: a job that takes fewer seconds is done at least so often


class Cost(NamedTuple):
    """Seconds, and bytes over what the process had before."""

    seconds: float = 0.0
    memory: float = 0.0


class Meter:
    """Measures what is done inside of `with meter():`; what comes before prepares it."""

    def __init__(self) -> None:
        self.cost = Cost()

    @contextmanager
    def __call__(self, *, family: bool = False) -> Iterator[None]:
        """With `family`, the memory of its children counts too."""
        before = sum(process.memory_info().rss for process in _processes(family))
        for process in _processes(family):
            Path(f"/proc/{process.pid}/clear_refs").write_text("5")  # the peak is counted from here on
        began = time.perf_counter()
        yield
        seconds = time.perf_counter() - began
        self.cost = Cost(seconds, sum(map(_peak, _processes(family))) - before)


def _processes(family: bool) -> list[psutil.Process]:
    this = psutil.Process()
    return [this, *this.children(recursive=True)] if family else [this]


def _peak(process: psutil.Process) -> int:
    """The most memory that it has had, in bytes."""
    status = Path(f"/proc/{process.pid}/status").read_text()
    return int(status.partition("VmHWM:")[2].split()[0]) << 10


def elsewhere(work: Callable[..., None], *args: Any) -> None:
    """Prepare in another process: what it leaves free here would count for the job."""
    with ProcessPoolExecutor(1, get_context("spawn")) as pool:
        pool.submit(work, *args).result()


def one() -> int:
    return 1


def waits(gate: str) -> None:
    while not Path(gate).exists():
        time.sleep(0.05)


def lab_in(home: Path, **how: Any) -> hx.Lab:
    return hx.Lab(pool="inline", store=f"sqlite:///{home}/lab.db", owner="dana", **how)


# -- jobs


def run_of_nodes(home: Path, size: int, meter: Meter) -> None:
    """A run of so many nodes, on two workers."""
    with hx.Lab(store=f"sqlite:///{home}/lab.db", workers=2) as lab:
        lab.start(layered(200)).wait(60)
        dag = layered(size)
        with meter():
            lab.start(dag).wait(3600)


def graph_file(home: Path, size: int, meter: Meter) -> None:
    """A module of so many functions is read as a graph."""
    lines = ["def n0():\n    return 0\n"] + [f"def n{i}(n{i // 2}):\n    return 0\n" for i in range(1, size)]
    (home / "steps.py").write_text("\n".join(lines).replace("def n0(n0)", "def n0()"))
    sys.path.insert(0, str(home))
    with meter():
        import steps

        assert len(hx.from_functions(steps).nodes) == size


def graph_text(kind: str, home: Path, size: int, meter: Meter) -> None:
    """A file with so many nodes is read as a graph. `kind`: "json" or "yaml"."""
    elsewhere(_graph_text, kind, home / "graph", size)
    read = getattr(hx.Dag, f"from_{kind}")
    with meter():
        assert len(read((home / "graph").read_bytes())) == size


def _graph_text(kind: str, file: Path, size: int) -> None:
    file.write_text(getattr(layered(size), f"to_{kind}")(), "utf-8")


def runs_of_a_store(home: Path, size: int, meter: Meter) -> None:
    """A store with so many runs is opened, and they are listed."""
    elsewhere(_runs, home, size)
    with meter(), lab_in(home, leader=False) as lab:
        assert len(lab.runs()) == size
        assert lab.inbox() == []


def _runs(home: Path, size: int) -> None:
    with lab_in(home) as lab:
        for _ in range(size):
            lab.start(hx.Dag.of(one))
        for name in connection_of(lab).held.unfinished():
            lab.attach(name).wait(60)


def open_proposals(home: Path, size: int, meter: Meter) -> None:
    """So many proposals wait; they are listed, and each gets a vote."""
    with lab_in(home, policy=hx.Majority()) as lab:
        for name in ("marie", "paul", "nora"):
            lab.add_agent(hx.HumanAgent(name))
        run = lab.start(hx.Dag.of(one, hx.NodeSpec("waits", waits, params={"gate": str(home / "gate")})))
        for number in range(size):
            run.propose(hx.Changeset.on(run.dag).add_node(hx.NodeSpec(f"more{number}", one)))
        with meter():
            for p in lab.inbox():
                p.vote("marie", "reject")
        (home / "gate").touch()
        for p in run.proposals.values():
            if p.state == "OPEN":
                p.withdraw()
        run.wait(60)


def many_agents(home: Path, size: int, meter: Meter) -> None:
    """So many agents vote on one proposal."""
    with lab_in(home, policy=hx.Majority()) as lab:
        for number in range(size):
            lab.add_agent(hx.Agent(f"agent{number}", vote=lambda _: hx.Ballot("approve")))
        run = lab.start(hx.Dag.of(one))
        run.wait(60)
        with meter():
            p = run.propose(hx.Changeset.on(run.dag).add_node(hx.NodeSpec("more", one)))
            assert p.wait(600) == "APPLIED"


def long_journal(home: Path, size: int, meter: Meter) -> None:
    """A lab attaches a run with so many events."""
    elsewhere(_journal, home, size)
    with meter(), lab_in(home, leader=False) as lab:
        assert lab.attach("long").seq >= size


def _journal(home: Path, size: int) -> None:
    asyncio.run(attach.write(home, size))
    asyncio.run(attach.compact(home))


def large_result(home: Path, size: int, meter: Meter) -> None:
    """A node returns so many MB; they are kept, and read again by another lab."""
    with hx.Lab(store=f"sqlite:///{home}/lab.db", workers=1) as lab:
        lab.start(hx.Dag.of(one)).wait(60)
        with meter():
            spec = hx.NodeSpec("large", lambda size: bytes(size), params={"size": size << 20})
            run = lab.start(hx.Dag.of(spec), run_id="large")
            run.wait(3600)
            lab.close()
            with lab_in(home, leader=False) as other:
                assert len(other.attach("large").result("large")) == size << 20


def page_of_nodes(home: Path, size: int, meter: Meter) -> None:
    """A browser opens the page of a run with so many nodes, and draws them."""
    with views.process("tests.benchmarks.flood", str(size), "50") as (_, address), views.chromium() as browser:
        page = views.Bench(browser).page()
        with meter(family=True):
            page.goto(address)
            views.drawn(page, size)


JOBS: dict[str, tuple[Callable[[Path, int, Meter], None], int]] = {
    "a run of 50,000 nodes": (run_of_nodes, 50_000),
    "a module of 50,000 functions, read as a graph": (graph_file, 50_000),
    "a JSON file of 50,000 nodes, read as a graph": (partial(graph_text, "json"), 50_000),
    "a YAML file of 50,000 nodes, read as a graph": (partial(graph_text, "yaml"), 50_000),
    "a store with 1,000 runs, opened and listed": (runs_of_a_store, 1_000),
    "500 open proposals, a vote on each": (open_proposals, 500),
    "200 agents, who vote on one proposal": (many_agents, 200),
    "a journal of 1,000,000 events, attached": (long_journal, 1_000_000),
    "a result of 4 GB, kept and read": (large_result, 4096),
    "a page of 50,000 nodes, opened and drawn": (page_of_nodes, 50_000),
}


def apart(job: str, size: int) -> Cost:
    """What it costs in a process of its own."""
    command = [sys.executable, "-m", "tests.benchmarks.sizes", CHILD, job, str(size)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=5400, check=False)
    if done.returncode:
        raise RuntimeError(f"{job} at {size:,}:\n{done.stderr[-3000:]}")
    return Cost(*map(float, done.stdout.split()[-2:]))


def table(rounds: int) -> str:
    rows, load = [], os.getloadavg()[0]
    for job, (_, size) in JOBS.items():
        found: dict[int, list[Cost]] = {size: [], size // 10: []}
        while len(found[size]) < rounds or (len(found[size]) < FEW and found[size][0].seconds < SHORT):
            for each, costs in found.items():
                costs.append(apart(job, each))
        large, small = (Cost(*map(statistics.median, zip(*costs, strict=True))) for costs in found.values())
        growth = [large.seconds / small.seconds, large.memory / max(small.memory, 2**20)]
        rows.append(
            f"| {job} | {large.seconds:,.1f} s | {growth[0]:.1f}x | {large.memory / 2**20:,.0f} MB | {growth[1]:.1f}x |"
            + (" grows faster than the job" if max(growth) > MOST else "")
        )
        print(rows[-1], file=sys.stderr, flush=True)
    head = f"{machine(load)}; rounds: {rounds}, of short jobs at least {FEW}."
    return "\n".join([head, "", "| job | time | growth | memory | growth |", "| --- | --- | --- | --- | --- |", *rows])


def main() -> None:
    if CHILD in sys.argv:
        job, size = sys.argv[-2:]
        with tempfile.TemporaryDirectory() as home:
            meter = Meter()
            JOBS[job][0](Path(home), int(size), meter)
        print(*meter.cost)
    else:
        command(None, __doc__ or "", table, 1)


if __name__ == "__main__":
    main()
