"""Makes the store beside this file, whose journals 0.9 has damaged. Run it with the Python of 0.9, in an empty folder.

Two threads write to a queue at once. Nothing of 0.9 is changed but its timing: a commit waits for its turn, as it
may on a busy machine. Each key of the store is one repeated digit, and protects nothing.
"""

import asyncio
import hashlib
import multiprocessing
import shutil
import socket
import sqlite3
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from pathlib import Path
from unittest.mock import patch

import hexdag_lab as hx
from hexdag_lab.runtime.leader.leader_lease import LeaderLease

QUEUES = ("desk", "twice", "paused", "proposed", "rivals", "worked", "sound")
STAGE = """
def solve(ticket, sign):
    return ticket["text"].upper() + sign
"""


def tickets(*keys):
    return {key: {"text": f"where is {key}?", "customer": key[0]} for key in keys}


@contextmanager
def held_back(command):
    """Decide a command now, and commit it at the end of the block."""
    decided, may_commit = threading.Event(), threading.Event()
    commit = LeaderLease.commit

    async def late_commit(lead, *writes):
        if not decided.is_set():
            decided.set()
            await asyncio.to_thread(may_commit.wait)
        await commit(lead, *writes)

    with patch.object(LeaderLease, "commit", late_commit), ThreadPoolExecutor(1) as thread:
        answer = thread.submit(command)
        assert decided.wait(30), answer.result()
        try:
            yield
        finally:
            may_commit.set()
        print("the late command got", answer.exception() or answer.result())


def make_queues():
    names = {"__name__": "__main__"}
    exec(STAGE, names)
    graph = hx.Dag.of(hx.NodeSpec("solve", names["solve"], each="tickets", params={"sign": "!"}))
    with hx.Lab(pool="inline", owner="dana") as lab:
        for name in QUEUES:
            queue = lab.queue(name, graph, group="customer")
            queue.add(tickets("a1"))
            queue.wait(30)


def damage():
    with hx.Lab(leader=False, owner="dana") as lab:
        desk, twice, paused, proposed, rivals = map(lab.open_run, QUEUES[:5])
        desk.add(tickets("b1"))
        with held_back(lambda: desk.add(tickets("b2", "c1"))):
            desk.add(tickets("d1"))
        with held_back(lambda: twice.add(tickets("b1"))):
            twice.add(tickets("b1"))
        paused.add(tickets("b1"))
        with held_back(paused.pause):
            paused.add(tickets("c1"))
        with held_back(lambda: proposed.set_params("solve", {"sign": "?"})):
            proposed.add(tickets("b1"))
        with held_back(lambda: rivals.set_params("solve", {"sign": "?"})):
            rivals.set_params("solve", {"sign": "."})
    with hx.Lab(leader=False, owner="dana") as lab:
        worked = lab.open_run("worked")
        with held_back(lambda: worked.add(tickets("b1"))):  # meanwhile this process begins to lead, and works
            lab._connection._entrance = lab._connection._entrance._replace(may_lead=True)
            worked = lab.queue("worked")
            worked.add(tickets("c1"))
            worked.wait(30)
        worked.add(tickets("d1"))
        worked.wait(30)


def plain_keys():
    Path(".hexdag/keys").mkdir(parents=True, mode=0o700)
    members = [f"keys/{name}-{hashlib.sha256(name.encode()).hexdigest()[:8]}.key" for name in ("dana", "executor")]
    for digit, name in enumerate(["key", *members], 1):
        Path(".hexdag", name).touch(0o600)
        Path(".hexdag", name).write_text(str(digit) * 64)


def pack():
    """Leave out what describes this machine: its folders, variables and workers."""
    for folder in ("used-by", "labs"):
        shutil.rmtree(Path(".hexdag/blobs", folder))
    with closing(sqlite3.connect(".hexdag/lab.db", isolation_level=None)) as db:
        for pattern in ("blob-user", "workers", "pins/%", "surroundings/%"):
            db.execute("DELETE FROM kv WHERE key LIKE ?", (pattern,))
        db.execute("VACUUM")
    shutil.make_archive(str(Path(__file__).with_name("lab")), "zip", ".hexdag")


if __name__ == "__main__":
    with patch.object(socket, "gethostname", lambda: "host"):
        plain_keys()
        first_process = multiprocessing.get_context("fork").Process(target=make_queues)
        first_process.start()
        first_process.join()
        damage()
    pack()
