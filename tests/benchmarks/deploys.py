"""Deploys of a busy desk whose actions take two seconds: none may raise a question or repeat an action.

python -m tests.benchmarks.deploys [--deploys N]

Each deploy starts `hexdag-lab up` with two workers on SQLite, and sends SIGTERM at a random moment after its first
payment. A case pays and then sends a mail. The desk gets more cases whenever its backlog is short.
"""

import argparse
import contextlib
import os
import random
import statistics
import tempfile
import time
from collections import Counter
from pathlib import Path

import hexdag_lab as hx
from tests.queues.walking import ME, PATIENCE, lines, open_desk, write
from tests.runtime.failover import served
from tests.runtime.kit import until

ACTION_SECONDS = 2.0
BACKLOG = 24  #: cases, of which two workers take eight at once


@hx.tool
def act(book: str, what: str) -> None:
    write(book, f"begun {what}")
    time.sleep(ACTION_SECONDS)
    write(book, f"ended {what}")


@hx.node(each="tickets")
def solve(ticket: int, book: str) -> None:
    act(book, f"payment {ticket}")
    act(book, f"mail {ticket}")


def deploy(serve, book, delay):
    """Returns the seconds of the stop, and how many actions it had to wait for."""
    before = len(lines(book, "begun"))
    service = serve("up")
    until(lambda: len(lines(book, "begun")) > before, "an action", PATIENCE)
    time.sleep(delay)
    running = len(lines(book, "begun")) - len(lines(book, "ended"))
    began = time.monotonic()
    service.process.terminate()
    assert service.process.wait(2 * PATIENCE) == 0, service.said
    return time.monotonic() - began, running


def measure(folder, deploys):
    book, store = str(folder / "book"), f"sqlite:///{folder}/lab.db"
    delays = random.Random(0)
    with hx.Lab(pool="inline", store=store, owner=ME) as lab:
        open_desk(lab, book, solve)
    with served(folder, store, ("--workers", "2"), ()) as serve, hx.Lab(store=store, leader=False, owner=ME) as lab:
        desk = lab.queue("desk")
        stops = []
        for _ in range(deploys):
            cases = len(lines(book, "ended mail")) + BACKLOG
            desk.add({number: number for number in range(cases)})
            stops.append(deploy(serve, book, delays.uniform(0, 2 * ACTION_SECONDS)))
        serve("up")
        questions = len(desk.wait_for_inbox(2 * PATIENCE))
    repeated = sum(count - 1 for count in Counter(lines(book, "begun")).values())
    missing = 2 * cases - len(set(lines(book, "ended")))
    seconds, running = zip(*stops, strict=True)
    print(f"{deploys} deploys met {sum(running)} running actions, of {2 * cases} in all")
    print(f"a stop takes {statistics.median(seconds):.1f} s in the median, and at most {max(seconds):.1f} s")
    print(f"questions: {questions}; repeated actions: {repeated}; missing actions: {missing}")
    return questions + repeated + missing


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--deploys", type=int, default=20)
    deploys = parser.parse_args().deploys
    os.environ["PYTHONPATH"] = str(Path(__file__).parents[2])  # the services import the desk
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
        faults = measure(Path(folder), deploys)
    raise SystemExit(bool(faults))


if __name__ == "__main__":
    main()
