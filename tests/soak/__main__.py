"""A lab that people and agents use for an hour while things break: is anything lost, doubled or left behind?

    python -m tests.soak [MINUTES] [--store KIND] [--seed NUMBER] [--every SECONDS] [--runs N] [--queues N] [--keep]
                         [--write]

Five runs live at any time, on the lab's own Dask cluster with two workers, with a standby. Three people and three
agents propose, vote, retry, revert and set results; two dashboards with a browser each and a notebook watch. A fault
comes every few seconds, from the seed. What was acknowledged, executed and returned is noted apart from the journal,
and compared with it. Ends with 1 if there are findings. Needs Debian's chromium; connections drop only for root.
In each run, the items of one map call tools, and wait in place for votes and answers. A queue beside them has
the same tools, and people add, retry and cancel its cases, and change its stages. A second queue has groups, whose
cases listen for messages. Tickets also arrive from several threads and processes at once, and while nobody leads.
"""

from __future__ import annotations

import argparse
import os
import random
import shutil
import sys
import tempfile
import threading
import time
from collections import defaultdict
from contextlib import chdir, suppress
from pathlib import Path

import psutil

import hexdag_lab as hx
from tests.benchmarks.page import machine, publish, published
from tests.servers import consul_program

from .checks import FLAT, Checked, grown, left_behind
from .faults import Faults
from .groups import GroupTeam
from .people import Team, agents
from .queue import QueueTeam
from .stage import MARK, Watchers, stage

HEAD = """\
| store | minutes | faults | results | changes applied | decisions acknowledged | findings | memory |
| --- | --- | --- | --- | --- | --- | --- | --- |"""
SETTLING = 600.0  #: seconds after which memory has to be flat


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.soak", description=(__doc__ or "").splitlines()[0])
    parser.add_argument("minutes", type=float, nargs="?", default=10)
    parser.add_argument("--store", default="sqlite", choices=("sqlite", "redis", "valkey", "etcd", "consul"))
    parser.add_argument("--seed", type=int, default=random.randrange(10**6), help="of the faults and the people")
    parser.add_argument("--every", type=float, default=1.25, help="seconds from a fault to the next, on average")
    parser.add_argument("--runs", type=int, default=5, help="how many runs live at any time")
    parser.add_argument("--queues", type=int, default=1, help="how many queues of each kind live beside them")
    parser.add_argument("--write", action="store_true", help="put the table into docs/benchmarks.md")
    parser.add_argument("--keep", action="store_true", help="keep the lab and the notes of the witnesses")
    options = parser.parse_args()
    print(f"seed {options.seed}", flush=True)
    load = os.getloadavg()[0]
    if options.store == "consul":
        consul_program()  # is unpacked in the temporary directory of this machine, not in that of the soak
    home = Path(tempfile.mkdtemp(prefix="soak-")).resolve()
    try:
        findings, row = soak(options, home)
    finally:
        if options.keep:
            print("kept in", home)
        else:
            shutil.rmtree(home, ignore_errors=True)
    print(HEAD, row, sep="\n")
    for finding in findings:
        print("-", finding)
    if options.write and not findings:
        others = [line for line in published("soak") if not line.startswith(f"| {options.store} ")]
        publish("soak", "\n".join([f"{machine(load)}.", "", HEAD, *sorted([*others, row])]))
    return 1 if findings else 0


def soak(options: argparse.Namespace, folder: Path) -> tuple[list[str], str]:
    """The findings, and the row of the table."""
    mark, temporary = f"{os.getpid()}-{options.seed}", folder / "tmp"
    temporary.mkdir()
    os.environ |= {MARK: mark, "TMPDIR": str(temporary)}
    tempfile.tempdir = None
    seconds, memory = options.minutes * 60, defaultdict[str, list[int]](list)
    with (
        chdir(folder),
        (folder / "memory.csv").open("w") as curve,
        stage(options.store, folder) as (service, server, store),
    ):
        checked, ended = Checked(store), threading.Lock()
        lab = hx.Lab(store=store, leader=False, owner="dana")
        for agent in agents(folder, options.seed):
            lab.add_agent(agent)

        def check(run: hx.Run, witness: Path, known: set[object]) -> None:
            with ended:
                checked.add(run, witness, known)

        kinds = [Team] * options.runs + [QueueTeam, GroupTeam] * options.queues
        teams = [kind(lab, number, options.seed, folder, check) for number, kind in enumerate(kinds)]
        watchers = Watchers(folder, store)
        faults = Faults(service, server, options.seed, options.every, folder / "faults.log")

        def found() -> list[str]:
            of_people = [text for team in teams for text in team.log.wrong]
            return [*checked.findings, *faults.wrong, *of_people, *watchers.findings()]

        began = time.monotonic()
        for thread in (*teams, faults):
            thread.start()
        while (past := time.monotonic() - began) < seconds:
            time.sleep(min(5.0, seconds - past))
            watched = {"client": os.getpid(), **watchers.pids()}
            if leader := service.leader:
                watched[f"leader {leader.process.pid}"] = leader.process.pid
            for name, pid in watched.items():
                with suppress(psutil.NoSuchProcess):
                    process = psutil.Process(pid)
                    taken = process.memory_info().rss
                    print(f"{past:.0f},{name},{taken / 2**20:.0f}", file=curve, flush=True)
                    if time.time() - process.create_time() > SETTLING:
                        memory[name].append(taken)
            _tell(past, checked, faults, found())
        faults.stop.set()
        faults.join(60)
        for team in teams:
            team.stop.set()
        for team in teams:
            team.join(240)
        findings = [f"{team.name} does not come to an end with {team.run_id}" for team in teams if team.is_alive()]
        watchers.end()
        findings += found()
        lab.close()
    findings += left_behind(mark, temporary)
    growth = grown(memory)
    findings += [f"{name} grew to {by:.2f} times its size" for name, by in growth.items() if by > FLAT]
    for text in faults.left_out:
        print("left out:", text, file=sys.stderr)
    print(", ".join(f"{count} {kind}" for kind, count in faults.struck.most_common()))
    print(", ".join(f"{name} {by:.2f}x" for name, by in growth.items()))
    print(f"{checked.count['actions']} actions of tools, {checked.count['cases']} cases of queues")
    print(", ".join(f"{checked.count[kind]} {kind}" for kind in ("messages", "silences", "replacements")))
    figures = [checked.count[kind] for kind in ("results", "changes", "decisions")]
    cells = [
        options.store,
        f"{options.minutes:g}",
        *(f"{n:,}" for n in (faults.struck.total(), *figures, len(findings))),
    ]
    cells.append(f"{max(growth.values()):.2f}x" if growth else "–")
    return findings, f"| {' | '.join(cells)} |"


def _tell(past: float, checked: Checked, faults: Faults, findings: list[str]) -> None:
    count = checked.count
    text = f"{past:5.0f} s: {faults.struck.total()} faults, {count['runs']} runs, {count['results']} results"
    print(f"{text}, {len(findings)} findings", *findings[-1:], sep="; the last: ", file=sys.stderr, flush=True)


if __name__ == "__main__":
    sys.exit(main())
