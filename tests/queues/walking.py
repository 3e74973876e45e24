"""A small desk whose actions are lines in a file."""

from __future__ import annotations

import time
from pathlib import Path

import hexdag_lab as hx

ME = "ada"
PATIENCE = 60


def write(book: str, line: str) -> None:
    with Path(book).open("a") as file:
        file.write(f"{line}\n")


def lines(book: str, start: str = "") -> list[str]:
    found = Path(book).read_text().splitlines() if Path(book).exists() else []
    return [line for line in found if line.startswith(start)]


def wait_for_line(book: str, start: str) -> None:
    end = time.monotonic() + PATIENCE
    while not lines(book, start):
        assert time.monotonic() < end
        time.sleep(0.01)


@hx.tool(approve=lambda amount: amount > 100)
def refund(book: str, key: str, amount: int) -> str:
    write(book, f"refund {key} {amount}")
    return f"paid {amount}"


@hx.tool
def mail(book: str, key: str, text: str) -> str:
    write(book, f"mail {key} {text}")
    return text


@hx.node(each="tickets")
def solve(ticket: int, book: str) -> str:
    key = hx.context().item
    write(book, f"start {key}")
    return refund(book, key, ticket)


@hx.node(each="solve")
async def reply(outcome: str, book: str, greeting: str = "hi") -> str:
    return mail(book, hx.context().item, f"{greeting}, {outcome}")


def open_desk(lab: hx.Lab, book: str, *nodes, name: str = "desk", **options) -> hx.Queue:
    return lab.queue(name, hx.Dag.of(*(nodes or (solve, reply))), inputs={"book": book}, **options)


def states(desk: hx.Queue) -> dict[str, str]:
    return {key: case.state for key, case in desk.cases.items()}


def settle(desk: hx.Queue) -> None:
    desk.feed.wait(lambda state: not (state.queue.count("waiting") or state.queue.count("running")), PATIENCE)


def request_of(desk: hx.Queue, key: str):
    (id_,) = [p.id for p in desk.state.open_proposals() if p.call is not None and p.call.item == key]
    return desk.proposals[id_]


def change_to(desk: hx.Queue, *nodes) -> None:
    proposal = desk.propose(hx.Changeset.between(desk.dag, hx.Dag.of(*nodes)), by=ME)
    proposal.vote(ME, "approve")
    assert proposal.wait(PATIENCE) == "APPLIED"
