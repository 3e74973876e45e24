"""A map whose items act and wait for people. Its tools and the people write one book, apart from the journal."""

from __future__ import annotations

import os
import re
import time
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from random import Random

import hexdag_lab as hx
from hexdag_lab.core.machine.proposals.holding import CANCEL
from hexdag_lab.core.runs.question import KEEP_IT, RUN_AGAIN, WAS_DONE
from hexdag_lab.lab.question import QuestionHandle

DESK = "tickets"
TICKETS = 12


def note(witness: str | Path, what: str, ticket: int) -> None:
    handle = os.open(f"{witness}.desk", os.O_WRONLY | os.O_CREAT | os.O_APPEND)
    try:
        os.write(handle, f"{what} {ticket}\n".encode())
    finally:
        os.close(handle)


def read_book(witness: Path) -> list[str]:
    book = Path(f"{witness}.desk")
    return book.read_text().splitlines() if book.exists() else []


@hx.tool
def greet(witness: str, ticket: int) -> None:
    note(witness, "greet", ticket)
    time.sleep(0.1)  # so that some faults strike inside an action


@hx.tool(approve=True)
def refund(witness: str, ticket: int) -> None:
    time.sleep(0.1)
    note(witness, "refund", ticket)


def solve(ticket: int, witness: str, seconds: float = 0.02) -> bool:
    """Return whether the ticket is refunded."""
    greet(witness, ticket)
    time.sleep(seconds)
    if ticket % 3 == 0:
        hx.context().question("Which tone?", options=["warm", "brief"])
    return not isinstance(refund(witness, ticket), hx.Rejected)


def desk(witness: Path) -> hx.NodeSpec:
    params = {"ticket": list(range(TICKETS)), "witness": str(witness)}
    return hx.NodeSpec(DESK, solve, params=params, each="ticket", concurrency=4)


def note_vote(witness: Path, proposal: hx.ProposalHandle, choice: str) -> None:
    """Call this before the vote is sent, because it may count although its answer is lost."""
    if proposal.kind == "tool_call" and choice == "approve":
        note(witness, "yes", proposal.step.arguments["ticket"])


def answer(witness: Path, question: QuestionHandle, by: str, draw: Random) -> None:
    """Whether an action was done, people look up in the book."""
    if not {WAS_DONE, KEEP_IT} & set(question.options):
        question.answer(by, draw.choice([option for option in question.options if option != CANCEL]))
        return
    tool = "refund" if "refund(" in question.text else "greet"
    ticket = int(re.findall(r"ticket=(\d+)", question.text)[0])  # in a group, it may be that of a message
    if f"{tool} {ticket}" in read_book(witness):
        question.answer(by, WAS_DONE)
        return
    note(witness, f"again {tool}", ticket)
    question.answer(by, RUN_AGAIN)


def wrong_actions(run: hx.Run, witness: Path) -> Iterator[str]:
    """No action has run twice unasked, before its yes, or not at all although its item says so."""
    seen = Counter[str]()
    for line in read_book(witness):
        seen[line] += 1
        what, _, ticket = line.rpartition(" ")
        if what in ("greet", "refund") and seen[line] > 1 + seen[f"again {line}"]:
            yield f"{line} has run again without a person"
        if what == "refund" and not seen[f"yes {ticket}"]:
            yield f"{line} has run unapproved"
    results = run.results().get(DESK)
    for number, is_refunded in enumerate(results if isinstance(results, list) else ()):
        if not seen[f"greet {number}"] or (is_refunded and not seen[f"refund {number}"]):
            yield f"an action of ticket {number} was skipped in silence"
